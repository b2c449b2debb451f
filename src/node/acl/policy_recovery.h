// Keeps a node closed after corruption has destroyed its rules, tag changes or revocations. All
// traffic that access rules cover is denied, also after a restart, until the state is relearned:
//
//   - A peer sends a summary of its state to its hubs (POLICY_CHECK), and opens when a hub with the
//     same state echoes it. A member therefore cannot open it by replaying old rules.
//   - A hub starts only if it lost nothing but the rules, or if the operator accepts the loss. It
//     opens when it has signed rules again.
#pragma once
#include "node/acl/attribute_overrides.h"
#include "node/acl/network_rules.h"

namespace ginnel::node {

class PolicyRecovery : Component {
 public:
  PolicyRecovery(const NodeContext& context, const TrustStore& trust, NetworkRules& rules,
                 const AttributeOverrides& overrides)
      : Component(context), trust_(trust), rules_(rules), overrides_(overrides) {}
  void start(Instant now, PolicyLoss loss);

  // Describes the problem for as long as traffic is denied.
  std::optional<Notice> problem() const;

  void handle_check(const Session& session, ConstBytes body);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const { return next_check_; }

 private:
  ByteVector summary() const;
  void finish();

  const TrustStore& trust_;
  NetworkRules& rules_;
  const AttributeOverrides& overrides_;
  PolicyLoss loss_ = PolicyLoss::kNone;
  std::optional<Instant> next_check_;
};

}  // namespace ginnel::node
