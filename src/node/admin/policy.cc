#include "node/admin/administration.h"

namespace ginnel::node {

Result<void, Error> Administration::apply_policy(Instant now, records::Policy policy,
                                                 std::chrono::seconds confirm_timeout) {
  if (auto allowed = signer_.check("change the policy"); !allowed) return allowed;
  if (const std::string problem = policy.problem(); !problem.empty())
    return Fail(Error{Errc::kConfigValue, "the policy is invalid: " + problem,
                      "ginnel policy check --help"});
  if (confirm_timeout < 0s || confirm_timeout.count() > acl::kRollbackSecondsMax)
    return Fail(Error{Errc::kUsage, "the confirmation timeout must be at most 1h",
                      "ginnel policy apply --help"});
  if (rules_.denies_all() && confirm_timeout > 0s)
    return Fail(Error{Errc::kUsage, "the previous policy was lost, so there can be no rollback",
                      "ginnel policy apply FILE --confirm"});
  // An equal policy is signed too, in order to supersede a version that this node has not seen.
  if (confirm_timeout == 0s) return sign(now, std::move(policy), rules_.latest());
  return sign(now,
              records::PendingPolicy{std::move(policy),
                                     static_cast<std::uint32_t>(confirm_timeout.count())},
              rules_.latest());
}

Result<void, Error> Administration::confirm_policy(Instant now, std::string_view id) {
  if (auto allowed = signer_.check("change the policy"); !allowed) return allowed;
  if (!rules_.rollback_at()) {
    return Fail(Error{Errc::kUsage,
                      rules_.was_rolled_back() ? "too late to confirm: the policy was rolled back"
                                               : "no policy is pending confirmation",
                      "ginnel policy apply FILE"});
  }
  // Another admin's change may have replaced the one that the caller has tried out.
  const std::string pending = records::short_id(rules_.latest()->hash);
  const bool is_own =
      rules_.latest()->signer == signer_.appointment()->as<records::Appointment>().admin;
  if (id.empty() ? !is_own : id != pending) {
    return Fail(Error{
        Errc::kConflict,
        id.empty() ? "the pending policy was applied with another admin key"
                   : "the pending policy is not " + std::string(id),
        "review it with `ginnel policy show`, then run `ginnel policy confirm " + pending + "`"});
  }
  return apply_policy(now, rules_.policy(), 0s);
}

Result<void, Error> Administration::rollback_policy(Instant now, std::string_view id,
                                                    std::chrono::seconds confirm_timeout) {
  if (auto allowed = signer_.check("change the policy"); !allowed) return allowed;
  // A late call must not undo two changes. A restart ends the trial only on this node.
  if (id.empty() && rules_.was_rolled_back()) {
    const std::uint32_t seconds = rules_.latest()->as<records::PendingPolicy>().rollback_seconds;
    if (seconds == 0 || records::to_wall(rules_.latest()->time + seconds) <= wall(now))
      return Fail(Error{Errc::kUsage, "the last change has already been rolled back",
                        "to go back further, run `ginnel policy rollback ID`; see `ginnel audit`"});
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
    return apply_policy(now, target->as<records::Policy>(), confirm_timeout);
  if (!id.empty())
    return Fail(
        Error{Errc::kUsage, "no confirmed policy has the id " + std::string(id), "ginnel audit"});
  return Fail(Error{Errc::kUsage, "there is no earlier policy",
                    "to allow all traffic, apply a file with allow = \"all\""});
}

}  // namespace ginnel::node
