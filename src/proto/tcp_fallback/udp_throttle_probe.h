// Detects networks that throttle UDP by testing whether TCP is faster.
//
//   kMonitoring    wait for steady traffic with loss, queueing or prolonged pacing
//   kLocating      if relayed, send padded checks to see whether our leg is the bottleneck
//   kDialing       wait for a TCP connection
//   kFilling       send filler over TCP; it must reach twice the UDP rate
//   kVerifying     move the traffic to TCP; its rate must increase
//   kTcpPreferred  stay on TCP, and retry UDP later
//
// Any failure returns to kMonitoring with exponential backoff, so links that are merely slow or
// lossy are rarely disturbed. Never allocates.
#pragma once
#include <array>
#include <cstdint>
#include <optional>

#include "base/instant.h"

namespace ginnel::tcp_fallback {

// Traffic in one direction since the last step().
struct FlowSample {
  double delivered = 0;  // bytes
  double lost = 0;
  bool is_paced = false;    // the sender paces below any detected policer
  bool is_relayed = false;  // loss may occur beyond the hub
  void add(const FlowSample& other) {
    delivered += other.delivered;
    lost += other.lost;
    is_paced |= other.is_paced;
    is_relayed |= other.is_relayed;
  }
  FlowSample divided_by(double divisor) const {
    return {delivered / divisor, lost / divisor, is_paced, is_relayed};
  }
};
struct Load {
  FlowSample out, in;
  bool is_overloaded = false;  // either end is short of CPU time
  bool is_on_trial = false;    // UDP alternatives, which go first
  void add(const Load& other) {
    out.add(other.out);
    in.add(other.in);
  }
};

struct FillerRequest {
  // Hard limit. UDP carrying more than half of this per second is never probed.
  static constexpr std::size_t kBytesMax = 32 << 20;
  static constexpr Nanoseconds kTimeMax = 8s;

  bool is_outbound = true;
  std::size_t bytes = 0;
  Nanoseconds time{};
};

class UdpThrottleProbe {
 public:
  enum class State : std::uint8_t {
    kMonitoring,
    kLocating,
    kDialing,
    kFilling,
    kVerifying,
    kTcpPreferred
  };

  // Call a few times a second.
  void step(Instant now, const Load& load);
  // Returns the number of padded checks to send over UDP now.
  int poll_burst(Instant now);
  // Call while a TCP connection is open.
  std::optional<FillerRequest> poll_filler(Instant now);
  void handle_udp_ack(Nanoseconds rtt, bool is_padded);
  void handle_filler_done(Instant now);
  void handle_closed();

  State state() const { return state_; }
  // Returns true if there is enough traffic to probe, in which case the UDP RTT should be measured.
  bool is_loaded() const;
  bool has_failed() const {
    return directions_[0].failed_at_rate > 0 || directions_[1].failed_at_rate > 0;
  }

 private:
  struct DirectionState {
    FlowSample current;
    std::array<FlowSample, 4> history;  // rates, newest first
    std::uint32_t lossy = 0;            // a bit for each sample; the newest is bit 0
    Instant lossless_at;                // the last sample without loss
    Instant backoff_until;
    Nanoseconds backoff = 30s;
    double failed_at_rate = 0;  // UDP bytes per second at the last failed probe
    FlowSample mean(std::size_t from, std::size_t count) const;
  };
  void sample(Instant now);
  void monitor(Instant now);
  void expire(Instant now);
  void fail(Instant now);
  void enter(State state, Instant deadline);
  bool is_heavy_loss() const;
  bool is_lossy_link(Instant now) const;
  bool may_be_throttled(Instant now) const;
  Nanoseconds rtt_multiple(int count) const { return count * min_rtt_.value_or(0ns); }

  State state_ = State::kMonitoring;
  Instant deadline_;  // of any state except kMonitoring
  std::optional<Instant> sampled_;
  std::array<DirectionState, 2> directions_;  // out, in
  std::size_t direction_ = 0;                 // index of the direction under test
  FlowSample udp_;                            // baseline rate at the start of the probe
  std::optional<Nanoseconds> min_rtt_, sample_rtt_;
  std::uint32_t queued_ = 0;      // bit history of queueing delay
  std::uint32_t delayed_ = 0;     // likewise, for unpaced traffic only
  std::uint32_t overloaded_ = 0;  // bit history of Load::is_overloaded
  Instant paced_since_;           // start of steady, paced traffic
  int padded_sent_ = 0, padded_acked_ = 0;
  Nanoseconds hold_time_ = 2min;  // duration of kTcpPreferred
};

}  // namespace ginnel::tcp_fallback
