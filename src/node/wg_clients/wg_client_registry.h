// The records of the WireGuard clients whose gateway is this node.
//
// The gateway signs the records as part of its route advertisement, so every node holds a copy, and
// a restored gateway takes back any copy with a greater version. Admins revoke and tag a client as
// they do a node, by its Id. That leaves these records as they are, so that it can be undone.
#pragma once
#include "node/identity/local_identity.h"
#include "node/wg_clients/wg_client_manager.h"

namespace ginnel::node {

// The client's end date, or that of the node that created it, whichever is earlier.
Wall end_of(const wire::WgClient& client, const Id& gateway, const TrustStore& trust);
// Whether the client, its owner, or the node that created it, is revoked.
bool is_revoked(const wire::WgClient& client, const Id& gateway,
                const records::Authority& authority);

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
  WgClientRegistry(const NodeContext& context, const LocalIdentity& own, const TrustStore& trust,
                   WgClientManager& tunnels)
      : Component(context),
        observer_(context.services.observer),
        own_(own),
        trust_(trust),
        tunnels_(tunnels) {}
  // `configured` are the [[wireguard.peer]] entries of ginnel.toml.
  void start(Instant now, ConstBytes stored, std::vector<WgClientConfig> configured);

  // Errors: kDenied (the creator lacks a tag), kNameTaken, kRevoked, and those of
  // WgClientManager::add().
  Result<void, Error> add(Instant now, wire::WgClient client);
  // Undoes add(). Unlike revoke(), it leaves the name and the key usable.
  void withdraw(Instant now, const wire::WgClient& client);
  // Needs no admin key. Returns false if this node is not the gateway of such a client.
  bool revoke(Instant now, std::string_view name);

  bool has_records() const { return !exported_.empty(); }
  std::uint64_t version() const { return version_; }
  // The clients with mesh access, including those whose creator is not a member.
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
  const LocalIdentity& own_;
  const TrustStore& trust_;
  WgClientManager& tunnels_;
  std::uint64_t version_ = 0;
  std::vector<wire::WgClient> exported_;
  std::map<crypto::SessionPublic, NodeTags> configured_tags_;
  std::set<crypto::SessionPublic> disabled_;  // revoked, but still in ginnel.toml
};

}  // namespace ginnel::node
