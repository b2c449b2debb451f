#include "proto/relay/fair_share.h"

#include <gtest/gtest.h>

#include "proto/relay/fair_rate.h"

namespace ginnel::relay {
namespace {

constexpr Instant kBegin{5'000'000'000};
constexpr std::uint64_t kRate = 1'000'000;  // bytes per second

// Senders that want so many bytes a millisecond, in packets of 100 bytes; what each gets in a
// second.
std::vector<std::size_t> bytes_of(const std::vector<std::size_t>& wanted, std::uint64_t rate) {
  FairShare share(rate, kBegin);
  FairRate told(rate, wanted.size());
  std::vector<FairShare::Sender> senders(wanted.size());
  std::vector<FairRate::Sender> counted(wanted.size());
  std::vector<std::size_t> out(wanted.size());
  for (int ms = 0; ms < 1000; ++ms) {
    for (std::size_t i = 0; i < wanted.size(); ++i) {
      for (std::size_t sent = 0; sent < wanted[i]; sent += 100) {
        (void)told.note(kBegin + ms * 1ms, counted[i], 100);
        if (share.take(kBegin + ms * 1ms, senders[i], 100, told.each())) out[i] += 100;
      }
    }
  }
  return out;
}

TEST(FairShare, OneSenderAloneHasAll) {
  EXPECT_NEAR(static_cast<double>(bytes_of({5000}, kRate)[0]), 1e6, 1e5);
}

TEST(FairShare, AFloodTakesNothingFromWhoNeedsLittle) {
  const auto got = bytes_of({50'000, 100, 200}, kRate);
  EXPECT_GE(got[1], 99'000u);
  EXPECT_GE(got[2], 198'000u);
  EXPECT_GT(got[0], 600'000u) << "and it has the rest";
}

TEST(FairShare, TwoFloodsHaveHalfEach) {
  const auto got = bytes_of({50'000, 5000}, kRate);
  EXPECT_NEAR(static_cast<double>(got[1]), 5e5, 1e5);
}

// An equal part among all 22 would be a ninth of what the honest one was told.
TEST(FairShare, AFloodTakesLittleFromWhoKeepsToItsPartAmongManySmallSenders) {
  std::vector<std::size_t> wanted(22, 100);
  wanted[0] = 100'000;
  wanted[1] = 3800;
  EXPECT_GE(bytes_of(wanted, 10 * kRate)[1], 3'000'000u);  // in the first period nobody was told
}

TEST(FairShare, ALargePacketPassesALowRate) {
  FairShare share(12'500, kBegin);
  FairShare::Sender sender;
  EXPECT_TRUE(share.take(kBegin + 1s, sender, 1472, 12'500));
}

TEST(FairShare, WithoutALimitNothingIsRefused) {
  EXPECT_EQ(bytes_of({50'000}, kUnlimited)[0], 50'000'000u);
}

}  // namespace
}  // namespace ginnel::relay
