// Routes and filters the IP packets that pass through the control thread. Without forwarding
// threads, those are all of them. Otherwise they are the packets that wait for a session or a
// lookup, those on paths with link repair, and those that may be copied over a standby uplink.
#pragma once
#include "dataplane/ip_packet.h"
#include "node/routing/acl/acl_enforcer.h"
#include "node/routing/lookups.h"

namespace ginnel::node {

class Streams;

class PacketRouter : Component {
 public:
  PacketRouter(const NodeContext& context, const Streams& streams, const PathManager& paths,
               LinkRepairManager& link_repair, WgClientManager& wg_clients, RouteSelector& routes,
               const Connector& connector, const ForwardingTableBuilder& table_builder,
               dataplane::IcmpErrorGenerator& icmp, AclEnforcer& access, Lookups& lookups,
               CopyManager& copies)
      : Component(context),
        opener_(context.services.opener),
        streams_(streams),
        paths_(paths),
        link_repair_(link_repair),
        wg_clients_(wg_clients),
        routes_(routes),
        connector_(connector),
        table_builder_(table_builder),
        icmp_(icmp),
        access_(access),
        lookups_(lookups),
        copies_(copies) {}

  enum class MayWait { kNo, kYes };  // for a lookup of the destination
  // Handles a decrypted packet from a peer or a WireGuard client.
  void handle_ip(Instant now, Session& session, ConstBytes packet,
                 MayWait may_wait = MayWait::kYes);
  // See the functions of Node with the same names.
  void handle_tun_packet(Instant now, ConstBytes packet);
  void handle_unrouted_packet(Instant now, ConstBytes packet);
  void refuse_packet(Instant now, ConstBytes packet, const dataplane::IpPacket& header);
  // Routes the packets whose lookups have ended.
  void release_packets(Instant now);
  // Call when a route may have changed.
  void end_burst() { outbound_.reset(); }

 private:
  // Consecutive IP packets for one destination, which need only one search for the session.
  struct OutboundBurst {
    Instant at;
    Address destination;
    Address client;  // see send_packet()
    wireguard::PeerHandle session;
  };

  void route_or_reject(Instant now, ConstBytes packet, const dataplane::IpPacket& header);
  // `client` selects the routes of a WireGuard client. It must be a validated source address, since
  // a local program could put any address into its packets.
  void send_packet(Instant now, ConstBytes packet, const dataplane::IpPacket& header,
                   const Address& client = {});
  Session* session_for(Instant now, const Address& destination, const Address& client);

  Service<SessionOpener> opener_;
  const Streams& streams_;
  const PathManager& paths_;
  LinkRepairManager& link_repair_;
  WgClientManager& wg_clients_;
  RouteSelector& routes_;
  const Connector& connector_;
  const ForwardingTableBuilder& table_builder_;
  dataplane::IcmpErrorGenerator& icmp_;
  AclEnforcer& access_;
  Lookups& lookups_;
  CopyManager& copies_;
  std::optional<OutboundBurst> outbound_;
};

}  // namespace ginnel::node
