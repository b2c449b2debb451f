// One direction of an impaired link: policer, bounded queue, rate limit, loss, then delay. Lost
// packets still consume bandwidth.
//
//   LossyLink link({.rate = 100e6 / 8, .delay = 50ms, .loss = 0.01}, Rng::from_seed(1));
//   if (const auto arrival = link.enter(now, bytes)) …
#pragma once
#include <optional>
#include <vector>

#include "base/instant.h"
#include "base/rng.h"
#include "sim/world/link_trace.h"

namespace ginnel::sim::links {

inline double seconds(Nanoseconds time) { return std::chrono::duration<double>(time).count(); }

struct LossyLinkConfig {
  double rate = 12.5e6;  // bytes per second
  Nanoseconds queue = 50ms;
  bool has_codel = false;  // RFC 8289, on one queue for all flows; not with a `trace`
  Nanoseconds delay = 50ms;
  Nanoseconds jitter{0};         // uniform; may reorder packets
  bool preserves_order = false;  // prevents reordering by jitter
  // Packets are held this long at the start of each `pause_period`, then released in a burst.
  Nanoseconds pause{0};
  Nanoseconds pause_period = 1s;
  double loss = 0;
  double burst_enter = 0;  // Gilbert-Elliott; the bad state drops all
  double burst_leave = 1;
  double policer = 0;  // bytes per second; 0: none
  double policer_burst = 50'000;
  // Load-dependent loss: (bytes per second, loss ratio) points, linearly interpolated.
  std::vector<std::pair<double, double>> loss_at_rate;
  bool is_down = false;
  // Replaces `rate` and adds to `delay`. `queue` then refers to the trace's mean rate.
  LinkTrace::Ptr trace;
  Nanoseconds trace_offset{0};
};

class LossyLink {
 public:
  struct Counts {
    std::uint64_t packets = 0;
    std::uint64_t bytes = 0;
    std::uint64_t queue_drops = 0;
    std::uint64_t policer_drops = 0;
    std::uint64_t lost = 0;
  };

  LossyLink(LossyLinkConfig config, Rng rng) : config_(std::move(config)), rng_(std::move(rng)) {}

  // Returns the arrival time, or nullopt if the packet is dropped.
  std::optional<Instant> enter(Instant now, std::size_t bytes);
  void set(const LossyLinkConfig& config) { config_ = config; }
  // Pauses a constant-rate link without dropping anything, even of the burst that follows.
  void hold(Instant now, Nanoseconds time) {
    lossless_until_ = now + time + 2s;
    free_at_ = std::max(free_at_, now) + time;
  }
  const LossyLinkConfig& config() const { return config_; }
  Nanoseconds queue_delay(Instant now) const {
    return free_at_ > now ? free_at_ - now : Nanoseconds(0);
  }

  Counts counts;

 private:
  struct CoDelState {
    std::optional<Instant> above_target_since;
    Instant drop_next{};
    int count = 0, last_count = 0;
    bool is_dropping = false;
  };

  bool enqueue(Instant now, std::size_t bytes);
  bool passes_codel(Instant now);
  bool passes_policer(Instant now, double bytes);
  bool is_lost(Instant now, double bytes);
  double loss_at(double rate) const;

  LossyLinkConfig config_;
  Rng rng_;
  Instant free_at_{};
  Instant lossless_until_{};
  TraceQueue trace_queue_;
  CoDelState codel_;
  Instant last_out_{};
  Instant policed_at_{};
  double tokens_ = 0;
  bool in_burst_ = false;
  Instant burst_at_{};
  double load_ = 0;  // bytes per second, 100 ms EWMA
  Instant load_at_{};
};

}  // namespace ginnel::sim::links
