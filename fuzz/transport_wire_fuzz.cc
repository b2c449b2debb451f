// All that arrives on a TCP connection, and the frames that choose a transport. What parses is
// written again as the same bytes.
#include <algorithm>

#include "base/assert.h"
#include "proto/transport/frames.h"
#include "proto/transport/http.h"
#include "proto/transport/stream.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace ginnel;
  using namespace ginnel::transport;
  ByteVector input = to_vector(as_bytes(std::span(data, size)));
  const auto is_unique = [&](const auto& frame) {
    ByteVector again(size);
    return !frame || (control::write(*frame, again) == size && again == input);
  };
  GINNEL_ASSERT(is_unique(parse_check(input)));
  GINNEL_ASSERT(is_unique(parse_checked(input)));
  GINNEL_ASSERT(is_unique(parse_dial_me(input)));
  const auto preface = parse_preface(input);
  GINNEL_ASSERT(!preface || write_preface(*preface) == input);

  ByteVector again;
  Bytes rest = input;
  while (const auto record = take_record(rest))
    write_record(record->bytes, record->segment_size, again);
  GINNEL_ASSERT(std::ranges::equal(again, Bytes(input).first(size - rest.size())));

  const std::string_view text = text_of(input);
  GINNEL_ASSERT(!(parse_status(text) && asks_for_upgrade(text)));
  (void)asks_for_upgrade(text);
  const auto proxy = parse_proxy(text);
  GINNEL_ASSERT(!proxy || proxy->place.find('\n') == std::string::npos);
  for (const char* host : {"hub.example.net", "10.0.0.1"}) (void)is_exempt(text, host);
  return 0;
}
