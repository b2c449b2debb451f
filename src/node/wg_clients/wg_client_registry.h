// The records of the WireGuard clients whose gateway is this node.
//
// The gateway signs the records as part of its route advertisement, so every node holds a copy, and
// a restored gateway takes back any copy with a greater version. Hubs revoke and tag a client as
// they do a node, by its Id. The gateway folds those changes into its records, which outlive them.
#pragma once
#include "node/hub_server/hub_server.h"
#include "node/wg_clients/wg_client_manager.h"

namespace ginnel::node {

// Applies the hubs' tag changes to `client`. Returns false if it or its creator is revoked.
bool apply_hub_decisions(wire::WgClient& client, const Id& gateway, const TrustStore& trust,
                         const MemberRegistry& members);

// The stored form of a WgClientRegistry.
struct StoredWgClients {
  // Returns nullopt for corrupt data.
  static std::optional<StoredWgClients> parse(ConstBytes stored);

  std::uint64_t version = 0;
  std::vector<wire::WgClient> exported;
  std::vector<crypto::SessionPublic> disabled;
};

class WgClientRegistry : Component {
 public:
  WgClientRegistry(const NodeContext& context, const TrustStore& trust, HubServer& hub,
                   WgClientManager& tunnels)
      : Component(context),
        observer_(context.services.observer),
        trust_(trust),
        hub_(hub),
        tunnels_(tunnels) {}
  // `configured` are the [[wireguard.peer]] entries of ginnel.toml.
  void start(Instant now, ConstBytes stored, std::vector<WgClientConfig> configured);

  // Errors: kDenied (the creator lacks a tag), kNameTaken, kRevoked, and those of
  // WgClientManager::add().
  Result<void, Error> add(Instant now, wire::WgClient client);
  // Undoes add(). Unlike revoke(), it leaves the name and the key usable.
  void withdraw(Instant now, const wire::WgClient& client);
  // Returns false if this node is not the gateway of such a client.
  bool revoke(Instant now, std::string_view name);

  bool has_records() const { return !exported_.empty(); }
  std::uint64_t version() const { return version_; }
  // The clients with mesh access, including those whose creator is cut off.
  std::vector<wire::WgClient> advertised(Instant now) const;

  // Adopts the records in one of this node's own advertisements, whose signature was verified.
  void recover(const wire::RouteAdvertisement& own);
  // Applies revocations and tag changes, and opens or closes tunnels accordingly.
  void reconcile(Instant now);

 private:
  Result<void, Error> check_creator(const wire::WgClient& client) const;
  bool is_creator_member(const wire::WgClient& client) const;
  Session* tunnel_of(const wire::WgClient& client) const;
  void update_tunnel(Instant now, const wire::WgClient& client);
  void remove(const wire::WgClient& client);
  void store(std::uint64_t new_version);

  Service<ChangeObserver> observer_;
  const TrustStore& trust_;
  HubServer& hub_;
  WgClientManager& tunnels_;
  std::uint64_t version_ = 0;
  std::vector<wire::WgClient> exported_;
  std::set<crypto::SessionPublic> disabled_;  // revoked, but still in ginnel.toml
};

}  // namespace ginnel::node
