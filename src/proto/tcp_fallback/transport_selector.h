// Selects UDP or TCP for one session. The leading node runs the selector, calling step() a few
// times a second; the other acknowledges its checks and follows their mode.
//
// UDP is the default. TCP is used while there is no direct UDP path, or when a trial has found
// it faster. The old transport stays open after a switch, so no packets are lost.
//
// The mode is TCP only while a connection is open. While a connection to a hub lasts, a fallback
// ends only after three UDP checks in a row have been answered, two of them as large as data.
#pragma once
#include "proto/path/monitor.h"
#include "proto/tcp_fallback/frames.h"
#include "proto/tcp_fallback/tcp_command.h"

namespace ginnel::tcp_fallback {

class TransportSelector {
 public:
  struct Inputs {
    bool can_check = false;  // the session is up and the peer supports CHECK
    bool is_direct = false;  // the UDP path is not relayed
    bool is_busy = false;    // traffic in the last few seconds
    // Hub sessions only. Between peers, `is_direct` indicates whether UDP works.
    bool is_offline = false;
    bool heartbeat_overdue = false;
    std::optional<Instant> last_received{};
    std::optional<Instant> last_ack{};  // last ACK of our data
    bool is_sparse = false;             // the traffic does not pay for fast failure detection
    double stretch = 1;                 // of routine checks; see path::MeasurementBudget
    Nanoseconds backoff{};  // minimum interval between failing attempts; 0 unless the node is idle
  };
  struct Actions {
    bool dial = false;
    bool close = false;
    bool check_udp = false;
    std::size_t udp_padding = 0;  // of that check
    bool check_tcp = false;
  };

  TransportSelector(Instant now, bool to_hub) : to_hub_(to_hub), last_healthy_(now) {}

  Actions step(Instant now, const Inputs& inputs);
  Mode mode() const { return mode_; }
  bool is_to_hub() const { return to_hub_; }
  // While true, call step() ten times a second.
  bool is_urgent(Instant now) const;
  std::optional<Nanoseconds> tcp_rtt() const { return tcp_.monitor.rtt(); }
  const path::Explanation& explanation() const { return explanation_; }
  bool has_tcp_lost_trial() const { return has_tcp_lost_trial_; }

  void handle_open(Instant now);
  void handle_closed(Instant now);
  // Handles the ACK of a check sent at `sent`. `path` is kSocket, kTcp or a relay.
  void handle_check_ack(Instant now, PathId path, Instant sent);
  void handle_trial_result(Instant now, bool is_tcp_faster);
  // Adopts the mode in which the peer re-established the session.
  void follow(Instant now, Mode mode) { set_mode(now, mode); }
  // Keeps a TCP connection open for a while, regardless of the mode.
  void request_connection(Instant now) { tcp_needed_at_ = now; }
  // Discards measurements and backoff after a network change.
  void network_changed(Instant now);

 private:
  // Per-transport health check state.
  struct CheckState {
    std::optional<Instant> sent;
    path::PathMonitor monitor;
    Instant last_acked_sent{};  // send time of the last acknowledged check
    int consecutive_acks = 0;

    bool poll_due(Instant now, Nanoseconds interval, std::size_t padded_bytes = 0);
    bool is_unacked() const { return monitor.awaiting_reply_since().has_value(); }
    // Time spent waiting for an ACK beyond 3 RTT.
    Nanoseconds overdue(Instant now) const;
  };
  bool is_udp_unavailable(Instant now, const Inputs& inputs, Nanoseconds timeout) const;
  bool is_tcp_dead(Instant now, const Inputs& inputs) const;
  void select_mode(Instant now, const Inputs& inputs);
  void poll_udp_check(Instant now, const Inputs& inputs, Actions& out);
  void set_mode(Instant now, Mode mode);
  bool needs_tcp(Instant now, const Inputs& inputs) const;
  bool poll_dial(Instant now, const Inputs& inputs);
  std::optional<Nanoseconds> udp_check_interval(Instant now, const Inputs& inputs) const;
  Nanoseconds tcp_check_interval(const Inputs& inputs) const;
  bool used_tcp_recently(Instant now) const;

  bool to_hub_;
  Mode mode_ = Mode::kUdp;
  Instant mode_changed_at_;
  bool mode_acked_ = true;
  Instant tcp_preferred_until_;
  int trials_won_ = 0;
  bool has_tcp_lost_trial_ = false;
  CheckState udp_, tcp_;
  bool is_open_ = false;
  Instant last_healthy_;  // hub last online, or peer last not relayed
  std::optional<Instant> tcp_needed_at_, left_tcp_at_;
  std::optional<Instant> last_dial_;
  int dials_ = 0;  // since the last ACK over TCP
  path::HoldDown udp_hold_;
  path::Explanation explanation_;
  Instant padded_at_;  // of the last check that stood in for data
};

}  // namespace ginnel::tcp_fallback
