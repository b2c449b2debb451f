// Single-endpoint tests and malformed input.
#include "proto/kcp/kcp.h"

#include <gtest/gtest.h>

#include "proto/kcp/clock.h"
#include "proto/kcp/testing/pair.h"

namespace ginnel::kcp {
namespace {

constexpr Conv kTestConv{9};
constexpr Instant kNow{5'000'000'000};

ByteVector datagram(std::initializer_list<Segment> segments) {
  ByteVector out;
  for (const Segment& segment : segments) {
    const std::size_t at = out.size();
    out.resize(at + kHeaderBytes + segment.payload.size());
    Writer writer(Bytes(out).subspan(at));
    write_header(writer, segment, segment.payload.size());
    writer.put(segment.payload);
  }
  return out;
}

Segment segment(Cmd cmd, std::uint32_t sn = 0, std::uint32_t una = 0) {
  return {.conv = kTestConv,
          .cmd = cmd,
          .wnd = 128,
          .ts = Timestamp(5000),
          .sn = Sn(sn),
          .una = Sn(una)};
}
Segment push(std::uint32_t sn, std::string_view payload) {
  Segment out = segment(Cmd::kPush, sn);
  out.payload = bytes_of(payload);
  return out;
}

std::vector<ByteVector> poll(Kcp& kcp, Instant now = kNow) {
  std::vector<ByteVector> out;
  std::array<std::byte, 2000> slot;
  while (const auto transmit = kcp.poll_transmit(now, slot)) {
    out.push_back(to_vector(ConstBytes(slot).first(transmit->size)));
  }
  return out;
}

std::vector<ByteVector> flush(Kcp& kcp, Instant now = kNow) {
  kcp.handle_timeout(now);
  return poll(kcp, now);
}

std::uint64_t drops(const Kcp& kcp, Drop drop) {
  return kcp.counters().drops[static_cast<std::size_t>(drop)];
}

class HostileInput : public ::testing::Test {
 protected:
  HostileInput() {
    EXPECT_TRUE(kcp.send(bytes_of("abc")));
    flush(kcp);
  }
  Drop expect_drop(const ByteVector& bytes) {
    const auto result = kcp.handle_segments(kNow, bytes);
    EXPECT_FALSE(result);
    EXPECT_EQ(drops(kcp, result.error()), ++expected_[static_cast<std::size_t>(result.error())]);
    return result.error();
  }
  void expect_unchanged() {
    EXPECT_EQ(kcp.sender().una(), Sn(0));
    EXPECT_EQ(kcp.sender().nxt(), Sn(1));
    EXPECT_EQ(kcp.sender().bytes(), 3u);
    EXPECT_EQ(kcp.receiver().buffered_bytes(), 0u);
    EXPECT_EQ(kcp.sender().remote_window(), 128u);
    EXPECT_EQ(kcp.sender().rtt().srtt(), 0ms);
    EXPECT_TRUE(kcp.receiver().acks().empty());
  }

  Kcp kcp{{.conv = kTestConv}};

 private:
  std::array<std::uint64_t, static_cast<std::size_t>(Drop::kCount)> expected_{};
};

TEST_F(HostileInput, MalformedDatagramsLeaveStateUnchanged) {
  EXPECT_EQ(expect_drop({}), Drop::kTooShort);
  EXPECT_EQ(expect_drop(ByteVector(23)), Drop::kTooShort);
  Segment foreign = push(0, "x");
  foreign.conv = Conv(10);
  foreign.una = Sn(1);
  EXPECT_EQ(expect_drop(datagram({foreign, push(0, "x")})), Drop::kConvMismatch);
  ByteVector unknown = datagram({push(0, "x")});
  unknown[4] = std::byte{80};
  EXPECT_EQ(expect_drop(unknown), Drop::kUnknownCmd);
  ByteVector truncated = datagram({push(0, "xyz")});
  truncated.pop_back();
  EXPECT_EQ(expect_drop(truncated), Drop::kTruncated);
  expect_unchanged();
}

TEST_F(HostileInput, IgnoresAckOfUnsentData) {
  Segment closed = segment(Cmd::kWins, 0, 2);
  closed.wnd = 0;
  EXPECT_EQ(expect_drop(datagram({closed})), Drop::kAckOfUnsent);
  EXPECT_EQ(expect_drop(datagram({segment(Cmd::kAck, 1)})), Drop::kAckOfUnsent);
  EXPECT_EQ(expect_drop(datagram({segment(Cmd::kAck, 0x7fffffff)})), Drop::kAckOfUnsent);
  EXPECT_EQ(expect_drop(datagram({segment(Cmd::kAck, 0, 0x7fffffff)})), Drop::kAckOfUnsent);
  expect_unchanged();
}

// Fuzzer regression: serial numbers half the range apart are unordered (RFC 1982 section 3.2), and
// such a una caused a scan of 2^31 segments.
TEST_F(HostileInput, IgnoresUnaAtHalfRange) {
  EXPECT_TRUE(kcp.handle_segments(kNow, datagram({segment(Cmd::kWins, 0, 1)})));
  for (const std::uint32_t distance : {0x7fffffffu, 0x80000000u, 0x80000001u}) {
    const ByteVector bytes = datagram({segment(Cmd::kWins, 0, 1 + distance)});
    EXPECT_EQ(kcp.handle_segments(kNow, bytes).has_value(), distance > 0x80000000) << distance;
    ASSERT_EQ(kcp.sender().una(), Sn(1)) << distance;
  }
}

TEST_F(HostileInput, RejectsAckOfQueuedSegment) {
  ASSERT_TRUE(kcp.send(bytes_of("def")));  // not polled
  EXPECT_EQ(expect_drop(datagram({segment(Cmd::kAck, 1)})), Drop::kAckOfUnsent);
  EXPECT_EQ(expect_drop(datagram({segment(Cmd::kWins, 0, 2)})), Drop::kAckOfUnsent);
  EXPECT_EQ(flush(kcp, kNow + 50ms).size(), 1u);
  EXPECT_TRUE(kcp.handle_segments(kNow, datagram({segment(Cmd::kWins, 0, 2)})));
  EXPECT_EQ(kcp.sender().bytes(), 0u);
}

TEST_F(HostileInput, AppliesSegmentsBeforeParseError) {
  ByteVector bytes = datagram({segment(Cmd::kAck, 0), push(0, "x")});
  bytes.pop_back();
  EXPECT_EQ(expect_drop(bytes), Drop::kTruncated);
  EXPECT_EQ(kcp.sender().bytes(), 0u);
  EXPECT_EQ(kcp.receiver().buffered_bytes(), 0u);
}

TEST_F(HostileInput, IgnoresImplausibleTimestampEcho) {
  for (const std::uint32_t ts : {5001u, 0x7fffffffu, 0xffff0000u, 0x80000000u}) {
    Segment ack = segment(Cmd::kAck, 0);
    ack.ts = Timestamp(ts);
    EXPECT_TRUE(kcp.handle_segments(kNow, datagram({ack})));
    EXPECT_EQ(kcp.sender().rtt().rto(), 200ms) << ts;
  }
}

TEST_F(HostileInput, DropsOutOfWindowSegmentsWithoutAck) {
  EXPECT_EQ(expect_drop(datagram({push(1024, "x")})), Drop::kOutOfWindow);
  EXPECT_EQ(expect_drop(datagram({push(0x7fffffff, "x")})), Drop::kOutOfWindow);
  EXPECT_TRUE(flush(kcp, kNow + 50ms).empty());
  expect_unchanged();
}

TEST(Kcp, KeepsSegmentQueuedIfSlotIsTooSmall) {
  Kcp kcp({.conv = kTestConv});
  ASSERT_TRUE(kcp.send(ByteVector(1000)));
  kcp.handle_timeout(kNow);
  std::array<std::byte, 1023> small{};
  EXPECT_EQ(kcp.poll_transmit(kNow, small), std::nullopt);
  EXPECT_EQ(kcp.poll_transmit(kNow, {}), std::nullopt);
  EXPECT_EQ(poll(kcp).at(0).size(), 1024u);
}

TEST(Kcp, TimestampsSegmentAtTransmitTime) {
  Kcp kcp(Config::compatible(kTestConv).nodelay(1, 10, 2, 1));
  ASSERT_TRUE(kcp.send(bytes_of("x")));
  kcp.handle_timeout(kNow);
  const auto sent = poll(kcp, kNow + 700ms);
  ASSERT_EQ(sent.size(), 1u);
  Reader reader(sent[0]);
  EXPECT_EQ(parse_segment(reader)->ts, Timestamp(5700));
  kcp.handle_timeout(kNow + 899ms);
  EXPECT_TRUE(poll(kcp, kNow + 899ms).empty());
  kcp.handle_timeout(kNow + 910ms);
  EXPECT_EQ(poll(kcp, kNow + 910ms).size(), 1u);
}

TEST(Kcp, RtoAdaptsToRttIncrease) {
  RttEstimator rtt({.conv = kTestConv});
  for (int i = 0; i < 100; ++i) rtt.add_sample(Milliseconds(50));
  for (int i = 0; i < 100; ++i) rtt.add_sample(Milliseconds(3000));
  EXPECT_GT(rtt.rto(), 3s);
}

TEST(Kcp, CompatibleSendsNothingBeforeTheFirstTimeout) {
  Kcp kcp(Config::compatible(kTestConv));
  ASSERT_TRUE(kcp.send(bytes_of("x")));
  EXPECT_TRUE(poll(kcp).empty());
  EXPECT_EQ(kcp.next_timeout(), Instant{0});
}

// ikcp.c initializes cwnd at the end of the first flush.
TEST(Kcp, CompatibleCwndAllowsOneSegmentAtSecondFlush) {
  Kcp kcp(Config::compatible(kTestConv));
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(kcp.send(bytes_of("x")));
  kcp.handle_timeout(kNow);
  EXPECT_TRUE(poll(kcp).empty());
  kcp.handle_timeout(kNow + 100ms);
  EXPECT_EQ(poll(kcp, kNow + 100ms).at(0).size(), kHeaderBytes + 1);
}

TEST(Kcp, DistinguishesOversizedMessageFromFullBuffer) {
  Config config{.conv = kTestConv, .framing = Framing::kMessage, .send_bytes_max = 100'000};
  Kcp kcp(config);
  EXPECT_EQ(kcp.message_bytes_max(), 100'000u);
  EXPECT_EQ(kcp.send(ByteVector(100'001)).error(), SendError::kTooLarge);
  EXPECT_EQ(kcp.send(ByteVector(60'000)).value(), 60'000u);
  EXPECT_EQ(kcp.send(ByteVector(60'000)).error(), SendError::kBufferFull);
  EXPECT_EQ(kcp.send(ByteVector(40'000)).value(), 40'000u);
  kcp.set_mtu(524);
  EXPECT_EQ(kcp.message_bytes_max(), 127u * 500);
}

TEST(Kcp, BoundsQueuedSegmentCount) {
  Kcp kcp({.conv = kTestConv, .framing = Framing::kMessage, .send_window_segments = 16});
  int accepted = 0;
  while (kcp.send({})) ++accepted;
  EXPECT_EQ(accepted, 16 + 256);
}

TEST(Kcp, RespondsToWindowProbe) {
  Kcp kcp({.conv = kTestConv});
  EXPECT_TRUE(kcp.handle_segments(kNow, datagram({segment(Cmd::kWask), segment(Cmd::kWask)})));
  const auto sent = flush(kcp);
  ASSERT_EQ(sent.size(), 1u);
  Reader reader(sent[0]);
  const auto wins = parse_segment(reader);
  EXPECT_EQ(wins->cmd, Cmd::kWins);
  EXPECT_EQ(wins->wnd, 762);  // 1 MiB / 1376
  EXPECT_TRUE(reader.finished());
}

}  // namespace
}  // namespace ginnel::kcp
