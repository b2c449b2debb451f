// The network policy that is in effect on this node, as a view of the record set.
#pragma once
#include "node/routing/routes/route_selector.h"
#include "node/trust/record_service.h"

namespace ginnel::node {

class NetworkRules : Component {
 public:
  NetworkRules(const NodeContext& context, const records::Authority& authority,
               const RecordService& records, RouteSelector& routes)
      : Component(context),
        names_(context.services.names),
        directory_service_(context.services.directory),
        authority_(authority),
        records_(records),
        routes_(routes) {}

  // As it was written. Empty if there is none, and while denies_all().
  const records::Policy& policy() const { return policy_; }
  // Whether the node's name is approved, or is one that policy() does not rely on.
  bool permits_name(std::string_view name, bool is_approved) const {
    return is_approved || !reserved_names_.contains(std::string(name));
  }
  acl::Principal principal_of(const PeerRecord& record) const;
  // The record that policy() is from, or null.
  const records::RecordPtr& in_effect() const { return in_effect_; }
  const std::vector<AcceptRule>& assigned_routes() const { return assigned_routes_; }
  // The rules without groups. While denies_all(), this is a single rule that matches
  // nothing.
  const acl::Rules& active() const { return active_; }
  bool denies_all() const { return records_.denies_all(); }
  // Whether policy() can be taken for the network's. An empty one may only mean that the node has
  // not fetched it yet, as after a change of identity.
  bool is_known() const { return !denies_all() && (latest_ || has_synced_); }
  // The newest Policy or PendingPolicy, or null.
  const records::RecordPtr& latest() const { return latest_; }
  // Set while a policy is pending confirmation. A restart rolls it back too.
  std::optional<Instant> rollback_at() const { return rollback_at_; }
  bool was_rolled_back() const { return was_rolled_back_; }

  // Call when the record set or this node's name or tags have changed, and at rollback_at(). Emits
  // PolicyChanged.
  void refresh(Instant now);
  // Call when a sync may have ended, after refresh(). Emits PolicyChanged if this reveals that the
  // network has no policy.
  void handle_sync();

 private:
  Service<NameResolver> names_;
  Service<DirectoryService> directory_service_;
  const records::Authority& authority_;
  const RecordService& records_;
  RouteSelector& routes_;
  records::RecordPtr latest_;
  records::RecordPtr in_effect_;
  records::Policy policy_;
  std::set<std::string> reserved_names_;  // of policy_
  acl::Principal own_principal_;
  acl::Rules active_;
  std::vector<AcceptRule> assigned_routes_;
  std::optional<Instant> rollback_at_;
  bool was_rolled_back_ = false;
  bool is_incomplete_ = false;  // as of the last refresh()
  bool has_synced_ = false;     // tracked only while there is no policy
};

}  // namespace ginnel::node
