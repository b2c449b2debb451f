#include "proto/transport/choice.h"

#include <gtest/gtest.h>

namespace ginnel::transport {
namespace {

// One leg, without delay, and a program that sends as much as it may.
struct Leg {
  explicit Leg(bool to_hub = true) : choice(now, to_hub), is_relayed(to_hub) {}

  void run(Nanoseconds time) {
    for (const Instant end = now + time; now < end; now = now + 100ms) step();
  }
  void step() {
    const bool by_udp = choice.mode() == Mode::kUdp;
    const double arrived = std::min(demand, by_udp ? udp_rate : tcp_rate) / 10;
    facts.load = {.out = {arrived, by_udp ? arrived * loss : 0, is_paced, is_relayed}};
    const Choice::Actions todo = choice.step(now, facts);
    dials += todo.dial, closes += todo.close, udp_checks += todo.check_udp, fills += !!todo.fill;
    large_checks += todo.burst;
    changes += by_udp != (choice.mode() == Mode::kUdp);
    if (todo.dial && tcp_rate > 0) choice.handle_open(now);
    if (todo.check_tcp && tcp_rate > 0) choice.handle_answer(now, kTcp, now, false);
    const bool passes = udp_rate > 0 && !(passes_only_checks && choice.mode() == Mode::kUdp);
    if (todo.check_udp && passes) choice.handle_answer(now, kSocket, now, false);
    const int answers = demand > udp_rate ? todo.burst / 2 : todo.burst;
    for (int i = 0; i < answers; ++i) choice.handle_answer(now, kSocket, now, true);
    if (todo.fill && static_cast<double>(todo.fill->bytes) <= tcp_rate) choice.handle_filled(now);
  }

  Instant now = Instant{} + 1h;
  Choice choice;
  bool is_relayed;
  Choice::Facts facts{.can_check = true, .is_direct = true, .is_busy = true};
  double udp_rate = 1e7, tcp_rate = 1e7, demand = 0;  // bytes per second
  double loss = 0;
  bool is_paced = false;
  bool passes_only_checks = false;
  int dials = 0, closes = 0, udp_checks = 0, large_checks = 0, fills = 0, changes = 0;
};

TEST(Choice, AnIdleNodeWithUdpSendsOneCheckAndNeverDials) {
  Leg leg;
  leg.facts.is_busy = false;
  leg.run(1h);
  EXPECT_EQ(leg.udp_checks, 1);
  EXPECT_EQ(leg.dials, 0);
}

TEST(Choice, TcpIsRacedAfter300Milliseconds) {
  Leg leg;
  leg.facts = {.is_direct = true, .is_offline = true};
  leg.run(300ms);
  EXPECT_EQ(leg.dials, 0);
  leg.run(200ms);
  EXPECT_EQ(leg.choice.mode(), Mode::kTcpForLackOfUdp);
}

TEST(Choice, AHubThatSeemsOfflineIsToldOfTheNewConnection) {
  Leg leg;
  leg.facts = {.is_direct = true, .is_offline = true};
  leg.run(400ms);
  EXPECT_TRUE(leg.choice.step(leg.now, leg.facts).check_tcp);
  leg.run(200ms);
  EXPECT_FALSE(leg.choice.step(leg.now, leg.facts).check_tcp);
}

TEST(Choice, ReceiptsKeepUdpForAWhileThoughChecksAreLost) {
  Leg leg;
  leg.run(1s);
  leg.udp_rate = 0;
  for (const Mode mode : {Mode::kUdp, Mode::kTcpForLackOfUdp}) {
    for (int i = 0; i < 40; ++i) {
      leg.facts.receipt = leg.now;
      leg.run(100ms);
    }
    EXPECT_EQ(leg.choice.mode(), mode);
  }
}

TEST(Choice, AHubThatComesBackIsTriedOverUdpFirst) {
  Leg leg;
  leg.facts = {.is_direct = true, .is_offline = true};
  leg.tcp_rate = 0;
  leg.run(5s);
  leg.choice.handle_open(leg.now);
  leg.run(300ms);
  EXPECT_EQ(leg.choice.mode(), Mode::kUdp);
  leg.run(100ms);
  EXPECT_EQ(leg.choice.mode(), Mode::kTcpForLackOfUdp);
}

TEST(Choice, AConnectionOnWhichNoHubAnswersIsLeft) {
  Leg leg;
  leg.facts = {.is_direct = true, .is_offline = true};
  leg.run(3600ms);
  EXPECT_EQ(leg.closes, 1);
  EXPECT_EQ(leg.choice.mode(), Mode::kUdp);
}

TEST(Choice, ItFollowsUdpThatClosesAndOpens) {
  Leg leg;
  for (int round = 0; round < 3; ++round) {
    leg.run(10s);
    EXPECT_EQ(leg.choice.mode(), Mode::kUdp);
    leg.udp_rate = 0;
    leg.run(1500ms);
    EXPECT_EQ(leg.choice.mode(), Mode::kTcpForLackOfUdp);
    leg.udp_rate = 1e7;
  }
  EXPECT_EQ(leg.dials, 1);
}

TEST(Choice, UdpThatFailsUnderTrafficIsTriedMoreAndMoreSeldom) {
  Leg leg;
  leg.passes_only_checks = true;
  leg.run(1min);
  EXPECT_LE(leg.changes, 7) << "each return to UDP stalls the traffic";
  leg.run(9min);
  EXPECT_LE(leg.changes, 20);
  EXPECT_EQ(leg.choice.mode(), Mode::kTcpForLackOfUdp);
}

TEST(Choice, ThrottledUdpIsLeftAndTriedAgainLater) {
  for (const bool to_hub : {true, false}) {
    Leg leg(to_hub);
    leg.udp_rate = 5e5, leg.demand = 1e8, leg.loss = 0.05;
    leg.run(7s);
    EXPECT_EQ(leg.choice.contest().state(), Contest::State::kWon);
    EXPECT_EQ(leg.choice.mode(), Mode::kTcpIsFaster);
    leg.udp_rate = 1e7, leg.loss = 0;
    leg.run(3min);
    EXPECT_EQ(leg.choice.mode(), Mode::kUdp);
  }
}

TEST(Choice, ALineThatIsFullForBothKeepsUdpAndIsSeldomTested) {
  Leg leg;
  leg.demand = 1e8, leg.loss = 0.01;
  leg.run(1h);
  EXPECT_EQ(leg.changes, 0);
  EXPECT_EQ(leg.fills, 5);
  leg.udp_rate /= 20;  // now it is throttled
  leg.run(8s);
  EXPECT_EQ(leg.choice.mode(), Mode::kTcpIsFaster);
}

TEST(Choice, ABadLinkUnderRepairIsLeftAloneForAMinute) {
  Leg leg;
  leg.demand = 1e8, leg.loss = 0.1, leg.is_paced = true;
  leg.run(59s);
  EXPECT_EQ(leg.choice.contest().state(), Contest::State::kWatching);
  EXPECT_EQ(leg.dials, 0);
  leg.run(6s);
  EXPECT_EQ(leg.fills, 1);
}

TEST(Choice, ATransferThatOverflowsABadLinkAsItBeginsIsLeftAloneToo) {
  Leg leg;
  leg.demand = 1e8, leg.loss = 0.5, leg.is_paced = true;
  leg.run(1s);
  leg.loss = 0.03;
  leg.run(30s);
  EXPECT_EQ(leg.dials, 0);
}

TEST(Choice, SoIsOneThatOverflowsACleanLink) {
  Leg leg;
  leg.demand = 1e8, leg.is_paced = true;
  leg.run(2s);
  leg.loss = 0.05;
  leg.run(2500ms);
  leg.loss = 0;
  leg.run(30s);
  EXPECT_EQ(leg.large_checks + leg.dials, 0);
}

TEST(Choice, APolicerThatThePaceHasFoundIsLeftAtOnce) {
  Leg leg;
  leg.udp_rate = 5e5, leg.demand = 1e8, leg.loss = 0.05, leg.is_paced = true;
  leg.run(4s);
  leg.loss = 0;
  leg.run(5s);
  EXPECT_EQ(leg.choice.mode(), Mode::kTcpIsFaster);
}

TEST(Choice, SoIsOneThatItTouchesOnlyForAMomentNowAndThen) {
  Leg leg;
  leg.udp_rate = 5e5, leg.demand = 1e8, leg.is_paced = true;
  for (int i = 0; i < 2; ++i) {
    leg.loss = 0.02;
    leg.run(100ms);
    leg.loss = 0;
    leg.run(7s);
  }
  EXPECT_EQ(leg.choice.mode(), Mode::kTcpIsFaster);
}

TEST(Choice, AThrottleThatThePaceNeverOverrunsIsLeftAfterAMinute) {
  Leg leg;
  leg.udp_rate = 5e5, leg.demand = 1e8, leg.is_paced = true;
  leg.run(59s);
  EXPECT_EQ(leg.dials, 0);
  leg.run(10s);
  EXPECT_EQ(leg.choice.mode(), Mode::kTcpIsFaster);
}

TEST(Contest, TrafficThatGrowsByItselfIsNoWinForTcp) {
  Contest contest;
  contest.handle_udp_answer(200ms, false);
  Instant now;
  const auto carry = [&](double rate, Nanoseconds time) {
    for (const Instant end = now + time; now < end; now = now + 250ms)
      contest.step(now, {.out = {rate / 4, rate / 200}});
  };
  carry(1e5, 3s);
  ASSERT_TRUE(contest.take_fill(now));
  carry(6e5, 2s);
  contest.handle_filled(now);
  EXPECT_EQ(contest.state(), Contest::State::kWatching);
}

TEST(Contest, TheQueueThatAPacedTransferMakesAsItBeginsIsNoReason) {
  for (const bool is_paced : {false, true}) {
    Contest contest;
    contest.handle_udp_answer(100ms, false);
    for (Instant now; now < Instant{} + 4s; now = now + 250ms) {
      contest.handle_udp_answer(300ms, false);
      contest.step(now, {.out = {1e5, 0, is_paced}});
    }
    EXPECT_EQ(contest.state() == Contest::State::kWatching, is_paced);
  }
}

// A policer has no queue. The filler would only make this one drop more.
TEST(Contest, NorIsWhatAPacedTransferLosesInTheQueueOfOthers) {
  for (const Nanoseconds trip : {20ms, 60ms}) {
    Contest contest;
    contest.handle_udp_answer(20ms, false);
    for (Instant now; now < Instant{} + 8s; now = now + 250ms) {
      contest.handle_udp_answer(trip, false);
      contest.step(now, {.out = {1e5, (now - Instant{}) % 5s == 0s ? 1e3 : 0, true}});
    }
    EXPECT_EQ(contest.state() == Contest::State::kWatching, trip > 20ms);
  }
}

TEST(Choice, TrafficToAHubItselfNeedsNoLargeChecks) {
  Leg leg;
  leg.udp_rate = 5e5, leg.demand = 1e8, leg.loss = 0.05, leg.is_relayed = false;
  leg.run(10s);
  EXPECT_EQ(leg.fills, 1);
  EXPECT_EQ(leg.large_checks, 0);
}

TEST(Choice, LossBehindTheHubCostsNoFiller) {
  Leg leg;
  leg.demand = 1e6, leg.loss = 0.05;
  leg.run(1min);
  EXPECT_EQ(leg.dials, 0);
}

TEST(Choice, TrafficThatDoesNotGrowOnTcpGoesBack) {
  Leg leg(false);
  leg.demand = 1e5, leg.loss = 0.02;
  leg.run(20s);
  EXPECT_EQ(leg.changes, 2);
  EXPECT_EQ(leg.choice.mode(), Mode::kUdp);
}

TEST(Choice, PeersTakeTcpBeforeARelayAndUdpBeforeTcp) {
  Leg leg(false);
  leg.facts.is_direct = false;
  leg.run(4s);
  EXPECT_EQ(leg.choice.mode(), Mode::kTcpForLackOfUdp);
  leg.facts.is_direct = true;
  leg.run(100ms);
  EXPECT_EQ(leg.choice.mode(), Mode::kUdp);
  leg.run(11min);
  EXPECT_EQ(leg.closes, 1);
}

TEST(Choice, ASpareConnectionThatWasCutWithUdpGetsNoTraffic) {
  Leg leg(false);
  leg.choice.handle_open(leg.now);
  leg.run(3s);
  leg.facts.is_direct = false;
  leg.tcp_rate = 0;
  leg.run(10s);
  EXPECT_EQ(leg.changes, 0);
}

TEST(Choice, AHopelessPeerIsSeldomDialled) {
  Leg leg(false);
  leg.facts.is_direct = false;
  leg.tcp_rate = 0;
  leg.run(1h);
  EXPECT_LE(leg.dials, 20);
}

}  // namespace
}  // namespace ginnel::transport
