// Output that several commands share.
#pragma once
#include <ginnel/message.h>

#include <string>
#include <string_view>

#include "local_api/doc/codec.h"

namespace ginnel::cli {

// One line for an event of a watch, with only the size of a binary or multiline value.
// A change without bytes is a deletion.
std::string change_text(std::string_view key, const doc::Payload& value);
// The sender, payload and headers of a message or reply.
doc::Object message_document(const Message& message);

}  // namespace ginnel::cli
