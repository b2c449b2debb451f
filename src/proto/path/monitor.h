// Estimates the liveness, RTT, loss and throughput of one path of any kind. The owner sends the
// probes, in whichever frame suits the path, and passes the estimate to select_path().
//
// A path is dead only after a reply was expected and nothing has arrived in time, so an idle path
// does not time out. The estimate leaves out delay and loss that our own traffic may have caused,
// because that queue would follow the traffic to any other path.
//
// Not thread-safe. Remembers a bounded number of probes.
#pragma once
#include <vector>

#include "proto/path/selection.h"

namespace ginnel::path {

// The traffic at the time of a response. Rates are in bytes per second.
struct Load {
  double offered = 0;    // on any path, since paths may share a bottleneck
  double delivered = 0;  // by this path
  // Set while a congestion controller limits the traffic on this path.
  std::optional<Nanoseconds> min_rtt;
};

class PathMonitor {
 public:
  static constexpr Nanoseconds kTimeout = 1s;  // for a probe or a reply, but at least 3 RTT
  static constexpr Nanoseconds kLossWindow = 120s;
  static constexpr double kLightLoad = 8000;  // assumed to cause no queue on any path

  struct Sample {
    Nanoseconds rtt;
    std::size_t padded_bytes = 0;
  };

  // --- probes
  // Padded probes do not count as loss. Those of kMtuMinBytes stand in for data.
  void on_probe_sent(Instant now, std::uint64_t id, std::size_t padded_bytes = 0);
  // Returns nullopt for an unknown or duplicate response. `ack_delay` is as reported by the peer.
  std::optional<Sample> on_response(Instant now, std::uint64_t id, const Load& load = {},
                                    Nanoseconds ack_delay = 0ns);
  // Adds a sample from another source, such as acknowledgments, to rtt().
  void add_rtt(Nanoseconds sample);
  bool is_outstanding(std::uint64_t id) const;  // of an unpadded probe
  std::optional<Instant> last_probe() const { return last_probe_; }
  // Returns when to send a probe of kMtuMinBytes, if the last one is unanswered.
  std::optional<Instant> next_data_probe() const;
  int unanswered() const { return unanswered_; }  // unpadded probes since the last response
  // Excludes earlier probes, which were sent before the path was open.
  void reset_loss();

  // --- liveness. `now` may go backward, because data plane activity is polled.
  void expect_reply(Instant now);
  void on_received(Instant now);
  // Expects a reply within a shorter timeout, for example after a network change.
  void mark_suspect(Instant now);
  bool is_suspect() const { return is_suspect_; }
  std::optional<Instant> last_received() const { return last_received_; }
  std::optional<Instant> awaiting_reply_since() const { return awaiting_reply_since_; }
  Nanoseconds silence(Instant now) const { return now - awaiting_reply_since_.value_or(now); }
  // Returns when the path is dead, or nullopt if no reply is pending.
  std::optional<Instant> deadline(Nanoseconds timeout = kTimeout) const;
  Health health(Instant now, Nanoseconds timeout = kTimeout) const;
  // Whether several probes in a row are overdue, even if other packets arrive.
  bool is_silent() const;
  bool drops_data() const;

  // --- throughput
  // `rate` shows the capacity only if the sender has more to send. Requires a response.
  void on_delivered(Instant now, double rate, bool is_saturated);
  void set_capacity(Instant now, double rate);
  // Call when traffic moves to this path, since other paths have carried the load so far.
  void forget_load() { trusted_load_ = {}; }
  bool has_queue() const { return has_queue_; }  // whether the last response was delayed

  // --- results
  // The smoothed RTT (RFC 6298 section 2) and the loss that packets see, our own queue included.
  std::optional<Nanoseconds> rtt() const { return rtt_; }
  std::optional<Nanoseconds> lowest_rtt() const { return lowest_rtt_; }  // of all probes so far
  std::optional<double> loss(Instant now) const;  // nullopt with too few probes
  Estimate estimate(Instant now, Nanoseconds timeout = kTimeout) const;

 private:
  struct SentProbe {
    std::uint64_t id = 0;
    Instant at;
    std::optional<Nanoseconds> rtt;  // set once answered
    std::size_t padded_bytes = 0;
    bool is_late = false;
    bool is_excluded = false;    // from all loss rates
    bool shows_quality = false;  // the outcome is not due to our own queue
  };
  // The highest load that is not expected to build a queue.
  struct TrustedLoad {
    double value = 0;
    std::optional<Instant> trial_start;
    double trial_min = 0;
    void update(Instant now, const Load& load, bool has_queue);
  };
  Nanoseconds at_least_3_rtt(Nanoseconds time) const;
  void attribute(Instant now, std::size_t answered, const Load& load);
  void summarize(Instant now);

  std::vector<SentProbe> probes_, padded_probes_;  // oldest first
  std::optional<Instant> last_probe_, last_received_, awaiting_reply_since_;
  std::optional<Nanoseconds> rtt_, lowest_rtt_;
  std::optional<Quality> quality_;
  TrustedLoad trusted_load_;
  double peak_rate_ = 0, capacity_ = kUnlimitedRate;
  Nanoseconds peak_cost_{};
  Instant measured_at_, peak_at_, capacity_at_, data_probe_at_;
  int unanswered_ = 0, unanswered_data_probes_ = 0, sent_since_reset_ = 0;
  bool is_suspect_ = false;
  bool has_queue_ = false;
  bool is_stale_ = true;  // the next response is the new baseline
};

}  // namespace ginnel::path
