#include "proto/path/probe_budget.h"

#include <gtest/gtest.h>

#include "proto/path/reason.h"

namespace ginnel::path {
namespace {

const Address kVictim = Address::v4(192, 0, 2, 1);

TEST(ProbeBudget, CapsUnvalidatedAddress) {
  ProbeBudget budget({});
  std::size_t sent = 0;
  for (Instant now; now.ns < 59'000'000'000; now = now + 100ms)
    sent += budget.allow(now, kVictim) ? 1 : 0;
  EXPECT_EQ(sent, ProbeBudget::kPerUnvalidatedAddress);
  EXPECT_TRUE(budget.allow(Instant{} + 61s, kVictim));
}

TEST(ProbeBudget, ReservesProbesForFreshPorts) {
  ProbeBudget budget({});
  const auto count_allowed = [&](bool is_fresh_port) {
    std::size_t sent = 0;
    for (int i = 0; i < 100; ++i) sent += budget.allow({}, kVictim, is_fresh_port) ? 1 : 0;
    return sent;
  };
  EXPECT_EQ(count_allowed(false), ProbeBudget::kPerUnvalidatedAddress);
  EXPECT_EQ(count_allowed(true), ProbeBudget::kFreshPortReserve);
}

TEST(ProbeBudget, ValidationLiftsCapTemporarily) {
  ProbeBudget budget({});
  budget.mark_validated({}, kVictim);
  for (int i = 0; i < 100; ++i) EXPECT_TRUE(budget.allow({}, kVictim)) << i;
  Instant later = Instant{} + ProbeBudget::kValidationLifetime + 1s;
  std::size_t sent = 0;
  for (int i = 0; i < 100; ++i, later = later + 10ms) sent += budget.allow(later, kVictim) ? 1 : 0;
  EXPECT_EQ(sent, ProbeBudget::kPerUnvalidatedAddress);
}

TEST(ProbeBudget, EnforcesGlobalRate) {
  ProbeBudget budget({.probes_per_second = 100});
  std::size_t sent = 0;
  std::uint32_t address = 0x01000000;
  for (Instant now; now.ns < 10'000'000'000; now = now + 1ms) {
    sent += budget.allow(now, Address::v4(address++ % 1000 << 8)) ? 1 : 0;
  }
  EXPECT_LE(sent, 1000u + 25u);
  EXPECT_GE(sent, 1000u);
}

TEST(ProbeBudget, BoundsTableSize) {
  ProbeBudget budget({.probes_per_second = 1'000'000});
  for (std::uint32_t i = 0; i < 10'000; ++i) (void)budget.allow({}, Address::v4(0x01000000 + i));
  EXPECT_EQ(budget.addresses(), ProbeBudget::kAddressesMax);
  EXPECT_TRUE(budget.allow(Instant{} + 61s, kVictim));
}

TEST(Reason, AllHaveCodeAndText) {
  for (std::uint8_t i = 0; i < static_cast<std::uint8_t>(Reason::kCount); ++i) {
    const auto reason = static_cast<Reason>(i);
    EXPECT_TRUE(reason_code(reason).starts_with("R_"));
    EXPECT_FALSE(reason_text(reason).empty());
    const bool is_fine =
        reason == Reason::kOk || reason == Reason::kTcpNotNeeded || reason == Reason::kTcpNoBetter;
    EXPECT_EQ(reason_hint(reason).empty() && reason_remedy(reason) == Remedy{}, is_fine);
  }
  EXPECT_EQ(reason_code(Reason::kNoPath), "R_NO_PATH");
}

}  // namespace
}  // namespace ginnel::path
