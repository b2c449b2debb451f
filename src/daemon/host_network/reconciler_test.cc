#include "daemon/host_network/reconciler.h"

#include <gtest/gtest.h>

namespace ginnel::daemon {
namespace {

constexpr const char* kDrift = "the route was removed";

bool restores(Reconciler& reconciler, Instant now, const Result<void, Error>& result = {}) {
  if (!reconciler.handle_drift(now, kDrift)) return false;
  reconciler.handle_restore(now, result);
  return true;
}

TEST(Reconciler, ReportsAFailureOnceAndRetriesUntilItSucceeds) {
  const std::string expected = "ginnel0: the route was removed; cannot restore: denied";
  Reconciler reconciler("ginnel0");
  Instant now;
  for (std::size_t i = 0; i < 2 * Reconciler::kAttemptsMax; ++i) {
    EXPECT_TRUE(restores(reconciler, now, Fail(Error{Errc::kPermission, "denied", ""})));
    EXPECT_FALSE(restores(reconciler, now + 1s));
    EXPECT_EQ(reconciler.problem(), expected);
    now = reconciler.next_timeout().value();
  }
  EXPECT_EQ(reconciler.poll_notice()->text, expected);
  EXPECT_FALSE(reconciler.poll_notice());
  EXPECT_TRUE(restores(reconciler, now));
  EXPECT_TRUE(reconciler.poll_notice()->text.ends_with("; restored"));
  EXPECT_TRUE(reconciler.problem().empty());
}

TEST(Reconciler, RestoresAndNotifiesOncePerBurst) {
  Reconciler reconciler("ginnel0");
  Instant now;
  EXPECT_TRUE(restores(reconciler, now));
  EXPECT_EQ(reconciler.poll_notice()->text, "ginnel0: the route was removed; restored");
  reconciler.handle_intact(now + 1s);
  EXPECT_TRUE(restores(reconciler, now + 2s));
  EXPECT_FALSE(reconciler.poll_notice());
  EXPECT_TRUE(restores(reconciler, now + 2s + Reconciler::kWindow));
  EXPECT_TRUE(reconciler.poll_notice());
  EXPECT_TRUE(reconciler.problem().empty());
}

TEST(Reconciler, GivesUpAfterRepeatedDrift) {
  Reconciler reconciler("ginnel0");
  Instant now;
  for (std::size_t i = 0; i < Reconciler::kAttemptsMax; ++i, now = now + 1s)
    EXPECT_TRUE(restores(reconciler, now));
  (void)reconciler.poll_notice();
  EXPECT_FALSE(restores(reconciler, now));
  EXPECT_TRUE(reconciler.poll_notice()->gave_up);
  EXPECT_FALSE(reconciler.problem().empty());
  EXPECT_FALSE(restores(reconciler, now + 1s));
  EXPECT_FALSE(reconciler.poll_notice());
}

// The competing program may have exited in the meantime.
TEST(Reconciler, RetriesOnceAfterBackoffAndRecovers) {
  Reconciler reconciler("ginnel0");
  Instant now;
  for (std::size_t i = 0; i <= Reconciler::kAttemptsMax; ++i) (void)restores(reconciler, now);
  while (reconciler.poll_notice()) continue;
  now = reconciler.next_timeout().value();
  EXPECT_TRUE(restores(reconciler, now));
  EXPECT_FALSE(restores(reconciler, now + 1s));  // the other program is still there
  now = reconciler.next_timeout().value();
  EXPECT_TRUE(restores(reconciler, now));
  reconciler.handle_intact(now + 1s);
  EXPECT_FALSE(reconciler.problem().empty());
  reconciler.handle_intact(reconciler.next_timeout().value());
  EXPECT_TRUE(reconciler.problem().empty());
  EXPECT_FALSE(reconciler.next_timeout());
  EXPECT_FALSE(reconciler.poll_notice());
}

}  // namespace
}  // namespace ginnel::daemon
