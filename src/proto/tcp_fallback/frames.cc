#include "proto/tcp_fallback/frames.h"

#include <algorithm>

#include "proto/wire/fields.h"

namespace ginnel::tcp_fallback {
namespace {

std::size_t read_padding(Reader& r) {
  const ConstBytes padding = r.rest();
  const bool is_zero = std::ranges::all_of(padding, [](std::byte b) { return b == std::byte{0}; });
  if (!is_zero || padding.size() > Check::kPaddingMax) r.fail();
  return padding.size();
}

}  // namespace

Result<Check, wire::Drop> parse_check(ConstBytes body) {
  Reader r(body);
  const Check out{r.u64le(), static_cast<Mode>(r.u8()), r.u32le(), r.u16le(), read_padding(r)};
  if (out.mode > Mode::kTcpPreferred) return wire::parse_error(r);
  return wire::finish(r, out);
}

void encode(const Check& check, Writer& w) {
  w.u64le(check.timestamp).u8(static_cast<std::uint8_t>(check.mode));
  w.u32le(check.filler_bytes).u16le(check.filler_ms).zeros(check.padding);
}

Result<CheckAck, wire::Drop> parse_check_ack(ConstBytes body) {
  Reader r(body);
  const std::uint64_t timestamp = r.u64le();
  const std::uint8_t flags = r.u8();
  if (flags > 3) return wire::parse_error(r);
  const CheckAck out{timestamp, (flags & 1) != 0, wire::read_endpoint(r), read_padding(r),
                     flags > 1};
  return wire::finish(r, out);
}

void encode(const CheckAck& ack, Writer& w) {
  w.u64le(ack.timestamp).u8(static_cast<std::uint8_t>(ack.filler_done + 2 * ack.is_overloaded));
  wire::write_endpoint(w, ack.observed);
  w.zeros(ack.padding);
}

Result<DialMe, wire::Drop> parse_dial_me(ConstBytes body) {
  Reader r(body);
  DialMe out;
  out.endpoints.resize(std::min(body.size() / wire::kEndpointBytes, DialMe::kEndpointsMax));
  for (Endpoint& endpoint : out.endpoints) endpoint = wire::read_endpoint(r);
  return wire::finish(r, std::move(out));
}

void encode(const DialMe& dial, Writer& w) {
  for (const Endpoint& endpoint : dial.endpoints) wire::write_endpoint(w, endpoint);
}

}  // namespace ginnel::tcp_fallback
