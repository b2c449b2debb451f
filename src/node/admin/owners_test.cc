// Owners, end dates and the audit log, on three hubs in virtual time.
#include "node/hub/registrar.h"
#include "node/routing/acl/acl_enforcer.h"
#include "node/testing/administered_network.h"
#include "proto/records/audit.h"

namespace ginnel::node {
namespace {

class OwnersTest : public AdministeredNetwork {
 protected:
  static constexpr std::array kHubNames = {"hub", "hub-b", "hub-c"};

  std::uint64_t in(Nanoseconds time) { return records::to_seconds(wall() + time); }
  bool change(const std::string& peer, const TenureOptions& options) {
    const auto plan = admin().plan_ownership(now(), peer, options);
    return plan && admin().set_ownership(now(), *plan);
  }
  void isolate(const std::set<std::string>& group) {
    for (const auto& [other, machine] : machines_) {
      for (const std::string& name : group) {
        if (!group.contains(other)) cut(name, other);
      }
    }
  }
  // Counts the gateway's tunnel and another node's route.
  int paths_to(const std::string& client) {
    return at("hub").wg_clients().has(client) + (at("admin").clients().find(client) != nullptr);
  }
};

TEST_F(OwnersTest, EndDateClosesLiveSessionsWithoutHubsAndSurvivesARestart) {
  ASSERT_TRUE(add("db", invite()));
  ASSERT_TRUE(add("invited", invite({.tenure = {.end = in(100s)}})));
  ASSERT_TRUE(add("changed", invite()));
  wait(3s);
  ASSERT_TRUE(change("changed", {.end = in(97s)}));
  ASSERT_TRUE(reaches("invited", "db") && reaches("changed", "db"));
  wait(15s);
  for (const char* hub : kHubNames) stop(hub);
  wait(70s);
  ASSERT_TRUE(reaches("invited", "db") && reaches("changed", "db"));
  wait(15s);
  for (int run = 0; run < 2; ++run, restart("db")) {
    for (const char* name : {"invited", "changed"}) {
      EXPECT_FALSE(at("db").directory().find(id_of(name))) << name;
      EXPECT_FALSE(reaches(name, "db") || reaches("db", name)) << name;
    }
  }
}

TEST_F(OwnersTest, ForgottenEphemeralNodeCannotOverrideTheOwnerOfAToken) {
  ASSERT_TRUE(add("job", invite({.is_ephemeral = true})));
  wait(2s);
  ASSERT_TRUE(change("job", {.owner = "alice"}));
  stop("job");
  skip_ahead(25h);
  wait(11min);
  ASSERT_FALSE(at("hub").registry().find(id_of("job")));
  const auto rejoin = [&](const TenureOptions& tenure) {
    LocalIdentity identity = machines_["job"]->identity.clone();
    const bool has_joined = join(invite({.is_ephemeral = true, .tenure = tenure}), identity, "job",
                                 machines_["hub"]->host->endpoint)
                                .has_value();
    wire_.remove(Address::v4(198, 51, 100, 99));
    return has_joined;
  };
  EXPECT_FALSE(rejoin({.owner = "bob"}));
  EXPECT_TRUE(rejoin({.owner = "alice"}));
}

TEST_F(OwnersTest, EndedNodeKeepsItsNameAndReturnsWhenExtended) {
  const std::string token = invite({.ttl = 72h, .uses = 2, .tenure = {.end = in(1h)}});
  ASSERT_TRUE(add("temp", token));
  ASSERT_TRUE(reaches("temp", "admin"));
  skip_ahead(2h);
  wait(2s);
  EXPECT_FALSE(reaches("temp", "admin"));
  EXPECT_FALSE(add("late", token));
  EXPECT_FALSE(add("temp", invite(), "", "rival"));
  EXPECT_FALSE(admin().readmit(now(), "temp"));
  EXPECT_FALSE(admin().invite(now(), {.replace = "temp"}));
  ASSERT_TRUE(change("temp", {.end = 0}));
  wait(90s);
  EXPECT_TRUE(reaches("temp", "admin"));
  EXPECT_TRUE(reaches("admin", "temp"));
}

TEST_F(OwnersTest, GatewayAndOtherNodesEachEndAClient) {
  ASSERT_TRUE(add_client("phone"));
  ASSERT_TRUE(add_client("tablet", "hub", "admin", {"ann", in(60s)}));
  ASSERT_TRUE(change("phone", {"ann", in(100s)}));
  wait(3s);
  isolate({"admin"});
  EXPECT_EQ(paths_to("tablet"), 2);
  wait(60s);
  EXPECT_EQ(paths_to("tablet"), 0);
  EXPECT_EQ(paths_to("phone"), 2);
  wait(38s);
  EXPECT_EQ(paths_to("phone"), 0);

  cuts_.clear();
  wait(90s);
  ASSERT_TRUE(change("phone", {.end = 0}) && change("tablet", {.end = 0}));
  wait(5s);
  EXPECT_EQ(paths_to("phone") + paths_to("tablet"), 4);
  ASSERT_TRUE(admin().offboard(now(), "ann"));
  wait(3s);
  EXPECT_EQ(paths_to("phone") + paths_to("tablet"), 0);
}

TEST_F(OwnersTest, RulesFollowAChangeOfOwner) {
  ASSERT_TRUE(add("pc", invite({.tenure = {"ann"}})) && add("ann", invite()));
  ASSERT_TRUE(add_client("phone", "hub", "admin", {"ann"}));
  ASSERT_TRUE(admin().apply_policy(now(), {.rules = only_from("owner:ann")}, 0s));
  wait(3s);
  EXPECT_TRUE(reaches("pc", "admin"));
  EXPECT_FALSE(reaches("ann", "admin"));
  EXPECT_EQ(at("pc").access().find_principal("phone").value().owner, "ann");
  ASSERT_TRUE(change("pc", {"ben"}) && change("ann", {"ann"}));
  wait(3s);
  EXPECT_FALSE(reaches("pc", "admin"));
  EXPECT_TRUE(reaches("ann", "admin"));
}

TEST_F(OwnersTest, OffboardingCoversWhatHappensBehindAPartition) {
  appoint("hub-c");
  const std::string token = invite({.uses = 9, .tenure = {"ann"}});
  isolate({"hub-c"});
  ASSERT_TRUE(admin().offboard(now(), "ann"));
  wait(5s);
  ASSERT_TRUE(add("old-token", token, "hub-c"));
  stop("old-token");
  ASSERT_TRUE(
      add("new-token", at("hub-c").admin().invite(now(), {.tenure = {"ann"}}).value(), "hub-c"));
  restart("old-token");
  cuts_.clear();
  wait(60s);
  ASSERT_TRUE(add("returned", invite({.tenure = {"ann"}})));
  EXPECT_TRUE(reaches("returned", "hub-c"));
  for (const char* name : {"old-token", "new-token"}) {
    EXPECT_FALSE(reaches(name, "hub-c") || reaches(name, "returned")) << name;
    EXPECT_FALSE(change(name, {"ben"})) << name;
    EXPECT_FALSE(add(name, invite(), "", "rival")) << name;
  }
  EXPECT_FALSE(add("again", token, "hub-c"));
}

TEST_F(OwnersTest, NoAdminKeyOrItsTokenOutlastsAnOffboardingOrEndDate) {
  ASSERT_TRUE(add("pc", invite({.tenure = {"ann", in(1h)}})));
  wait(3s);
  EXPECT_FALSE(at("pc").admin_keys().request_appointment({}, "pc"));
  ASSERT_TRUE(change("pc", {.end = 0}));
  wait(1s);
  appoint("pc");
  const std::string token = at("pc").admin().invite(now(), {}).value();
  wait(1s);
  EXPECT_FALSE(change("pc", {.end = in(1h)}));
  ASSERT_TRUE(admin().revoke(now(), "pc"));
  EXPECT_EQ(admin().offboard(now(), "ann").error().code, Errc::kConflict);
  wait(1s);
  EXPECT_FALSE(add("early", token));
  remove_admin("admin", "pc", {.keep_all = true});
  wait(3s);
  ASSERT_TRUE(admin().offboard(now(), "ann"));
  wait(1s);
  EXPECT_FALSE(add("backdoor", token));
}

TEST_F(OwnersTest, ReplacementCannotShedTheOwner) {
  ASSERT_TRUE(add("pc", invite()));
  wait(3s);
  const std::string stale = invite({.replace = "pc"});
  ASSERT_TRUE(change("pc", {"ann"}));
  wait(1s);
  EXPECT_FALSE(add("pc", stale, "", "stale"));
  ASSERT_TRUE(add("pc", invite({.replace = "pc"}), "", "new"));
  ASSERT_TRUE(reaches("new", "admin"));
  ASSERT_TRUE(admin().offboard(now(), "ann"));
  EXPECT_FALSE(reaches("new", "admin"));
}

TEST_F(OwnersTest, ReplacementInheritsAChangeThatItsHubHadMissed) {
  ASSERT_TRUE(add("pc", invite()));
  wait(3s);
  const std::string token = invite({.replace = "pc"});
  wait(1s);
  isolate({"hub-c"});
  const records::Tenure tenure{{"ann"}, in(1h)};
  ASSERT_TRUE(change("pc", {"ann", tenure.end}));
  ASSERT_TRUE(add("pc", token, "hub-c", "new"));
  cuts_.clear();
  wait(60s);
  for (const char* hub : kHubNames)
    EXPECT_EQ(at(hub).authority().tenure_of(at("new").self().provenance), tenure) << hub;
}

TEST_F(OwnersTest, EndedClientKeepsItsNameUntilRevoked) {
  ASSERT_TRUE(add_client("phone"));
  ASSERT_TRUE(change("phone", {"ann", in(5s)}));
  wait(10s);
  ASSERT_EQ(paths_to("phone"), 0);
  EXPECT_FALSE(add("phone", invite(), "hub-b"));
  EXPECT_FALSE(admin().rename(now(), "hub-c", "phone"));
  ASSERT_TRUE(admin().offboard(now(), "ann"));
  wait(3s);
  EXPECT_TRUE(add("phone", invite({.name = "phone"})));
}

// After random changes, partitions and restarts, exactly the nodes that a model predicts have
// access, and all hubs show the same audit log, with the model's changes of owner.
TEST_F(OwnersTest, RandomChangesMatchAModel) {
  struct Device {
    std::string owner;
    std::uint64_t end = 0;
    bool is_revoked = false;
  };
  std::map<std::string, Device> model;
  std::vector<records::AuditEntry::Change> handovers;
  for (int step = 0; step < 60; ++step) {
    SCOPED_TRACE(step);
    const std::string name = "n" + std::to_string(rng_.below(12)),
                      owner = "o" + std::to_string(rng_.below(4));
    const std::string hub = rng_.chance(0.5) ? "hub-b" : "hub-c";
    const std::uint64_t end = rng_.chance(0.3) ? in(10s) : 0;
    const bool is_new = !model.contains(name);
    Device& device = model.try_emplace(name, Device{owner, end}).first->second;
    if (is_new) {
      ASSERT_TRUE(add(name, invite({.tenure = {owner, end}}), "hub"));
    } else if (rng_.chance(0.08)) {
      ASSERT_TRUE(admin().offboard(now(), device.owner));
      for (auto& [label, other] : model) other.is_revoked |= other.owner == device.owner;
    } else {
      ASSERT_EQ(change(name, {owner, end}), !device.is_revoked);
      if (!device.is_revoked && device.owner != owner)
        handovers.push_back({"owner", device.owner, owner});
      if (!device.is_revoked) device = {owner, end};
    }
    if (rng_.chance(0.2)) {
      if (rng_.chance(0.5)) {
        isolate({hub});
      } else {
        cuts_.clear();
      }
    }
    if (rng_.chance(0.1)) restart(hub);
    wait(2s);
  }
  cuts_.clear();
  wait(120s);
  std::set<bool> outcomes;
  for (const auto& [name, device] : model) {
    const bool has_access = !device.is_revoked && device.end == 0;
    outcomes.insert(has_access);
    EXPECT_EQ(reaches(name, "admin"), has_access) << name;
    for (const char* hub : kHubNames)
      EXPECT_EQ(at(hub).registrar()->is_registered(id_of(name)), has_access) << name << " " << hub;
  }
  EXPECT_EQ(outcomes.size(), 2u);

  const auto log_at = [&](const char* name) {
    std::vector<records::AuditEntry> log = records::audit_log(at(name).authority(), wall());
    for (records::AuditEntry& entry : log) entry.record = nullptr;  // each node has its own copy
    return log;
  };
  for (const char* hub : kHubNames) EXPECT_EQ(log_at(hub), log_at("admin")) << hub;
  std::vector<records::AuditEntry::Change> logged;
  for (const records::AuditEntry& entry : log_at("hub-c"))
    std::ranges::copy_if(entry.changes, std::back_inserter(logged),
                         [](const auto& x) { return x.field == "owner" && x.before; });
  EXPECT_EQ(logged, handovers);
}

}  // namespace
}  // namespace ginnel::node
