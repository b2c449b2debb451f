// The calls that show, compare and change the policy.

#include "base/problem_ids.h"
#include "base/rfc3339.h"
#include "config/policy_file.h"
#include "io/clock.h"
#include "local_api/admin/calls.h"
#include "local_api/http/error_document.h"
#include "node/routing/acl/acl_enforcer.h"
#include "node/wg_exports.h"

namespace ginnel::admin {
namespace {

constexpr Nanoseconds kDefaultRollbackTimeout = 60s;

template <class Term>
std::vector<std::string> term_texts(const std::vector<Term>& terms) {
  std::vector<std::string> out;
  for (const Term& term : terms) out.push_back(std::invoke(&Term::text, term));
  return out;
}

std::vector<doc::PolicyRule> rule_rows(const acl::Rules& rules) {
  std::vector<doc::PolicyRule> out;
  for (const acl::Rule& rule : rules) {
    out.push_back(
        {.from = term_texts(rule.from), .to = term_texts(rule.to), .what = term_texts(rule.what)});
  }
  return out;
}

// Whether a principal would hold its name under a policy that relies on that name.
bool is_name_approved(const node::Node& node, const acl::Principal& principal) {
  if (principal.id.is_nil()) return true;
  if (const node::Pins::Entry* pin = node.pins().find(principal.id))
    return node.authority().is_name_approved(pin->provenance);
  const auto member = node.registry().find(principal.id);
  return member && node.authority().is_name_approved(member->membership.provenance());
}

// Includes offline nodes, if this node has the history. Only approved names count as held.
std::vector<acl::Principal> known_principals(const node::Node& node) {
  std::vector<acl::Principal> out = node.access().principals();
  for (acl::Principal& principal : out) principal.holds_name = is_name_approved(node, principal);
  for (const records::Member& member : node.registry().members()) {
    if (member.verdict != records::Verdict::kValid) continue;
    // An ephemeral node that has gone no longer holds its name.
    out.push_back({.id = member.id,
                   .name = member.name,
                   .tags = node.authority().tags_of(member.membership),
                   .holds_name = member.membership.terms().is_ephemeral ||
                                 node.authority().is_name_approved(member.membership.provenance()),
                   .owner = node.authority().tenure_of(member.membership.provenance()).owner.name});
  }
  return out;
}

// Selectors that match no node are usually typos.
std::vector<std::string> selector_warnings(const node::Node& node,
                                           const acl::Selectors& selectors) {
  std::vector<acl::Principal> principals = known_principals(node);
  for (acl::Principal& principal : principals) principal.holds_name = true;  // reported separately
  std::set<std::string> out;
  for (const acl::PrincipalSelector& selector : selectors) {
    const auto matches = [&](const acl::Principal& member) { return selector.matches(member); };
    if (selector.is_for_members() && std::ranges::none_of(principals, matches))
      out.insert(selector.text + " does not match any known node");
  }
  return {out.begin(), out.end()};
}

std::vector<doc::NameApproval> approval_rows(const std::vector<records::Naming>& approvals) {
  std::vector<doc::NameApproval> out;
  for (const auto& [id, name] : approvals) out.push_back({.id = id.text(), .name = name});
  return out;
}

void warn_of_unbound_names(const node::Node& node, const acl::NetworkPolicy& policy,
                           std::vector<std::string>& warnings,
                           const std::vector<records::Naming>& planned = {}) {
  const std::set<std::string> names = policy.names();
  std::set<Id> handled;
  for (const records::Naming& approval : planned) handled.insert(approval.id);
  for (const acl::Principal& member : known_principals(node)) {
    if (!member.holds_name && names.contains(member.name) && handled.insert(member.id).second)
      warnings.push_back(with_command_hint(acl::unapproved_name_text(member), hints::kApproveName,
                                           {member.id.text(), member.name}));
  }
  for (const Id& id : node.pins().ephemeral()) {
    const auto& pin = *node.pins().find(id);
    if (pin.provenance.is_name_bound || !names.contains(pin.name)) continue;
    warnings.push_back(
        with_command_hint(pin.name + " is ephemeral and will lose its name when it restarts",
                          hints::kBindEphemeralName, {pin.name}));
  }
}

// Runs the tests as if every name were approved, except that those in `strict` really have to be.
Result<acl::NetworkPolicy, Error> load_tested_policy(const node::Node& node,
                                                     const doc::PolicyFileRequest& request,
                                                     const std::set<std::string>& strict) {
  const auto lookup = [&](const std::string& text) {
    auto found = node.access().find_principal(text);
    if (!found || found->name.empty()) return std::optional<acl::Principal>();
    // find_principal() also takes abbreviations, and the addresses of other hosts.
    found->holds_name = true;
    if (!acl::PrincipalSelector::parse(text)->matches(*found))
      return std::optional<acl::Principal>();
    found->holds_name = !strict.contains(found->name) || is_name_approved(node, *found);
    return std::optional(*found);
  };
  return config::load_policy(request.toml.value_or(""), request.file, lookup);
}

Result<acl::NetworkPolicy, Error> requested_policy(node::Node& node,
                                                   const doc::PolicyFileRequest& request) {
  if (!request.toml) return Fail(local_api::malformed_request_error());
  auto policy = load_tested_policy(node, request, {});
  if (!policy) return policy;
  if (auto allowed = node.admin_signer().check_level(*policy); !allowed)
    return Fail(allowed.error());
  std::set<std::string> strict = policy->names();
  for (const records::Naming& approval : node.admin().plan_approvals(*policy))
    strict.erase(approval.name);
  // A node that has taken a name from the policy in effect must not be able to block changes.
  for (const std::string& name : node.access().network().policy().names()) strict.erase(name);
  const auto tested = load_tested_policy(node, request, strict);
  if (tested) return policy;
  return Fail(Error{tested.error().code, tested.error().text, hints::kApproveNameOrRevoke});
}

// Fails if the file was edited from another policy than the one in effect. A confirmation or a
// rollback signs the same contents under a new id, so it is the contents that are compared.
Result<void, Error> check_base(const node::Node& node, const doc::PolicyFileRequest& request,
                               const acl::NetworkPolicy& requested) {
  const node::NetworkRules& network = node.access().network();
  const auto id = config::policy_file_id(*request.toml);
  // While the policy is lost or unreadable, a saved file is the way to replace it.
  if (network.denies_all()) return {};
  // An example that is about names or routes needs `allow = "all"` only to be valid. By itself,
  // that line is a deliberate reset.
  if (!id && requested.rules.empty() && !network.policy().rules.empty() &&
      !(requested == acl::NetworkPolicy())) {
    return Fail(
        Error{Errc::kConflict, "this file would also remove all of the network's access rules",
              "make your change in a copy of the current policy, which has its policy-id line"});
  }
  if (!id) return {};
  const auto is_in_effect = [&](const acl::NetworkPolicy& policy) {
    return config::policy_toml(policy) == config::policy_toml(network.policy());
  };
  if (is_in_effect(requested) || (*id == config::kNoPolicyId && is_in_effect({}))) return {};
  for (const records::RecordPtr& record : node.authority().all<records::Policy>()) {
    if (records::short_id(record->hash) == *id && is_in_effect(record->as<records::Policy>()))
      return {};
  }
  for (const records::RecordPtr& record : node.authority().all<records::PendingPolicy>()) {
    if (records::short_id(record->hash) == *id &&
        is_in_effect(record->as<records::PendingPolicy>().policy))
      return {};
  }
  const records::RecordPtr& current = network.in_effect();
  const std::string change = current ? "it is now " + records::short_id(current->hash) +
                                           ", signed by " +
                                           records::signer_name(node.authority(), current->signer) +
                                           " at " + rfc3339(records::to_wall(current->time))
                                     : "the network now has none";
  return Fail(Error{Errc::kConflict, "the policy has changed since this file was made; " + change,
                    "repeat your change in the current policy, or delete the policy-id line to "
                    "overwrite that policy"});
}

// A negative value must not be rounded to 0, which disables the rollback.
std::chrono::seconds trial_seconds(Nanoseconds trial) {
  return trial < 0s ? -1s : std::chrono::ceil<std::chrono::seconds>(trial);
}

Result<doc::PolicyChange, Error> change_policy(node::Node& node, const auto& change) {
  const acl::NetworkPolicy before = node.access().network().policy();
  if (const auto done = change(); !done) return Fail(done.error());
  const std::string diff = acl::policy_diff(before, node.access().network().policy());
  doc::PolicyChange out{.policy = show_policy(node), .changed = !diff.empty(), .diff = diff};
  out.policy.stale_exports = list_stale_exports(node, before, node.access().network().policy());
  return out;
}

}  // namespace

std::vector<doc::StaleExport> list_stale_exports(const node::Node& node,
                                                 const acl::NetworkPolicy& before,
                                                 const acl::NetworkPolicy& after,
                                                 const node::OwnExport* own) {
  std::vector<doc::StaleExport> out;
  for (const node::StaleExport& stale : node::stale_exports(node, before, after, own)) {
    out.push_back({.name = stale.name,
                   .missing = term_texts(stale.missing),
                   .obsolete = term_texts(stale.obsolete),
                   .endpoint = stale.tunnel.endpoint,
                   .public_key = stale.tunnel.key ? stale.tunnel.key->base64() : "",
                   .dns = stale.dns,
                   .mtu = stale.mtu,
                   .unverified = stale.tunnel.is_unverified});
  }
  return out;
}

doc::Policy show_policy(const node::Node& node) {
  const node::NetworkRules& network = node.access().network();
  const acl::Policy rules = node.access().policy();
  const records::RecordPtr& record = network.in_effect();
  const auto end = network.rollback_at();
  acl::NetworkPolicy with_local = network.policy();
  with_local.rules.insert(with_local.rules.end(), rules.local.begin(), rules.local.end());
  std::vector<std::string> warnings = selector_warnings(node, with_local.selectors());
  warn_of_unbound_names(node, network.policy(), warnings);
  if (const auto closed = node.replication().incompleteness()) warnings.push_back(closed->text);
  doc::Policy out{.network = rule_rows(rules.network),
                  .own = rule_rows(rules.local),
                  .warnings = std::move(warnings)};
  // A lost policy must not be exported as one that allows all traffic.
  if (!network.denies_all()) out.toml = config::policy_toml(network.policy());
  if (record) {
    out.id = records::short_id(record->hash);
    out.signed_at = rfc3339(records::to_wall(record->time));
  }
  out.stale_exports = list_stale_exports(node, network.policy(), network.policy());
  if (end) out.trial_left = *end - io::now();
  return out;
}

Result<doc::PolicyDiff, Error> diff_policy(node::Node& node,
                                           const doc::PolicyFileRequest& request) {
  const auto policy = requested_policy(node, request);
  if (!policy) return Fail(policy.error());
  doc::PolicyDiff out{.diff = acl::policy_diff(node.access().network().policy(), *policy)};
  out.changed = !out.diff.empty();
  out.stale_exports = list_stale_exports(node, node.access().network().policy(), *policy);
  out.warnings = selector_warnings(node, policy->selectors());
  const auto approvals = node.admin().plan_approvals(*policy);
  out.approved = approval_rows(approvals);
  warn_of_unbound_names(node, *policy, out.warnings, approvals);
  if (auto base = check_base(node, request, *policy); !base)
    out.warnings.push_back(base.error().text);
  if (node.access().network().rollback_at())
    out.warnings.push_back("compared with a policy that is pending confirmation");
  if (const auto closed = node.replication().incompleteness()) out.warnings.push_back(closed->text);
  return out;
}

Result<doc::PolicyChange, Error> apply_policy(node::Node& node,
                                              const doc::PolicyFileRequest& request) {
  if (auto allowed = node.admin_signer().check("change the policy"); !allowed)
    return Fail(allowed.error());
  const auto policy = requested_policy(node, request);
  if (!policy) return Fail(policy.error());
  if (auto base = check_base(node, request, *policy); !base) return Fail(base.error());
  const auto trial = trial_seconds(request.trial.value_or(kDefaultRollbackTimeout));
  const auto approvals = node.admin().plan_approvals(*policy);
  auto out =
      change_policy(node, [&] { return node.admin().apply_policy(io::now(), *policy, trial); });
  if (out) out->approved = approval_rows(approvals);
  return out;
}

Result<doc::PolicyChange, Error> confirm_policy(node::Node& node,
                                                const doc::PolicyIdRequest& request) {
  return change_policy(node, [&] { return node.admin().confirm_policy(io::now(), request.id); });
}

Result<doc::PolicyChange, Error> rollback_policy(node::Node& node,
                                                 const doc::PolicyIdRequest& request) {
  const auto trial = trial_seconds(request.trial.value_or(0s));
  return change_policy(node,
                       [&] { return node.admin().rollback_policy(io::now(), request.id, trial); });
}

}  // namespace ginnel::admin
