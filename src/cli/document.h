// JSON helpers for the CLI. Objects preserve key order.
#pragma once
#include <ginnel/message.h>

#include <string>
#include <string_view>

#include "runtime/doc/codec.h"
#include "runtime/local_api/json_util.h"

namespace ginnel::cli {

using Json = nlohmann::ordered_json;

// Returns an empty object if the text is not a JSON object.
Json parse_document(std::string_view text);
inline std::string dump(const Json& json) { return dump_compact(json); }
// The document's payload as a string, or empty if it has none.
std::string data_text(const Json& json);
// One line for an event of a watch, with only the size of a binary or multiline value.
// A change without bytes is a deletion.
std::string change_text(std::string_view key, const doc::Payload& value);
// The sender and payload of a message or reply.
Json message_document(const Message& message);

}  // namespace ginnel::cli
