// The policy with complete nodes. See also tests/integration/test_policy.py.
#include "node/hub/registrar.h"
#include "node/routing/acl/acl_enforcer.h"
#include "node/routing/routes/route_policy.h"
#include "node/testing/administered_network.h"
#include "proto/acl/testing/rules.h"
#include "proto/records/audit.h"

namespace ginnel::node {
namespace {

class PolicyTest : public AdministeredNetwork {
 protected:
  static constexpr auto selectors = acl::testing::parse_selectors<acl::PrincipalSelector>;

  // Differs in every section, and cuts off the admin.
  static records::Policy numbered(int number) {
    const std::string n = std::to_string(number);
    return {.rules = only_from("group:staff"),
            .groups = {{"staff", selectors("user-" + n)}},
            .routes = {{selectors("*"), {kAllIpv4}, selectors("exit-" + n)}},
            .dns = {.aliases = {{"wiki", "nas-" + n}}}};
  }
  void apply(const records::Policy& policy, std::chrono::seconds trial = 0s) {
    ASSERT_TRUE(admin().apply_policy(now(), policy, trial));
    wait(1s);
  }
  void expect_everywhere(const records::Policy& policy) {
    for (const auto& [name, machine] : machines_) {
      const NetworkRules& rules = machine->node->access().network();
      EXPECT_EQ(rules.active(), policy.expanded_rules()) << name;
      EXPECT_EQ(rules.assigned_routes(), policy.routes_for({})) << name;
      EXPECT_EQ(machine->node->dns(), policy.dns) << name;
    }
    // The changes in each hub's audit log add up to the policy in effect.
    const std::vector<std::string> expected = acl::policy_lines(policy);
    for (const char* hub : {"hub", "hub-b", "hub-c"}) {
      std::set<std::string> lines;
      for (const records::AuditEntry& entry : records::audit_log(at(hub).authority(), wall())) {
        for (const auto& [field, before, after] : entry.changes) {
          if (field == "policy" && before) lines.erase(*before);
          if (field == "policy" && after) lines.insert(*after);
        }
      }
      EXPECT_EQ(lines, std::set(expected.begin(), expected.end())) << hub;
    }
  }
  std::string last_logged() {
    return records::audit_log(at("admin").authority(), wall()).back().what;
  }
};

TEST_F(PolicyTest, AllSectionsFollowRandomChangesTogether) {
  ASSERT_TRUE(add("laptop", invite()));
  EXPECT_FALSE(admin().rollback_policy(now()));
  apply(numbered(0));
  EXPECT_FALSE(admin().rollback_policy(now())) << "it would open the network";
  apply(numbered(1));
  int previous = 0, confirmed = 1;
  for (int step = 2; step < 30 && !HasFailure(); ++step) {
    SCOPED_TRACE(step);
    apply(numbered(step), 5s);
    expect_everywhere(numbered(step));
    switch (rng_.below(5)) {
      case 0:
        EXPECT_TRUE(admin().confirm_policy(now()));
        previous = std::exchange(confirmed, step);
        break;
      case 1: EXPECT_TRUE(admin().confirm_policy(now()) && admin().rollback_policy(now())); break;
      case 2: EXPECT_TRUE(admin().rollback_policy(now())); break;
      case 3:
        restart("laptop");
        wait(5s);
        EXPECT_FALSE(admin().confirm_policy(now()));
        EXPECT_FALSE(admin().rollback_policy(now())) << "too late";
        break;
      default:
        for (const auto& [name, machine] : machines_) cut("admin", name);
        wait(5s);
        expect_everywhere(numbered(confirmed));
        cuts_.clear();
        wait(20s);
    }
    wait(1s);
    expect_everywhere(numbered(confirmed));
  }
  for (const records::RecordPtr& record : at("hub").authority().all<records::Policy>()) {
    if (record->as<records::Policy>() != numbered(previous)) continue;
    EXPECT_TRUE(admin().rollback_policy(now(), records::short_id(record->hash)));
  }
  wait(1s);
  expect_everywhere(numbered(previous));
}

TEST_F(PolicyTest, UnconfirmedChangeIsSentAgainOnlyAfterAHubRestarts) {
  const auto sent_bytes = [&] { return at("admin").sessions().find(id_of("hub"))->tx_bytes; };
  for (const char* hub : {"hub", "hub-b", "hub-c"}) machines_.at(hub)->fail_stores = true;
  acl::Rules rules;
  for (int i = 0; i < 200; ++i) rules.push_back(only_from("node" + std::to_string(i)).front());
  const std::uint64_t before = sent_bytes();
  ASSERT_TRUE(admin().apply_policy(now(), {.rules = rules}, 0s));
  wait(1s);
  const std::uint64_t first_copy = sent_bytes() - before;
  wait(10s);
  EXPECT_LT(sent_bytes() - before, 2 * first_copy);
  ASSERT_FALSE(at("admin").replication().is_delivered());

  restart("hub");
  wait(15s);
  EXPECT_TRUE(at("admin").replication().is_delivered());
}

TEST_F(PolicyTest, AuditLogNamesEachCommandAndOutcome) {
  const auto in_effect = [&] {
    return records::short_id(at("admin").access().network().in_effect()->hash);
  };
  apply(numbered(1));
  const std::string first = in_effect();
  apply(numbered(2), 5s);
  std::string trial = in_effect();
  ASSERT_TRUE(admin().confirm_policy(now()));
  EXPECT_EQ(last_logged(), "policy confirm " + trial);
  ASSERT_TRUE(admin().rollback_policy(now()));
  EXPECT_EQ(last_logged(), "policy rollback to " + first);
  apply(numbered(2));
  EXPECT_EQ(last_logged(), "policy apply");
  apply(numbered(3), 5s);
  trial = in_effect();
  wait(5s);
  EXPECT_EQ(last_logged(), "policy " + trial + " reverted: not confirmed in time");
}

TEST_F(PolicyTest, NameFromAStaleHubGrantsNothingUntilApproved) {
  const std::string token = invite();
  for (const char* other : {"admin", "hub", "hub-b"}) cut("hub-c", other);
  const Prefix lan = *Prefix::parse("192.168.7.0/24");
  const records::Policy policy{.rules = only_from("group:g"),
                               .groups = {{"g", selectors("nas")}},
                               .routes = {{selectors("nas"), {kAllIpv4}, selectors("hub")},
                                          {selectors("admin"), {lan}, selectors("nas")}}};
  apply(policy);
  ASSERT_TRUE(add("nas", token, "hub-c"));
  cuts_.clear();
  wait(30s);
  at("nas").routes().set_policy(now(), {.advertised = {lan}});
  at("admin").routes().set_policy(
      now(),
      {.accept = merge_accept_rules({}, at("admin").access().network().assigned_routes(), {})});
  const auto grants = [&] {
    wait(5s);
    return reaches("nas", "admin") + !at("nas").access().network().assigned_routes().empty() +
           at("admin").routes().has_route(lan.address);
  };
  EXPECT_EQ(grants(), 0);
  apply(numbered(1));
  ASSERT_TRUE(admin().rollback_policy(now()));
  apply(policy);
  EXPECT_EQ(grants(), 0);
  ASSERT_TRUE(admin().rename(now(), "nas", "nas"));
  EXPECT_EQ(grants(), 3);
}

TEST_F(PolicyTest, AnotherAdminsChangeIsNotConfirmedByAccident) {
  appoint("hub-b");
  apply(numbered(1), 60s);
  ASSERT_TRUE(at("hub-b").admin().apply_policy(now(), numbered(2), 60s));
  wait(1s);
  EXPECT_EQ(admin().confirm_policy(now()).error().code, Errc::kConflict);
  EXPECT_TRUE(admin().confirm_policy(
      now(), records::short_id(at("hub").access().network().in_effect()->hash)));
}

TEST_F(PolicyTest, NamesThatItReliesOnNeedABoundToken) {
  const std::string unbound = invite({.uses = 9});
  ASSERT_TRUE(add("user-1", unbound));
  apply(numbered(1));
  ASSERT_TRUE(admin().rename(now(), "user-1", "other"));
  apply(numbered(2), 600s);
  wait(10s);
  for (const char* name : {"user-1", "exit-1", "nas-1", "user-2"})
    EXPECT_FALSE(add(name, unbound, "hub-b", "thief")) << name;
  ASSERT_TRUE(add("nas-1", invite({.is_ephemeral = true})));
  EXPECT_NE(at("nas-1").self().name, "nas-1");
  EXPECT_TRUE(add("exit-1", invite({.name = "exit-1"})));
  apply(numbered(3));
  EXPECT_TRUE(add("user-2", unbound));
}

TEST_F(PolicyTest, TrialCanBeCanceledOnceEvenAfterARestart) {
  apply(numbered(1));
  apply(numbered(2), 600s);
  restart("admin");
  wait(10s);
  EXPECT_TRUE(admin().rollback_policy(now()));
  wait(3s);
  EXPECT_FALSE(admin().rollback_policy(now()));
  expect_everywhere(numbered(1));
}

TEST_F(PolicyTest, ForgottenEphemeralNodeGainsNothingFromAReservedName) {
  ASSERT_TRUE(add("grafana", invite({.is_ephemeral = true}), "", "early"));
  ASSERT_TRUE(reaches("early", "admin"));
  stop("early");
  wait(180s);
  apply({.rules = only_from("grafana")});
  ASSERT_TRUE(add("grafana", invite({.name = "grafana", .is_ephemeral = true})));
  ASSERT_TRUE(reaches("grafana", "admin"));
  at("grafana").leave(now());
  wait(100ms);
  stop("grafana");
  restart("early");
  EXPECT_FALSE(reaches("early", "admin"));
  wait(120s);
  EXPECT_FALSE(reaches("early", "admin"));
  EXPECT_TRUE(at("hub").registrar()->is_registered(id_of("early")));
}

TEST_F(PolicyTest, EphemeralHolderKeepsAReservedNameWhileItRuns) {
  ASSERT_TRUE(add("grafana", invite({.is_ephemeral = true})));
  wait(3s);
  apply({.rules = only_from("grafana")});
  ASSERT_TRUE(add("db", invite()));
  wait(3s);
  EXPECT_TRUE(reaches("grafana", "db"));
}

TEST_F(PolicyTest, RoutesFollowTagsAndSkipTheirRouters) {
  apply({.routes = {{selectors("role=ops"), {kAllIpv4}, selectors("hub")}}});
  const NetworkRules& rules = at("admin").access().network();
  EXPECT_TRUE(rules.assigned_routes().empty());
  for (const char* name : {"admin", "hub"})
    ASSERT_TRUE(admin().tag(now(), name, {{"role", "ops"}}, {}));
  wait(1s);
  EXPECT_EQ(rules.assigned_routes(), (std::vector{AcceptRule{.range = kAllIpv4, .via = "hub"}}));
  EXPECT_TRUE(at("hub").access().network().assigned_routes().empty());
}

auto via(const char* router) {
  return [=](const AcceptRule& rule) { return rule.via == router; };
}

TEST(AssignedRoutes, LocalRulePrevailsOverWiderAndNarrowerOnes) {
  const RoutePolicy policy{
      .accept = merge_accept_rules(
          {*AcceptRule::parse("10.1.0.0/16 via mine")},
          {*AcceptRule::parse("10.0.0.0/8 via gw"), *AcceptRule::parse("10.1.2.0/24 via gw")}, {})};
  for (const char* range : {"10.1.0.0/16", "10.1.2.0/24"}) {
    EXPECT_TRUE(policy.accepts(*Prefix::parse(range), via("mine"))) << range;
    EXPECT_FALSE(policy.accepts(*Prefix::parse(range), via("gw"))) << range;
  }
  EXPECT_TRUE(policy.accepts(*Prefix::parse("10.0.0.0/8"), via("gw")));
}

TEST(AssignedRoutes, LocalSettingsPrevail) {
  const RoutePolicy policy{.accept = merge_accept_rules({*AcceptRule::parse("::/0 via mine")},
                                                        {*AcceptRule::parse("0.0.0.0/0 via gw"),
                                                         *AcceptRule::parse("10.0.0.0/8 via gw")},
                                                        {*RouteScope::parse("10.1.0.0/16")})};
  for (const char* range : {"0.0.0.0/0", "10.0.0.0/8", "10.1.0.0/16", "10.1.2.0/24"})
    EXPECT_FALSE(policy.accepts(*Prefix::parse(range), via("gw"))) << range;
  EXPECT_TRUE(policy.accepts(*Prefix::parse("10.2.0.0/16"), via("gw")));
  EXPECT_TRUE(policy.accepts(kAllIpv4, via("mine")));
}

}  // namespace
}  // namespace ginnel::node
