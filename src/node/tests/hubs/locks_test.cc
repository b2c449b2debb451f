// Distributed locks under contention and hub failure.
#include <gtest/gtest.h>

#include "node/admin/administration.h"
#include "node/coordination/master/lock_service.h"
#include "node/testing/network.h"
#include "proto/acl/testing/rules.h"

namespace ginnel::node {
namespace {

class LocksTest : public NodeTest {
 protected:
  void acquire(TestNode& node, LockOptions request = {.name = "backup"}) {
    node.node->locks().acquire(wire_.now(), 1, std::move(request));
  }
  // Returns the fencing token, or 0 if the lock is not held.
  std::uint64_t fence(const TestNode& node) {
    std::uint64_t out = 0;
    for (const Event& event : node.events) {
      const auto* granted = std::get_if<LockGranted>(&event);
      if (granted) out = granted->until > wire_.now() ? granted->fence : 0;
      if (std::holds_alternative<LockEnded>(event)) out = 0;
    }
    return out;
  }
  static bool is_waiting(const TestNode& node) {
    return std::ranges::any_of(
        node.events, [](const Event& event) { return std::holds_alternative<LockWaiting>(event); });
  }
  std::shared_ptr<TestNode> add_hub(const std::string& name) {
    auto [config, identity] = enroll(name, Role::kHub);
    const Endpoint at{Address::v4(203, 0, 113, static_cast<std::uint8_t>(20 + ++hubs_)), 7700};
    config.hub = HubConfig{.public_endpoint = at, .probe_port = 7701};
    return start(std::move(config), std::move(identity), at, 5);
  }

  int hubs_ = 0;
};

TEST_F(LocksTest, GrantsToOneHolderAtATime) {
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  acquire(*alice);
  ASSERT_TRUE(wire_.run(3s, [&] { return fence(*alice) != 0; }));
  acquire(*bob);
  ASSERT_TRUE(wire_.run(1s, [&] { return is_waiting(*bob); }));
  acquire(*hub_);
  EXPECT_FALSE(wire_.run(30s, [&] { return fence(*bob) + fence(*hub_) != 0; }));
  const auto first = fence(*alice);
  EXPECT_NE(first, 0u);
  alice->node->locks().release(wire_.now(), 1);
  EXPECT_TRUE(wire_.run(1s, [&] { return fence(*bob) > first; }));
  bob->host->down = true;
  EXPECT_TRUE(wire_.run(kLockLease + 1s, [&] { return fence(*hub_) > first; }));
}

// Clients make no check of their own, so they behave like a hostile member here.
TEST_F(LocksTest, MasterEnforcesAccessRules) {
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  const auto allow_only = [&](const std::string& name) {
    const acl::Rules rules{acl::testing::rule(name, "*", "lock/back*"),
                           acl::testing::rule("*", "hub", "*")};
    ASSERT_TRUE(hub_->node->admin().apply_policy(wire_.now(), {.rules = rules}, 0s));
  };
  const auto is_denied = [](const TestNode& node) {
    return std::ranges::any_of(node.events, [](const Event& event) {
      const auto* ended = std::get_if<LockEnded>(&event);
      return ended && ended->reason.code == Errc::kDenied;
    });
  };
  allow_only("alice");
  acquire(*bob);
  ASSERT_TRUE(wire_.run(5s, [&] { return is_denied(*bob); }));
  acquire(*alice);
  ASSERT_TRUE(wire_.run(5s, [&] { return fence(*alice) != 0; }));
  allow_only("bob");
  acquire(*bob);
  EXPECT_TRUE(wire_.run(2 * kLockLease, [&] { return fence(*bob) != 0; }));
  EXPECT_TRUE(is_denied(*alice));
}

TEST_F(LocksTest, SurvivesMasterFailover) {
  const auto second = add_hub("hub-b");
  const auto third = add_hub("hub-c");
  const auto voters = [&](const TestNode& node) {
    const auto master = node.node->election_manager().master(wire_.now());
    return master ? raft::count_voters(master->members) : 0;
  };
  ASSERT_TRUE(wire_.run(20s, [&] { return voters(*third) == 3; }));
  acquire(*second);
  ASSERT_TRUE(wire_.run(3s, [&] { return fence(*second) != 0; }));
  acquire(*third);
  const auto first = fence(*second);
  hub_->host->down = true;
  EXPECT_FALSE(wire_.run(30s, [&] { return fence(*third) != 0 || fence(*second) != first; }));
  second->node->locks().release(wire_.now(), 1);
  EXPECT_TRUE(wire_.run(2s, [&] { return fence(*third) > first; }));
}

TEST_F(LocksTest, ProvisionalMasterGrantsOnlyOnOptIn) {
  const auto second = add_hub("hub-b");
  ASSERT_TRUE(wire_.run(10s, [&] { return second->node->resolve("@master").has_value(); }));
  hub_->host->down = true;
  ASSERT_TRUE(wire_.run(
      40s, [&] { return second->node->election_manager().reported_provisional().has_value(); }));
  const auto granted = [&] {
    return std::ranges::any_of(second->events, [](const Event& event) {
      return std::holds_alternative<LockGranted>(event);
    });
  };
  acquire(*second);
  EXPECT_FALSE(wire_.run(15s, granted));
  second->node->locks().release(wire_.now(), 1);
  acquire(*second, {.name = "backup", .allow_provisional = true});
  EXPECT_TRUE(wire_.run(2s, granted));
  EXPECT_EQ(fence(*second), 0u);
}

TEST_F(LocksTest, AllNodesListSameLocks) {
  const auto alice = join_and_start("alice");
  acquire(*alice);
  ASSERT_TRUE(wire_.run(3s, [&] { return fence(*alice) != 0; }));
  for (TestNode* node : {alice.get(), hub_.get()}) {
    node->node->locks().list(wire_.now(), 9);
    const LocksListed* listed = nullptr;
    wire_.run(2s, [&] {
      for (const Event& event : node->events) {
        if (const auto* found = std::get_if<LocksListed>(&event)) listed = found;
      }
      return listed != nullptr;
    });
    ASSERT_TRUE(listed && listed->locks);
    ASSERT_EQ(listed->locks->size(), 1u);
    EXPECT_EQ(listed->locks->front().holder, alice->node->self().id);
  }
}

// The fixture plays the role of etcd.
class ExternalLocksTest : public LocksTest {
 protected:
  void SetUp() override {
    LocksTest::SetUp();
    auto [config, identity] = enroll("hub-b", Role::kHub);
    const Endpoint at{Address::v4(203, 0, 113, 21), 7700};
    config.hub = HubConfig{.public_endpoint = at, .probe_port = 7701, .external_master = true};
    hub_->host->down = true;
    master_ = start(std::move(config), std::move(identity), at, 5);
    lead(100);
    pass(kLockLease);
    acquire(*master_);
    pass(10ms);
  }
  void pass(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }
  void lead(raft::Fence master_fence) {
    master_->node->election_manager().set_external_leader(
        wire_.now(), {master_->node->self().id, master_fence}, wire_.now() + 60s);
    confirm();
  }
  void confirm(raft::Fence token = 0, Nanoseconds age = 0s) {
    master_->node->locks().handle_confirmation(wire_.now(), {wire_.now() - age, token});
    pass(10ms);
  }

  std::shared_ptr<TestNode> master_;
};

TEST_F(ExternalLocksTest, GrantNeedsAFreshTokenAndALaterConfirmation) {
  confirm(100);
  confirm();
  EXPECT_EQ(fence(*master_), 0u);
  confirm(105);
  confirm(0, 15ms);
  EXPECT_EQ(fence(*master_), 0u);
  confirm();
  EXPECT_EQ(fence(*master_), 105u);
}

TEST_F(ExternalLocksTest, MasterLeaseAloneDoesNotRenewALock) {
  confirm(105);
  confirm();
  ASSERT_EQ(fence(*master_), 105u);
  pass(kLockClientLease);
  EXPECT_EQ(fence(*master_), 0u);
}

TEST_F(ExternalLocksTest, ReelectionDropsUnconfirmedGrantsAndStartsAGracePeriod) {
  confirm(105);
  lead(200);
  pass(kLockLease - 1s);
  confirm(205);
  confirm();
  EXPECT_EQ(fence(*master_), 0u);
  pass(1s);
  confirm(206);
  confirm();
  EXPECT_EQ(fence(*master_), 206u);
}

}  // namespace
}  // namespace ginnel::node
