#include "proto/tcp_fallback/transport_selector.h"

#include <gtest/gtest.h>

namespace ginnel::tcp_fallback {
namespace {

// A simulated zero-delay link.
struct Leg {
  explicit Leg(bool to_hub = true) : selector(now, to_hub) {}

  void run(Nanoseconds time) {
    for (const Instant end = now + time; now < end; now = now + 100ms) step();
  }
  void step() {
    const bool by_udp = selector.mode() == Mode::kUdp;
    const TransportSelector::Actions actions = selector.step(now, inputs);
    dials += actions.dial;
    closes += actions.close;
    udp_checks += actions.check_udp;
    changes += by_udp != (selector.mode() == Mode::kUdp);
    if (actions.dial && tcp_rate > 0) selector.handle_open(now);
    if (actions.check_tcp && tcp_rate > 0) selector.handle_check_ack(now, kTcp, now);
    const bool passes = udp_rate > 0 && !(passes_only_checks && selector.mode() == Mode::kUdp);
    if (actions.check_udp && passes && actions.udp_padding <= padding_max)
      selector.handle_check_ack(now, kSocket, now);
  }

  Instant now = Instant{} + 1h;
  TransportSelector selector;
  TransportSelector::Inputs inputs{.can_check = true, .is_direct = true, .is_busy = true};
  double udp_rate = 1e7, tcp_rate = 1e7;  // bytes per second
  bool passes_only_checks = false;
  std::size_t padding_max = Check::kPaddingMax;
  int dials = 0, closes = 0, udp_checks = 0, changes = 0;
};

TEST(TransportSelector, IdleUdpSendsOneCheckAndNeverDials) {
  Leg leg;
  leg.inputs.is_busy = false;
  leg.run(1h);
  EXPECT_EQ(leg.udp_checks, 1);
  EXPECT_EQ(leg.dials, 0);
}

TEST(TransportSelector, IdleNodeRarelyDialsADeadHub) {
  Leg leg;
  leg.tcp_rate = 0;
  leg.inputs = {.is_direct = true, .is_offline = true, .backoff = 60s};
  leg.run(10min);
  EXPECT_EQ(leg.dials, 11);
}

TEST(TransportSelector, RacesTcpAfter300ms) {
  Leg leg;
  leg.inputs = {.is_direct = true, .is_offline = true};
  leg.run(300ms);
  EXPECT_EQ(leg.dials, 0);
  leg.run(200ms);
  EXPECT_EQ(leg.selector.mode(), Mode::kTcpFallback);
}

TEST(TransportSelector, AnnouncesNewConnectionToOfflineHub) {
  Leg leg;
  leg.inputs = {.is_direct = true, .is_offline = true};
  leg.run(400ms);
  EXPECT_TRUE(leg.selector.step(leg.now, leg.inputs).check_tcp);
  leg.run(200ms);
  EXPECT_FALSE(leg.selector.step(leg.now, leg.inputs).check_tcp);
}

TEST(TransportSelector, DataAcksDelayFallback) {
  Leg leg;
  leg.run(1s);
  leg.udp_rate = 0;
  for (const Mode mode : {Mode::kUdp, Mode::kTcpFallback}) {
    for (int i = 0; i < 40; ++i) {
      leg.inputs.last_ack = leg.now;
      leg.run(100ms);
    }
    EXPECT_EQ(leg.selector.mode(), mode);
  }
}

TEST(TransportSelector, TriesUdpFirstWhenHubReturns) {
  Leg leg;
  leg.inputs = {.is_direct = true, .is_offline = true};
  leg.tcp_rate = 0;
  leg.run(5s);
  leg.selector.handle_open(leg.now);
  leg.run(300ms);
  EXPECT_EQ(leg.selector.mode(), Mode::kUdp);
  leg.run(100ms);
  EXPECT_EQ(leg.selector.mode(), Mode::kTcpFallback);
}

TEST(TransportSelector, ClosesUnresponsiveConnection) {
  Leg leg;
  leg.inputs = {.is_direct = true, .is_offline = true};
  leg.run(3600ms);
  EXPECT_EQ(leg.closes, 1);
  EXPECT_EQ(leg.selector.mode(), Mode::kUdp);
}

TEST(TransportSelector, FollowsUdpAvailability) {
  Leg leg;
  for (int round = 0; round < 3; ++round) {
    leg.run(10s);
    EXPECT_EQ(leg.selector.mode(), Mode::kUdp);
    leg.udp_rate = 0;
    leg.run(1500ms);
    EXPECT_EQ(leg.selector.mode(), Mode::kTcpFallback);
    leg.udp_rate = 1e7;
  }
  EXPECT_EQ(leg.dials, 1);
}

TEST(TransportSelector, BacksOffFlappingUdp) {
  Leg leg;
  leg.passes_only_checks = true;
  leg.run(1min);
  EXPECT_LE(leg.changes, 7) << "each return to UDP stalls the traffic";
  leg.run(9min);
  EXPECT_LE(leg.changes, 20);
  EXPECT_EQ(leg.selector.mode(), Mode::kTcpFallback);
}

TEST(TransportSelector, LeavesThrottledUdpAndRetriesLater) {
  for (const bool to_hub : {true, false}) {
    Leg leg(to_hub);
    leg.selector.request_connection(leg.now);
    leg.run(1s);
    leg.selector.handle_trial_result(leg.now, false);
    leg.run(1s);
    EXPECT_EQ(leg.selector.mode(), Mode::kUdp);
    leg.selector.handle_trial_result(leg.now, true);
    leg.run(100s);
    EXPECT_EQ(leg.selector.mode(), Mode::kTcpPreferred);
    leg.run(3min);
    EXPECT_EQ(leg.selector.mode(), Mode::kUdp);
  }
}

TEST(TransportSelector, LeavesUdpWhileItPassesOnlySmallPackets) {
  Leg leg;
  leg.run(5s);
  leg.padding_max = 100;
  leg.run(10s);
  EXPECT_EQ(leg.selector.mode(), Mode::kTcpFallback);
  leg.run(10min);
  EXPECT_EQ(leg.changes, 1);
  leg.padding_max = Check::kPaddingMax;
  leg.run(5s);
  EXPECT_EQ(leg.selector.mode(), Mode::kUdp);
}

TEST(TransportSelector, SparseTrafficStretchesChecks) {
  Leg leg;
  leg.inputs.is_sparse = true;
  leg.inputs.stretch = 20;
  leg.run(90s);
  EXPECT_EQ(leg.udp_checks, 10);
}

TEST(TransportSelector, PeersPreferUdpThenTcpThenRelay) {
  Leg leg(false);
  leg.inputs.is_direct = false;
  leg.run(4s);
  EXPECT_EQ(leg.selector.mode(), Mode::kTcpFallback);
  leg.inputs.is_direct = true;
  leg.run(100ms);
  EXPECT_EQ(leg.selector.mode(), Mode::kUdp);
  leg.run(11min);
  EXPECT_EQ(leg.closes, 1);
}

TEST(TransportSelector, DoesNotSwitchToDeadStandby) {
  Leg leg(false);
  leg.selector.handle_open(leg.now);
  leg.run(3s);
  leg.inputs.is_direct = false;
  leg.tcp_rate = 0;
  leg.run(10s);
  EXPECT_EQ(leg.changes, 0);
}

TEST(TransportSelector, BacksOffDialingUnreachablePeer) {
  Leg leg(false);
  leg.inputs.is_direct = false;
  leg.tcp_rate = 0;
  leg.run(1h);
  EXPECT_LE(leg.dials, 20);
}

}  // namespace
}  // namespace ginnel::tcp_fallback
