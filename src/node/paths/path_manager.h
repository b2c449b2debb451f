// Path selection, MTU discovery and RTT measurement for all sessions. This class feeds a session's
// path::PathAgent with candidates and relays, and applies its choice as the route.
//
// While a session has an agent, the source address of a packet moves it only through that agent. A
// session without one follows its peer (hub_paths.cc). Agents are offered no relay that would form
// a loop, and all of them share one ProbeBudget and one MeasurementBudget. See
// docs/design/paths.md.
#pragma once
#include "node/core/component.h"
#include "node/core/route.h"
#include "node/core/snapshot.h"
#include "node/paths/endpoints/local_endpoints.h"
#include "proto/wire/ping.h"

namespace ginnel::node {

class PathManager : Component {
 public:
  PathManager(const NodeContext& context, const LocalEndpoints& local_endpoints, Rng& rng)
      : Component(context),
        session_control_(context.services.session_control),
        registered_(context.services.registered),
        local_endpoints_(local_endpoints),
        rng_(rng),
        budget_({.probes_per_second = config_.probes_per_second}) {}

  // Returns the relay paths to `id` through online hubs, best first.
  std::vector<path::Relay> relays_to(const Id& id) const;
  // Returns 0 to kRelaysMax.
  std::size_t relay_hops(const wireguard::Route& route) const;
  // Returns the hubs and peer relays that the session can use without a loop.
  std::vector<path::Relay> relays_of(const Session& session) const;
  // Creates the agent of a session between two peers.
  void open(Instant now, Session& session);
  void refresh(Instant now, Session& session);
  void refresh_relays(Instant now, Session& session);
  void refresh_all(Instant now);
  void process_events(Instant now, Session& session);
  void handle_frame(Instant now, Session& session, const wireguard::Route& from,
                    const wire::Frame& frame, const Address& reply_source);
  // Writes the next probe and returns where to send it.
  std::optional<Transmit> poll(Instant now, Session& session, Bytes plaintext);
  // Records outbound traffic, which triggers direct path discovery.
  void handle_sent(Instant now, Instant sent, Session& session);

  // Passes the session's counters to its agent, which compares paths only while there is traffic.
  void report_traffic(Instant now, Session& session);
  void handle_rate_advice(Instant now, Session& relay, ConstBytes body);
  // Returns true while the session's path selection has a use for peer relays.
  static bool wants_relays(Instant now, const Session& session) {
    return has_agent(session) && session.is_ready() && session.path.agent->wants_relays(now);
  }
  // Returns the longest time by which a packet from `from` can have overtaken those on the route.
  static std::optional<Nanoseconds> lead_over_route(const Session& session,
                                                    const wireguard::Route& from);
  // Returns true if the session's path works, and its IP packets are too few to keep the node from
  // becoming idle.
  static bool is_quiet(Instant now, const Session& session);
  path::MeasurementBudget& measurement_budget() { return measurement_budget_; }
  // Returns true if the session is relayed by choice.
  static bool is_avoiding_direct(const Session& session) {
    return has_agent(session) && session.path.agent->is_avoiding_direct();
  }
  // Records an authenticated packet.
  void handle_received(Instant now, Session& session, const wireguard::Route& from);
  void handle_timeout(Instant now, Session& session);
  std::optional<Instant> next_deadline(const Session& session) const;
  // Discards the agent. A session with a hub leaves its detour.
  void close(Instant now, Session& session);
  static bool has_agent(const Session& session) { return session.path.agent != nullptr; }

  // Applies the candidate filter to a peer-supplied endpoint. Requires has_agent().
  static bool is_acceptable(const Session& session, const Endpoint& at) {
    return session.path.agent->filter().may_probe(at);
  }

  // --- Sessions between a node and a hub (hub_paths.cc)
  // Opens or closes the agent as needed. Cheap.
  void review(Instant now, Session& session);
  // Writes the response of a session that has no agent. Returns its size, or 0 if there is none.
  std::size_t answer_probe(Instant now, Session& session, const wireguard::Route& from,
                           const wire::Frame& frame, Bytes response);
  // These move a session that has no agent. Call for each packet that is not a probe, and each
  // frame.
  void follow_source(Instant now, Session& session, const wireguard::Route& from);
  void follow_frame(Instant now, Session& session, const wireguard::Route& from,
                    const wire::Frame& frame);

  // --- Change notifications
  void network_changed(Instant now);
  void uplink_changed(Instant now, Session& session);
  void interface_mtu_changed();
  void set_probe_rate(std::uint32_t probes_per_second);
  // Call before sending to an unvalidated address. Returns false if rate limited.
  bool consume_probe_budget(Instant now, const Address& address) {
    return budget_.allow(now, address);
  }

  // --- Path MTU (mtu.cc)
  // Maximum inner IP packet size.
  std::size_t mtu_to(const Session& session) const;
  // Per-packet overhead of WireGuard, relay, UDP and IP headers.
  std::size_t overhead_to(const wireguard::Route& route) const;
  bool mtu_is_known(const Session& session) const;
  // Maximum frame bytes per packet.
  std::size_t frame_capacity(const Session& session) const;
  // Call when the session sends packets that might exceed the path MTU.
  void start_mtu_discovery(Instant now, Session& session);
  // Writes a padded PING if one is due.
  std::optional<Transmit> poll_mtu_probe(Instant now, Session& session, Bytes plaintext);
  void handle_mtu_probe_reply(Instant now, Session& session, const wire::Ping& echo);
  // Call with the number of packets that were just declared lost together.
  static void handle_losses(Instant now, Session& session, std::size_t packets);
  // Handles EMSGSIZE for a datagram sent to `to`.
  void handle_too_large(Instant now, const Endpoint& to, std::size_t datagram_bytes);

  // --- RTT
  // Call when the peer has acknowledged packets.
  static void handle_acks(Instant now, Session& session);
  std::optional<Nanoseconds> rtt(const Session& session) const;
  // A hub adopts the RTT that a node measures with its heartbeats.
  void handle_link_reports(Session& session, const std::vector<wire::LinkReport>& links) const;

  // --- Status (describe.cc)
  PathInfo info(Instant now, const Session& session) const;
  // Returns the relay's name, or an empty string.
  std::string relay_name(PathId path) const;
  // Each path that was tried, and the result.
  std::vector<Attempt> attempts(Instant now, const Session& session) const;
  std::vector<PathCost> comparison(Instant now, const Session& session) const;
  static path::Explanation explanation(const Session& session) {
    return has_agent(session) ? session.path.agent->explanation() : path::Explanation{};
  }

 private:
  path::PathAgent& create_agent(Instant now, Session& session);
  void open_to_hub(Instant now, Session& hub);
  static Instant used_at(Instant now, const Session& session);
  static std::size_t sealed_size(const wire::Frame& frame) {
    return frame.body.size() + wire::kFrameHeaderBytes + wireguard::kDataOverheadBytes;
  }
  path::Traffic traffic_of(Instant now, const Session& session) const;
  std::optional<Instant> next_mtu_probe(const Session& session) const;
  static path::MtuSearch* mtu_search(const Session& session);
  using MtuEstimate = std::size_t (path::MtuSearch::*)() const;
  std::size_t inner_mtu(const Session& session, MtuEstimate estimate) const;
  // Returns the route on which packets actually leave this host.
  wireguard::Route first_hop(const wireguard::Route& route) const;
  void publish_mtu(Session& session);

  Service<SessionControl> session_control_;
  Service<const RegisteredPeers> registered_;
  const LocalEndpoints& local_endpoints_;
  Rng& rng_;  // forked for each agent
  path::ProbeBudget budget_;
  path::MeasurementBudget measurement_budget_;
};

}  // namespace ginnel::node
