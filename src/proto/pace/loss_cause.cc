#include "proto/pace/loss_cause.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace ginnel::pace {
namespace {

constexpr double kLately = 150;        // packets
constexpr std::uint32_t kBatch = 400;  // packets
constexpr double kLossHarmless = 0.015;
// More than lower rates lose, and more than chance explains.
constexpr double kExcess = 0.005;
constexpr double kSigmas = 1.5;
constexpr double kSigmasOnBadLink = 2.7;
constexpr double kSigmasSuspect = 0.7;
constexpr double kStep = 0.03;
constexpr double kLowerGain = 0.6;
constexpr double kLowerGainMin = 0.05;
constexpr double kUsedFully = 0.8;
constexpr double kUsedMin = 0.5;  // a flow that is far thinner than its path is never held back
constexpr double kBelowArrived = 0.9;
constexpr Nanoseconds kFadeMax = 1s;
constexpr double kLossMost = 0.5;
constexpr std::uint32_t kOutageBursts = 8;  // a policer lets packets through all the time
constexpr Nanoseconds kTestAgain = 10s;
constexpr Nanoseconds kTestSoon = 500ms;
// That leave it open, one after the other. After a few, only a strong suspicion is worth more.
constexpr int kTestsFew = 3;
constexpr int kTestsMax = 8;
// A new ceiling may come from chance. One that is found again holds twice as long each time.
constexpr Nanoseconds kCeilingHolds = 4s;
constexpr Nanoseconds kCeilingHoldsMax = 8s;
constexpr double kSameLimit = 0.1;
constexpr double kLift = 0.08;  // the first step; each further one is twice as large
constexpr Nanoseconds kLiftEach = 1500ms;
constexpr int kLiftsMax = 3;
constexpr std::uint32_t kLiftLosses = 3;
constexpr int kRefutedMax = 3;  // each time the next test comes twice as late
constexpr std::uint32_t kBatchMin = 100;
constexpr std::uint32_t kLowerMin = 20;  // a very slow path carries no more during a test
// So much more than the last test found: the next one does not wait.
constexpr double kRisenTimes = 1.5;
constexpr double kRisenBy = 0.02;
constexpr double kTestCovers = 1.25;  // times the rate at which it was made
// On a slope: the loss that we aim at, and the one that needs another test.
constexpr double kSlopeLoss = 0.018;
constexpr double kSlopeLossMax = 0.04;
constexpr double kSlopeLossMin = 0.002;  // at the lower rate; with less there is a sharp limit
constexpr double kSlopeGain = 4;  // the change of the ceiling, for each share of loss off the aim
constexpr double kSlopeSteepest = 0.15;  // more loss below a ceiling: a policer has been lowered
constexpr double kSlopeFloor = 0.8;
constexpr double kSlopeGone = 1.5;  // times that floor
constexpr std::uint32_t kSlopePackets = 2000;
constexpr Nanoseconds kSlopeHolds = 16s;
constexpr std::uint32_t kSlopeHoldsTimes = 4;  // if many packets have shown it
constexpr Nanoseconds kTestMax = 3s;           // a thin flow sends no batch in that time

bool is_far_above(double loss, double known) { return loss > known * kRisenTimes + kRisenBy; }
double slope_step(double loss) { return kSlopeGain * (kSlopeLoss - loss); }

}  // namespace

// Most is lost, and in a row: the path was silent for a while, whatever we sent.
bool LossCause::Tally::is_outage() const { return share() > kLossMost && bursts < kOutageBursts; }

std::uint8_t LossCause::mark(bool is_steady) {
  if (!is_steady || stage_ == Stage::kWait) return 0;
  ++(stage_ == Stage::kLower ? lower_ : usual_).sent;
  return mark_;
}

void LossCause::note(std::uint8_t mark, bool is_lost, bool follows_lost) {
  lately_ += ((is_lost ? 1. : 0.) - lately_) / kLately;
  least_.note(is_lost);
  if (mark == 0) return;
  const bool is_usual = mark == usual_mark_;
  if (!is_usual && (stage_ == Stage::kWatch || mark != mark_)) return;
  Tally& tally = is_usual ? usual_ : lower_;
  ++tally.packets;
  tally.lost += is_lost;
  tally.bursts += is_lost && !follows_lost;
}

void LossCause::look(Instant now, Nanoseconds round_trip, bool may_overflow) {
  least_.look(now, round_trip, may_overflow);
  const bool was_silent = now - std::exchange(looked_at_, now) > kFadeMax + round_trip;
  if (lately_ < kLossSteep || was_silent) mild_at_ = now;
}

bool LossCause::stays_steep(Instant now) const { return now - mild_at_ > kFadeMax; }

void LossCause::watch(Instant now) {
  since_ = now;
  stage_ = Stage::kWatch;
  mark_ = usual_mark_ = static_cast<std::uint8_t>(mark_ % 255 + 1);
  usual_ = lower_ = {};
  sent_ = {};
}

double LossCause::link_loss() const {
  if (is_confirmed_ && !is_slope_) return link_loss_;
  return std::min(std::max(link_loss_, least_.share()), kLinkLossMax);
}

bool LossCause::has_risen() const { return is_far_above(lately_, std::max(tested_, link_loss())); }

void LossCause::steer(Instant now, double rate, Nanoseconds round_trip, bool may_be_of_others) {
  if (ceiling_ && !is_running() && now >= ceiling_until_) lift(now);
  if (may_be_of_others) return watch(now);
  if (lift_has_failed(rate)) return step_back(now);
  const Nanoseconds lasted = now - since_;
  if (stage_ == Stage::kWatch) {
    const bool is_full = usual_.packets >= (lasted > kTestMax ? kBatchMin : kBatch);
    if (is_full && lasted >= 2 * round_trip) end_batch(now, rate);
  } else if (stage_ == Stage::kLower) {
    const bool is_full = lower_.sent >= kBatch && lasted >= 2 * round_trip;
    if (is_full || lasted > std::max(kTestMax, 4 * round_trip)) stage_ = Stage::kWait;
  } else if (lower_.packets >= lower_.sent || lasted > kTestMax + 8 * round_trip) {
    judge(now);
    watch(now);
  }
}

// The limit may be gone. If it is not, small steps find it again with little loss.
void LossCause::lift(Instant now) {
  is_slope_ = false;
  if (lifts_ == 0) limit_ = *ceiling_;
  below_lift_ = *ceiling_;
  *ceiling_ *= 1 + kLift * (1 << lifts_);
  ceiling_until_ = now + kLiftEach;
  if (++lifts_ <= kLiftsMax) return;
  ceiling_.reset();
  is_confirmed_ = false;
}

// Where lower rates lose next to nothing, a few losses are enough to know.
bool LossCause::lift_has_failed(double rate) const {
  if (rate < limit_ * (1 - kStep)) return false;  // we have made no use of it
  return ceiling_ && lifts_ > 0 && !is_running() && link_loss_ < kExcess &&
         usual_.bursts >= kLiftLosses && is_far_above(lately_, link_loss_);
}

// The step before may have been a little too high already: a policer forgives that for a while.
void LossCause::step_back(Instant now) {
  hold(now, std::max(limit_, below_lift_ * (1 - kStep)));
  watch(now);
}

void LossCause::hold(Instant now, double ceiling) {
  ceiling_ = ceiling;
  lifts_ = 0;
  const bool is_same = std::abs(ceiling - limit_) < limit_ * kSameLimit;
  holds_ = is_same ? std::min(2 * holds_, kCeilingHoldsMax) : kCeilingHolds;
  ceiling_until_ = now + holds_;
}

void LossCause::end_batch(Instant now, double rate) {
  if (rate <= 0 || follow_slope(now, rate)) return watch(now);
  // At the same rate one bad batch may be chance.
  const double share =
      rate > rate_ * kTestCovers ? usual_.share() : std::min(usual_.share(), least_.share());
  // The path has become far slower, or both rates of the last test were too high for it.
  if (rate < rate_ * kLowerGain) refuted_ = 0, next_test_ = now;
  const bool is_tested = now < next_test_;
  if (usual_.share() < kLossHarmless || (is_tested && !is_far_above(share, tested_))) {
    // Between two tests the link's own loss is as it was found, or less.
    recent_ += (usual_.share() - recent_) / 8;
    link_loss_ = std::min(tested_, recent_);
    return watch(now);
  }
  stage_ = Stage::kLower;
  mark_ = static_cast<std::uint8_t>(mark_ % 255 + 1);
  // Where much is lost, a little slower would still be too fast.
  const bool is_steep = (usual_.share() > kLossMost || stays_steep(now)) && !usual_.is_outage();
  const double arrives = std::min(1 - usual_.share(), arrived_ > 0 ? arrived_ / rate : 1);
  lower_gain_ =
      is_steep ? std::clamp(arrives * kBelowArrived, kLowerGainMin, kLowerGain) : kLowerGain;
  // A sender that its own window holds back would be no slower at a part of our rate.
  const double used = sent_.mean_or(rate) / rate;
  used_ = is_steep || used > kUsedFully ? 1 : std::max(used, kUsedMin);
  rate_ = rate;
  arrived_before_ = arrived_;
  since_ = now;
}

// False: there is no slope, or it does not explain the loss.
bool LossCause::follow_slope(Instant now, double rate) {
  // An old slope needs another test, but a harmless loss begins none.
  if (!is_slope_ || (now >= slope_until_ && usual_.share() >= kLossHarmless)) return false;
  if (usual_.share() > kSlopeLossMax || *ceiling_ < slope_floor_) return false;
  if (rate < *ceiling_ * kSlopeFloor) return true;  // something else is the limit
  const double step = slope_step(usual_.share());
  if (step > 0 && sent_.mean_or(rate) < *ceiling_ * kUsedMin) return true;  // it was not tried
  // Well above where it was found, next to nothing is lost: the slope may be gone.
  const bool is_gone = usual_.share() < kExcess && *ceiling_ > slope_floor_ * kSlopeGone &&
                       sent_.mean_or(rate) > *ceiling_ * kUsedFully;
  *ceiling_ *= 1 + step;
  ceiling_until_ = is_gone ? now : now + kSlopeHolds;
  return true;
}

bool LossCause::Evidence::shows(double sigmas) const {
  const double lost = usual.lost + lower.lost;
  const double mean = lost / (usual.packets + lower.packets);
  // Losses in bursts say less than as many single ones.
  const double burst = std::max(lost / std::max(1u, usual.bursts + lower.bursts), 1.);
  const double chance =
      std::sqrt(mean * (1 - mean) * (1. / usual.packets + 1. / lower.packets) * (2 * burst - 1));
  return usual.share() - lower.share() > kExcess + sigmas * chance;
}

void LossCause::judge(Instant now) {
  if (lower_.packets < kLowerMin || usual_.is_outage()) return;
  if (lower_.share() > kLossMost && usual_.share() < kLossMost) return;  // it has changed meanwhile
  Evidence all = std::exchange(evidence_, {});
  all.usual.add(usual_);
  all.lower.add(lower_);
  // A policer loses nothing at the lower rate. Where both lose, chance explains more.
  const bool is_clean = all.lower.lost == 0 || (ceiling_ && all.lower.share() < kLossHarmless);
  // For a slope that was found before, kExcess among so many packets is enough.
  const bool stays = is_slope_ && is_clean && all.lower.packets >= kSlopePackets && all.shows(0);
  if (!stays && !all.shows(is_clean ? kSigmas : kSigmasOnBadLink)) {
    link_loss_ = tested_ = recent_ = std::min((usual_.share() + lower_.share()) / 2, kLinkLossMax);
    next_test_ = now + kTestSoon;
    ++all.tests;
    // Near its aim a slope is too flat for one test.
    const bool is_suspect = all.shows(kSigmasSuspect) || (is_slope_ && tested_ < kSlopeLoss);
    if (all.tests < kTestsFew ? is_suspect : all.tests < kTestsMax && all.shows(kSigmas)) {
      evidence_ = all;
      return;
    }
    next_test_ = now + kTestAgain * (1 << refuted_);
    refuted_ = std::min(refuted_ + 1, kRefutedMax);
    is_confirmed_ = false;
    if (std::exchange(is_slope_, false)) ceiling_.reset();
    return;
  }
  link_loss_ = tested_ = recent_ = std::min(all.lower.share(), kLinkLossMax);
  set_ceiling(now, all.usual.share(), all.lower.share());
  // Else a link that always loses about what we aim at would keep a slope that chance has shown.
  const std::uint32_t batches = (all.usual.packets + all.lower.packets) / (2 * kBatch);
  slope_until_ = now + kSlopeHolds * std::clamp(batches, 1u, kSlopeHoldsTimes);
  refuted_ = 0;
  is_confirmed_ = true;
  next_test_ = now + kTestSoon;
}

// `usual` and `lower`: the shares that were lost; the first one is larger.
void LossCause::set_ceiling(Instant now, double usual, double lower) {
  // What arrived is what the path carries.
  const double arrived = std::clamp(arrived_before_ / rate_, 1 - usual, 1.);
  double part = arrived / (1 - lower) * (1 - kStep);
  const bool is_again = ceiling_ && lifts_ == 0;
  // A slow sender cannot tell a slope from chance, and would need minutes to get off it again.
  is_slope_ = lower_.packets >= kBatch && lower > kSlopeLossMin && usual < kSlopeSteepest &&
              (is_again || lower < kSlopeLoss);
  if (is_slope_ && is_again) {
    part = 1 + slope_step(usual);
  } else if (lower > kSlopeLossMin && !is_again) {
    // A sender that pauses loses as if it sent between its mean rate and that of its bursts.
    part *= std::sqrt(used_);
  }
  hold(now, rate_ * part);
  slope_floor_ = *ceiling_ * kSlopeFloor;
}

}  // namespace ginnel::pace
