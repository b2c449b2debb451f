#include "proto/path/agent.h"

#include <algorithm>

namespace ginnel::path {
namespace {

// Keep trying for a direct path this long after the last packet.
constexpr Nanoseconds kDemandWindow = 30s;
constexpr Nanoseconds kInUseWindow = 5s;
// Sparse traffic often gets no reply, and a probe for each packet would triple its cost. Its path
// is checked only after this much silence.
constexpr Nanoseconds kSparseSilence = 3s;
constexpr Nanoseconds kAckSampleInterval = 100ms;
// WireGuard, UDP and IP headers, and the average padding.
constexpr double kProbeOverheadBytes = 68;
// Pad probes to the response size to prevent amplification.
constexpr std::size_t kSmallPadding = ProbeResponse::kBytes - Probe::kFixedBytes;

std::size_t probe_padding(std::size_t overhead_bytes, std::size_t mtu_bytes) {
  if (mtu_bytes == 0) return kSmallPadding;
  return inner_bytes(mtu_bytes, overhead_bytes) - wire::kFrameHeaderBytes - Probe::kFixedBytes;
}

// If many sessions start together, their first MTU searches overflow a thin link. While they carry
// only a few small packets, the searches are therefore spread out at random and repeat slowly.
bool can_search_slowly(const ProbedPath& path, const MeasurementShare& share) {
  return !path.mtu.is_settled() && !path.mtu.is_doubted() && share.mtu_stretch() > 1;
}

Nanoseconds search_delay(const ProbedPath& path) {
  constexpr Nanoseconds kThinLinkRttMin = 20ms;
  if (path.monitor.rtt() < kThinLinkRttMin) return 0ns;
  return 2s + 1ms * static_cast<int>(path.transaction % 20'000);
}

}  // namespace

ProbeResponse response_to(const Probe& probe, PathId path, const Endpoint& from, std::size_t size) {
  return {.transaction = probe.transaction,
          .sequence = probe.sequence,
          .observed = path == kSocket ? from : Endpoint{},
          .received_bytes = static_cast<std::uint16_t>(std::min<std::size_t>(size, 0xffff))};
}

PathAgent::PathAgent(Instant now, const Config& config, ProbeBudget& budget, Rng rng)
    : config_(config),
      budget_(budget),
      share_(config.measurement_budget),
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

void PathAgent::set_hub_endpoints(Instant now, const std::vector<Endpoint>& endpoints) {
  filter_.set_exempt(endpoints);
  std::vector<Candidate> candidates;
  for (const Endpoint& at : endpoints) candidates.push_back({CandidateKind::kPublic, at});
  set_remote_candidates(now, candidates);
}

void PathAgent::adopt(Instant now, const Endpoint& remote) {
  filter_.set_exempt({remote});
  budget_.mark_validated(now, remote.address);
  CandidatePair& pair = *add_pair(now, {CandidateKind::kPublic, remote});
  pair.validate(now);
  pair.monitor.on_received(now);
  send_probe(now, pair, 0);
  reselect(now);
}

void PathAgent::probe_candidates(Instant now, Nanoseconds interval) {
  timers_.set(Timer::kIdle, now + config_.idle_after);
  if (round_started_at_ <= now - interval) start_round(now);
}

void PathAgent::set_tunnels(Instant now, const TunnelRanges& tunnels) {
  if (tunnels == filter_.tunnels()) return;
  filter_.set_tunnels(tunnels);
  const std::size_t removed = std::erase_if(pairs_, [&](const CandidatePair& pair) {
    return filter_.is_in_overlay(pair.remote().address) && !filter_.is_exempt(pair.remote());
  });
  if (removed > 0) reselect(now);
}

void PathAgent::set_relays(Instant now, const std::vector<Relay>& relays) {
  std::vector<RelayPath> next;
  for (const Relay& relay : relays) {
    if (next.size() == kRelaysMax) break;
    RelayPath* const known = find_relay(relay.path);
    const bool same = known && known->relay.endpoint == relay.endpoint &&
                      known->relay.overhead_bytes == relay.overhead_bytes;
    next.push_back(same ? *known : RelayPath{{rng_.u64(), MtuSearch(config_.mtu_bytes)}});
    next.back().relay = relay;
  }
  relays_ = std::move(next);
  for (auto it = surveys_.begin(); it != surveys_.end();) {
    const bool is_gone = it->first != kSocket && !find_relay(it->first);
    // A relay that keeps failing also keeps leaving the list. Its hold-down must outlast that, or
    // it would be chosen again each time that it returns.
    if (is_gone) it->second = {it->second.hold};
    it = is_gone && it->second.hold.is_forgotten(now) ? surveys_.erase(it) : std::next(it);
  }
  reselect(now);
}

void PathAgent::uplink_changed(Instant now) {
  now_ = now;
  if (relays_.empty()) return;
  // What was measured through the previous uplink says nothing about this one. LAN paths use no
  // uplink, so they stay.
  for (RelayPath& relay : relays_) relay.monitor = {};
  for (CandidatePair& pair : pairs_) {
    if (pair.path_kind() == PathKind::kLan) continue;
    pair.reset(now);
    pair.monitor = {};
  }
  if (has_direct_path() && selected_->kind != PathKind::kLan) fail_over(now);
}

void PathAgent::network_changed(Instant now) {
  now_ = now;
  failures_ = 0;
  must_announce_ = true;
  round_started_at_.reset();
  unvalidated_probes_.reset();
  for (CandidatePair& pair : pairs_) pair.mark_suspect(now);
  if (in_use() || now < demand_until_) start_round(now);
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
  ProbedPath* const used = find_path(path, to);
  if (!used) return;
  if (!is_sparse(now) || used->monitor.last_received() <= now - kSparseSilence)
    used->monitor.expect_reply(now);
}

void PathAgent::handle_large_sent(Instant now) {
  ProbedPath* const used = active_path();
  if (!used) return;
  MtuSearch& mtu = used->mtu;
  if (!mtu.is_settled()) return mtu.doubt();  // the first search is now urgent
  // Nothing reports the loss of a few unacknowledged packets, so the bucket pays for confirmations
  // at the full rate as long as it can.
  const bool is_postponed = share_.mtu_stretch() > 1 && !mtu.is_doubted() && !mtu.running();
  const bool has_acks = observations_.acked_at > now - kInUseWindow;
  if (is_postponed && !has_acks && share_.try_spend(static_cast<double>(mtu.confirmed())))
    mtu.doubt();
  mtu.on_used(now, share_.mtu_stretch());
}

void PathAgent::handle_acked(Instant now, Nanoseconds rtt) {
  if (observations_.acked_at > now - kAckSampleInterval) return;
  ProbedPath* const used = active_path();
  if (!used) return;
  observations_.acked_at = now;
  used->monitor.add_rtt(rtt);
  investigate_change(now, *used, used->monitor.estimate(now).quality, rtt);
}

void PathAgent::handle_authenticated(Instant now, PathId path, const Endpoint& from) {
  now_ = now;
  if (path != kSocket) {
    if (RelayPath* const relay = find_relay(path)) relay->monitor.on_received(now);
    return;
  }
  CandidatePair* pair = find_pair(from);
  if (!pair) pair = add_pair(now, {CandidateKind::kPeerReflexive, from});
  if (!pair) return;
  pair->on_received(now, !dormant_);
  // Prefer the peer's latest source address over a path that was never validated.
  const CandidatePair* const current = selected_pair();
  // Anyone who can copy a packet can deliver it first from another address, so a new source is only
  // probed. If there is no validated path and no relay, however, the latest source is the best
  // guess.
  const bool provisional = current && current->state() == PairState::kProbing;
  if (!selected_ || provisional)
    select(now, SelectedPath{kSocket, from, pair->path_kind()}, Verdict::kFailover);
}

void PathAgent::on_used(Instant now) {
  used_at_ = now;
  dormant_ = false;
  timers_.set(Timer::kIdle, now + config_.idle_after);
}

Result<void, Drop> PathAgent::handle_probe(Instant now, PathId path, const Endpoint& from,
                                           ConstBytes body, std::size_t size,
                                           const Address& reply_source) {
  const auto probe = wire::parse<Probe>(body);
  if (!probe) return Fail(Drop::kMalformed);
  // An odd multiplier spreads the sequence number over all bits.
  const std::uint64_t id = probe->transaction ^ (probe->sequence * 0x9e3779b97f4a7c15u);
  if (!seen_probes_.insert(id)) return Fail(Drop::kReplayed);
  handle_authenticated(now, path, from);
  // The source has no pair if the table is full, or if the filter rejects the address.
  if (path == kSocket && !find_pair(from)) return Fail(Drop::kTooManyPairs);

  outgoing_.push({.path = path,
                  .to = from,
                  .body = response_to(*probe, path, from, size),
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
  if (!selected_pair() || relays_.empty()) return;
  selected_pair()->mark_dead(now);
  reselect(now);
}

Result<void, Drop> PathAgent::handle_probe_response(Instant now, PathId path, const Endpoint& from,
                                                    ConstBytes body) {
  const auto response = wire::parse<ProbeResponse>(body);
  if (!response) return Fail(Drop::kMalformed);
  now_ = now;
  // RFC 8445 section 7.2.5.2.1: the response must come from the probe's destination.
  ProbedPath* const probed = find_path(path, from);
  if (!probed) return Fail(Drop::kWrongAddress);
  const std::size_t mtu_before = probed->mtu.confirmed();
  if (!probed->handle_response(now, *response, load_on(now, *probed)))
    return Fail(Drop::kUnknownTransaction);
  if (path == kSocket) {
    find_pair(from)->validate(now);
    complete_port_change(now, from);
    budget_.mark_validated(now, from.address);
    if (stun::is_public_v4(response->observed.address)) observed_ = response->observed;
    on_peer_ready(now);
  } else {
    find_relay(path)->nominations = 0;
  }
  reselect(now);
  has_status_changed_ |= probed == active_path() && probed->mtu.confirmed() != mtu_before;
  return {};
}

void PathAgent::handle_timeout(Instant now) {
  now_ = now;
  if (timers_.take_expired(Timer::kCall, now)) on_call_timer(now);
  if (timers_.take_expired(Timer::kRoundEnd, now)) end_round(now);
  if (timers_.take_expired(Timer::kRetry, now) && now < demand_until_) start_round(now);
  const bool was_validated = selected_pair() && selected_pair()->is_validated();
  for (CandidatePair& pair : pairs_) {
    if (pair.poll_due(now, usage_of(pair))) send_probe(now, pair, 0);
    if (!pair.is_validated()) continue;
    if (const auto size = poll_padded_probe(now, pair)) send_probe(now, pair, *size);
  }
  if (was_validated && !selected_pair()->is_validated()) fail_over(now);
  for (RelayPath& relay : relays_) service_relay(now, relay);
  if (timers_.take_expired(Timer::kIdle, now)) {
    dormant_ = true;
    for (CandidatePair& pair : pairs_) pair.reset(now);
  }
  reselect(now);
  if (timers_.take_expired(Timer::kMeasure, now) && should_measure(now)) compare_paths(now);
}

// Switches to a working path. If that is a relay, nominates it, since the reverse direction may be
// dead too, and starts a new round in case the peer has moved.
void PathAgent::fail_over(Instant now) {
  reselect(now);
  if (selected_pair() && selected_pair()->is_validated()) return;  // another direct path works
  RelayPath* const relay = selected_ ? find_relay(selected_->path) : nullptr;
  if (relay) relay->nominations = RelayPath::kNominateMax;
  failures_ = 0;
  start_round(now);
}

// The MTU search sends a probe of the minimum size when data seems to be lost. If that is lost too,
// the monitor repeats it.
std::optional<Instant> PathAgent::next_padded_probe(const ProbedPath& path) const {
  // A backup path carries no data, so its MTU is not worth probes. The same holds for a relay that
  // is idle or has not answered yet.
  const bool searches =
      &path == selected_pair() || (&path == active_path() && in_use() && path.monitor.rtt());
  const bool repeats = in_use() && path.monitor.health(now_) != Health::kDead;
  std::optional<Instant> search = searches ? path.mtu.next() : std::nullopt;
  if (search && can_search_slowly(path, share_))
    search = std::max(*search, switched_at_ + search_delay(path));
  return earlier(search, repeats ? path.monitor.next_data_probe() : std::nullopt);
}

std::optional<std::size_t> PathAgent::poll_padded_probe(Instant now, ProbedPath& path) {
  const auto due = next_padded_probe(path);
  if (!due || *due > now) return std::nullopt;
  if (due != path.mtu.next() && due == path.monitor.next_data_probe()) return kMtuMinBytes;
  // On a thin link, a large probe takes several times the RTT of a small one.
  const bool can_wait = can_search_slowly(path, share_);
  const Nanoseconds rtt = path.monitor.rtt().value_or(0ns);
  return path.mtu.poll_due(now, can_wait ? rtt + std::min<Nanoseconds>(7 * rtt, 500ms) : rtt);
}

std::optional<Instant> PathAgent::next_probe(const RelayPath& relay) const {
  const bool is_active = &relay == active_path();
  // Without a direct path, the other relays are the only backups, so they are probed as well.
  const bool is_needed = relay.nominations > 0 || (in_use() && (is_active || !has_direct_path()));
  return is_needed ? std::optional(relay.next_probe(now_, is_active, share_.stretch(now_)))
                   : std::nullopt;
}

void PathAgent::service_relay(Instant now, RelayPath& relay) {
  const auto size = poll_padded_probe(now, relay);
  if (const auto due = next_probe(relay); !size && (!due || *due > now)) return;
  Probe probe = relay.make_probe(now, size.value_or(0));
  probe.padding = probe_padding(relay.relay.overhead_bytes, size.value_or(0));
  probe.nominate = !size && relay.nominations > 0;
  relay.nominations -= probe.nominate;
  if (!size) relay.monitor.expect_reply(now);
  outgoing_.push({.path = relay.relay.path, .to = relay.relay.endpoint, .body = probe});
}

// A probe denied by the budget is treated as lost, so the pair's schedule continues.
void PathAgent::send_probe(Instant now, CandidatePair& pair, std::size_t mtu_bytes,
                           std::uint8_t ttl) {
  const bool allowed = consume_probe_budget(now, pair);
  // WireGuard (32), UDP (8) and IP (20 or 40).
  const std::size_t overhead_bytes = pair.remote().address.is_v4() ? 60 : 80;
  Probe probe = pair.make_probe(now, mtu_bytes);
  probe.padding = probe_padding(overhead_bytes, mtu_bytes);
  if (mtu_bytes == 0) {
    if (ttl == 0) {
      pair.on_probe_sent(now);
    } else {
      pair.on_primer_sent();
    }
  }
  if (!allowed) return;
  outgoing_.push({.path = kSocket, .to = pair.remote(), .ttl = ttl, .body = probe});
}

std::optional<Transmit> PathAgent::poll_transmit(Instant now, Bytes slot) {
  now_ = now;
  const auto transmit = outgoing_.poll(slot);
  // A small probe has a response of the same size. Larger ones keep their own pace.
  if (transmit && transmit->size <= wire::kFrameHeaderBytes + ProbeResponse::kBytes)
    share_.record_probe(now, 2 * (static_cast<double>(transmit->size) + kProbeOverheadBytes));
  return transmit;
}

std::optional<PathAgent::Event> PathAgent::poll_event() {
  if (std::exchange(has_moved_, false) && active_) return PathSelected{*active_};
  if (std::exchange(has_status_changed_, false)) return StatusChanged{};
  return std::nullopt;
}

std::optional<Instant> PathAgent::next_timeout() const {
  auto out = timers_.next();
  for (const CandidatePair& pair : pairs_) {
    out = earlier(out, pair.next_timeout(usage_of(pair)));
    if (pair.is_validated()) out = earlier(out, next_padded_probe(pair));
  }
  for (const RelayPath& relay : relays_) {
    out = earlier(out, earlier(next_probe(relay), next_padded_probe(relay)));
    if (relay.monitor.deadline() > selected_at_) out = earlier(out, relay.monitor.deadline());
  }
  return out;
}

// The lookups serve both queries and handlers.
CandidatePair* PathAgent::find_pair(const Endpoint& remote) const {
  const auto it = std::ranges::find(pairs_, remote, &CandidatePair::remote);
  return it == pairs_.end() ? nullptr : const_cast<CandidatePair*>(&*it);
}

RelayPath* PathAgent::find_relay(PathId path) const {
  const auto it = std::ranges::find(relays_, path, [](const auto& at) { return at.relay.path; });
  return it == relays_.end() ? nullptr : const_cast<RelayPath*>(&*it);
}

ProbedPath* PathAgent::find_path(PathId path, const Endpoint& endpoint) const {
  return path == kSocket ? static_cast<ProbedPath*>(find_pair(endpoint)) : find_relay(path);
}

CandidatePair* PathAgent::selected_pair() const {
  return has_direct_path() ? find_pair(selected_->endpoint) : nullptr;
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
  return {
      .selected = &pair == selected_pair(),
      .in_use = in_use(),
      .keepalive = config_.keepalive,
      .stretch = share_.stretch(now_),
      .is_sparse = is_sparse(now_),
      .has_acks = observations_.acked_at > now_ - kInUseWindow && !share_.is_investigating(now_)};
}

}  // namespace ginnel::path
