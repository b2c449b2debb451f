#include <ginnel/remedy.h>

#include "base/problem_ids.h"
#include "node/admin/administration.h"

namespace ginnel::node {

// A name that was reserved may have been given away by a stale or stolen hub, so its holder is
// never approved as a side effect.
std::vector<records::Naming> Administration::plan_approvals(const records::Policy& policy) const {
  std::set<std::string> reserved;
  for (const records::RecordPtr& record : authority_.all<records::Policy>())
    reserved.merge(record->as<records::Policy>().names());
  for (const records::RecordPtr& record : authority_.all<records::PendingPolicy>())
    reserved.merge(record->as<records::PendingPolicy>().policy.names());
  for (const records::RecordPtr& record : authority_.all<records::Invitation>()) {
    const auto& terms = record->as<records::Invitation>();
    if (!terms.is_binding()) reserved.insert(terms.name);
  }

  std::map<std::string, std::map<Id, records::Provenance>> claimants;
  for (const records::Member& member : registry_.members()) {
    if (has_renamed_itself(member)) continue;
    if (member.verdict == records::Verdict::kValid && !member.membership.terms().is_ephemeral)
      claimants[member.name][member.id] = member.membership.provenance();
  }
  std::vector<records::Naming> out;
  for (const std::string& name : policy.names()) {
    auto& holders = claimants[name];
    const Pins::Entry* pin = trust_.pins().find(trust_.pins().holder_of_name(name).value_or(Id()));
    if (pin && pin->is_verified) holders[pin->provenance.id] = pin->provenance;
    if (reserved.contains(name) || holders.size() != 1) continue;
    const auto& [id, from] = *holders.begin();
    if (!authority_.is_name_approved(from) && authority_.check(from) == records::Verdict::kValid &&
        !registry_.is_retired(name, id))
      out.push_back({id, name});
  }
  return out;
}

Result<void, Error> Administration::apply_policy(Instant now, records::Policy policy,
                                                 std::chrono::seconds confirm_timeout) {
  return sign_policy(now, std::move(policy), records::Policy::Origin::kApply, confirm_timeout);
}

Result<void, Error> Administration::sign_policy(Instant now, records::Policy policy,
                                                records::Policy::Origin origin,
                                                std::chrono::seconds confirm_timeout) {
  if (auto allowed = signer_.check("change the policy"); !allowed) return allowed;
  if (const std::string problem = policy.problem(); !problem.empty())
    return Fail(
        Error{Errc::kConfigValue, "the policy is invalid: " + problem, hints::kCheckPolicySyntax});
  if (auto allowed = signer_.check_level(policy); !allowed) return allowed;
  for (const auto& [name, target] : policy.dns.aliases) {
    // A member that a stale hub has since enrolled under the name must not block other changes.
    const bool is_new_service = wire::is_tag_target(target) && names_->service_tag(name).empty();
    if (is_new_service && is_name_in_use(name, Id())) {
      return Fail(Error{Errc::kNameTaken,
                        "cannot name a service " + name + ": a member has that name",
                        "rename or remove that member first, or choose another name"});
    }
  }
  if (confirm_timeout < 0s || confirm_timeout.count() > acl::kRollbackSecondsMax)
    return Fail(Error{Errc::kUsage, "the confirmation timeout must be at most 1h",
                      hints::kCheckPolicyOptions});
  if (rules_.denies_all() && confirm_timeout > 0s)
    return Fail(Error{Errc::kUsage,
                      "the previous policy was lost or is unreadable, so there can be no rollback",
                      hints::kApplyConfirmedPolicy});
  for (const records::Naming& approval : plan_approvals(policy)) {
    if (auto done = sign(now, approval); !done) return done;
  }
  policy.origin = origin;
  // Superseding an unreadable policy is one way to unblock the nodes.
  std::vector<records::RecordPtr> earlier = authority_.unreadable_records();
  std::erase_if(earlier,
                [](const records::RecordPtr& record) { return !record->is_policy_change(); });
  records::append_new(earlier, {rules_.latest()});
  const records::RecordPtr replaced = records::Authority::newest(earlier);
  // An equal policy is signed too, in order to supersede a version that this node has not seen.
  if (confirm_timeout == 0s) return sign(now, std::move(policy), replaced);
  const bool is_contested = rules_.rollback_at() &&
                            records::short_id(rules_.latest()->hash) == own_trial_ &&
                            (is_trial_contested_ || !(policy == rules_.policy()));
  const auto done =
      sign(now,
           records::PendingPolicy{std::move(policy),
                                  static_cast<std::uint32_t>(confirm_timeout.count())},
           replaced);
  if (!done || !rules_.latest()) return done;
  own_trial_ = records::short_id(rules_.latest()->hash);
  is_trial_contested_ = is_contested;
  return {};
}

Result<void, Error> Administration::confirm_policy(Instant now, std::string_view id) {
  if (auto allowed = signer_.check("change the policy"); !allowed) return allowed;
  if (!rules_.rollback_at()) {
    return Fail(Error{Errc::kUsage,
                      rules_.was_rolled_back() ? "too late to confirm: the policy was rolled back"
                                               : "no policy is pending confirmation",
                      hints::kApplyPolicy});
  }
  // Another admin's change may have replaced the one that the caller has tried out.
  const std::string pending = records::short_id(rules_.latest()->hash);
  if (id.empty() ? pending != own_trial_ || is_trial_contested_ : id != pending) {
    return Fail(
        Error{Errc::kConflict,
              !id.empty() ? "the pending policy is not " + std::string(id)
              : pending == own_trial_
                  ? "the pending policy has replaced another one on trial, and may not be yours"
                  : "the pending policy was applied on another node",
              Remedy::kConfirmPolicy,
              {pending}});
  }
  return sign_policy(now, rules_.policy(), records::Policy::Origin::kConfirm, 0s);
}

Result<void, Error> Administration::rollback_policy(Instant now, std::string_view id,
                                                    std::chrono::seconds confirm_timeout) {
  if (auto allowed = signer_.check("change the policy"); !allowed) return allowed;
  if (id.empty() && rules_.denies_all())
    return Fail(Error{Errc::kUsage, "this node lacks records, so it cannot tell what to undo",
                      hints::kRollBackById});
  // A late call must not undo two changes. A restart ends the trial only on this node.
  if (id.empty() && rules_.was_rolled_back()) {
    const std::uint32_t seconds = rules_.latest()->as<records::PendingPolicy>().rollback_seconds;
    if (seconds == 0 || records::to_wall(rules_.latest()->time + seconds) <= wall(now))
      return Fail(Error{Errc::kUsage, "the last change has already been rolled back",
                        hints::kRollBackFurther});
  }
  // Signing the confirmed policy again would endorse it even if a thief had signed it.
  if (id.empty() && (rules_.rollback_at() || rules_.was_rolled_back()))
    return sign(now, records::PendingPolicy{}, rules_.latest());

  std::vector<records::RecordPtr> candidates = authority_.all<records::Policy>();
  std::erase_if(candidates, [&](const records::RecordPtr& record) {
    return id.empty() ? record->as<records::Policy>() == rules_.policy()
                      : records::short_id(record->hash) != id;
  });
  if (const records::RecordPtr target = records::Authority::newest(candidates))
    return sign_policy(now, target->as<records::Policy>(), records::Policy::Origin::kRollback,
                       confirm_timeout);
  if (!id.empty())
    return Fail(Error{Errc::kUsage, "no confirmed policy has the id " + std::string(id),
                      hints::kShowAuditLog});
  return Fail(Error{Errc::kUsage, "there is no earlier policy",
                    "to allow all traffic, apply a file with allow = \"all\""});
}

}  // namespace ginnel::node
