#include "node/core/session_state/session_table.h"

#include <gtest/gtest.h>

namespace ginnel::node {
namespace {

TEST(SessionTable, ClosedSessionLivesUntilRetiredObjectsAreFreed) {
  SessionTable table(1);
  Session& session = table.add(wireguard::PeerHandle(1), {});
  const std::weak_ptr<dataplane::PeerCounters> member = session.traffic;
  table.close(session);
  EXPECT_FALSE(table.find(wireguard::PeerHandle(1)));
  EXPECT_FALSE(member.expired());
  table.free_retired();
  EXPECT_TRUE(member.expired());
}

TEST(SessionTable, ReportsEachActiveSessionOnceAndNoOther) {
  constexpr std::uint32_t kSessions = dataplane::ActivePeers::kCapacity + 100;
  SessionTable table(1);
  for (std::uint32_t i = 0; i < kSessions; ++i) table.add(wireguard::PeerHandle(i), {});
  for (const std::uint32_t active : {0u, 3u, kSessions - 1, 3u}) {  // the third overflows the list
    std::vector<Session*> expected;
    for (std::uint32_t i = 0; i < active; ++i) {
      Session* session = expected.emplace_back(table.find(wireguard::PeerHandle(i)));
      session->traffic->mark_receiving();
      if (i % 2 == 0) session->traffic->mark_sending();
    }
    EXPECT_EQ(table.take_active(), expected);
    EXPECT_TRUE(table.take_active().empty());
  }
}

TEST(SessionTable, ClosedSessionIsInert) {
  SessionTable table(1);
  Session& closed = table.add(wireguard::PeerHandle(1), {});
  closed.hello.accept({}, {.epoch = 7}, {});
  table.bind(closed, Id());
  table.close(closed);
  Session& successor = table.add(wireguard::PeerHandle(2), {});
  table.bind(successor, Id());

  table.close(closed);
  table.bind(closed, Id());
  table.wake(closed);
  table.set_deadline(closed, Instant{});
  table.set_hub_link(closed, nullptr);
  EXPECT_FALSE(table.push_frame(closed, wire::Goodbye{}));
  EXPECT_FALSE(closed.is_ready());
  EXPECT_EQ(table.find(Id()), &successor);
  EXPECT_FALSE(table.next_ready({}));
  EXPECT_FALSE(table.next_deadline());
  EXPECT_TRUE(table.hubs().empty());
}

TEST(SessionTable, FanOutYieldsButExpeditedFramesDoNot) {
  SessionTable table(1);
  for (std::uint32_t i = 1; i <= 100; ++i) table.wake(table.add(wireguard::PeerHandle(i), {}));
  std::size_t polls = 0;
  while (table.next_ready({})) ++polls;
  EXPECT_EQ(polls, SessionTable::kPollsPerTurn);

  Session& voter = *table.find(wireguard::PeerHandle(7));
  table.push_frame(voter, wire::Goodbye{});
  table.expedite(voter, Urgency::kFrames);
  table.handle_urgent_sent(voter);
  EXPECT_EQ(table.next_urgent(), &voter);
  voter.frames.clear();
  table.handle_urgent_sent(voter);
  EXPECT_FALSE(table.next_urgent());

  table.start_turn();
  EXPECT_TRUE(table.next_ready({}));
}

TEST(SessionTable, SessionsThatKeepWakingDoNotStarveABacklog) {
  SessionTable table(1);
  Session& bulk = table.add(wireguard::PeerHandle(1), {});
  bulk.packets.resize(100);
  Session& chatty = table.add(wireguard::PeerHandle(2), {});
  table.wake(bulk);
  std::size_t overtakers = 0;
  for (; overtakers < 1000; ++overtakers) {
    table.wake(chatty);
    if (table.next_ready({})->session == &bulk) break;
  }
  EXPECT_EQ(overtakers, SessionTable::kOvertakersMax);
}

}  // namespace
}  // namespace ginnel::node
