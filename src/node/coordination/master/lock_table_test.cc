#include "node/coordination/master/lock_table.h"

#include <gtest/gtest.h>

#include "proto/wire/testing/fixtures.h"

namespace ginnel::node {
namespace {

using wire::LockHeld;
using wire::LockQueued;
using wire::LockRejected;
using wire::testing::hub_id;
using wire::testing::hub_identity;
using wire::testing::network;

class LockTableTest : public ::testing::Test {
 protected:
  static constexpr Id kAlice{Role::kPeer, {1}};
  static constexpr Id kBob{Role::kPeer, {2}};
  static constexpr Id kCarol{Role::kPeer, {3}};

  LockTableTest() {
    change_master();
    table_->mark_new_network();
  }
  // Switches to a hub with an empty table.
  void change_master() { table_.emplace(hub_id(), network(), hub_identity()); }

  // Returns the last response to `node`.
  std::optional<wire::LockResponse> acquire(const Id& node, bool try_only = false,
                                            std::optional<wire::LockProof> proof = {}) {
    table_->handle_acquire(now_, node, {1, 5, try_only, false, "backup", std::move(proof)}, true);
    return response_for(node);
  }
  void release(const Id& node) { table_->handle_release(now_, node, {1, "backup"}); }
  std::optional<wire::LockResponse> response_for(const Id& node) {
    while (const auto out = table_->poll()) responses_[out->to] = out->response;
    auto entry = responses_.extract(node);
    return entry.empty() ? std::nullopt : std::optional(entry.mapped());
  }
  // Returns 0 unless the lock was granted.
  static raft::Fence fence(const std::optional<wire::LockResponse>& response) {
    const auto* held = response ? std::get_if<LockHeld>(&response->body) : nullptr;
    return held ? held->fence : 0;
  }
  static bool is_lost(const std::optional<wire::LockResponse>& response) {
    const auto* rejected = response ? std::get_if<LockRejected>(&response->body) : nullptr;
    return rejected && rejected->code == LockRejected::Code::kLost;
  }
  void become_master(raft::Term term) { table_->set_master(now_, term); }
  void advance(Nanoseconds time) {
    now_ = now_ + time;
    table_->handle_timeout(now_);
  }
  static wire::LockProof proof(const std::optional<wire::LockResponse>& response) {
    const auto& held = std::get<LockHeld>(response->body);
    return {held.fence, hub_id(), held.signature};
  }

  Instant now_{1'000'000'000};
  std::optional<LockTable> table_;
  std::map<Id, wire::LockResponse> responses_;
};

TEST_F(LockTableTest, GrantsInFifoOrder) {
  become_master(7);
  const auto first = fence(acquire(kAlice));
  EXPECT_GT(first, raft::make_fence(7));
  EXPECT_EQ(std::get<LockQueued>(acquire(kBob)->body).holder, kAlice);
  EXPECT_EQ(std::get<LockQueued>(acquire(kCarol)->body).holder, kAlice);
  release(kAlice);
  const auto second = fence(response_for(kBob));
  EXPECT_GT(second, first);
  EXPECT_FALSE(response_for(kCarol));
  release(kBob);
  EXPECT_GT(fence(response_for(kCarol)), second);
}

TEST_F(LockTableTest, LeaseExpiresWithoutRenewal) {
  become_master(7);
  ASSERT_TRUE(fence(acquire(kAlice)));
  for (Nanoseconds waited{}; waited < kLockLease - kLockRenewInterval;
       waited += kLockRenewInterval) {
    EXPECT_FALSE(fence(acquire(kBob)));
    advance(kLockRenewInterval);
  }
  EXPECT_FALSE(fence(acquire(kBob)));
  advance(kLockRenewInterval);
  EXPECT_TRUE(fence(response_for(kBob)));
  EXPECT_TRUE(is_lost(acquire(kAlice, false, wire::LockProof{1, hub_id(), {}})));
}

TEST_F(LockTableTest, RenewalPreservesFence) {
  become_master(7);
  const auto first = fence(acquire(kAlice));
  for (int i = 0; i < 20; ++i) {
    advance(kLockRenewInterval);
    EXPECT_EQ(fence(acquire(kAlice)), first);
  }
}

TEST_F(LockTableTest, TryLockReportsHolder) {
  become_master(7);
  acquire(kAlice);
  const auto response = acquire(kBob, true);
  EXPECT_EQ(std::get<LockRejected>(response->body),
            (LockRejected{LockRejected::Code::kBusy, kAlice}));
  release(kAlice);
  EXPECT_FALSE(response_for(kBob));
}

TEST_F(LockTableTest, SkipsExpiredWaiter) {
  become_master(7);
  acquire(kAlice);
  acquire(kBob);
  advance(kLockWaiterTimeout);
  acquire(kAlice);
  acquire(kCarol);
  release(kAlice);
  EXPECT_TRUE(fence(response_for(kCarol)));
  EXPECT_FALSE(response_for(kBob));
}

TEST_F(LockTableTest, GracePeriodAllowsOnlyReclaim) {
  become_master(7);
  const auto held = acquire(kAlice);
  change_master();
  become_master(8);
  EXPECT_TRUE(std::get<LockQueued>(acquire(kBob)->body).holder.is_nil());
  EXPECT_EQ(fence(acquire(kAlice, false, proof(held))), fence(held));
  for (Nanoseconds waited{}; waited <= kLockLease; waited += kLockRenewInterval) {
    advance(kLockRenewInterval);
    EXPECT_TRUE(fence(acquire(kAlice)));
    EXPECT_FALSE(fence(acquire(kBob)));
  }
  release(kAlice);
  EXPECT_GT(fence(response_for(kBob)), fence(held));
}

TEST_F(LockTableTest, RejectsReclaimAfterGracePeriod) {
  become_master(7);
  const auto held = acquire(kAlice);
  change_master();
  become_master(8);
  advance(kLockLease);
  EXPECT_TRUE(is_lost(acquire(kAlice, false, proof(held))));
  EXPECT_TRUE(fence(acquire(kBob)));
}

TEST_F(LockTableTest, HigherFenceWinsConflictingReclaims) {
  become_master(7);
  const auto earlier = acquire(kAlice);
  release(kAlice);
  const auto later = acquire(kBob);
  change_master();
  become_master(8);
  EXPECT_TRUE(fence(acquire(kAlice, false, proof(earlier))));
  EXPECT_EQ(fence(acquire(kBob, false, proof(later))), fence(later));
  EXPECT_TRUE(is_lost(response_for(kAlice)));
  EXPECT_TRUE(is_lost(acquire(kAlice, false, proof(earlier))));
}

TEST_F(LockTableTest, RejectsGrantFromFutureTerm) {
  change_master();
  become_master(8);
  const wire::LockProof forged{raft::make_fence(9), hub_id(), {}};
  EXPECT_TRUE(is_lost(acquire(kAlice, false, forged)));
}

TEST_F(LockTableTest, RetainsTableIfReelectedWithinLease) {
  become_master(7);
  const auto held = acquire(kAlice);
  table_->set_master(now_, std::nullopt);
  EXPECT_FALSE(acquire(kAlice));
  advance(kLockLease / 2);
  become_master(9);
  EXPECT_EQ(fence(acquire(kAlice)), fence(held));
  EXPECT_EQ(std::get<LockQueued>(acquire(kBob)->body).holder, kAlice);
  table_->set_master(now_, std::nullopt);
  advance(kLockLease);
  become_master(11);
  EXPECT_TRUE(std::get<LockQueued>(acquire(kBob)->body).holder.is_nil());
}

TEST_F(LockTableTest, RestartsGracePeriodThatAnotherMasterInterrupted) {
  change_master();
  become_master(7);
  table_->set_master(now_, std::nullopt);
  advance(kLockLease - 1s);  // the Master of term 8 renews a lock from term 6
  become_master(9);
  advance(2s);
  EXPECT_FALSE(fence(acquire(kBob)));
}

TEST_F(LockTableTest, DiscardsTableFromAnotherGeneration) {
  become_master(7);
  table_->set_master(now_, std::nullopt);
  become_master(raft::kTermsPerGeneration + 7);
  EXPECT_FALSE(fence(acquire(kBob)));
}

TEST_F(LockTableTest, ProvisionalGrantsAreUnfencedAndOptIn) {
  change_master();
  become_master(LockTable::kProvisional);
  EXPECT_EQ(std::get<LockRejected>(acquire(kAlice)->body).code, LockRejected::Code::kProvisional);
  table_->handle_acquire(now_, kBob, {1, 5, false, true, "backup", {}}, false);
  EXPECT_EQ(std::get<LockHeld>(response_for(kBob)->body).fence, 0u);
  become_master(9);
  EXPECT_TRUE(std::get<LockQueued>(acquire(kAlice)->body).holder.is_nil());
}

TEST_F(LockTableTest, EnforcesPerNodeQuota) {
  become_master(7);
  for (std::uint64_t i = 0; i <= kLockRequestsPerNodeMax; ++i) {
    table_->handle_acquire(now_, kAlice, {i, 5, false, false, "lock-" + std::to_string(i), {}},
                           false);
  }
  EXPECT_EQ(std::get<LockRejected>(response_for(kAlice)->body).code, LockRejected::Code::kFull);
  EXPECT_TRUE(fence(acquire(kBob)));
}

TEST_F(LockTableTest, ListsHoldersAndWaiters) {
  become_master(7);
  const auto first = fence(acquire(kAlice));
  acquire(kBob);
  table_->handle_list(kCarol, {3});
  EXPECT_EQ(std::get<wire::LockEntries>(response_for(kCarol)->body),
            (wire::LockEntries{{"backup", kAlice, first, 1}}));
}

}  // namespace
}  // namespace ginnel::node
