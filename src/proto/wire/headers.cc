#include "proto/wire/headers.h"

#include <algorithm>

namespace ginnel::wire {
namespace {

// Removes the first header. Returns nullopt, leaving `block` unchanged, if it is incomplete.
std::optional<std::pair<std::string_view, std::string_view>> pop_header(std::string_view& block) {
  const std::size_t name_end = block.find('\0');
  if (name_end == block.npos) return std::nullopt;
  const std::size_t end = block.find('\0', name_end + 1);
  if (end == block.npos) return std::nullopt;
  const std::pair out(block.substr(0, name_end), block.substr(name_end + 1, end - name_end - 1));
  block.remove_prefix(end + 1);
  return out;
}

}  // namespace

// Applications copy headers into HTTP requests and logs, where a line break could forge others.
bool is_valid_header(std::string_view name, std::string_view value) {
  const auto fits_name = [](unsigned char c) { return c > ' ' && c < 0x7f && c != ':'; };
  const auto fits_value = [](unsigned char c) { return (c >= ' ' && c != 0x7f) || c == '\t'; };
  return !name.empty() && name.size() <= kHeaderNameBytesMax &&
         std::ranges::all_of(name, fits_name) && std::ranges::all_of(value, fits_value);
}

bool is_valid_header_block(std::string_view block) {
  if (block.size() > kHeaderBlockBytesMax) return false;
  std::string_view previous;
  for (std::size_t count = 0; !block.empty(); ++count) {
    const auto header = pop_header(block);
    if (!header || count == kHeadersMax || header->first <= previous ||
        !is_valid_header(header->first, header->second))
      return false;
    previous = header->first;
  }
  return true;
}

std::string encode_headers(const Headers& headers) {
  std::string block;
  for (const auto& [name, value] : headers)
    block.append(name).append(1, '\0').append(value).append(1, '\0');
  return block;
}

Headers decode_headers(std::string_view block) {
  Headers out;
  while (const auto header = pop_header(block))
    out.emplace_hint(out.end(), header->first, header->second);
  return out;
}

std::optional<std::string_view> find_header(std::string_view block, std::string_view name) {
  while (const auto header = pop_header(block)) {
    if (header->first == name) return header->second;
  }
  return std::nullopt;
}

}  // namespace ginnel::wire
