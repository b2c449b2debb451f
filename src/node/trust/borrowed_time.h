// Maintains Clock::lead. While a peer's clock is earlier than its own certificate, it validates
// certificates and end dates against the later of that certificate's date and its hubs' time.
// Nothing here is stored. See docs/design/identity.md, "Wrong clocks".
#pragma once
#include "node/core/node_state.h"
#include "proto/wire/hello.h"

namespace ginnel::node {

class BorrowedTime {
 public:
  explicit BorrowedTime(NodeState& state);

  // Takes the time from a hub's HELLO. The caller must have verified the chain's signatures and
  // standing, and that the sender holds its session key.
  void handle_hub_hello(Instant now, const wire::Hello& hello);
  // Call when the clock, this node's certificate or the hubs' standing has changed.
  void update(Instant now);

  // Whether the validation time has jumped since the last take_step(), so that verdicts and timers
  // that depend on it are out of date.
  bool has_stepped() const { return has_stepped_; }
  bool take_step() { return std::exchange(has_stepped_, false); }

 private:
  // A date that advances with the monotonic clock.
  struct Reading {
    Wall date;
    Instant read_at;
    Wall at(Instant now) const { return date + (now - read_at); }
  };
  struct HubReading {
    Reading time;
    records::Provenance provenance;
  };

  void read_own_certificate(Instant now);
  std::optional<Wall> hub_time(Instant now) const;

  NodeState& state_;
  SharedBytes chain_;  // from which the next two are taken
  Wall issued_;
  Reading floor_;
  std::map<Id, HubReading> hubs_;  // at most one for each hub in good standing
  bool has_stepped_ = false;
};

// A jump of a clock by at least this much reschedules everything derived from it.
inline constexpr Nanoseconds kClockStep = 60s;

}  // namespace ginnel::node
