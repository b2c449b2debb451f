#include "proto/path/agent.h"

#include <algorithm>

namespace ginnel::path {
namespace {

// Keep trying for a direct path this long after the last packet.
constexpr Nanoseconds kDemandWindow = 30s;
constexpr Nanoseconds kInUseWindow = 5s;
// Pad probes to the response size to prevent amplification.
constexpr std::size_t kSmallPadding = ProbeResponse::kBytes - Probe::kFixedBytes;

// Adds `value` to the ring buffer. Returns false if it is already present.
template <std::size_t N>
bool insert_if_new(std::array<std::uint64_t, N>& seen, std::size_t& next, std::uint64_t value) {
  if (std::ranges::find(seen, value) != seen.end()) return false;
  seen[next++ % N] = value;
  return true;
}

}  // namespace

PathAgent::PathAgent(Instant now, const Config& config, ProbeBudget& budget, Rng rng)
    : config_(config),
      budget_(budget),
      rng_(std::move(rng)),
      switched_at_(now),
      now_(now),
      demand_until_(now) {
  filter_.set_overlay(config.overlay);
}

void PathAgent::set_local_candidates(Instant now, std::vector<Candidate> local,
                                     stun::NatClass nat) {
  local_nat_ = nat;
  if (local == filter_.local_candidates()) return;
  filter_.set_local_candidates(std::move(local));
  on_candidates_changed(now);
}

void PathAgent::set_remote_candidates(Instant now, const std::vector<Candidate>& remote) {
  std::vector<Candidate> candidates = remote;
  std::erase_if(candidates, [](const Candidate& c) { return c.kind == CandidateKind::kHost; });
  candidates = filter_.accept(candidates);
  if (candidates == table_candidates_) return;
  table_candidates_ = std::move(candidates);
  on_candidates_changed(now);
}

void PathAgent::set_tunnels(Instant now, const TunnelRanges& tunnels) {
  if (tunnels == filter_.tunnels()) return;
  filter_.set_tunnels(tunnels);
  const std::size_t removed = std::erase_if(pairs_, [&](const CandidatePair& pair) {
    return filter_.is_in_overlay(pair.remote().address);
  });
  if (removed > 0) reselect(now);
}

void PathAgent::set_relays(Instant now, const std::vector<Relay>& relays) {
  std::vector<RelayPath> next;
  for (const Relay& relay : relays) {
    if (next.size() == kRelaysMax) break;
    RelayPath* const known = find_relay(relay.path);
    const bool same = known && known->relay() == relay;
    next.push_back(same ? *known : RelayPath(relay, config_.mtu_bytes, rng_.u64()));
  }
  relays_ = std::move(next);
  comparator_.set_relays(now, relays_);
  reselect(now);
}

void PathAgent::relay_lost(Instant now, PathId path) {
  std::erase_if(relays_, [&](const RelayPath& relay) { return relay.relay().path == path; });
  comparator_.set_relays(now, relays_);
  reselect(now);
}

void PathAgent::network_changed(Instant now) {
  now_ = now;
  failures_ = 0;
  must_announce_ = true;
  unvalidated_probes_.reset();
  for (CandidatePair& pair : pairs_) pair.mark_suspect(now);
  if (in_use() || now < demand_until_) start_round(now);
}

void PathAgent::packet_too_large(Instant now, PathId path, const Endpoint& endpoint,
                                 std::size_t mtu_bytes) {
  if (MtuSearch* const mtu = find_mtu(path, endpoint)) mtu->on_packet_too_large(now, mtu_bytes);
}

void PathAgent::expire_mtu(Instant now, PathId path, const Endpoint& endpoint) {
  if (MtuSearch* const mtu = find_mtu(path, endpoint)) mtu->expire(now);
}

MtuSearch* PathAgent::find_mtu(PathId path, const Endpoint& endpoint) {
  if (path != kSocket) {
    RelayPath* const relay = find_relay(path);
    return relay ? &relay->mtu() : nullptr;
  }
  CandidatePair* const pair = find_pair(endpoint);
  return pair ? &pair->mtu() : nullptr;
}

void PathAgent::request_direct(Instant now) {
  now_ = now;
  // New demand cancels the backoff from earlier failures.
  if (now >= demand_until_) timers_.stop(Timer::kRetry);
  demand_until_ = now + kDemandWindow;
  on_used(now);
  maybe_start_round(now);
}

void PathAgent::handle_sent(Instant now, PathId path, const Endpoint& to) {
  now_ = now;
  on_used(now);
  if (path == kSocket) {
    CandidatePair* const pair = find_pair(to);
    if (!pair) return;
    pair->on_data_sent(now);
    pair->mtu().on_used(now);
  } else if (RelayPath* const relay = find_relay(path)) {
    relay->on_data_sent(now);
    relay->mtu().on_used(now);
  }
}

void PathAgent::handle_authenticated(Instant now, PathId path, const Endpoint& from) {
  now_ = now;
  if (path != kSocket) {
    if (RelayPath* const relay = find_relay(path)) relay->on_received(now);
    return;
  }
  CandidatePair* pair = find_pair(from);
  if (!pair) pair = add_pair(now, {CandidateKind::kPeerReflexive, from});
  if (!pair) return;
  pair->on_received(now, !dormant_);
  // Prefer the peer's latest source address over a path that was never validated.
  const bool direct = selected_ && selected_->path == kSocket;
  const CandidatePair* const current = direct ? find_pair(selected_->endpoint) : nullptr;
  const bool provisional = current && current->state() == PairState::kProbing;
  if (!selected_ || provisional) select(now, SelectedPath{kSocket, from, pair->path_kind()});
}

void PathAgent::on_used(Instant now) {
  used_at_ = now;
  dormant_ = false;
  timers_.set(Timer::kIdle, now + config_.idle_after);
}

Result<void, Drop> PathAgent::handle_probe(Instant now, PathId path, const Endpoint& from,
                                           ConstBytes body, std::size_t size,
                                           const Address& reply_source) {
  const auto probe = Probe::parse(body);
  if (!probe) return Fail(probe.error());
  // An odd multiplier spreads the sequence number over all bits.
  const std::uint64_t id = probe->transaction ^ (probe->sequence * 0x9e3779b97f4a7c15u);
  if (!insert_if_new(seen_probes_, next_seen_probe_, id)) return Fail(Drop::kReplayed);
  handle_authenticated(now, path, from);
  if (path == kSocket && !find_pair(from)) return Fail(Drop::kTooManyPairs);

  ProbeResponse response{.transaction = probe->transaction, .sequence = probe->sequence};
  response.received_bytes = static_cast<std::uint16_t>(std::min<std::size_t>(size, 0xffff));
  if (path == kSocket) response.observed = from;
  outgoing_.push({.path = path,
                  .to = from,
                  .body = response,
                  .source = path == kSocket ? reply_source : Address{}});
  if (path == kSocket) {
    on_peer_ready(now);
  } else if (probe->nominate) {
    on_relay_nominated(now);
  }
  return {};
}

// The peer nominates a relay when it receives nothing on the direct path. Treat that path as dead
// even if we still receive on it.
void PathAgent::on_relay_nominated(Instant now) {
  if (!selected_ || selected_->path != kSocket || !best_relay()) return;
  if (CandidatePair* const pair = find_pair(selected_->endpoint)) pair->mark_dead(now);
  emit(PathLost{*selected_, Reason::kPathDied});
  reselect(now);
}

Result<void, Drop> PathAgent::handle_probe_response(Instant now, PathId path, const Endpoint& from,
                                                    ConstBytes body) {
  const auto response = ProbeResponse::parse(body);
  if (!response) return Fail(response.error());
  now_ = now;
  if (path != kSocket) {
    RelayPath* const relay = find_relay(path);
    if (!relay) return Fail(Drop::kWrongAddress);
    if (!relay->handle_response(now, response->transaction, response->sequence)) {
      return Fail(Drop::kUnknownTransaction);
    }
    reselect(now);
    return {};
  }
  // RFC 8445 section 7.2.5.2.1: the response must come from the probe's destination.
  CandidatePair* const pair = find_pair(from);
  if (!pair) return Fail(Drop::kWrongAddress);
  const std::size_t mtu_before = pair->mtu().confirmed();
  if (!pair->handle_response(now, response->transaction, response->sequence)) {
    return Fail(Drop::kUnknownTransaction);
  }
  budget_.mark_validated(now, from.address);
  on_peer_ready(now);
  reselect(now);
  if (selected_ && selected_->endpoint == from && pair->mtu().confirmed() != mtu_before) {
    emit(MtuChanged{*selected_, pair->mtu().confirmed()});
  }
  return {};
}

void PathAgent::handle_timeout(Instant now) {
  now_ = now;
  if (timers_.take_expired(Timer::kCall, now)) on_call_timer(now);
  if (timers_.take_expired(Timer::kRoundEnd, now)) end_round(now);
  if (timers_.take_expired(Timer::kRetry, now) && now < demand_until_) start_round(now);
  bool died = false;
  for (CandidatePair& pair : pairs_) died = service_pair(now, pair) || died;
  if (died) fail_over(now);
  for (RelayPath& relay : relays_) service_relay(now, relay);
  comparator_.handle_timeout(now, outgoing_);
  if (timers_.take_expired(Timer::kIdle, now)) {
    dormant_ = true;
    for (CandidatePair& pair : pairs_) pair.reset(now);
  }
  reselect(now);
}

bool PathAgent::service_pair(Instant now, CandidatePair& pair) {
  const auto due = pair.poll_due(now, usage_of(pair));
  if (!due) return false;
  if (due->action == CandidatePair::Action::kProbe) send_probe(now, pair, due->mtu_bytes);
  return due->action == CandidatePair::Action::kDied;
}

// Switches to a working path. If that is a relay, nominates it, since the reverse direction may be
// dead too, and starts a new round in case the peer has moved.
void PathAgent::fail_over(Instant now) {
  emit(PathLost{*selected_, Reason::kPathDied});
  reselect(now);
  if (selected_ && selected_->path == kSocket) return;  // another direct path works
  RelayPath* const relay = selected_ ? find_relay(selected_->path) : nullptr;
  if (relay) relay->nominate();
  failures_ = 0;
  start_round(now);
}

void PathAgent::service_relay(Instant now, RelayPath& relay) {
  relay.check_liveness(now);
  const RelayPath::Usage usage = usage_of(relay);
  const auto size =
      usage.selected && usage.in_use ? relay.mtu().poll_due(now, relay.rtt()) : std::nullopt;
  if (!size && !relay.probe_is_due(now, usage)) return;
  Probe probe{.transaction = relay.transaction(), .nominate = relay.is_nominating()};
  probe.padding = probe_padding(relay.relay().overhead_bytes, size.value_or(0));
  probe.sequence = relay.on_probe_sent(now, size.value_or(0));
  outgoing_.push({.path = relay.relay().path, .to = relay.relay().endpoint, .body = probe});
}

// A probe denied by the budget is treated as lost, so the pair's schedule continues.
void PathAgent::send_probe(Instant now, CandidatePair& pair, std::size_t mtu_bytes,
                           std::uint8_t ttl) {
  const bool allowed = consume_probe_budget(now, pair);
  Probe probe{.transaction = pair.transaction(),
              .padding = probe_padding(overhead_to(pair.remote()), mtu_bytes)};
  if (ttl == 0) {
    probe.sequence = pair.on_probe_sent(now, mtu_bytes);
  } else {
    probe.sequence = pair.on_primer_sent(now);
  }
  if (!allowed) return;
  outgoing_.push({.path = kSocket, .to = pair.remote(), .ttl = ttl, .body = probe});
}

std::size_t PathAgent::overhead_to(const Endpoint& to) const {
  return to.address.is_v4() ? config_.overhead_v4_bytes : config_.overhead_v6_bytes;
}

std::size_t PathAgent::probe_padding(std::size_t overhead_bytes, std::size_t mtu_bytes) {
  if (mtu_bytes == 0) return kSmallPadding;
  return inner_bytes(mtu_bytes, overhead_bytes) - kFrameHeaderBytes - Probe::kFixedBytes;
}

std::optional<Transmit> PathAgent::poll_transmit(Instant now, Bytes slot) {
  now_ = now;
  return outgoing_.poll(slot);
}

std::optional<PathAgent::Event> PathAgent::poll_event() {
  if (events_.empty()) return std::nullopt;
  Event out = events_.front();
  events_.pop_front();
  return out;
}

std::optional<Instant> PathAgent::next_timeout() const {
  auto out = earlier(timers_.next(), comparator_.next_timeout());
  for (const CandidatePair& pair : pairs_) out = earlier(out, pair.next_timeout(usage_of(pair)));
  for (const RelayPath& relay : relays_) out = earlier(out, relay.next_timeout(usage_of(relay)));
  return out;
}

CandidatePair* PathAgent::find_pair(const Endpoint& remote) {
  const auto it = std::ranges::find(pairs_, remote, &CandidatePair::remote);
  return it == pairs_.end() ? nullptr : &*it;
}
const CandidatePair* PathAgent::find_pair(const Endpoint& remote) const {
  const auto it = std::ranges::find(pairs_, remote, &CandidatePair::remote);
  return it == pairs_.end() ? nullptr : &*it;
}

RelayPath* PathAgent::find_relay(PathId path) {
  for (RelayPath& relay : relays_) {
    if (relay.relay().path == path) return &relay;
  }
  return nullptr;
}

// At the limit, evicts a failed or waiting pair.
CandidatePair* PathAgent::add_pair(Instant now, const Candidate& candidate) {
  if (!filter_.acceptable(candidate.endpoint)) return nullptr;
  if (pairs_.size() >= kPairsMax) {
    const auto evictable = std::ranges::find_if(pairs_, [&](const CandidatePair& pair) {
      const bool selected = selected_ && selected_->endpoint == pair.remote();
      return !selected &&
             (pair.state() == PairState::kFailed || pair.state() == PairState::kWaiting);
    });
    if (evictable == pairs_.end()) return nullptr;
    pairs_.erase(evictable);
  }
  const PathKind kind = direct_kind(candidate.kind, candidate.endpoint, filter_);
  pairs_.emplace_back(now, CandidatePair::Options{.remote = candidate.endpoint,
                                                  .kind = candidate.kind,
                                                  .path_kind = kind,
                                                  .mtu_bytes = config_.mtu_bytes,
                                                  .transaction = rng_.u64()});
  return &pairs_.back();
}

bool PathAgent::in_use() const { return used_at_ && now_ - *used_at_ < kInUseWindow; }

CandidatePair::Usage PathAgent::usage_of(const CandidatePair& pair) const {
  const bool selected =
      selected_ && selected_->path == kSocket && selected_->endpoint == pair.remote();
  return {.selected = selected,
          .in_use = in_use(),
          .heartbeat = config_.heartbeat,
          .keepalive = config_.keepalive};
}

RelayPath::Usage PathAgent::usage_of(const RelayPath& relay) const {
  const bool direct = selected_ && selected_->path == kSocket;
  const bool selected = active_ && active_->path == relay.relay().path;
  return {.selected = selected, .in_use = in_use() && (selected || !direct)};
}

void PathAgent::emit(Event event) {
  if (events_.size() == kEventsMax) events_.pop_front();
  events_.push_back(std::move(event));
}

}  // namespace ginnel::path
