// PathAgent: path selection and diagnostics.
#include <algorithm>
#include <tuple>

#include "proto/path/agent.h"

namespace ginnel::path {
namespace {

// Hysteresis that prevents flapping between equal paths under +-20% RTT jitter.
constexpr Nanoseconds kSwitchIntervalMin = 10s;
constexpr double kSwitchRttRatio = 0.7;
constexpr Nanoseconds kSwitchRttGainMin = 2ms;
// IPv6 wins when the difference is small.
constexpr Nanoseconds kIpv6Bonus = 2ms;
// A backup path that received within this window can be selected without another probe.
constexpr Nanoseconds kFreshWindow = 15s;
// A path that received within this window takes priority, because a roaming peer's stale paths may
// have lower RTTs.
constexpr Nanoseconds kActiveWindow = 300ms;

int rank(const CandidatePair& pair) { return pair.path_kind() == PathKind::kLan ? 0 : 1; }

Nanoseconds cost(const CandidatePair& pair) {
  const bool v4 = pair.remote().address.is_v4();
  return pair.rtt().value_or(1s) + (v4 ? kIpv6Bonus : 0ns);
}

bool is_much_better(Nanoseconds challenger, Nanoseconds current) {
  return static_cast<double>(challenger.count()) <
             kSwitchRttRatio * static_cast<double>(current.count()) &&
         current - challenger >= kSwitchRttGainMin;
}

}  // namespace

std::string_view attempt_result_name(AttemptResult result) {
  switch (result) {
    case AttemptResult::kSelected: return "selected";
    case AttemptResult::kValidated: return "proven";
    case AttemptResult::kProbing: return "probing";
    case AttemptResult::kNoResponse: return "no answer";
    case AttemptResult::kDied: return "died";
    case AttemptResult::kWaiting: break;
  }
  return "waiting";
}

const CandidatePair* PathAgent::best_pair(Instant now) const {
  const auto order = [&](const CandidatePair& pair) {
    return std::tuple(now - *pair.last_received() > kActiveWindow, rank(pair), cost(pair));
  };
  const CandidatePair* best = nullptr;
  for (const CandidatePair& pair : pairs_) {
    if (!pair.is_validated() || !pair.last_received() || now - *pair.last_received() > kFreshWindow)
      continue;
    if (!best || order(pair) < order(*best)) best = &pair;
  }
  return best;
}

// Returns the relay with the lowest RTT, or the first if none is measured. Keeps the current one
// unless it is unresponsive or much slower. A peer relay is the default only if no hub responds.
const RelayPath* PathAgent::best_relay() const {
  const RelayPath* best = nullptr;
  const RelayPath* current = nullptr;
  const bool has_hub = std::ranges::any_of(relays_, [](const RelayPath& relay) {
    return relay.relay().is_hub && !relay.is_unresponsive();
  });
  for (const RelayPath& relay : relays_) {
    if (has_hub && !relay.relay().is_hub) continue;
    if (selected_ && selected_->path == relay.relay().path) current = &relay;
    if (relay.is_unresponsive()) continue;
    if (!best || (relay.rtt() && best->rtt() && *relay.rtt() < *best->rtt())) best = &relay;
  }
  if (!best) return current ? current : (relays_.empty() ? nullptr : &relays_.front());
  if (!current || current->is_unresponsive() || current == best) return best;
  const bool faster =
      current->rtt() && best->rtt() && is_much_better(*best->rtt(), *current->rtt());
  return faster ? best : current;
}

bool PathAgent::is_better(Instant now, const CandidatePair& challenger,
                          const CandidatePair& current) const {
  if (rank(challenger) != rank(current)) return rank(challenger) < rank(current);
  return now - switched_at_ >= kSwitchIntervalMin &&
         is_much_better(cost(challenger), cost(current));
}

void PathAgent::reselect(Instant now) {
  const bool on_direct = selected_ && selected_->path == kSocket;
  const CandidatePair* const current = on_direct ? find_pair(selected_->endpoint) : nullptr;
  const CandidatePair* const best = best_pair(now);
  if (current && current->is_validated()) {
    const bool should_switch = best && best != current && is_better(now, *best, *current);
    const CandidatePair& chosen = should_switch ? *best : *current;
    select(now, SelectedPath{kSocket, chosen.remote(), chosen.path_kind()});
    return;
  }
  if (best) {
    select(now, SelectedPath{kSocket, best->remote(), best->path_kind()});
    return;
  }
  if (const RelayPath* const relay = best_relay()) {
    select(now, SelectedPath{relay->relay().path, relay->relay().endpoint, relay->path_kind()});
    return;
  }
  // With no alternative, keep an unvalidated path until it fails.
  const bool provisional = current && current->state() == PairState::kProbing;
  if (!provisional) select(now, std::nullopt);
}

void PathAgent::select(Instant now, const std::optional<SelectedPath>& next) {
  if (next != selected_) {
    selected_ = next;
    if (next && next->path == kSocket) {
      switched_at_ = now;
      if (!timers_.is_set(Timer::kIdle)) timers_.set(Timer::kIdle, now + config_.idle_after);
      if (CandidatePair* const pair = find_pair(next->endpoint); pair->is_validated())
        pair->mtu().start(now);
    }
    if (next) comparator_.set_default(now, next->path, next->endpoint);
  }
  update_active(now);
}

std::optional<Nanoseconds> PathAgent::rtt() const {
  const Prober* const prober = selected_prober();
  return prober ? prober->rtt() : std::nullopt;
}

std::optional<double> PathAgent::loss(Instant now) const {
  const Prober* const prober = selected_prober();
  return prober ? prober->loss(now) : std::nullopt;
}

const Prober* PathAgent::selected_prober() const {
  if (!active_) return nullptr;
  if (active_->path == kSocket) {
    const CandidatePair* const pair = find_pair(active_->endpoint);
    return pair ? &pair->prober() : nullptr;
  }
  const RelayPath* const relay = selected_relay();
  return relay ? &relay->prober() : nullptr;
}

const RelayPath* PathAgent::selected_relay() const {
  if (!active_ || active_->path == kSocket) return nullptr;
  for (const RelayPath& relay : relays_) {
    if (relay.relay().path == active_->path) return &relay;
  }
  return nullptr;
}

const MtuSearch* PathAgent::selected_mtu() const {
  if (const RelayPath* const relay = selected_relay()) return &relay->mtu();
  const CandidatePair* const pair = active_ ? find_pair(active_->endpoint) : nullptr;
  return pair ? &pair->mtu() : nullptr;
}

std::size_t PathAgent::mtu_bytes() const {
  const MtuSearch* const mtu = selected_mtu();
  return mtu ? mtu->confirmed() : kMtuAssumedBytes;
}

std::size_t PathAgent::inner_mtu_bytes(MtuEstimate size) const {
  const RelayPath* const relay = selected_relay();
  const std::size_t overhead = relay     ? relay->relay().overhead_bytes
                               : active_ ? overhead_to(active_->endpoint)
                                         : config_.overhead_v6_bytes;
  const MtuSearch* const mtu = selected_mtu();
  return inner_bytes(mtu ? mtu->bytes(size) : kMtuAssumedBytes, overhead);
}

bool PathAgent::mtu_is_settled() const {
  const MtuSearch* const mtu = selected_mtu();
  return mtu && mtu->is_settled();
}

void PathAgent::refresh_reason() {
  const Reason reason = compute_reason();
  if (reason == reason_) return;
  reason_ = reason;
  emit(ReasonChanged{reason});
}

Reason PathAgent::compute_reason() const {
  if (comparator_.is_bypassing() && selected_->path == kSocket) return Reason::kRelayBetter;
  if (selected_ && selected_->path == kSocket) return Reason::kOk;
  if (!selected_) return Reason::kNoPath;
  if (std::ranges::any_of(pairs_, &CandidatePair::has_died)) return Reason::kPathDied;
  // While retrying, the last failure is more informative than kProbing.
  if (failures_ > 0) return failure_;
  return round_.running ? Reason::kProbing : Reason::kIdle;
}

Reason PathAgent::diagnose_failure() const {
  if (udp_blocked_) return Reason::kUdpBlocked;
  if (!config_.punch) return Reason::kPunchDisabled;
  if (round_.call_sent && !round_.peer_ready) return Reason::kPeerSilent;
  const bool local = stun::is_symmetric(local_nat_.mapping);
  const bool remote = stun::is_symmetric(remote_nat_.mapping);
  if (local && remote) return Reason::kSymmetricBoth;
  if (local || remote) return Reason::kSymmetricNat;
  if (pairs_.empty()) return Reason::kNoCandidates;
  return round_.budget_exhausted ? Reason::kBudget : Reason::kNoResponse;
}

Attempt PathAgent::describe_attempt(const CandidatePair& pair) const {
  Attempt out{.path = kSocket,
              .remote = pair.remote(),
              .kind = pair.path_kind(),
              .rtt = pair.rtt(),
              .at = pair.since()};
  for (const Candidate& local : filter_.local_candidates()) {
    const bool v4 = local.endpoint.address.is_v4();
    if (v4 != pair.remote().address.is_v4()) continue;
    const bool on_lan = pair.path_kind() == PathKind::kLan;
    if (out.local.port == 0 || (local.kind == CandidateKind::kHost) == on_lan)
      out.local = local.endpoint;
  }
  switch (pair.state()) {
    case PairState::kValidated:
      out.result = usage_of(pair).selected && active_ == selected_ ? AttemptResult::kSelected
                                                                   : AttemptResult::kValidated;
      out.reason = Reason::kOk;
      break;
    case PairState::kProbing: out.result = AttemptResult::kProbing; break;
    case PairState::kWaiting:
      out.result = AttemptResult::kWaiting;
      out.reason = round_.running ? Reason::kProbing : Reason::kIdle;
      break;
    case PairState::kFailed:
      out.result = pair.has_died() ? AttemptResult::kDied : AttemptResult::kNoResponse;
      out.reason = pair.has_died() ? Reason::kPathDied : failure_;
      break;
    case PairState::kDead:
      out.result = AttemptResult::kDied;
      out.reason = Reason::kPathDied;
      break;
  }
  return out;
}

Attempt PathAgent::describe_attempt(const RelayPath& relay) const {
  const bool selected = usage_of(relay).selected;
  Attempt out{.path = relay.relay().path,
              .remote = relay.relay().endpoint,
              .kind = relay.path_kind(),
              .reason = Reason::kOk,
              .rtt = relay.rtt(),
              .at = now_};
  out.result = selected      ? AttemptResult::kSelected
               : relay.rtt() ? AttemptResult::kValidated
                             : AttemptResult::kWaiting;
  if (relay.is_unresponsive()) {
    out.result = AttemptResult::kNoResponse;
    out.reason = Reason::kNoResponse;
  }
  return out;
}

// Ordered by preference: LAN, direct, punched, relayed.
std::vector<Attempt> PathAgent::attempts() const {
  std::vector<Attempt> out;
  for (const CandidatePair& pair : pairs_) out.push_back(describe_attempt(pair));
  std::ranges::stable_sort(out, {}, &Attempt::kind);
  for (const RelayPath& relay : relays_) out.push_back(describe_attempt(relay));
  return out;
}

}  // namespace ginnel::path
