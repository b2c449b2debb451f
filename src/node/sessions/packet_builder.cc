#include "node/sessions/packet_builder.h"

#include <algorithm>
#include <cstring>

#include "node/core/ping_ids.h"
#include "node/hub/registrar.h"
#include "proto/wire/frame_traits.h"

namespace ginnel::node {
namespace {

constexpr std::size_t kRelayOverheadMax = kRelaysMax * relay::kHeaderBytes;
// Maximum plaintext size of a packet of frames: a multiple of 16 that fits a relayed 1280-byte
// path.
constexpr std::size_t kFramesMax = 1168;
static_assert(kFramesMax <= path::inner_bytes(path::kMtuAssumedBytes, 80 + kRelayOverheadMax));
// A packet with a single KCP frame may be larger if the path MTU is known.
constexpr std::size_t kStreamFrameMax = path::inner_bytes(1500, 60);

bool has_session_traffic(ConstBytes packet) {
  wire::FrameReader frames(packet);
  while (const auto frame = frames.next()) {
    if (wire::traits_of(frame->type).use != wire::FrameTraits::Use::kNever) return true;
  }
  return false;
}

// Long enough for a round of hole punching, or to bind to a peer relay.
constexpr Nanoseconds kTrafficHoldTime = 5s;
constexpr Nanoseconds kDemandPingInterval = 500ms;

bool is_signaling_frame(const ByteVector& encoded) {
  const auto frame = wire::FrameReader(encoded).next();
  if (frame->type != wire::FrameType::kPing) return frame->type != wire::FrameType::kDatagram;
  const auto ping = wire::parse<wire::Ping>(frame->body);
  return ping && ping->id == kLivenessProbeId;
}

bool is_initiation(ConstBytes datagram) {
  const auto type = wireguard::message_type(datagram);
  return type && *type == wireguard::MessageType::kInitiation;
}

}  // namespace

std::optional<Transmit> PacketBuilder::poll_device(Instant now, Bytes slot) {
  for (;;) {
    const auto transmit = device_.poll_transmit(now, slot.subspan(kRelayOverheadMax));
    session_manager_.handle_device_events(now);
    if (!transmit) return std::nullopt;
    const wireguard::Route route{transmit->path, transmit->to};
    // An address that a hub advertises may be a victim's, so initiations to it are limited like
    // probes until the hub has answered there. The rest of a handshake answers a packet that we
    // received. If it were limited too, our attempts to dial a hub during an outage would keep us
    // from answering that hub when it returns.
    if (route.path == kSocket && is_initiation(slot.subspan(kRelayOverheadMax, transmit->size))) {
      const bool is_probe = hub_client_.is_unvalidated(route.endpoint);
      if (is_probe && !paths_.consume_probe_budget(now, route.endpoint.address)) continue;
    }
    std::memmove(slot.data() + relay_overhead(route), slot.data() + kRelayOverheadMax,
                 transmit->size);
    // If the relay is gone, drop the packet. The handshake is retried on the next path.
    if (auto wrapped = add_relay_headers(route, transmit->size, slot)) return wrapped;
  }
}

// Returns the headroom needed for relay headers, in bytes.
std::size_t PacketBuilder::relay_overhead(const wireguard::Route& route) const {
  return paths_.relay_hops(route) * relay::kHeaderBytes;
}

// Prepends relay headers to the encrypted packet that follows the headroom in `slot`.
std::optional<Transmit> PacketBuilder::add_relay_headers(wireguard::Route route, std::size_t size,
                                                         Bytes slot) const {
  for (std::size_t front = relay_overhead(route); front > 0;) {
    const Session* hub = find(relay_hub(route.path));
    if (!hub || !hub->can_relay()) return std::nullopt;
    const RelaySlot own = *hub->relay_slot();
    front -= relay::kHeaderBytes;
    size += relay::kHeaderBytes;
    relay::write_header({.source = own.index,
                         .destination = relay_destination(route),
                         .is_to_standby = is_to_standby(route)},
                        own.key, slot.subspan(front, size));
    route = *hub->default_route();
  }
  if (is_relay_path(route.path)) return std::nullopt;
  return Transmit{.path = route.path, .to = route.endpoint, .size = size};
}

void PacketBuilder::send_relayed(const Transmit& to, ConstBytes relayed) {
  const auto header = relay::parse_header(relayed);
  if (!header) return;
  const wireguard::Route route{to.path, to.to};
  // Prevents a loop between two hubs that each route to the destination through the other.
  if (is_relay_path(route.path) && relay::is_nested(relayed)) return;
  ByteVector slot(relay_overhead(route));
  slot.insert(slot.end(), relayed.begin(), relayed.end());
  const auto wrapped = add_relay_headers(route, relayed.size(), slot);
  if (wrapped) out_.send(*wrapped, slot, header->source.value());
}

bool PacketBuilder::has_sending_keys(Instant now, const Session& session) const {
  const wireguard::KeyPair* keys = device_.current_key_pair(session.handle);
  return keys && keys->can_send(now);
}

std::optional<Transmit> PacketBuilder::seal_frame(Instant now, Session& session,
                                                  const wireguard::Route& route, ConstBytes frame,
                                                  Bytes slot) {
  // The device would stage the frame, and send it on whichever route the next handshake takes.
  if (!has_sending_keys(now, session)) return std::nullopt;
  const std::size_t headers = relay_overhead(route) + wireguard::kDataHeaderBytes;
  std::ranges::copy(frame, slot.subspan(headers).begin());
  return seal(now, session, route, frame.size(), slot);
}

void PacketBuilder::seal_and_send(Instant now, Session& session, const wireguard::Route& route,
                                  const Address& source, ConstBytes frame, std::uint8_t ttl) {
  std::array<std::byte, path::kMtuAssumedBytes> packet;
  auto transmit = seal_frame(now, session, route, frame, packet);
  if (!transmit) return;
  if (route.path == kSocket) transmit->source = source;
  transmit->ttl = ttl;
  out_.send(*transmit, ConstBytes(packet).first(transmit->size));
}

void PacketBuilder::seal_and_send_from(Instant now, Session& session, const wireguard::Route& route,
                                       const Address& source, const Endpoint& first_hop,
                                       ConstBytes frame) {
  std::array<std::byte, path::kMtuAssumedBytes> packet;
  auto transmit = seal_frame(now, session, route, frame, packet);
  if (!transmit) return;
  transmit->path = kSocket;
  transmit->to = first_hop;
  transmit->source = source;
  out_.send(*transmit, ConstBytes(packet).first(transmit->size));
}

// Each probe is a separate packet, sent on the path under test.
std::optional<Transmit> PacketBuilder::poll_probe(Instant now, Session& session, Bytes slot) {
  const Bytes plaintext = slot.subspan(
      wireguard::kDataHeaderBytes, slot.size() - wireguard::kDataOverheadBytes - kRelayOverheadMax);
  for (;;) {
    auto probe = transports_.poll(session, plaintext);
    if (!probe) probe = paths_.poll(now, session, plaintext);
    if (!probe) probe = paths_.poll_mtu_probe(now, session, plaintext);
    if (!probe) return std::nullopt;
    const wireguard::Route route{probe->path, probe->to};
    if (!relay_shaper_.may_probe(now, session, route)) continue;
    std::memmove(plaintext.data() + relay_overhead(route), plaintext.data(), probe->size);
    auto out = seal(now, session, route, probe->size, slot);
    if (!out) return out;
    out->ttl = probe->ttl;
    out->source = probe->source;
    return out;
  }
}

// While the route is only for signaling, traffic waits for another one. A small PING stands in for
// it, because both ends search for paths only while the session is in use.
void PacketBuilder::hold_traffic(Instant now, Session& session) {
  const bool is_holding =
      !session.packets.empty() || !std::ranges::all_of(session.frames, is_signaling_frame);
  if ((is_holding || session.has_pending_data()) && session.is_ready() &&
      now >= session.next_demand_ping) {
    session.next_demand_ping = now + kDemandPingInterval;
    (void)sessions_.push_frame(session, wire::Ping{.id = kLivenessProbeId});
  }
  const auto held =
      std::stable_partition(session.frames.begin(), session.frames.end(), is_signaling_frame);
  if (!is_holding) return;
  if (session.held_until == Instant{}) session.held_until = now + kTrafficHoldTime;
  // Signaling needs space in the queue.
  if (now < session.held_until && session.frames.size() <= kSessionFramesMax / 2) return;
  session.held_until = {};
  sessions_.losses_of(session).ip_packets += session.packets.size();
  out_.count_drop(DropReason::kSessionQueue,
                  session.packets.size() + std::distance(held, session.frames.end()));
  session.packets.clear();
  session.frames.erase(held, session.frames.end());
}

bool PacketBuilder::has_sendable_frame(const Session& session) const {
  if (session.frames.empty()) return false;
  return !sessions_.is_signaling_only(session) || is_signaling_frame(session.frames.front());
}

std::optional<Transmit> PacketBuilder::start_burst(Instant now, const SendTurn& turn, Bytes slot) {
  Session& session = *turn.session;
  if (!device_.current_key_pair(session.handle) || connector_.is_stopped(session))
    return std::nullopt;
  if (session.is_backing_off()) return std::nullopt;
  // The transport would probe a lost hub until the keys expire, which only an active node should.
  const bool is_to_lost_hub = session.is_to_hub() && !session.has_key_pair;
  if (!is_to_lost_hub || !idle_.is_idle()) records_.pump(now, session);
  if (registrar_) registrar_->pump_directory(now, session);
  if (auto probe = poll_probe(now, session, slot)) {
    wake(session);  // whatever woke it may still be waiting, and keeps its priority
    return probe;
  }
  if (!session.route || hub_client_.awaits_validation(session)) return std::nullopt;
  if (sessions_.is_signaling_only(session)) {
    hold_traffic(now, session);
  } else {
    session.held_until = {};
  }
  const std::size_t capacity = paths_.frame_capacity(session);
  const std::size_t known_capacity = paths_.mtu_is_known(session) ? capacity : 0;
  burst_ = {.session = session.handle,
            .scope = turn.scope,
            .at = now,
            .route = *session.route,
            .overhead_bytes = paths_.overhead_to(*session.route),
            .frame_capacity = capacity,
            .stream_frame_bytes =
                std::clamp(known_capacity, kFramesMax, kStreamFrameMax) - PeerLink::kNumberedBytes,
            .is_ip_leading = session.link() && session.ip_credit > 0};
  return next_in_burst(now, session, slot);
}

std::optional<Transmit> PacketBuilder::poll_burst(Instant now, Bytes slot) {
  if (!burst_) return std::nullopt;
  // The driver may have paused for a full socket, and called into the node since. Whatever that
  // has queued, such as a vote, must not wait for the rest of the burst.
  Session* const session = find(burst_->session);
  const bool is_undisturbed = now == burst_->at && sessions_.wake_count() == burst_->wake_count;
  if (!is_undisturbed || !session || session->route != burst_->route ||
      connector_.is_stopped(*session)) {
    burst_.reset();
    return std::nullopt;
  }
  sessions_.count_burst_packet();
  return next_in_burst(now, *session, slot);
}

// Ends the burst unless another packet may follow.
std::optional<Transmit> PacketBuilder::next_in_burst(Instant now, Session& session, Bytes slot) {
  const auto end_burst = [this](std::optional<Transmit> last = std::nullopt) {
    burst_.reset();
    return last;
  };
  Burst& burst = *burst_;
  const std::size_t start = relay_overhead(burst.route) + wireguard::kDataHeaderBytes;
  if (slot.size() < start + kStreamFrameMax + 2 * crypto::kTagBytes) return end_burst();
  const congestion::SendPermit hub_permit = relay_shaper_.send_permit(now, session);
  if (!hub_permit.allows_urgent) return end_burst();
  const bool throttle_bulk = !hub_permit.allows_bulk || burst.scope == SendTurn::Scope::kSparse;
  // Reserve space for padding and the authentication tag.
  const Bytes buffer = slot.subspan(start, slot.size() - start - 2 * crypto::kTagBytes);
  Composed composed;
  // Fragments leave before anything new. next_data() queues some if its packet exceeds the MTU.
  if (session.outgoing_fragments.empty()) composed = next_data(now, session, throttle_bulk, buffer);
  if (!session.outgoing_fragments.empty()) {
    composed.size = session.outgoing_fragments.front().size();
    std::ranges::copy(session.outgoing_fragments.front(), buffer.begin());
    session.outgoing_fragments.pop_front();
  } else if (composed.size == 0) {
    composed = next_transport_packet(now, session, buffer);
  }
  if (composed.size == 0) return end_burst();
  session.tx_bytes += composed.size;
  if (composed.counts_as_activity && !std::exchange(burst.has_reported_use, true))
    paths_.handle_sent(now, now, session);
  auto transmit = seal(now, session, burst.route, composed.size, slot);
  if (!transmit) return end_burst();
  transmit->source = burst.source;
  burst.wake_count = sessions_.wake_count();
  const std::size_t limit = burst.scope == SendTurn::Scope::kOnePacket ? 1 : kBurstPacketsMax;
  const bool has_more = session.has_backlog(now) || !session.packets.empty() ||
                        !session.frames.empty() || !session.outgoing_fragments.empty();
  return ++burst.packets < limit && has_more ? transmit : end_burst(transmit);
}

// Managed IP packets and KCP segments differ in size, so mixing them would defeat GSO. The kind
// that has sent less therefore leads the burst, and the other kind adds only its sparse flows.
PacketBuilder::Composed PacketBuilder::next_data(Instant now, Session& session, bool throttle_bulk,
                                                 Bytes out) {
  Burst& burst = *burst_;
  if (burst.packets == 0) queue_hub_frames(now, session);
  Composed composed;
  const auto write = [&](bool is_ip, bool is_sparse_only) {
    composed = is_ip ? next_repaired(now, session, is_sparse_only, out)
                     : next_packet(now, session, is_sparse_only, out);
    return composed.size > 0 || !session.outgoing_fragments.empty();
  };
  // On a slow path, many sparse flows could use up the whole rate, so the leader gets one packet
  // before them. Heartbeats, votes and lock messages do not wait even for that.
  const bool is_urgent = burst.scope == SendTurn::Scope::kOnePacket || has_sendable_frame(session);
  const bool is_other_next = burst.packets > 0 || (burst.is_ip_leading && is_urgent);
  if (is_other_next && !burst.has_served_other) {
    if (write(!burst.is_ip_leading, true)) return composed;
    burst.has_served_other = true;
  }
  // A sparse packet that runs ahead of the pacer does not count toward the share of its kind.
  const bool is_paced = !throttle_bulk && session.link() && session.link()->path().may_send(now);
  if (!write(burst.is_ip_leading, throttle_bulk)) {
    // A kind with nothing to send saves no credit, with which it would later block the other.
    if (is_paced) session.ip_credit = 0;
    if (!write(!burst.is_ip_leading, throttle_bulk)) return {};
    burst.is_ip_leading = !burst.is_ip_leading;
    burst.has_served_other = true;
  }
  if (is_paced) session.ip_credit += burst.is_ip_leading ? -1 : 1;
  return composed;
}

void PacketBuilder::queue_hub_frames(Instant now, Session& session) {
  if (!session.is_to_hub() || !session.is_ready()) return;
  if (hub_client_.is_register_due(now, session))
    hub_client_.send_register(now, session, status_.links(now));
  hub_client_.send_due_heartbeat(now, session);
}

void PacketBuilder::report_large_packet(Instant now, Session& session) {
  if (!std::exchange(burst_->has_reported_large, true)) paths_.start_mtu_discovery(now, session);
}

PacketBuilder::Composed PacketBuilder::next_repaired(Instant now, Session& session,
                                                     bool throttle_bulk, Bytes out) {
  if (!session.link()) return {};
  const std::uint64_t drops_before = session.link()->queue_drops();
  const std::size_t size =
      session.link()->write_repaired(now, out, burst_->overhead_bytes, throttle_bulk);
  out_.count_drop(DropReason::kCongestion, session.link()->queue_drops() - drops_before);
  if (size == 0) return {};
  if (sessions_.is_signaling_only(session)) return {};  // counts as lost
  if (size > kSafePlaintextBytes) report_large_packet(now, session);
  std::size_t& size_max = burst_->repaired_bytes_max;
  if (size_max == 0)
    size_max = paths_.mtu_to(session) + (session.is_managed() ? PeerLink::kOverheadBytes : 0);
  if (size <= size_max) return {.size = size, .counts_as_activity = true};
  // The MTU fell after the packet was queued. Discarding it would leave TCP to its backed-off
  // timer.
  sessions_.push_fragments(session, out.first(size), std::min(burst_->frame_capacity, kFramesMax));
  return {.counts_as_activity = true};
}

// Writes an ACK that found no packet to join, a duplicate or a probe.
PacketBuilder::Composed PacketBuilder::next_transport_packet(Instant now, Session& session,
                                                             Bytes out) {
  PeerLink* const link = session.link();
  if (!link) return {};
  const auto ack_at = link->path().next_ack();
  const std::size_t size = ack_at && *ack_at <= now
                               ? link->write_ack(now, out)
                               : link->write_copy_or_probe(now, out, burst_->overhead_bytes);
  // With expired keys, treat it as lost. Otherwise probes would pile up behind the handshake, evict
  // staged data, and leave in one burst.
  if (size > 0 && !has_sending_keys(now, session)) {
    device_.start_handshake(now, session.handle);
    return {};
  }
  // Packets that only serve gossip must not keep a direct path in use.
  return {
      .size = size,
      .counts_as_activity = session.last_used > now - 1s || session.messages.has_unacknowledged()};
}

// Writes a packet of small frames, one large frame, or one IP packet. If the result exceeds the
// path MTU, queues it as fragments instead.
PacketBuilder::Composed PacketBuilder::next_packet(Instant now, Session& session,
                                                   bool throttle_bulk, Bytes out) {
  const bool has_large = has_sendable_frame(session) && session.frames.front().size() > kFramesMax;
  // A reply to a repeated HELLO stops counting as unanswered once it is written.
  const bool repeats_hello = session.hello.is_unanswered();
  // Every session between peers starts with a large HELLO, which says nothing about its traffic.
  const bool has_hello = session.hello.is_due(now);
  const bool greets_peer = has_hello && PathManager::has_agent(session) && !session.is_to_hub();
  Composed composed;
  // When IP packets and KCP streams share a rate limit, each goes first half of the time.
  const bool is_ip_first =
      !session.packets.empty() && relay_shaper_.shapes_ip(session) && rng_.chance(0.5);
  if (!session.wg_client && !has_large)
    composed = compose(now, session, throttle_bulk || is_ip_first, out);
  ByteVector standalone;
  if (composed.size == 0) {
    const bool may_carry_ip = !throttle_bulk && !sessions_.is_signaling_only(session) &&
                              (session.wg_client || session.is_ready());
    std::list<ByteVector>& queue = has_large ? session.frames : session.packets;
    if (queue.empty() || (!has_large && !may_carry_ip)) return {};
    standalone = std::move(queue.front());
    queue.pop_front();
    composed = {.size = standalone.size(), .counts_as_activity = true};
    session.mark_used(now);
  }
  const ConstBytes plaintext =
      standalone.empty() ? ConstBytes(out).first(composed.size) : ConstBytes(standalone);
  if (composed.size > kSafePlaintextBytes && !greets_peer) report_large_packet(now, session);
  // Writing a HELLO changes what counts as unanswered, and with it the capacity.
  if (has_hello) burst_->frame_capacity = paths_.frame_capacity(session);
  // The first HELLO may have been lost because it was too large, so a repeat fits every path.
  const std::size_t path = repeats_hello ? kSafePlaintextBytes : burst_->frame_capacity;
  if (composed.size > (session.wg_client ? out.size() : std::min(path, out.size()))) {
    if (!session.wg_client)
      sessions_.push_fragments(session, plaintext, std::min(path, kFramesMax));
    composed.size = 0;
  } else if (!standalone.empty()) {
    std::ranges::copy(standalone, out.begin());
  }
  return composed;
}

std::optional<Transmit> PacketBuilder::seal(Instant now, Session& session,
                                            const wireguard::Route& route, std::size_t size,
                                            Bytes slot) {
  const Bytes out = slot.subspan(relay_overhead(route));
  const auto sealed =
      device_.seal(now, session.handle, out.subspan(wireguard::kDataHeaderBytes, size), out);
  if (!sealed) return std::nullopt;
  relay_shaper_.on_sent(now, session, route, relay_overhead(route) + *sealed);
  return add_relay_headers(route, *sealed, slot);
}

// Fills one packet in priority order: HELLO, queued frames, KCP segments, gossip, an ACK.
PacketBuilder::Composed PacketBuilder::compose(Instant now, Session& session, bool throttle_bulk,
                                               Bytes out) {
  std::size_t size = 0;
  // The space up to `limit`, less what a NUMBERED frame needs.
  const auto rest = [&](std::size_t limit) {
    return out.subspan(size, limit - std::min(limit, size + PeerLink::kNumberedBytes));
  };
  if (session.hello.is_due(now)) size += write_hello(now, session, out);
  if (size > kFramesMax) return {.size = size};  // a long chain; fragmented if necessary
  const std::size_t hello_size = size;
  // A queued frame may end the session, so the ACK goes first.
  if (has_sendable_frame(session) && session.link())
    size += session.link()->write_ack(now, rest(kFramesMax));
  size += write_queued_frames(session, out.first(kFramesMax).subspan(size));
  Channels::Packet packet = LinkRepairManager::next_packet(now, session);
  packet.permit.allows_bulk &= !throttle_bulk;
  packet.frame_bytes = burst_->stream_frame_bytes;
  Bytes messages = rest(size == 0 ? kStreamFrameMax : kFramesMax);
  packet.is_control_only = sessions_.is_signaling_only(session);
  messages = messages.first(messaging_.write_frames(now, session, packet, messages));
  packet.is_control_only = false;  // gossip counts as signaling
  size += messages.size();
  const bool has_payload = has_session_traffic(out.subspan(hello_size, size - hello_size));
  if (has_payload) session.mark_used(now);
  // The flag only affects how the peer sends streams, so an unused session is spared the HELLO.
  if (!messages.empty()) session.hello.set_metered(now, idle_.is_metered());
  if (size < kFramesMax)
    size += cluster_.write_frames(now, session, packet, rest(kFramesMax), hello_size > 0);
  if (size > 0 && session.link()) size += session.link()->write_ack(now, rest(kFramesMax));
  if (packet.needs_number) {
    if (burst_->packets == 0 || !session.link())
      link_repair_.use_link(now, session, paths_.rtt(session));
    size = session.link()->number_stream_packet(
        now, {burst_->overhead_bytes, packet.has_more, session.is_managed() ? messages : Bytes()},
        size, out);
  }
  // A lone HELLO counts as use only on the side that requested the session.
  return {.size = size, .counts_as_activity = has_payload || (hello_size > 0 && session.wanted)};
}

std::size_t PacketBuilder::write_queued_frames(Session& session, Bytes out) {
  std::size_t size = 0;
  while (has_sendable_frame(session)) {
    const ByteVector& frame = session.frames.front();
    if (frame.size() > out.size() - size) break;
    std::copy_n(frame.begin(), frame.size(), out.subspan(size).begin());
    size += frame.size();
    session.frames.pop_front();
  }
  return size;
}

std::size_t PacketBuilder::write_hello(Instant now, Session& session, Bytes out) {
  session.hello.set_metered(now, idle_.is_metered());
  wire::Hello hello = session.hello.next_hello(now);
  // A session is bound to an Id only if the directory has the peer's certificate.
  if (session.id) hello.certificate_accepted = true;
  hello.version_min = requirement_of(records_.level()).wire_version;
  if (!config_.has_ip_stack) hello.features |= wire::kNoIpStack;
  hello.chain = self_.chain;
  hello.records_digest = records_.digest();
  if (session.is_to_hub() || (session.id && session.id->is_hub())) {
    hello.software_version = config_.software_version;
  } else if (config_.hub) {
    hello.features |= wire::kHasTime;
    hello.time = records::to_seconds(wall(now));
  }
  return wire::write_frame(hello, out);
}

}  // namespace ginnel::node
