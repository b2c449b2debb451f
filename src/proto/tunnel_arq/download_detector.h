// Decides whether a flow of a reliable transport (transport_detector.h) is a download. QUIC and
// tunnels carry video and games as well, so their headers do not tell.
//
// A download that is paced soon builds a backlog, and keeps it in check when a packet is dropped.
// Real-time traffic either has no lasting backlog, or overflows its queue. Only pacing reveals the
// difference, so a flow counts as a download for its first seconds.
#pragma once
#include <algorithm>

#include "base/instant.h"

namespace ginnel::tunnel_arq {

class DownloadDetector {
 public:
  // Call for each packet of a flow that is new or has become sparse again.
  void restart(Instant now) { until_ = std::max(until_, now + kFirstPeriod); }
  // Call for each packet. `has_backlog` means that earlier ones are still queued.
  void on_packet(Instant now, bool has_backlog) {
    if (!has_backlog) backlog_since_ = now;
    if (now - backlog_since_ >= kLastingBacklog) until_ = now + kRenewal;
  }
  void on_overflow(Instant now) { backlog_since_ = now; }

  bool is_download(Instant now) const { return now < until_; }

 private:
  // These values are empirical.
  static constexpr Nanoseconds kFirstPeriod = 5s;     // enough for a slow start
  static constexpr Nanoseconds kLastingBacklog = 2s;  // longer than a key frame
  static constexpr Nanoseconds kRenewal = 10s;        // enough to regain the rate after a drop

  Instant backlog_since_{};
  Instant until_{};
};

}  // namespace ginnel::tunnel_arq
