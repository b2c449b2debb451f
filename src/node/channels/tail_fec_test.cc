#include "node/channels/tail_fec.h"

#include <gtest/gtest.h>

#include "base/rng.h"
#include "node/channels/channels.h"

namespace ginnel::node {
namespace {

// Two Channels with no path between them, so nothing is acknowledged or retransmitted.
class TailFecTest : public ::testing::Test {
 protected:
  struct End {
    explicit End(const Channels::Options& epochs) : channels(epochs, budget) {}
    WindowBudget windows{32 << 20};
    SharedBuffers shared{windows};
    MemoryBudget budget{64 << 20, kReceiveReserveBytes, &shared};
    Channels channels;
  };

  static KcpStreamKey key(std::uint64_t id) { return {KcpStreamKind::kStream, "tcp:80", id}; }
  static kcp::Segment segment_of(ConstBytes frame) {
    Reader r(frame.subspan(Channels::kFramePrefixBytes));
    return kcp::parse_segment(r).value();
  }
  static bool is_repair(const ByteVector& frame) { return segment_of(frame).frg == kRepairFrg; }

  ByteVector write(std::uint64_t id, std::size_t size) {
    ByteVector data(size);
    rng_.fill(data);
    sender_.channels.open_stream(key(id));
    for (ConstBytes rest = data; !rest.empty();) {
      const ConstBytes chunk = rest.first(std::min(rest.size(), kStreamChunkBytes));
      EXPECT_TRUE(sender_.channels.send(key(id), 0, chunk));
      rest = rest.subspan(chunk.size());
    }
    return data;
  }
  std::vector<ByteVector> drain(const TailFecPolicy& policy = {0.03, 0.2}) {
    std::vector<ByteVector> frames;
    for (;;) {
      Channels::Packet packet{.number = ++number_, .tail_fec = policy};
      if (varies_mtu_) packet.frame_bytes += rng_.index(rng_.chance(0.002) ? 2000 : 300);
      ByteVector frame(4000);
      frame.resize(sender_.channels.poll_frame(now_, packet, frame));
      if (frame.empty()) return frames;
      frames.push_back(std::move(frame));
    }
  }
  void deliver(ConstBytes frame) {
    (void)receiver_.channels.handle_kcp(now_, wire::FrameType::kKcp,
                                        frame.subspan(wire::kFrameHeaderBytes));
  }
  ByteVector read(std::uint64_t id) {
    ByteVector out;
    while (const auto chunk = receiver_.channels.take(key(id)))
      out.insert(out.end(), chunk->data.begin(), chunk->data.end());
    return out;
  }
  void end(std::uint64_t id) {
    sender_.channels.abort_stream(key(id));
    receiver_.channels.discard_stream(key(id));
    (void)drain();
  }
  int count_complete_flights();

  Rng rng_ = Rng::from_seed(1);
  bool varies_mtu_ = false;
  Instant now_{1'000'000'000};
  recovery::PacketNumber number_ = 0;
  End sender_{{1, 2}};
  End receiver_{{2, 1}};
};

// Sends flights over a path that reorders packets and loses 3%. Returns how many of 100 arrive
// whole.
int TailFecTest::count_complete_flights() {
  int complete = 0;
  for (std::uint64_t id = 1; id <= 100; ++id) {
    const ByteVector data = write(id, 20'000 + rng_.below(130'000));
    std::vector<ByteVector> frames = drain();
    EXPECT_LE(std::ranges::count_if(frames, is_repair) * 6, std::ssize(frames));
    for (std::size_t i = 1; i < frames.size(); ++i) {
      if (rng_.chance(0.1)) std::swap(frames[i - 1], frames[i]);
    }
    for (const ByteVector& frame : frames) {
      if (!rng_.chance(0.03)) deliver(frame);
    }
    const ByteVector received = read(id);
    EXPECT_TRUE(std::ranges::mismatch(received, data).in1 == received.end()) << "flight " << id;
    complete += received.size() == data.size();
    end(id);
    now_ = now_ + 1s;
    receiver_.channels.handle_timeout(now_);
  }
  return complete;
}

TEST_F(TailFecTest, RecoversMostFlightsAndNeverCorruptsOne) {
  EXPECT_GE(count_complete_flights(), 90);  // about one in seven without FEC
}

// A segment that is larger than a symbol ends the protection of its flight.
TEST_F(TailFecTest, ChangingMtuCorruptsNoFlight) {
  varies_mtu_ = true;
  EXPECT_GE(count_complete_flights(), 75);
}

// The bytes follow from the formulas in docs/protocol.md.
TEST_F(TailFecTest, DecodesARepairAsSpecified) {
  const ByteVector first(1000, std::byte{0x11});
  ByteVector sum(1000, std::byte{0x58});
  std::fill_n(sum.begin(), 3, std::byte{0xe7});
  const kcp::Segment repair{.conv = kcp::Conv(1),
                            .frg = 2,
                            .wnd = 0x3ff8,
                            .ts = kcp::Timestamp(7),
                            .sn = kcp::Sn(0x1000006),
                            .una = kcp::Sn(2),
                            .payload = sum};
  TailFec fec(receiver_.windows);
  fec.handle_segment(now_,
                     {.conv = repair.conv, .frg = 1, .sn = kcp::Sn(0x1000005), .payload = first});
  fec.handle_segment(now_, repair);
  const auto recovered = fec.poll_recovered(repair);
  ASSERT_TRUE(recovered);
  EXPECT_EQ(recovered->sn.value(), 0x1000006u);
  EXPECT_EQ(to_vector(recovered->payload), ByteVector(3, std::byte{0x22}));
}

TEST_F(TailFecTest, SendsNoRepairsWhereTheyDoNotPay) {
  const auto repairs = [&](std::uint64_t id, std::size_t size, const TailFecPolicy& policy) {
    write(id, size);
    return std::ranges::count_if(drain(policy), is_repair);
  };
  EXPECT_EQ(repairs(1, 100'000, {0, 0.2}), 0);
  EXPECT_EQ(repairs(2, 3000, {0.03, 0.2}), 0);
  EXPECT_EQ(repairs(3, 500'000, {0.03, 0.2}), 0);
  EXPECT_EQ(sender_.windows.used(), 0u);
  EXPECT_EQ(repairs(4, 100'000, {0.1, 0.05}), 4);  // of 89 segments
}

TEST_F(TailFecTest, RepairsFollowTheDataOfAllStreams) {
  write(1, 50'000);
  write(2, 500'000);
  const std::vector<ByteVector> frames = drain();
  EXPECT_TRUE(is_repair(frames.back()));
  EXPECT_TRUE(std::ranges::is_partitioned(frames, std::not_fn(is_repair)));
}

TEST_F(TailFecTest, PeerCanHoldOnlyAFewDecodersAndNotForLong) {
  for (std::uint32_t stream = 1; stream <= 100; ++stream) {
    for (int i = 0; i < 20; ++i) {
      ByteVector payload(i == 0 ? 1200 : rng_.below(1600));
      rng_.fill(payload);
      const auto random = [&](std::uint32_t n) {
        return static_cast<std::uint32_t>(rng_.below(n));
      };
      ByteVector frame(2000);
      Writer w(frame);
      w.u8(0).u16le(0).u16le(1).u16le(2);
      kcp::write_header(w,
                        {.conv = kcp::Conv(stream),
                         .frg = i % 2 == 0 ? kProtectedFrg : kRepairFrg,
                         .wnd = static_cast<std::uint16_t>(random(2000)),
                         .ts = kcp::Timestamp(random(100)),
                         .sn = kcp::Sn(1 + random(20)),
                         .una = kcp::Sn(random(4))},
                        payload.size());
      deliver(w.put(payload).written());
    }
  }
  const auto for_decoders = [&] {
    return receiver_.windows.used() - receiver_.budget.window_bytes();
  };
  EXPECT_EQ(for_decoders(), TailFec::kStreamsMax * TailFec::kCodecBytes);
  receiver_.channels.handle_timeout(now_ + 1s);
  EXPECT_EQ(for_decoders(), 0u);
}

}  // namespace
}  // namespace ginnel::node
