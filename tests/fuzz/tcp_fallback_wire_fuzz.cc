// Fuzzes TCP transport framing and the transport selection frames. Parsed input must re-encode to
// the same bytes.
#include <algorithm>

#include "base/assert.h"
#include "proto/tcp_fallback/frames.h"
#include "proto/tcp_fallback/http.h"
#include "proto/tcp_fallback/stream.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace ginnel;
  using namespace ginnel::tcp_fallback;
  ByteVector input = to_vector(as_bytes(std::span(data, size)));
  const auto is_canonical = [&](const auto& frame) {
    ByteVector encoded(size);
    return !frame || (wire::write(*frame, encoded) == size && encoded == input);
  };
  GINNEL_ASSERT(is_canonical(wire::parse<Check>(input)));
  GINNEL_ASSERT(is_canonical(wire::parse<CheckAck>(input)));
  GINNEL_ASSERT(is_canonical(wire::parse<DialMe>(input)));
  const auto preface = parse_preface(input);
  GINNEL_ASSERT(!preface || write_preface(*preface) == input);

  ByteVector encoded;
  Bytes rest = input;
  while (const auto record = take_record(rest))
    write_record(record->bytes, record->segment_size, encoded);
  GINNEL_ASSERT(std::ranges::equal(encoded, Bytes(input).first(size - rest.size())));

  const std::string_view text = as_string_view(input);
  GINNEL_ASSERT(!(parse_status(text) && is_upgrade_request(text)));
  (void)is_upgrade_request(text);
  const auto proxy = parse_proxy(text);
  GINNEL_ASSERT(!proxy || !proxy->host_port.contains('\n'));
  for (const char* host : {"hub.example.net", "10.0.0.1"}) (void)matches_no_proxy(text, host);
  return 0;
}
