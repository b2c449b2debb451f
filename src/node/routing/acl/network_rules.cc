#include "node/routing/acl/network_rules.h"

namespace ginnel::node {
namespace {

std::string format_rule_count(const acl::Rules& rules) {
  if (rules.empty()) return "no access rules";
  return std::to_string(rules.size()) + (rules.size() == 1 ? " access rule" : " access rules");
}

// Other selectors match no node, or possibly all of them. Of all nodes, the members of services are
// watched, since /etc/hosts must follow their changes without a query.
std::vector<directory::Key> reachable_keys(const acl::Rules& rules, const acl::Principal& self,
                                           const wire::DnsSettings& dns) {
  using Selector = acl::PrincipalSelector::Kind;
  std::vector<directory::Key> out;
  bool reaches_all = rules.empty();
  for (const acl::Rule& rule : rules) {
    if (!acl::any_matches(rule.from, self)) continue;
    for (const acl::PrincipalSelector& to : rule.to) {
      reaches_all |= to.kind == Selector::kAny;
      if (to.kind == Selector::kTag) out.push_back(directory::tag_key(to.text));
      if (to.kind == Selector::kName) out.push_back(directory::name_key(to.text));
      if (to.kind == Selector::kId) out.push_back(directory::id_key(to.id));
      if (to.kind == Selector::kSameOwner && !self.owner.empty())
        out.push_back(directory::owner_key(self.owner));
      if (to.kind == Selector::kOwner)
        out.push_back(directory::owner_key(to.text.substr(acl::kOwnerPrefix.size())));
    }
  }
  if (!reaches_all) return out;
  for (const std::string& tag : dns.service_tags()) out.push_back(directory::tag_key(tag));
  return out;
}

}  // namespace

// A node that is offline may have no pin here, and then nobody is known to hold its name.
acl::Principal NetworkRules::principal_of(const PeerRecord& record) const {
  const auto holder = names_->holder_of(record.name);
  return {.id = record.id,
          .name = record.name,
          .tags = record.tags,
          .addresses = record.addresses,
          .former_ids = record.former_ids,
          .holds_name =
              holder ? holder->id == record.id : permits_name(record.name, record.is_name_approved),
          .owner = record.owner};
}

void NetworkRules::refresh(Instant now) {
  const records::RecordPtr confirmed = authority_.current<records::Policy>();
  const records::RecordPtr pending = authority_.current<records::PendingPolicy>();
  const records::RecordPtr before = std::exchange(latest_, confirmed);
  const bool was_pending = std::exchange(rollback_at_, std::nullopt).has_value();
  const records::RecordPtr was_in_effect = std::exchange(in_effect_, confirmed);
  policy_ = confirmed ? confirmed->as<records::Policy>() : records::Policy();
  if (pending && (!confirmed || confirmed->version < pending->version)) {
    latest_ = pending;
    const auto& [policy, rollback_seconds] = pending->as<records::PendingPolicy>();
    const auto signed_at = authority_.set().find(pending->hash)->signed_at;
    // The age is only the sender's word, so an old trial must not be replayed to a new node.
    const bool is_recent = is_recent_trial(*pending, validation_time(now));
    if (is_recent && signed_at && now < *signed_at + rollback_seconds * 1s) {
      rollback_at_ = *signed_at + rollback_seconds * 1s;
      in_effect_ = pending;
      policy_ = policy;
    }
  }
  was_rolled_back_ = latest_ != in_effect_;
  // Among the missing records may be the removal of the key that has signed this policy.
  if (denies_all()) {
    in_effect_ = nullptr;
    policy_ = {};
    rollback_at_.reset();
  }
  const acl::Rules rules_before = std::exchange(active_, policy_.expanded_rules());
  if (denies_all()) {
    active_ = acl::Rules(1);
  } else if ((latest_ != before || in_effect_ != was_in_effect) && !was_rolled_back_) {
    out_.notice(Notice::Level::kInfo, {},
                "policy updated: " + format_rule_count(active_) +
                    (rollback_at_ ? ", pending confirmation" : ""));
  } else if (was_pending && !rollback_at_) {
    out_.notice(
        Notice::Level::kInfo, {},
        "policy change not confirmed; rolled back (" + format_rule_count(active_) + " in effect)");
  }
  reserved_names_ = policy_.names();
  out_.forwarding_changed();

  const acl::Principal self_before = std::exchange(own_principal_, principal_of(self_));
  directory_service_->set_reachable(now, reachable_keys(active_, own_principal_, policy_.dns));
  assigned_routes_ = policy_.routes_for(own_principal_);
  routes_.handle_network_policy(now, policy_);
  // While an unreadable record blocks the node, its rules stay the same when the missing records
  // arrive. Those who wait for the records must still be told.
  const bool was_incomplete = std::exchange(is_incomplete_, records_.is_incomplete());
  const bool has_caught_up = was_incomplete && !is_incomplete_;
  if (has_caught_up || in_effect_ != was_in_effect || active_ != rules_before ||
      (in_effect_ && own_principal_ != self_before))
    emit(PolicyChanged{});
  handle_sync();  // a network's only hub may need none
}

void NetworkRules::handle_sync() {
  if (latest_ || has_synced_ || denies_all() || !records_.is_up_to_date()) return;
  has_synced_ = true;
  emit(PolicyChanged{});
}

}  // namespace ginnel::node
