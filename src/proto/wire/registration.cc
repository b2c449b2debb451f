#include "proto/wire/registration.h"

#include "proto/wire/fields.h"

namespace ginnel::wire {
namespace {

Heartbeat read_heartbeat(Reader& r) {
  Heartbeat out;
  out.sequence = r.u32le();
  out.timestamp = r.u64le();
  out.records_digest = r.array<16>();
  out.interval_ms = r.u32le();
  return out;
}

}  // namespace

std::optional<LinkReport> read_link(Reader& r) {
  const auto peer = read_id(r);
  const std::uint8_t path = r.u8();
  const std::uint32_t rtt_us = r.u32le();
  const std::uint16_t loss = r.u16le();
  if (!peer || path > static_cast<std::uint8_t>(PathKind::kDirectTcp)) return std::nullopt;
  return LinkReport{*peer, static_cast<PathKind>(path), rtt_us, loss};
}

void write_link(Writer& w, const LinkReport& link) {
  write_id(w, link.peer);
  w.u8(static_cast<std::uint8_t>(link.path)).u32le(link.rtt_us).u16le(link.loss_per_65536);
}

Result<Register, Drop> parse_register(ConstBytes body) {
  Reader r(body);
  Register out;
  out.sequence = r.u32le();
  out.network_info = read_blob16(r);
  const std::size_t count = r.u8();
  if (count > kLinksMax) return parse_error(r, Drop::kTooMany);
  for (std::size_t i = 0; i < count; ++i) {
    const auto link = read_link(r);
    if (!link) return parse_error(r);
    out.links.push_back(*link);
  }
  out.hub_endpoint = read_endpoint(r);
  return finish(r, std::move(out));
}

void encode(const Register& message, Writer& w) {
  if (message.links.size() > kLinksMax) return fail(w);
  w.u32le(message.sequence);
  write_blob16(w, message.network_info);
  w.u8(static_cast<std::uint8_t>(message.links.size()));
  for (const LinkReport& link : message.links) write_link(w, link);
  write_endpoint(w, message.hub_endpoint);
}

Result<Registered, Drop> parse_registered(ConstBytes body) {
  Reader r(body);
  Registered out;
  out.sequence = r.u32le();
  out.relay_index = r.u24le();
  out.relay_key = r.array<crypto::kSipKeyBytes>();
  out.observed = read_endpoint(r);
  out.heartbeat_ms = r.u32le();
  out.hub_epoch = r.u64le();
  out.probe_port = r.u16be();
  if (out.relay_index == 0 || out.heartbeat_ms < kHeartbeatMsMin ||
      out.heartbeat_ms > kHeartbeatMsMax) {
    return parse_error(r);
  }
  return finish(r, out);
}

void encode(const Registered& message, Writer& w) {
  w.u32le(message.sequence).u24le(message.relay_index).array(message.relay_key);
  write_endpoint(w, message.observed);
  w.u32le(message.heartbeat_ms).u64le(message.hub_epoch).u16be(message.probe_port);
}

Result<Heartbeat, Drop> parse_heartbeat(ConstBytes body) {
  Reader r(body);
  const Heartbeat out = read_heartbeat(r);
  return finish(r, out);
}

void encode(const Heartbeat& message, Writer& w) {
  w.u32le(message.sequence).u64le(message.timestamp);
  w.array(message.records_digest).u32le(message.interval_ms);
}

Result<HeartbeatAck, Drop> parse_heartbeat_ack(ConstBytes body) {
  Reader r(body);
  HeartbeatAck out;
  out.state = read_heartbeat(r);
  out.observed = read_endpoint(r);
  out.ack_delay_us = r.u32le();
  return finish(r, out);
}

void encode(const HeartbeatAck& message, Writer& w) {
  encode(message.state, w);
  write_endpoint(w, message.observed);
  w.u32le(message.ack_delay_us);
}

Result<RelayRate, Drop> parse_relay_rate(ConstBytes body) {
  Reader r(body);
  const RelayRate out{.max_rate = r.u64le(), .current_rate = r.u64le()};
  if (out == kRelayOff) return finish(r, out);
  if (out.current_rate > out.max_rate ||
      (out.max_rate > 0 && out.current_rate < RelayRate::kRateMin))
    return parse_error(r);
  return finish(r, out);
}

void encode(const RelayRate& message, Writer& w) {
  w.u64le(message.max_rate).u64le(message.current_rate);
}

Result<RelayBind, Drop> parse_relay_bind(ConstBytes body) {
  Reader r(body);
  const auto peer = read_id(r);
  if (!peer) return parse_error(r);
  return finish(r, RelayBind{*peer});
}

void encode(const RelayBind& message, Writer& w) { write_id(w, message.peer); }

Result<RelayBound, Drop> parse_relay_bound(ConstBytes body) {
  Reader r(body);
  const auto peer = read_id(r);
  const RelayBound out{peer.value_or(Id()), r.u24le(), r.u24le(), r.array<crypto::kSipKeyBytes>()};
  if (!peer || out.relay_index == 0) return parse_error(r);
  return finish(r, out);
}

void encode(const RelayBound& message, Writer& w) {
  write_id(w, message.peer);
  w.u24le(message.peer_index).u24le(message.relay_index).array(message.relay_key);
}

}  // namespace ginnel::wire
