// Tracks the network's WireGuard clients, and manages the tunnels of those whose gateway is this
// node. A client has no certificate, and exchanges only IP packets within its allowed prefixes.
#pragma once
#include "node/core/component.h"
#include "node/core/identity/handshake_history.h"
#include "node/routing/wg_clients/hub_moves.h"

namespace ginnel::node {

class WgClientManager : Component {
 public:
  WgClientManager(const NodeContext& context, const TrustStore& trust,
                  const HandshakeHistory& handshakes)
      : Component(context),
        session_control_(context.services.session_control),
        trust_(trust),
        handshakes_(handshakes) {}
  // `configured` are the [[wireguard.peer]] entries of ginnel.toml, which reach only this node.
  void start(Instant now, std::vector<WgClientConfig> configured);

  // Call before a hub can replace its stored record.
  void load_hub_moves(ConstBytes stored, const std::vector<records::RecordPtr>& records);
  // Call after refresh(), and when a hub's record has changed.
  void review_hubs();
  const HubMoves& hub_moves() const { return hub_moves_; }

  // Call when the record set has changed.
  void refresh(Instant now);
  // Rebuilds clients(), and opens or closes tunnels accordingly. Call when pins have changed, and
  // at next_end(). Emits RoutesChanged.
  void reconcile(Instant now);
  const WgClientList& clients() const { return clients_; }
  // Includes those that are not usable, such as for want of their gateway's certificate.
  const std::vector<WgClientList::Client>& recorded() const { return recorded_; }
  std::optional<Wall> next_end() const { return next_end_; }

  // Fails without side effects with kNameTaken, kExists (duplicate key), kAddressInUse, kUsage
  // (weak or local key) or kInternal (too many peers).
  Result<void, Error> add(Instant now, WgClientConfig client);
  // Applies the addresses of the client's DNS name. An unchanged result does not undo roaming.
  void set_resolved(Instant now, std::string_view name, const std::vector<Endpoint>& endpoints);
  bool has(std::string_view name) const { return find_name(name) != nullptr; }
  // Returns null unless ginnel.toml has a client with this name.
  const WgClientConfig* find_configured(std::string_view name) const;

  // The tunnel of one of clients(), or null.
  Session* tunnel_of(const WgClientList::Client& client) const;
  // The addresses of those of clients() that have a tunnel here.
  std::vector<Prefix> served_addresses() const;
  // Whether there are any.
  bool is_gateway() const;
  // For the route advertisement, and so at most as many as fit into it.
  std::vector<Id> online_clients(Instant now) const;
  static bool is_online(Instant now, const Session& session);

  Session* find_name(std::string_view name) const;
  // Longest-prefix match on allowed IPs (cryptokey routing, WireGuard paper section 2).
  Session* find_by_address(const Address& address) const;

 private:
  Result<void, Error> check(const WgClientConfig& client) const;
  bool overlaps_overlay(const Prefix& range) const;
  bool is_key_of_node(const crypto::SessionPublic& key) const;
  bool is_usable(const Address& address) const;
  void update_tunnels(Instant now);

  Service<SessionControl> session_control_;
  const TrustStore& trust_;
  const HandshakeHistory& handshakes_;
  std::vector<WgClientList::Client> recorded_;  // not revoked, oldest first
  WgClientList clients_;
  HubMoves hub_moves_;
  std::optional<Wall> next_end_;
};

}  // namespace ginnel::node
