#include "dataplane/receiver.h"

#include <gtest/gtest.h>

#include <deque>

#include "dataplane/testing/link.h"
#include "proto/wire/frame.h"

namespace ginnel::dataplane {
namespace {

using testing::Link;
using testing::LinkOptions;
using testing::make_packet;
using testing::PacketSpec;
using Kind = RxEvent::Kind;

// Node 0 encrypts packets and node 1 receives them.
struct ReceiverHarness {
  explicit ReceiverHarness(LinkOptions options = {}, std::size_t relay_capacity = 0,
                           Families families = {})
      : link(std::move(options)), shared_relay(relay_capacity), receiver(&shared_relay, families) {}

  void receive(ByteVector bytes, std::size_t segment_size = 0,
               Endpoint from = testing::endpoint_of(0)) {
    buffers.push_back(std::move(bytes));
    const ReceivedBatch received{from, {}, buffers.back(), segment_size};
    for (std::size_t at = 0; at < received.bytes.size();) {
      const std::size_t n = receiver.handle(link.now, *link.tables[1], received, at, out);
      ASSERT_GT(n, 0u);
      at += n;
    }
  }
  ByteVector sealed(ConstBytes plaintext) { return testing::seal(*link.pairs[0], plaintext); }
  std::uint64_t dropped(Drop reason) const { return receiver.drops()[reason]; }
  // Returns the control items other than session updates.
  std::vector<RxEvent> items() const {
    std::vector<RxEvent> got;
    for (const RxEvent& item : out.control) {
      if (item.kind != Kind::kSessionUpdate) got.push_back(item);
    }
    return got;
  }

  Link link;
  SharedRelay shared_relay;
  Receiver receiver;
  ReceiveOutput out{{.tcp = true, .udp = true}};
  std::deque<ByteVector> buffers;
};

TEST(Receiver, RoundTripsWithTransmitter) {
  for (const bool relayed : {false, true}) {
    ReceiverHarness rx({.relayed = relayed}, 128);
    relay::RelayTable hub(128);
    for (int i = 0; i < 2; ++i) {
      hub.add({.index = i == 0 ? testing::kIndex0 : testing::kIndex1, .key = Link::relay_key(i)});
    }
    Transmitter transmitter;
    SealedBatch batch;
    for (const bool v4 : {true, false}) {
      for (const bool tcp : {true, false}) {
        for (const std::size_t payload : {1, 1320, 1321, 20'000, 65'400}) {
          rx.link.tables[0] = rx.link.make_table(0);
          const ByteVector packet = make_packet(rx.link.packet_spec(v4, tcp, payload));
          ASSERT_EQ(
              transmitter
                  .push(rx.link.now, *rx.link.tables[0], testing::as_tun_read(packet, 1320), batch)
                  .outcome,
              Outcome::kSealed);
          for (const SealedMessage& message : batch.messages()) {
            ByteVector bytes = to_vector(message.bytes);
            for (std::size_t at = 0; relayed && at < bytes.size(); at += message.segment_size) {
              const std::size_t size = std::min(message.segment_size, bytes.size() - at);
              ASSERT_TRUE(hub.forward(rx.link.now, Bytes(bytes).subspan(at, size)));
            }
            rx.receive(std::move(bytes), message.segment_size,
                       relayed ? testing::kHub : testing::endpoint_of(0));
          }
          EXPECT_EQ(testing::written_packets(rx.out.tun),
                    testing::reference_segments(packet, 1320));
          EXPECT_TRUE(rx.items().empty());
          batch.clear();
          rx.out.clear();
        }
      }
    }
  }
}

TEST(Receiver, DropsSourceAddressOfAnotherPeer) {
  const Address third = Address::v4(10, 66, 0, 9);
  ReceiverHarness rx({.third_party = third});
  PacketSpec spec = rx.link.packet_spec(true, true, 10);
  spec.source = third;
  rx.receive(rx.sealed(make_packet(spec)));
  EXPECT_EQ(rx.dropped(Drop::kWrongSource), 1u);
  EXPECT_EQ(rx.link.tables[1]->origin(rx.link.pairs[1]->local_index())->traffic->rx_dropped.load(),
            1u);
  EXPECT_TRUE(rx.out.tun.empty());
}

TEST(Receiver, DropsSpoofedSourceAddress) {
  ReceiverHarness rx;
  PacketSpec spec = rx.link.packet_spec(true, true, 10);
  for (const Address& source :
       {Address::v4(10, 66, 0, 7), testing::v4_of(1), Address::v4(8, 8, 8, 8)}) {
    spec.source = source;
    rx.receive(rx.sealed(make_packet(spec)));
  }
  EXPECT_EQ(rx.dropped(Drop::kWrongSource), 3u);
  EXPECT_TRUE(rx.out.tun.empty());
  spec.source = testing::v4_of(0);
  rx.receive(rx.sealed(make_packet(spec)));
  EXPECT_FALSE(rx.out.tun.empty());
}

// Without the error, the remote application would wait two minutes before trying IPv4.
TEST(Receiver, SendsIcmpErrorIfIpv6Disabled) {
  ReceiverHarness rx({}, 0, {.v6 = false});
  rx.receive(rx.sealed(make_packet(rx.link.packet_spec(false, true, 10))));
  EXPECT_TRUE(rx.out.tun.empty());
  EXPECT_TRUE(IpPacket::parse(rx.out.icmp_error));
  rx.receive(rx.sealed(make_packet(rx.link.packet_spec(true, true, 10))));
  EXPECT_FALSE(rx.out.tun.empty());
}

TEST(Receiver, UnauthenticatedSessionIsLeftToTheControlThread) {
  ReceiverHarness rx({.ip_allowed = false});
  rx.receive(rx.sealed(make_packet(rx.link.packet_spec(true, true, 10))));
  EXPECT_TRUE(rx.out.tun.empty());
  ASSERT_EQ(rx.items().size(), 1u);
  EXPECT_EQ(rx.items()[0].kind, Kind::kFrames);
  rx.receive(rx.sealed(ByteVector(16, std::byte{1})));
  ASSERT_EQ(rx.items().size(), 2u);
  EXPECT_EQ(rx.items()[1].kind, Kind::kFrames);
}

TEST(Receiver, DropsFramesFromWgClient) {
  ReceiverHarness rx({.supports_frames = false});
  rx.receive(rx.sealed(ByteVector(16, std::byte{1})));
  EXPECT_TRUE(rx.items().empty());
  EXPECT_EQ(rx.dropped(Drop::kNotReady), 1u);
}

TEST(Receiver, CountsReplayAndForgerySeparately) {
  ReceiverHarness rx;
  const ByteVector good = rx.sealed(make_packet(rx.link.packet_spec(true, true, 10)));
  ByteVector forged = rx.sealed(make_packet(rx.link.packet_spec(true, true, 10)));
  forged.back() ^= std::byte{1};
  rx.receive(good);
  rx.receive(good);
  rx.receive(forged);
  EXPECT_EQ(rx.dropped(Drop::kReplayed), 1u);
  EXPECT_EQ(rx.dropped(Drop::kAuthFailed), 1u);
  EXPECT_EQ(rx.out.tun.finish(), 1u);
}

TEST(Receiver, PassesDecryptedFramesToControl) {
  ReceiverHarness rx;
  std::array<std::byte, 32> frame{};
  const std::size_t size = wire::write_frame(wire::FrameType::kPing, ByteVector(20), frame);
  rx.receive(rx.sealed(ConstBytes(frame).first(size)));
  ASSERT_EQ(rx.items().size(), 1u);
  const RxEvent item = rx.items()[0];
  EXPECT_EQ(item.kind, Kind::kFrames);
  EXPECT_EQ(item.index, wireguard::ReceiverIndex(22));
  EXPECT_EQ(item.from, (wireguard::Route{kSocket, testing::endpoint_of(0)}));
  EXPECT_TRUE(equal(item.bytes, ConstBytes(frame).first(size)));
}

TEST(Receiver, OnlyStandaloneHeartbeatIsDeferrable) {
  std::array<std::byte, 128> frames{};
  const std::size_t heartbeat =
      wire::write_frame(wire::FrameType::kHeartbeat, ByteVector(40), frames);
  const std::size_t both = heartbeat + wire::write_frame(wire::FrameType::kPing, ByteVector(20),
                                                         Bytes(frames).subspan(heartbeat));
  for (const std::size_t size : {heartbeat, both}) {
    ReceiverHarness rx;
    rx.receive(rx.sealed(ConstBytes(frames).first(size)));
    ASSERT_EQ(rx.items().size(), 1u);
    EXPECT_EQ(rx.items()[0].deferrable, size == heartbeat);
  }
}

TEST(Receiver, PassesHandshakesAndStunToControl) {
  ReceiverHarness rx;
  rx.receive(*from_hex("0100000000112233"));
  rx.receive(*from_hex("000100002112a442000000000000000000000000"));
  rx.receive(*from_hex("8100000000"));
  ASSERT_EQ(rx.items().size(), 2u);
  for (const RxEvent& item : rx.items()) EXPECT_EQ(item.kind, Kind::kDatagram);
  EXPECT_EQ(rx.dropped(Drop::kReservedOuter), 1u);
}

// Only one thread may decrypt, so the packet is reinjected once the table has its index.
TEST(Receiver, PassesUnknownIndexToControlUndecrypted) {
  ReceiverHarness rx;
  ByteVector packet = rx.sealed(make_packet(rx.link.packet_spec(true, true, 10)));
  packet[4] ^= std::byte{1};
  rx.receive(packet);
  ASSERT_EQ(rx.items().size(), 1u);
  EXPECT_EQ(rx.items()[0].kind, Kind::kUnknownIndex);
  EXPECT_EQ(rx.items()[0].index, wireguard::ReceiverIndex(22 ^ 1));
  EXPECT_TRUE(equal(rx.items()[0].bytes, packet));
}

TEST(Receiver, FirstPacketConfirmsKeyPair) {
  ReceiverHarness rx;
  rx.receive(rx.sealed({}));
  ASSERT_EQ(rx.out.control.size(), 1u);
  EXPECT_EQ(rx.out.control[0].kind, Kind::kSessionUpdate);
  EXPECT_TRUE(rx.out.control[0].confirmed);
  EXPECT_FALSE(rx.out.control[0].is_new_source);
  EXPECT_EQ(rx.link.pairs[1]->activity().last_received(), rx.link.now);
  rx.receive(rx.sealed({}));
  EXPECT_EQ(rx.out.control.size(), 1u);
}

TEST(Receiver, NewSourceReportIsAuthenticatedAndRateLimited) {
  ReceiverHarness rx;
  const Endpoint elsewhere{Address::v4(198, 51, 100, 1), 9};
  ByteVector forged = rx.sealed({});
  forged.back() ^= std::byte{1};
  rx.receive(forged, 0, elsewhere);
  EXPECT_TRUE(rx.out.control.empty());
  for (int i = 0; i < 5; ++i) rx.receive(rx.sealed({}), 0, elsewhere);
  ASSERT_EQ(rx.out.control.size(), 1u);
  EXPECT_TRUE(rx.out.control[0].is_new_source);
  EXPECT_EQ(rx.out.control[0].from.endpoint, elsewhere);
  rx.link.now = rx.link.now + Receiver::kSourceReportInterval;
  rx.receive(rx.sealed({}), 0, elsewhere);
  EXPECT_EQ(rx.out.control.size(), 2u);
}

TEST(Receiver, DropsRelayedPacketWithWrongIndexOrTag) {
  ReceiverHarness rx({.relayed = true});
  const auto relayed = [&](relay::Index destination, const crypto::SipKey& key) {
    ByteVector packet(relay::kHeaderBytes);
    const ByteVector inner = rx.sealed({});
    packet.insert(packet.end(), inner.begin(), inner.end());
    relay::write_header({testing::kIndex0, relay::kHopsFromHub, destination, 0}, key, packet);
    return packet;
  };
  rx.receive(relayed(testing::kIndex0, Link::relay_key(1)));
  rx.receive(relayed(testing::kIndex1, Link::relay_key(0)));
  EXPECT_EQ(rx.dropped(Drop::kRelay), 2u);
  EXPECT_TRUE(rx.out.control.empty());
  rx.receive(relayed(testing::kIndex1, Link::relay_key(1)));
  ASSERT_EQ(rx.out.control.size(), 1u);  // key pair confirmation
  EXPECT_EQ(rx.out.control[0].from,
            (wireguard::Route{testing::kHubPath, {Address::v4(testing::kIndex0.value()), 0}}));
  EXPECT_FALSE(rx.out.control[0].is_new_source);
}

struct HubTest : ::testing::Test {
  HubTest() {
    for (std::uint32_t i = 0; i < 3; ++i) {
      RelayChange add;
      add.attachment = {.index = relay::Index(10 + i),
                        .key = testing::sip_key(static_cast<std::uint8_t>(i)),
                        .path = i == 2 ? PathId(50) : kSocket,
                        .to = testing::endpoint_of(static_cast<int>(i))};
      hub.shared_relay.apply(add);
    }
  }
  // A batch of `count` 100-byte packets from node 0.
  ByteVector make_batch(std::uint32_t destination, std::size_t count, std::uint8_t key = 0) {
    ByteVector out(100 * count);
    for (std::size_t i = 0; i < count; ++i) {
      relay::write_header({relay::Index(10), relay::kHopsFromNode, relay::Index(destination), 0},
                          testing::sip_key(key), Bytes(out).subspan(100 * i, 100));
    }
    return out;
  }
  ReceiverHarness hub{{}, 16};
};

TEST_F(HubTest, RelaysBatchAsSingleSend) {
  hub.receive(make_batch(11, 5), 100);
  ASSERT_EQ(hub.out.relayed.size(), 1u);
  const SealedMessage& relayed = hub.out.relayed[0];
  EXPECT_EQ(relayed.to, testing::endpoint_of(1));
  EXPECT_EQ(relayed.segments, 5u);
  EXPECT_EQ(relayed.segment_size, 100u);
  for (std::size_t at = 0; at < relayed.bytes.size(); at += 100) {
    EXPECT_TRUE(relay::open(relayed.bytes.subspan(at, 100), relay::Index(11), testing::sip_key(1)));
  }
}

TEST_F(HubTest, DropsPacketsRejectedByRelayTable) {
  hub.receive(make_batch(11, 1, 9));
  hub.receive(make_batch(15, 1));
  EXPECT_EQ(hub.dropped(Drop::kRelay), 2u);
  ByteVector forged = make_batch(11, 1, 9);
  EXPECT_EQ(hub.shared_relay.forward(hub.link.now, forged).transmit.error(), relay::Drop::kBadTag);
  RelayChange remove;
  remove.kind = RelayChange::Kind::kRemove;
  remove.attachment.index = relay::Index(11);
  hub.shared_relay.apply(remove);
  hub.receive(make_batch(11, 1));
  EXPECT_EQ(hub.dropped(Drop::kRelay), 3u);
  EXPECT_TRUE(hub.out.relayed.empty());
}

TEST_F(HubTest, RelaysToUpdatedAddress) {
  RelayChange move;
  move.kind = RelayChange::Kind::kMove;
  move.attachment = {.index = relay::Index(11), .to = testing::endpoint_of(9)};
  hub.shared_relay.apply(move);
  hub.receive(make_batch(11, 1));
  ASSERT_EQ(hub.out.relayed.size(), 1u);
  EXPECT_EQ(hub.out.relayed[0].to, testing::endpoint_of(9));
}

TEST_F(HubTest, PassesNonUnderlayPathToControl) {
  hub.receive(make_batch(12, 1));
  ASSERT_EQ(hub.items().size(), 1u);
  EXPECT_EQ(hub.items()[0].kind, Kind::kRelayed);
  EXPECT_EQ(hub.items()[0].from.path, PathId(50));
}

TEST(Receiver, ResumesBatchAfterOutputFills) {
  ReceiverHarness rx;
  const std::size_t count = ReceiveOutput::kControlMax * 2;
  ByteVector bytes;
  for (std::size_t i = 0; i < count; ++i) {
    const ByteVector one = rx.sealed(ByteVector(16, std::byte{1}));
    bytes.insert(bytes.end(), one.begin(), one.end());
  }
  const ReceivedBatch received{testing::endpoint_of(0), {}, bytes, 48};
  std::size_t frames = 0;
  for (std::size_t at = 0; at < bytes.size();) {
    at += rx.receiver.handle(rx.link.now, *rx.link.tables[1], received, at, rx.out);
    frames += rx.items().size();
    rx.out.clear();
  }
  EXPECT_EQ(frames, count);
}

}  // namespace
}  // namespace ginnel::dataplane
