#include "proto/wire/port_search.h"

#include "proto/wire/fields.h"

namespace ginnel::wire {

Result<PortSearch, Drop> parse_port_search(ConstBytes body) {
  using Allocation = PortPattern::Allocation;
  Reader r(body);
  PortSearch out;
  out.id = r.u64le();
  out.stage = static_cast<PortSearch::Stage>(r.u8());
  out.pattern.allocation = static_cast<Allocation>(r.u8());
  out.pattern.step = static_cast<std::int8_t>(r.u8());
  out.pattern.latest = read_endpoint(r);
  out.proof = r.u64le();
  out.flow = r.u16le();
  if (out.stage > PortSearch::Stage::kAbort || out.pattern.allocation > Allocation::kRandom ||
      (out.pattern.allocation == Allocation::kSequential) != (out.pattern.step != 0)) {
    return parse_error(r);
  }
  return finish(r, out);
}

void encode(const PortSearch& message, Writer& w) {
  w.u64le(message.id).u8(static_cast<std::uint8_t>(message.stage));
  w.u8(static_cast<std::uint8_t>(message.pattern.allocation));
  w.u8(static_cast<std::uint8_t>(message.pattern.step));
  write_endpoint(w, message.pattern.latest);
  w.u64le(message.proof).u16le(message.flow);
}

Result<AddressCheck, Drop> parse_address_check(ConstBytes body) {
  Reader r(body);
  const auto peer = read_id(r);
  if (!peer) return parse_error(r);
  const AddressCheck out{*peer, Address{r.array<16>()}, r.u64le()};
  return finish(r, out);
}

void encode(const AddressCheck& message, Writer& w) {
  write_id(w, message.peer);
  w.array(message.address.bytes).u64le(message.nonce);
}

Result<AddressChallenge, Drop> parse_address_challenge(ConstBytes body) {
  Reader r(body);
  const auto requester = read_id(r);
  if (!requester) return parse_error(r);
  const AddressChallenge out{*requester, r.u64le()};
  return finish(r, out);
}

void encode(const AddressChallenge& message, Writer& w) {
  write_id(w, message.requester);
  w.u64le(message.nonce);
}

Result<SearchRequest, Drop> parse_search_request(ConstBytes body) {
  Reader r(body);
  const auto peer = read_id(r);
  const std::uint64_t id = r.u64le();
  const std::uint8_t finished = r.u8();
  if (!peer || finished > 1) return parse_error(r);
  const SearchRequest out{*peer, id, finished == 1};
  return finish(r, out);
}

void encode(const SearchRequest& message, Writer& w) {
  write_id(w, message.peer);
  w.u64le(message.id).u8(message.is_finished ? 1 : 0);
}

Result<SearchGrant, Drop> parse_search_grant(ConstBytes body) {
  Reader r(body);
  const auto peer = read_id(r);
  if (!peer) return parse_error(r);
  const SearchGrant out{*peer, r.u64le()};
  return finish(r, out);
}

void encode(const SearchGrant& message, Writer& w) {
  write_id(w, message.peer);
  w.u64le(message.id);
}

}  // namespace ginnel::wire
