// The cost function by which paths are compared, and the estimator of its inputs.
#pragma once
#include <cstdint>
#include <optional>
#include <vector>

#include "base/instant.h"

namespace ginnel::path {

// The expected duration of an exchange that is repeated until it succeeds, if every loss takes one
// RTT plus one second (the initial RTO of RFC 6298) to detect. `loss` is per round trip, 0 to 1.
Nanoseconds path_cost(Nanoseconds rtt, double loss);

struct Quality {
  Nanoseconds rtt{};       // minimum of the recent samples
  Nanoseconds high_rtt{};  // their upper quartile
  int rtt_samples = 0;
  Instant measured_at;  // of the last RTT sample
  int probes = 1;
  int lost = 0;

  double loss() const { return static_cast<double>(lost) / probes; }
  // Bounds of the 95% confidence interval.
  double loss_low() const;
  double loss_high() const;
  Nanoseconds cost() const { return path_cost(rtt, loss()); }
};

// The session's traffic at the time of a response. Rates are in bytes per second.
struct Load {
  double offered = 0;    // on any path, since paths may share a bottleneck
  double delivered = 0;  // by this path
  // Set while a congestion controller limits the traffic on this path.
  std::optional<Nanoseconds> min_rtt;
};

// Estimates the quality that a path has without the queue that this session builds on it. A
// congestion controller drains that queue to measure its minimum RTT, which therefore caps the
// samples. Without one, delay and loss are ignored while the load could have caused them.
class QualityEstimator {
 public:
  static constexpr Nanoseconds kRttWindow = 4s;
  static constexpr Nanoseconds kLossWindow = 120s;
  static constexpr std::size_t kSamplesMax = 64;  // the oldest is evicted
  static constexpr Nanoseconds kProbeTimeout = 3s;
  // This many consecutive losses on a clean path are an outage, which counts as one loss.
  static constexpr int kOutageProbes = 5;
  // Assumed to cause no queue on any path.
  static constexpr double kLightLoad = 8000;

  void on_sent(Instant now, std::uint32_t sequence);
  bool is_outstanding(std::uint32_t sequence) const;
  // Requires is_outstanding(sequence). Earlier probes count as lost.
  void on_response(Instant now, std::uint32_t sequence, const Load& load);
  // Call when traffic moves to this path, since other paths have carried the load so far.
  void forget_load() { trusted_load_ = {}; }

  // Returns nullopt until the first response.
  const std::optional<Quality>& quality() const { return quality_; }
  // Whether the last response was delayed.
  bool has_queue() const { return has_queue_; }
  bool is_silent() const;
  std::optional<Instant> last_sent() const { return last_sent_; }

 private:
  struct Outstanding {
    std::uint32_t sequence = 0;
    Instant sent;
  };
  struct Sample {
    Instant at;
    std::optional<Nanoseconds> rtt;  // nullopt if lost
  };
  // The highest load that is not expected to build a queue.
  struct TrustedLoad {
    double value = 0;
    std::optional<Instant> trial_start;
    double trial_min = 0;
    void update(Instant now, const Load& load, bool has_queue);
  };
  void summarize(Instant now);

  std::vector<Outstanding> outstanding_;  // sent within kProbeTimeout
  std::vector<Sample> samples_;
  std::optional<Quality> quality_;
  std::optional<Instant> last_sent_;
  TrustedLoad trusted_load_;
  int timed_out_ = 0;  // since the last response
  bool has_queue_ = false;
  bool is_stale_ = true;  // the next response is the new baseline
};

}  // namespace ginnel::path
