// The network-wide ACL that is in effect on this node, as a view of the record set.
#pragma once
#include "node/replication/record_service.h"

namespace ginnel::node {

class NetworkRules : Component {
 public:
  NetworkRules(const NodeContext& context, const records::Authority& authority,
               const RecordService& records)
      : Component(context), authority_(authority), records_(records) {}

  // While the node lacks records, this is a single rule that matches nothing.
  const acl::Rules& active() const { return active_; }
  bool denies_all() const { return records_.is_incomplete(); }
  // The newest Policy or PendingPolicy, or null.
  const records::RecordPtr& latest() const { return latest_; }
  // Set while rules are pending confirmation. A restart rolls them back too.
  std::optional<Instant> rollback_at() const { return rollback_at_; }

  // Call when the record set has changed, and at rollback_at().
  void refresh(Instant now);

 private:
  const records::Authority& authority_;
  const RecordService& records_;
  records::RecordPtr latest_;
  acl::Rules active_;
  std::optional<Instant> rollback_at_;
};

}  // namespace ginnel::node
