// PathAgent: decides when the leader asks for a trial (trial.h), and acts on the result.
#include <algorithm>

#include "proto/path/agent.h"
#include "proto/path/trial_budget.h"

namespace ginnel::path {
namespace {

// A short train costs a few packets, so it is repeated often. A fresh port costs NAT entries.
constexpr Nanoseconds kTrialIntervalMin = 4s, kShortTrialIntervalMax = 60s,
                      kTrialIntervalMax = 10min;
constexpr Nanoseconds kFreshPortIntervalMin = 30s;
constexpr Nanoseconds kTrialValidity = 10s, kRecoveryTime = 8s;
// TCP in the tunnel needs this long to use the capacity of a new path.
constexpr Nanoseconds kRampUpTime = 15s;
// A fresh port is tried early if the rate falls below this share of its peak.
constexpr double kThrottledRatio = 0.6;
// Another path is tried early if it once carried this much more, which exceeds the error of a
// train.
constexpr double kPromisingRatio = 1.35;
constexpr double kSharedRatio = 0.75;
// A train that arrives at this share of its sending rate has not filled the path. The rest allows
// for loss and jitter.
constexpr double kUnfilledRatio = 0.8;
// No trial starts during a dip, which any alternative would beat.
constexpr double kSteadyRatio = 0.9;
// Congestion control soon stays below a policer's rate, so its losses are remembered.
constexpr double kPolicerLoss = 0.05;
constexpr Nanoseconds kPolicerMemory = 60s;
// Voice and interactive traffic stay below this rate, and would suffer from TCP's ordering.
constexpr double kTcpTrialRateMin = 32'000;
constexpr Nanoseconds kTcpTrialCalmTime = 6s;

}  // namespace

bool PathAgent::TrialBackoff::is_due(Instant now, bool is_promising) const {
  return now >= routine_at || (is_promising && now >= early_at);
}

void PathAgent::TrialBackoff::extend(Instant now, const TrialPlan& plan,
                                     const TrialResult& result) {
  if (plan.goal == TrialPlan::Goal::kCompare && result.trains > 0)
    lost_at = result.is_better ? std::nullopt : std::optional(now);
  if (result.is_better) {
    early_interval = 0s;
  } else if (now < routine_at) {
    early_interval = std::clamp(3 * early_interval, kTrialIntervalMin / 2, kTrialIntervalMax);
  } else {
    early_interval /= 2;
  }
  early_at = now + early_interval;
  if (plan.goal == TrialPlan::Goal::kTcp || plan.goal == TrialPlan::Goal::kCost) {
    routine_interval = std::clamp(3 * routine_interval, kFreshPortIntervalMin, kTrialIntervalMax);
  } else if (plan.is_fresh_port || result.trains > 1) {
    const Nanoseconds min =
        plan.is_fresh_port && result.rate ? kFreshPortIntervalMin : kTrialIntervalMin;
    routine_interval = std::clamp(3 * routine_interval, min, kTrialIntervalMax);
  } else {
    // A similar rate suggests a shared bottleneck, where each train delays the traffic.
    const bool may_be_shared = result.rate > kSharedRatio * plan.rate;
    const Nanoseconds next = may_be_shared ? 3 * std::max(routine_interval, kTrialIntervalMin)
                                           : routine_interval * 5 / 4;
    routine_interval = std::clamp(next, kTrialIntervalMin, kShortTrialIntervalMax);
  }
  routine_at = now + routine_interval;
}

bool PathAgent::may_change_port() const {
  if (!config_.punch || !config_.search || is_peer_search_disabled_) return false;
  return has_direct_path() && selected_->kind != PathKind::kLan;
}

bool PathAgent::is_fresh_port_due(Instant now) const {
  if (!may_change_port()) return false;
  return port_backoff_.is_due(now, meter_.delivered() < kThrottledRatio * peak_since_port_trial_);
}

bool PathAgent::is_tcp_due(Instant now) const {
  if (trial_reason(now) != TrialReason::kThrottled || meter_.delivered() < kTcpTrialRateMin)
    return false;
  // The trial of TCP is long, and a lossy link can look policed between the queues that congestion
  // control builds on it.
  if (!share_.has_node_collapsed(meter_.latest_delivered()) &&
      observations_.queued_at > now - kTcpTrialCalmTime)
    return false;
  return tcp_backoff_.is_due(now, false) &&
         affords_trial(config_.measurement_budget, TrialPlan::Goal::kTcp);
}

// A full link delays packets before it drops them, and a policer does not (Flach et al., "An
// Internet-wide analysis of traffic policing", 2016).
void PathAgent::detect_policer(Instant now, Nanoseconds rtt) {
  Observations& seen = observations_;
  const auto [low, high] = std::minmax({rtt, seen.min_rtt.value_or(rtt)});
  seen.min_rtt = low;
  // While the rate rises, the data in flight looks like loss.
  const bool is_loaded =
      is_saturated(now) || (meter_.offered() >= PathMonitor::kLightLoad && meter_.is_overloaded());
  const bool is_lossy = is_loaded && !meter_.is_rising() && meter_.loss() > kPolicerLoss;
  // A much lower RTT shows that the earlier ones included a queue.
  const bool has_queue = high > low * 9 / 8 + 10ms;
  const bool had_queue = seen.queued_at > now - DeliveryMeter::kWindow;
  if (has_queue) {
    seen.queued_at = now;
    // Two things refute a policer: the earlier RTTs included a queue, or the load builds a lasting
    // one.
    const bool was_mistaken = rtt == low || (is_loaded && had_queue);
    if (was_mistaken) seen.policed_at.reset();
  } else if (is_lossy && !had_queue) {
    seen.policed_at = now;
  }
}

PathAgent::TrialReason PathAgent::trial_reason(Instant now) const {
  if (share_.has_node_collapsed(meter_.latest_delivered()) ||
      observations_.policed_at > now - kPolicerMemory)
    return TrialReason::kThrottled;
  return active_->path == kSocket ? TrialReason::kNone : TrialReason::kRelayed;
}

void PathAgent::request_trial(const SelectedPath& route, TrialPlan plan) {
  plan.rate = static_cast<std::uint32_t>(
      std::clamp<double>(meter_.delivered(), TrialPlan::kRateMin, TrialPlan::kRateMax));
  plan.is_sender = meter_.is_outbound();
  trial_ = {{route, plan}, active_->path};
}

// A path with lower latency must show that it can take a heavy load before the load moves there.
bool PathAgent::verify_capacity(Instant now, const SelectedPath& route) {
  if (meter_.delivered() < TrialPlan::kRateMin) return true;
  if (meter_.delivered() > TrialPlan::kRateMax || route.kind == PathKind::kLan) return true;
  if (trial_) return false;
  const Survey& survey = surveys_[route.path];
  if (now < survey.tried_until) return true;
  if (affords_trial(config_.measurement_budget, TrialPlan::Goal::kMeasure) &&
      survey.backoff.is_due(now, true))
    request_trial(route, {.goal = TrialPlan::Goal::kMeasure});
  return false;
}

// A provider spreads flows over its routes by their ports. If the direct path costs much more than
// it would at its lowest RTT and without loss, another port may get a better route.
void PathAgent::try_cheaper_port(Instant now) {
  if (trial_ || !may_change_port() || !cost_backoff_.is_due(now, false)) return;
  // Sparse traffic would not repay the checks. A minor session probably sees the queue of the
  // node's other traffic, and so do all the others.
  if (share_.is_sparse(now) || share_.is_minor(now)) return;
  const PathMonitor& monitor = find_path(*selected_)->monitor;
  const auto quality = monitor.estimate(now).quality;
  if (!quality) return;
  const Nanoseconds cost = path_cost(quality->rtt, quality->loss_low());
  if (!kFreshPortMargin.is_met(*monitor.lowest_rtt(), cost)) return;
  const TrialPlan plan{.goal = TrialPlan::Goal::kCost, .is_fresh_port = true};
  // A transfer that seems throttled gains more from the trials of throughput, so they go first.
  if (cost_backoff_.routine_interval == 0s && trial_reason(now) == TrialReason::kThrottled &&
      meter_.delivered() >= kTcpTrialRateMin)
    return cost_backoff_.extend(now, plan, {});
  if (affords_trial(config_.measurement_budget, plan.goal)) request_trial(*selected_, plan);
}

bool PathAgent::is_worth_moving(Instant now, const ProbedPath& other, double gain) const {
  const auto ours = active_path()->monitor.estimate(now).quality;
  const auto theirs = other.monitor.estimate(now).quality;
  return ours && theirs &&
         is_worth_cost(gain, path_cost(ours->rtt, ours->loss_low()), theirs->cost());
}

void PathAgent::try_alternatives(Instant now, const Options& all) {
  const double rate = meter_.delivered();
  peak_since_port_trial_ = std::max(peak_since_port_trial_, rate);
  if (trial_ || !is_saturated(now) || meter_.is_rising()) return;
  if (rate < kSteadyRatio * active_path()->monitor.estimate(now).rate) return;
  if (rate > TrialPlan::kRateMax || active_->kind == PathKind::kLan) return;
  const bool may_compare = affords_trial(config_.measurement_budget, TrialPlan::Goal::kCompare);
  const TrialReason reason = trial_reason(now);
  if (reason == TrialReason::kNone) return;
  // TCP is the last alternative, and repeated trials of the others could take every opportunity. So
  // those that have just lost wait while it is due.
  const bool tries_tcp = is_tcp_due(now);
  const auto must_wait = [&](const TrialBackoff& backoff) {
    return tries_tcp && backoff.lost_at > now - kPolicerMemory;
  };
  const bool tries_port = may_compare && is_fresh_port_due(now) && !must_wait(port_backoff_);
  const TrialPlan fresh_port{.goal = TrialPlan::Goal::kCompare, .is_fresh_port = true};
  // A policer suggests a throttled flow. Otherwise the route is the more likely cause.
  if (active_->path == kSocket && tries_port && observations_.policed_at)
    return request_trial(*selected_, fresh_port);
  for (std::size_t i = 0; may_compare && i < all.routes.size(); ++i) {
    const SelectedPath& route = all.routes[i];
    const Option& option = all.options[i];
    if (route.path == active_->path || option.health != Health::kAlive) continue;
    const RelayPath* const relay = find_relay(route.path);
    if (relay && relay->relay.rate < Trial::kGainMin * rate) continue;
    if (relay && !is_worth_moving(now, *relay, option.capacity / rate)) continue;
    const TrialBackoff& backoff = surveys_[route.path].backoff;
    if (backoff.is_due(now, option.capacity > kPromisingRatio * rate) && !must_wait(backoff))
      return request_trial(route, {.goal = TrialPlan::Goal::kCompare});
  }
  if (tries_port) return request_trial(*selected_, fresh_port);
  if (tries_tcp) request_trial(*active_, {.goal = TrialPlan::Goal::kTcp});
}

std::optional<TrialRequest> PathAgent::poll_trial() {
  if (!trial_ || std::exchange(trial_->is_running, true)) return std::nullopt;
  return trial_->request;
}

void PathAgent::handle_trial_result(Instant now, const TrialResult& result) {
  const auto trial = std::exchange(trial_, std::nullopt);
  if (!trial) return;
  const auto& [route, plan] = trial->request;
  if (plan.goal == TrialPlan::Goal::kTcp) return tcp_backoff_.extend(now, plan, result);
  ProbedPath* const tried = find_path(route);
  if (!tried) return;
  if (plan.goal == TrialPlan::Goal::kCost) {
    if (result.is_better) tried->monitor.reset_loss();
    return cost_backoff_.extend(now, plan, result);
  }
  Survey& survey = surveys_[route.path];
  (plan.is_fresh_port ? port_backoff_ : survey.backoff).extend(now, plan, result);
  // Long trains make congestion control yield, and that drop must not call for further trials.
  if (result.trains > 1 && !result.is_better) {
    const auto postpone = [&](Instant& at) { at = std::max(at, now + kRecoveryTime); };
    postpone(port_backoff_.early_at);
    unsaturated_at_ = now;
    for (auto& [path, other] : surveys_) postpone(other.backoff.early_at);
  }
  if (plan.is_fresh_port) {
    // After a deep drop, the next trial is early too.
    peak_since_port_trial_ /= 2;
    if (!result.is_better) return;
    peak_since_port_trial_ = 0;
    observations_.policed_at.reset();  // or the new flow would be tried against TCP
    tried->monitor.reset_loss();
  }
  if (!result.rate) return;
  survey.tried_until = now + kTrialValidity;
  // Moderate traffic gets a slow train. If the path keeps up with it, the result is only a lower
  // bound. Taken for the capacity, it would lose to the peak of an earlier transfer on the path in
  // use.
  const bool is_unfilled = *result.rate >= kUnfilledRatio * Trial::kLongTrainGain * plan.rate;
  const bool is_lower_bound = plan.goal == TrialPlan::Goal::kMeasure && is_unfilled;
  const double known = tried->monitor.estimate(now).capacity;
  tried->monitor.set_capacity(now, is_lower_bound ? std::max(known, *result.rate) : *result.rate);
  // If the traffic has moved during the trial, the winner has beaten a path that is not in use.
  if (!result.is_better || !active_ || active_->path != trial->compared_with) return;
  // Only the traffic itself can measure a relay that the train has not filled. It returns if the
  // gain is then too small.
  if (route.path != kSocket && !is_unfilled &&
      !is_worth_moving(now, *tried, *result.rate / plan.rate))
    return;
  unsaturated_at_ = now;
  ramping_until_ = now + kRampUpTime;
  explanation_.record(Verdict::kMoreCapacity);
  set_detour(now, route.path == kSocket ? std::nullopt : std::optional(route.path),
             Verdict::kMoreCapacity);
  // ACKs on the old path would give congestion control a wrong minimum RTT for 10 s.
  if (active_) measure_if_due(now, *active_, Verdict::kMoreCapacity);
}

// --- fresh ports

std::optional<Endpoint> PathAgent::direct_endpoint() const {
  if (has_direct_path()) return selected_->endpoint;
  const auto best = std::ranges::max_element(pairs_, {}, [](const CandidatePair& pair) {
    return std::tuple(pair.monitor.rtt().has_value(), pair.last_received(),
                      !pair.remote().address.is_private(), pair.remote().address.is_v4());
  });
  return best == pairs_.end() ? std::nullopt : std::optional(best->remote());
}

bool PathAgent::suspects_blocked_flow() const {
  if (!config_.is_leader || is_peer_search_disabled_) return false;
  if (has_direct_path()) return selected_pair()->has_died();  // kept as a last resort
  return punch_failure() == Reason::kNoResponse ||
         std::ranges::any_of(pairs_, &CandidatePair::has_died);
}

bool PathAgent::is_peer_harder_to_reach() const {
  return std::pair(remote_nat_.mapping, remote_nat_.filtering) >
         std::pair(local_nat_.mapping, local_nat_.filtering);
}

// The probes that the trial triggered were answered from the old port, so they start again.
void PathAgent::handle_port_change(Instant now, const Endpoint& remote) {
  CandidatePair* const pair = find_pair(remote);
  if (!pair || std::exchange(successor_, remote) == remote) return;
  pair->start_round(now);
  pair->on_received(now, true);
}

void PathAgent::complete_port_change(Instant now, const Endpoint& validated) {
  if (successor_ != validated) return;
  successor_.reset();
  CandidatePair* const previous = selected_pair();
  if (!previous || previous->remote() == validated) return;
  previous->reset(now);
  select(now, SelectedPath{kSocket, validated, find_pair(validated)->path_kind()},
         Verdict::kMoreCapacity);
}

}  // namespace ginnel::path
