#include "node/acl/network_rules.h"

namespace ginnel::node {
namespace {

std::string format_rule_count(const acl::Rules& rules) {
  if (rules.empty()) return "no access rules";
  return std::to_string(rules.size()) + (rules.size() == 1 ? " access rule" : " access rules");
}

}  // namespace

NetworkRules::NetworkRules(const NodeContext& context, const LocalIdentity& own,
                           const HubServer& hub)
    : Component(context),
      record_(
          context, own, hub,
          {"rules", "the network ACL", "add [[allow]] rules with Ids to each node's ginnel.toml"}) {
}

void NetworkRules::set_deny_all(bool deny) {
  deny_all_ = deny ? std::optional(acl::Rules(1)) : std::nullopt;
  out_.forwarding_changed();
}

Result<void, Error> NetworkRules::set(Instant now, acl::Rules rules,
                                      std::chrono::seconds confirm_timeout) {
  if (auto allowed = record_.check_can_sign(now); !allowed) return allowed;
  if (!acl::within_size_limits(rules)) {
    return Fail(Error{Errc::kUsage, "the network ACL is limited to 256 rules and 32 KiB",
                      "use tags to group nodes"});
  }
  if (confirm_timeout < 0s || confirm_timeout.count() > acl::kRollbackSecondsMax) {
    return Fail(Error{Errc::kUsage, "the confirmation timeout must be at most 1h",
                      "ginnel acl set --help"});
  }
  // The rollback would install an empty rule set, which allows everything, on every node.
  if (deny_all_ && confirm_timeout > 0s) {
    return Fail(Error{Errc::kUsage, "the previous rules were lost, so there can be no rollback",
                      "ginnel acl set FILE --confirm"});
  }
  acl::SignedRules next{.confirmed = record_.current().confirmed,
                        .rollback_seconds = static_cast<std::uint32_t>(confirm_timeout.count())};
  (confirm_timeout == 0s ? next.confirmed : next.pending) = std::move(rules);
  next.remaining_ms = next.rollback_seconds * 1000;
  record_.sign(now, std::move(next));
  apply(now);
  return {};
}

Result<void, Error> NetworkRules::confirm(Instant now) {
  if (auto allowed = record_.check_can_sign(now); !allowed) return allowed;
  if (rollback_at_) return set(now, record_.current().pending, 0s);
  return Fail(Error{Errc::kUsage,
                    record_.current().rollback_seconds > 0
                        ? "too late to confirm: the rules were rolled back"
                        : "no rules are pending confirmation",
                    "ginnel acl set FILE"});
}

void NetworkRules::handle_rules(Instant now, const Session& session, ConstBytes body) {
  if (record_.handle_message(now, session, body)) apply(now);
}

void NetworkRules::apply(Instant now) {
  const acl::SignedRules& rules = record_.current();
  rollback_at_.reset();
  if (rules.remaining_ms > 0) rollback_at_ = now + std::chrono::milliseconds(rules.remaining_ms);
  out_.forwarding_changed();
  out_.notice(
      Notice::Level::kInfo, "",
      "network ACL updated: " + format_rule_count(rollback_at_ ? rules.pending : rules.confirmed) +
          (rollback_at_ ? ", pending confirmation" : ""));
  distribute(now);
}

void NetworkRules::handle_session_up(Instant now, const Session& session) {
  record_.handle_session_up(session);
  distribute(now);
}

void NetworkRules::distribute(Instant now) {
  const Nanoseconds remaining = std::max<Nanoseconds>(rollback_at_.value_or(now) - now, 0ns);
  record_.current().remaining_ms = static_cast<std::uint32_t>(remaining / 1ms);
  record_.distribute(now);
}

void NetworkRules::handle_timeout(Instant now) {
  if (rollback_at_ && *rollback_at_ <= now) {
    rollback_at_.reset();
    out_.forwarding_changed();
    out_.notice(
        Notice::Level::kInfo, "",
        "ACL change not confirmed; rolled back (" + format_rule_count(active()) + " in effect)");
  }
  distribute(now);
}

}  // namespace ginnel::node
