#include "proto/pace/control.h"

#include <algorithm>
#include <cmath>

namespace ginnel::pace {
namespace {

constexpr std::size_t kWindowMin = 4 * 1500;
constexpr double kRateMin = 3000;  // bytes per second
constexpr double kDrainGain = 0.7;
constexpr double kCruiseGain = 0.99;
constexpr double kQueuedGain = 0.96;  // the best rate of ten rounds is a little too high
constexpr double kUpGain = 1.25;
constexpr Nanoseconds kSurplus = 8ms;
constexpr double kSurplusBytes = 1500;  // at a low rate kSurplus is less than a packet
// Two senders like us keep a short queue. The smallest probe goes on behind it: the slower sender
// gains more by its probes, and so their shares become even.
constexpr Nanoseconds kSmallProbeQueue = 20ms;
constexpr int kCruiseRounds = 6;
constexpr Nanoseconds kCruiseMin = 100ms;
// Receipts are 4 ms late, and threads of both ends sleep and wake.
constexpr Nanoseconds kSlack = 15ms;
constexpr int kRoundsUnfilled = 3;
// A path that was full so lately still has that rate. To double it anew would only fill its queue.
constexpr Nanoseconds kFilledHolds = 10min;
// With so much loss, chance decides whether more arrives in a probe.
constexpr double kLossHidesGrowth = 0.02;
constexpr double kNearCeiling = 0.9;
constexpr Nanoseconds kShortestHolds = 10s;
// Of what arrives in the shortest round trip: with so much under way a queue of our own is gone.
constexpr double kLevelPart = 0.9;
constexpr int kRoundsWithQueue = 2;
constexpr double kLossByChance = 0.025;  // two measurements of one link may differ by so much
// So much loss may come from a queue that we have never seen empty.
constexpr double kLossOfHiddenQueue = 0.15;
// So little of the known rate arrives behind a queue: the path has become slower.
constexpr double kFallen = 0.5;
constexpr int kFallsMax = 2;
// Others push us back by at most this factor before we notice them. A higher rate is an old one.
constexpr double kPushedBackMax = 4;
constexpr int kSameTripPart = 16;
// Without a queue, packets are under way for so much longer than the shortest round trip.
constexpr Nanoseconds kReceiptLate = 5ms;

}  // namespace

Control::Control(std::optional<Nanoseconds> round_trip)
    : gauge_(std::max<Nanoseconds>(round_trip.value_or(RoundTrip::kAssumed / 2), 1us)),
      surplus_(kSurplus),
      cruise_(kCruiseMin) {}

void Control::restart(Instant now) {
  *this = Control();
  phase_since_ = now;
}

void Control::take_over(Instant now, const Known& known) {
  if (known.is_full && known.rate > 0) {
    restart(now);
    set_rate(known.rate);
    gauge_.set_shortest(now, known.shortest_trip);
    filled_at_ = now;
    falls_ = kFallsMax;
    enter(now, Phase::kCruise);
  } else if (phase_ == Phase::kStartup && known.rate / 2 > bandwidth_) {
    set_rate(known.rate / 2);  // kStartup makes that a little more than the known rate
    startup_.assume_busy();
  }
}

void Control::handle(Instant now, const Sample& sample, std::size_t in_flight,
                     std::uint64_t delivered) {
  const Nanoseconds shortest = gauge_.shortest();
  if (sample.round_trip) gauge_.note(now, *sample.round_trip);
  // The path is far shorter all at once, so it is another one, and the old limit is not its own.
  if (gauge_.is_queue(shortest) && losses_.ceiling()) losses_ = {};
  probe_longest_ = std::max(probe_longest_, gauge_.smooth());
  if (sample.round_trip) pauses_.note(now, sample.longest_trip, *sample.round_trip);
  startup_.note(now, sample, delivered, gauge_, bandwidth_);
  note_rate(sample);
  stale_.note(now, round_rate_, bandwidth_);
  if (sample.is_round_start) start_round(now, sample, in_flight);
  watch_losses(now);
  if (crowd_ && !is_flooded(now)) share(now, sample, delivered);
  look_for_hidden_queue(now, sample);
  if (!losses_.is_running()) steer(now, sample, in_flight);
}

void Control::watch_losses(Instant now) {
  const std::optional<double> before = losses_.ceiling();
  losses_.look(now, gauge_.shortest(), gauge_.may_overflow() || is_flooded(now));
  const bool may_be_of_others = gauge_.has_queue() && !losses_.stays_steep(now);
  losses_.steer(now, bandwidth_, gauge_.shortest(), may_be_of_others || crowd_ || is_flooded(now));
  const std::optional<double> ceiling = losses_.ceiling();
  // What arrives must be near it, too. Else the ceiling and the rate raise each other for ever.
  const bool was_at_it = before && ceiling != before && bandwidth_ > *before * kNearCeiling &&
                         round_rate_ > *before * kFallen;
  if (ceiling && (bandwidth_ > *ceiling || was_at_it)) set_rate(*ceiling);
  if (losses_.is_running() && phase_ != Phase::kCruise) enter(now, Phase::kCruise);
}

// There was a queue all the time, so its drops may have counted for the link's. Added to the rate,
// they would keep it full.
void Control::forget_link_loss() {
  set_rate(bandwidth_ * (1 - losses_.link_loss()));
  losses_ = {};
}

void Control::note_rate(const Sample& sample) {
  if (sample.rate <= 0) return;
  losses_.note_arrived(sample.is_app_limited ? 0 : sample.rate);
  losses_.note_sent(sample.is_app_limited ? sample.rate / (1 - losses_.link_loss()) : bandwidth_);
  // What the link loses anyway has passed the bottleneck, too.
  double rate = sample.rate / (1 - std::min(sample.loss, losses_.link_loss()));
  round_rate_ = rate;
  if (crowd_) return;
  if (losses_.ceiling()) rate = std::min(rate, *losses_.ceiling());
  if (sample.is_app_limited && rate <= bandwidth_) return;
  rates_[round_] = std::max(rates_[round_], rate);
  bandwidth_ = *std::max_element(rates_.begin(), rates_.end());
}

void Control::start_round(Instant now, const Sample& sample, std::size_t in_flight) {
  const QueueGauge::Round round = gauge_.end_round(now);
  const bool had_queue = round.had_queue;
  const bool is_busy = !sample.is_app_limited ||
                       in_flight > std::max(product(gauge_.shortest()) / 2, Startup::kWindow);
  if (is_busy && round.mean && !is_flooded(now)) judge_queue(now, round);
  if (round.mean && !crowd_ && !is_flooded(now)) judge_trains(now, sample, round);
  end_startup(now, sample, had_queue, is_busy);
  startup_.note_round(now - phase_since_);
  // A connection that is not yet fast says nothing about the path. Paced by that, it stays slow.
  rounds_unfilled_ = !is_busy && (!had_queue || in_flight < kWindowMin) ? rounds_unfilled_ + 1 : 0;
  if (had_queue && !sample.is_app_limited) filled_at_ = now;
  const bool is_known = filled_at_ && now - *filled_at_ < kFilledHolds;
  if (rounds_unfilled_ >= kRoundsUnfilled && phase_ == Phase::kCruise && !is_known &&
      !losses_.ceiling() && losses_.lately() < LossCause::kLossSteep / 2) {
    start_up(now, Startup::kWindow);
  }
  // Else we send slower than the path allows, and the rates of before still hold.
  if (!sample.is_app_limited && !crowd_ && !losses_.is_running()) {
    round_ = (round_ + 1) % kRounds;
    rates_[round_] = 0;
    bandwidth_ = *std::max_element(rates_.begin(), rates_.end());
  }
  // A sender that pauses now and then may fill the path all the same. A few small packets do not:
  // they wait in the queue of others.
  const bool fills = !sample.is_app_limited ||
                     in_flight > std::max(product(gauge_.shortest() * 3 / 2 + kSlack), kWindowMin);
  if (phase_ == Phase::kStartup && fills && startup_.has_stopped_growing(bandwidth_))
    enter(now, Phase::kDrain);
}

// `is_busy`: much is under way, even if the sender pauses now and then.
void Control::end_startup(Instant now, const Sample& sample, bool had_queue, bool is_busy) {
  const bool keeps_losing = phase_ == Phase::kStartup &&
                            Startup::keeps_losing(now - phase_since_, losses_.lately(), bandwidth_);
  const bool is_full = is_busy && (startup_.is_near_expected(bandwidth_) || keeps_losing);
  if (is_full) filled_at_ = now;
  // Behind a short train a queue says nothing, unless it shows the rate.
  const bool has_filled = had_queue && (!sample.is_app_limited || startup_.has_trains());
  const bool is_steep = losses_.lately() > LossCause::kLossSteep;
  if (phase_ == Phase::kStartup && (has_filled || is_full || is_steep)) {
    if (is_steep && startup_.fails_again(now, bandwidth_, gauge_.shortest())) filled_at_ = now;
    // One long train has made the queue, before any round was full.
    if (had_queue && sample.is_app_limited && is_busy)
      set_rate(startup_.rate_of_trains(bandwidth_));
    falls_ = kFallsMax;       // this queue is our own,
    rounds_with_queue_ = -1;  // and the next round still meets it
    enter(now, Phase::kDrain);
  }
}

// A queue that our window does not explain: the path has become slower, or others fill it.
void Control::judge_queue(Instant now, const QueueGauge::Round& round) {
  // What a pause has held, for half of its length on average, was in no queue.
  const Nanoseconds trip = *round.mean - pauses_.length() / 2;
  const bool is_foreign = Crowd::is_foreign(trip, gauge_.queue_of(trip), bandwidth_);
  rounds_with_queue_ = is_foreign && phase_ != Phase::kStartup ? rounds_with_queue_ + 1 : 0;
  if (!is_foreign) falls_ = 0;
  const bool counts_losses = !crowd_ && losses_.link_loss() > kLossByChance;
  if (lasting_.note(now, counts_losses && gauge_.is_queue(trip))) forget_link_loss();
  if (!is_foreign || crowd_ || phase_ == Phase::kStartup || phase_ == Phase::kShort) return;
  // The round of the first cut was partly before the fall, so a second one follows.
  const bool is_second = falls_ == 1 && rounds_with_queue_ >= kRoundsWithQueue;
  // A queue that others keep overflowing has always the same length, too.
  const bool may_be_full = losses_.has_risen() && gauge_.queue_of(trip) < Renewal::kFarLonger;
  if (is_second && !may_be_full &&
      std::chrono::abs(trip - trip_at_fall_) < trip / kSameTripPart + gauge_.jitter()) {
    // Less than half is under way, and takes as long: the path has become longer, not slower.
    gauge_.set_shortest(now, round.shortest);
    losses_ = {};
    start_up(now, Startup::kWindow);
  } else if (is_second || (falls_ == 0 && round_rate_ < bandwidth_ * kFallen)) {
    set_rate(round_rate_);
    rounds_with_queue_ = 0;
    ++falls_;
    trip_at_fall_ = gauge_.last();
  } else if (rounds_with_queue_ >= kRoundsWithQueue) {
    enter(now, Phase::kCrowd);
    const double rate =
        std::clamp(bandwidth_ * Crowd::kFirstPart, round_rate_, kPushedBackMax * round_rate_);
    crowd_.emplace(now, rate, gauge_.last());
  }
}

void Control::judge_trains(Instant now, const Sample& sample, const QueueGauge::Round& round) {
  const StaleRate::Round seen{.loss = std::min(sample.loss, losses_.lately()),
                              .waited = *round.mean - round.shortest,
                              .jitter = gauge_.jitter()};
  if (!sample.is_app_limited || !losses_.has_risen() || !stale_.is_too_high(now, seen)) return;
  set_rate(bandwidth_ * std::max(1 - sample.loss, kFallen));
  filled_at_ = now;
  if (phase_ == Phase::kStartup) enter(now, Phase::kDrain);
}

void Control::share(Instant now, const Sample& sample, std::uint64_t delivered) {
  if (!sample.round_trip) return;
  if (overrun_.note(now, {*sample.round_trip, delivered, losses_.lately()}, crowd_->rate()))
    crowd_.emplace(now, crowd_->rate() * kFallen, *sample.round_trip);
  // No test runs in a crowd, so the link may have become far better than the last one found it.
  const double of_link = std::min(losses_.link_loss(), 2 * losses_.least() + kLossByChance);
  crowd_->handle(now, {.trip = *sample.round_trip,
                       .queue = gauge_.queue_of(*sample.round_trip),
                       .delivered = delivered,
                       .link_loss = of_link,
                       .is_app_limited = sample.is_app_limited});
  set_rate(crowd_->rate());
}

void Control::set_rate(double rate) {
  rates_.fill(rate);
  bandwidth_ = rate;
}

void Control::enter(Instant now, Phase phase) {
  crowd_.reset();
  overrun_ = {};
  phase_ = phase;
  phase_since_ = now;
}

// `window`: the least that it begins with, in bytes.
void Control::start_up(Instant now, std::size_t window) {
  enter(now, Phase::kStartup);
  startup_.begin(now, bandwidth_, window);
  surplus_ = kSurplus;
}

void Control::steer(Instant now, const Sample& sample, std::size_t in_flight) {
  const Nanoseconds lasted = now - phase_since_;
  switch (phase_) {
    case Phase::kStartup: return;
    case Phase::kDrain:
      if (in_flight <= product(gauge_.shortest() + kReceiptLate + gauge_.jitter()) ||
          lasted > 3 * gauge_.shortest() + kReceiptLate) {
        cruise_ = std::max(kCruiseRounds * gauge_.shortest(), kCruiseMin);
        enter(now, Phase::kCruise);
      }
      return;
    case Phase::kCruise: return cruise(now, sample);
    case Phase::kCrowd:
      if (crowd_->is_over() || (crowd_->doubts_queue() &&
                                (gauge_.is_stale(now, kShortestHolds) || gauge_.is_level(now)))) {
        cruise_ = 0ns;
        enter(now, Phase::kCruise);
      }
      return;
    case Phase::kUp:
      if (lasted * (kUpGain - 1) >= surplus() ||
          (surplus_ > kSurplus ? gauge_.has_queue() : gauge_.queue() > kSmallProbeQueue)) {
        enter(now, Phase::kDrain);
      }
      return;
    case Phase::kShort:
      if (renewal_.is_over(now)) end_short(now);
      return;
  }
}

// Senders that begin behind a full queue take it for a longer path, and its drops for a bad link.
// Then they keep it full. If one of them slows down, nothing changes. So all senders of this host
// do it at the same moment of its clock.
void Control::look_for_hidden_queue(Instant now, const Sample& sample) {
  if (sample.rate <= 0 || !renewal_.is_common_moment(now, gauge_.shortest())) return;
  if (sample.is_app_limited || gauge_.has_queue() || crowd_) return;
  if (losses_.lately() < kLossOfHiddenQueue || losses_.link_loss() < kLossByChance) return;
  losses_.watch(now);
  begin_short(now, sample.rate / 2);
}

void Control::begin_short(Instant now, double rate) {
  renewal_.begin(now, gauge_, rate);
  enter(now, Phase::kShort);
}

void Control::end_short(Instant now) {
  const Renewal::Found found = renewal_.end(now, gauge_);
  if (found == Renewal::Found::kShorter) forget_link_loss();
  rounds_with_queue_ = 0;
  // The window was far too small for so long a path, and so is the rate that it has allowed.
  if (found == Renewal::Found::kFarLonger) return start_up(now, Startup::kWindow);
  enter(now, Phase::kCruise);
}

void Control::cruise(Instant now, const Sample& sample) {
  const Nanoseconds lasted = now - phase_since_;
  const bool is_level = gauge_.is_level(now);
  if (is_level || gauge_.is_stale(now, kShortestHolds)) {
    begin_short(now, is_level ? std::min(round_rate_, bandwidth_) * kLevelPart : bandwidth_ / 2);
  } else if (lasted >= cruise_ && !sample.is_app_limited) {
    rate_before_up_ = bandwidth_;
    probe_longest_ = 0ns;
    probe_before_ = std::clamp(gauge_.smooth() - gauge_.shortest(), 0ns, kSurplus);
    enter(now, Phase::kUp);
  } else if (rate_before_up_ > 0 && lasted >= gauge_.shortest() + kSlack && lasted < cruise_) {
    // The packets of the last kUp have arrived. More of them came through, or they met no queue.
    // Of a handful of packets, neither those that arrive nor those that are lost say anything.
    const bool is_handful = product(gauge_.shortest()) < Startup::kWindow / 4;
    const bool is_hidden = is_handful || losses_.link_loss() > kLossHidesGrowth;
    // A queue of two or three packets looks like jitter. Each search would flood it anew.
    const bool is_blind = is_handful && startup_.was_in_vain(now, bandwidth_);
    const bool met_none = !is_blind &&
                          gauge_.queue_of(probe_longest_ - probe_before_) < kSurplus / 4 &&
                          !losses_.was_our_doing() && (bandwidth_ > rate_before_up_ || is_hidden);
    const bool grew =
        (bandwidth_ > rate_before_up_ * 1.03 || met_none) && (is_handful || !losses_.has_risen());
    // The path carries far more than it did, and a quarter more each time would take too long.
    const bool is_far_below = surplus_ > 2 * kSurplus || is_handful;
    surplus_ = grew ? std::min(surplus_ * 2, std::max(gauge_.shortest(), kSurplus)) : kSurplus;
    rate_before_up_ = 0;
    if (grew) cruise_ = 0ns;
    if (!grew && gauge_.queue_of(probe_longest_) > kSurplus / 4) startup_.note_full(bandwidth_);
    if (grew && met_none && is_far_below && !losses_.ceiling()) start_up(now, kWindowMin);
  }
}

Nanoseconds Control::surplus() const {
  const std::chrono::duration<double> packet(kSurplusBytes / std::max(bandwidth_, kRateMin));
  return std::max(surplus_, std::chrono::duration_cast<Nanoseconds>(packet)) + gauge_.jitter() / 2;
}

double Control::wanted_rate() const {
  switch (phase_) {
    case Phase::kStartup: return startup_.pacing_rate(bandwidth_, gauge_.shortest());
    case Phase::kDrain: return bandwidth_ * kDrainGain;
    case Phase::kUp: return bandwidth_ * kUpGain;
    case Phase::kCrowd: return bandwidth_;
    case Phase::kCruise:
    case Phase::kShort: break;
  }
  const bool is_queued = gauge_.queue() > kSurplus;
  return (is_queued ? kQueuedGain : kCruiseGain) * losses_.gain() * bandwidth_;
}

std::size_t Control::product(Nanoseconds trip) const {
  return static_cast<std::size_t>(bandwidth_ * seconds(trip));
}

double Control::pacing_rate() const {
  double rate = wanted_rate();
  if (losses_.ceiling()) rate = std::min(rate, *losses_.ceiling());
  return std::max(rate, kRateMin);
}

std::size_t Control::window() const {
  std::size_t out = product(gauge_.shortest() + kSlack + gauge_.jitter() + pauses_.length());
  if (phase_ == Phase::kStartup) out = startup_.window(out);
  if (phase_ == Phase::kUp) out += product(surplus());
  if (phase_ == Phase::kShort) out = renewal_.window();
  if (crowd_) out = crowd_->window();
  return std::max(out, kWindowMin);
}

}  // namespace ginnel::pace
