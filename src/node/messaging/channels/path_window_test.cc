// A sender that always has more data, on a path with one bottleneck, in virtual time.
#include "node/messaging/channels/path_window.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>

#include "base/timers.h"

namespace ginnel::node {
namespace {

using Urgency = PathWindow::Urgency;
constexpr std::size_t kPacket = 1200;

struct NarrowPath {
  std::uint64_t rate = 0;    // bytes per second
  Nanoseconds length{};      // round trip without a queue
  int loses_one_in = 0;      // 0: none
  Nanoseconds together{};    // the other end answers only so often
  int holds_one_in = 0;      // it comes a round trip late, and those behind it wait
  bool is_over_tcp = false;  // a "lost" packet is a needless repetition

  PathWindow window{};
  Instant now{1'000'000'000};
  Instant free_at{};
  struct Packet {
    Instant sent;
    Instant answered;
    bool lost;
  };
  std::deque<Packet> packets{};
  int sent = 0;
  // Of the last run:
  std::size_t arrived = 0;
  Nanoseconds longest_queue{};

  std::size_t in_flight() const { return packets.size() * kPacket; }
  void send() {
    const Instant out = std::max(free_at, now);
    longest_queue = std::max(longest_queue, out - now);
    free_at = out + Nanoseconds(kPacket * 1'000'000'000 / rate);
    const Nanoseconds late = together > 0ns ? together - (free_at - Instant{}) % together : 0ns;
    ++sent;
    const Nanoseconds held = holds_one_in > 0 && sent % holds_one_in == 0 ? length : 0ns;
    packets.push_back(
        {now, free_at + length + late + held, loses_one_in > 0 && sent % loses_one_in == 0});
    window.sent(now, in_flight() - kPacket, kPacket, is_over_tcp && packets.back().lost);
  }
  void answer() {
    const Packet packet = packets.front();
    packets.pop_front();
    if (packet.lost) return;
    arrived += kPacket;
    const auto whole = [](Instant at) { return at.ns / 1'000'000; };
    window.acknowledged(now, kPacket, std::chrono::milliseconds(whole(now) - whole(packet.sent)));
  }
  void run(Nanoseconds span) {
    arrived = 0;
    longest_queue = {};
    for (const Instant end = now + span; now < end;) {
      window.handle_timeout(now);
      while (window.admits(now, in_flight(), Urgency::kBulk)) send();
      window.held_back(now);
      std::optional<Instant> next = window.next_timeout();
      if (!packets.empty()) next = earlier(next, packets.front().answered);
      now = next.value_or(end);
      while (!packets.empty() && packets.front().answered <= now) answer();
    }
  }
  // The used share of the path's rate in the last run, which took `span`.
  double use(Nanoseconds span) const {
    return static_cast<double>(arrived) /
           (static_cast<double>(rate) * std::chrono::duration<double>(span).count());
  }
};

TEST(PathWindow, FillsPathsOfEveryKindAndHardlyTheirQueues) {
  for (const std::uint64_t rate : {60'000u, 625'000u, 12'500'000u}) {
    for (const Nanoseconds length :
         {Nanoseconds(200us), Nanoseconds(10ms), Nanoseconds(50ms), Nanoseconds(200ms)}) {
      NarrowPath path{.rate = rate, .length = length};
      path.run(10s);
      path.run(20s);
      const auto packet = Nanoseconds(kPacket * 1'000'000'000 / rate);
      EXPECT_GE(path.use(20s), 0.9) << rate << " " << length.count();
      EXPECT_LE(path.longest_queue, 12ms + length * 2 / 3 + 6 * packet)
          << rate << " " << length.count();
    }
  }
}

TEST(PathWindow, AnswersThatComeTogetherDoNotHoldItSmall) {
  NarrowPath path{.rate = 125'000'000, .length = 200us, .together = 1ms};
  path.run(10s);
  path.run(10s);
  EXPECT_GE(path.use(10s), 0.9);
}

TEST(PathWindow, LossesDoNotCloseIt) {
  NarrowPath path{.rate = 12'500'000, .length = 100ms, .loses_one_in = 50};
  path.run(10s);
  path.run(20s);
  EXPECT_GE(path.use(20s), 0.9);
}

// From kcptun#689: UDP is blocked on a link that loses 1 %.
TEST(PathWindow, KeepsATcpConnectionBusyThatRepairsItsLosses) {
  for (const int needless_one_in : {0, 3}) {
    NarrowPath path{.rate = 2'500'000,
                    .length = 150ms,
                    .loses_one_in = needless_one_in,
                    .holds_one_in = 100,
                    .is_over_tcp = true};
    path.window.set_over_tcp(true);
    path.run(10s);
    path.run(20s);
    EXPECT_GE(path.use(20s), needless_one_in == 0 ? 0.8 : 0.4);  // 0.34, 0.01 as UDP
  }
}

TEST(PathWindow, FollowsAPathThatBecomesWiderOrNarrower) {
  NarrowPath path{.rate = 625'000, .length = 50ms};
  path.run(5s);
  path.rate = 6'250'000;
  path.run(2s);
  path.run(5s);
  EXPECT_GE(path.use(5s), 0.9);
  path.rate = 625'000;
  path.run(6s);
  path.run(5s);
  EXPECT_GE(path.use(5s), 0.9);
  EXPECT_LE(path.longest_queue, 45ms);
}

TEST(PathWindow, FindsTheLengthOfAPathThatBecameLonger) {
  NarrowPath path{.rate = 6'250'000, .length = 5ms};
  path.run(5s);
  path.length = 100ms;
  path.run(10s);
  path.run(5s);
  EXPECT_GE(path.use(5s), 0.9);
}

TEST(PathWindow, APauseForgetsNothing) {
  NarrowPath path{.rate = 6'250'000, .length = 50ms};
  path.run(5s);
  const std::uint64_t rate = path.window.rate();
  for (int i = 0; i < 100; ++i) {  // a little data now and then
    for (; !path.packets.empty(); path.answer()) path.now = path.packets.front().answered;
    path.now = path.now + 1s;
    path.send();
  }
  EXPECT_EQ(path.window.rate(), rate);
}

TEST(PathWindow, APromptPacketDoesNotWaitBehindBulk) {
  NarrowPath path{.rate = 625'000, .length = 50ms};
  path.run(5s);
  while (path.window.admits(path.now, path.in_flight(), Urgency::kBulk)) path.send();
  EXPECT_TRUE(path.window.admits(path.now, path.in_flight(), Urgency::kPrompt));
  EXPECT_FALSE(path.window.admits(path.now, 2 * path.in_flight(), Urgency::kPrompt));
}

TEST(PathWindow, AnotherPathIsLearnedAnewAndAnswersOfTheOldOneDoNotCount) {
  NarrowPath path{.rate = 6'250'000, .length = 2ms};
  path.run(5s);
  path.window.restart(path.now);
  EXPECT_EQ(path.window.rate(), 0u);
  path.length = 200ms;
  path.run(3s);
  path.run(3s);
  EXPECT_GE(path.use(3s), 0.9);
}

// The other end decides how long round trips seem.
TEST(PathWindow, PromptPacketsDoNotMakeBulkWaitForLong) {
  PathWindow window;
  const Instant now = Instant{} + 1h;
  window.acknowledged(now, 1000, 59s);
  for (int i = 0; i < 2000; ++i) window.sent(now, 0, 1200);
  EXPECT_TRUE(window.admits(now + 3s, 0, Urgency::kBulk));
}

TEST(PathWindow, SaysThatAPathPausesWhenItDoesSoAgainAndAgain) {
  PathWindow window;
  Instant now = Instant{} + 1s;
  window.held_back(now);
  for (int pauses = 0; pauses < 4; ++pauses) {
    EXPECT_FALSE(window.known().has_pauses);
    for (int i = 0; i < 100; ++i) window.acknowledged(now = now + 4ms, 5000, 40ms);
    window.acknowledged(now = now + 100ms, 50'000, 140ms);
  }
  EXPECT_TRUE(window.known().has_pauses);
  for (int i = 0; i < 1000; ++i) window.acknowledged(now = now + 4ms, 5000, 40ms);
  EXPECT_FALSE(window.known().has_pauses);
}

}  // namespace
}  // namespace ginnel::node
