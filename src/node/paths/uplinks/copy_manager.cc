#include "node/paths/uplinks/copy_manager.h"

namespace ginnel::node {
namespace {

// Queries, and a ping every second, must not wake a metered standby. Packets are therefore a stream
// only above this rate per second, and until they pause.
constexpr double kStreamPacketsMin = 4;
constexpr Nanoseconds kStreamPauseMax = 2s;
constexpr Nanoseconds kCopyTick = 250ms, kCopyRenewal = 1s;
// Each lease outlasts the ones before it. After a failover, the peer's copies thus keep arriving on
// what has become the selected uplink, until its session has moved there too.
constexpr Nanoseconds kStandbyLease = 3s, kCopyRequestLease = 4s, kStandbyLeaseAtHub = 10s;
constexpr Nanoseconds kStandbyTokenPeriod = 1min;
// The standby's MTU is not measured, so copies are split to fit the minimum of IPv6.
constexpr std::size_t kCopyFrameBytesMax =
    path::inner_bytes(path::kMtuAssumedBytes, 80 + kRelaysMax * relay::kHeaderBytes);
constexpr std::size_t kCopyPartBytesMax =
    kCopyFrameBytesMax - wire::kFrameHeaderBytes - wire::Copy::kHeaderBytes;
constexpr std::size_t kCopyPartsMax = 2;
// Frame, padding, WireGuard, relay, UDP and IPv4.
constexpr std::size_t kCopyOverheadBytes = 96;
// The copies of a longer burst would not fit the node's queue of datagrams.
constexpr std::size_t kOriginalsQueuedMax = Outputs::kDatagramsPerSenderMax / kCopyPartsMax - 16;

std::size_t parts_of(ConstBytes packet) {
  return (packet.size() + kCopyPartBytesMax - 1) / kCopyPartBytesMax;
}

// Returns nullopt for TCP.
std::optional<tunnel_arq::InnerPacket> parse_candidate(ConstBytes packet) {
  const auto inner = tunnel_arq::InnerPacket::parse(packet);
  return inner && inner->order == tunnel_arq::Ordering::kShortWait ? inner : std::nullopt;
}

}  // namespace

// The peer may still remember the counters of an earlier session, which were all lower than this.
CopyManager::State& CopyManager::state_of(const Session& session) {
  const auto [entry, is_new] = states_.try_emplace(session.handle);
  if (is_new) entry->second.next_counter = packets_;
  return entry->second;
}

void CopyManager::handle_session_closing(const Session& session) {
  states_.erase(session.handle);
  registrations_.erase(session.handle);
  relay_budgets_.erase(session.handle);
}

// --- When to copy

const char* CopyManager::obstacle(const Session& session) const {
  if (!config_.copies) return "uplinks.copies is off";
  if (config_.hub || local_endpoints_.uplinks().size() < 2) return "there is no standby uplink";
  if (!session.is_ready()) return "there is no session";
  return uplinks_.carries(session) ? nullptr : "the path does not use an uplink";
}

bool CopyManager::sees_outbound(const Session& session) const {
  const auto state = states_.find(session.handle);
  return sees_inbound(session) || (state != states_.end() && state->second.request);
}

void CopyManager::record_packet(Instant now, State& state) {
  state.stream.add(now, 1, kStreamPacketsMin);
  if (state.stream.level(now) <= 1s) return;
  if (!state.is_streaming(now)) next_tick_ = now;
  state.streaming_until = now + kStreamPauseMax;
}

void CopyManager::observe(Instant now, const Session& session, ConstBytes packet) {
  const auto inner = sees_inbound(session) ? parse_candidate(packet) : std::nullopt;
  if (!inner) return;
  State& state = state_of(session);
  const auto verdict = state.inbound.classify(now, *inner, packet.size(), requested_rate(state));
  if (verdict != CopyFilter::Verdict::kExcluded) record_packet(now, state);
}

// --- The route

bool CopyManager::can_relay_copies(Instant now, const path::Relay& relay) const {
  const Session* const hub = find(relay_hub(relay.path));
  return relay.carries_traffic() && hub->is_ready() && hub->is_direct() &&
         !uplinks_.standbys(now, *hub).empty();
}

// If both ends have a standby, a copy uses both only if they are at the same hub. The lower Id
// therefore leads. Returns null at the leader, or if this node cannot use its choice.
const Session* CopyManager::leaders_hub(Instant now, const Session& session,
                                        const State& state) const {
  if (session.is_to_hub() || !state.request || self_.id < *session.id) return nullptr;
  for (const path::Relay& relay : paths_.relays_to(*session.id)) {
    const Session* const hub = find(relay_hub(relay.path));
    if (can_relay_copies(now, relay) && hub->id == state.request->frame.hub) return hub;
  }
  return nullptr;
}

// A hub that does not respond over the standby gives way to the next one.
const Session* CopyManager::choose_hub(Instant now, const Session& session,
                                       const State& state) const {
  if (session.is_to_hub()) return session.is_to_online_hub() ? &session : nullptr;
  const Session* const common = leaders_hub(now, session, state);
  if (common && standby_at(now, common->handle)) return common;
  std::vector<const Session*> hubs;
  for (const path::Relay& relay : paths_.relays_to(*session.id))
    if (can_relay_copies(now, relay)) hubs.push_back(find(relay_hub(relay.path)));
  if (hubs.empty()) return nullptr;
  auto next = std::ranges::find(hubs, state.hub ? find(*state.hub) : nullptr);
  if (next != hubs.end() && is_silent(now, *state.hub)) ++next;
  return next == hubs.end() ? hubs.front() : *next;
}

bool CopyManager::is_silent(Instant now, wireguard::PeerHandle hub) const {
  const auto entry = registrations_.find(hub);
  return entry != registrations_.end() &&
         now - std::max(entry->second.started_at, entry->second.confirmed_at) >= 2 * kStandbyLease;
}

bool CopyManager::Registration::is_confirmed(Instant now) const {
  return confirmed && now - confirmed_at < kStandbyLease;
}

const UplinkManager::Standby* CopyManager::standby_at(Instant now,
                                                      wireguard::PeerHandle hub) const {
  const auto at = registrations_.find(hub);
  return at != registrations_.end() && at->second.is_confirmed(now) ? &*at->second.confirmed
                                                                    : nullptr;
}

const UplinkManager::Standby* CopyManager::own_standby(Instant now, const State& state) const {
  return state.hub ? standby_at(now, *state.hub) : nullptr;
}

std::optional<CopyManager::CopyRoute> CopyManager::route_of(Instant now, const Session& session,
                                                            const State& state) const {
  if (!session.is_ready() || sessions_.is_signaling_only(session)) return std::nullopt;
  const UplinkManager::Standby* const own = own_standby(now, state);
  if (!own && !state.request) return std::nullopt;
  if (!own && state.request->frame.hub == self_.id) {
    if (now >= state.standby_of_peer_until) return std::nullopt;
    return CopyRoute{.route = {kSocket, state.standby_of_peer}, .is_requested = true};
  }
  const Session* const hub = own ? find(*state.hub) : find(state.request->frame.hub);
  if (own && hub == &session) return CopyRoute{hub, {kSocket, own->hub_endpoint}, own};
  const Peer* const peer = directory_.find(*session.id);
  if (!hub || !peer || !hub->can_relay() || hub->path.relay_rate == 0) return std::nullopt;
  const auto entry = peer->hubs.find(*hub->id);
  if (entry == peer->hubs.end() || entry->second.relay_index == 0) return std::nullopt;
  if (own && !hub->is_direct()) return std::nullopt;
  const bool is_requested = state.request && state.request->frame.hub == hub->id;
  const RelayHop hop{hub->handle, relay::Index(entry->second.relay_index), is_requested};
  return CopyRoute{hub, to_route(hop), own, is_requested};
}

// --- Sending

double CopyManager::requested_rate(const State& state) const {
  const auto own = static_cast<double>(config_.copy_rate);
  return state.request ? std::min<double>(own, state.request->frame.rate) : own;
}

// Sparse flows may draw on a reserve, so that a video that exceeds the limit does not displace the
// control packets. Copies leave half of the share of a rate-limited relay to the traffic that needs
// it.
bool CopyManager::charge(Instant now, State& state, const CopyRoute& route, std::size_t bytes,
                         bool is_sparse) {
  const auto share = is_relay_path(route.route.path) ? shaper_.share_at(*route.hub) : std::nullopt;
  const std::pair<LeakyBucket*, double> budgets[] = {
      {route.own_standby ? &standby_budget_ : nullptr, static_cast<double>(config_.copy_rate)},
      {route.is_requested ? &state.requested_budget : nullptr, requested_rate(state)},
      {share ? &relay_budgets_[route.hub->handle] : nullptr,
       static_cast<double>(share.value_or(0)) / 2}};
  const Nanoseconds burst = CopyFilter::kBurst * (is_sparse ? 3 : 2) / 2;
  for (const auto& [bucket, rate] : budgets) {
    if (bucket && bucket->level(now) > burst) return false;
  }
  for (const auto& [bucket, rate] : budgets) {
    if (bucket) bucket->add(now, bytes, rate);
  }
  return true;
}

bool CopyManager::push(Instant now, Session& session, ConstBytes packet) {
  if (!sees_outbound(session) || parts_of(packet) > kCopyPartsMax) return false;
  const auto inner = parse_candidate(packet);
  if (!inner) return false;
  State& state = state_of(session);
  const std::size_t bytes = packet.size() + parts_of(packet) * kCopyOverheadBytes;
  const auto verdict = state.outbound.classify(now, *inner, bytes, requested_rate(state));
  if (verdict == CopyFilter::Verdict::kExcluded) {
    ++state.counts.skipped;
    return false;
  }
  record_packet(now, state);
  const auto route = route_of(now, session, state);
  if (!route || session.packets.size() >= kOriginalsQueuedMax) return false;
  if (!charge(now, state, *route, bytes, verdict == CopyFilter::Verdict::kSparse)) {
    // Every flow meets an exhausted budget, although it may suffice for all but one of them.
    if (now >= next_exclusion_) {
      next_exclusion_ = now + kCopyTick;
      state.outbound.exclude(now, *inner);
    }
    ++state.counts.skipped;
    return false;
  }
  ++packets_;
  ++state.counts.sent;
  const std::uint64_t sequence =
      session.hello.own_epoch() << wire::kCopyCounterBits | state.next_counter++;
  ByteVector& original = session.packets.emplace_back(wire::kFrameHeaderBytes +
                                                      wire::Original::kHeaderBytes + packet.size());
  (void)wire::write_frame(wire::Original{sequence, packet}, original);
  send_copy(now, session, *route, sequence, packet);
  return true;
}

void CopyManager::send_copy(Instant now, Session& session, const CopyRoute& route,
                            std::uint64_t sequence, ConstBytes packet) {
  wire::Copy copy{.sequence = sequence, .count = static_cast<std::uint8_t>(parts_of(packet))};
  for (; !packet.empty(); ++copy.index) {
    copy.part = packet.first(std::min(packet.size(), kCopyPartBytesMax));
    packet = packet.subspan(copy.part.size());
    std::array<std::byte, kCopyFrameBytesMax> buffer;
    const ConstBytes frame = ConstBytes(buffer).first(wire::write_frame(copy, buffer));
    if (const UplinkManager::Standby* const own = route.own_standby) {
      frame_sender_->seal_and_send_from(now, session, route.route, own->source, own->hub_endpoint,
                                        frame);
    } else {
      frame_sender_->seal_and_send(now, session, route.route, {}, frame);
    }
  }
}

// --- Receiving

// A peer that restarts counts from zero again. A late copy from its previous run would move the
// window far ahead, and so block the new packets, which is why it names its epoch.
bool CopyManager::accept(const Session& session, std::uint64_t sequence) {
  State& state = state_of(session);
  const std::uint64_t epoch = session.hello.peer_epoch();
  if (std::exchange(state.peer_epoch, epoch) != epoch) state.received = {};
  const std::uint64_t counter = sequence ^ epoch << wire::kCopyCounterBits;
  return counter >> wire::kCopyCounterBits == 0 && state.received.accept(counter);
}

void CopyManager::handle_frame(Instant now, Session& session, const wire::Frame& frame,
                               const Deliver& deliver) {
  if (frame.type == wire::FrameType::kOriginal) {
    const auto original = out_.parsed(wire::parse<wire::Original>(frame.body));
    if (original && accept(session, original->sequence)) deliver(original->packet);
  } else if (frame.type == wire::FrameType::kCopy) {
    const auto copy = out_.parsed(wire::parse<wire::Copy>(frame.body));
    if (!copy) return;
    State& state = state_of(session);
    const auto packet = state.parts.add(
        now, {static_cast<std::uint32_t>(copy->sequence), copy->index, copy->count, copy->part});
    if (!packet || !accept(session, copy->sequence)) return;
    ++state.counts.came_first;
    deliver(*packet);
  } else if (const auto request = out_.parsed(wire::parse<wire::CopyRequest>(frame.body))) {
    if (idle_.is_metered() && !config_.copies) return;  // this node would pay for them
    if (!std::exchange(state_of(session).request, Request{*request, now + kCopyRequestLease}))
      out_.forwarding_changed(session.handle);
    next_tick_ = next_tick_.value_or(now + kCopyTick);
  }
}

// --- Registration

// As in QUIC's address validation (RFC 9000 section 8.1), only a node that receives at the endpoint
// learns its token.
std::uint64_t CopyManager::token_for(const Session& session, const Endpoint& from, Instant at) {
  if (!token_key_) token_key_ = rng_.array<crypto::kSipKeyBytes>();
  const std::string text = session.id->text() + " " + from.text() + " " +
                           std::to_string((at - Instant{}) / kStandbyTokenPeriod);
  return crypto::siphash(*token_key_, bytes_of(text));
}

void CopyManager::handle_standby(Instant now, Session& session, const wireguard::Route& from,
                                 const Address& local, ConstBytes body) {
  const auto standby = out_.parsed(wire::parse<wire::Standby>(body));
  if (!standby || from.path != kSocket) return;
  wire::StandbyAck ack{standby->attempt, token_for(session, from.endpoint, now)};
  ack.is_registered =
      standby->token == ack.token ||
      standby->token == token_for(session, from.endpoint, now - kStandbyTokenPeriod);
  if (ack.is_registered) {
    sources_.handle_authenticated(now, session, from, local);
    relay_server_.set_standby(*session.id, from.endpoint, now + kStandbyLeaseAtHub);
    state_of(session).standby_of_peer = from.endpoint;
    state_of(session).standby_of_peer_until = now + kStandbyLeaseAtHub;
  }
  std::array<std::byte, 16> frame;
  frame_sender_->seal_and_send(now, session, from, sources_.for_reply(local),
                               ConstBytes(frame).first(wire::write_frame(ack, frame)));
}

void CopyManager::handle_standby_ack(Instant now, const Session& hub, ConstBytes body) {
  const auto ack = out_.parsed(wire::parse<wire::StandbyAck>(body));
  const auto entry = registrations_.find(hub.handle);
  if (!ack || entry == registrations_.end() || ack->attempt != entry->second.frame.attempt) return;
  Registration& at = entry->second;
  const bool is_first_token = std::exchange(at.frame.token, ack->token) == 0;
  if (ack->is_registered) {
    if (!at.is_confirmed(now)) next_tick_ = now;
    at.confirmed = at.trying;
    at.tried_since = at.confirmed_at = now;
    at.next_send = now + kCopyRenewal - kCopyTick;
  } else if (is_first_token) {
    next_tick_ = at.next_send = now;
  }
}

// A standby that stays silent gives way to the next one.
void CopyManager::renew(Instant now, Session& hub, Registration& at) {
  const std::vector<UplinkManager::Standby> standbys = uplinks_.standbys(now, hub);
  if (standbys.empty()) return;
  auto next = std::ranges::find(standbys, at.trying);
  if (next != standbys.end() && now - at.tried_since >= kStandbyLease) ++next;
  if (next == standbys.end()) next = standbys.begin();
  if (at.trying != *next) {
    at.trying = *next;
    at.frame = {.attempt = ++attempts_};
    at.tried_since = at.next_send = now;
  }
  if (now < at.next_send) return;
  at.next_send = now + kCopyTick;
  std::array<std::byte, 16> frame;
  frame_sender_->seal_and_send(now, hub, {kSocket, next->hub_endpoint}, next->source,
                               ConstBytes(frame).first(wire::write_frame(at.frame, frame)));
}

void CopyManager::handle_timeout(Instant now) {
  if (!next_tick_ || now < *next_tick_) return;
  next_tick_.reset();
  std::set<wireguard::PeerHandle> hubs;
  for (auto& [handle, state] : states_) {
    Session& session = *find(handle);
    if (state.request && now >= state.request->until) {
      state.request.reset();
      out_.forwarding_changed(handle);
    }
    const bool is_wanted = state.is_streaming(now) && sees_inbound(session);
    if (state.is_streaming(now) || state.request) next_tick_ = now + kCopyTick;
    const Session* const hub = is_wanted ? choose_hub(now, session, state) : nullptr;
    state.hub = hub ? std::optional(hub->handle) : std::nullopt;
    if (!hub) continue;
    hubs.insert(hub->handle);
    // The standby may be unable to reach the leader's hub, so it registers there before it moves.
    if (const Session* const common = leaders_hub(now, session, state)) hubs.insert(common->handle);
    if (!own_standby(now, state) || now < state.next_request) continue;
    state.next_request = now + kCopyRenewal;
    const auto rate = std::min<std::uint64_t>(config_.copy_rate, UINT32_MAX);
    sessions_.push_frame(session, wire::CopyRequest{*hub->id, static_cast<std::uint32_t>(rate)});
  }
  std::erase_if(registrations_, [&](const auto& entry) { return !hubs.contains(entry.first); });
  for (const wireguard::PeerHandle hub : hubs)
    renew(now, *find(hub), registrations_.try_emplace(hub, now).first->second);
}

// --- Status

std::optional<CopyStatus> CopyManager::status(Instant now, const Session& session) const {
  const State none;
  const auto entry = states_.find(session.handle);
  const State& state = entry == states_.end() ? none : entry->second;
  if (!config_.copies && !state.request) return std::nullopt;
  CopyStatus out = state.counts;
  const auto route = route_of(now, session, state);
  out.is_active = route.has_value();
  if (route) {
    out.text = "real-time packets are copied";
    if (route->own_standby) out.text += " over " + route->own_standby->name;
    if (is_relay_path(route->route.path))
      out.text += " through " + paths_.relay_name(route->route.path);
    if (route->is_requested) out.text += " to the peer's standby uplink";
  } else if (!config_.copies) {
    out.text = "the peer asks for copies, but there is no route to its standby uplink";
  } else if (const char* const reason = obstacle(session)) {
    out.text = reason;
  } else if (!choose_hub(now, session, state)) {
    out.text = "no hub can relay from a standby, so only failover applies";
  } else if (!state.is_streaming(now)) {
    out.text = "there is no steady stream of real-time packets";
  } else {
    out.text = "the hub has not responded over a standby uplink";
  }
  return out;
}

}  // namespace ginnel::node
