// Tests Gossip instances that exchange frames directly. See mesh_test.cc for complete nodes.
#include "node/members/gossip/gossip.h"

#include <gtest/gtest.h>

#include "crypto/sign.h"

namespace ginnel::node {
namespace {

using Kind = wire::Gossip::Kind;

PeerRecord make_record(const std::string& name, std::uint8_t number, Role role = Role::kPeer) {
  PeerRecord out;
  Id::Uuid uuid{};
  uuid[0] = number;
  out.id = Id(role, uuid);
  out.name = name;
  Address address = *Address::parse("fd00::1");
  address.bytes[15] = number;
  out.addresses = {address};
  out.identity_key = crypto::derive_public_key(crypto::IdentitySecret());
  return out;
}

ByteVector encode_body(const wire::Gossip& frame) {
  ByteVector out(2048);
  out.resize(wire::write(frame, out));
  return out;
}

struct GossipEndpoint {
  explicit GossipEndpoint(const PeerRecord& self, const std::vector<PeerRecord>& all)
      : record(self) {
    for (const PeerRecord& other : all) {
      EXPECT_TRUE(pins.claim(other));
      if (other.id != self.id) directory.set_record(other);
    }
    gossip = std::make_unique<Gossip>(
        Gossip::Options{.self = self, .identity = identity, .config = swim::Config::lan()},
        directory, pins, Rng::from_seed(self.id.uuid()[0]), Instant{});
  }
  PeerRecord record;
  LocalIdentity identity;
  Directory directory;
  Pins pins;
  std::unique_ptr<Gossip> gossip;
};

class GossipTest : public ::testing::Test {
 protected:
  GossipTest() {
    for (const PeerRecord& record : all_)
      nodes_.push_back(std::make_unique<GossipEndpoint>(record, all_));
  }
  GossipEndpoint& hub() { return *nodes_[0]; }
  GossipEndpoint& alice() { return *nodes_[1]; }
  GossipEndpoint& bob() { return *nodes_[2]; }

  // Opens sessions between the hub and each peer, but none between peers.
  void connect_to_hub() {
    for (std::size_t i = 1; i < nodes_.size(); ++i) connect(hub(), *nodes_[i]);
  }
  void connect(GossipEndpoint& a, GossipEndpoint& b) {
    live_[a.record.id].insert(b.record.id);
    live_[b.record.id].insert(a.record.id);
    for (GossipEndpoint* node : {&a, &b}) {
      Gossip::Targets targets{.live = live_[node->record.id]};
      for (const Id& id : targets.live) (id.is_hub() ? targets.hubs : targets.others).insert(id);
      node->gossip->set_targets(std::move(targets));
    }
    a.gossip->session_up(now_, b.record.id, {5, 5});
    b.gossip->session_up(now_, a.record.id, {5, 5});
  }
  // Every frame arrives after 1 ms.
  void run(Nanoseconds duration) {
    for (const Instant end = now_ + duration; now_ < end; now_ = now_ + 1ms) {
      for (const auto& node : nodes_) node->gossip->handle_timeout(now_);
      for (const auto& node : nodes_) deliver_from(*node);
    }
  }
  void deliver_from(GossipEndpoint& node) {
    node.gossip->flush(now_);
    for (const Id& id : node.gossip->take_pending_peers()) {
      EXPECT_TRUE(live_[node.record.id].contains(id));  // gossip opens no session
      ByteVector buffer(1168);
      Channels::Packet packet;
      while (const std::size_t size = node.gossip->poll_frame(now_, id, packet, buffer)) {
        wire::FrameReader frames(ConstBytes(buffer).first(size));
        const auto frame = frames.next();
        for (const auto& to : nodes_) {
          if (to->record.id == id) to->gossip->handle_frame(now_, node.record.id, frame->body);
        }
        node.gossip->handle_outcome(now_, id, {});
      }
    }
  }
  ByteVector alive(const PeerRecord& named, const PeerRecord& at) {
    return swim::encode(swim::Alive{swim::Incarnation(9),
                                    named.name,
                                    {at.addresses[0], swim::kDefaultPort},
                                    {},
                                    swim::Vsn{1, 5, 2, 2, 5, 5}});
  }

  const std::vector<PeerRecord> all_{make_record("hub", 1, Role::kHub), make_record("alice", 2),
                                     make_record("bob", 3)};
  std::vector<std::unique_ptr<GossipEndpoint>> nodes_;
  std::map<Id, FlatSet<Id>> live_;
  Instant now_{1'000'000'000};
};

TEST_F(GossipTest, PeersDiscoverEachOtherThroughHub) {
  connect_to_hub();
  run(3s);
  for (const auto& node : nodes_) EXPECT_EQ(node->gossip->agent().swim().alive_count(), 3u);
}

TEST_F(GossipTest, RoutesResponseThroughHubWithoutSession) {
  connect_to_hub();
  run(3s);
  ASSERT_TRUE(alice().gossip->agent().query(now_, "uptime", {}, {}));
  run(3s);
  std::set<std::string> acked;
  while (const auto event = alice().gossip->poll_event()) {
    const auto* serf = std::get_if<swim::serf::SerfEvent>(&*event);
    const auto* ack = serf ? std::get_if<swim::serf::QueryAck>(serf) : nullptr;
    if (ack) acked.insert(ack->from);
  }
  EXPECT_EQ(acked, (std::set<std::string>{"alice", "bob", "hub"}));
}

// The name and the address must be pinned to the same Id.
TEST_F(GossipTest, RejectsClaimToOtherNameOrAddress) {
  connect_to_hub();
  const Id from = all_[2].id;
  const auto claim = [&](const PeerRecord& named, const PeerRecord& at) {
    const ByteVector datagram = alive(named, at);
    alice().gossip->handle_frame(
        now_, from, encode_body({.kind = Kind::kDatagram, .address = {}, .data = datagram}));
  };
  const PeerRecord unknown = make_record("outsider", 9);
  claim(all_[0], all_[2]);
  claim(unknown, all_[2]);
  claim(unknown, unknown);
  EXPECT_FALSE(alice().gossip->agent().member("hub"));
  EXPECT_FALSE(alice().gossip->agent().member("outsider"));
  EXPECT_EQ(alice().gossip->agent().swim().dropped(swim::Drop::kNotAdmitted), 3u);
  claim(all_[2], all_[2]);
  EXPECT_TRUE(alice().gossip->agent().member("bob"));
}

TEST_F(GossipTest, OnlyHubsMayForward) {
  connect_to_hub();
  connect(alice(), bob());
  const ByteVector datagram = alive(all_[2], all_[2]);
  const std::uint64_t before = alice().gossip->dropped();
  alice().gossip->handle_frame(
      now_, all_[2].id,
      encode_body({.kind = Kind::kForward, .address = all_[0].addresses[0], .data = datagram}));
  alice().gossip->handle_frame(
      now_, all_[2].id,
      encode_body({.kind = Kind::kForwarded, .address = all_[0].addresses[0], .data = datagram}));
  EXPECT_EQ(alice().gossip->dropped(), before + 2);
  EXPECT_FALSE(alice().gossip->agent().member("bob"));
}

// Otherwise gossip would bypass the relay quota.
TEST_F(GossipTest, HubRateLimitsForwarding) {
  connect_to_hub();
  run(3s);
  const ByteVector junk(1000);
  const ByteVector frame = encode_body({Kind::kForward, all_[2].addresses[0], junk});
  std::size_t sent = 0;
  ByteVector buffer(1168);
  for (int ms = 0; ms < 2000; ++ms) {
    now_ = now_ + 1ms;
    for (int n = 0; n < 20; ++n) hub().gossip->handle_frame(now_, all_[1].id, frame);
    Channels::Packet packet;
    while (const std::size_t size = hub().gossip->poll_frame(now_, all_[2].id, packet, buffer))
      sent += size;
  }
  EXPECT_GT(sent, 1'000'000u);
  EXPECT_LT(sent, 3'000'000u) << "of 40 MB";
}

TEST_F(GossipTest, LimitsInboundStreamsPerPeer) {
  connect(alice(), bob());
  run(1s);
  MemoryBudget budget(kGossipBudgetBytes);
  GossipLink bob_link;  // after a restart
  bob_link.open({.own_epoch = 6, .peer_epoch = 5}, budget);
  alice().gossip->session_up(now_, bob().record.id, {5, 6});
  const std::size_t before = alice().gossip->agent().swim().stream_count();
  ByteVector buffer(1168);
  for (std::uint32_t number = 1; number <= 4 * kStreamsPerPeerMax; ++number) {
    ASSERT_TRUE(bob_link.send(write({.op = StreamOp::kOpen, .number = number, .data = {}})));
    Channels::Packet packet;
    while (const std::size_t size = bob_link.poll_frame(now_, packet, buffer)) {
      const auto frame = wire::FrameReader(ConstBytes(buffer).first(size)).next();
      alice().gossip->handle_frame(now_, bob().record.id, frame->body);
    }
    bob_link.handle_timeout(now_ = now_ + 1ms);
  }
  const std::size_t opened = alice().gossip->agent().swim().stream_count() - before;
  EXPECT_GT(opened, kStreamsPerPeerMax / 2);
  EXPECT_LE(opened, kStreamsPerPeerMax);
}

TEST_F(GossipTest, RateLimitsPushPull) {
  connect_to_hub();
  run(5s);
  const Endpoint at{hub().record.addresses[0], swim::kDefaultPort};
  int done = 0;
  for (int i = 0; i < 50; ++i) {
    alice().gossip->agent().join(now_, at);
    run(20ms);
    while (const auto event = alice().gossip->poll_event()) {
      const auto* inner = std::get_if<swim::Event>(&*event);
      done += inner && std::holds_alternative<swim::JoinDone>(*inner);
    }
  }
  EXPECT_GT(done, 10);
  EXPECT_LT(done, 25);
}

TEST_F(GossipTest, SessionDownFailsStreamsAndMalformedFrameIsCounted) {
  connect_to_hub();
  alice().gossip->flush(now_);
  alice().gossip->session_down(all_[0].id);
  run(1s);
  const auto failed = [&] {
    while (const auto event = alice().gossip->poll_event()) {
      const auto* inner = std::get_if<swim::Event>(&*event);
      if (inner && std::get_if<swim::JoinFailed>(inner)) return true;
    }
    return false;
  };
  EXPECT_TRUE(failed());
  const std::uint64_t before = alice().gossip->dropped();
  alice().gossip->handle_frame(now_, all_[0].id, *from_hex("09"));
  EXPECT_EQ(alice().gossip->dropped(), before + 1);
}

TEST(GossipLink, RetransmitsWhatThePathLost) {
  MemoryBudget budget(kGossipBudgetBytes);
  GossipLink a, b;
  a.open({.own_epoch = 1, .peer_epoch = 2}, budget);
  b.open({.own_epoch = 2, .peer_epoch = 1}, budget);
  Instant now{1'000'000'000};
  ByteVector buffer(1168);
  const auto poll_into = [&](const auto& on_frame) {
    Channels::Packet packet;
    while (const std::size_t size = a.poll_frame(now, packet, buffer))
      on_frame(ConstBytes(buffer).first(size));
  };
  ASSERT_TRUE(a.send(to_vector(bytes_of("hello"))));
  for (const Instant healed = now + 5s; now < healed; now = now + 10ms) {
    a.handle_timeout(now);
    poll_into([](ConstBytes) {});
  }
  EXPECT_TRUE(a.handle_outcome(now, {.is_lost = true}));
  poll_into([&](ConstBytes bytes) {
    b.handle_kcp(now, *wire::parse<wire::Gossip>(wire::FrameReader(bytes).next()->body));
  });
  EXPECT_EQ(as_string_view(b.poll_message().value_or(ByteVector())), "hello");
}

TEST(StreamMessage, RoundTripsAndRejectsMalformedInput) {
  const ByteVector bytes = write(
      {.op = StreamOp::kData, .opened_by_receiver = true, .number = 7, .data = bytes_of("hello")});
  const auto parsed = parse_stream_message(bytes);
  ASSERT_TRUE(parsed);
  EXPECT_EQ(parsed->op, StreamOp::kData);
  EXPECT_TRUE(parsed->opened_by_receiver);
  EXPECT_EQ(parsed->number, 7u);
  EXPECT_EQ(as_string_view(parsed->data), "hello");
  for (std::size_t size = 0; size < kStreamHeaderBytes; ++size) {
    EXPECT_FALSE(parse_stream_message(ConstBytes(bytes).first(size)));
  }
  EXPECT_FALSE(parse_stream_message(*from_hex("0400000000")));
}

}  // namespace
}  // namespace ginnel::node
