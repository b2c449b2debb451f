// Settings for one direction of an emulated link, and their text syntax.
//
//   Settings settings;
//   auto result = settings.set("delay=50 rate=100 loss=1");   // ms, Mbit/s, percent
#pragma once
#include <ginnel/error.h>

#include <string_view>
#include <vector>

#include "base/instant.h"
#include "sim/world/link_trace.h"

namespace ginnel::emulator {

// Stages apply in the order policer, queue, loss, delay, so lost packets still consume bandwidth.
struct Settings {
  // A policer drops what exceeds its rate, without a queue.
  double police_bits = 0;   // per second; 0 disables
  double police_bytes = 0;  // burst size

  double rate_bits = 0;  // per second; 0 for unlimited
  // Tail-drop limit of the bottleneck queue.
  Nanoseconds queue = 50ms;
  double queue_bytes = 0;  // overrides `queue` if positive
  // Replaces `rate_bits` and adds to `delay`. `queue` then refers to the trace's mean rate. It
  // starts at `trace_start` with the next packet.
  sim::LinkTrace::Ptr trace{};
  Nanoseconds trace_start{0};

  double loss = 0;  // all probabilities are in [0, 1]
  // Gilbert-Elliott burst loss: per-packet probabilities of entering and leaving the state that
  // drops everything.
  double burst_enter = 0;
  double burst_leave = 1;
  // Load-dependent loss, linearly interpolated between points sorted by `bits`.
  struct LossAt {
    double bits = 0;  // per second
    double loss = 0;
  };
  std::vector<LossAt> loss_at{};

  Nanoseconds delay{0};
  Nanoseconds jitter{0};  // uniform extra delay; preserves order
  double reorder = 0;     // probability of an extra `reorder_delay`
  Nanoseconds reorder_delay{0};
  double duplicate = 0;

  // Applies space-separated KEY=VALUE pairs such as `delay=50`. On kUsage, nothing is modified.
  Result<void, Error> set(std::string_view text);
};

// Help text for the keys that set() accepts.
extern const std::string_view kSettingsHelp;

}  // namespace ginnel::emulator
