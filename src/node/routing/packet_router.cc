#include "node/routing/packet_router.h"

#include "node/messaging/streams.h"
#include "node/paths/uplinks/copy_manager.h"

namespace ginnel::node {

void PacketRouter::handle_ip(Instant now, Session& session, ConstBytes packet, MayWait may_wait) {
  const auto header = dataplane::IpPacket::parse(packet);
  if (!header || !table_builder_.is_allowed_source(session, header->source, header->destination)) {
    ++sessions_.losses_of(session).ip_packets;
    return out_.count_drop(header ? DropReason::kWrongSource : DropReason::kNotIp);
  }
  if (may_wait == MayWait::kYes && session.has_mesh_access() &&
      lookups_.hold(now, header->destination, packet, session.handle))
    return;
  const bool is_transit = table_builder_.should_forward(session, *header);
  const acl::Direction direction = is_transit ? acl::Direction::kTransit : acl::Direction::kIn;
  if (!access_.allow_inbound(now, session, direction, packet, *header))
    return out_.count_drop(DropReason::kAclDenied);
  if (!PathManager::is_quiet(now, session)) idle_.record_use(now);
  session.data_at = now;
  copies_.observe(now, session, packet);
  if (is_transit) return send_packet(now, packet, *header, header->source);
  if (!config_.has_ip_stack) return refuse_packet(now, packet.first(header->size), *header);
  out_.emit(TunPacket{to_vector(packet.first(header->size))});
}

// Without a response, the sender would wait for its timeout. A member's daemon can turn its TCP
// connection into a stream, but a WireGuard client or a host behind a router cannot.
void PacketRouter::refuse_packet(Instant now, ConstBytes packet,
                                 const dataplane::IpPacket& header) {
  using namespace dataplane;
  if (std::ranges::count(self_.addresses, header.destination) == 0) return;
  const ConstBytes tcp = packet.subspan(header.header_bytes);
  const bool is_syn =
      header.protocol == kProtocolTcp && !header.is_fragment && tcp.size() >= kTcpHeaderBytes &&
      (std::to_integer<int>(tcp[kTcpFlagsOffset]) & (kTcpSyn | kTcpAck | kTcpRst)) == kTcpSyn;
  const bool can_use_stream = directory_.find_address(header.source) != nullptr;
  const ConstBytes response = is_syn && can_use_stream && streams_.is_published(u16be_at(tcp, 2))
                                  ? icmp_.use_stream(packet, header)
                                  : icmp_.refused(now, packet, header);
  if (response.empty()) return;
  const ConstBytes reply = response.subspan(kVnetHeaderBytes);
  send_packet(now, reply, *IpPacket::parse(reply));
}

void PacketRouter::handle_tun_packet(Instant now, ConstBytes packet) {
  const auto header = dataplane::IpPacket::parse(packet);
  if (!header) return out_.count_drop(DropReason::kNotIp);
  // The forwarding threads' packets are either already filtered or are their own ICMP errors.
  if (!config_.forwarding_threads) {
    if (lookups_.hold(now, header->destination, packet)) return;
    if (!access_.allow_outbound(now, packet, *header))
      return out_.count_drop(DropReason::kAclDenied);
  }
  send_packet(now, packet, *header);
}

void PacketRouter::handle_unrouted_packet(Instant now, ConstBytes packet) {
  const auto header = dataplane::IpPacket::parse(packet);
  if (!header) return out_.count_drop(DropReason::kNotIp);
  if (!lookups_.hold(now, header->destination, packet)) route_or_reject(now, packet, *header);
}

void PacketRouter::release_packets(Instant now) {
  for (const Lookups::Packet& packet : lookups_.handle_timeout(now)) {
    if (!packet.client) {
      route_or_reject(now, packet.bytes, *dataplane::IpPacket::parse(packet.bytes));
    } else if (Session* client = find(*packet.client)) {
      handle_ip(now, *client, packet.bytes, MayWait::kNo);
    }
  }
}

// Does what dataplane::Transmitter would have done with a complete table.
void PacketRouter::route_or_reject(Instant now, ConstBytes packet,
                                   const dataplane::IpPacket& header) {
  if (!table_builder_.has_route(header.destination)) {
    const ConstBytes error = lookups_.is_starting()
                                 ? ConstBytes()
                                 : icmp_.unreachable(now, packet.first(header.size), header);
    if (!error.empty()) out_.emit(TunPacket{to_vector(error.subspan(dataplane::kVnetHeaderBytes))});
    return out_.count_drop(DropReason::kNoRoute);
  }
  if (!access_.allow_outbound(now, packet, header)) return out_.count_drop(DropReason::kAclDenied);
  send_packet(now, packet, header);
}

// Opens the session if necessary, and records its use. Returns null if there is no route.
Session* PacketRouter::session_for(Instant now, const Address& destination, const Address& client) {
  const bool continues_burst = outbound_ && outbound_->at == now &&
                               outbound_->destination == destination && outbound_->client == client;
  if (Session* same = continues_burst ? find(outbound_->session) : nullptr) return same;
  Session* session = nullptr;
  if (const Peer* peer = directory_.find_address(destination)) {
    session = sessions_.find(peer->record.id);
    if (session && session->has_key_pair && PathManager::is_quiet(now, *session)) {
      session->mark_used(now);
      session->data_at = now;
    } else {
      session = opener_->ensure_session(now, peer->record.id);
    }
  } else if (const auto router = routes_.next_hop(now, destination, client)) {
    session = opener_->ensure_session(now, *router);
  } else {
    session = wg_clients_.find_by_address(destination);
  }
  if (session) outbound_ = {now, destination, client, session->handle};
  return session;
}

void PacketRouter::send_packet(Instant now, ConstBytes packet, const dataplane::IpPacket& header,
                               const Address& client) {
  Session* const session = session_for(now, header.destination, client);
  if (!session) {
    // If its exit node is missing or lacks IPv6, a client would wait for its timeout. But if this
    // node has just started and has yet to meet the router, a retransmission will get through.
    const ClientRoutes* const own = routes_.routes_of(client);
    const bool is_final = own && !own->table().find_pending(header.destination);
    const ConstBytes error =
        is_final ? icmp_.unreachable(now, packet.first(header.size), header) : ConstBytes();
    if (!error.empty()) {
      const ConstBytes reply = error.subspan(dataplane::kVnetHeaderBytes);
      send_packet(now, reply, *dataplane::IpPacket::parse(reply));
    }
    return out_.count_drop(DropReason::kNoRoute);
  }
  if (connector_.is_stopped(*session)) return out_.count_drop(DropReason::kNotReady);
  packet = packet.first(header.size);
  if (!sessions_.is_signaling_only(*session) &&
      (copies_.push(now, *session, packet) ||
       link_repair_.push(now, *session, packet, paths_.rtt(*session)))) {
    session->mark_used(now);
    return sessions_.wake(*session);
  }
  // Packets that are here only in case they are copied do not wait, but come in large batches.
  const std::size_t limit = kSessionPacketsMax * (copies_.sees_outbound(*session) ? 8 : 1);
  if (session->packets.size() >= limit) {
    session->packets.pop_front();
    ++sessions_.losses_of(*session).ip_packets;
    out_.count_drop(DropReason::kSessionQueue);
  }
  session->packets.push_back(to_vector(packet));
  const bool begins = !session->has_key_pair && !session->is_backing_off();
  if (begins) device_.start_handshake(now, session->handle);
  sessions_.wake(*session);
}

}  // namespace ginnel::node
