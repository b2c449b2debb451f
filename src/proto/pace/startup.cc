#include "proto/pace/startup.h"

#include <utility>

namespace ginnel::pace {
namespace {

constexpr double kStartupGain = 2.77;  // BBR: 4 ln 2, the least that doubles the rate each round
constexpr double kGrowth = 1.25;       // less in kFullRounds: the path is full
constexpr int kFullRounds = 3;
// Connections in the session begin with short trains of packets. Spread over a round trip they
// would take the path for full (HyStart, RFC 9406), and grow slowly from then on.
constexpr double kTrainGain = 10;
// Then its trains go slower: a policer with room for few packets loses the rest of a fast train.
constexpr Nanoseconds kTrainsMax = 4s;
constexpr double kLateTrainGain = 4;
constexpr double kNearTrains = 0.85;
constexpr double kLossOfTrains = 0.04;
constexpr double kRateOfWindows = 4e6;  // below this, a window of some megabytes is no limit
constexpr double kTrainMargin = 1.1;
constexpr Nanoseconds kTrainQueue = 4ms;
constexpr int kTrainNoise = 6;
constexpr Nanoseconds kFailsAgain = 6s;
constexpr Nanoseconds kVainFor = 3s;

}  // namespace

void Startup::begin(Instant now, double rate, std::size_t window) {
  begun_at_ = now;
  begun_with_ = rate;
  window_ = window;
  grown_to_ = 0;
  rounds_since_ = 0;
  trains_ = {};
  if (rate > top_rate_ * kTrainMargin) top_rate_ = 0;  // the path has become faster
}

bool Startup::was_in_vain(Instant now, double rate) const {
  return now - begun_at_ < kVainFor && rate < begun_with_ * kGrowth;
}

void Startup::note(Instant now, const Sample& sample, std::uint64_t delivered,
                   const QueueGauge& gauge, double rate) {
  is_app_limited_ = sample.is_app_limited;
  trains_.note(now, delivered,
               sample.round_trip > gauge.shortest() + kTrainQueue + kTrainNoise * gauge.noise());
  // With much noise their spacing is chance. One that is slower than a whole round has met a host
  // that stood still.
  if (gauge.noise() > QueueGauge::kHostNoise * 5 / 4 || (has_trains() && trains_.rate() < rate / 2))
    trains_ = {};
}

void Startup::note_round(Nanoseconds lasted) { is_late_ = lasted > kTrainsMax; }

bool Startup::has_stopped_growing(double rate) {
  if (rate < grown_to_ * kGrowth) return ++rounds_since_ >= kFullRounds;
  grown_to_ = rate;
  rounds_since_ = 0;
  return false;
}

// Where the path will be full; 0: not known.
double Startup::expected_rate() const { return has_trains() ? trains_.rate() : top_rate_; }

bool Startup::is_near_expected(double rate) const {
  return expected_rate() > 0 && rate > expected_rate() * kNearTrains;
}

// A sender whose own window is the limit sends trains for ever, and they may be what is lost.
bool Startup::keeps_losing(Nanoseconds lasted, double loss, double rate) {
  return lasted > kTrainsMax && loss > kLossOfTrains && rate > kRateOfWindows;
}

// One failure may be a link that fades. And a few packets are no train that a policer would cut.
bool Startup::fails_again(Instant now, double rate, Nanoseconds shortest_trip) {
  const auto before = std::exchange(failed_at_, now);
  return before && now - *before < kFailsAgain && rate * seconds(shortest_trip) > kWindow;
}

double Startup::rate_of_trains(double rate) const {
  return std::clamp(trains_.rate() / kTrainMargin, rate, kLateTrainGain * rate);
}

double Startup::pacing_rate(double rate, Nanoseconds shortest_trip) const {
  const double least =
      std::max(rate, static_cast<double>(window_) / seconds(shortest_trip) / kStartupGain);
  const double train_gain = is_late_ ? kLateTrainGain : kTrainGain;
  const double most = least * (is_app_limited_ ? train_gain : kStartupGain);
  return expected_rate() > 0 ? std::clamp(expected_rate() * kTrainMargin, least, most) : most;
}

}  // namespace ginnel::pace
