#include "node/acl/network_rules.h"

#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

std::string format_rule_count(const acl::Rules& rules) {
  if (rules.empty()) return "no access rules";
  return std::to_string(rules.size()) + (rules.size() == 1 ? " access rule" : " access rules");
}

}  // namespace

void NetworkRules::start(ConstBytes stored) {
  auto rules = acl::parse_signed_rules(stored);
  if (!rules || !rules->is_signed_by(own_.network)) return;
  current_ = *std::move(rules);
  distributor_.publish({}, nullptr);
}

void NetworkRules::set_deny_all(bool deny) {
  deny_all_ = deny ? std::optional(acl::Rules(1)) : std::nullopt;
  out_.forwarding_changed();
}

Result<void, Error> NetworkRules::check_can_sign(Instant now) const {
  const std::string prefix = "cannot change the network ACL: ";
  if (own_.uses_shared_secret()) {
    return Fail(Error{Errc::kSharedSecret, prefix + "not supported in a shared-secret network",
                      "add [[allow]] rules with Ids to each node's ginnel.toml"});
  }
  if (!config_.hub) {
    return Fail(
        Error{Errc::kNotAHub, prefix + "this node is not a hub",
              "run this command on a hub, or use [[allow]] in ginnel.toml for local rules"});
  }
  if (own_.network_key) return {};
  return Fail(Error{Errc::kDenied, prefix + "this hub does not have the network key",
                    hub_.key_holder_hint(now)});
}

Result<void, Error> NetworkRules::set(Instant now, acl::Rules rules,
                                      std::chrono::seconds confirm_timeout) {
  if (auto allowed = check_can_sign(now); !allowed) return allowed;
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
  acl::SignedRules next{.version = wire::next_key_binding_sequence(wall(now), current_.version),
                        .confirmed = current_.confirmed,
                        .rollback_seconds = static_cast<std::uint32_t>(confirm_timeout.count())};
  (confirm_timeout == 0s ? next.confirmed : next.pending) = std::move(rules);
  next.remaining_ms = next.rollback_seconds * 1000;
  next.sign_with(*own_.network_key);
  apply(now, std::move(next), nullptr);
  return {};
}

Result<void, Error> NetworkRules::confirm(Instant now) {
  if (auto allowed = check_can_sign(now); !allowed) return allowed;
  if (rollback_at_) return set(now, current_.pending, 0s);
  return Fail(Error{Errc::kUsage,
                    current_.rollback_seconds > 0
                        ? "too late to confirm: the rules were rolled back"
                        : "no rules are pending confirmation",
                    "ginnel acl set FILE"});
}

void NetworkRules::handle_rules(Instant now, const Session& session, ConstBytes body) {
  if (own_.uses_shared_secret() || Reader(body).u64le() <= current_.version) return;
  if (!invalid_record_limiter_.allows(now, *session.id)) return;
  auto rules = acl::parse_signed_rules(body);
  if (rules && rules->is_signed_by(own_.network)) return apply(now, *std::move(rules), &session);
  (void)invalid_record_limiter_.try_consume(now, *session.id);
}

void NetworkRules::apply(Instant now, acl::SignedRules rules, const Session* from) {
  current_ = std::move(rules);
  rollback_at_.reset();
  if (current_.remaining_ms > 0)
    rollback_at_ = now + std::chrono::milliseconds(current_.remaining_ms);
  out_.store("rules", wire::to_bytes(current_));
  out_.forwarding_changed();
  out_.notice(Notice::Level::kInfo, "",
              "network ACL updated: " +
                  format_rule_count(rollback_at_ ? current_.pending : current_.confirmed) +
                  (rollback_at_ ? ", pending confirmation" : ""));
  distributor_.publish({}, from);
  distribute(now);
}

void NetworkRules::handle_session_up(Instant now, const Session& session) {
  distributor_.send_all_to(session);
  distribute(now);
}

void NetworkRules::distribute(Instant now) {
  const Nanoseconds remaining = std::max<Nanoseconds>(rollback_at_.value_or(now) - now, 0ns);
  current_.remaining_ms = static_cast<std::uint32_t>(remaining / 1ms);
  distributor_.pump(now, wire::ControlType::kRules, [&](auto) { return wire::to_bytes(current_); });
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
