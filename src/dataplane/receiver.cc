#include "dataplane/receiver.h"

#include <algorithm>

#include "base/reader.h"
#include "proto/wire/frame_traits.h"

namespace ginnel::dataplane {
namespace {

constexpr std::uint32_t kFirstHandshake = 1;
constexpr std::uint32_t kLastHandshake = 3;
constexpr std::uint32_t kData = 4;
constexpr std::uint8_t kReservedFrom = 0x81;

}  // namespace

std::size_t Receiver::handle(Instant now, const ForwardingTable& table, const ReceivedBatch& batch,
                             std::size_t offset, ReceiveOutput& out) {
  const RxContext rx{now, table, {batch.path, batch.from}, batch.local};
  const std::size_t begin = offset;
  while (offset < batch.bytes.size() && !out.full()) {
    const std::size_t remaining = batch.bytes.size() - offset;
    const std::size_t size =
        batch.segment_size == 0 ? remaining : std::min(batch.segment_size, remaining);
    handle_datagram(rx, batch.bytes.subspan(offset, size), out);
    offset += size;
  }
  return offset - begin;
}

void Receiver::handle_unwrapped(Instant now, const ForwardingTable& table,
                                const wireguard::Route& from, const Address& local, Bytes message,
                                ReceiveOutput& out) {
  handle_wireguard({now, table, from, local}, message, out);
}

// The order of these checks is specified in docs/protocol.md.
void Receiver::handle_datagram(const RxContext& rx, Bytes bytes, ReceiveOutput& out) {
  const std::uint32_t type = Reader(bytes).u32le();
  if (type == kData || (type >= kFirstHandshake && type <= kLastHandshake)) {
    return handle_wireguard(rx, bytes, out);
  }
  if (relay::is_relay(bytes)) return handle_relay(rx, bytes, out);
  const bool is_reserved = !bytes.empty() && bytes[0] >= std::byte{kReservedFrom};
  if (is_reserved) return drops_.count(Drop::kReservedOuter);
  out.control.push_back(
      {.kind = RxEvent::Kind::kDatagram, .from = rx.from, .local = rx.local, .bytes = bytes});
}

// --- 2: relay

void Receiver::handle_relay(const RxContext& rx, Bytes bytes, ReceiveOutput& out) {
  const auto header = relay::parse_header(bytes);
  if (!header) return drops_.count(Drop::kRelay);
  if (header->hops == relay::kHopsFromHub) return handle_from_hub(rx, bytes, out);
  // Drop packets with a third relay header, which would allow forwarding loops between hubs.
  const bool already_relayed = !is_underlay(rx.from.path);
  if (!relay_ || (already_relayed && relay::is_nested(bytes))) return drops_.count(Drop::kRelay);
  const auto [transmit, advice] = relay_->forward(rx.now, bytes);
  if (advice) out.control.push_back({.kind = RxEvent::Kind::kAdvice, .advice = *advice});
  if (!transmit)
    return drops_.count(transmit.error() == relay::Drop::kOverQuota ? Drop::kRelayRate
                                                                    : Drop::kRelay);
  forward(rx, *transmit, bytes, out);
}

void Receiver::forward(const RxContext& rx, const Transmit& transmit, Bytes bytes,
                       ReceiveOutput& out) {
  if (!is_underlay(transmit.path)) {
    out.control.push_back(
        {.kind = RxEvent::Kind::kRelayed, .from = {transmit.path, transmit.to}, .bytes = bytes});
    return;
  }
  // Batch consecutive datagrams to the same node into one send.
  if (!out.relayed.empty() && out.relayed.back().try_append(transmit.path, transmit.to, bytes))
    return;
  out.relayed.push_back(
      {transmit.to, rx.table.source_for(transmit.to), bytes, bytes.size(), 1, transmit.path});
}

// Several hubs may have assigned us the same index; the tag identifies the right one.
void Receiver::handle_from_hub(const RxContext& rx, Bytes bytes, ReceiveOutput& out) {
  for (const RelayRegistration& hub : rx.table.relay_registrations()) {
    const auto opened = relay::open(bytes, hub.own, hub.key);
    if (!opened) continue;
    const RxContext relayed{
        rx.now, rx.table, {hub.path, {Address::v4(opened->source.value()), 0}}, rx.local};
    // A second relay header: this hub, or the one that sent it, was reached through another hub.
    const bool is_outer = is_underlay(rx.from.path);
    if (is_outer && relay::is_relay(opened->payload))
      return handle_relay(relayed, opened->payload, out);
    const std::uint32_t type = Reader(opened->payload).u32le();
    if (type < kFirstHandshake || type > kData) break;  // nothing else is ever relayed
    return handle_wireguard(relayed, opened->payload, out);
  }
  drops_.count(Drop::kRelay);
}

// --- 3: decrypt

void Receiver::handle_wireguard(const RxContext& rx, Bytes bytes, ReceiveOutput& out) {
  RxEvent item{
      .kind = RxEvent::Kind::kDatagram, .from = rx.from, .local = rx.local, .bytes = bytes};
  if (Reader(bytes).u32le() != kData) {
    out.control.push_back(item);
    return;
  }
  const auto header = wireguard::DataHeader::parse(bytes);
  if (!header) return drops_.count(Drop::kAuthFailed);
  const Origin* const origin = rx.table.origin(header->receiver);
  if (origin == nullptr) {
    item.kind = RxEvent::Kind::kUnknownIndex;
    item.index = header->receiver;
    out.control.push_back(item);
    return;
  }
  const auto plaintext = origin->key_pair->open(rx.now, bytes);
  if (!plaintext) {
    return drops_.count(plaintext.error() == wireguard::Drop::kReplayed ? Drop::kReplayed
                                                                        : Drop::kAuthFailed);
  }
  handle_decrypted(rx, *origin, *plaintext, out);
  origin->traffic->mark_receiving();
}

void Receiver::count_peer_drop(const Origin& origin, Drop reason) {
  drops_.count(reason);
  origin.traffic->record_rx_drop();
}

// --- 4: dispatch

bool is_probing(ConstBytes plaintext) {
  wire::FrameReader frames(plaintext);
  const auto first = frames.next();
  if (!first || frames.next()) return false;
  return wire::traits_of(first->type).source == wire::FrameTraits::Source::kUnderTest;
}

void Receiver::handle_decrypted(const RxContext& rx, const Origin& origin, Bytes plaintext,
                                ReceiveOutput& out) {
  using Packet = wireguard::Activity::Packet;
  origin.key_pair->activity().record_received(
      rx.now, plaintext.empty() ? Packet::kKeepalive : Packet::kData);
  report_session_update(rx, origin, plaintext, out);
  switch (wire::inner_kind(plaintext)) {
    case wire::InnerKind::kKeepalive: return;
    case wire::InnerKind::kUnknown: return count_peer_drop(origin, Drop::kUnknownInner);
    case wire::InnerKind::kIp: return handle_ip(rx, origin, plaintext, out);
    case wire::InnerKind::kFrames: break;
  }
  if (!origin.supports_frames) return count_peer_drop(origin, Drop::kNotReady);
  punt_to_control(rx, origin, plaintext, out);
}

void Receiver::punt_to_control(const RxContext& rx, const Origin& origin, Bytes plaintext,
                               ReceiveOutput& out) {
  out.control.push_back(
      {.kind = RxEvent::Kind::kFrames,
       .from = rx.from,
       .local = rx.local,
       .index = origin.key_pair->local_index(),
       .peer = origin.peer,
       .deferrable = wire::is_single_frame(wire::FrameType::kHeartbeat, plaintext),
       .received_at = rx.now,
       .bytes = plaintext});
}

void Receiver::report_session_update(const RxContext& rx, const Origin& origin,
                                     ConstBytes plaintext, ReceiveOutput& out) {
  const bool confirmed = origin.key_pair->take_first_received(queue_);
  bool is_new_source = rx.from != origin.expected ||
                       (origin.expected_local != Address{} && rx.local != origin.expected_local);
  if (wire::is_from_standby(plaintext)) {
    is_new_source = false;
  } else if (!is_new_source) {
    origin.traffic->expected_received_ns.store(rx.now.ns, std::memory_order_relaxed);
  } else {
    auto& reported = origin.traffic->source_reported_ns;
    const Instant last{reported.load(std::memory_order_relaxed)};
    is_new_source = rx.now - last >= kSourceReportInterval && !is_probing(plaintext);
    if (is_new_source) reported.store(rx.now.ns, std::memory_order_relaxed);
  }
  if (!confirmed && !is_new_source) return;
  out.control.push_back({.kind = RxEvent::Kind::kSessionUpdate,
                         .from = rx.from,
                         .local = rx.local,
                         .index = origin.key_pair->local_index(),
                         .peer = origin.peer,
                         .confirmed = confirmed,
                         .is_new_source = is_new_source});
}

// --- 5: validate

void Receiver::handle_ip(const RxContext& rx, const Origin& origin, Bytes plaintext,
                         ReceiveOutput& out) {
  // A session's first packet can arrive while the peer's HELLO still waits for the control thread.
  // That thread sees both in order, so it decides.
  if (!origin.ip_allowed) return punt_to_control(rx, origin, plaintext, out);
  const auto ip = IpPacket::parse(plaintext);
  if (!ip) return count_peer_drop(origin, ip.error());
  if ((origin.may_copy && ip->protocol != kProtocolTcp) ||
      rx.table.may_use_client_route(ip->source, ip->destination))
    return punt_to_control(rx, origin, plaintext, out);
  const Destination* const sender = rx.table.route(ip->source);
  if (sender == nullptr || !sender->allows_source_from(origin.peer))
    return count_peer_drop(origin, Drop::kWrongSource);
  if (rx.table.is_transit(*sender, ip->destination)) {
    return punt_to_control(rx, origin, plaintext, out);
  }
  if (rx.table.gate() && !passes_acl(rx, origin, plaintext.first(ip->size), *ip, out)) {
    return drops_.count(Drop::kAclDenied);
  }
  if (!ip->is_v4 && !families_.v6) {
    if (!out.icmp_error.empty()) return;
    const ConstBytes error = icmp_.unreachable(rx.now, plaintext, *ip);
    if (!error.empty()) out.icmp_error = error.subspan(kVnetHeaderBytes);
    return;
  }
  origin.traffic->record_received(rx.now, ip->size);
  out.tun.add(plaintext.first(ip->size), *ip);
}

bool Receiver::passes_acl(const RxContext& rx, const Origin& origin, ConstBytes packet,
                          const IpPacket& ip, ReceiveOutput& out) {
  const auto verdict = rx.table.gate()->check(rx.now, acl::Direction::kIn, packet);
  if (verdict.icmp_error_target) {
    const Destination* const quoted_peer = rx.table.route(*verdict.icmp_error_target);
    if (quoted_peer == nullptr || !quoted_peer->allows_source_from(origin.peer)) return false;
  }
  if (verdict.denied_flow && out.icmp_error.empty()) {
    const ConstBytes error = icmp_.prohibited(rx.now, packet, ip);
    if (!error.empty()) out.icmp_error = error.subspan(kVnetHeaderBytes);
  }
  return verdict.allowed;
}

}  // namespace ginnel::dataplane
