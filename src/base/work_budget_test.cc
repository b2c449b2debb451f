#include "base/work_budget.h"

#include <gtest/gtest.h>

namespace ginnel {
namespace {

class WorkBudgetTest : public ::testing::Test {
 protected:
  static constexpr Id kMember{Role::kPeer, {1}}, kAdmin{Role::kPeer, {2}}, kHub{Role::kHub, {3}};

  // Returns the work that the payer gets done if it asks for ever more.
  Nanoseconds saturate(const Id& payer, Nanoseconds duration, WorkClass kind = WorkClass::kBulk) {
    Nanoseconds work{};
    for (const Instant end = now_ + duration; now_ <= end; now_ = budget_.ready_at(payer, kind)) {
      for (; !budget_.is_exhausted(now_, payer, kind); work += 1ms)
        budget_.charge(now_, payer, kind, 1ms);
    }
    return work;
  }

  Instant now_{1'000'000'000};
  WorkBudget budget_{[](const Id& id) { return id == kAdmin; }};
};

TEST_F(WorkBudgetTest, EachPayerGetsItsSavingsAndIncomeInEachClass) {
  EXPECT_EQ(saturate(kMember, 10s) / 100ms, 10);
  EXPECT_FALSE(budget_.is_overdrawn(now_, kMember, WorkClass::kBulk));
  EXPECT_EQ(saturate(kMember, 0s, WorkClass::kUrgent) / 100ms, 5);
  EXPECT_EQ(saturate(kAdmin, 0s) / 100ms, 50);
  EXPECT_EQ(saturate(kHub, 0s) / 100ms, 50);
}

TEST_F(WorkBudgetTest, NamesOnlyThoseWhoStayAtTheLimit) {
  for (int burst = 0; burst < 3; ++burst) {
    saturate(kMember, 5s);
    now_ = now_ + 6s;
  }
  EXPECT_TRUE(budget_.take_offenders().empty());
  saturate(kMember, 30s);
  EXPECT_TRUE(budget_.take_offenders() == std::vector<WorkBudget::Payer>{kMember});
}

TEST_F(WorkBudgetTest, ForgetsOnlyPaidAccounts) {
  budget_.charge(now_, kMember, WorkClass::kBulk, 1min);
  for (std::uint32_t i = 0; i < 10'000; ++i) {
    now_ = now_ + 10ms;
    budget_.charge(now_, Address::v4(i), WorkClass::kUrgent, 1ms);
  }
  EXPECT_LE(budget_.accounts(), 201u);
  EXPECT_TRUE(budget_.is_overdrawn(now_, kMember, WorkClass::kBulk));
}

}  // namespace
}  // namespace ginnel
