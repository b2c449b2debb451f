// The receive path:
//
//   1. demultiplex           separates WireGuard, relay and STUN
//   2. handle_relayed        forwards (on a relay), or unwraps and demultiplexes again
//   3. handle_wireguard      decrypts, or leaves a handshake in the Backlog
//   4. handle_authenticated  updates the session's timers and paths, once per burst
//   5. handle_plaintext      separates IP packets from frames
//   6. authorize_frame       checks the sender's role, after the WorkMeter has checked its budget
//   7. handle_frame          dispatches to a component

#include "base/reader.h"
#include "dataplane/ip_packet.h"
#include "dataplane/receiver.h"
#include "node/core/ping_ids.h"
#include "node/node.h"
#include "proto/wire/frame_traits.h"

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

void Node::handle_datagrams(Instant now, PathId path, const Endpoint& from, Bytes bytes,
                            std::size_t segment_size, const Address& local) {
  do {
    const Bytes datagram =
        segment_size == 0 ? bytes : bytes.first(std::min(segment_size, bytes.size()));
    demultiplex(now, path, from, datagram, local);
    bytes = bytes.subspan(datagram.size());
  } while (!bytes.empty());
  end_inbound_burst(now);
}

void Node::demultiplex(Instant now, PathId path, const Endpoint& from, Bytes bytes,
                       const Address& local) {
  if (bytes.size() < 4) return state_.out.count_drop(DropReason::kUnknownType);
  const std::uint32_t first = Reader(bytes).u32le();
  if (first >= 1 && first <= 4) return handle_wireguard(now, path, from, bytes, local);
  if (relay::is_relay(bytes))
    return handle_relayed(now, is_relay_path(path) ? kRelaysMax : 0, bytes);
  const auto accept = state_.config.hub ? stun::Accept::kLegacyRequests : stun::Accept::kWithCookie;
  if (stun::is_stun(bytes, accept)) return handle_stun(now, path, from, bytes, local);
  state_.out.count_drop(DropReason::kUnknownType);
}

// Relay headers are nested when the destination's hub is only reachable through another hub.
void Node::handle_relayed(Instant now, std::size_t relays, Bytes bytes) {
  const auto header = relay::parse_header(bytes);
  if (!header || relays >= kRelaysMax) return state_.out.count_drop(DropReason::kRelay);
  if (header->hops != relay::kHopsFromHub) {
    // Drop packets with a third relay header, which would allow forwarding loops between hubs.
    if (relays > 0 && relay::is_nested(bytes)) return state_.out.count_drop(DropReason::kRelay);
    if (const auto transmit = relay_server_.forward(now, bytes))
      return send_relayed(*transmit, bytes);
    return state_.out.count_drop(DropReason::kRelay);
  }
  // Identify the sending relay by trying each key.
  for (const auto& [handle, session] : state_.sessions.hubs()) {
    if (unwrap_relayed(now, *session, relays, bytes)) return;
  }
  for (const wireguard::PeerHandle handle : peer_relays_.in_use()) {
    if (unwrap_relayed(now, *find(handle), relays, bytes)) return;
  }
  state_.out.count_drop(DropReason::kRelay);
}

// Returns false if the packet is not from `via`.
bool Node::unwrap_relayed(Instant now, const Session& via, std::size_t relays, Bytes bytes) {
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
    state_.out.count_drop(DropReason::kRelay);
  }
  return true;
}

void Node::handle_wireguard(Instant now, PathId path, const Endpoint& from, Bytes bytes,
                            const Address& local) {
  if (const auto priority = backlog_priority({path, from}, bytes))
    return defer(*priority, {now, {path, from}, to_vector(bytes), local});
  open_wireguard(now, path, from, bytes, local);
}

// Returns nullopt if the message need not wait. Hubs never do, because they may be voters. The
// source address can be forged, but only gains a flood the treatment that the device gives it.
std::optional<Backlog::Priority> Node::backlog_priority(const wireguard::Route& from,
                                                        ConstBytes bytes) const {
  if (!is_handshake(bytes) || !backlog_.must_wait()) return std::nullopt;
  const Session* session = state_.sessions.find(from);
  if (session && session->is_to_hub()) return std::nullopt;
  if (*wireguard::message_type(bytes) == wireguard::MessageType::kResponse)
    return Backlog::Priority::kStarted;
  return session && session->is_ready() ? Backlog::Priority::kMember : Backlog::Priority::kNewcomer;
}

void Node::defer(Backlog::Priority priority, Backlog::Item item) {
  const Instant now = item.arrived;
  if (!backlog_.push(priority, std::move(item))) state_.out.count_drop(DropReason::kOverload);
  if (auto excess = backlog_.pop_excess()) handle_deferred(now, *excess);
}

void Node::handle_deferred(Instant now, Backlog::Item& item) {
  if (!item.session)
    return open_wireguard(now, item.from.path, item.from.endpoint, item.bytes, item.local);
  Session* session = find(*item.session);
  if (!session) return;
  if (item.control) return handle_control(now, *session, *item.control, item.bytes);
  session->key_pair_created = item.key_pair_created;
  handle_plaintext(now, *session, item.from, item.bytes);
}

void Node::run_backlog(Instant now) {
  backlog_.start_turn();
  while (auto item = backlog_.pop()) handle_deferred(now, *item);
  while (!backlog_.is_turn_spent() && hub_.can_dial_next_peer()) {
    hub_.dial_next_peer(now);
    backlog_.charge(Backlog::kHandshakeCost);
  }
}

void Node::open_wireguard(Instant now, PathId path, const Endpoint& from, Bytes bytes,
                          const Address& local) {
  // A peer that reconnects after our GOODBYE has messages for our next incarnation.
  const auto type = static_cast<wireguard::MessageType>(Reader(bytes).u32le());
  if (has_left_ && type != wireguard::MessageType::kData) return;
  sources_.handle_unauthenticated({path, from}, local, bytes);
  const auto opened = state_.device.open(now, path, from, bytes);
  if (is_handshake(bytes) && (opened || !is_cheap_rejection(opened.error())))
    backlog_.charge(Backlog::kHandshakeCost);
  session_manager_.handle_device_events(now);
  if (!opened) return status_.counters().record_drop(opened.error());
  Session* session = find(opened->peer);
  if (!session) return;
  if (opened->is_quarantined)
    return duplicates_.handle_quarantined(now, *session, {path, from}, opened->plaintext);
  if (opened->type == wireguard::MessageType::kCookieReply) return state_.sessions.wake(*session);
  // An attacker may have intercepted an initiation and forwarded it from another address.
  if (opened->type == wireguard::MessageType::kInitiation) {
    record_activity(now, *session, {path, from});
    return sources_.handle_authenticated(now, *session, {path, from}, local);
  }
  if (opened->key_pair) session->key_pair_created = opened->key_pair->created();
  handle_authenticated(now, now, *session, {path, from}, local, opened->plaintext);
}

void Node::handle_authenticated(Instant now, Instant arrived, Session& session,
                                const wireguard::Route& from, const Address& local,
                                Bytes plaintext) {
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
  paths_.follow_source(now, session, from);
  sources_.handle_authenticated(now, session, from, local);
  link_repair_.check_path(now, session, paths_.rtt(session));
  if (plaintext.empty()) return;
  if (session.is_ready()) inbound_ = {&session, from, local};
  const bool is_newcomer = !session.is_ready() && !session.wg_client && !session.is_to_hub();
  if (!is_newcomer || !backlog_.must_wait()) return handle_plaintext(now, session, from, plaintext);
  defer(Backlog::Priority::kStarted,
        {now, from, to_vector(plaintext), local, session.handle, session.key_pair_created});
}

void Node::end_inbound_burst(Instant now) {
  outbound_.reset();  // the packets may have changed a route
  Session* const session = std::exchange(inbound_.session, nullptr);
  if (!session || !inbound_.has_numbered) return;
  handle_outcomes(now, *session);
  handle_stream_events(now, *session);
}

// Matches packets that must not move the session to their source.
bool Node::is_probe(const Session& session, const wireguard::Route& from,
                    ConstBytes plaintext) const {
  if (!PathManager::has_agent(session)) return dataplane::is_probing(plaintext);
  // Another hub also probes our other addresses, which must not become the source of our packets.
  return is_hub() && from.path == kSocket && session.route == from &&
         wire::is_single_frame(FrameType::kProbe, plaintext);
}

void Node::answer_probe(Instant now, Session& session, const wireguard::Route& from,
                        const Address& local, ConstBytes packet) {
  const auto frame = wire::FrameReader(packet).next();
  if (!frame || !authorize_frame(now, session, *frame)) return;
  if (frame->type == FrameType::kTrial) {
    sources_.handle_authenticated(now, session, from, local);
    return trials_.handle_frame(now, session, from, frame->body);
  }
  // Unlike PROBE, this arrives only at the address that the node has selected.
  if (frame->type == FrameType::kMeasure) sources_.handle_authenticated(now, session, from, local);
  std::array<std::byte, 256> response;
  const std::size_t size = paths_.answer_probe(now, session, from, *frame, response);
  if (size == 0 || !relay_shaper_.may_probe(now, session, from)) return;
  packets_.seal_and_send(now, session, from, sources_.for_reply(local),
                         ConstBytes(response).first(size));
}

void Node::handle_stun(Instant now, PathId path, const Endpoint& from, ConstBytes bytes,
                       const Address& local) {
  if (is_relay_path(path)) return;
  if (Reader(bytes).u16be() != stun::kBindingResponse) {
    return hub_.handle_stun(now, path, from, bytes, sources_.for_reply(local));
  }
  uplinks_.handle_stun_response(now, from, bytes);
  trials_.handle_stun_response(now, from, bytes);
  if (local_endpoints_.nat().handle_response(now, path, from, bytes))
    return handle_nat_changes(now);
  if (is_underlay(path)) hub_client_.handle_stun_response(now, from, bytes);
}

// Called for the first authenticated packet of every burst.
void Node::record_activity(Instant now, Session& session, const wireguard::Route& from) {
  const bool was_silent = session.last_received && now - *session.last_received >= kOutageThreshold;
  if (was_silent && session.link()) session.link()->path().resume();
  if (was_silent) state_.device.expedite_handshake(now, session.handle);
  session.last_received = now;
  state_.sessions.wake(session);
  if (session.id) hub_.record_activity(now, *session.id);
  if (const auto lead = PathManager::lead_over_route(session, from))
    LinkRepairManager::expect_reordering(now + *lead, session);
  paths_.handle_received(now, session, from);
}

void Node::handle_plaintext(Instant now, Session& session, const wireguard::Route& from,
                            Bytes plaintext) {
  switch (wire::inner_kind(plaintext)) {
    case wire::InnerKind::kIp:
      if (connector_.is_stopped(session)) return state_.out.count_drop(DropReason::kNotReady);
      if (session.wg_client || session.is_ready()) {
        session.mark_used(now);
        return handle_ip(now, session, plaintext);
      }
      return state_.out.count_drop(DropReason::kNotReady);
    case wire::InnerKind::kFrames:
      // Safe to drop: KCP retransmits unacknowledged data.
      if (session.wg_client || connector_.is_stopped(session))
        return state_.out.count_drop(DropReason::kNotReady);
      return handle_frames(now, session, from, plaintext);
    case wire::InnerKind::kKeepalive: return;
    case wire::InnerKind::kUnknown: return state_.out.count_drop(DropReason::kMalformed);
  }
}

void Node::handle_frames(Instant now, Session& session, const wireguard::Route& from,
                         ConstBytes packet) {
  wire::FrameReader frames(packet);
  FrameKinds kinds;
  bool has_ack = false, may_acknowledge = true;
  bool is_over_budget = false;
  const std::int64_t denials_before = access_.inbound_denials();
  for (std::size_t position = 0; const auto frame = frames.next(); ++position) {
    const Nanoseconds cost = WorkMeter::cost_of(*frame, position);
    if (cost > 0ns && (is_over_budget || !meter_.allows_frame(now, session))) {
      is_over_budget = true;
      state_.out.count_drop(DropReason::kRequestLimit);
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
      state_.out.count_drop(DropReason::kMalformed);
      continue;
    }
    if (type == FrameType::kAck && std::exchange(has_ack, true)) {
      state_.out.count_drop(DropReason::kRequestLimit);  // too costly to repeat
      continue;
    }
    if (!meter_.allows_data(now, session, *frame)) {
      state_.out.count_drop(DropReason::kRequestLimit);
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
  meter_.charge_denials(now, session, access_.inbound_denials() - denials_before);
  if (frames.drop()) state_.out.count_drop(DropReason::kMalformed);
  if (!session.is_closed) cluster_.classify_packet(now, session, kinds);
}

void Node::handle_metered_frame(Instant now, Session& session, const wireguard::Route& from,
                                const wire::Frame& frame, Nanoseconds cost) {
  using enum WorkMeter::Effect;
  if (cost == 0ns) return handle_frame(now, session, from, frame);
  // Turning a joiner away takes no signature check.
  if (const auto delay = frame.type == FrameType::kJoin ? backlog_.defer_join(now) : std::nullopt) {
    meter_.charge_frame(now, session, work_cost::kMessage, kOther);
    return enrollment_.defer(session, *delay);
  }
  const auto& records = authority().set().entries();
  const std::size_t before = records.size();
  handle_frame(now, session, from, frame);
  meter_.charge_frame(now, session, cost, records.size() > before ? kAddedRecord : kOther);
  if (cost >= kSignedFrameCostMin) backlog_.charge(Backlog::kSignatureCost);
}

// Returns false if KCP data was dropped.
bool Node::handle_stream_frame(Instant now, Session& session, const wire::Frame& frame) {
  if (frame.type == FrameType::kGossip) return cluster_.handle_frame(now, session, frame.body);
  const bool is_accepted = messaging_.handle_packet(now, session, frame.type, frame.body);
  handle_stream_events(now, session);
  return is_accepted;
}

void Node::handle_outcomes(Instant now, Session& session) {
  std::size_t lost = 0, acked = 0;
  while (const auto outcome = LinkRepairManager::poll_outcome(now, session)) {
    lost += outcome->is_lost;
    acked += !outcome->is_lost;
    Messaging::handle_outcome(now, session, *outcome);
    cluster_.handle_outcome(now, session, *outcome);
  }
  PathManager::handle_losses(now, session, lost);
  if (acked > 0) PathManager::handle_acks(now, session);
}

SenderRole Node::sender_of(const Session& session) const {
  if (!session.is_ready() || !session.id) return {};
  return {.is_member = true,
          .is_registered = hub_.is_registered(*session.id),
          .is_hub = session.id->is_hub(),
          .is_our_hub = session.is_to_hub() && session.id->is_hub()};
}

bool Node::authorize_frame(Instant now, Session& session, const wire::Frame& frame) {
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
void Node::drop_unauthorized(Instant now, Session& session, std::string_view type_name) {
  ++state_.sessions.losses_of(session).frames;
  state_.out.count_drop(session.is_ready() ? DropReason::kUnauthorized : DropReason::kNotReady);
  if (!session.is_ready() || !session.id || type_name.empty()) return;
  state_.out.warn_rate_limited(
      now, session.next_notice, {},
      session.id->text() + " sent " + std::string(type_name) + " without authorization; ignored");
}

void Node::handle_frame(Instant now, Session& session, const wireguard::Route& from,
                        const wire::Frame& frame) {
  const ConstBytes body = frame.body;
  uplinks_.handle_frame(now, session, from, frame);
  transports_.handle_frame(now, session, from, frame);
  paths_.follow_frame(now, session, from, frame);
  if (frame.type == FrameType::kDatagram) session.data_at = now;
  if (frame.type == FrameType::kDatagram || frame.type == FrameType::kElection)
    state_.idle.record_use(now);
  switch (frame.type) {
    case FrameType::kHello:
      LinkRepairManager::handle_hello(now, session);
      return hello_.handle_hello(now, session, from, body);
    case FrameType::kJoin: return enrollment_.handle_join(now, session, body);
    case FrameType::kProof: return records_.handle_proof(now, session, body);
    case FrameType::kLease: return certificate_.handle_lease(now, session, body);
    case FrameType::kRejected: return hello_.handle_rejected(now, session, body);
    case FrameType::kGoodbye:
      directory_client_.handle_goodbye(now, session, body);
      return hello_.handle_goodbye(now, session, body);
    case FrameType::kPing:
      if (const auto ping = state_.out.parsed(wire::parse<wire::Ping>(body))) {
        if (ping->id < kReservedPingIdMin) session.data_at = now;
        // Strip an MTU probe's padding so that the reply always fits.
        wire::Pong pong{*ping};
        if (ping->id == kMtuProbeId) pong.ping.padding = {};
        (void)state_.sessions.push_frame(session, pong);
      }
      return;
    case FrameType::kPong:
      if (const auto pong = state_.out.parsed(wire::parse<wire::Pong>(body))) {
        if (pong->ping.id == kMtuProbeId)
          return paths_.handle_mtu_probe_reply(now, session, pong->ping);
        pings().handle_pong(now, session, pong->ping);
      }
      return;
    case FrameType::kLossReport: PathManager::handle_losses(now, session, 1); [[fallthrough]];
    case FrameType::kNumbered:
    case FrameType::kAck:
    case FrameType::kRepaired: return handle_link_frame(now, session, frame);
    case FrameType::kRegister:
      hub_.handle_register(now, session, from, body);
      if (const RegisteredNode* node = hub_.find_registered(*session.id))
        paths_.handle_link_reports(session, node->links);
      return;
    case FrameType::kRegistered:
      if (const auto message = state_.out.parsed(wire::parse<wire::Registered>(body))) {
        hub_client_.handle_registered(now, session, *message);
      }
      return;
    case FrameType::kHeartbeat:
      state_.sessions.expedite(session, Urgency::kFrames);
      return hub_.handle_heartbeat(now, session, from, body);
    case FrameType::kHeartbeatAck:
      if (const auto ack = state_.out.parsed(wire::parse<wire::HeartbeatAck>(body))) {
        hub_client_.handle_heartbeat_ack(now, session, *ack);
      }
      return;
    case FrameType::kRelayRate:
      if (!session.is_to_hub() && !session.relay_slot())
        return state_.out.count_drop(DropReason::kUnauthorized);
      paths_.handle_rate_advice(now, session, body);
      return relay_shaper_.handle_frame(now, session, body);
    case FrameType::kRelayBind: return peer_relays_.handle_bind(now, session, body);
    case FrameType::kRelayBound: return peer_relays_.handle_bound(now, session, body);
    case FrameType::kMeasure:
    case FrameType::kMeasureAck:
    case FrameType::kCallMeMaybe:
    case FrameType::kProbe:
    case FrameType::kProbeResponse:
      return paths_.handle_frame(now, session, from, frame, sources_.select(now, from.endpoint));
    case FrameType::kPortSearch: return port_searches_.handle_search(now, session, body);
    case FrameType::kTrial: return trials_.handle_frame(now, session, from, body);
    case FrameType::kAddressCheck: return port_searches_.handle_address_check(now, session, body);
    case FrameType::kAddressChallenge: return port_searches_.handle_address_challenge(now, body);
    case FrameType::kSearchRequest: return port_searches_.handle_request(now, session, body);
    case FrameType::kSearchGrant: return port_searches_.handle_grant(now, body);
    case FrameType::kDatagram: return messaging_.receiver().handle_datagram(session, body);
    case FrameType::kFragment: return handle_fragment(now, session, from, body);
    case FrameType::kElection: return election_manager_.handle_election(now, session, body);
    default: return;
  }
}

void Node::handle_link_frame(Instant now, Session& session, const wire::Frame& frame) {
  const auto deliver = [&](ConstBytes packet) { handle_ip(now, session, packet); };
  link_repair_.handle_frame(now, session, frame, paths_.rtt(session), std::cref(deliver));
  // Unlike an ACK, these frames do not affect what we have sent, so nothing waits for the rest.
  const bool is_numbered = frame.type == FrameType::kNumbered || frame.type == FrameType::kRepaired;
  if (is_numbered && inbound_.session == &session) {
    inbound_.has_numbered = true;
    return;
  }
  handle_outcomes(now, session);
  handle_stream_events(now, session);
}

void Node::handle_ip(Instant now, Session& session, ConstBytes packet, MayWait may_wait) {
  const auto header = dataplane::IpPacket::parse(packet);
  if (!header || !table_builder_.is_allowed_source(session, header->source, header->destination)) {
    ++state_.sessions.losses_of(session).ip_packets;
    return state_.out.count_drop(header ? DropReason::kWrongSource : DropReason::kNotIp);
  }
  if (may_wait == MayWait::kYes && session.has_mesh_access() &&
      lookups_.hold(now, header->destination, packet, session.handle))
    return;
  const bool is_transit = table_builder_.should_forward(session, *header);
  const acl::Direction direction = is_transit ? acl::Direction::kTransit : acl::Direction::kIn;
  if (!access_.allow_inbound(now, session, direction, packet, *header))
    return state_.out.count_drop(DropReason::kAclDenied);
  if (!PathManager::is_quiet(now, session)) state_.idle.record_use(now);
  session.data_at = now;
  if (is_transit) return send_packet(now, packet, *header, header->source);
  if (!state_.config.has_ip_stack) return refuse_packet(now, packet.first(header->size), *header);
  state_.out.emit(TunPacket{to_vector(packet.first(header->size))});
}

// Without a response, the sender would wait for its timeout. A member's daemon can turn its TCP
// connection into a stream, but a WireGuard client or a host behind a router cannot.
void Node::refuse_packet(Instant now, ConstBytes packet, const dataplane::IpPacket& header) {
  using namespace dataplane;
  if (std::ranges::count(self().addresses, header.destination) == 0) return;
  const ConstBytes tcp = packet.subspan(header.header_bytes);
  const bool is_syn =
      header.protocol == kProtocolTcp && !header.is_fragment && tcp.size() >= kTcpHeaderBytes &&
      (std::to_integer<int>(tcp[kTcpFlagsOffset]) & (kTcpSyn | kTcpAck | kTcpRst)) == kTcpSyn;
  const bool can_use_stream = state_.directory.find_address(header.source) != nullptr;
  const ConstBytes response =
      is_syn && can_use_stream && streams().is_published_by_address(u16be_at(tcp, 2))
          ? icmp_.use_stream(packet, header)
          : icmp_.refused(now, packet, header);
  if (response.empty()) return;
  const ConstBytes reply = response.subspan(kVnetHeaderBytes);
  send_packet(now, reply, *IpPacket::parse(reply));
}

void Node::handle_fragment(Instant now, Session& session, const wireguard::Route& from,
                           ConstBytes body) {
  const auto fragment = state_.out.parsed(wire::parse<wire::Fragment>(body));
  if (!fragment) return;
  const std::uint64_t lost_before = session.reassembler.lost();
  auto reassembled = session.reassembler.add(now, *fragment);
  state_.out.count_drop(DropReason::kFragment, session.reassembler.lost() - lost_before);
  if (!reassembled) return;
  // Fragments must not nest, or carry a frame that has to arrive whole.
  if (wire::inner_kind(*reassembled) == wire::InnerKind::kFrames) {
    wire::FrameReader frames(*reassembled);
    while (const auto frame = frames.next()) {
      const auto packing = wire::traits_of(frame->type).packing;
      if (frame->type == FrameType::kFragment || packing == wire::FrameTraits::Packing::kAloneWhole)
        return state_.out.count_drop(DropReason::kMalformed);
    }
  }
  handle_plaintext(now, session, from, *reassembled);
}

void Node::handle_stream_events(Instant now, Session& session) {
  const auto is_affordable = [&](wire::ControlType type) {
    return meter_.allows_control(now, session, type);
  };
  while (const auto event = messaging_.poll_event(session, std::cref(is_affordable))) {
    if (const auto* arrived = std::get_if<MessageArrived>(&*event)) {
      if (!arrived->kcp_stream.is_background()) {
        state_.idle.record_use(now);
        session.data_at = now;
      }
      messaging_.handle_arrived(now, session, arrived->kcp_stream);
    } else if (const auto* opened = std::get_if<KcpStreamOpened>(&*event)) {
      messaging_.streams().handle_opened(session, opened->kcp_stream);
    } else if (const auto* writable = std::get_if<KcpStreamWritable>(&*event)) {
      messaging_.handle_writable(now, session, writable->kcp_stream);
    } else if (const auto* control = std::get_if<ControlArrived>(&*event)) {
      meter_.charge_control(now, session, *control);
      receive_control(now, session, control->type, control->body);
    }
  }
}

// Hubs send each other a record and a certificate for every node that joins, in bursts.
void Node::receive_control(Instant now, Session& session, wire::ControlType type, ConstBytes body) {
  const bool is_between_hubs = is_hub() && sender_of(session).is_hub;
  if (!is_between_hubs || !is_replication(type) || !backlog_.must_wait())
    return handle_control(now, session, type, body);
  defer(Backlog::Priority::kReplication, {.arrived = now,
                                          .from = {},
                                          .bytes = to_vector(body),
                                          .session = session.handle,
                                          .control = type});
}

void Node::handle_records(Instant now, Session& session, ConstBytes body) {
  const bool was_waiting = records_.should_await(*session.id);
  records_.handle_message(now, session, body);
  if (was_waiting && !records_.should_await(*session.id)) hub_client_.handle_synced(now, session);
  records_changed(now);
  access_.network().handle_sync();
  leases_.establish(now);
}

void Node::handle_control(Instant now, Session& session, wire::ControlType type, ConstBytes body) {
  using wire::ControlType;
  if (!is_authorized(type, sender_of(session), is_hub())) {
    return drop_unauthorized(now, session, name_of(type));
  }
  if (is_replication(type))
    backlog_.charge(static_cast<int>(body.size() / Backlog::kSignedBytesPerCost));
  switch (type) {
    case ControlType::kDirectory: return directory_client_.handle_update(now, *session.id, body);
    case ControlType::kWatch:
      return void(state_.out.parsed(hub_.directory().handle_watch(*session.id, body)));
    case ControlType::kProfile:
      return void(state_.out.parsed(hub_.directory().handle_profile(now, *session.id, body)));
    case ControlType::kAnnounce:
      return void(state_.out.parsed(hub_.directory().handle_announce(now, *session.id, body)));
    case ControlType::kDenied: return access_.handle_denied(now, session, body);
    case ControlType::kHealth: return health_.handle_report(session, body);
    case ControlType::kLinksRequest: return link_map_.handle_request(now, session);
    case ControlType::kLinks: return link_map_.handle_response(session, body);
    case ControlType::kSightingsRequest: return sightings_.handle_request(now, session, body);
    case ControlType::kSightings: return sightings_.handle_response(now, session, body);
    case ControlType::kResyncRequest: return enrollment_.handle_resync_request(session, body);
    case ControlType::kResyncResponse:
      return enrollment_.handle_resync_response(now, session, body);
    case ControlType::kRecords: return handle_records(now, session, body);
    case ControlType::kMaster: return election_manager_.handle_master(now, session, body);
    case ControlType::kConfChangeRequest:
      return election_manager_.handle_conf_change(now, *session.id, body);
    case ControlType::kExternalLeader:
      return election_manager_.handle_external_leader(now, session, body);
    case ControlType::kLockRequest: return locks_.handle_request(now, session, body);
    case ControlType::kLockResponse: return locks_.handle_response(now, session, body);
    case ControlType::kRenew: return admission_.handle_renew(now, session);
    default: return messaging_.handle_control(now, session, type, body);
  }
}

void Node::handle_tun_packet(Instant now, ConstBytes packet) {
  const auto header = dataplane::IpPacket::parse(packet);
  if (!header) return state_.out.count_drop(DropReason::kNotIp);
  // The forwarding threads' packets are either already filtered or are their own ICMP errors.
  if (!state_.config.forwarding_threads) {
    if (lookups_.hold(now, header->destination, packet)) return;
    if (!access_.allow_outbound(now, packet, *header))
      return state_.out.count_drop(DropReason::kAclDenied);
  }
  send_packet(now, packet, *header);
}

void Node::handle_unrouted_packet(Instant now, ConstBytes packet) {
  const auto header = dataplane::IpPacket::parse(packet);
  if (!header) return state_.out.count_drop(DropReason::kNotIp);
  if (!lookups_.hold(now, header->destination, packet)) route_or_reject(now, packet, *header);
}

void Node::release_packets(Instant now) {
  for (const Lookups::Packet& packet : lookups_.handle_timeout(now)) {
    if (!packet.client) {
      route_or_reject(now, packet.bytes, *dataplane::IpPacket::parse(packet.bytes));
    } else if (Session* client = find(*packet.client)) {
      handle_ip(now, *client, packet.bytes, MayWait::kNo);
    }
  }
}

// Does what dataplane::Transmitter would have done with a complete table.
void Node::route_or_reject(Instant now, ConstBytes packet, const dataplane::IpPacket& header) {
  if (!table_builder_.has_route(header.destination)) {
    const ConstBytes error = icmp_.unreachable(now, packet.first(header.size), header);
    if (!error.empty())
      state_.out.emit(TunPacket{to_vector(error.subspan(dataplane::kVnetHeaderBytes))});
    return state_.out.count_drop(DropReason::kNoRoute);
  }
  if (!access_.allow_outbound(now, packet, header))
    return state_.out.count_drop(DropReason::kAclDenied);
  send_packet(now, packet, header);
}

// Opens the session if necessary, and records its use. Returns null if there is no route.
Session* Node::session_for(Instant now, const Address& destination, const Address& client) {
  const bool continues_burst = outbound_ && outbound_->at == now &&
                               outbound_->destination == destination && outbound_->client == client;
  if (Session* same = continues_burst ? find(outbound_->session) : nullptr) return same;
  Session* session = nullptr;
  if (const Peer* peer = state_.directory.find_address(destination)) {
    session = state_.sessions.find(peer->record.id);
    if (session && session->has_key_pair && PathManager::is_quiet(now, *session)) {
      session->mark_used(now);
      session->data_at = now;
    } else {
      session = session_manager_.ensure_session(now, peer->record.id);
    }
  } else if (const auto router = routes_.next_hop(now, destination, client)) {
    session = session_manager_.ensure_session(now, *router);
  } else {
    session = wg_clients_.find_by_address(destination);
  }
  if (session) outbound_ = {now, destination, client, session->handle};
  return session;
}

void Node::send_packet(Instant now, ConstBytes packet, const dataplane::IpPacket& header,
                       const Address& client) {
  Session* const session = session_for(now, header.destination, client);
  if (!session) {
    // If its exit node is missing or lacks IPv6, a client would wait for its timeout. But if this
    // node has just started and has yet to meet the router, a retransmission will get through.
    const ClientRoutes* const own = routes_.routes_of(client);
    const bool is_final = own && !own->table().find_pending(header.destination);
    const ConstBytes error =
        is_final ? icmp_.unreachable(now, packet.first(header.size), header) : ConstBytes();
    if (!error.empty()) {
      const ConstBytes reply = error.subspan(dataplane::kVnetHeaderBytes);
      send_packet(now, reply, *dataplane::IpPacket::parse(reply));
    }
    return state_.out.count_drop(DropReason::kNoRoute);
  }
  if (connector_.is_stopped(*session)) return state_.out.count_drop(DropReason::kNotReady);
  if (!state_.sessions.is_signaling_only(*session) &&
      link_repair_.push(now, *session, packet.first(header.size), paths_.rtt(*session))) {
    session->mark_used(now);
    return state_.sessions.wake(*session);
  }
  if (session->packets.size() >= kSessionPacketsMax) {
    session->packets.pop_front();
    ++state_.sessions.losses_of(*session).ip_packets;
    state_.out.count_drop(DropReason::kSessionQueue);
  }
  session->packets.push_back(to_vector(packet.first(header.size)));
  const bool begins = !session->has_key_pair && !session->is_backing_off();
  if (begins) state_.device.start_handshake(now, session->handle);
  state_.sessions.wake(*session);
}

}  // namespace ginnel::node
