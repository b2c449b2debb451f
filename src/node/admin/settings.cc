#include "node/admin/administration.h"

namespace ginnel::node {

Result<void, Error> Administration::set_rules(Instant now, acl::Rules rules,
                                              std::chrono::seconds confirm_timeout) {
  if (auto allowed = signer_.check("change the network ACL"); !allowed) return allowed;
  if (!acl::within_size_limits(rules))
    return Fail(Error{Errc::kUsage, "the network ACL is limited to 256 rules and 32 KiB",
                      "use tags to group nodes"});
  if (confirm_timeout < 0s || confirm_timeout.count() > acl::kRollbackSecondsMax)
    return Fail(Error{Errc::kUsage, "the confirmation timeout must be at most 1h",
                      "ginnel acl set --help"});
  if (rules_.denies_all() && confirm_timeout > 0s)
    return Fail(Error{Errc::kUsage, "the previous rules were lost, so there can be no rollback",
                      "ginnel acl set FILE --confirm"});
  records::Policy policy{std::move(rules)};
  if (confirm_timeout == 0s) return sign(now, std::move(policy), rules_.latest());
  return sign(now,
              records::PendingPolicy{std::move(policy),
                                     static_cast<std::uint32_t>(confirm_timeout.count())},
              rules_.latest());
}

Result<void, Error> Administration::confirm_rules(Instant now) {
  if (auto allowed = signer_.check("change the network ACL"); !allowed) return allowed;
  const auto* pending =
      rules_.latest() ? rules_.latest()->get_if<records::PendingPolicy>() : nullptr;
  if (pending && rules_.rollback_at()) return set_rules(now, pending->policy.rules, 0s);
  return Fail(Error{Errc::kUsage,
                    pending ? "too late to confirm: the rules were rolled back"
                            : "no rules are pending confirmation",
                    "ginnel acl set FILE"});
}

Result<void, Error> Administration::set_dns(Instant now, wire::DnsSettings settings) {
  if (auto allowed = signer_.check("change the DNS settings"); !allowed) return allowed;
  if (const std::string problem = settings.problem(); !problem.empty())
    return Fail(Error{Errc::kConfigValue, "the DNS settings were not changed: " + problem,
                      "ginnel dns set --help"});
  return sign(now, std::move(settings), authority_.current<records::Dns>());
}

Result<raft::ConfChangeRequest, Error> Administration::set_vote(Instant now,
                                                                const std::string& peer, Role role,
                                                                bool participates) {
  const auto request = election_.plan_conf_change(now, peer, role, participates);
  if (!request) return request;
  if (auto allowed = signer_.check("change other votes"); !allowed) {
    if (!config_.hub || request->id != self_.id) return Fail(allowed.error());
    election_.request_conf_change(now, *request);
  } else if (auto done = sign(now, records::Vote{request->id, participates},
                              authority_.current<records::Vote>(request->id));
             !done) {
    return Fail(done.error());
  }
  return request;
}

Result<void, Error> Administration::recover_election(Instant now, std::string_view hub,
                                                     std::optional<std::uint8_t> slot) {
  if (auto allowed = signer_.check("recover the election"); !allowed) return allowed;
  Result<Id, Error> id = hub.empty() ? self_.id : names_->resolve(hub);
  if (hub.empty() && !config_.hub) {
    std::vector<Id> online;
    for (const auto& [handle, session] : sessions_.hubs()) {
      if (session->is_to_online_hub()) online.push_back(*session->id);
    }
    if (online.size() != 1)
      return Fail(Error{Errc::kUsage,
                        "cannot recover: name the hub that is to become the only voter",
                        "ginnel hub recover HUB --yes"});
    id = online.front();
  }
  if (!id) return Fail(id.error());
  const auto recovery = election_.plan_recovery(now, *id, slot);
  if (!recovery) return Fail(recovery.error());
  return sign(now, *recovery);
}

}  // namespace ginnel::node
