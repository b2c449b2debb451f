#include "node/core/session_state/hub_link.h"

#include <gtest/gtest.h>

#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

constexpr Instant at(Nanoseconds t) { return Instant{} + t; }

wire::Registered make_registered(std::uint32_t sequence) {
  wire::Registered out;
  out.sequence = sequence;
  out.relay_index = 5;
  out.heartbeat_ms = 2000;
  out.hub_epoch = 9;
  return out;
}

class HubLinkTest : public ::testing::Test {
 protected:
  void go_online(Instant now) { go_online(now, link_); }
  static void go_online(Instant now, HubLink& link) {
    link.session_up(now);
    EXPECT_TRUE(link.handle_registered(now, make_registered(link.next_register(now).sequence)));
  }
  wire::HeartbeatAck ack(const wire::Heartbeat& heartbeat) {
    wire::HeartbeatAck out;
    out.state = heartbeat;
    return out;
  }
  HubLink link_{2s};
};

TEST_F(HubLinkTest, MeasuresRttOfAnsweredRegister) {
  link_.session_up(at(0s));
  const std::uint32_t first = link_.next_register(at(0s)).sequence;
  (void)link_.next_register(at(250ms));
  link_.handle_registered(at(300ms), make_registered(first));
  EXPECT_EQ(link_.rtt(), Nanoseconds(300ms));
}

// REGISTER is retried after 250 ms, 500 ms and then every second.
TEST_F(HubLinkTest, RegistersUntilAnswered) {
  EXPECT_FALSE(link_.register_due(at(0s)));
  link_.session_up(at(0s));
  EXPECT_TRUE(link_.register_due(at(0s)));
  (void)link_.next_register(at(0s));
  EXPECT_FALSE(link_.register_due(at(249ms)));
  EXPECT_TRUE(link_.register_due(at(250ms)));
  link_.handle_registered(at(260ms), make_registered(1));
  EXPECT_EQ(link_.state(), HubLink::State::kOnline);
  EXPECT_FALSE(link_.register_due(at(10s)));
}

TEST_F(HubLinkTest, StaleResponseDoesNotStopRetries) {
  link_.session_up(at(0s));
  (void)link_.next_register(at(0s));
  (void)link_.next_register(at(250ms));
  link_.handle_registered(at(260ms), make_registered(1));
  EXPECT_TRUE(link_.register_due(at(1s)));
}

TEST_F(HubLinkTest, RetriesUnansweredHeartbeatEarly) {
  go_online(at(0s));
  EXPECT_FALSE(link_.heartbeat_due(at(1999ms)));
  EXPECT_TRUE(link_.heartbeat_due(at(2s)));
  auto heartbeat = link_.next_heartbeat(at(2s));
  EXPECT_TRUE(link_.heartbeat_due(at(2500ms)));
  EXPECT_EQ(link_.handle_heartbeat_ack(at(2050ms), ack(heartbeat)), 50ms);
  EXPECT_FALSE(link_.heartbeat_due(at(3999ms)));
  EXPECT_TRUE(link_.heartbeat_due(at(4s)));
}

TEST_F(HubLinkTest, KeepsHeartbeatIntervalWithMultiSecondRtt) {
  go_online(at(0s));
  std::vector<wire::Heartbeat> in_flight;
  for (const Nanoseconds when : {2000ms, 2500ms, 3000ms, 3500ms, 4000ms, 4500ms}) {
    in_flight.push_back(link_.next_heartbeat(at(when)));
  }
  for (std::size_t i = 0; i < in_flight.size(); ++i) {
    (void)link_.handle_heartbeat_ack(at(5s + i * 500ms), ack(in_flight[i]));
    EXPECT_FALSE(link_.heartbeat_due(at(6499ms)));
  }
  EXPECT_TRUE(link_.heartbeat_due(at(6500ms)));
}

// Aligned heartbeats wake the hub only once.
TEST_F(HubLinkTest, BatchedAcksAlignHeartbeats) {
  HubLink nearer{2s};
  go_online(at(0s), nearer);
  go_online(at(0s));
  wire::HeartbeatAck to_nearer = ack(nearer.next_heartbeat(at(2000ms)));
  wire::HeartbeatAck to_farther = ack(link_.next_heartbeat(at(2005ms)));
  to_nearer.ack_delay_us = 90'000;   // received at 2005 ms, answered at 2095 ms
  to_farther.ack_delay_us = 70'000;  // received at 2025 ms
  (void)nearer.handle_heartbeat_ack(at(2100ms), to_nearer);
  (void)link_.handle_heartbeat_ack(at(2115ms), to_farther);
  // Including the one-way delay to the hub, both arrive at 4095 ms.
  EXPECT_EQ(nearer.next_timeout(), at(4090ms));
  EXPECT_EQ(link_.next_timeout(), at(4075ms));
}

TEST_F(HubLinkTest, ReregistersImmediatelyAfterExpiry) {
  go_online(at(0s));
  EXPECT_FALSE(link_.register_due(at(5s)));
  link_.handle_not_registered(at(5s));
  EXPECT_TRUE(link_.register_due(at(5s)));
  EXPECT_EQ(link_.state(), HubLink::State::kOnline);
}

TEST_F(HubLinkTest, SuspectsHubAfterThreeUnansweredHeartbeats) {
  go_online(at(0s));
  for (const Nanoseconds when : {2000ms, 2500ms, 3000ms}) {
    EXPECT_FALSE(link_.poll_suspect(at(when)));
    (void)link_.next_heartbeat(at(when));
  }
  EXPECT_FALSE(link_.poll_suspect(at(3499ms)));
  EXPECT_TRUE(link_.poll_suspect(at(3500ms)));
  EXPECT_FALSE(link_.poll_suspect(at(4s)));
}

TEST_F(HubLinkTest, SuspectsHubAfterThreeUnansweredRegisters) {
  link_.session_up(at(0s));
  for (const Nanoseconds when : {0ms, 250ms, 750ms}) {
    EXPECT_FALSE(link_.poll_suspect(at(when)));
    (void)link_.next_register(at(when));
  }
  EXPECT_FALSE(link_.poll_suspect(at(1749ms)));
  EXPECT_TRUE(link_.poll_suspect(at(1750ms)));
}

// Regression test: the node busy-looped on a REGISTER deadline while waiting for HELLO.
TEST_F(HubLinkTest, OmitsSendDeadlinesWhenUnableToSend) {
  link_.session_up(at(0s));
  EXPECT_EQ(link_.next_timeout(), at(0s));
  EXPECT_EQ(link_.next_timeout(false), std::nullopt);
  link_.handle_registered(at(0s), make_registered(link_.next_register(at(0s)).sequence));
  EXPECT_LE(link_.next_timeout(), at(2s));
  EXPECT_EQ(link_.next_timeout(false), at(6s));  // the loss deadline
}

TEST_F(HubLinkTest, ReportsLossOnceAfterThreeSilentIntervals) {
  go_online(at(0s));
  EXPECT_FALSE(link_.poll_lost(at(2s)));
  EXPECT_FALSE(link_.poll_lost(at(5999ms)));
  EXPECT_TRUE(link_.poll_lost(at(6s)));
  EXPECT_FALSE(link_.poll_lost(at(7s)));
  EXPECT_EQ(link_.state(), HubLink::State::kDown);
}

// The process was stopped, or the application did not poll the node for a minute.
TEST_F(HubLinkTest, LocalStallDoesNotCountAsLoss) {
  go_online(at(0s));
  EXPECT_FALSE(link_.poll_lost(at(60s)));
  const auto heartbeat = link_.next_heartbeat(at(60s));
  EXPECT_EQ(link_.next_timeout(false), at(64s));
  EXPECT_FALSE(link_.poll_lost(at(63999ms)));
  (void)link_.handle_heartbeat_ack(at(63999ms), ack(heartbeat));
  EXPECT_FALSE(link_.poll_lost(at(64s)));
}

TEST_F(HubLinkTest, AnnouncesChangesAtMostOncePerSecond) {
  go_online(at(0s));
  link_.announce(at(100ms));
  EXPECT_FALSE(link_.register_due(at(999ms)));
  EXPECT_TRUE(link_.register_due(at(1s)));
}

TEST(HubLinkPhase, OffsetsHeartbeatSchedule) {
  HubLink link(2s, 16383);
  link.session_up(at(0s));
  link.handle_registered(at(0s), make_registered(link.next_register(at(0s)).sequence));
  EXPECT_FALSE(link.heartbeat_due(at(499ms)));
  EXPECT_TRUE(link.heartbeat_due(at(500ms)));
  wire::HeartbeatAck ack;
  ack.state = link.next_heartbeat(at(500ms));
  link.handle_heartbeat_ack(at(550ms), ack);
  EXPECT_FALSE(link.heartbeat_due(at(2499ms)));
  EXPECT_TRUE(link.heartbeat_due(at(2500ms)));
}

TEST_F(HubLinkTest, AdaptsRetryIntervalToHighRtt) {
  go_online(at(0s));
  const auto first = link_.next_heartbeat(at(2s));
  (void)link_.next_heartbeat(at(2500ms));
  EXPECT_EQ(link_.handle_heartbeat_ack(at(2600ms), ack(first)), 600ms);
  EXPECT_FALSE(link_.heartbeat_due(at(4499ms)));
  EXPECT_TRUE(link_.heartbeat_due(at(4500ms)));
  (void)link_.next_heartbeat(at(4500ms));
  EXPECT_FALSE(link_.heartbeat_due(at(5699ms)));
}

TEST_F(HubLinkTest, EstimatesLossFromHeartbeats) {
  go_online(at(0s));
  Nanoseconds now = 2s;
  for (int i = 0; i < 20; ++i, now += 2s) {
    const auto heartbeat = link_.next_heartbeat(at(now));
    if (i % 4 != 3) {
      EXPECT_TRUE(link_.handle_heartbeat_ack(at(now + 50ms), ack(heartbeat)));
    }
  }
  (void)link_.next_heartbeat(at(now));
  EXPECT_DOUBLE_EQ(*link_.loss(at(now)), 5.0 / 20);
}

TEST_F(HubLinkTest, RefreshesRegistrationEvery30Seconds) {
  go_online(at(0s));
  EXPECT_FALSE(link_.register_due(at(29'999ms)));
  EXPECT_TRUE(link_.register_due(at(30s)));
  const auto message = link_.next_register(at(30s));
  EXPECT_FALSE(link_.register_due(at(30'249ms)));
  EXPECT_TRUE(link_.register_due(at(30'250ms)));
  EXPECT_FALSE(link_.handle_registered(at(30'050ms), make_registered(message.sequence)));
  EXPECT_FALSE(link_.register_due(at(60s)));
  EXPECT_TRUE(link_.register_due(at(60'050ms)));
}

TEST_F(HubLinkTest, SlowsDownOnlyOnceTheHubHasAgreed) {
  go_online(at(0s));
  const auto earlier_heartbeat = link_.next_heartbeat(at(2s));
  link_.set_idle_interval(at(2s), 10s);
  link_.handle_heartbeat_ack(at(2s), ack(earlier_heartbeat));
  EXPECT_EQ(link_.next_timeout(), at(4s));
  link_.handle_heartbeat_ack(at(4s), ack(link_.next_heartbeat(at(4s))));
  EXPECT_EQ(link_.next_timeout(), at(14s));
  link_.set_idle_interval(at(5s), 0s);
  EXPECT_TRUE(link_.heartbeat_due(at(5s)));
}

}  // namespace
}  // namespace ginnel::node
