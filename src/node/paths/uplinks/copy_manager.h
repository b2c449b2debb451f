// Sends real-time IP packets over two uplinks at once (docs/design/paths.md).
//
//   1. While such packets flow, the node registers its standby with a hub (STANDBY).
//   2. It asks the peer to send copies there, through that hub's relay (COPY_REQUEST).
//   3. Each end sends a packet as ORIGINAL on the session's route, and as COPY through the hub.
//   4. The receiver delivers whichever comes first.
//
// The registration and the request are leases, so all of this ends by itself with the traffic or
// the standby. Neither frame is numbered or acknowledged, so the route's transport never sees the
// other path, and link repair does not repeat the packet.
#pragma once
#include "node/paths/endpoints/source_selector.h"
#include "node/paths/link/relay_shaper.h"
#include "node/paths/relay/relay_server.h"
#include "node/paths/uplinks/copy_filter.h"
#include "node/paths/uplinks/uplink_manager.h"
#include "proto/path/relay_path.h"
#include "proto/wire/copy.h"
#include "proto/wireguard/replay_window.h"

namespace ginnel::node {

struct CopyStatus {
  bool is_active = false;
  std::string text;              // the route, or why there is none
  std::uint64_t sent = 0;        // packets that were copied
  std::uint64_t skipped = 0;     // packets of transfers, or of flows over the rate limit
  std::uint64_t came_first = 0;  // copies that were received before their originals
};

class CopyManager : Component {
 public:
  using Deliver = std::function<void(ConstBytes packet)>;

  CopyManager(const NodeContext& context, const LocalEndpoints& local_endpoints,
              const UplinkManager& uplinks, const PathManager& paths, SourceSelector& sources,
              RelayServer& relay_server, const RelayShaper& shaper, Rng& rng)
      : Component(context),
        frame_sender_(context.services.frame_sender),
        local_endpoints_(local_endpoints),
        uplinks_(uplinks),
        paths_(paths),
        sources_(sources),
        relay_server_(relay_server),
        shaper_(shaper),
        rng_(rng) {}

  // Whether push() must see the session's outbound IP packets, other than TCP's.
  bool sees_outbound(const Session& session) const;
  // Likewise for observe() and inbound packets.
  bool sees_inbound(const Session& session) const { return !obstacle(session); }
  // Returns true if the packet has been queued and copied.
  bool push(Instant now, Session& session, ConstBytes packet);
  void observe(Instant now, const Session& session, ConstBytes packet);

  // Handles ORIGINAL, COPY and COPY_REQUEST.
  void handle_frame(Instant now, Session& session, const wire::Frame& frame,
                    const Deliver& deliver);
  // Requires a hub. The frame has arrived at the address `local`.
  void handle_standby(Instant now, Session& session, const wireguard::Route& from,
                      const Address& local, ConstBytes body);
  void handle_standby_ack(Instant now, const Session& hub, ConstBytes body);
  void handle_session_closing(const Session& session);

  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const { return next_tick_; }
  // Returns nullopt unless one of the two ends wants copies.
  std::optional<CopyStatus> status(Instant now, const Session& session) const;

 private:
  // This node's standby at one hub.
  struct Registration {
    explicit Registration(Instant now) : started_at(now) {}
    bool is_confirmed(Instant now) const;

    std::optional<UplinkManager::Standby> trying, confirmed;
    wire::Standby frame;
    Instant started_at, tried_since, confirmed_at, next_send;
  };
  struct Request {
    wire::CopyRequest frame;
    Instant until;
  };
  // What this node knows about one session.
  struct State {
    bool is_streaming(Instant now) const { return now < streaming_until; }

    LeakyBucket stream;  // packets in either direction
    Instant streaming_until;
    std::optional<wireguard::PeerHandle> hub;  // for this node's standby, while it is streaming
    Instant next_request;
    std::optional<Request> request;  // from the peer
    Endpoint standby_of_peer;        // if this node is its hub
    Instant standby_of_peer_until;
    CopyFilter outbound, inbound;
    LeakyBucket requested_budget;
    std::uint64_t next_counter = 0;

    std::uint64_t peer_epoch = 0;  // to which `received` applies
    wireguard::ReplayWindow received;
    wire::Reassembler parts;
    CopyStatus counts;
  };
  struct CopyRoute {
    const Session* hub = nullptr;  // null if this node is the hub
    wireguard::Route route;
    const UplinkManager::Standby* own_standby = nullptr;
    bool is_requested = false;
  };

  State& state_of(const Session& session);
  // Returns why this node's standby cannot serve the session, or null.
  const char* obstacle(const Session& session) const;
  void record_packet(Instant now, State& state);
  bool can_relay_copies(Instant now, const path::Relay& relay) const;
  const Session* leaders_hub(Instant now, const Session& session, const State& state) const;
  const Session* choose_hub(Instant now, const Session& session, const State& state) const;
  bool is_silent(Instant now, wireguard::PeerHandle hub) const;
  const UplinkManager::Standby* standby_at(Instant now, wireguard::PeerHandle hub) const;
  const UplinkManager::Standby* own_standby(Instant now, const State& state) const;
  std::optional<CopyRoute> route_of(Instant now, const Session& session, const State& state) const;
  bool charge(Instant now, State& state, const CopyRoute& route, std::size_t bytes, bool is_sparse);
  double requested_rate(const State& state) const;
  void send_copy(Instant now, Session& session, const CopyRoute& route, std::uint64_t sequence,
                 ConstBytes packet);
  bool accept(const Session& session, std::uint64_t sequence);
  void renew(Instant now, Session& hub, Registration& registration);
  std::uint64_t token_for(const Session& session, const Endpoint& from, Instant at);

  Service<FrameSender> frame_sender_;
  const LocalEndpoints& local_endpoints_;
  const UplinkManager& uplinks_;
  const PathManager& paths_;
  SourceSelector& sources_;
  RelayServer& relay_server_;
  const RelayShaper& shaper_;
  Rng& rng_;
  std::map<wireguard::PeerHandle, State> states_;
  std::map<wireguard::PeerHandle, Registration> registrations_;  // by hub
  LeakyBucket standby_budget_;
  Instant next_exclusion_;
  std::map<wireguard::PeerHandle, LeakyBucket> relay_budgets_;  // of rate-limited hubs
  std::uint64_t packets_ = 0;                                   // copied for all sessions
  std::uint32_t attempts_ = 0;
  std::optional<crypto::SipKey> token_key_;
  std::optional<Instant> next_tick_;
};

}  // namespace ginnel::node
