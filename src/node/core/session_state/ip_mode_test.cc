#include "node/core/session_state/ip_mode.h"

#include <gtest/gtest.h>

namespace ginnel::node {
namespace {

int seconds_until_unmanaged(IpMode mode) {
  int seconds = 0;
  for (; mode.is_managed() && seconds < 1000; ++seconds) mode.on_second_with_traffic();
  return seconds;
}

TEST(IpMode, StaysManagedUntilLastReasonExpires) {
  IpMode mode;
  EXPECT_FALSE(mode.is_managed());
  mode.add(IpMode::kPrecaution);
  mode.add(IpMode::kLoss);
  EXPECT_EQ(seconds_until_unmanaged(mode), 60);
  mode.remove(IpMode::kLoss);
  EXPECT_EQ(seconds_until_unmanaged(mode), 3);
}

TEST(IpMode, RepeatedReasonRestartsHoldTime) {
  IpMode mode;
  mode.add(IpMode::kSaturated);
  mode.on_second_with_traffic();
  EXPECT_EQ(seconds_until_unmanaged(mode), 59);
  mode.add(IpMode::kSaturated);
  EXPECT_EQ(seconds_until_unmanaged(mode), 60);
}

}  // namespace
}  // namespace ginnel::node
