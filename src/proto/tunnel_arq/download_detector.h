// Decides whether a flow of a reliable transport (transport_detector.h) is a download. QUIC and
// tunnels carry video and games as well, so their headers do not tell.
//
// A download that is paced soon builds a backlog, and keeps it in check when a packet is dropped.
// Real-time traffic either has no lasting backlog, or overflows its queue. Only pacing reveals the
// difference, so a flow is tested: it counts as a download for a few seconds.
#pragma once
#include <algorithm>

#include "base/instant.h"

namespace ginnel::tunnel_arq {

class DownloadDetector {
 public:
  // Call for each packet of a flow that is new or has become sparse again.
  void start_test(Instant now) { until_ = std::max(until_, now + kTestDuration); }
  // Call for each packet. `has_backlog` means that earlier ones are still queued here.
  void on_packet(Instant now, bool has_backlog) {
    if (!has_backlog) backlog_since_ = now;
    if (now - backlog_since_ >= kLasting) next_retest_ = until_ = now + kRenewal;
  }
  void on_overflow(Instant now) { backlog_since_ = now; }
  // Call for each packet. A download that grows slowly passes its test without a backlog, and later
  // fills the bottleneck's queue. That queue may also be someone else's, so a retest is rare, and a
  // test during which the queue stood counts as one.
  void on_path_queue(Instant now, bool has_queue) {
    if (!has_queue) path_queue_since_ = now;
    if (now - path_queue_since_ < kLasting || now < next_retest_) return;
    if (!is_download(now)) start_test(now);
    next_retest_ = now + kRetestInterval;
  }

  bool is_download(Instant now) const { return now < until_; }

 private:
  // These values are empirical.
  static constexpr Nanoseconds kTestDuration = 5s;  // enough for a slow start
  static constexpr Nanoseconds kLasting = 2s;       // longer than a key frame
  static constexpr Nanoseconds kRenewal = 10s;      // enough to regain the rate after a drop
  static constexpr Nanoseconds kRetestInterval = 5min;

  Instant backlog_since_{}, path_queue_since_{};
  Instant until_{}, next_retest_{};
};

}  // namespace ginnel::tunnel_arq
