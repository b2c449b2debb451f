#include "proto/path/comparator.h"

#include <algorithm>

namespace ginnel::path {
namespace {

// The amount by which one cost must be lower than another.
struct Margin {
  double ratio;
  Nanoseconds gain;
  bool is_met(Nanoseconds lower, Nanoseconds higher) const {
    return lower <= higher * ratio && higher - lower >= gain;
  }
};
// The gap between the two margins is the hysteresis.
struct DetourMargins {
  Margin to_start, to_continue;
};
constexpr DetourMargins kAutoMargins{{0.6, 20ms}, {0.8, 10ms}};
constexpr DetourMargins kFastestMargins{{0.9, 3ms}, {1.0, 0ms}};
constexpr Margin kBetweenRelays{0.7, 5ms};

// RTT samples needed to move to a path, and to move away from one.
constexpr int kChallengerSamplesMin = 8;
constexpr int kRecoverySamplesMin = 5;
constexpr int kIncumbentSamplesMin = 3;
constexpr double kHeavyLoss = 0.2;
constexpr Nanoseconds kSampleAgeMax = 1s;
// The far end may learn of a new relay a little later, so the first probes are repeated quickly.
constexpr int kFirstProbes = 8;

constexpr Nanoseconds kDwellTime = 10s;
constexpr Nanoseconds kHoldMin = 15s;
constexpr Nanoseconds kHoldMax = 15min;
// A direct path that stays down for this long must not keep the session from trying TCP.
constexpr Nanoseconds kBypassGrace = 60s;

// Leaves the congestion controller time to start before DeliveryMeter's window begins.
constexpr Nanoseconds kSaturationTime = 2 * DeliveryMeter::kWindow;
// The counters include the redundancy that link repair adds on a lossy path.
constexpr double kCarriesLessRatio = 0.8;
constexpr Nanoseconds kPeakLifetime = 5min;
constexpr Nanoseconds kCapacityLifetime = 30min;

const DetourMargins& margins_of(Preference preference) {
  return preference == Preference::kFastest ? kFastestMargins : kAutoMargins;
}

Margin margin_to_leave(PathId path, Preference preference) {
  return path == kSocket ? margins_of(preference).to_start : kBetweenRelays;
}

bool is_measured(Instant now, const Quality& quality, int samples) {
  return quality.rtt_samples >= samples && now - quality.measured_at <= kSampleAgeMax;
}

// Lower loss counts only as far as the confidence intervals are apart. Jitter is not mistaken for
// an advantage, because that must hold for both the low and the high RTTs.
bool is_proven_better(const Quality& challenger, const Quality& incumbent, const Margin& margin) {
  const double incumbent_loss = incumbent.loss_low();
  const double loss = std::clamp(incumbent_loss, challenger.loss(), challenger.loss_high());
  const auto wins = [&](Nanoseconds Quality::* rtt) {
    return margin.is_met(path_cost(challenger.*rtt, loss),
                         path_cost(incumbent.*rtt, incumbent_loss));
  };
  return wins(&Quality::rtt) && wins(&Quality::high_rtt);
}

}  // namespace

// --- inputs

void PathComparator::enforce_preference() {
  if (default_ == kSocket && joint_preference() == Preference::kDirect) detour_.reset();
}

void PathComparator::set_relays(Instant now, const std::vector<RelayPath>& relays) {
  std::erase_if(paths_, [&](const auto& entry) {
    const auto matches = [&](const RelayPath& relay) { return relay.relay().path == entry.first; };
    return entry.first != kSocket && std::ranges::none_of(relays, matches);
  });
  for (const RelayPath& relay : relays)
    paths_[relay.relay().path].endpoint = relay.relay().endpoint;
  std::erase_if(relay_holds_, [&](const auto& hold) { return hold.second.is_forgotten(now); });
  if (!detour_ || paths_.contains(*detour_)) return;
  if (is_active(now)) relay_holds_[*detour_].extend(now);
  detour_.reset();
}

void PathComparator::set_default(Instant now, PathId path, const Endpoint& endpoint) {
  if (const PathId previous = std::exchange(default_, path); previous != path) {
    if (previous == kSocket) direct_failed_at_ = now;
    // A detour that has only beaten other relays yields to a direct path.
    if (is_leader_ && path == kSocket && !is_bypassing_) detour_.reset();
    if (!detour_) paths_[path].estimator.forget_load();
  }
  if (paths_[path].endpoint != endpoint) paths_[path] = {.endpoint = endpoint};
  enforce_preference();
}

void PathComparator::set_traffic(Instant now, Instant used_at, const Traffic& traffic) {
  if (!is_active(now)) unsaturated_at_ = now;
  if (!is_active(now) || paths_.size() < 2) next_tick_ = now;
  active_until_ = used_at + kTrafficWindow;
  traffic_ = traffic;
}

void PathComparator::detour_failed(Instant now) {
  relay_holds_[*detour_].extend(now);
  set_detour(now, std::nullopt);
}

void PathComparator::HoldDown::extend(Instant now) {
  duration = is_forgotten(now) ? kHoldMin : std::clamp(3 * duration, kHoldMin, kHoldMax);
  until = now + duration;
}

bool PathComparator::HoldDown::is_forgotten(Instant now) const { return now - until > kHoldMax; }

void PathComparator::set_detour(Instant now, std::optional<PathId> path) {
  is_bypassing_ = is_bypassing() || default_ == kSocket;
  if (std::exchange(detour_, path) == path) return;
  switched_at_ = unsaturated_at_ = now;
  if (const auto entry = paths_.find(current()); entry != paths_.end())
    entry->second.estimator.forget_load();
}

// --- follower

MeasureAck PathComparator::handle_measure(Instant now, PathId path, const Measure& measure) {
  const MeasureAck ack{measure.sequence, preference_, traffic_};
  const auto entry = paths_.find(path);
  if (is_leader_ || entry == paths_.end()) return ack;
  // The frame reports the result of the previous probe, which may be from before an idle period.
  const Instant measured_at = std::exchange(entry->second.probed_at, now).value_or(now);
  if (measure.rtt_us != 0) {
    const auto rtt = std::min<Nanoseconds>(1us * measure.rtt_us, QualityEstimator::kProbeTimeout);
    entry->second.measurement =
        Measurement{path, rtt, measure.loss / 65535.0, measure.carries_less, measured_at};
  }
  // Frames on a fast path overtake older ones. The timeout covers a leader that has restarted.
  const bool is_recent = followed_at_ && now - *followed_at_ < QualityEstimator::kProbeTimeout;
  if (is_recent && measure.sequence <= sequence_) return ack;
  if (measure.detour == Measure::Detour::kOtherPath) return ack;
  sequence_ = measure.sequence;
  followed_at_ = now;
  const bool is_detour = measure.detour == Measure::Detour::kThisPath && path != kSocket;
  set_detour(now, is_detour ? std::optional(path) : std::nullopt);
  enforce_preference();
  return ack;
}

// --- leader: measuring

std::optional<Instant> PathComparator::next_timeout() const {
  const bool is_running = is_leader_ && paths_.size() > 1 && is_active(next_tick_);
  return is_running ? std::optional(next_tick_) : std::nullopt;
}

void PathComparator::handle_timeout(Instant now, OutgoingQueue& out) {
  if (!next_timeout() || now < next_tick_) return;
  next_tick_ = now + kContenderInterval;
  enforce_preference();
  decide(now);
  for (auto& [path, entry] : paths_) {
    if (path == kSocket && default_ != kSocket) continue;
    if (path != kSocket && default_ == kSocket && joint_preference() == Preference::kDirect)
      continue;
    const auto last = entry.estimator.last_sent();
    const bool announces = path == current() && last < switched_at_;
    if (last && !announces && now - *last < probe_interval(now, path, entry)) continue;
    out.push({.path = path, .to = entry.endpoint, .body = make_measure(now, path, entry)});
  }
}

Nanoseconds PathComparator::probe_interval(Instant now, PathId path, const Entry& entry) const {
  if (is_contender(now, path, entry)) return kContenderInterval;
  // The second probe reports the result of the first to the follower.
  const bool is_new = entry.first_probes < kFirstProbes;
  return path == default_ || path == detour_ || is_new ? kInterval : kSurveyInterval;
}

Measure PathComparator::make_measure(Instant now, PathId path, Entry& entry) {
  entry.estimator.on_sent(now, ++sequence_);
  entry.first_probes =
      entry.measurement ? kFirstProbes : std::min(entry.first_probes + 1, kFirstProbes);
  Measure out{.sequence = sequence_, .carries_less = carries_less(now, entry)};
  if (detour_)
    out.detour = path == detour_ ? Measure::Detour::kThisPath : Measure::Detour::kOtherPath;
  if (!entry.measurement) return out;
  out.rtt_us = static_cast<std::uint32_t>(std::max<Nanoseconds>(entry.measurement->rtt, 1us) / 1us);
  out.loss = static_cast<std::uint16_t>(entry.measurement->loss * 65535);
  return out;
}

bool PathComparator::handle_ack(Instant now, PathId path, const MeasureAck& ack) {
  const auto found = paths_.find(path);
  if (found == paths_.end() || !found->second.estimator.is_outstanding(ack.sequence)) return false;
  Entry& entry = found->second;
  if (path == current()) meter_.update(now, traffic_, ack.traffic);
  entry.estimator.on_response(now, ack.sequence, load_on(now, path, ack.traffic));
  if (path == detour_) {
    record_capacity(now, entry, std::max(traffic_.limit, ack.traffic.limit));
  } else if (path == current()) {
    record_peak(now, entry);
  }
  const Quality& quality = *entry.estimator.quality();
  entry.measurement = Measurement{path, quality.rtt, quality.loss(), carries_less(now, entry), now};
  remote_preference_ = ack.preference;
  enforce_preference();
  return true;
}

Load PathComparator::load_on(Instant now, PathId path, const Traffic& remote) const {
  Load load{.offered = meter_.offered()};
  // Just after a switch, the other figures still describe the previous path.
  if (path != current() || (switched_at_ && now - *switched_at_ < DeliveryMeter::kWindow))
    return load;
  load.delivered = meter_.delivered();
  for (const Nanoseconds rtt : {1us * traffic_.min_rtt_us, 1us * remote.min_rtt_us}) {
    if (rtt > 0ns) load.min_rtt = std::min(rtt, load.min_rtt.value_or(rtt));
  }
  return load;
}

// What a path carried before it degraded says nothing about it now.
void PathComparator::record_peak(Instant now, Entry& entry) {
  if (switched_at_ && now - *switched_at_ < DeliveryMeter::kWindow) return;
  const Quality& quality = *entry.estimator.quality();
  const Nanoseconds cost = path_cost(quality.rtt, quality.loss_low());
  const bool is_stale = now - entry.peak.at > kPeakLifetime || cost > entry.peak_cost * 3 / 2;
  if (!is_stale && meter_.delivered() < entry.peak.rate) return;
  entry.peak = {meter_.delivered(), now};
  entry.peak_cost = cost;
}

// A low rate shows the relay's capacity only if the sender has more to send.
void PathComparator::record_capacity(Instant now, Entry& entry, Traffic::Limit limit) {
  const bool is_saturated = limit != Traffic::Limit::kApplication || entry.estimator.has_queue() ||
                            meter_.is_overloaded();
  if (!is_saturated || meter_.offered() < QualityEstimator::kLightLoad) unsaturated_at_ = now;
  if (limit != Traffic::Limit::kRelayRate) uncapped_at_ = now;
  if (now - unsaturated_at_ < kSaturationTime || detour_ == default_) return;
  const bool is_first = !entry.capacity || now - entry.capacity->at > kCapacityLifetime;
  entry.capacity = Throughput{meter_.delivered(), now};
  // The transfer may have started on the detour. If a configured limit holds it back, give the
  // default path one chance to show what it carries.
  const bool needs_trial = is_first && now - uncapped_at_ >= DeliveryMeter::kWindow;
  if (needs_trial || carries_less(now, entry)) detour_failed(now);
}

// --- leader: deciding

std::optional<Quality> PathComparator::quality_of(PathId path) const {
  const auto entry = paths_.find(path);
  return entry == paths_.end() ? std::nullopt : entry->second.estimator.quality();
}

bool PathComparator::carries_less(Instant now, const Entry& entry) const {
  const auto other = paths_.find(default_);
  return entry.capacity && now - entry.capacity->at <= kCapacityLifetime && other != paths_.end() &&
         entry.capacity->rate < kCarriesLessRatio * other->second.peak.rate;
}

// Returns true if further samples could prove the relay better than the current path.
bool PathComparator::is_contender(Instant now, PathId path, const Entry& entry) const {
  if (path == kSocket || path == current()) return false;
  if (const auto hold = relay_holds_.find(path);
      hold != relay_holds_.end() && now < hold->second.until)
    return false;
  if (current() == kSocket && (now < hold_.until || joint_preference() == Preference::kDirect))
    return false;
  const auto incumbent = quality_of(current());
  const auto& quality = entry.estimator.quality();
  if (!incumbent || !quality || entry.estimator.is_silent() || carries_less(now, entry))
    return false;
  return margin_to_leave(current(), joint_preference())
      .is_met(path_cost(quality->rtt, quality->loss_low()),
              path_cost(incumbent->rtt, incumbent->loss_low()));
}

bool PathComparator::has_direct_recovered(Instant now) const {
  if (!detour_ || default_ != kSocket) return false;
  const auto direct = quality_of(kSocket), relay = quality_of(*detour_);
  if (!direct || !is_measured(now, *direct, kRecoverySamplesMin)) return false;
  const auto relay_wins = [&](Nanoseconds Quality::* rtt) {
    return margins_of(joint_preference())
        .to_continue.is_met(path_cost((*relay).*rtt, relay->loss_low()),
                            path_cost((*direct).*rtt, direct->loss()));
  };
  return !relay_wins(&Quality::rtt) && !relay_wins(&Quality::high_rtt);
}

void PathComparator::decide(Instant now) {
  if (default_ != kSocket && now - direct_failed_at_ > kBypassGrace) is_bypassing_ = false;
  if (detour_ && paths_.at(*detour_).estimator.is_silent()) return detour_failed(now);
  if (detour_ && now - *switched_at_ < kDwellTime) return;
  if (has_direct_recovered(now)) {
    hold_.extend(now);
    return set_detour(now, std::nullopt);
  }
  const auto incumbent = quality_of(current());
  if (!incumbent) return;
  // Behind our own queue or under heavy loss, no further samples are to be expected.
  const bool is_starved =
      paths_.at(current()).estimator.has_queue() || incumbent->loss_low() > kHeavyLoss;
  if (incumbent->rtt_samples < kIncumbentSamplesMin && !is_starved) return;
  std::optional<PathId> best;
  for (const auto& [path, entry] : paths_) {
    if (!is_contender(now, path, entry)) continue;
    const Quality& quality = *entry.estimator.quality();
    const bool wins =
        is_measured(now, quality, kChallengerSamplesMin) &&
        is_proven_better(quality, *incumbent, margin_to_leave(current(), joint_preference()));
    if (wins && (!best || quality.cost() < quality_of(*best)->cost())) best = path;
  }
  if (best) set_detour(now, best);
}

// --- queries

bool PathComparator::wants_relays(Instant now) const {
  if (!is_active(now)) return false;
  if (current() != kSocket) return true;
  const auto direct = paths_.find(kSocket);
  if (joint_preference() == Preference::kDirect || direct == paths_.end()) return false;
  const auto& measured = direct->second.measurement;
  return measured && path_cost(measured->rtt, measured->loss) > kFastestMargins.to_start.gain;
}

std::optional<Nanoseconds> PathComparator::lead_of(PathId path) const {
  const auto rtt_of = [&](PathId id) {
    const auto entry = paths_.find(id);
    const bool is_known = entry != paths_.end() && entry->second.measurement;
    return is_known ? std::optional(entry->second.measurement->rtt) : std::nullopt;
  };
  const auto rtt = rtt_of(path), current_rtt = rtt_of(current());
  return rtt && rtt < current_rtt ? std::optional(*current_rtt - *rtt) : std::nullopt;
}

std::vector<Measurement> PathComparator::measurements(Instant now) const {
  std::vector<Measurement> out;
  for (const auto& [path, entry] : paths_) {
    if (path == kSocket && default_ != kSocket && !is_bypassing()) continue;
    if (entry.measurement &&
        (detour_ || now - entry.measurement->at <= QualityEstimator::kLossWindow))
      out.push_back(*entry.measurement);
  }
  return out;
}

PinnedBy PathComparator::pinned_by(Instant now) const {
  const auto direct = paths_.find(kSocket);
  if (current() != kSocket || direct == paths_.end()) return PinnedBy::kNone;
  if (preference_ == Preference::kDirect) return PinnedBy::kSelf;
  const auto& measured = direct->second.measurement;
  if (!measured || now - measured->at > QualityEstimator::kLossWindow) return PinnedBy::kNone;
  if (remote_preference_ == Preference::kDirect) return PinnedBy::kPeer;
  if (is_leader_ || paths_.size() < 2) return PinnedBy::kNone;
  for (const auto& [path, entry] : paths_) {
    if (path != kSocket && entry.probed_at &&
        measured->at - *entry.probed_at <= 2 * kSurveyInterval)
      return PinnedBy::kNone;
  }
  return PinnedBy::kProbablyPeer;
}

}  // namespace ginnel::path
