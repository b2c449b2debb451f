// The network policy that is in effect on this node, as a view of the record set.
#pragma once
#include "node/replication/record_service.h"

namespace ginnel::node {

acl::Principal to_principal(const PeerRecord& record);

class NetworkRules : Component {
 public:
  NetworkRules(const NodeContext& context, const records::Authority& authority,
               const RecordService& records)
      : Component(context), authority_(authority), records_(records) {}

  // As it was written. Empty if there is none, and while denies_all().
  const records::Policy& policy() const { return policy_; }
  // The record that policy() is from, or null.
  const records::RecordPtr& in_effect() const { return in_effect_; }
  const std::vector<AcceptRule>& assigned_routes() const { return assigned_routes_; }
  // The rules without groups. While the node lacks records, this is a single rule that matches
  // nothing.
  const acl::Rules& active() const { return active_; }
  bool denies_all() const { return records_.is_incomplete(); }
  // The newest Policy or PendingPolicy, or null.
  const records::RecordPtr& latest() const { return latest_; }
  // Set while a policy is pending confirmation. A restart rolls it back too.
  std::optional<Instant> rollback_at() const { return rollback_at_; }
  bool was_rolled_back() const { return was_rolled_back_; }

  // Call when the record set or this node's name or tags have changed, and at rollback_at(). Emits
  // PolicyChanged.
  void refresh(Instant now);

 private:
  const records::Authority& authority_;
  const RecordService& records_;
  records::RecordPtr latest_;
  records::RecordPtr in_effect_;
  records::Policy policy_;
  acl::Principal own_principal_;
  acl::Rules active_;
  std::vector<AcceptRule> assigned_routes_;
  std::optional<Instant> rollback_at_;
  bool was_rolled_back_ = false;
};

}  // namespace ginnel::node
