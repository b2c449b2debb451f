// The headers of a message, request or reply. They stay encoded from the sending program to the
// receiving one, in a *header block*, which is empty if there are none:
//
//   {name, 0, value, 0}…     with ascending names
#pragma once
#include <ginnel/headers.h>

#include <optional>
#include <string_view>

namespace ginnel::wire {

inline constexpr std::size_t kHeaderBlockBytesMax = std::size_t{16} << 10;
inline constexpr std::size_t kHeadersMax = 128;
inline constexpr std::size_t kHeaderNameBytesMax = 255;

bool is_valid_header(std::string_view name, std::string_view value);
bool is_valid_header_block(std::string_view block);

// Each header must be valid. The result may exceed the limits.
std::string encode_headers(const Headers& headers);
// These expect a valid block.
Headers decode_headers(std::string_view block);
std::optional<std::string_view> find_header(std::string_view block, std::string_view name);

}  // namespace ginnel::wire
