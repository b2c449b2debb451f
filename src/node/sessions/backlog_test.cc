#include "node/sessions/backlog.h"

#include <gtest/gtest.h>

namespace ginnel::node {
namespace {

Backlog::Item backlog_item(std::uint32_t source, std::string_view text = "", Instant arrived = {}) {
  return {arrived, {kSocket, {Address::v4(source), 7}}, to_vector(bytes_of(text))};
}

std::string drain_backlog(Backlog& backlog) {
  std::string out;
  while (const auto item = backlog.pop()) out += as_string_view(item->bytes);
  return out;
}

TEST(Backlog, FinishesConnectionsBeforeServingMembersAndThenNewcomers) {
  Backlog backlog;
  backlog.push(Backlog::Priority::kNewcomer, backlog_item(1, "n"));
  backlog.push(Backlog::Priority::kMember, backlog_item(2, "m"));
  backlog.push(Backlog::Priority::kStarted, backlog_item(3, "s"));
  backlog.push(Backlog::Priority::kStarted, backlog_item(3, "t"));
  EXPECT_TRUE(backlog.must_wait());
  EXPECT_EQ(drain_backlog(backlog), "stmn");
  EXPECT_FALSE(backlog.must_wait());
}

TEST(Backlog, YieldsOnceTheTurnIsSpent) {
  Backlog backlog;
  backlog.charge(Backlog::kCostPerTurn);
  EXPECT_TRUE(backlog.must_wait());
  backlog.push(Backlog::Priority::kNewcomer, backlog_item(1, "a"));
  EXPECT_EQ(drain_backlog(backlog), "");
  backlog.start_turn();
  EXPECT_EQ(drain_backlog(backlog), "a");
}

TEST(Backlog, RetransmittedInitiationKeepsItsPosition) {
  Backlog backlog;
  backlog.push(Backlog::Priority::kNewcomer, backlog_item(1, "a"));
  backlog.push(Backlog::Priority::kNewcomer, backlog_item(2, "b"));
  backlog.push(Backlog::Priority::kNewcomer, backlog_item(1, "A"));
  EXPECT_EQ(drain_backlog(backlog), "Ab");
}

TEST(Backlog, FloodDisplacesNeitherHigherPrioritiesNorOtherSessions) {
  Backlog backlog;
  std::uint32_t source = 0;
  while (backlog.push(Backlog::Priority::kNewcomer, backlog_item(++source))) {
  }
  EXPECT_EQ(source, Backlog::kItemsPerPriorityMax + 1);
  EXPECT_TRUE(backlog.push(Backlog::Priority::kMember, backlog_item(source)));
  while (backlog.push(Backlog::Priority::kStarted, backlog_item(1))) {
  }
  EXPECT_TRUE(backlog.push(Backlog::Priority::kStarted, backlog_item(2)));
}

TEST(Backlog, ControlMessagesAreBoundedWithoutLossOrReordering) {
  Backlog backlog;
  ASSERT_TRUE(backlog.push(Backlog::Priority::kReplication, backlog_item(1, "a")));
  for (std::size_t i = 0; i < Backlog::kItemsPerPriorityMax; ++i) {
    ASSERT_FALSE(backlog.pop_excess());
    ASSERT_TRUE(backlog.push(Backlog::Priority::kReplication, backlog_item(1, "b")));
  }
  EXPECT_EQ(as_string_view(backlog.pop_excess().value().bytes), "a");
  EXPECT_FALSE(backlog.pop_excess());
}

TEST(Backlog, SpreadsTheRetriesOfJoinersOnceItIsLate) {
  Backlog backlog;
  backlog.push(Backlog::Priority::kStarted, backlog_item(1));
  EXPECT_FALSE(backlog.defer_join(Instant{} + Backlog::kBusyDelay / 2));
  const Instant late = Instant{} + Backlog::kBusyDelay;
  const auto first = backlog.defer_join(late);
  EXPECT_EQ(first, 1s);
  EXPECT_GT(backlog.defer_join(late), first);
  for (int i = 0; i < 10'000; ++i) ASSERT_LE(backlog.defer_join(late), 10s);
}

}  // namespace
}  // namespace ginnel::node
