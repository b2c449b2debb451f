// The receive path:
//
//   1. demultiplex           separates WireGuard, relay and STUN
//   2. handle_relayed        forwards (on a relay), or unwraps and demultiplexes again
//   3. handle_wireguard      decrypts, or leaves a handshake in the Backlog
//   4. handle_authenticated  updates the session's timers and paths, once per burst
//   5. handle_plaintext      separates IP packets from frames
//   6. authorize_frame       checks the sender's role, after the WorkMeter has checked its budget
//   7. handle_frame          dispatches to a component
#include "node/sessions/dispatcher.h"

#include "base/reader.h"
#include "dataplane/ip_packet.h"
#include "dataplane/receiver.h"
#include "node/coordination/coordination.h"
#include "node/core/ping_ids.h"
#include "node/hub/hub.h"
#include "node/members/members.h"
#include "node/paths/paths.h"
#include "node/reporting/reporting.h"
#include "node/routing/routing.h"
#include "node/trust/trust.h"
#include "proto/wire/frame_traits.h"
#include "proto/wire/join.h"

namespace ginnel::node {

namespace {

using wire::FrameType;

// Longer silence may be an outage. When it ends, the transport probes immediately.
constexpr Nanoseconds kOutageThreshold = 1s;
// A frame of this cost has signatures, which count toward the work of a turn.
constexpr Nanoseconds kSignedFrameCostMin = 500us;

// Returns true if the device rejected a message before any Diffie-Hellman operation.
bool is_cheap_rejection(wireguard::Drop drop) {
  using enum wireguard::Drop;
  return drop == kWrongMac1 || drop == kCookieRequired || drop == kRateLimited;
}

// Matches the control messages that carry signatures in bulk.
bool is_replication(wire::ControlType type) {
  return type == wire::ControlType::kRecords || type == wire::ControlType::kDirectory;
}

bool is_handshake(ConstBytes bytes) {
  using enum wireguard::MessageType;
  const auto type = wireguard::message_type(bytes);
  return type && (*type == kInitiation || *type == kResponse);
}

}  // namespace

Dispatcher::Dispatcher(const NodeContext& context, const Subsystems& node,
                       const records::Authority& authority, SessionManager& session_manager,
                       PacketBuilder& packets, DuplicateDetector& duplicates, HelloHandler& hello,
                       WorkMeter& meter)
    : Component(context),
      observer_(context.services.observer),
      node_(node),
      registrar_(registrar_of(node.hub)),
      authority_(authority),
      session_manager_(session_manager),
      packets_(packets),
      duplicates_(duplicates),
      hello_(hello),
      meter_(meter) {}

void Dispatcher::handle_datagrams(Instant now, PathId path, const Endpoint& from, Bytes bytes,
                                  std::size_t segment_size, const Address& local) {
  do {
    const Bytes datagram =
        segment_size == 0 ? bytes : bytes.first(std::min(segment_size, bytes.size()));
    demultiplex(now, path, from, datagram, local);
    bytes = bytes.subspan(datagram.size());
  } while (!bytes.empty());
  end_inbound_burst(now);
}

void Dispatcher::handle_decrypted(Instant now, std::span<const dataplane::RxEvent> packets) {
  Session* session = nullptr;  // of the previous packet, if its key pair `index` was usable
  wireguard::ReceiverIndex index;
  for (const dataplane::RxEvent& packet : packets) {
    if (!session || session->is_closed || packet.index != index) {
      index = packet.index;
      session = sessions_.find(index);
      if (!session) {
        out_.count_drop(DropReason::kUnknownSession);
        continue;
      }
      if (device_.is_quarantined(index)) {
        duplicates_.handle_quarantined(now, *std::exchange(session, nullptr), packet.from,
                                       packet.bytes);
        continue;
      }
    }
    const auto pair =
        std::ranges::find(session->key_pairs, index, &wireguard::KeyPair::local_index);
    if (pair != session->key_pairs.end()) session->key_pair_created = (*pair)->created();
    handle_authenticated(now, packet.received_at, *session, packet.from, packet.local,
                         packet.bytes);
  }
  end_inbound_burst(now);
}

void Dispatcher::handle_receive_report(Instant now, wireguard::ReceiverIndex index,
                                       const wireguard::Device::ReceiveReport& report,
                                       const Address& local) {
  device_.handle_receive_report(now, index, report);
  session_manager_.handle_device_events(now);
  Session* session = sessions_.find(index);
  if (session && device_.is_quarantined(index)) {
    if (report.from && !duplicates_.has_candidate(*session))
      duplicates_.handle_quarantined(now, *session, *report.from, {});
    return;
  }
  if (!session || !report.from) return;
  record_activity(now, *session, *report.from);
  node_.paths.manager.follow_source(now, *session, *report.from);
  node_.paths.sources.handle_authenticated(now, *session, *report.from, local);
}

void Dispatcher::demultiplex(Instant now, PathId path, const Endpoint& from, Bytes bytes,
                             const Address& local) {
  if (bytes.size() < 4) return out_.count_drop(DropReason::kUnknownType);
  const std::uint32_t first = Reader(bytes).u32le();
  if (first >= 1 && first <= 4) return handle_wireguard(now, path, from, bytes, local);
  if (relay::is_relay(bytes))
    return handle_relayed(now, is_relay_path(path) ? kRelaysMax : 0, bytes);
  const auto accept = config_.hub ? stun::Accept::kLegacyRequests : stun::Accept::kWithCookie;
  if (stun::is_stun(bytes, accept)) return handle_stun(now, path, from, bytes, local);
  out_.count_drop(DropReason::kUnknownType);
}

// Relay headers are nested when the destination's hub is only reachable through another hub.
void Dispatcher::handle_relayed(Instant now, std::size_t relays, Bytes bytes) {
  const auto header = relay::parse_header(bytes);
  if (!header || relays >= kRelaysMax) return out_.count_drop(DropReason::kRelay);
  if (header->hops != relay::kHopsFromHub) {
    // Drop packets with a third relay header, which would allow forwarding loops between hubs.
    if (relays > 0 && relay::is_nested(bytes)) return out_.count_drop(DropReason::kRelay);
    if (const auto transmit = node_.paths.relay_server.forward(now, bytes))
      return packets_.send_relayed(*transmit, bytes);
    return out_.count_drop(DropReason::kRelay);
  }
  // Identify the sending relay by trying each key.
  for (const auto& [handle, session] : sessions_.hubs()) {
    if (unwrap_relayed(now, *session, relays, bytes)) return;
  }
  for (const wireguard::PeerHandle handle : node_.paths.peer_relays.in_use()) {
    if (unwrap_relayed(now, *find(handle), relays, bytes)) return;
  }
  out_.count_drop(DropReason::kRelay);
}

// Returns false if the packet is not from `via`.
bool Dispatcher::unwrap_relayed(Instant now, const Session& via, std::size_t relays, Bytes bytes) {
  const auto slot = via.relay_slot();
  if (!slot) return false;
  const auto opened = relay::open(bytes, slot->index, slot->key);
  if (!opened) return false;
  const wireguard::Route route = to_route(RelayHop{via.handle, opened->source});
  const std::uint32_t type = Reader(opened->payload).u32le();
  if (relay::is_relay(opened->payload)) {
    handle_relayed(now, relays + 1, opened->payload);
  } else if (type >= 1 && type <= 4) {
    handle_wireguard(now, route.path, route.endpoint, opened->payload, {});
  } else {
    out_.count_drop(DropReason::kRelay);
  }
  return true;
}

void Dispatcher::handle_wireguard(Instant now, PathId path, const Endpoint& from, Bytes bytes,
                                  const Address& local) {
  if (const auto priority = backlog_priority({path, from}, bytes))
    return defer(*priority, {now, {path, from}, to_vector(bytes), local});
  open_wireguard(now, path, from, bytes, local);
}

// Returns nullopt if the message need not wait. Hubs never do, because they may be voters. The
// source address can be forged, but only gains a flood the treatment that the device gives it.
std::optional<Backlog::Priority> Dispatcher::backlog_priority(const wireguard::Route& from,
                                                              ConstBytes bytes) const {
  if (!is_handshake(bytes) || !backlog_.must_wait()) return std::nullopt;
  const Session* session = sessions_.find(from);
  if (session && session->is_to_hub()) return std::nullopt;
  if (*wireguard::message_type(bytes) == wireguard::MessageType::kResponse)
    return Backlog::Priority::kStarted;
  return session && session->is_ready() ? Backlog::Priority::kMember : Backlog::Priority::kNewcomer;
}

void Dispatcher::defer(Backlog::Priority priority, Backlog::Item item) {
  const Instant now = item.arrived;
  if (!backlog_.push(priority, std::move(item))) out_.count_drop(DropReason::kOverload);
  if (auto excess = backlog_.pop_excess()) handle_deferred(now, *excess);
}

void Dispatcher::handle_deferred(Instant now, Backlog::Item& item) {
  if (!item.session)
    return open_wireguard(now, item.from.path, item.from.endpoint, item.bytes, item.local);
  Session* session = find(*item.session);
  if (!session) return;
  if (item.control) return handle_control(now, *session, *item.control, item.bytes);
  session->key_pair_created = item.key_pair_created;
  handle_plaintext(now, *session, item.from, item.bytes);
}

bool Dispatcher::has_backlog() const {
  return !backlog_.empty() || (registrar_ && registrar_->can_dial_next_peer());
}

void Dispatcher::run_backlog(Instant now) {
  backlog_.start_turn();
  while (auto item = backlog_.pop()) handle_deferred(now, *item);
  while (!backlog_.is_turn_spent() && registrar_ && registrar_->can_dial_next_peer()) {
    registrar_->dial_next_peer(now);
    backlog_.charge(Backlog::kHandshakeCost);
  }
}

void Dispatcher::open_wireguard(Instant now, PathId path, const Endpoint& from, Bytes bytes,
                                const Address& local) {
  // A peer that reconnects after our GOODBYE has messages for our next incarnation.
  const auto type = static_cast<wireguard::MessageType>(Reader(bytes).u32le());
  if (has_left_ && type != wireguard::MessageType::kData) return;
  node_.paths.sources.handle_unauthenticated({path, from}, local, bytes);
  const auto opened = device_.open(now, path, from, bytes);
  if (is_handshake(bytes) && (opened || !is_cheap_rejection(opened.error())))
    backlog_.charge(Backlog::kHandshakeCost);
  session_manager_.handle_device_events(now);
  if (!opened) return node_.reporting.status.counters().record_drop(opened.error());
  Session* session = find(opened->peer);
  if (!session) return;
  if (opened->is_quarantined)
    return duplicates_.handle_quarantined(now, *session, {path, from}, opened->plaintext);
  if (opened->type == wireguard::MessageType::kCookieReply) return sessions_.wake(*session);
  // An attacker may have intercepted an initiation and forwarded it from another address.
  if (opened->type == wireguard::MessageType::kInitiation) {
    record_activity(now, *session, {path, from});
    return node_.paths.sources.handle_authenticated(now, *session, {path, from}, local);
  }
  if (opened->key_pair) session->key_pair_created = opened->key_pair->created();
  handle_authenticated(now, now, *session, {path, from}, local, opened->plaintext);
}

void Dispatcher::handle_authenticated(Instant now, Instant arrived, Session& session,
                                      const wireguard::Route& from, const Address& local,
                                      Bytes plaintext) {
  if (wire::is_from_standby(plaintext))
    return handle_from_standby(now, session, from, local, plaintext);
  session.rx_bytes += plaintext.size();
  // A batch from the control queue can span some time. If we sent something in between, only its
  // later packets show that the path still works.
  const bool continues_burst = inbound_.session == &session && inbound_.from == from &&
                               inbound_.local == local && session.last_received == arrived &&
                               session.is_ready();
  if (continues_burst && !is_probe(session, from, plaintext))
    return handle_plaintext(now, session, from, plaintext);
  end_inbound_burst(now);
  record_activity(arrived, session, from);
  if (is_probe(session, from, plaintext)) return answer_probe(now, session, from, local, plaintext);
  node_.paths.manager.follow_source(now, session, from);
  node_.paths.sources.handle_authenticated(now, session, from, local);
  node_.paths.link_repair.check_path(now, session, node_.paths.manager.rtt(session));
  if (plaintext.empty()) return;
  if (session.is_ready()) inbound_ = {&session, from, local};
  const bool is_newcomer = !session.is_ready() && !session.wg_client && !session.is_to_hub();
  if (!is_newcomer || !backlog_.must_wait()) return handle_plaintext(now, session, from, plaintext);
  defer(Backlog::Priority::kStarted,
        {now, from, to_vector(plaintext), local, session.handle, session.key_pair_created});
}

// Such a packet neither moves the session, nor shows that its route works.
void Dispatcher::handle_from_standby(Instant now, Session& session, const wireguard::Route& from,
                                     const Address& local, ConstBytes packet) {
  const auto frame = wire::FrameReader(packet).next();
  if (!frame) return out_.count_drop(DropReason::kMalformed);
  if (session.wg_client || node_.routing.connector.is_stopped(session))
    return out_.count_drop(DropReason::kNotReady);
  if (!authorize_frame(now, session, *frame)) return;
  CopyManager& copies = node_.paths.copies;
  switch (frame->type) {
    case FrameType::kStandby: return copies.handle_standby(now, session, from, local, frame->body);
    case FrameType::kStandbyAck: return copies.handle_standby_ack(now, session, frame->body);
    default: return handle_copy_frame(now, session, *frame);
  }
}

void Dispatcher::handle_copy_frame(Instant now, Session& session, const wire::Frame& frame) {
  const auto deliver = [&](ConstBytes packet) {
    session.mark_used(now);
    node_.routing.router.handle_ip(now, session, packet);
  };
  node_.paths.copies.handle_frame(now, session, frame, std::cref(deliver));
}

void Dispatcher::end_inbound_burst(Instant now) {
  node_.routing.router.end_burst();  // the packets may have changed a route
  Session* const session = std::exchange(inbound_.session, nullptr);
  if (!session || !inbound_.has_numbered) return;
  handle_outcomes(now, *session);
  handle_stream_events(now, *session);
}

// Matches packets that must not move the session to their source.
bool Dispatcher::is_probe(const Session& session, const wireguard::Route& from,
                          ConstBytes plaintext) const {
  if (!PathManager::has_agent(session)) return dataplane::is_probing(plaintext);
  // Another hub also probes our other addresses, which must not become the source of our packets.
  return is_hub() && from.path == kSocket && session.route == from &&
         wire::is_single_frame(FrameType::kProbe, plaintext);
}

void Dispatcher::answer_probe(Instant now, Session& session, const wireguard::Route& from,
                              const Address& local, ConstBytes packet) {
  const auto frame = wire::FrameReader(packet).next();
  if (!frame || !authorize_frame(now, session, *frame)) return;
  if (frame->type == FrameType::kTrial) {
    node_.paths.sources.handle_authenticated(now, session, from, local);
    return node_.paths.trials.handle_frame(now, session, from, frame->body);
  }
  // Unlike PROBE, this arrives only at the address that the node has selected.
  if (frame->type == FrameType::kMeasure)
    node_.paths.sources.handle_authenticated(now, session, from, local);
  std::array<std::byte, 256> response;
  const std::size_t size = node_.paths.manager.answer_probe(now, session, from, *frame, response);
  if (size == 0 || !node_.paths.relay_shaper.may_probe(now, session, from)) return;
  packets_.seal_and_send(now, session, from, node_.paths.sources.for_reply(local),
                         ConstBytes(response).first(size));
}

void Dispatcher::handle_stun(Instant now, PathId path, const Endpoint& from, ConstBytes bytes,
                             const Address& local) {
  if (is_relay_path(path)) return;
  if (Reader(bytes).u16be() != stun::kBindingResponse) {
    if (registrar_)
      registrar_->handle_stun(now, path, from, bytes, node_.paths.sources.for_reply(local));
    return;
  }
  node_.paths.handle_stun_response(now, path, from, bytes);
}

// Called for the first authenticated packet of every burst.
void Dispatcher::record_activity(Instant now, Session& session, const wireguard::Route& from) {
  const bool was_silent = session.last_received && now - *session.last_received >= kOutageThreshold;
  if (was_silent && session.link()) session.link()->path().resume();
  if (was_silent) device_.expedite_handshake(now, session.handle);
  session.last_received = now;
  sessions_.wake(session);
  if (registrar_ && session.id) registrar_->record_activity(now, *session.id);
  if (const auto lead = PathManager::lead_over_route(session, from))
    LinkRepairManager::expect_reordering(now + *lead, session);
  node_.paths.manager.handle_received(now, session, from);
}

void Dispatcher::handle_plaintext(Instant now, Session& session, const wireguard::Route& from,
                                  Bytes plaintext) {
  switch (wire::inner_kind(plaintext)) {
    case wire::InnerKind::kIp:
      if (node_.routing.connector.is_stopped(session))
        return out_.count_drop(DropReason::kNotReady);
      if (session.wg_client || session.is_ready()) {
        session.mark_used(now);
        return node_.routing.router.handle_ip(now, session, plaintext);
      }
      return out_.count_drop(DropReason::kNotReady);
    case wire::InnerKind::kFrames:
      // Safe to drop: KCP retransmits unacknowledged data.
      if (session.wg_client || node_.routing.connector.is_stopped(session))
        return out_.count_drop(DropReason::kNotReady);
      return handle_frames(now, session, from, plaintext);
    case wire::InnerKind::kKeepalive: return;
    case wire::InnerKind::kUnknown: return out_.count_drop(DropReason::kMalformed);
  }
}

void Dispatcher::handle_frames(Instant now, Session& session, const wireguard::Route& from,
                               ConstBytes packet) {
  wire::FrameReader frames(packet);
  FrameKinds kinds;
  bool has_ack = false, may_acknowledge = true;
  bool is_over_budget = false;
  const std::int64_t denials_before = node_.routing.access.inbound_denials();
  for (std::size_t position = 0; const auto frame = frames.next(); ++position) {
    const Nanoseconds cost = WorkMeter::cost_of(*frame, position);
    if (cost > 0ns && (is_over_budget || !meter_.allows_frame(now, session))) {
      is_over_budget = true;
      out_.count_drop(DropReason::kRequestLimit);
      continue;
    }
    if (!authorize_frame(now, session, *frame)) {
      if (cost > 0ns)
        meter_.charge_frame(now, session, work_cost::kMessage, WorkMeter::Effect::kOther);
      continue;
    }
    const FrameType type = frame->type;
    const bool may_share = wire::traits_of(type).packing == wire::FrameTraits::Packing::kShared;
    if (!may_share && !wire::is_single_frame(type, packet)) {
      out_.count_drop(DropReason::kMalformed);
      continue;
    }
    if (type == FrameType::kAck && std::exchange(has_ack, true)) {
      out_.count_drop(DropReason::kRequestLimit);  // too costly to repeat
      continue;
    }
    if (!meter_.allows_data(now, session, *frame)) {
      out_.count_drop(DropReason::kRequestLimit);
      if (type == FrameType::kKcp) may_acknowledge = false;
      continue;
    }
    // The sender discards acknowledged data, so a packet whose data was dropped must count as lost.
    if (type == FrameType::kNumbered && !std::exchange(may_acknowledge, false)) continue;
    kinds.add(type);
    if (type == FrameType::kKcp || type == FrameType::kKcpWindow || type == FrameType::kGossip) {
      may_acknowledge &= handle_stream_frame(now, session, *frame);
    } else {
      handle_metered_frame(now, session, from, *frame, cost);
    }
  }
  meter_.charge_denials(now, session, node_.routing.access.inbound_denials() - denials_before);
  if (frames.drop()) out_.count_drop(DropReason::kMalformed);
  if (!session.is_closed) node_.members.cluster.classify_packet(now, session, kinds);
}

void Dispatcher::handle_metered_frame(Instant now, Session& session, const wireguard::Route& from,
                                      const wire::Frame& frame, Nanoseconds cost) {
  using enum WorkMeter::Effect;
  if (cost == 0ns) return handle_frame(now, session, from, frame);
  // Turning a joiner away takes no signature check.
  if (const auto delay = frame.type == FrameType::kJoin ? backlog_.defer_join(now) : std::nullopt) {
    meter_.charge_frame(now, session, work_cost::kMessage, kOther);
    return void(sessions_.push_frame(
        session, wire::Rejected{FrameType::kJoin, wire::RejectCode::kBusy, "the hub is busy",
                                static_cast<std::uint16_t>(*delay / 1ms)}));
  }
  const auto& records = authority_.set().entries();
  const std::size_t before = records.size();
  handle_frame(now, session, from, frame);
  meter_.charge_frame(now, session, cost, records.size() > before ? kAddedRecord : kOther);
  if (cost >= kSignedFrameCostMin) backlog_.charge(Backlog::kSignatureCost);
}

// Returns false if KCP data was dropped.
bool Dispatcher::handle_stream_frame(Instant now, Session& session, const wire::Frame& frame) {
  if (frame.type == FrameType::kGossip)
    return node_.members.cluster.handle_frame(now, session, frame.body);
  const bool is_accepted = node_.messaging.handle_packet(now, session, frame.type, frame.body);
  handle_stream_events(now, session);
  return is_accepted;
}

void Dispatcher::handle_outcomes(Instant now, Session& session) {
  std::size_t lost = 0, acked = 0;
  while (const auto outcome = LinkRepairManager::poll_outcome(now, session)) {
    lost += outcome->is_lost;
    acked += !outcome->is_lost;
    Messaging::handle_outcome(now, session, *outcome);
    node_.members.cluster.handle_outcome(now, session, *outcome);
  }
  PathManager::handle_losses(now, session, lost);
  if (acked > 0) PathManager::handle_acks(now, session);
}

SenderRole Dispatcher::sender_of(const Session& session) const {
  if (!session.is_ready() || !session.id) return {};
  return {.is_member = true,
          .is_registered = registrar_ && registrar_->is_registered(*session.id),
          .is_hub = session.id->is_hub(),
          .is_our_hub = session.is_to_hub() && session.id->is_hub()};
}

bool Dispatcher::authorize_frame(Instant now, Session& session, const wire::Frame& frame) {
  if (session.is_closed) return false;
  // The frames of a transfer need only membership, which takes no lookup. A role that was cached
  // for the burst could be outdated by one of the burst's own packets.
  const SenderRole member{.is_member = session.is_ready() && session.id.has_value()};
  if (frame.type != FrameType::kGossip && is_authorized(frame.type, member, is_hub())) return true;
  const SenderRole sender = sender_of(session);
  if (!is_authorized(frame.type, sender, is_hub())) {
    drop_unauthorized(now, session, name_of(frame.type));
    return false;
  }
  if (frame.type != FrameType::kGossip || frame.body.empty()) return true;
  const auto kind = static_cast<wire::Gossip::Kind>(frame.body[0]);
  if (is_authorized(kind, sender, is_hub())) return true;
  drop_unauthorized(now, session, name_of(kind));
  return false;
}

// Counts an unauthorized frame. Warns only once the session is ready, since legitimate packets may
// overtake HELLO.
void Dispatcher::drop_unauthorized(Instant now, Session& session, std::string_view type_name) {
  ++sessions_.losses_of(session).frames;
  out_.count_drop(session.is_ready() ? DropReason::kUnauthorized : DropReason::kNotReady);
  if (!session.is_ready() || !session.id || type_name.empty()) return;
  out_.warn_rate_limited(
      now, session.next_notice, {},
      session.id->text() + " sent " + std::string(type_name) + " without authorization; ignored");
}

void Dispatcher::handle_frame(Instant now, Session& session, const wireguard::Route& from,
                              const wire::Frame& frame) {
  const ConstBytes body = frame.body;
  node_.paths.observe_frame(now, session, from, frame);
  if (frame.type == FrameType::kDatagram) session.data_at = now;
  if (frame.type == FrameType::kDatagram || frame.type == FrameType::kElection)
    idle_.record_use(now);
  switch (frame.type) {
    case FrameType::kHello:
      LinkRepairManager::handle_hello(now, session);
      return hello_.handle_hello(now, session, from, body);
    case FrameType::kJoin: return handle_join(now, session, body);
    case FrameType::kProof: return node_.trust.replication.handle_proof(now, session, body);
    case FrameType::kLease: return node_.trust.certificate.handle_lease(now, session, body);
    case FrameType::kRejected: return hello_.handle_rejected(now, session, body);
    case FrameType::kGoodbye:
      node_.members.directory.handle_goodbye(now, session, body);
      return hello_.handle_goodbye(now, session, body);
    case FrameType::kPing:
      if (const auto ping = out_.parsed(wire::parse<wire::Ping>(body))) {
        if (ping->id < kReservedPingIdMin) session.data_at = now;
        // Strip an MTU probe's padding so that the reply always fits.
        wire::Pong pong{*ping};
        if (ping->id == kMtuProbeId) pong.ping.padding = {};
        (void)sessions_.push_frame(session, pong);
      }
      return;
    case FrameType::kPong:
      if (const auto pong = out_.parsed(wire::parse<wire::Pong>(body))) {
        if (pong->ping.id == kMtuProbeId)
          return node_.paths.manager.handle_mtu_probe_reply(now, session, pong->ping);
        node_.messaging.pings().handle_pong(now, session, pong->ping);
      }
      return;
    case FrameType::kLossReport: PathManager::handle_losses(now, session, 1); [[fallthrough]];
    case FrameType::kNumbered:
    case FrameType::kAck:
    case FrameType::kRepaired: return handle_link_frame(now, session, frame);
    case FrameType::kOriginal:
    case FrameType::kCopyRequest: return handle_copy_frame(now, session, frame);
    case FrameType::kRegister:
      registrar_->handle_register(now, session, from, body);
      if (const RegisteredNode* node = registrar_->find_registered(*session.id))
        node_.paths.manager.handle_link_reports(session, node->links);
      return;
    case FrameType::kRegistered:
      if (const auto message = out_.parsed(wire::parse<wire::Registered>(body))) {
        node_.paths.hub_client.handle_registered(now, session, *message);
      }
      return;
    case FrameType::kHeartbeat:
      sessions_.expedite(session, Urgency::kFrames);
      return registrar_->handle_heartbeat(now, session, from, body);
    case FrameType::kHeartbeatAck:
      if (const auto ack = out_.parsed(wire::parse<wire::HeartbeatAck>(body))) {
        node_.paths.hub_client.handle_heartbeat_ack(now, session, *ack);
      }
      return;
    case FrameType::kRelayRate:
      if (!session.is_to_hub() && !session.relay_slot())
        return out_.count_drop(DropReason::kUnauthorized);
      node_.paths.manager.handle_rate_advice(now, session, body);
      return node_.paths.relay_shaper.handle_frame(now, session, body);
    case FrameType::kRelayBind: return node_.paths.peer_relays.handle_bind(now, session, body);
    case FrameType::kRelayBound: return node_.paths.peer_relays.handle_bound(now, session, body);
    case FrameType::kMeasure:
    case FrameType::kMeasureAck:
    case FrameType::kCallMeMaybe:
    case FrameType::kProbe:
    case FrameType::kProbeResponse:
      return node_.paths.manager.handle_frame(now, session, from, frame,
                                              node_.paths.sources.select(now, from.endpoint));
    case FrameType::kPortSearch: return node_.paths.port_searches.handle_search(now, session, body);
    case FrameType::kTrial: return node_.paths.trials.handle_frame(now, session, from, body);
    case FrameType::kAddressCheck:
      return node_.paths.port_searches.handle_address_check(now, session, body);
    case FrameType::kAddressChallenge:
      return node_.paths.port_searches.handle_address_challenge(now, body);
    case FrameType::kSearchRequest:
      return node_.paths.port_searches.handle_request(now, session, body);
    case FrameType::kSearchGrant: return node_.paths.port_searches.handle_grant(now, body);
    case FrameType::kDatagram: return node_.messaging.receiver().handle_datagram(session, body);
    case FrameType::kFragment: return handle_fragment(now, session, from, body);
    case FrameType::kElection:
      return node_.coordination.election.handle_election(now, session, body);
    default: return;
  }
}

void Dispatcher::handle_join(Instant now, Session& session, ConstBytes body) {
  if (node_.hub) return node_.hub->handle_join(now, session, body);
  if (!wire::parse_join(body)) out_.count_drop(DropReason::kMalformed);
  (void)sessions_.push_frame(session, wire::Rejected{FrameType::kJoin, wire::RejectCode::kNotAHub,
                                                     "this node is not a hub"});
}

void Dispatcher::handle_link_frame(Instant now, Session& session, const wire::Frame& frame) {
  const auto deliver = [&](ConstBytes packet) {
    node_.routing.router.handle_ip(now, session, packet);
  };
  node_.paths.link_repair.handle_frame(now, session, frame, node_.paths.manager.rtt(session),
                                       std::cref(deliver));
  // Unlike an ACK, these frames do not affect what we have sent, so nothing waits for the rest.
  const bool is_numbered = frame.type == FrameType::kNumbered || frame.type == FrameType::kRepaired;
  if (is_numbered && inbound_.session == &session) {
    inbound_.has_numbered = true;
    return;
  }
  handle_outcomes(now, session);
  handle_stream_events(now, session);
}

void Dispatcher::handle_fragment(Instant now, Session& session, const wireguard::Route& from,
                                 ConstBytes body) {
  const auto fragment = out_.parsed(wire::parse<wire::Fragment>(body));
  if (!fragment) return;
  const std::uint64_t lost_before = session.reassembler.lost();
  auto reassembled = session.reassembler.add(now, *fragment);
  out_.count_drop(DropReason::kFragment, session.reassembler.lost() - lost_before);
  if (!reassembled) return;
  // Fragments must not nest, or carry a frame that has to arrive whole.
  if (wire::inner_kind(*reassembled) == wire::InnerKind::kFrames) {
    wire::FrameReader frames(*reassembled);
    while (const auto frame = frames.next()) {
      const auto packing = wire::traits_of(frame->type).packing;
      if (frame->type == FrameType::kFragment || packing == wire::FrameTraits::Packing::kAloneWhole)
        return out_.count_drop(DropReason::kMalformed);
    }
  }
  handle_plaintext(now, session, from, *reassembled);
}

void Dispatcher::handle_stream_events(Instant now, Session& session) {
  const auto is_affordable = [&](wire::ControlType type) {
    return meter_.allows_control(now, session, type);
  };
  while (const auto event = node_.messaging.poll_event(session, std::cref(is_affordable))) {
    if (const auto* arrived = std::get_if<MessageArrived>(&*event)) {
      if (!arrived->kcp_stream.is_background()) {
        idle_.record_use(now);
        session.data_at = now;
      }
      node_.messaging.handle_arrived(now, session, arrived->kcp_stream);
    } else if (const auto* opened = std::get_if<KcpStreamOpened>(&*event)) {
      node_.messaging.streams().handle_opened(session, opened->kcp_stream);
    } else if (const auto* writable = std::get_if<KcpStreamWritable>(&*event)) {
      node_.messaging.handle_writable(now, session, writable->kcp_stream);
    } else if (const auto* control = std::get_if<ControlArrived>(&*event)) {
      meter_.charge_control(now, session, *control);
      receive_control(now, session, control->type, control->body);
    }
  }
}

// Hubs send each other a record and a certificate for every node that joins, in bursts.
void Dispatcher::receive_control(Instant now, Session& session, wire::ControlType type,
                                 ConstBytes body) {
  const bool is_between_hubs = is_hub() && sender_of(session).is_hub;
  if (!is_between_hubs || !is_replication(type) || !backlog_.must_wait())
    return handle_control(now, session, type, body);
  defer(Backlog::Priority::kReplication, {.arrived = now,
                                          .from = {},
                                          .bytes = to_vector(body),
                                          .session = session.handle,
                                          .control = type});
}

void Dispatcher::handle_records(Instant now, Session& session, ConstBytes body) {
  const bool was_waiting = node_.trust.replication.should_await(*session.id);
  node_.trust.replication.handle_message(now, session, body);
  if (was_waiting && !node_.trust.replication.should_await(*session.id))
    node_.paths.hub_client.handle_synced(now, session);
  observer_->records_changed(now);
  node_.routing.access.network().handle_sync();
  if (node_.hub) node_.hub->handle_sync(now);
}

void Dispatcher::handle_control(Instant now, Session& session, wire::ControlType type,
                                ConstBytes body) {
  using wire::ControlType;
  if (!is_authorized(type, sender_of(session), is_hub())) {
    return drop_unauthorized(now, session, name_of(type));
  }
  if (is_replication(type))
    backlog_.charge(static_cast<int>(body.size() / Backlog::kSignedBytesPerCost));
  switch (type) {
    case ControlType::kDirectory:
      return node_.members.directory.handle_update(now, *session.id, body);
    case ControlType::kWatch:
      return void(out_.parsed(registrar_->directory().handle_watch(*session.id, body)));
    case ControlType::kProfile:
      return void(out_.parsed(registrar_->directory().handle_profile(now, *session.id, body)));
    case ControlType::kAnnounce:
      return void(out_.parsed(registrar_->directory().handle_announce(now, *session.id, body)));
    case ControlType::kDenied: return node_.routing.access.handle_denied(now, session, body);
    case ControlType::kHealth: return node_.members.health.handle_report(session, body);
    case ControlType::kLinksRequest: return node_.reporting.link_map.handle_request(now, session);
    case ControlType::kLinks: return node_.reporting.link_map.handle_response(session, body);
    case ControlType::kSightingsRequest:
      return node_.reporting.sightings.handle_request(now, session, body);
    case ControlType::kSightings:
      return node_.reporting.sightings.handle_response(now, session, body);
    case ControlType::kResyncRequest:
      return node_.members.directory.handle_resync_request(session, body);
    case ControlType::kResyncResponse: return node_.hub->handle_resync_response(now, session, body);
    case ControlType::kRecords: return handle_records(now, session, body);
    case ControlType::kMaster: return node_.coordination.election.handle_master(now, session, body);
    case ControlType::kConfChangeRequest:
      return node_.coordination.election.handle_conf_change(now, *session.id, body);
    case ControlType::kExternalLeader:
      return node_.coordination.election.handle_external_leader(now, session, body);
    case ControlType::kLockRequest:
      return node_.coordination.locks.handle_request(now, session, body);
    case ControlType::kLockResponse:
      return node_.coordination.locks.handle_response(now, session, body);
    case ControlType::kRenew: return node_.members.admission.handle_renew(now, session);
    default: return node_.messaging.handle_control(now, session, type, body);
  }
}

}  // namespace ginnel::node
