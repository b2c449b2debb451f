#include "daemon/host_network/upkeep.h"

#include <gtest/gtest.h>

namespace ginnel::runtime {
namespace {

constexpr const char* kLoss = "the route is gone";

TEST(Upkeep, PutsBackWhatIsTakenAwayAndSaysSoOnceASeries) {
  Upkeep upkeep("ginnel0");
  Instant now;
  EXPECT_TRUE(upkeep.handle_loss(now, kLoss));
  EXPECT_EQ(upkeep.poll_news()->text, "ginnel0: the route is gone; the node has put it back");
  upkeep.handle_intact(now + 1s);
  EXPECT_TRUE(upkeep.handle_loss(now + 2s, kLoss));
  EXPECT_FALSE(upkeep.poll_news());
  EXPECT_TRUE(upkeep.handle_loss(now + 2s + Upkeep::kWindow, kLoss));
  EXPECT_TRUE(upkeep.poll_news());
  EXPECT_TRUE(upkeep.trouble().empty());
}

TEST(Upkeep, GivesUpVisiblyWhenItIsTakenAwayAgainAndAgain) {
  Upkeep upkeep("ginnel0");
  Instant now;
  for (std::size_t i = 0; i < Upkeep::kTriesMax; ++i, now = now + 1s)
    EXPECT_TRUE(upkeep.handle_loss(now, kLoss));
  (void)upkeep.poll_news();
  EXPECT_FALSE(upkeep.handle_loss(now, kLoss));
  EXPECT_TRUE(upkeep.poll_news()->gave_up);
  EXPECT_FALSE(upkeep.trouble().empty());
  EXPECT_FALSE(upkeep.handle_loss(now + 1s, kLoss));
  EXPECT_FALSE(upkeep.poll_news());
}

// The program that removed our settings may have ended meanwhile.
TEST(Upkeep, TriesOnceAfterAPauseAndIsWellWhenThatLasts) {
  Upkeep upkeep("ginnel0");
  Instant now;
  for (std::size_t i = 0; i <= Upkeep::kTriesMax; ++i) (void)upkeep.handle_loss(now, kLoss);
  while (upkeep.poll_news()) continue;
  now = upkeep.next_timeout().value();
  EXPECT_TRUE(upkeep.handle_loss(now, kLoss));
  EXPECT_FALSE(upkeep.handle_loss(now + 1s, kLoss));  // the other program is still there
  now = upkeep.next_timeout().value();
  EXPECT_TRUE(upkeep.handle_loss(now, kLoss));
  upkeep.handle_intact(now + 1s);
  EXPECT_FALSE(upkeep.trouble().empty());
  upkeep.handle_intact(upkeep.next_timeout().value());
  EXPECT_TRUE(upkeep.trouble().empty());
  EXPECT_FALSE(upkeep.next_timeout());
  EXPECT_FALSE(upkeep.poll_news());
}

}  // namespace
}  // namespace ginnel::runtime
