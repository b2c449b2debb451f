#include "proto/congestion/path_transport.h"

#include <gtest/gtest.h>

#include <deque>

#include <vector>

namespace ginnel::congestion {
namespace {

constexpr Instant kBegin{};

// Two pacers; each test delivers packets by hand.
struct TransportPair {
  PathTransport sender;
  PathTransport receiver;

  recovery::PacketNumber send(Instant now, std::size_t bytes = 1000) {
    const recovery::PacketNumber number = sender.next_number();
    sender.on_packet_sent(now, bytes, false);
    return number;
  }
  void deliver_ack(Instant now) {
    std::array<std::byte, recovery::AckFrame::kBytesMax> out{};
    const std::size_t size = receiver.write_ack(now, out);
    ASSERT_TRUE(sender.handle_ack(now, ConstBytes(out).first(size)));
  }
  std::vector<recovery::PacketNumber> outcomes(bool is_lost) {
    std::vector<recovery::PacketNumber> out;
    std::vector<recovery::PacketOutcome> others;
    while (const auto outcome = sender.poll_outcome()) {
      if (outcome->is_lost == is_lost) out.push_back(outcome->number);
    }
    return out;
  }
};

TEST(PathTransport, ReportsAckedPackets) {
  TransportPair pair;
  for (int i = 0; i < 3; ++i)
    pair.receiver.on_packet_received(kBegin + 50ms, static_cast<std::uint32_t>(pair.send(kBegin)));
  pair.deliver_ack(kBegin + 104ms);
  EXPECT_EQ(pair.outcomes(false), (std::vector<recovery::PacketNumber>{3, 2, 1}));
  EXPECT_EQ(pair.sender.stats().smoothed_rtt / 1ms,
            50);  // excludes the ACK delay
}

TEST(PathTransport, EstimatesLossBurstLength) {
  TransportPair pair;
  Instant now = kBegin;
  for (int i = 0; i < 10'000; ++i, now = now + 1ms) {
    const auto number = static_cast<std::uint32_t>(pair.send(now));
    if (i % 100 < 4) continue;
    pair.receiver.on_packet_received(now, number);
    pair.deliver_ack(now + 100us);
  }
  EXPECT_NEAR(pair.sender.stats().loss_burst_length, 4, 0.5);
}

// RFC 9002 section 6.1.1: "The RECOMMENDED initial value for the packet reordering threshold
// (kPacketThreshold) is 3."
TEST(PathTransport, DetectsLossByPacketThreshold) {
  TransportPair pair;
  for (int i = 0; i < 4; ++i) pair.send(kBegin);
  pair.receiver.on_packet_received(kBegin + 50ms, 2);
  pair.receiver.on_packet_received(kBegin + 50ms, 3);
  pair.deliver_ack(kBegin + 50ms);
  EXPECT_TRUE(pair.outcomes(true).empty());
  pair.receiver.on_packet_received(kBegin + 50ms, 4);
  pair.deliver_ack(kBegin + 50ms);
  EXPECT_EQ(pair.outcomes(true), std::vector<recovery::PacketNumber>{1});
}

TEST(PathTransport, FirstProbeWaitsForHighRttButNotForPause) {
  const auto probe_delay = [](Nanoseconds initial_rtt) {
    TransportPair pair{PathTransport(initial_rtt), PathTransport()};
    const Instant now = kBegin + 1500ms;
    pair.receiver.on_packet_received(now, static_cast<std::uint32_t>(pair.send(kBegin)));
    pair.deliver_ack(now);
    pair.send(now);
    return pair.sender.next_timeout().value() - now;
  };
  EXPECT_GT(probe_delay(1500ms), 1500ms);
  EXPECT_LE(probe_delay(50ms), 1s);
}

TEST(PathTransport, DetectsLossByTimeThreshold) {
  TransportPair pair;
  pair.send(kBegin);
  pair.send(kBegin + 1ms);
  pair.receiver.on_packet_received(kBegin + 50ms, 2);
  pair.deliver_ack(kBegin + 50ms);
  EXPECT_TRUE(pair.outcomes(true).empty());
  const auto due = pair.sender.next_timeout();
  ASSERT_TRUE(due);
  EXPECT_LT(*due, kBegin + 60ms);
  pair.sender.handle_timeout(*due);
  EXPECT_EQ(pair.outcomes(true), std::vector<recovery::PacketNumber>{1});
}

TEST(PathTransport, ReorderWindowShrinksWithRtt) {
  TransportPair pair;
  Instant now = kBegin;
  const auto deliver = [&](recovery::PacketNumber number, Nanoseconds delay) {
    now = now + delay;
    pair.receiver.on_packet_received(now, static_cast<std::uint32_t>(number));
    pair.deliver_ack(now);
  };
  // A pause inflates the RTT, and then the last packet overtakes the others.
  for (int i = 0; i < 20; ++i) pair.send(now);
  deliver(20, 4s);
  for (recovery::PacketNumber number = 1; number < 20; ++number) deliver(number, 0s);
  for (int i = 0; i < 100; ++i) deliver(pair.send(now), 10ms);
  pair.outcomes(true);

  const recovery::PacketNumber lost = pair.send(now);
  deliver(pair.send(now), 10ms);
  pair.sender.handle_timeout(now + 20ms);
  EXPECT_EQ(pair.outcomes(true), std::vector{lost});
}

TEST(PathTransport, RequestsProbeOnPto) {
  TransportPair pair;
  pair.send(kBegin);
  ASSERT_TRUE(pair.sender.next_timeout());
  pair.sender.handle_timeout(*pair.sender.next_timeout());
  EXPECT_TRUE(pair.sender.wants_probe());
  const recovery::PacketNumber probe = pair.send(kBegin + 1s);
  EXPECT_FALSE(pair.sender.wants_probe());
  pair.receiver.on_packet_received(kBegin + 1s, static_cast<std::uint32_t>(probe));
  pair.deliver_ack(kBegin + 1050ms);
  EXPECT_EQ(pair.outcomes(true), std::vector<recovery::PacketNumber>{1});
}

TEST(PathTransport, CapsPtoDuringLongOutage) {
  TransportPair pair;
  pair.send(kBegin);
  Instant now = kBegin;
  while (now < kBegin + 60s) {
    const Instant due = *pair.sender.next_timeout();
    ASSERT_LE(due - now, Nanoseconds(1200ms));
    now = due;
    pair.sender.handle_timeout(now);
    if (pair.sender.wants_probe()) pair.send(now);
  }
}

TEST(PathTransport, ProbesOftenDuringShortOutage) {
  TransportPair pair;
  pair.send(kBegin);
  int late_probes = 0;
  for (Instant now = kBegin; now < kBegin + 12s; now = *pair.sender.next_timeout()) {
    pair.sender.handle_timeout(now);
    pair.send(now);
    late_probes += now >= kBegin + 10s;
  }
  EXPECT_EQ(late_probes, 10);
}

TEST(PathTransport, FirstProbeAfterOutageWaitsForRtt) {
  TransportPair pair{PathTransport(500ms), PathTransport()};
  Instant now = kBegin;
  recovery::PacketNumber last = pair.send(now);
  for (int probe = 0; probe < 3; ++probe) {
    now = pair.sender.next_timeout().value();
    pair.sender.handle_timeout(now);
    last = pair.send(now);
  }
  now = now + 500ms;
  pair.receiver.on_packet_received(now, static_cast<std::uint32_t>(last));
  pair.deliver_ack(now);
  pair.send(now);
  EXPECT_GT(pair.sender.next_timeout(), now + 500ms);
}

TEST(PathTransport, AckWaitsBrieflyForEarlierPackets) {
  const Instant now = kBegin + 1s;
  PathTransport path(1s);  // paces a packet every 11 ms
  path.on_packet_received(now, 1);
  EXPECT_EQ(path.next_ack(), now);
  path.on_packet_sent(now, 1500, false);
  EXPECT_GT(path.next_ack(), now + 5ms);
  for (int i = 0; i < 10; ++i) path.on_packet_sent(now, 1500, false);
  EXPECT_EQ(path.next_ack(), now + 25ms);
}

TEST(PathTransport, RejectsAckOfUnsentPacket) {
  TransportPair pair;
  pair.send(kBegin);
  std::array<std::byte, recovery::AckFrame::kBytesMax> out{};
  const std::size_t size = recovery::AckFrame{.largest_acked = 7}.write(out);
  const auto result = pair.sender.handle_ack(kBegin, ConstBytes(out).first(size));
  ASSERT_FALSE(result);
  EXPECT_EQ(result.error(), recovery::Drop::kAckOfUnsent);
  EXPECT_TRUE(pair.outcomes(false).empty());
}

TEST(PathTransport, RejectedAckLeavesStateUnchanged) {
  TransportPair pair;
  pair.send(kBegin);
  const auto due = pair.sender.next_timeout();
  std::array<std::byte, recovery::AckFrame::kBytesMax> out{};
  const std::size_t size = recovery::AckFrame{.largest_acked = 7}.write(out);
  ASSERT_FALSE(pair.sender.handle_ack(kBegin + 5s, ConstBytes(out).first(size)));
  EXPECT_EQ(pair.sender.next_timeout(), due);
}

TEST(PathTransport, RestartDeclaresInFlightPacketsLost) {
  TransportPair pair;
  pair.send(kBegin);
  pair.send(kBegin);
  pair.sender.restart();
  EXPECT_EQ(pair.outcomes(true), (std::vector<recovery::PacketNumber>{1, 2}));
  EXPECT_TRUE(pair.sender.may_send(kBegin + 1s));
}

// The old and the new route share a bottleneck that forwards a packet every 2 ms.
TEST(PathTransport, FindsMinRttAfterRestartBehindOwnQueue) {
  TransportPair pair;
  for (int i = 0; i < 20; ++i) pair.send(kBegin);
  Instant free_at = kBegin + 40ms;
  pair.sender.restart();
  std::deque<std::pair<Instant, recovery::PacketNumber>> in_flight;
  for (Instant now = kBegin; now < kBegin + 3s; now = now + 1ms) {
    while (pair.sender.may_send(now)) {
      free_at = std::max(free_at, now) + 2ms;
      in_flight.push_back({free_at + 48ms, pair.send(now)});
    }
    for (; !in_flight.empty() && in_flight.front().first <= now; in_flight.pop_front()) {
      pair.receiver.on_packet_received(now, static_cast<std::uint32_t>(in_flight.front().second));
      pair.deliver_ack(now);
    }
  }
  EXPECT_EQ(pair.sender.stats().min_rtt / 1ms, 50);
}

// Loss first grows with load. Then the sender becomes app-limited, so neither loss nor queueing
// bounds the estimate.
TEST(PathTransport, BandwidthStaysBoundedAfterLossStops) {
  PathTransport sender(50ms), receiver;
  std::deque<std::pair<Instant, recovery::PacketNumber>> in_flight;
  std::array<std::byte, recovery::AckFrame::kBytesMax> ack{};
  double load = 0, lost = 0;  // packets per ms; fractional packets
  for (Instant now = Instant{} + 1s; now < Instant{} + 16s; now = now + 1ms) {
    const bool is_clean = now > Instant{} + 4s;
    sender.handle_timeout(now);
    int packets = 0;
    for (; packets < (is_clean ? 4 : 10) && sender.may_send(now); ++packets) {
      lost += is_clean ? 0 : load * load / 1000;
      if (lost >= 1) {
        lost -= 1;
      } else {
        in_flight.push_back({now + 50ms, sender.next_number()});
      }
      sender.on_packet_sent(now, 1400, is_clean);
    }
    load += (packets - load) / 10;
    for (; !in_flight.empty() && in_flight.front().first <= now; in_flight.pop_front())
      receiver.on_packet_received(now, static_cast<std::uint32_t>(in_flight.front().second));
    if (receiver.next_ack().value_or(now + 1s) <= now)
      (void)sender.handle_ack(now, ConstBytes(ack).first(receiver.write_ack(now, ack)));
  }
  EXPECT_LT(sender.stats().rate, 20e6);
}

}  // namespace
}  // namespace ginnel::congestion
