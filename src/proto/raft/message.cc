#include "proto/raft/message.h"

#include "proto/wire/fields.h"

namespace ginnel::raft {
namespace {

template <class Enum>
Enum read_enum(Reader& r, Enum max) {
  const Enum out{r.u8()};
  if (out > max) r.fail();
  return out;
}

Message::Payload read_payload(Reader& r) {
  const auto instant = [&] { return Instant{static_cast<std::int64_t>(r.u64le())}; };
  switch (r.u8()) {
    case 0: return RequestVote{read_enum(r, Campaign::kTransfer)};
    case 1: return VoteResponse{r.u64le(), wire::read_key<crypto::Signature>(r)};
    case 2: return Heartbeat{instant(), r.u16le(), r.u64le(), r.u64le()};
    case 3: return HeartbeatAck{instant()};
    case 4: return TimeoutNow{};
    default: r.fail(); return {};
  }
}

struct WritePayload {
  Writer& w;

  void operator()(const RequestVote& m) const { w.u8(static_cast<std::uint8_t>(m.campaign)); }
  void operator()(const VoteResponse& m) const { w.u64le(m.granted_term).put(m.vote.bytes()); }
  void operator()(const Heartbeat& m) const {
    w.u64le(static_cast<std::uint64_t>(m.lease_end.ns)).u16le(m.election_timeout);
    w.u64le(m.committed_version).u64le(m.admitted_nonce);
  }
  void operator()(HeartbeatAck m) const { w.u64le(static_cast<std::uint64_t>(m.lease_end.ns)); }
  void operator()(TimeoutNow) const {}
};

}  // namespace

Result<Message, wire::Drop> parse_message(ConstBytes body) {
  Reader r(body);
  Message out{
      r.u64le(), {{r.u32le(), r.u32le()}, r.u64le(), r.u64le()}, r.u64le(), read_payload(r)};
  if (r.remaining() > 0) out.certificate = read_quorum_certificate(r);
  if (!out.config.generation.contains(out.term)) return wire::parse_error(r);
  return wire::finish(r, std::move(out));
}

void encode(const Message& message, Writer& w) {
  const auto& [generation, config_term, version] = message.config;
  w.u64le(message.term).u32le(generation.number).u32le(generation.nonce).u64le(config_term);
  w.u64le(version).u64le(message.nonce).u8(static_cast<std::uint8_t>(message.payload.index()));
  std::visit(WritePayload{w}, message.payload);
  if (message.certificate) encode(*message.certificate, w);
}

Result<Announcement, wire::Drop> parse_announcement(ConstBytes body) {
  Reader r(body);
  Announcement out{read_enum(r, Outage::kExternal), {}};
  if (r.remaining() > 0) out.certificate = read_quorum_certificate(r);
  return wire::finish(r, std::move(out));
}

void encode(const Announcement& announcement, Writer& w) {
  w.u8(static_cast<std::uint8_t>(announcement.outage));
  if (announcement.certificate) encode(*announcement.certificate, w);
}

}  // namespace ginnel::raft
