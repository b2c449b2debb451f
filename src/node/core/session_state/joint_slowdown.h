// Tests whether the sessions of one node cause each other's loss. At a policer or an AQM, a session
// that slows down alone keeps losing packets, because the others keep the bottleneck overloaded. It
// would take that loss for random. They therefore slow down at the same time: random loss stays,
// and loss that disappears was congestion.
//
//   slowdown.nominate(now, session, rtt);             // while it has bulk traffic and loss
//   slowdown.start_if_due(now);
//   if (slowdown.is_joinable(now)) ... send slowly until slowdown.end() ...
//   if (slowdown.covers(from, to)) slowdown.add(share, losses);
//   if (now > slowdown.end() && slowdown.has_loss_vanished()) ...
//
// It takes two sessions, so a lone one never slows down. Not thread-safe. Never allocates.
#pragma once
#include <cstddef>
#include <cstdint>

#include "base/instant.h"

namespace ginnel::node {

class JointSlowdown {
 public:
  // In packets, while sending slowly.
  struct Losses {
    double packets = 0;
    double lost = 0;
    double expected = 0;  // at the loss rate from before the slowdown

    void add(const Losses& other, double weight = 1) {
      packets += weight * other.packets;
      lost += weight * other.lost;
      expected += weight * other.expected;
    }
  };
  // One session's part in a slowdown.
  struct Share {
    double burst_length = 1;  // of its losses, in packets
    Losses losses{};

    double weight() const;
  };

  // `session` is any number that tells the sessions apart. A nomination lasts for two samples.
  void nominate(Instant now, std::uint64_t session, Nanoseconds rtt);
  bool has_nominee(Instant now) const;
  // Starts a slowdown if several sessions are nominated, and the last one was long enough ago.
  void start_if_due(Instant now);
  // Whether one is due or running, or the rates are still recovering from it.
  bool is_testing(Instant now) const;

  bool is_joinable(Instant now) const { return now < joinable_until_; }
  Instant end() const { return end_; }  // of the latest slowdown
  // Whether the losses that are detected in this interval are those of the slowdown.
  bool covers(Instant from, Instant to) const { return from >= settled_at_ && to <= end_; }
  // Adds `losses` to the share and to the pool.
  void add(Share& share, const Losses& losses);
  // These are final after end(). The second is the random loss rate of a session that added `own`.
  bool has_loss_vanished() const;
  double remaining_loss(const Losses& own) const;

 private:
  struct Nominee {
    std::uint64_t session = 0;
    Instant until;
    Nanoseconds rtt{0};
  };

  bool is_first(Instant now) const;
  bool is_due(Instant now) const;

  Nominee latest_, other_;  // two different sessions
  Instant joinable_until_, settled_at_, end_;
  Losses pooled_;            // weighted
  std::size_t repeats_ = 0;  // earlier slowdowns since the last long pause
};

}  // namespace ginnel::node
