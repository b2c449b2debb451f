#include "node/paths/port_search/port_search_manager.h"

#include <algorithm>

namespace ginnel::node {
namespace {

using SearchStage = wire::PortSearch::Stage;

// Shorter than a hole punching round, so that a single exchange never leads to a search.
constexpr Nanoseconds kSearchStartIdleMax = 2s;
constexpr Nanoseconds kSearchIdleMax = 5s;
// Keeps consecutive searches within the probe rate.
constexpr Nanoseconds kSearchGap = 100ms;
constexpr Nanoseconds kSearchBusyDelay = 1s;
constexpr Nanoseconds kSearchRequestInterval = 500ms;  // plus two RTTs
// As long as the agent probes a dead path.
constexpr Nanoseconds kPunchedSilenceMax = path::CandidatePair::kDeadProbeDuration;
// A path that lasts this long resets the backoff.
constexpr Nanoseconds kPunchedStableAfter = 60s;
constexpr Nanoseconds kPunchedExpiryInterval = 10s;
constexpr TokenBucket kAddressCheckLimit{8, 100ms};

std::optional<Instant> last_received_from(const Session& session, const Endpoint& remote) {
  if (PathManager::has_agent(session)) return session.path.agent->last_received_from(remote);
  return session.udp_endpoint() == remote ? session.last_received : std::nullopt;
}

}  // namespace

bool PortSearchManager::is_wanted(Instant now, const Session& session, Nanoseconds idle_max) const {
  if (!config_.punch || !config_.port_search || !session.id || !session.is_ready()) return false;
  if (!PathManager::has_agent(session) || session.path.agent->has_direct_path()) return false;
  if (session.is_to_hub()) return false;
  if (punched_.size() >= kPunchedMax && !punched_.contains(*session.id)) return false;
  const Instant received{session.traffic->last_received_ns.load(std::memory_order_relaxed)};
  return std::max(session.last_used.value_or(received), received) > now - idle_max;
}

PortSearchManager::Backoff PortSearchManager::backoff_of(const Id& peer) const {
  const auto found = backoffs_.find(peer);
  return found == backoffs_.end() ? Backoff{} : found->second;
}

std::vector<Session*> PortSearchManager::shared_hubs(const Id& peer) const {
  std::vector<Session*> out;
  for (const path::Relay& relay : paths_.relays_to(peer))
    out.push_back(find(relay_hub(relay.path)));
  return out;
}

// Returns a hub that can observe our IPv4 mappings. All nodes choose alike, so that they draw on
// one budget. A hub with a private address is probably on this side of the NAT.
Session* PortSearchManager::coordinating_hub(const Id& peer) const {
  std::vector<Session*> hubs = shared_hubs(peer);
  std::erase_if(hubs, [](const Session* hub) {
    return !hub->udp_endpoint() || !hub->udp_endpoint()->address.is_v4();
  });
  if (hubs.empty()) return nullptr;
  return std::ranges::min(hubs, {}, [](const Session* hub) {
    return std::pair(hub->udp_endpoint()->address.is_private(), hub->id);
  });
}

bool PortSearchManager::should_open(Instant now, const Session& session) const {
  if (!is_symmetric() || is_busy(now) || !is_wanted(now, session, kSearchStartIdleMax))
    return false;
  const auto failure = session.path.agent->punch_failure();
  const bool is_mutual = failure == path::Reason::kSymmetricBoth;
  // If both NATs are symmetric, either end could open, so the lower Id does.
  if (is_mutual ? *session.id < self_.id : failure != path::Reason::kSymmetricNat) return false;
  const Backoff backoff = backoff_of(*session.id);
  return now >= backoff.since + backoff.delay;
}

void PortSearchManager::review(Instant now, Session& session) {
  if ((request_ && now < request_->repeat_at) || !should_open(now, session)) return;
  Session* hub = coordinating_hub(*session.id);
  if (!hub) return;
  const Nanoseconds interval = kSearchRequestInterval + 2 * hub->rtt().value_or(0ns);
  // A busy peer whose site has no budget must not keep the other peers from their turn.
  if (request_ && request_->frame.peer == session.id && now < request_->repeat_at + interval)
    return;
  const std::uint64_t id = request_ ? request_->frame.id : rng_.u64();
  request_ = Request{hub->handle, {*session.id, id}, now + interval};
  (void)sessions_.push_frame(*hub, request_->frame);
}

void PortSearchManager::handle_request(Instant now, Session& opener, ConstBytes body) {
  const auto request = out_.parsed(wire::parse<wire::SearchRequest>(body));
  if (!request) return;
  if (request->is_finished) return site_budget_.finish(now, *opener.id, request->id);
  if (!kAddressCheckLimit.try_consume(now, opener.address_check_bucket))
    return out_.count_drop(DropReason::kRequestLimit);
  const Session* peer = find(request->peer);
  if (!peer || !peer->route || !opener.route) return;
  if (site_budget_.request(
          now, *opener.id, request->id,
          {local_endpoints_.predict_public(opener.default_route()->endpoint).address,
           local_endpoints_.predict_public(peer->default_route()->endpoint).address}))
    (void)sessions_.push_frame(opener, wire::SearchGrant{request->peer, request->id});
}

void PortSearchManager::handle_grant(Instant now, ConstBytes body) {
  const auto grant = out_.parsed(wire::parse<wire::SearchGrant>(body));
  if (!grant || !request_ || search_) return;
  if (grant->id != request_->frame.id || grant->peer != request_->frame.peer) return;
  if (const Session* session = find(grant->peer); session && should_open(now, *session)) {
    const bool is_mutual = session->path.agent->punch_failure() == path::Reason::kSymmetricBoth;
    start(now, {.side = port_search::Side::kOpener,
                .id = rng_.u64(),
                .peer = grant->peer,
                .is_peer_symmetric = is_mutual,
                .predict = is_mutual || backoff_of(grant->peer).predict});
  }
  if (!search_) end_request();
}

// If this frame is lost, the search counts as a full scan.
void PortSearchManager::end_request() {
  auto request = std::exchange(request_, std::nullopt);
  if (!request) return;
  request->frame.is_finished = true;
  if (Session* hub = find(request->hub)) (void)sessions_.push_frame(*hub, request->frame);
}

void PortSearchManager::handle_search(Instant now, Session& session, ConstBytes body) {
  const auto frame = out_.parsed(wire::parse<wire::PortSearch>(body));
  if (!frame) return;
  const auto is_current = [&] {
    return search_ && search_->options().peer == session.id && search_->options().id == frame->id;
  };
  if (!is_current() && frame->stage == SearchStage::kOffer) handle_offer(now, session, frame->id);
  if (!is_current()) return;
  search_->handle_frame(now, *frame);
  advance(now);
}

// The scanner enforces half the backoff, because the two sides do not finish at the same time.
void PortSearchManager::handle_offer(Instant now, Session& session, std::uint64_t id) {
  const auto decline = [&](SearchStage stage) {
    (void)sessions_.push_frame(session, wire::PortSearch{.id = id, .stage = stage});
  };
  const Backoff backoff = backoff_of(*session.id);
  if (!is_wanted(now, session, kSearchIdleMax) || now < backoff.since + backoff.delay / 2)
    return decline(SearchStage::kAbort);
  if (is_busy(now)) return decline(SearchStage::kBusy);
  start(now, {.side = port_search::Side::kScanner,
              .id = id,
              .peer = *session.id,
              .is_peer_symmetric = true});
  if (!search_) decline(SearchStage::kAbort);
}

void PortSearchManager::start(Instant now, port_search::Search::Options options) {
  const Session* hub = coordinating_hub(options.peer);
  if (!hub) return;
  options.stun_server = *hub->udp_endpoint();
  options.public_address = local_endpoints_.observed_by(*hub).address;
  options.is_symmetric = is_symmetric();
  options.sockets_max = port_search::kSocketsMax - punched_.size();
  options.probes_per_second = config_.probes_per_second;
  search_ = std::make_unique<port_search::Search>(now, options, rng_.fork("port search"));
}

// A member can spoof the source of its packets, so it has to show that it also receives there. The
// challenge bypasses the queue, where it would follow the peer to another address.
void PortSearchManager::handle_address_check(Instant now, Session& requester, ConstBytes body) {
  const auto check = out_.parsed(wire::parse<wire::AddressCheck>(body));
  if (!check) return;
  if (!kAddressCheckLimit.try_consume(now, requester.address_check_bucket))
    return out_.count_drop(DropReason::kRequestLimit);
  Session* peer = find(check->peer);
  if (!peer || !peer->is_ready() || !peer->udp_endpoint()) return;
  if (local_endpoints_.predict_public(*peer->udp_endpoint()).address != check->address) return;
  frame_sender_->send_immediately(now, *peer, wire::AddressChallenge{*requester.id, check->nonce});
}

void PortSearchManager::handle_address_challenge(Instant now, ConstBytes body) {
  const auto challenge = out_.parsed(wire::parse<wire::AddressChallenge>(body));
  if (!challenge || !search_ || search_->options().peer != challenge->requester) return;
  search_->handle_challenge(now, challenge->nonce);
  advance(now);
}

void PortSearchManager::handle_datagram(Instant now, const port_search::Flow& flow,
                                        ConstBytes bytes) {
  if (!search_) return;
  search_->handle_datagram(now, flow, bytes);
  advance(now);
}

void PortSearchManager::handle_timeout(Instant now) {
  if (search_) advance(now);
  if (!punched_.empty() && now >= next_expiry_) expire_punched(now);
}

std::optional<Instant> PortSearchManager::next_timeout() const {
  std::optional<Instant> out;
  if (search_) out = search_->next_timeout();
  return punched_.empty() ? out : earlier(out, next_expiry_);
}

void PortSearchManager::advance(Instant now) {
  Session* session = find(search_->options().peer);
  if (!session || !PathManager::has_agent(*session)) return finish(now);
  if (!is_wanted(now, *session, kSearchIdleMax)) search_->abort();
  search_->handle_timeout(now);
  if (const auto flow = search_->poll_result()) keep(now, *session, *flow);
  send_output(now, *session);
  if (search_->is_done()) finish(now);
}

void PortSearchManager::send_output(Instant now, Session& session) {
  while (auto datagram = search_->poll_datagram(now)) {
    const Endpoint to = datagram->flow.remote;
    if (to != search_->options().stun_server) {
      if (!PathManager::is_acceptable(session, to)) continue;
      spent_until_ = std::max(spent_until_, now) + port_search::kSustainedProbeInterval;
    }
    datagram->source = local_endpoints_.uplink_source(to.address);
    commands_.emplace_back(*std::move(datagram));
  }
  const auto frame = search_->poll_frame(now);
  if (!frame) return;
  (void)sessions_.push_frame(session, *frame);
  if (const auto check = search_->address_check()) {
    for (Session* hub : shared_hubs(*session.id)) (void)sessions_.push_frame(*hub, *check);
  }
}

// A success backs off too, since the peer could fake it or the path could die at once.
void PortSearchManager::finish(Instant now) {
  std::erase_if(backoffs_,
                [&](const auto& entry) { return now - entry.second.since > 2 * kBackoffMax; });
  Backoff& backoff = backoffs_[search_->options().peer];
  if (search_->was_peer_busy()) {
    backoff.since = now - backoff.delay + rng_.between(kSearchBusyDelay, 2 * kSearchBusyDelay);
  } else {
    // Ports may only look sequential, so prediction alternates with the birthday search.
    backoff = {now, std::clamp(3 * backoff.delay, kBackoffMin, kBackoffMax), !backoff.predict};
  }
  search_.reset();
  end_request();
  next_start_ = std::max(now + kSearchGap, spent_until_ - port_search::kScanCost);
  commands_.emplace_back(CloseSearchSockets{});
}

void PortSearchManager::keep(Instant now, Session& session, const port_search::Flow& flow) {
  end_request();
  if (!can_keep(*session.id, flow.remote)) return;
  add_punched(now, session, flow.remote);
  session.path.agent->add_punched(now, flow.remote);
  commands_.emplace_back(KeepSocket{flow});
  commands_.emplace_back(CloseSearchSockets{});
}

void PortSearchManager::keep_trial_socket(Instant now, Session& session, const Endpoint& remote) {
  add_punched(now, session, remote);
  if (PathManager::has_agent(session)) session.path.agent->handle_port_change(now, remote);
  commands_.emplace_back(KeepTrialSocket{remote});
}

void PortSearchManager::add_punched(Instant now, Session& session, const Endpoint& remote) {
  const Id peer = *session.expected_id();
  if (const auto previous = punched_.extract(peer))
    commands_.emplace_back(ClosePunchedSocket{previous.mapped().remote});
  if (punched_.empty()) next_expiry_ = now + kPunchedExpiryInterval;
  punched_[peer] = {remote, now, now};
  wake(session);
}

bool PortSearchManager::can_keep(const Id& peer, const Endpoint& remote) const {
  const bool has_room = punched_.size() < kPunchedMax || punched_.contains(peer);
  return has_room && !is_used_by_another(peer, remote);
}

// Otherwise a peer could divert our traffic with a node that shares its address to the new socket.
bool PortSearchManager::is_used_by_another(const Id& peer, const Endpoint& remote) const {
  const auto has_socket = [&](const auto& entry) {
    return entry.first != peer && entry.second.remote == remote;
  };
  const auto has_route = [&](const auto& entry) {
    return entry.second->expected_id() != peer && entry.second->udp_endpoint() == remote;
  };
  return std::ranges::any_of(punched_, has_socket) ||
         std::ranges::any_of(sessions_.all(), has_route);
}

void PortSearchManager::expire_punched(Instant now) {
  next_expiry_ = now + kPunchedExpiryInterval;
  for (auto it = punched_.begin(); it != punched_.end();) {
    auto& [peer, socket] = *it;
    const Session* session = find(peer);
    const auto received = session ? last_received_from(*session, socket.remote) : std::nullopt;
    if (received > socket.last_received) {
      const Instant stable = socket.created + kPunchedStableAfter;
      if (socket.last_received < stable && *received >= stable) backoffs_.erase(peer);
      socket.last_received = *received;
    }
    const bool has_expired = now - socket.last_received > kPunchedSilenceMax;
    if (has_expired) commands_.emplace_back(ClosePunchedSocket{socket.remote});
    it = has_expired ? punched_.erase(it) : std::next(it);
  }
}

}  // namespace ginnel::node
