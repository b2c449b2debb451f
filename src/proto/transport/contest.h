// Finds out whether TCP would carry more than UDP does: some networks throttle UDP alone.
//
//   kWatching   traffic is steady, and it is lost, waits in a queue, or has long been paced
//   kLocating   only if it is relayed: is the narrow place on our leg? Then large checks are lost
//   kDialling   there must be a connection
//   kFilling    filler over TCP beside the traffic: does TCP get twice as much?
//   kProving    the traffic takes TCP: does it really grow?
//   kWon        it stays there; later UDP is tried again
//
// Each "no" leads back to kWatching and a rest that grows. So traffic moves only where TCP is
// better, and a link that is just slow or lossy is seldom disturbed. Never allocates.
#pragma once
#include <array>
#include <cstdint>
#include <optional>

#include "base/instant.h"

namespace ginnel::transport {

// The traffic of one direction since the last call.
struct Flow {
  double arrived = 0;  // bytes
  double lost = 0;
  bool is_paced = false;    // its sender stays below a policer's rate, once it has found that
  bool is_relayed = false;  // it may be lost behind the other end
  void add(const Flow& more) {
    arrived += more.arrived, lost += more.lost;
    is_paced |= more.is_paced, is_relayed |= more.is_relayed;
  }
  Flow per(double part) const { return {arrived / part, lost / part, is_paced, is_relayed}; }
};
struct Load {
  Flow out, in;
  void add(const Load& more) { out.add(more.out), in.add(more.in); }
};

struct Fill {
  // A node refuses to send more. So UDP that carries half as much in a second is never doubted.
  static constexpr std::size_t kBytesMax = 32 << 20;
  static constexpr Nanoseconds kTimeMax = 8s;

  bool is_outward = true;
  std::size_t bytes = 0;
  Nanoseconds time{};
};

class Contest {
 public:
  enum class State : std::uint8_t { kWatching, kLocating, kDialling, kFilling, kProving, kWon };

  // Call it a few times a second.
  void step(Instant now, const Load& load);
  // How many padded checks to send over UDP now.
  int take_burst(Instant now);
  // Call it while a connection is open.
  std::optional<Fill> take_fill(Instant now);
  void handle_udp_answer(Nanoseconds round_trip, bool is_padded);
  void handle_filled(Instant now);
  void handle_closed();

  State state() const { return state_; }
  // There is enough traffic for a contest, so round trips over UDP should be measured.
  bool is_loaded() const;
  bool has_lost() const { return sides_[0].lost_at_rate > 0 || sides_[1].lost_at_rate > 0; }

 private:
  struct Side {
    Flow current;
    std::array<Flow, 4> last;  // per second, of the last samples; the newest first
    std::uint32_t lossy = 0;   // a bit for each sample; the newest is bit 0
    Instant lossless_at;       // the last sample without loss
    Instant rests_until;
    Nanoseconds rest = 30s;
    double lost_at_rate = 0;  // of UDP when TCP lost, bytes per second
    Flow mean(std::size_t from, std::size_t count) const;
  };
  void sample(Instant now);
  void watch(Instant now);
  void expire(Instant now);
  void lose(Instant now);
  void enter(State state, Instant until);
  bool is_heavy_loss() const;
  bool is_bad_link(Instant now) const;
  bool may_be_narrow(Instant now) const;
  Nanoseconds trips(int count) const { return count * least_trip_.value_or(0ns); }

  State state_ = State::kWatching;
  Instant until_;  // the end of each state but kWatching
  std::optional<Instant> sampled_;
  std::array<Side, 2> sides_;  // out, in
  std::size_t side_ = 0;       // the one that the contest is about
  Flow udp_;                   // its traffic per second when the contest began
  std::optional<Nanoseconds> least_trip_, sample_trip_;
  std::uint32_t queued_ = 0;   // as Side::lossy
  std::uint32_t delayed_ = 0;  // the same, for traffic that is not paced
  Instant paced_since_;        // and steady
  int padded_sent_ = 0, padded_answered_ = 0;
  Nanoseconds hold_ = 2min;  // of kWon
};

}  // namespace ginnel::transport
