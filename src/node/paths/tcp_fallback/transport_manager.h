// Selects UDP or TCP for each session. Other components pick a UDP route; this one remembers it and
// substitutes a TCP connection when that is better. One side leads the decision: a node toward its
// hub, or otherwise the smaller Id.
//
// The follower changes its transport only for the leader's newest CHECK, for a frame that opens
// the session, or when the connection closes. A delayed data packet never moves it. Dials that a
// peer requests are rate limited, and never go to a well-known port.
//
//   transport_manager.cc   per-session state and driver reports
//   leader.cc              drives the TransportSelector
//   frames.cc              connectivity checks and TCP hole punching
//   describe.cc            status output
//
// The driver owns the connections. It executes poll_command() and calls handle_report().
#pragma once
#include "base/pop_front.h"
#include "node/paths/hub_client/hub_client.h"
#include "proto/tcp_fallback/transport_selector.h"

namespace ginnel::node {

class TransportManager : Component {
 public:
  TransportManager(const NodeContext& context, LocalEndpoints& local_endpoints, PathManager& paths,
                   HubClient& hub_client)
      : Component(context),
        session_control_(context.services.session_control),
        registered_(context.services.registered),
        local_endpoints_(local_endpoints),
        paths_(paths),
        hub_client_(hub_client) {}

  // --- Driver API
  std::optional<tcp_fallback::TcpCommand> poll_command() { return pop_front(commands_); }
  void handle_report(Instant now, const tcp_fallback::TcpEvent& report);

  // --- Node API
  // Returns the route to use, given the one proposed by another component.
  wireguard::Route select_route(const Session& session, const wireguard::Route& proposed);
  // Adopts the transport over which the peer opened the session.
  void follow(Instant now, Session& session, const wireguard::Route& from);
  // Call for every received frame.
  void handle_frame(Instant now, Session& session, const wireguard::Route& from,
                    const wire::Frame& frame);
  // Writes a frame that is bound to a specific route, and returns that route.
  std::optional<Transmit> poll(const Session& session, Bytes plaintext);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const;
  void network_changed(Instant now);
  // Closes the connections through the previous uplink.
  void uplink_changed(Instant now, Session& session);
  void remove(wireguard::PeerHandle session);

  // --- Trials
  // Whether this node may move the session from direct UDP to TCP.
  bool can_try_tcp(const Session& session) const;
  // Dials if necessary. Returns the connection once it works. Requires can_try_tcp().
  std::optional<wireguard::Route> connect(Instant now, Session& session);
  void handle_trial_result(Instant now, Session& session, bool is_tcp_faster);

  // --- Status
  path::Explanation explanation(const Session& session) const;
  // Returns nullopt if the session's first hop uses UDP.
  std::optional<path::Reason> reason_for_tcp(const Session& session) const;
  // Sets the reason and RTT for a session that uses TCP.
  void describe(const Session& session, PathInfo& path) const;
  // Appends the TCP attempt to the UDP attempts.
  void describe(Instant now, const Session& session, std::vector<Attempt>& attempts) const;
  // Adds proxy errors to the hub's diagnosis.
  void describe(HubStatus& hub) const;

 private:
  using Mode = tcp_fallback::Mode;
  using Command = tcp_fallback::TcpCommand;
  // Per session; excess frames are dropped.
  static constexpr std::size_t kPendingFramesMax = 64;

  // Exists only for hub sessions and sessions with traffic or a connection.
  struct Link {
    std::optional<wireguard::Route> udp;
    std::optional<Endpoint> tcp;  // open connection
    Mode mode = Mode::kUdp;
    Mode logged_mode = Mode::kUdp;
    std::optional<path::Reason> failure;  // why the last dial or connection failed
    Instant since;                        // last mode change
    std::unique_ptr<tcp_fallback::TransportSelector> selector;  // set on the leader
    std::uint64_t timestamp = 0;                                // of the leader's newest check
    std::vector<Endpoint> dialed;
    std::optional<Endpoint> observed;  // TCP source as seen by the hub
    Instant next_dial;                 // rate limit on peer requests
    Instant busy_at;
    Instant last_tcp_activity;
    std::uint64_t counted_bytes = 0;  // of the session's own traffic
    path::RecentRate rate;            // including relayed traffic
  };
  struct PendingFrame {
    wireguard::Route route;
    ByteVector frame;
  };

  // transport_manager.cc
  Link& ensure_link(Instant now, const Session& session);
  Link* find_link(const Session& session);
  const Link* find_link(const Session& session) const;
  static std::optional<wireguard::Route> route_of(const Link& link);
  void set_mode(Instant now, Session& session, Link& link, Mode mode);
  void set_connection(Instant now, Link& link, const Endpoint& connection);
  void drop_connection(Instant now, Session& session, Link& link);
  void handle_open(Instant now, Session& session, Link& link, const Endpoint& to);

  // leader.cc
  bool is_leader(const Session& session) const;
  static bool can_check(const Session& session);
  void measure(Instant now, const Session& session);
  void run_selector(Instant now, Session& session, Link& link);
  tcp_fallback::TransportSelector::Inputs selector_inputs(Instant now, const Session& session,
                                                          const Link& link) const;
  void send_checks(Instant now, Session& session, Link& link,
                   const tcp_fallback::TransportSelector::Actions& actions);
  void dial_hub(Instant now, const Session& hub, Link& link);
  void dial_unidentified_hubs(Instant now);

  // frames.cc
  void handle_check(Instant now, Session& session, const wireguard::Route& from,
                    const tcp_fallback::Check& check);
  void handle_checked(Instant now, Session& session, const wireguard::Route& from,
                      const tcp_fallback::CheckAck& checked);
  void handle_dial_me(Instant now, Session& session, const tcp_fallback::DialMe& dial);
  void retain_connection(const Session& session, const Link& link);
  void send_dial_me(Instant now, Session& peer);
  template <class Frame>
  void send(const Session& session, const wireguard::Route& route, const Frame& frame) {
    std::list<PendingFrame>& queue = pending_[session.handle];
    if (queue.size() >= kPendingFramesMax) return out_.count_drop(DropReason::kControlBacklog);
    std::array<std::byte, 2 * tcp_fallback::Check::kPaddingMax> bytes;
    queue.push_back({route, to_vector(Bytes(bytes).first(wire::write_frame(frame, bytes)))});
    wake(session);
  }

  // describe.cc
  path::Reason reason_against_tcp(const Session& session) const;
  void log_mode(Instant now, const Session& hub, Link& link);

  Service<SessionControl> session_control_;
  Service<const RegisteredPeers> registered_;
  LocalEndpoints& local_endpoints_;
  PathManager& paths_;
  HubClient& hub_client_;
  std::map<wireguard::PeerHandle, Link> links_;
  std::map<wireguard::PeerHandle, std::list<PendingFrame>> pending_;
  std::list<Command> commands_;
  path::ProbeBudget dial_budget_{{}};  // separate from the UDP probe budget
  Instant next_tick_;
  std::optional<Instant> next_unidentified_dial_;
};

}  // namespace ginnel::node
