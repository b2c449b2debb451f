#include "dataplane/transmitter.h"

#include <gtest/gtest.h>

#include <set>

#include "dataplane/testing/link.h"
#include "proto/wire/fragment.h"

namespace ginnel::dataplane {
namespace {

using testing::as_plain_tun_read;
using testing::as_tun_read;
using testing::Link;
using testing::LinkOptions;
using testing::make_packet;
using testing::PacketSpec;
using testing::reference_segments;

// Node 0 transmits, and the harness decrypts as node 1.
struct TransmitterHarness {
  explicit TransmitterHarness(LinkOptions options = {}) : link(std::move(options)) {}

  PushResult push(ConstBytes read) {
    return transmitter.push(link.now, *link.tables[0], read, batch);
  }
  // Sends everything of one read, in as many batches as it needs.
  std::vector<ByteVector> round_trip(ConstBytes read) {
    std::vector<ByteVector> out;
    for (;;) {
      const Outcome outcome = push(read).outcome;
      for (auto& packet : decrypt_batch()) out.push_back(std::move(packet));
      if (outcome == Outcome::kSealed) return out;
      if (outcome != Outcome::kFull) {
        ADD_FAILURE() << "outcome " << static_cast<int>(outcome);
        return out;
      }
    }
  }
  // Returns the padded plaintexts and clears the batch.
  std::vector<ByteVector> decrypt_batch() {
    std::vector<ByteVector> out;
    for (const SealedMessage& message : batch.messages()) {
      EXPECT_LE(message.segments, kSegmentsMax);
      EXPECT_LE(message.bytes.size(), kMessageBytesMax);
      std::size_t count = 0;
      for (std::size_t at = 0; at < message.bytes.size(); at += message.segment_size, ++count) {
        const Bytes datagram =
            message.bytes.subspan(at, std::min(message.segment_size, message.bytes.size() - at));
        const auto plaintext = link.pairs[1]->open(link.now, datagram);
        EXPECT_TRUE(plaintext) << "at " << at;
        if (plaintext) out.push_back(to_vector(*plaintext));
      }
      EXPECT_EQ(count, message.segments);
    }
    batch.clear();
    return out;
  }
  std::uint64_t dropped(Drop reason) const { return transmitter.drops()[reason]; }

  Link link;
  Transmitter transmitter;
  SealedBatch batch;
};

std::vector<ByteVector> without_padding(std::vector<ByteVector> packets) {
  for (ByteVector& packet : packets) packet.resize(IpPacket::parse(packet)->size);
  return packets;
}

TEST(Transmitter, MatchesReferenceSegmenter) {
  TransmitterHarness tx;
  for (const bool v4 : {true, false}) {
    for (const bool tcp : {true, false}) {
      for (const std::size_t payload : {1, 2, 1351, 1352, 1353, 5000, 30'001, 65'400}) {
        for (const std::size_t gso_size : {1301, 1320, 999}) {
          const ByteVector packet = make_packet(tx.link.packet_spec(v4, tcp, payload));
          ASSERT_EQ(without_padding(tx.round_trip(as_tun_read(packet, gso_size))),
                    reference_segments(packet, gso_size))
              << v4 << tcp << " " << payload << " " << gso_size;
        }
      }
    }
  }
}

TEST(Transmitter, TinyGsoSizeSpansSeveralBatches) {
  TransmitterHarness tx;
  PacketSpec shape = tx.link.packet_spec(true, true, 20'000);
  shape.options = 0;
  const ByteVector packet = make_packet(shape);
  EXPECT_EQ(without_padding(tx.round_trip(as_tun_read(packet, 1))), reference_segments(packet, 1));
  EXPECT_EQ(tx.link.tables[0]->route(testing::v4_of(1))->traffic->sent_packets.load(), 20'000u);
}

// WireGuard section 5.4.6, and calculatePaddingSize of wireguard-go.
TEST(Transmitter, PadsToMultipleOf16UpToMtu) {
  TransmitterHarness tx({.mtu_bytes = 1390});
  for (std::size_t size = 28; size <= 1390; ++size) {
    const ByteVector packet = make_packet(tx.link.packet_spec(true, false, size - 28));
    const auto opened = tx.round_trip(as_plain_tun_read(packet));
    ASSERT_EQ(opened.size(), 1u);
    ASSERT_EQ(opened[0].size(), std::min<std::size_t>((size + 15) / 16 * 16, 1390));
    ASSERT_TRUE(std::all_of(opened[0].begin() + static_cast<std::ptrdiff_t>(size), opened[0].end(),
                            [](std::byte b) { return b == std::byte{0}; }));
  }
}

TEST(Transmitter, GsoPacketBecomesSingleSend) {
  TransmitterHarness tx;
  const ByteVector packet = make_packet(tx.link.packet_spec(true, true, 20'000));
  ASSERT_EQ(tx.push(as_tun_read(packet, 1340)).outcome, Outcome::kSealed);
  ASSERT_EQ(tx.batch.messages().size(), 1u);
  const SealedMessage& message = tx.batch.messages()[0];
  EXPECT_EQ(message.segments, 15u);
  EXPECT_EQ(message.segment_size, 1392 + wireguard::kDataOverheadBytes);
  EXPECT_EQ(message.to, testing::endpoint_of(1));
  EXPECT_EQ(message.bytes.size(), 14 * message.segment_size + (52 + 1240 + 4) + 32);
}

// linux net/core/dev.c gso_features_check: if `skb->len >= gso_max_size`, the kernel splits the
// packet in software.
TEST(Transmitter, SendStaysBelowGsoMaxSize) {
  TransmitterHarness tx;
  const ByteVector packet = make_packet(tx.link.packet_spec(true, true, 65'000));
  ASSERT_EQ(tx.push(as_tun_read(packet, 1340)).outcome, Outcome::kSealed);
  ASSERT_EQ(tx.batch.messages().size(), 2u);
  for (const SealedMessage& message : tx.batch.messages()) {
    EXPECT_LT(message.bytes.size() + 40 + 8 + 18, 65'536u);  // IPv6, UDP, Ethernet with VLAN
  }
}

TEST(Transmitter, BatchesEqualSizedPacketsUntilShorterOne) {
  TransmitterHarness tx;
  for (const std::size_t payload : {1000, 1000, 1000, 500, 1000}) {
    const ByteVector packet = make_packet(tx.link.packet_spec(true, false, payload));
    ASSERT_EQ(tx.push(as_plain_tun_read(packet)).outcome, Outcome::kSealed);
  }
  ASSERT_EQ(tx.batch.messages().size(), 2u);
  EXPECT_EQ(tx.batch.messages()[0].segments, 4u);
  EXPECT_EQ(tx.batch.messages()[1].segments, 1u);
}

TEST(Transmitter, UsesOneNoncePerDatagram) {
  TransmitterHarness tx;
  const ByteVector packet = make_packet(tx.link.packet_spec(true, true, 13'400));
  ASSERT_EQ(tx.push(as_tun_read(packet, 1340)).outcome, Outcome::kSealed);
  EXPECT_EQ(tx.link.pairs[0]->messages_sent(), 10u);
  EXPECT_EQ(tx.link.pairs[0]->activity().last_sent(), tx.link.now);
}

TEST(Transmitter, AddsValidRelayHeader) {
  TransmitterHarness tx({.relayed = true});
  const ByteVector packet = make_packet(tx.link.packet_spec(true, true, 3000));
  ASSERT_EQ(tx.push(as_tun_read(packet, 1340)).outcome, Outcome::kSealed);
  relay::RelayTable hub(128);
  hub.add({.index = testing::kIndex0, .key = Link::relay_key(0)});
  hub.add({.index = testing::kIndex1, .key = Link::relay_key(1)});
  const SealedMessage& message = tx.batch.messages()[0];
  EXPECT_EQ(message.to, testing::kHub);
  EXPECT_EQ(message.segments, 3u);
  for (std::size_t at = 0; at < message.bytes.size(); at += message.segment_size) {
    const Bytes datagram =
        message.bytes.subspan(at, std::min(message.segment_size, message.bytes.size() - at));
    ASSERT_TRUE(hub.forward(tx.link.now, datagram));
    const auto opened = relay::open(datagram, testing::kIndex1, Link::relay_key(1));
    ASSERT_TRUE(opened);
    EXPECT_TRUE(tx.link.pairs[1]->open(tx.link.now, opened->payload));
  }
}

TEST(Transmitter, NoRouteGeneratesIcmpUnreachable) {
  TransmitterHarness tx;
  PacketSpec shape = tx.link.packet_spec(true, true, 10);
  shape.destination = Address::v4(10, 66, 9, 9);
  const PushResult result = tx.push(as_plain_tun_read(make_packet(shape)));
  EXPECT_EQ(result.outcome, Outcome::kDropped);
  EXPECT_FALSE(result.icmp_error.empty());
  EXPECT_EQ(tx.dropped(Drop::kNoRoute), 1u);
}

TEST(Transmitter, OversizedDfPacketGeneratesIcmpTooBig) {
  for (const bool v4 : {true, false}) {
    TransmitterHarness tx({.mtu_bytes = 1300});
    const ByteVector packet = make_packet(tx.link.packet_spec(v4, true, 5000));
    const PushResult result = tx.push(as_tun_read(packet, 1320));
    EXPECT_EQ(result.outcome, Outcome::kDropped);
    ASSERT_FALSE(result.icmp_error.empty());
    const std::size_t icmp = kVnetHeaderBytes + (v4 ? 20 : 40);
    EXPECT_EQ(to_hex(result.icmp_error.subspan(icmp + 4, 4)), "00000514");
    EXPECT_EQ(tx.dropped(Drop::kTooBig), 1u);
    EXPECT_TRUE(tx.batch.empty());
  }
}

TEST(Transmitter, EnforcesExactMtu) {
  TransmitterHarness tx({.mtu_bytes = 1300});
  const std::size_t headers = make_packet(tx.link.packet_spec(true, false, 0)).size();
  for (const std::size_t size : {std::size_t{1300}, std::size_t{1301}}) {
    const ByteVector packet = make_packet(tx.link.packet_spec(true, false, size - headers));
    ASSERT_EQ(packet.size(), size);
    const Outcome outcome = tx.push(as_plain_tun_read(packet)).outcome;
    EXPECT_EQ(outcome, size == 1300 ? Outcome::kSealed : Outcome::kDropped);
  }
}

void expect_fragments(TransmitterHarness& tx, ConstBytes packet, ConstBytes read,
                      std::size_t gso_size) {
  wire::Reassembler reassembler;
  std::vector<ByteVector> reassembled;
  for (const ByteVector& plaintext : tx.round_trip(read)) {
    wire::FrameReader frames(plaintext);
    const auto frame = frames.next();
    ASSERT_TRUE(frame);
    ASSERT_EQ(frame->type, wire::FrameType::kFragment);
    const auto fragment = wire::parse<wire::Fragment>(frame->body);
    ASSERT_TRUE(fragment);
    if (auto done = reassembler.add(tx.link.now, *fragment))
      reassembled.push_back(std::move(*done));
  }
  EXPECT_EQ(reassembled, reference_segments(packet, gso_size));
}

TEST(Transmitter, FragmentsIpv4WithoutDf) {
  TransmitterHarness tx({.mtu_bytes = 1200});
  PacketSpec shape = tx.link.packet_spec(true, false, 60'000);
  shape.dont_fragment = false;
  const ByteVector packet = make_packet(shape);
  expect_fragments(tx, packet, as_tun_read(packet, 1340), 1340);
}

// 480 bytes is the MTU of a relayed path of 576 bytes.
TEST(Transmitter, FragmentsIpv6BelowMinimumMtu) {
  for (const std::size_t mtu : {1000u, 480u}) {
    TransmitterHarness tx({.mtu_bytes = mtu});
    const ByteVector packet = make_packet(tx.link.packet_spec(false, true, 5000));
    expect_fragments(tx, packet, as_tun_read(packet, 1280), 1280);
  }
}

TEST(Transmitter, DropsPacketNeedingOverEightFragments) {
  TransmitterHarness tx({.mtu_bytes = 100});
  PacketSpec shape = tx.link.packet_spec(true, false, 1300);
  shape.dont_fragment = false;
  EXPECT_EQ(tx.push(as_plain_tun_read(make_packet(shape))).outcome, Outcome::kDropped);
  EXPECT_EQ(tx.dropped(Drop::kTooBig), 1u);
}

TEST(Transmitter, DoesNotFragmentForWgClient) {
  TransmitterHarness tx({.mtu_bytes = 1200, .supports_frames = false});
  PacketSpec shape = tx.link.packet_spec(true, false, 1300);
  shape.dont_fragment = false;
  const PushResult result = tx.push(as_plain_tun_read(make_packet(shape)));
  EXPECT_EQ(result.outcome, Outcome::kDropped);
  EXPECT_FALSE(result.icmp_error.empty());
}

TEST(Transmitter, PuntsSlowPathAndUnusableKeysToControl) {
  const auto read_of = [](TransmitterHarness& s) {
    return as_plain_tun_read(make_packet(s.link.packet_spec(true, true, 9)));
  };
  TransmitterHarness slow_path({.slow_path = true});
  EXPECT_EQ(slow_path.push(read_of(slow_path)).outcome, Outcome::kToControl);
  TransmitterHarness expired;
  expired.link.now = expired.link.now + 180s;
  EXPECT_EQ(expired.push(read_of(expired)).outcome, Outcome::kToControl);
  TransmitterHarness exhausted({.reject_after_messages = 3});
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(exhausted.push(read_of(exhausted)).outcome, Outcome::kSealed);
  }
  EXPECT_EQ(exhausted.push(read_of(exhausted)).outcome, Outcome::kToControl);
  EXPECT_EQ(exhausted.link.pairs[0]->messages_sent(), 3u);
}

TEST(Transmitter, PartialPuntReportsFirstUnsentSegment) {
  TransmitterHarness tx;
  const ByteVector read = as_tun_read(make_packet(tx.link.packet_spec(true, true, 60'000)), 10);
  ASSERT_EQ(tx.push(read).outcome, Outcome::kFull);
  const std::size_t sealed = tx.decrypt_batch().size();
  tx.link.now = tx.link.now + 180s;
  const PushResult result = tx.push(read);
  EXPECT_EQ(result.outcome, Outcome::kToControl);
  EXPECT_EQ(result.first_segment, sealed);
}

TEST(Transmitter, DropsAndCountsGarbage) {
  TransmitterHarness tx;
  EXPECT_EQ(tx.push({}).outcome, Outcome::kDropped);
  EXPECT_EQ(tx.push(ByteVector(30, std::byte{0x11})).outcome, Outcome::kDropped);
  EXPECT_EQ(tx.dropped(Drop::kNotIp), 2u);
}

TEST(Transmitter, QueuesUseDistinctFragmentIds) {
  TransmitterHarness tx({.mtu_bytes = 1000});
  const ByteVector read = as_plain_tun_read(make_packet(tx.link.packet_spec(false, false, 1200)));
  std::set<ByteVector> first_fragments;  // equal except for the id
  for (std::size_t queue = 0; queue < wireguard::kQueuesMax; ++queue) {
    Transmitter transmitter(queue);
    for (int i = 0; i < 10; ++i) {
      transmitter.push(tx.link.now, *tx.link.tables[0], read, tx.batch);
      EXPECT_TRUE(first_fragments.insert(tx.decrypt_batch().at(0)).second);
    }
  }
}

}  // namespace
}  // namespace ginnel::dataplane
