// PathAgent: decides whether the session takes a *detour*, a relay other than its default path.
//
// Each end detects a failure by the silence of the path on which it sends, so both must use the
// same one. One end of the session, the leader, therefore decides. While there is traffic, it sends
// MEASURE on each path. These frames also carry its results and its choice, which the follower
// adopts.
#include <algorithm>

#include "proto/path/agent.h"

namespace ginnel::path {
namespace {

constexpr Policy::Override kAutoMargins{{0.6, 20ms}, {0.8, 10ms}};
constexpr Policy::Override kFastestMargins{{0.9, 3ms}, {1.0, 0ms}};
constexpr Nanoseconds kTrafficWindow = 3s;       // measuring stops this long after the last traffic
constexpr Nanoseconds kMeasureInterval = 500ms;  // the default path and the detour
constexpr Nanoseconds kContenderInterval = 250ms;  // relays that may be better
constexpr Nanoseconds kSurveyInterval = 15s;       // other relays
constexpr Nanoseconds kMeasureLifetime = 3s;
// The far end may learn of a new relay a little later, so the first probes are repeated quickly.
constexpr int kFirstProbes = 8;
// A direct path that stays down for this long must not keep the session from trying TCP.
constexpr Nanoseconds kAvoidDirectGrace = 60s;
// Hysteresis: a path that has narrowly lost a trial must not come back for its lower cost.
constexpr double kWinnerBonus = 1.12;
// Sparse traffic pays for too few samples to compare paths. They are measured at the full rate for
// this long on a new path, and briefly whenever a decision may be pending.
constexpr Nanoseconds kInvestigationTime = 20s, kDecisionTime = 5s;
constexpr double kExchangeBytes = 200;  // a MEASURE and its response, with headers
// A hub forgets the direct path of a detour after three seconds without a MEASURE.
constexpr double kHubDetourStretchMax = 2;

std::uint64_t total_bytes(const Traffic& traffic) {
  return traffic.sent_bytes + traffic.received_bytes;
}

// MEASURE and PROBE are numbered separately, but share a path's monitor.
std::uint64_t measure_id(std::uint32_t sequence) { return std::uint64_t{1} << 32 | sequence; }

}  // namespace

void PathAgent::set_traffic(Instant now, Instant used_at, const Traffic& traffic) {
  if (now >= measure_until_) unsaturated_at_ = now;
  measure_until_ = used_at + kTrafficWindow;
  const std::uint64_t before = total_bytes(std::exchange(traffic_, traffic));
  // The counters of the first report may cover a long time before this agent existed.
  if (before > 0 && total_bytes(traffic) > before)
    share_.record_traffic(now, static_cast<double>(total_bytes(traffic) - before));
  if (now < measure_until_ && !std::exchange(observations_.has_carried_traffic, true))
    share_.investigate(now, kInvestigationTime);
  if (should_measure(now) && !timers_.is_set(Timer::kMeasure)) timers_.set(Timer::kMeasure, now);
}

void PathAgent::investigate_change(Instant now, const ProbedPath& path,
                                   const std::optional<Quality>& known, Nanoseconds rtt) {
  if (!known || !should_measure(now)) return;
  const Margin margin = kAutoMargins.to_start;
  // A move comes closer if the path in use has become much slower, or another one much faster.
  const bool favors_move =
      &path == active_path() ? margin.is_met(known->high_rtt, rtt) : margin.is_met(rtt, known->rtt);
  if (!favors_move || share_.stretch(now) == 1) return;
  // The cause may be a queue that all paths share, where more probes would only do harm. One sample
  // of each path shows whether there is anything to decide.
  for (auto& [id, survey] : surveys_) {
    if (!survey.probed_at || now - *survey.probed_at < kDecisionTime) continue;
    if (!share_.allows_trial()) return;
    survey.probed_at.reset();
    config_.measurement_budget->spend(kExchangeBytes);
  }
}

void PathAgent::handle_lost(Instant now) {
  if (!should_measure(now) || !observations_.min_rtt) return;
  // Loss behind a queue is congestion, which probes would add to.
  if (active_path()->monitor.rtt() < *observations_.min_rtt * 5 / 4 + 10ms)
    share_.investigate(now, kDecisionTime);
}

bool PathAgent::should_measure(Instant now) const {
  // If a detour fails toward the leader, the traffic seems to end there. The leader must measure
  // long enough to notice the failure, and to announce its move.
  const bool watches_detour =
      !config_.is_to_hub && (detour_ || detour_changed_at_ >= measure_until_);
  return config_.is_leader && now < measure_until_ + (watches_detour ? 2s : 0s) &&
         active_.has_value();
}

bool PathAgent::is_pinned() const {
  return has_direct_path() && joint_preference() == Preference::kDirect;
}

void PathAgent::set_detour(Instant now, std::optional<PathId> path, Verdict verdict) {
  is_avoiding_direct_ = is_avoiding_direct() || has_direct_path();
  if (std::exchange(detour_, path) != path) detour_changed_at_ = now;
  update_active(now, verdict);
}

// A node that only receives must also maintain the direct path, so that it can be compared.
void PathAgent::on_measured(Instant now) {
  update_active(now, Verdict::kFailover);
  if (now >= measure_until_) return;
  timers_.set(Timer::kIdle, now + config_.idle_after);
  if (detour_) request_direct(now);
}

// --- follower

Result<void, Drop> PathAgent::handle_measure(Instant now, PathId path, const Endpoint& from,
                                             ConstBytes body, const Address& reply_source) {
  const auto measure = wire::parse<Measure>(body);
  if (!measure) return Fail(Drop::kMalformed);
  // Without a response, the leader cannot choose a relay that this node would not use.
  if (!find_path(path, from)) return Fail(Drop::kWrongAddress);
  outgoing_.push({.path = path,
                  .to = from,
                  .body = MeasureAck{measure->sequence, config_.preference, traffic_},
                  .source = path == kSocket ? reply_source : Address{}});
  if (!config_.is_leader) follow(now, path, *measure);
  on_measured(now);
  return {};
}

void PathAgent::follow(Instant now, PathId path, const Measure& measure) {
  Survey& survey = surveys_[path];
  // The frame reports the result of the previous probe, which may be from before an idle period.
  const Instant at = std::exchange(survey.probed_at, now).value_or(now);
  const auto rtt = std::min<Nanoseconds>(1us * measure.rtt_us, kMeasureLifetime);
  if (rtt > 0ns) survey.result = {path, rtt, measure.loss / 65535.0, measure.carries_less, at};
  // Frames on a fast path overtake older ones. The timeout covers a leader that has restarted.
  if (followed_at_ > now - kMeasureLifetime && measure.sequence <= measure_sequence_) return;
  // This frame does not name the detour. The follower learns it from the frame that arrives on it.
  if (measure.detour == Measure::Detour::kOtherPath) return;
  measure_sequence_ = measure.sequence;
  followed_at_ = now;
  const bool is_detour = measure.detour == Measure::Detour::kThisPath && path != kSocket;
  set_detour(now, is_detour ? std::optional(path) : std::nullopt, measure.explanation.last_change);
  explanation_.verdict = measure.explanation.verdict;
}

// --- leader

// Unlike for the default path, all relays have the same rank, and only round trips count.
PathAgent::Options PathAgent::detour_options(Instant now) {
  Options out;
  if (has_direct_path()) {
    Option& direct = out.add(*selected_, {find_path(*selected_)->monitor.estimate(now)});
    // An old figure must not keep the traffic on a relay. verify_capacity() renews it if needed.
    const Survey& survey = surveys_[kSocket];
    if (now >= std::max(survey.tried_until, survey.backoff.routine_at))
      direct.capacity = kUnlimitedRate;
  }
  for (const RelayPath& relay : relays_) {
    if (is_pinned()) break;
    const Survey& survey = surveys_[relay.relay.path];
    Option& option = out.add(relay.route(), {relay.estimate(now), 1, now < survey.hold.until});
    option.is_held |= active_->path == kSocket && now < surveys_[kSocket].hold.until;
    // Packets may arrive through a relay that works only toward us. It takes answers to MEASURE to
    // show that both directions work.
    if (!survey.result || relay.monitor.is_silent()) option.health = Health::kDead;
  }
  for (Option& option : out.options) {
    option.is_settling = detour_ && detour_changed_at_ > now - kDwellTime;
    option.is_held |= now < ramping_until_;
  }
  Option& current = out.options[out.index_of(active_)];
  current.health = Health::kAlive;  // or it would have been replaced
  if (explanation_.last_change == Verdict::kMoreCapacity) current.rate *= kWinnerBonus;
  return out;
}

void PathAgent::compare_paths(Instant now) {
  timers_.set(Timer::kMeasure, now + kContenderInterval);
  if (has_direct_path()) direct_seen_at_ = now;
  if (now - direct_seen_at_ > kAvoidDirectGrace) is_avoiding_direct_ = false;
  // Light traffic is sampled rarely, and the time between its samples is no backlog.
  if (meter_.offered() < PathMonitor::kLightLoad) unsaturated_at_ = now;
  // With a single path, only a fresh port or TCP could do better, and only under load.
  const std::uint64_t bytes = total_bytes(traffic_);
  const auto recent = static_cast<double>(bytes - std::exchange(compared_bytes_, bytes));
  const bool has_choice = detour_ || relays_.size() + has_direct_path() > 1;
  const bool is_busy = recent >= PathMonitor::kLightLoad * to_seconds(kContenderInterval);
  if (!has_choice && !is_busy) return;
  const Options all = detour_options(now);
  const Policy policy{.over_rank = joint_preference() == Preference::kFastest ? kFastestMargins
                                                                              : kAutoMargins};
  Choice choice = select_path(all.options, all.index_of(active_), policy);
  if (is_move(choice.verdict) && !verify_capacity(now, all.routes[choice.index]))
    choice = {all.index_of(active_), Verdict::kMeasuring};
  const auto [index, verdict] = choice;
  explanation_.record(is_pinned() ? Verdict::kPinned : verdict);
  // If only its losses speak against the direct path, it takes new samples to outweigh them.
  if (verdict == Verdict::kStillBetter && lead_of(kSocket)) share_.investigate(now, kDecisionTime);
  // A route that alternates between good and bad would drag the session along. Each return to the
  // direct path therefore lengthens the wait before the next detour.
  if (verdict == Verdict::kPreferredUp) surveys_[kSocket].hold.extend(now);
  if (const PathId next = all.routes[index].path; is_move(verdict))
    set_detour(now, next == kSocket ? std::nullopt : std::optional(next), verdict);
  for (std::size_t i = 0; i < all.routes.size(); ++i)
    measure_if_due(now, all.routes[i], judge(all.options[i], all.options[index], policy));
  // A trial would delay a decision that is still open.
  if (is_busy && verdict != Verdict::kMeasuring) try_cheaper_port(now);
  try_alternatives(now, all);
}

void PathAgent::measure_if_due(Instant now, const SelectedPath& route, Verdict verdict) {
  Survey& survey = surveys_[route.path];
  const bool is_watched = route == selected_ || route == active_ || survey.probes < kFirstProbes;
  Nanoseconds interval = is_watched ? kMeasureInterval : kSurveyInterval;
  if (verdict == Verdict::kMeasuring && route.path != kSocket) interval = kContenderInterval;
  const bool is_recent = survey.result && now - survey.result->at < kMeasureLifetime;
  if ((verdict == Verdict::kMeasuring && is_recent) || survey.probes == 0)
    share_.investigate(now, kDecisionTime);
  const bool is_detour_missing = detour_ && route == active_ &&
                                 survey.probed_at < now - PathMonitor::kTimeout &&
                                 active_path()->monitor.unanswered() > 0;
  if (is_detour_missing) share_.investigate(now, kDecisionTime);
  double stretch = share_.stretch(now);
  if (config_.is_to_hub && detour_ && route.path == kSocket)
    stretch = std::min(stretch, kHubDetourStretchMax);
  // The follower keeps sending on the old path until a MEASURE tells it of the move.
  const bool announces = route == active_ && survey.probed_at < detour_changed_at_;
  // Sparse traffic pays for so few samples that one loss would delay a decision by many seconds.
  const bool was_lost = route == active_ && active_path()->monitor.unanswered() == 1 &&
                        survey.probed_at < now - PathMonitor::kTimeout;
  if (!announces && !was_lost && survey.probed_at > now - stretched(interval, stretch)) return;
  survey.probed_at = now;
  // The second probe reports the result of the first to the follower.
  survey.probes = survey.result ? kFirstProbes : std::min(survey.probes + 1, kFirstProbes);
  Measure out{.sequence = ++measure_sequence_, .explanation = explanation_};
  find_path(route)->monitor.on_probe_sent(now, measure_id(out.sequence));
  if (detour_)
    out.detour = route == active_ ? Measure::Detour::kThisPath : Measure::Detour::kOtherPath;
  if (survey.result) {
    out.carries_less = survey.result->carries_less = verdict == Verdict::kCarriesLess;
    out.rtt_us = static_cast<std::uint32_t>(std::max<Nanoseconds>(survey.result->rtt, 1us) / 1us);
    out.loss = static_cast<std::uint16_t>(survey.result->loss * 65535);
  }
  outgoing_.push({.path = route.path, .to = route.endpoint, .body = out});
}

Result<void, Drop> PathAgent::handle_measure_ack(Instant now, PathId path, const Endpoint& from,
                                                 ConstBytes body) {
  const auto ack = wire::parse<MeasureAck>(body);
  if (!ack) return Fail(Drop::kMalformed);
  ProbedPath* const probed = find_path(path, from);
  const std::uint64_t id = measure_id(ack->sequence);
  if (!probed || !probed->monitor.is_outstanding(id)) return Fail(Drop::kUnknownTransaction);
  remote_traffic_ = ack->traffic;
  remote_preference_ = ack->preference;
  if (probed == active_path()) meter_.update(now, traffic_, remote_traffic_);
  const Load load = load_on(now, *probed);
  const auto known = probed->monitor.estimate(now).quality;
  const Nanoseconds rtt = probed->monitor.on_response(now, id, load)->rtt;
  investigate_change(now, *probed, known, rtt);
  if (probed == active_path()) {
    record_throughput(now, probed->monitor, load);
    detect_policer(now, rtt);
  }
  const Quality quality = *probed->monitor.estimate(now).quality;
  std::optional<Measurement>& result = surveys_[path].result;
  result = {path, quality.rtt, quality.loss(), result && result->carries_less, now};
  on_measured(now);
  return {};
}

Load PathAgent::load_on(Instant now, const ProbedPath& path) const {
  if (!should_measure(now)) return {};
  Load load{.offered = meter_.offered()};
  // Just after a switch, the other figures still describe the previous path.
  if (&path != active_path() || detour_changed_at_ > now - DeliveryMeter::kWindow) return load;
  load.delivered = meter_.delivered();
  for (const Nanoseconds rtt : {1us * traffic_.min_rtt_us, 1us * remote_traffic_.min_rtt_us}) {
    if (rtt > 0ns) load.min_rtt = std::min(rtt, load.min_rtt.value_or(rtt));
  }
  return load;
}

void PathAgent::record_throughput(Instant now, PathMonitor& monitor, const Load& load) {
  const RelayPath* const relay = find_relay(active_->path);
  const bool is_limited = traffic_.is_saturated || remote_traffic_.is_saturated ||
                          (relay && load.offered > 0.7 * relay->relay.rate);
  const bool is_full = is_limited || monitor.has_queue() || meter_.is_overloaded();
  if (load.offered < PathMonitor::kLightLoad) unsaturated_at_ = now;
  // TCP empties the queue after each loss, so one such sample only sets the time back.
  if (!is_full) unsaturated_at_ = std::clamp(unsaturated_at_ + 1s, now - 1500ms, now);
  if (load.delivered > 0) monitor.on_delivered(now, load.delivered, is_saturated(now));
}

// Leaves the congestion controller time to start before DeliveryMeter's window begins.
bool PathAgent::is_saturated(Instant now) const {
  return meter_.offered() >= PathMonitor::kLightLoad &&
         now - unsaturated_at_ >= DeliveryMeter::kWindow + kMeasureInterval;
}

// --- queries

std::optional<Measurement> PathAgent::measurement(PathId path) const {
  const auto survey = surveys_.find(path);
  return survey == surveys_.end() ? std::nullopt : survey->second.result;
}

bool PathAgent::wants_relays(Instant now) const {
  if (now >= measure_until_ || is_pinned()) return false;
  if (!active_ || active_->path != kSocket) return true;
  // Nothing is measured until there is a relay to compare with.
  if (relays_.empty()) return active_path()->monitor.rtt() > kFastestMargins.to_start.gain;
  const auto direct = measurement(kSocket);
  return direct && path_cost(direct->rtt, direct->loss) > kFastestMargins.to_start.gain;
}

std::optional<Nanoseconds> PathAgent::lead_of(PathId path) const {
  const auto other = measurement(path), ours = active_ ? measurement(active_->path) : std::nullopt;
  if (!other || !ours || other->rtt >= ours->rtt) return std::nullopt;
  return ours->rtt - other->rtt;
}

std::vector<Measurement> PathAgent::measurements(Instant now) const {
  std::vector<Measurement> out;
  for (const auto& [path, survey] : surveys_) {
    if (path == kSocket && !has_direct_path() && !is_avoiding_direct()) continue;
    if (survey.result &&
        (detour_ || now - std::max(survey.result->at, measure_until_ - kTrafficWindow) <=
                        PathMonitor::kLossWindow))
      out.push_back(*survey.result);
  }
  return out;
}

}  // namespace ginnel::path
