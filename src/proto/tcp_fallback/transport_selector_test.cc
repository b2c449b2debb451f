#include "proto/tcp_fallback/transport_selector.h"

#include <gtest/gtest.h>

namespace ginnel::tcp_fallback {
namespace {

// A simulated zero-delay link with a greedy sender.
struct Leg {
  explicit Leg(bool to_hub = true) : selector(now, to_hub), is_relayed(to_hub) {}

  void run(Nanoseconds time) {
    for (const Instant end = now + time; now < end; now = now + 100ms) step();
  }
  void step() {
    const bool by_udp = selector.mode() == Mode::kUdp;
    const double delivered = std::min(demand, by_udp ? udp_rate : tcp_rate) / 10;
    inputs.load = {.out = {delivered, by_udp ? delivered * loss : 0, is_paced, is_relayed},
                   .is_overloaded = is_overloaded};
    const TransportSelector::Actions actions = selector.step(now, inputs);
    dials += actions.dial;
    closes += actions.close;
    udp_checks += actions.check_udp;
    fills += !!actions.fill;
    large_checks += actions.burst;
    changes += by_udp != (selector.mode() == Mode::kUdp);
    if (actions.dial && tcp_rate > 0) selector.handle_open(now);
    if (actions.check_tcp && tcp_rate > 0) selector.handle_check_ack(now, kTcp, now, false);
    const bool passes = udp_rate > 0 && !(passes_only_checks && selector.mode() == Mode::kUdp);
    if (actions.check_udp && passes && actions.udp_padding <= padding_max)
      selector.handle_check_ack(now, kSocket, now, false);
    const int acks = demand > udp_rate ? actions.burst / 2 : actions.burst;
    for (int i = 0; i < acks; ++i) selector.handle_check_ack(now, kSocket, now, true);
    if (actions.fill && static_cast<double>(actions.fill->bytes) <= tcp_rate)
      selector.handle_filler_done(now);
  }

  Instant now = Instant{} + 1h;
  TransportSelector selector;
  bool is_relayed;
  TransportSelector::Inputs inputs{.can_check = true, .is_direct = true, .is_busy = true};
  double udp_rate = 1e7, tcp_rate = 1e7, demand = 0;  // bytes per second
  double loss = 0;
  bool is_paced = false;
  bool passes_only_checks = false;
  bool is_overloaded = false;
  std::size_t padding_max = Check::kPaddingMax;
  int dials = 0, closes = 0, udp_checks = 0, large_checks = 0, fills = 0, changes = 0;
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
    leg.udp_rate = 5e5;
    leg.demand = 1e8;
    leg.loss = 0.05;
    leg.run(7s);
    EXPECT_EQ(leg.selector.throttle_probe().state(), UdpThrottleProbe::State::kTcpPreferred);
    EXPECT_EQ(leg.selector.mode(), Mode::kTcpPreferred);
    leg.udp_rate = 1e7;
    leg.loss = 0;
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

TEST(TransportSelector, DoesNotBlameUdpForOverloadedHost) {
  for (const bool is_paced : {false, true}) {
    Leg leg(false);
    leg.udp_rate = 5e5;
    leg.demand = 1e8;
    leg.loss = 0.05;
    leg.is_paced = is_paced;
    leg.is_overloaded = true;
    leg.run(5min);
    EXPECT_EQ(leg.dials, 0);
    leg.is_overloaded = false;
    leg.run(20s);
    EXPECT_EQ(leg.selector.mode(), Mode::kTcpPreferred);
  }
}

TEST(TransportSelector, KeepsUdpOnSharedBottleneck) {
  Leg leg;
  leg.demand = 1e8;
  leg.loss = 0.01;
  leg.run(1h);
  EXPECT_EQ(leg.changes, 0);
  EXPECT_EQ(leg.fills, 5);
  leg.udp_rate /= 20;  // now it is throttled
  leg.run(8s);
  EXPECT_EQ(leg.selector.mode(), Mode::kTcpPreferred);
}

TEST(TransportSelector, DefersProbeOnLossyLink) {
  Leg leg;
  leg.demand = 1e8;
  leg.loss = 0.1;
  leg.is_paced = true;
  leg.run(59s);
  EXPECT_EQ(leg.selector.throttle_probe().state(), UdpThrottleProbe::State::kMonitoring);
  EXPECT_EQ(leg.dials, 0);
  leg.run(6s);
  EXPECT_EQ(leg.fills, 1);
}

TEST(TransportSelector, IgnoresStartupLossOnLossyLink) {
  Leg leg;
  leg.demand = 1e8;
  leg.loss = 0.5;
  leg.is_paced = true;
  leg.run(1s);
  leg.loss = 0.03;
  leg.run(30s);
  EXPECT_EQ(leg.dials, 0);
}

TEST(TransportSelector, IgnoresStartupLossOnCleanLink) {
  Leg leg;
  leg.demand = 1e8;
  leg.is_paced = true;
  leg.run(2s);
  leg.loss = 0.05;
  leg.run(2500ms);
  leg.loss = 0;
  leg.run(30s);
  EXPECT_EQ(leg.large_checks + leg.dials, 0);
}

TEST(TransportSelector, SwitchesPromptlyOnDetectedPolicer) {
  Leg leg;
  leg.udp_rate = 5e5;
  leg.demand = 1e8;
  leg.loss = 0.05;
  leg.is_paced = true;
  leg.run(4s);
  leg.loss = 0;
  leg.run(5s);
  EXPECT_EQ(leg.selector.mode(), Mode::kTcpPreferred);
}

TEST(TransportSelector, SwitchesOnRecurringPolicerLoss) {
  Leg leg;
  leg.udp_rate = 5e5;
  leg.demand = 1e8;
  leg.is_paced = true;
  for (int i = 0; i < 2; ++i) {
    leg.loss = 0.02;
    leg.run(100ms);
    leg.loss = 0;
    leg.run(7s);
  }
  EXPECT_EQ(leg.selector.mode(), Mode::kTcpPreferred);
}

TEST(TransportSelector, DetectsLosslessThrottleAfterOneMinute) {
  Leg leg;
  leg.udp_rate = 5e5;
  leg.demand = 1e8;
  leg.is_paced = true;
  leg.run(59s);
  EXPECT_EQ(leg.dials, 0);
  leg.run(10s);
  EXPECT_EQ(leg.selector.mode(), Mode::kTcpPreferred);
}

TEST(UdpThrottleProbe, AbortsWhenUdpRateGrows) {
  UdpThrottleProbe throttle_probe;
  throttle_probe.handle_udp_ack(200ms, false);
  Instant now;
  const auto run_traffic = [&](double rate, Nanoseconds time) {
    for (const Instant end = now + time; now < end; now = now + 250ms)
      throttle_probe.step(now, {.out = {rate / 4, rate / 200}});
  };
  run_traffic(1e5, 3s);
  ASSERT_TRUE(throttle_probe.poll_filler(now));
  run_traffic(6e5, 2s);
  throttle_probe.handle_filler_done(now);
  EXPECT_EQ(throttle_probe.state(), UdpThrottleProbe::State::kMonitoring);
}

TEST(UdpThrottleProbe, IgnoresStartupQueueOfPacedFlow) {
  for (const bool is_paced : {false, true}) {
    UdpThrottleProbe throttle_probe;
    throttle_probe.handle_udp_ack(100ms, false);
    for (Instant now; now < Instant{} + 4s; now = now + 250ms) {
      throttle_probe.handle_udp_ack(300ms, false);
      throttle_probe.step(now, {.out = {1e5, 0, is_paced}});
    }
    EXPECT_EQ(throttle_probe.state() == UdpThrottleProbe::State::kMonitoring, is_paced);
  }
}

// A policer has no queue, and filler would only add to the loss.
TEST(UdpThrottleProbe, IgnoresLossFromCrossTraffic) {
  for (const Nanoseconds rtt : {20ms, 60ms}) {
    UdpThrottleProbe throttle_probe;
    throttle_probe.handle_udp_ack(20ms, false);
    for (Instant now; now < Instant{} + 8s; now = now + 250ms) {
      throttle_probe.handle_udp_ack(rtt, false);
      throttle_probe.step(now, {.out = {1e5, (now - Instant{}) % 5s == 0s ? 1e3 : 0, true}});
    }
    EXPECT_EQ(throttle_probe.state() == UdpThrottleProbe::State::kMonitoring, rtt > 20ms);
  }
}

TEST(TransportSelector, SkipsPaddedChecksWhenNotRelayed) {
  Leg leg;
  leg.udp_rate = 5e5;
  leg.demand = 1e8;
  leg.loss = 0.05;
  leg.is_relayed = false;
  leg.run(10s);
  EXPECT_EQ(leg.fills, 1);
  EXPECT_EQ(leg.large_checks, 0);
}

TEST(TransportSelector, DoesNotDialForLossBeyondHub) {
  Leg leg;
  leg.demand = 1e6;
  leg.loss = 0.05;
  leg.run(1min);
  EXPECT_EQ(leg.dials, 0);
}

TEST(TransportSelector, RevertsIfTcpIsNoFaster) {
  Leg leg(false);
  leg.demand = 1e5;
  leg.loss = 0.02;
  leg.run(20s);
  EXPECT_EQ(leg.changes, 2);
  EXPECT_EQ(leg.selector.mode(), Mode::kUdp);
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
