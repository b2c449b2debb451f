#include <cstdint>

#include "base/assert.h"
#include "local_api/http/page.h"
#include "proto/http/parser.h"

namespace {

using namespace ginnel::http;

constexpr std::size_t kPartBytesMax = 64;

std::vector<std::string> parse_responses(std::string_view text, std::size_t fragment_bytes) {
  ResponseParser parser(kPartBytesMax);
  std::vector<std::string> parts;
  for (std::size_t offset = 0; !parser.has_failed(); offset += fragment_bytes) {
    if (offset < text.size()) {
      parser.feed(text.substr(offset, fragment_bytes));
    } else {
      parser.feed_eof();
    }
    for (;; parser.reset()) {
      while (auto part = parser.next_part()) {
        GINNEL_ASSERT(part->size() <= kPartBytesMax);
        parts.push_back(*part);
      }
      if (!parser.is_done()) break;
    }
  }
  return parts;
}

}  // namespace

// The result must not depend on how the input is fragmented.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  for (const auto& head : {parse_request_head(text), parse_response_head(text)}) {
    if (head) GINNEL_ASSERT(head->field("Host").value_or("").find('\n') == text.npos);
  }
  (void)ginnel::local_api::Page::parse("/v1/peers?" + std::string(text));
  GINNEL_ASSERT(parse_responses(text, size) == parse_responses(text, 1 + size % 3));
  return 0;
}
