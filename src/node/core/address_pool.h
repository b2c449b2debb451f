// Decides whether an overlay IPv4 address is free, for hubs and admins alike. It looks only
// at the records that assign the address in question.
#pragma once
#include "node/core/component.h"
#include "proto/records/registry.h"

namespace ginnel::node {

struct AddressUse {
  // Ordered by the strength of the claim.
  enum State : std::uint8_t {
    kUnused,
    kReleased,     // by a former node or client, which a firewall may still trust
    kUnconfirmed,  // its node may be readmitted, but a revoked hub can invent any number of them
    kPromised,     // by an open token
    kTaken,
  };
  State state = kUnused;
  std::string holder{};  // for an error message
};

class AddressPool : Component {
 public:
  AddressPool(const NodeContext& context, const TrustStore& trust)
      : Component(context),
        names_(context.services.names),
        trust_(trust),
        registry_(trust.authority(), context.self.identity_key) {}

  // The strongest claim, ignoring those of the node `except`.
  AddressUse use_of(Instant now, const Address& address, const Id& except = {}) const;
  // The first unused one of the Id's candidates, counting from `first`, or else the first that is
  // neither promised nor taken. Never a reserved one.
  std::optional<Address> allocate(Instant now, const Id& id, std::uint32_t first = 0) const;

 private:
  AddressUse use_by(Instant now, const records::RecordPtr& record, const Id& except) const;

  Service<NameResolver> names_;
  const TrustStore& trust_;
  records::Registry registry_;
};

}  // namespace ginnel::node
