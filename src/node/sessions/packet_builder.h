// Assembles and encrypts outgoing packets. The route is known in advance, so each layer is written
// directly to its final position in the caller's buffer:
//
//   [ relay header, 16 bytes per relay | WireGuard header 16 | plaintext | tag 16 ]
//
// A session sends in bursts, which the driver can pass to the kernel in one piece (UDP GSO). A
// burst ends when the session has nothing more that its pacer permits, so on a slow path it is one
// packet. All packets of a burst have the same route and source address. A burst also ends as soon
// as any session is woken between two of its packets, so that urgent traffic never waits for it.
#pragma once
#include "node/members/gossip/cluster.h"
#include "node/messaging/messaging.h"
#include "node/paths/link/link_repair_manager.h"
#include "node/reporting/status_view.h"
#include "node/routing/forwarding/connector.h"
#include "node/sessions/session_manager.h"

namespace ginnel::node {

class PacketBuilder final : Component, public FrameSender {
 public:
  /// The rest of the node gets a turn after this many packets, which fit one UDP GSO send.
  static constexpr std::size_t kBurstPacketsMax = 44;

  PacketBuilder(const NodeContext& context, Rng& rng, SessionManager& session_manager,
                PathManager& paths, TransportManager& transports, RelayShaper& relay_shaper,
                LinkRepairManager& link_repair, Messaging& messaging, GossipCluster& cluster,
                RecordService& records, Registrar* registrar, HubClient& hub_client,
                const Connector& connector, const StatusView& status)
      : Component(context),
        rng_(rng),
        session_manager_(session_manager),
        paths_(paths),
        transports_(transports),
        relay_shaper_(relay_shaper),
        link_repair_(link_repair),
        messaging_(messaging),
        cluster_(cluster),
        records_(records),
        registrar_(registrar),
        hub_client_(hub_client),
        connector_(connector),
        status_(status) {}

  /// Returns the next WireGuard handshake message or keepalive.
  std::optional<Transmit> poll_device(Instant now, Bytes slot);
  /// Begins a session's turn. Returns its first packet, or nullopt if it has nothing to send.
  std::optional<Transmit> start_burst(Instant now, const SendTurn& turn, Bytes slot);
  /// Returns the next packet of the current burst, or nullopt once that has ended. Call it before
  /// the other two.
  std::optional<Transmit> poll_burst(Instant now, Bytes slot);
  /// Sets the source address of the burst that has just started, if any.
  void set_burst_source(const Address& source) {
    if (burst_) burst_->source = source;
  }
  /// Queues a packet that this hub relays. `to` may be behind another hub.
  void send_relayed(const Transmit& to, ConstBytes relayed);
  void seal_and_send(Instant now, Session& session, const wireguard::Route& route,
                     const Address& source, ConstBytes frame, std::uint8_t ttl = 0) override;
  void seal_and_send_from(Instant now, Session& session, const wireguard::Route& route,
                          const Address& source, const Endpoint& first_hop,
                          ConstBytes frame) override;

 private:
  struct Composed {
    std::size_t size = 0;
    bool counts_as_activity = false;  // contains more than gossip
  };
  struct Burst {
    // Decided at the start.
    wireguard::PeerHandle session;
    SendTurn::Scope scope = SendTurn::Scope::kAll;
    Instant at;
    wireguard::Route route;
    Address source{};
    std::size_t overhead_bytes = 0;      // per packet, see PathManager::overhead_to()
    std::size_t frame_capacity = 0;      // bytes
    std::size_t stream_frame_bytes = 0;  // for bulk KCP streams
    std::size_t repaired_bytes_max = 0;  // 0 until a REPAIRED frame needs it

    std::size_t packets = 0;          // sent so far
    std::uint64_t wake_count = 0;     // of the session table, after the last packet
    bool is_ip_leading = false;       // managed IP packets, and not the KCP streams
    bool has_served_other = false;    // the kind that does not lead has no sparse packet left
    bool has_reported_use = false;    // to the path agent
    bool has_reported_large = false;  // to MTU discovery
  };

  bool has_sending_keys(Instant now, const Session& session) const;
  std::optional<Transmit> poll_probe(Instant now, Session& session, Bytes slot);
  void hold_traffic(Instant now, Session& session);
  bool has_sendable_frame(const Session& session) const;
  // These work on the current burst. With `throttle_bulk`, only sparse flows may send.
  std::optional<Transmit> next_in_burst(Instant now, Session& session, Bytes slot);
  Composed next_data(Instant now, Session& session, bool throttle_bulk, Bytes out);
  Composed next_repaired(Instant now, Session& session, bool throttle_bulk, Bytes out);
  Composed next_packet(Instant now, Session& session, bool throttle_bulk, Bytes out);
  Composed compose(Instant now, Session& session, bool throttle_bulk, Bytes out);
  Composed next_transport_packet(Instant now, Session& session, Bytes out);
  void report_large_packet(Instant now, Session& session);

  void queue_hub_frames(Instant now, Session& session);
  std::size_t write_queued_frames(Session& session, Bytes out);
  std::size_t write_hello(Instant now, Session& session, Bytes out);
  std::optional<Transmit> seal(Instant now, Session& session, const wireguard::Route& route,
                               std::size_t plaintext_size, Bytes slot);
  std::optional<Transmit> seal_frame(Instant now, Session& session, const wireguard::Route& route,
                                     ConstBytes frame, Bytes slot);
  std::size_t relay_overhead(const wireguard::Route& route) const;
  std::optional<Transmit> add_relay_headers(wireguard::Route route, std::size_t sealed_size,
                                            Bytes slot) const;

  Rng& rng_;
  SessionManager& session_manager_;
  PathManager& paths_;
  TransportManager& transports_;
  RelayShaper& relay_shaper_;
  LinkRepairManager& link_repair_;
  Messaging& messaging_;
  GossipCluster& cluster_;
  RecordService& records_;
  Registrar* const registrar_;  // null unless this node is a hub
  HubClient& hub_client_;
  const Connector& connector_;
  const StatusView& status_;
  std::optional<Burst> burst_;
};

}  // namespace ginnel::node
