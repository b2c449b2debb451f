#include "api/broker/endpoints.h"
#include "api/broker/protocol.h"
#include "base/assert.h"

namespace {

// The encoding is canonical, so the accepted frames must encode to the bytes that were consumed.
void check_round_trip(ginnel::ConstBytes input, const auto& pop) {
  ginnel::ConstBytes rest = input;
  ginnel::ByteVector encoded;
  while (const auto frame = pop(rest)) ginnel::broker::append_frame(encoded, *frame);
  GINNEL_ASSERT(ginnel::equal(encoded, input.first(input.size() - rest.size())));
}

void check_frames(ginnel::ConstBytes input) {
  check_round_trip(input, ginnel::broker::pop_command);
  check_round_trip(input, ginnel::broker::pop_notification);
  (void)ginnel::broker::parse_call_data<ginnel::broker::StatusRequest>(input);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const auto input = std::as_bytes(std::span(data, size));
  (void)ginnel::broker::parse_endpoints(input);
  check_frames(input);
  // A mutation that changes a frame's size rarely also corrects its length, so supply that too.
  ginnel::ByteVector frame(sizeof(std::uint32_t) + size);
  ginnel::Writer(frame).u32le(static_cast<std::uint32_t>(size)).put(input);
  check_frames(frame);
  return 0;
}
