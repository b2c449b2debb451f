// Manages the tunnels of plain WireGuard clients, which have no certificate and
// exchange only IP packets within their allowed prefixes.
#pragma once
#include "node/core/component.h"
#include "node/identity/handshake_history.h"

namespace ginnel::node {

class WgClientManager : Component {
 public:
  WgClientManager(const NodeContext& context, const TrustStore& trust,
                  const HandshakeHistory& handshakes)
      : Component(context),
        names_(context.services.names),
        session_control_(context.services.session_control),
        trust_(trust),
        handshakes_(handshakes) {}

  // Fails without side effects with kNameTaken, kExists (duplicate key), kAddressInUse, kUsage
  // (weak or local key) or kInternal (too many peers).
  Result<void, Error> add(Instant now, WgClientConfig client);
  // Applies the addresses of the client's DNS name. An unchanged result does not undo roaming.
  void set_resolved(Instant now, std::string_view name, const std::vector<Endpoint>& endpoints);
  // Dry run of add(), excluding the device's own checks.
  Result<void, Error> check(const WgClientConfig& client) const;
  // Removes the client and closes its session.
  void remove(std::string_view name);
  bool has(std::string_view name) const { return find_name(name) != nullptr; }
  // Deterministically picks free overlay addresses for `key`, IPv4 first. Fails with kAddressInUse
  // if none is left.
  Result<std::vector<Address>, Error> free_addresses(const crypto::SessionPublic& key) const;

  // Returns the clients with mesh access, for the route advertisement.
  std::vector<wire::WgClient> advertised_clients(Instant now) const;
  static bool is_online(Instant now, const Session& session);

  Session* find_name(std::string_view name) const;
  // Longest-prefix match on allowed IPs (cryptokey routing, WireGuard paper section 2).
  Session* find_by_address(const Address& address) const;

 private:
  bool is_taken(const Address& address) const;
  Result<void, Error> check_mesh_access(const WgClientConfig& client) const;

  Service<NameResolver> names_;
  Service<SessionControl> session_control_;
  const TrustStore& trust_;
  const HandshakeHistory& handshakes_;
};

}  // namespace ginnel::node
