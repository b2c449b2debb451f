#include "proto/transport/frames.h"

#include <algorithm>

#include "proto/control/fields.h"

namespace ginnel::transport {
namespace {

std::size_t read_padding(Reader& r) {
  const ConstBytes padding = r.rest();
  const bool is_zero = std::ranges::all_of(padding, [](std::byte b) { return b == std::byte{0}; });
  if (!is_zero || padding.size() > Check::kPaddingMax) r.fail();
  return padding.size();
}

}  // namespace

Result<Check, control::Drop> parse_check(ConstBytes body) {
  Reader r(body);
  const Check out{r.u64le(), static_cast<Mode>(r.u8()), r.u32le(), r.u16le(), read_padding(r)};
  if (out.mode > Mode::kTcpIsFaster) return control::refused(r);
  return control::finish(r, out);
}

void encode(const Check& check, Writer& w) {
  w.u64le(check.stamp).u8(static_cast<std::uint8_t>(check.mode));
  w.u32le(check.filler_bytes).u16le(check.filler_ms).zeros(check.padding);
}

Result<Checked, control::Drop> parse_checked(ConstBytes body) {
  Reader r(body);
  const std::uint64_t stamp = r.u64le();
  const std::uint8_t has_filler = r.u8();
  if (has_filler > 1) return control::refused(r);
  const Checked out{stamp, has_filler == 1, control::read_endpoint(r), read_padding(r)};
  return control::finish(r, out);
}

void encode(const Checked& checked, Writer& w) {
  w.u64le(checked.stamp).u8(checked.has_filler ? 1 : 0);
  control::write_endpoint(w, checked.observed);
  w.zeros(checked.padding);
}

Result<DialMe, control::Drop> parse_dial_me(ConstBytes body) {
  Reader r(body);
  DialMe out;
  out.endpoints.resize(std::min(body.size() / control::kEndpointBytes, DialMe::kEndpointsMax));
  for (Endpoint& endpoint : out.endpoints) endpoint = control::read_endpoint(r);
  return control::finish(r, std::move(out));
}

void encode(const DialMe& dial, Writer& w) {
  for (const Endpoint& endpoint : dial.endpoints) control::write_endpoint(w, endpoint);
}

}  // namespace ginnel::transport
