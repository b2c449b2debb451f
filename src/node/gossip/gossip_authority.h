// Decides which node may say what by gossip, and in whose name. There is one row for each thing
// that is said in a node's name; session/authority.h has the rows for frames. SECURITY.md and
// docs/wire/ginnel.md section 15 explain the same rows.
//
// For something new, write its row first. Pure; allocates.
#pragma once
#include <span>

#include "base/allowance.h"
#include "node/directory.h"
#include "node/identity/own_identity.h"
#include "node/identity/pins.h"
#include "proto/swim/authority.h"

namespace ginnel::node {

struct GossipRow {
  swim::Saying saying;
  bool by_signature = false;  // others may pass it on
  std::string_view name;      // part of what is signed
};
std::span<const GossipRow> gossip_authority_rows();

class GossipAuthority final : public swim::Authority {
 public:
  // Queries of one node that we answer and pass on.
  static constexpr Allowance kQueries{256, 50ms};
  // Push/pulls of one node: each costs our whole state.
  static constexpr Allowance kPulls{16, 1s};
  // Signatures that turn out to be false, of one node that brings them. Then those that it passes
  // on are refused for a while without a check, since a check costs some 60 us.
  static constexpr Allowance kFalseSignatures{32, 100ms};

  // All three must outlive it.
  GossipAuthority(const Directory& directory, const Pins& pins, const OwnIdentity& own)
      : directory_(directory), pins_(pins), own_(own), self_(own.id()) {}

  bool believes(Instant now, const swim::Claim& claim) override;
  bool may_pull(Instant now, const Endpoint& from) override {
    return pulls_.take(now, from.address);
  }
  ByteVector sign(swim::Saying saying, ConstBytes content) const override;
  bool is_member(std::string_view name) const override {
    return pins_.holder_of_name(name).has_value();
  }
  void certify(std::string_view member, bool proven, swim::serf::Tags& tags) const override;

 private:
  bool is_vouched_for(const swim::Claim& claim) const;
  bool is_proven(Instant now, const Id& member, const swim::Claim& claim);
  std::optional<crypto::IdentityPublic> key_of(const Id& member) const;
  ByteVector message_of(const GossipRow& row, ConstBytes content) const;

  const Directory& directory_;
  const Pins& pins_;
  const OwnIdentity& own_;
  Id self_;
  Allowances<Id> queries_{kQueries};
  Allowances<Address> pulls_{kPulls};
  Allowances<Address> false_signatures_{kFalseSignatures};
};

}  // namespace ginnel::node
