// The fixture acts as the Master.
#include "node/coordination/master/lock_client.h"

#include <gtest/gtest.h>

namespace ginnel::node {
namespace {

class LockClientTest : public ::testing::Test {
 protected:
  static constexpr Id kMaster{Role::kHub, {1}};
  static constexpr Id kOther{Role::kHub, {2}};

  LockClientTest() { locks_.set_leaders(now_, {.master = kMaster, .is_present = true}); }

  wire::LockAcquire last_request() {
    std::optional<LockClient::Outgoing> last;
    while (auto out = locks_.poll_request()) last = std::move(out);
    last_recipient_ = last ? last->to : Id();
    const auto* request = last ? std::get_if<wire::LockAcquire>(&last->request.body) : nullptr;
    return request ? *request : wire::LockAcquire{};
  }
  void grant(const wire::LockAcquire& request, const Id& from = kMaster, std::uint64_t fence = 77) {
    locks_.handle_response(now_, from,
                           {request.request_id, wire::LockHeld{request.timestamp, fence, {}}});
  }
  template <class T>
  std::optional<T> event() {
    while (auto event = locks_.poll_event()) {
      if (auto* found = std::get_if<T>(&*event)) return std::move(*found);
    }
    return std::nullopt;
  }
  void advance(Nanoseconds time) {
    now_ = now_ + time;
    locks_.handle_timeout(now_);
  }

  Id last_recipient_;
  Instant now_{1'000'000'000};
  LockClient locks_{Rng::from_seed(1)};
};

TEST_F(LockClientTest, LeaseStartsAtSendTime) {
  locks_.acquire(now_, 5, {.name = "backup"});
  const Instant sent = now_;
  const auto request = last_request();
  now_ = now_ + 1s;
  grant(request);
  const auto granted = event<LockGranted>();
  ASSERT_TRUE(granted);
  EXPECT_EQ(granted->call, 5u);
  EXPECT_EQ(granted->fence, 77u);
  EXPECT_EQ(granted->until, sent + kLockClientLease);
}

TEST_F(LockClientTest, ReportsLossWhenClientLeaseExpires) {
  locks_.acquire(now_, 5, {.name = "backup"});
  grant(last_request());
  advance(kLockClientLease - 1ms);
  EXPECT_FALSE(event<LockEnded>());
  advance(1ms);
  EXPECT_EQ(event<LockEnded>()->reason.code, Errc::kNotMaster);
}

TEST_F(LockClientTest, ExpiryDoesNotReleaseTheLockWhileItsWorkIsStopping) {
  locks_.acquire(now_, 5, {.name = "backup"});
  grant(last_request());
  advance(kLockClientLease);
  EXPECT_TRUE(event<LockEnded>());
  EXPECT_FALSE(locks_.poll_request());
}

TEST_F(LockClientTest, DelayedGrantDoesNotDelayRenewal) {
  locks_.acquire(now_, 5, {.name = "backup"});
  const Instant sent = now_;
  now_ = now_ + 1s;
  grant(last_request());
  EXPECT_EQ(locks_.next_timeout(), sent + kLockRenewInterval);
}

TEST_F(LockClientTest, SendsProofToNewMasterImmediately) {
  locks_.acquire(now_, 5, {.name = "backup"});
  grant(last_request());
  locks_.set_leaders(now_, {.master = kOther, .is_present = true});
  const auto request = last_request();
  ASSERT_TRUE(request.proof);
  EXPECT_EQ(request.proof->fence, 77u);
  EXPECT_EQ(request.proof->hub, kMaster);
}

TEST_F(LockClientTest, IgnoresGrantFromOtherHub) {
  locks_.acquire(now_, 5, {.name = "backup"});
  grant(last_request(), kOther);
  EXPECT_FALSE(event<LockGranted>());
}

TEST_F(LockClientTest, TryLockFailsWithoutMaster) {
  locks_.set_leaders(now_, {.master = kMaster});
  locks_.acquire(now_, 5, {.name = "backup", .try_only = true});
  advance(1s);
  EXPECT_EQ(event<LockEnded>()->reason.code, Errc::kNoQuorum);
}

TEST_F(LockClientTest, TimeoutWithoutMasterIsNoQuorum) {
  locks_.set_leaders(now_, {.master = kMaster});
  locks_.acquire(now_, 5, {.name = "backup", .timeout = 3s});
  advance(3s);
  EXPECT_EQ(event<LockEnded>()->reason.code, Errc::kNoQuorum);
}

TEST_F(LockClientTest, TimesOutWhileQueued) {
  locks_.acquire(now_, 5, {.name = "backup", .timeout = 3s});
  const auto request = last_request();
  locks_.handle_response(now_, kMaster,
                         {request.request_id, wire::LockQueued{request.timestamp, kOther}});
  EXPECT_EQ(event<LockWaiting>()->holder, kOther);
  advance(3s);
  EXPECT_EQ(event<LockEnded>()->reason.code, Errc::kTimeout);
  EXPECT_EQ(std::get<wire::LockRelease>(locks_.poll_request()->request.body).name, "backup");
}

TEST_F(LockClientTest, AbandonSendsNoRelease) {
  locks_.acquire(now_, 5, {.name = "backup"});
  grant(last_request());
  locks_.abandon(5);
  EXPECT_FALSE(locks_.poll_request());
  EXPECT_TRUE(locks_.empty() || event<LockGranted>());
}

TEST_F(LockClientTest, ProvisionalMasterIsOptIn) {
  locks_.set_leaders(now_, {.master = kMaster, .provisional = kOther});
  locks_.acquire(now_, 5, {.name = "backup"});
  last_request();
  EXPECT_EQ(last_recipient_, kMaster);
  locks_.release(5);
  locks_.acquire(now_, 6, {.name = "backup", .allow_provisional = true});
  const auto request = last_request();
  EXPECT_EQ(last_recipient_, kOther);
  grant(request, kOther, 0);
  EXPECT_EQ(event<LockGranted>()->fence, 0u);
  locks_.set_leaders(now_, {.master = kMaster, .is_present = true});
  EXPECT_EQ(event<LockEnded>()->reason.code, Errc::kNotMaster);
}

TEST_F(LockClientTest, ReportsMissingMasterOnce) {
  locks_.set_leaders(now_, {.master = kMaster});
  locks_.acquire(now_, 5, {.name = "backup"});
  advance(1s);
  EXPECT_FALSE(event<LockWaiting>()->has_master);
  advance(1s);
  EXPECT_FALSE(event<LockWaiting>());
}

TEST_F(LockClientTest, RejectsInvalidName) {
  locks_.acquire(now_, 5, {.name = "two words"});
  EXPECT_EQ(event<LockEnded>()->reason.code, Errc::kUsage);
}

}  // namespace
}  // namespace ginnel::node
