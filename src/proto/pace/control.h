// How fast a path may be used, and how much may be under way: the model of BBR
// (draft-cardwell-iccrg-bbr-congestion-control): the largest rate at which packets arrived lately,
// and the shortest round trip. A loss alone changes nothing; a queue, or loss that grows with our
// rate, does.
//
//   kStartup   doubles the rate, until it grows no more or a queue stands (startup.h)
//   kDrain     slower, until our queue is gone
//   kCruise    the rate of the path
//   kUp        a little more, now and then
//   kShort     less under way, when the path may be longer or shorter than we think (renewal.h)
//   kCrowd     others fill the queue (crowd.h)
//
// Differences from BBR: what the link loses at any rate is added to the rate that arrived, since it
// has passed the bottleneck, too; a probe for more puts at most 8 ms into the queue, and is
// repeated at once while it finds more; rates that lose more than lower ones do (LossCause) are
// left alone.
//
// Pure; never allocates.
#pragma once
#include <array>

#include "base/instant.h"
#include "proto/pace/crowd.h"
#include "proto/pace/figures.h"
#include "proto/pace/flight.h"
#include "proto/pace/lasting_queue.h"
#include "proto/pace/loss_cause.h"
#include "proto/pace/overrun.h"
#include "proto/pace/pauses.h"
#include "proto/pace/queue_gauge.h"
#include "proto/pace/renewal.h"
#include "proto/pace/stale_rate.h"
#include "proto/pace/startup.h"

namespace ginnel::pace {

class Control {
 public:
  explicit Control(std::optional<Nanoseconds> round_trip = std::nullopt);

  // After each receipt. `in_flight`: bytes under way now; `delivered`: that have arrived so far.
  void handle(Instant now, const Sample& sample, std::size_t in_flight, std::uint64_t delivered);
  // Another path: nothing is known about it.
  void restart(Instant now);
  // Goes on where another sender was. If that has not filled the path, a rate known here stays.
  void take_over(Instant now, const Known& known);

  void excuse_losses(Instant until) { flooded_until_ = until; }
  bool is_flooded(Instant now) const { return now < flooded_until_ + 2 * gauge_.shortest(); }

  LossCause& losses() { return losses_; }
  // One speed is kept now, so that losses can be compared.
  bool is_steady() const { return phase_ == Phase::kCruise; }
  // One stands on the path: what is lost now may have been dropped there.
  bool has_queue() const { return gauge_.has_queue(); }
  // Others fill the queue.
  bool is_crowded() const { return phase_ == Phase::kCrowd; }
  bool has_pauses() const { return pauses_.length() > 0ns; }

  // As Crowd's.
  Nanoseconds take_gap() { return crowd_ ? crowd_->take_gap() : 0ns; }
  double pacing_rate() const;  // bytes per second, above 0
  std::size_t window() const;  // bytes
  // That the path carries, bytes per second; 0: not known.
  double rate() const { return bandwidth_; }
  Nanoseconds shortest_trip() const { return gauge_.shortest(); }

 private:
  enum class Phase : std::uint8_t { kStartup, kDrain, kCruise, kUp, kShort, kCrowd };
  static constexpr std::size_t kRounds = 10;  // the largest rate of so many counts

  void note_rate(const Sample& sample);
  void start_round(Instant now, const Sample& sample, std::size_t in_flight);
  void end_startup(Instant now, const Sample& sample, bool had_queue, bool is_busy);
  void judge_queue(Instant now, const QueueGauge::Round& round);
  void judge_trains(Instant now, const Sample& sample, const QueueGauge::Round& round);
  void share(Instant now, const Sample& sample, std::uint64_t delivered);
  void set_rate(double rate);
  void cruise(Instant now, const Sample& sample);
  void steer(Instant now, const Sample& sample, std::size_t in_flight);
  void look_for_hidden_queue(Instant now, const Sample& sample);
  void begin_short(Instant now, double rate);
  void end_short(Instant now);
  void enter(Instant now, Phase phase);
  void start_up(Instant now, std::size_t window);
  Nanoseconds surplus() const;
  double wanted_rate() const;
  void watch_losses(Instant now);
  void forget_link_loss();
  std::size_t product(Nanoseconds trip) const;

  QueueGauge gauge_;
  LossCause losses_;
  Pauses pauses_;
  Startup startup_;
  Renewal renewal_;
  std::optional<Crowd> crowd_;  // in kCrowd
  Overrun overrun_;             // of the crowd's rate
  Phase phase_ = Phase::kStartup;
  Instant phase_since_{};
  Instant flooded_until_ = Instant{} - 1h;

  std::array<double, kRounds> rates_{};  // the largest of each round
  std::size_t round_ = 0;
  double bandwidth_ = 0;
  StaleRate stale_;
  LastingQueue lasting_;

  int rounds_unfilled_ = 0;           // the sender had too little to send, and there was no queue
  std::optional<Instant> filled_at_;  // the path was full then, so its rate is known
  int rounds_with_queue_ = 0;         // of others
  Nanoseconds trip_at_fall_{0};
  int falls_ = 0;                 // how often the rate was cut for this queue
  double round_rate_ = 0;         // the last sample
  Nanoseconds probe_longest_{0};  // round trip, since the last kUp began
  Nanoseconds probe_before_{0};   // by how much it was above the shortest one even before that

  double rate_before_up_ = 0;
  Nanoseconds surplus_;  // how much the next kUp may add to the queue
  Nanoseconds cruise_;   // until the next kUp
};

}  // namespace ginnel::pace
