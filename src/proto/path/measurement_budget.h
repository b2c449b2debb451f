// What a node may spend on measuring its paths: a share of its users' traffic, and a small floor.
//
// Routine probes are paced like RTCP reports (RFC 3550 section 6.2): their intervals stretch until
// they fit a share of the session's traffic. Trials and investigations come in bursts, so they draw
// on a leaky bucket that all sessions share. Probes of a path that seems dead are never refused.
//
//   MeasurementShare share(&budget);  // one per session
//   share.record_traffic(now, bytes);
//   next_probe = last_probe + stretched(500ms, share.stretch(now));
//
// Rates are in bytes per second, in both directions together. Not thread-safe. Never allocates.
#pragma once
#include <cstdint>

#include "base/instant.h"

namespace ginnel::path {

inline Nanoseconds stretched(Nanoseconds interval, double factor) {
  return std::chrono::duration_cast<Nanoseconds>(interval * factor);
}

// An exponentially weighted rate over the last few seconds.
class RecentRate {
 public:
  void add(Instant now, double bytes);
  double value() const { return value_; }  // at the last add()
  Instant updated_at() const { return updated_at_; }

 private:
  double value_ = 0;
  Instant updated_at_;
};

class MeasurementBudget {
 public:
  // `previous` is the time at which the same session last reported traffic.
  void record_traffic(Instant now, Instant previous, double bytes);
  void spend(double bytes);
  // A burst that has started may overdraw the bucket, which delays the next one.
  bool allows_burst() const { return usage() < 1; }
  double usage() const;                            // the part of the bucket that is spent
  double peak_rate() const { return peak_rate_; }  // of the last few minutes
  double traffic_rate() const { return rate_.value(); }
  // Returns by how much to slow down probes that would cost `probe_rate`. At least 1.
  double stretch(double probe_rate, double traffic_rate) const;

 private:
  double capacity() const;

  RecentRate rate_;
  double peak_rate_ = 0, spent_ = 0;
  Instant peak_at_, period_start_;
  int sessions_ = 0, previous_sessions_ = 0;  // with traffic in this period and the last
};

// One session's part of the budget.
class MeasurementShare {
 public:
  // `budget` outlives this object. Without one, nothing is limited.
  explicit MeasurementShare(MeasurementBudget* budget) : budget_(budget) {}

  void record_traffic(Instant now, double bytes);
  // Lets routine probes run at their full rate for a while, if the budget allows it.
  void investigate(Instant now, Nanoseconds duration);
  bool is_investigating(Instant now) const { return now < investigating_until_; }
  void record_probe(Instant now, double bytes);
  bool try_spend(double bytes);

  double stretch(Instant now) const;
  double mtu_stretch() const;
  // Whether fast failure detection would cost about as much as the traffic itself.
  bool is_sparse(Instant now) const;
  // Whether the session carries only a small part of the node's traffic.
  bool is_minor(Instant now) const;
  bool allows_trial() const { return !budget_ || budget_->allows_burst(); }
  // Whether the node's total rate is far below its recent peak, given this session's current rate.
  bool has_node_collapsed(double current_rate) const;

 private:
  MeasurementBudget* budget_;
  RecentRate rate_;
  Instant investigating_until_;
};

bool is_sparse_rate(double rate);

}  // namespace ginnel::path
