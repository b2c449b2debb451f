// Models delay and loss for one direction of a link. Does no I/O or allocation.
//
//   LinkModel up(settings, Rng::from_seed(7));
//   const Verdict verdict = up.submit(now, 1500);
//   if (verdict.copies > 0) deliver_at(verdict.at);
//
// All stages are FIFO, so the outcome is known on entry. For a given seed, the loss pattern after
// the queue is independent of the packet rate.
#pragma once
#include "base/instant.h"
#include "base/rng.h"
#include "tools/link_emulator/histogram.h"
#include "tools/link_emulator/settings.h"

namespace ginnel::emulator {

struct Verdict {
  int copies = 0;  // 0 if dropped
  Instant at{};    // arrival time
};

struct Counts {
  std::uint64_t offered = 0, offered_bytes = 0;
  std::uint64_t delivered = 0, delivered_bytes = 0;  // excluding duplicates
  std::uint64_t policed = 0;                         // policer drops
  std::uint64_t queue_full = 0;                      // tail drops
  std::uint64_t lost = 0;                            // random, burst and load-dependent loss
  std::uint64_t reordered = 0, duplicated = 0;
  Histogram queue_delay{};
};

class LinkModel {
 public:
  LinkModel(Settings settings, Rng rng);

  // Packets already in flight are unaffected.
  void set_settings(Settings settings);
  const Settings& settings() const { return settings_; }

  // `bytes` is the IP packet size. `now` must be monotonic.
  Verdict submit(Instant now, std::size_t bytes);

  // Returns and resets the counters.
  Counts take_counts() { return std::exchange(counts_, {}); }

 private:
  bool exceeds_policer(Instant now, double bytes);
  std::optional<Instant> enqueue(Instant now, std::size_t size);
  bool is_queue_full(Instant now, double bytes) const;
  Instant serialize(Instant now, double bytes);
  bool is_lost(Instant now, double bytes);
  double loss_by_load(Instant now, double bytes);
  Instant arrival(Instant sent);

  Settings settings_;
  // One RNG per stage, so that reconfiguring one does not perturb the others.
  Rng loss_rng_, burst_rng_, load_rng_, time_rng_, duplicate_rng_;
  Counts counts_{};

  double policer_debt_ = 0;  // token bucket deficit, in bytes
  Instant policed_at_{};
  Instant free_at_{};                    // when the queue will be empty
  std::optional<Instant> trace_origin_;  // set by the first packet
  sim::TraceQueue trace_queue_;
  bool in_burst_ = false;
  double load_bytes_ = 0;  // exponentially decayed
  Instant loaded_at_{};
  Instant last_arrival_{};
};

}  // namespace ginnel::emulator
