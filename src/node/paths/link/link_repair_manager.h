// Owns each session's transport (peer_link.h), and collects the reasons for which IP packets use it
// instead of the fast path (ip_mode.h), unless repair has stepped aside (step_aside_policy.h).
//
// A managed session always has a link. Any other session has one only while it is in use, because a
// hub has thousands of idle sessions. A new link continues above the packet numbers of the last.
// The forwarding threads are told whenever a session starts or stops being managed.
#pragma once
#include "node/core/component.h"
#include "node/paths/link/relay_shaper.h"

namespace ginnel::node {

class LinkRepairManager : Component {
 public:
  LinkRepairManager(const NodeContext& node, const RelayShaper& shaper)
      : Component(node), shaper_(shaper) {}

  // Returns false if the IP packet is unmanaged.
  bool push(Instant now, Session& session, ConstBytes packet, std::optional<Nanoseconds> rtt);
  // The number and permit of the next packet of KCP frames. It does not allocate a link.
  static Channels::Packet next_packet(Instant now, const Session& session);
  // Returns the link for sending a numbered packet, creating it if necessary.
  PeerLink& use_link(Instant now, Session& session, std::optional<Nanoseconds> rtt);
  // Drain after handle_frame(), handle_timeout() and handle_route_change().
  static std::optional<recovery::PacketOutcome> poll_outcome(Instant now, Session& session);
  void handle_frame(Instant now, Session& session, const wire::Frame& frame,
                    std::optional<Nanoseconds> rtt, const PeerLink::Deliver& deliver);
  // Whether IP packets to this peer must leave the fast path.
  bool needs_slow_path(const Session& session, std::optional<Nanoseconds> rtt) const;
  // Takes the kernel's count of datagrams that did not fit into the socket's receive buffer.
  void set_socket_drops(Instant now, std::uint32_t total) {
    if (std::exchange(socket_drops_, total) != total) overflow_at_ = now;
  }
  // Takes the time that the control thread has spent working since it started.
  void set_busy_time(Instant now, Nanoseconds total) { load_.set_busy_time(now, total); }
  // Call after receiving packets. Checks for inbound loss and outbound queueing.
  void check_path(Instant now, Session& session, std::optional<Nanoseconds> rtt);
  void handle_timeout(Instant now, Session& session, const PeerLink::Deliver& deliver);
  static RepairInfo info(Instant now, const Session& session);

  static std::optional<Instant> next_deadline(const Session& session);
  // Unless `is_validated`, the new address may be a spoofed victim's, so pending packets wait
  // for an ACK from there.
  void handle_route_change(Instant now, Session& session, bool is_validated);
  // Call before the HELLO is processed.
  static void handle_hello(Instant now, Session& session);
  // Call when the peer restarts.
  void reset_session(Instant now, Session& session);
  // Gaps in the packet counter are not loss until `until`, because a probe took a faster path.
  static void expect_reordering(Instant until, Session& session) {
    if (session.repair) session.repair->meter.postpone(until);
  }

 private:
  bool can_manage(const Session& session) const;
  bool needs_precaution(const Session& session, std::optional<Nanoseconds> rtt) const;
  void check_benefit(Instant now, Session& session, std::optional<Nanoseconds> rtt);
  BenefitMonitor::Sample sample_bulk(Instant now, Session& session);
  void apply(Instant now, Session& session, StepAsidePolicy::Change change,
             std::optional<Nanoseconds> rtt);
  void measure_offloaded_rate(Instant now);
  void check_saturation(Instant now, Session& session, std::optional<Nanoseconds> rtt);
  void handle_loss_report(Instant now, Session& session, wire::LossReport report,
                          std::optional<Nanoseconds> rtt);
  void handle_loss(Instant now, Session& session, double loss, std::optional<Nanoseconds> rtt);
  void add_reason(Instant now, Session& session, IpMode::Reason reason,
                  std::optional<Nanoseconds> rtt);
  void set_mode(Instant now, Session& session, IpMode mode);
  void review(Instant now, Session& session);

  const RelayShaper& shaper_;
  std::uint32_t socket_drops_ = 0;
  Instant overflow_at_;
  ControlLoad load_;
  JointSlowdown slowdown_;
  std::uint64_t ip_bytes_ = 0;  // sent by all sessions with a load, up to their last samples
  Instant offloaded_rate_at_;
};

}  // namespace ginnel::node
