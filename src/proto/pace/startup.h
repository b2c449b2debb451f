// The search for the rate of a path, Control's kStartup: how fast it sends, and how it sees that
// the path is full. Rates are in bytes per second; `rate` is the largest that has arrived lately.
//
// Pure; never allocates.
#pragma once
#include "proto/pace/flight.h"
#include "proto/pace/queue_gauge.h"
#include "proto/pace/train_rate.h"

namespace ginnel::pace {

class Startup {
 public:
  static constexpr std::size_t kWindow = 32 * 1500;  // RFC 6928 allows 10 packets, but we are paced

  // Another search. `window`: the least that it has, in bytes.
  void begin(Instant now, double rate, std::size_t window);
  // One has begun a moment ago, and found no higher rate.
  bool was_in_vain(Instant now, double rate) const;
  // The sender has much to send, though no receipt has shown that yet.
  void assume_busy() { is_app_limited_ = false; }

  // Between two searches, too. After each receipt; `delivered`: bytes that have arrived so far.
  void note(Instant now, const Sample& sample, std::uint64_t delivered, const QueueGauge& gauge,
            double rate);
  // After each round. `lasted`: the search, so far.
  void note_round(Nanoseconds lasted);
  // A queue has begun at this rate. The next search expects the highest of them.
  void note_full(double rate) { top_rate_ = std::max(top_rate_, rate); }

  // Once for each round in which the sender had enough to send.
  bool has_stopped_growing(double rate);
  bool is_near_expected(double rate) const;
  // `loss`: the share of the last packets.
  static bool keeps_losing(Nanoseconds lasted, double loss, double rate);
  // Call it when steep loss ends the search. True: another search would only lose as much.
  bool fails_again(Instant now, double rate, Nanoseconds shortest_trip);
  bool has_trains() const { return trains_.rate() > 0; }
  // What the trains say that the path carries; at least `rate`.
  double rate_of_trains(double rate) const;

  double pacing_rate(double rate, Nanoseconds shortest_trip) const;
  // `usual`: the bytes that may be under way at a steady rate.
  std::size_t window(std::size_t usual) const { return std::max(window_, 3 * usual); }

 private:
  double expected_rate() const;

  TrainRate trains_;
  Instant begun_at_{};
  double begun_with_ = 0;  // the rate
  double top_rate_ = 0;
  std::optional<Instant> failed_at_;
  bool is_late_ = false;
  bool is_app_limited_ = true;
  double grown_to_ = 0;  // the rate, when it last grew much
  int rounds_since_ = 0;
  std::size_t window_ = kWindow;
};

}  // namespace ginnel::pace
