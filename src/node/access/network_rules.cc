#include "node/access/network_rules.h"

#include "proto/control/signing.h"

namespace ginnel::node {
namespace {

std::string count_of_rules(const access::Rules& rules) {
  if (rules.empty()) return "no access rules";
  return std::to_string(rules.size()) + (rules.size() == 1 ? " access rule" : " access rules");
}

}  // namespace

void NetworkRules::start(ConstBytes stored) {
  auto rules = access::parse_signed_rules(stored);
  if (!rules || !rules->is_signed_by(own_.network)) return;
  held_ = *std::move(rules);
  handout_.offer({}, nullptr);
}

Result<void, Error> NetworkRules::may_sign(Instant now) const {
  const std::string what = "cannot change the network's rules: ";
  if (own_.is_by_secret()) {
    return Fail(Error{Errc::kSharedSecret,
                      what + "every holder of the shared secret could sign some",
                      "write [[allow]] with Ids into the ginnel.toml of each node"});
  }
  if (!config_.hub) {
    return Fail(
        Error{Errc::kNotAHub, what + "this node is no hub",
              "run it on a hub; rules for this node alone are [[allow]] in its ginnel.toml"});
  }
  if (own_.network_key) return {};
  return Fail(
      Error{Errc::kDenied, what + "this hub holds no network key", hub_.at_key_holder(now)});
}

Result<void, Error> NetworkRules::set(Instant now, access::Rules rules,
                                      std::chrono::seconds trial) {
  if (auto may = may_sign(now); !may) return may;
  if (!access::fits(rules)) {
    return Fail(Error{Errc::kUsage, "the network can have 256 rules, of 32 KiB together",
                      "name many nodes by one tag"});
  }
  if (trial < 0s || trial.count() > access::kTrialSecondsMax) {
    return Fail(Error{Errc::kUsage, "rules are on trial for 1h at most", "ginnel acl set --help"});
  }
  access::SignedRules next{.version = control::next_consent(wall(now), held_.version),
                           .confirmed = held_.confirmed,
                           .trial_seconds = static_cast<std::uint32_t>(trial.count())};
  (trial == 0s ? next.confirmed : next.on_trial) = std::move(rules);
  next.left_ms = next.trial_seconds * 1000;
  next.sign_with(*own_.network_key);
  adopt(now, std::move(next), nullptr);
  return {};
}

Result<void, Error> NetworkRules::confirm(Instant now) {
  if (auto may = may_sign(now); !may) return may;
  if (trial_end_) return set(now, held_.on_trial, 0s);
  return Fail(Error{Errc::kUsage,
                    held_.trial_seconds > 0 ? "it is too late to confirm: the former rules are back"
                                            : "no rules wait to be confirmed",
                    "ginnel acl set FILE"});
}

void NetworkRules::handle_rules(Instant now, const Session& session, ConstBytes body) {
  if (own_.is_by_secret() || Reader(body).u64le() <= held_.version) return;
  if (!false_records_.allows(now, *session.id)) return;
  auto rules = access::parse_signed_rules(body);
  if (rules && rules->is_signed_by(own_.network)) return adopt(now, *std::move(rules), &session);
  (void)false_records_.take(now, *session.id);
}

void NetworkRules::adopt(Instant now, access::SignedRules rules, const Session* from) {
  held_ = std::move(rules);
  trial_end_.reset();
  if (held_.left_ms > 0) trial_end_ = now + std::chrono::milliseconds(held_.left_ms);
  out_.store("rules", control::to_bytes(held_));
  out_.forwarding_changed();
  out_.notice(Notice::Level::kInfo, "",
              "the network has " + count_of_rules(in_force()) + (trial_end_ ? ", on trial" : ""));
  handout_.offer({}, from);
  hand_out(now);
}

void NetworkRules::greet(Instant now, const Session& session) {
  handout_.greet(session);
  hand_out(now);
}

void NetworkRules::hand_out(Instant now) {
  const Nanoseconds left = std::max<Nanoseconds>(trial_end_.value_or(now) - now, 0ns);
  held_.left_ms = static_cast<std::uint32_t>(left / 1ms);
  handout_.pump(now, control::ControlType::kRules, [&](auto) { return control::to_bytes(held_); });
}

void NetworkRules::handle_timeout(Instant now) {
  if (trial_end_ && *trial_end_ <= now) {
    trial_end_.reset();
    out_.forwarding_changed();
    out_.notice(Notice::Level::kInfo, "",
                "the rules on trial were not confirmed: the network has " +
                    count_of_rules(in_force()) + " again");
  }
  hand_out(now);
}

}  // namespace ginnel::node
