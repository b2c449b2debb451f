// Changes a node's ACL tags or name (`ginnel nodes tag`, `ginnel nodes rename`):
//
//   1. A hub signs an override.
//   2. Every node verifies and stores it, and applies the new tags to its ACL.
//   3. The affected node requests a matching certificate.
#pragma once
#include "node/acl/record_distributor.h"
#include "node/certificate/certificate_manager.h"
#include "node/hub_server/hub_server.h"

namespace ginnel::node {

class AttributeOverrides : Component {
 public:
  AttributeOverrides(const NodeContext& context, const LocalIdentity& own, TrustStore& trust,
                     const HubServer& hub, CertificateManager& certificate)
      : Component(context),
        names_(context.services.names),
        observer_(context.services.observer),
        own_(own),
        trust_(trust),
        hub_(hub),
        certificate_(certificate),
        distributor_(context) {}
  void start(Instant now, ConstBytes stored);

  // Both return the Id of the node, which may be offline. Errors: kSharedSecret, kNotAHub,
  // kUnknownPeer, kDenied (network key required), kUsage, kNameTaken, kInternal (quota exceeded).
  Result<Id, Error> tag(Instant now, std::string_view peer,
                        const std::map<std::string, std::string>& set,
                        const std::vector<std::string>& del);
  Result<Id, Error> rename(Instant now, std::string_view peer, const std::string& name);
  // Returns the effective ACL tags. On a hub this also works for offline nodes.
  std::vector<wire::Tag> tags_of(const Id& id) const;
  std::vector<wire::Tag> tags_of(KnownWgClient client) const;
  // Whether every override has been stored, and sent on this session.
  bool is_flushed(const Session& session) const {
    return !store_at_ && distributor_.has_sent_all_to(session);
  }

  void handle_session_up(Instant now, const Session& session);
  void handle_override(Instant now, const Session& session, ConstBytes body);
  // Removes overrides that have expired, or whose signer or target is revoked.
  void prune(Instant now);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const {
    return earlier(store_at_, distributor_.next_timeout());
  }

 private:
  using AttributeOverride = acl::AttributeOverride;

  Result<Id, Error> resolve_target(Instant now, std::string_view peer,
                                   AttributeOverride::Kind kind) const;
  Result<void, Error> check_client_tags(KnownWgClient client,
                                        const std::vector<wire::Tag>& tags) const;
  bool is_name_taken(const std::string& name, const Id& except) const;
  Result<Id, Error> sign(Instant now, AttributeOverride attribute);
  std::optional<Id> verify_signer(const AttributeOverride& attribute, Wall at) const;
  bool is_uncertified(const AttributeOverride& attribute) const;
  bool is_obsolete(Instant now, const OverrideTable::Entry& entry) const;
  bool apply(Instant now, OverrideTable::Entry entry, const Session* from);
  void distribute(Instant now);
  void store();

  Service<NameResolver> names_;
  Service<ChangeObserver> observer_;
  const LocalIdentity& own_;
  TrustStore& trust_;
  const HubServer& hub_;
  CertificateManager& certificate_;
  RecordDistributor<OverrideTable::Key> distributor_;
  KeyedTokenBucket<Id> invalid_record_limiter_{kInvalidRecordLimit};
  std::optional<Instant> store_at_;
};

}  // namespace ginnel::node
