// Sans-I/O state machine for one hub: registration and heartbeats.
//
//        session_up            REGISTERED                  response_timeout()
//   kDown ------> kRegistering ------> kOnline ------------------------> kDown (lost)
//     ^                                   |  session_down
//     +-----------------------------------+
//
//   if (link.register_due(now)) send(link.next_register(now));
//   if (link.heartbeat_due(now)) send(link.next_heartbeat(now));
#pragma once
#include <array>

#include "base/retry.h"
#include "node/core/heartbeat_timing.h"
#include "node/core/session_state/windowed_min.h"
#include "proto/path/monitor.h"
#include "proto/wire/registration.h"

namespace ginnel::node {

class HubLink {
 public:
  enum class State : std::uint8_t { kDown, kRegistering, kOnline };

  // Retry quickly so that one lost packet is not mistaken for a lost hub.
  static constexpr Nanoseconds kHeartbeatRetry = 500ms;
  static constexpr Nanoseconds kIdleHeartbeatRetry = 2s;
  // Data ACKs extend the timeout by at most this much, because they may come from peers rather than
  // from the hub.
  static constexpr Nanoseconds kDataAckGrace = 14s;
  // After this many consecutive unanswered requests, suspect that the hub restarted and lost the
  // session keys.
  static constexpr int kUnansweredBeforeHandshake = 3;
  // REGISTER is repeated after this many heartbeats even if nothing changed.
  static constexpr int kHeartbeatsPerRefresh = 15;
  // Changes are announced at most this often.
  static constexpr Nanoseconds kAnnounceInterval = 1s;

  // `phase` delays the first heartbeat, in units of 1/65536 of the interval. This jitter spreads
  // out the heartbeats, and later re-registrations, of nodes that registered together.
  explicit HubLink(Nanoseconds heartbeat, std::uint16_t phase = 65535)
      : heartbeat_(heartbeat), phase_(phase) {}

  State state() const { return state_; }
  // Call when a session with the hub is established and both certificates are accepted.
  void session_up(Instant now);
  void session_down();
  // Schedules a REGISTER because local endpoints or links changed.
  void announce(Instant now);
  // Called when the hub reports that the registration has expired.
  void handle_not_registered(Instant now);

  // Sets a lower bound on the heartbeat interval, which the next heartbeat announces to the hub.
  void set_idle_interval(Instant now, Nanoseconds minimum);
  Nanoseconds interval() const { return std::max(active_interval(), idle_interval_); }

  bool register_due(Instant now) const { return register_.is_due(now); }
  // Builds the next REGISTER. The caller adds the network info and links.
  wire::Register next_register(Instant now);
  void expedite_heartbeat(Instant now) { next_heartbeat_ = now; }  // requires kOnline
  bool heartbeat_due(Instant now) const;
  // Builds the next heartbeat. The caller adds the digest of its revocations.
  wire::Heartbeat next_heartbeat(Instant now);

  // Returns true on initial registration, or if the relay credentials or observed address changed.
  bool handle_registered(Instant now, const wire::Registered& message);
  // Returns an RTT sample if the ACK matches a recent heartbeat.
  std::optional<Nanoseconds> handle_heartbeat_ack(Instant now, const wire::HeartbeatAck& ack);
  // Acknowledged data to or through the hub extends the heartbeat timeout.
  void handle_data_ack(Instant now) { last_data_ack_ = now; }
  std::optional<Instant> last_data_ack() const { return last_data_ack_; }
  bool is_response_overdue(Instant now) const;
  // Returns true, once per outage, when the caller should attempt a new handshake.
  bool poll_suspect(Instant now);
  // Returns true once when a heartbeat has been due for response_timeout(). Call on every timeout.
  bool poll_lost(Instant now);

  const std::optional<wire::Registered>& registration() const { return registration_; }
  // Smoothed heartbeat RTT, or the registration RTT until the first sample.
  std::optional<Nanoseconds> rtt() const {
    return heartbeats_.rtt() ? heartbeats_.rtt() : min_rtt_.min();
  }
  // Minimum over recent heartbeats and the registration.
  std::optional<Nanoseconds> min_rtt() const { return min_rtt_.min(); }
  // Recent heartbeat loss in [0, 1], or nullopt with too few samples.
  std::optional<double> loss(Instant now) const { return heartbeats_.loss(now); }
  // If `can_send` is false, REGISTER and heartbeat deadlines are excluded.
  std::optional<Instant> next_timeout(bool can_send = true) const;

 private:
  void record_response(Instant now);
  Nanoseconds active_interval() const;
  Instant lost_at() const;
  std::optional<Instant> last_register() const {
    return register_times_[sequence_ % register_times_.size()];
  }
  // Returns true if the latest REGISTER was acknowledged.
  bool is_answered() const { return registration_ && registration_->sequence == sequence_; }

  Nanoseconds heartbeat_;
  Nanoseconds idle_interval_{};
  Nanoseconds agreed_interval_{};  // never longer than the hub expects; valid while kOnline
  std::uint16_t phase_;
  State state_ = State::kDown;
  std::uint32_t sequence_ = 0;  // of REGISTER
  std::uint32_t heartbeat_sequence_ = 0;
  path::PathMonitor heartbeats_;
  WindowedMin min_rtt_;
  RetrySchedule register_{{.initial_delay = 250ms, .max_delay = 1s}};  // also times the refresh
  std::array<std::optional<Instant>, 4> register_times_;               // indexed by sequence
  std::optional<Instant> next_heartbeat_;
  Instant last_heartbeat_;  // valid while kOnline, after the first one
  int unanswered_ = 0;      // heartbeats and REGISTERs since the last response
  bool is_suspect_ = false;
  Instant last_response_;  // valid while kOnline
  std::optional<Instant> last_data_ack_;
  std::optional<Instant> waiting_since_;  // first heartbeat due since the last response
  std::optional<wire::Registered> registration_;
};

}  // namespace ginnel::node
