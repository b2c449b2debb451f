#include <ginnel/message.h>

#include "proto/wire/headers.h"

namespace ginnel {

Headers Message::headers() const { return wire::decode_headers(header_block_); }

std::optional<std::string_view> Message::header(std::string_view name) const {
  return wire::find_header(header_block_, name);
}

}  // namespace ginnel
