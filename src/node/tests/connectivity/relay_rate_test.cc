// Nodes that reach each other only through a hub with a `relay_rate`.
#include <gtest/gtest.h>

#include "dataplane/testing/packets.h"
#include "node/messaging/message_sender.h"
#include "node/paths/link/relay_shaper.h"
#include "node/paths/tcp_fallback/transport_manager.h"
#include "node/testing/network.h"
#include "proto/tcp_fallback/frames.h"

namespace ginnel::node {
namespace {

constexpr std::uint64_t kHubRate = 1'000'000;  // bytes per second

class RelayRateTest : public NodeTest {
 protected:
  void SetUp() override {
    NodeTest::SetUp();
    hub_->node->change_settings({.relay_rate = kHubRate});
    wire_.drop = [this](const Endpoint& from, const Endpoint& to) {
      return from.address != kHubEndpoint.address && to.address != kHubEndpoint.address;
    };
    wire_.tap = [this](const Endpoint& from, const Endpoint&, ConstBytes bytes) {
      if (relay::is_relay(bytes)) (from == kHubEndpoint ? forwarded_ : offered_) += bytes.size();
    };
    for (const char* name : {"alice", "bob", "carol"}) {
      peers_[name] = join_and_start(name);
      peers_[name]->node->receiver().subscribe("bulk");
    }
    wire_.run(3s, [] { return false; });
  }
  // Resets the counters, then calls `on_tick` every 5 ms.
  void run_for(Nanoseconds time, const std::function<void()>& on_tick) {
    offered_ = forwarded_ = 0;
    arrived_.clear();
    for (const Instant end = wire_.now() + time; wire_.now() < end;) {
      on_tick();
      wire_.run(5ms, [] { return false; });
      for (auto& [name, peer] : peers_) count_arrived(name, *peer);
    }
  }
  void count_arrived(const std::string& name, TestNode& peer) {
    for (const auto& [from, text] : std::exchange(peer.messages, {}))
      arrived_[from + ">" + name] += static_cast<double>(text.size());
    for (const Event& event : std::exchange(peer.events, {})) {
      const auto* packet = std::get_if<TunPacket>(&event);
      if (packet) arrived_["ip>" + name] += static_cast<double>(packet->bytes.size());
    }
  }
  void saturate(const std::string& from, const std::string& to) {
    const ByteVector data(16'000);
    while (peers_[from]->node->messages().send(wire_.now(), to, "bulk", data)) {
    }
  }
  // Twice the hub's rate.
  void flood_ip(const std::string& from, const std::string& to) {
    for (int i = 0; i < 10; ++i) {
      const ByteVector packet =
          dataplane::testing::make_packet({.source = peers_[from]->node->self().addresses[0],
                                           .destination = peers_[to]->node->self().addresses[0],
                                           .payload = 1000});
      peers_[from]->node->handle_tun_packet(wire_.now(), packet);
    }
  }
  // Returns Alice's session with Carol.
  Session& session_with_carol() {
    EXPECT_TRUE(
        peers_["carol"]->node->messages().send(wire_.now(), "alice", "bulk", bytes_of("hi")));
    run_for(2s, [] {});
    return *peers_["alice"]->node->sessions().find(peers_["carol"]->node->self().id);
  }
  void inject_check(Session& from, const tcp_fallback::Check& check) {
    ByteVector body(1200);
    Writer writer(body);
    wire::encode(check, writer);
    body.resize(writer.size());
    peers_["alice"]->node->transports().handle_frame(wire_.now(), from, *from.route,
                                                     {wire::FrameType::kCheck, body});
  }

  std::map<std::string, std::shared_ptr<TestNode>> peers_;
  std::size_t offered_ = 0, forwarded_ = 0;  // bytes into and out of the relay
  std::map<std::string, double> arrived_;    // by "sender>receiver"
};

TEST_F(RelayRateTest, SenderPacesToAvoidHubDrops) {
  run_for(6s, [&] {
    saturate("alice", "bob");
    saturate("alice", "carol");
  });
  wire_.run(kOneWayDelay, [] { return false; });
  EXPECT_LT(offered_, forwarded_ + kHubRate / 20) << "allowing for bytes in flight";
  EXPECT_NEAR(arrived_["alice>bob"], 2.5 * kHubRate, 0.4 * kHubRate);
  EXPECT_NEAR(arrived_["alice>carol"], 2.5 * kHubRate, 0.4 * kHubRate);
}

TEST_F(RelayRateTest, MessagesWaitWhileRelayIsOffAndThenFail) {
  const auto send_while_off = [&](Nanoseconds time) {
    hub_->node->change_settings({.relay_rate = relay::kSignalingOnly});
    run_for(1s, [] {});
    Node& alice = *peers_["alice"]->node;
    EXPECT_TRUE(alice.messages().send(wire_.now(), "bob", "bulk", bytes_of("hi")));
    run_for(time, [] {});
    EXPECT_EQ(arrived_["alice>bob"], 0);
    EXPECT_LE(offered_, forwarded_ + 1500) << "signaling must fit the quota";
    hub_->node->change_settings({});
    run_for(1s, [] {});
    return arrived_["alice>bob"];
  };
  EXPECT_EQ(send_while_off(10s), 2);
  EXPECT_EQ(send_while_off(Config().retain + 5s), 0);
}

TEST_F(RelayRateTest, SplitsRateAmongActiveSenders) {
  const auto both = [&] {
    saturate("alice", "carol");
    saturate("bob", "carol");
  };
  run_for(2s, both);
  run_for(4s, both);
  EXPECT_LT(offered_, forwarded_ + forwarded_ / 100);
  EXPECT_NEAR(arrived_["alice>carol"], 1.8 * kHubRate, 0.2 * kHubRate);
  EXPECT_NEAR(arrived_["bob>carol"], 1.8 * kHubRate, 0.2 * kHubRate);
  run_for(4s, [&] { saturate("alice", "carol"); });
  run_for(4s, [&] { saturate("alice", "carol"); });  // long enough to average out a ProbeRTT
  EXPECT_GT(arrived_["alice>carol"], 3.4 * kHubRate);
}

TEST_F(RelayRateTest, IpFloodIsShapedAtSenderAndSharesWithMessages) {
  for (const bool can_repair : {true, false}) {
    auto [config, identity] = enroll(can_repair ? "dave" : "erin");
    config.repair = can_repair;
    const std::string name = can_repair ? "dave" : "erin";
    peers_[name] = start(std::move(config), std::move(identity), next_endpoint(), 5);
    run_for(12s, [] {});
    const auto both = [&] {
      flood_ip(name, "bob");
      saturate(name, "bob");
    };
    run_for(2s, both);
    run_for(4s, both);
    EXPECT_LT(offered_, forwarded_ + forwarded_ / 100) << name;
    EXPECT_GT(arrived_["ip>bob"], 1.2 * kHubRate) << name;
    EXPECT_GT(arrived_[name + ">bob"], 1.2 * kHubRate) << name;
  }
}

// Datagrams bypass flow control, and each one wakes its session.
TEST_F(RelayRateTest, DatagramFloodDoesNotStarveOtherPeer) {
  const auto both = [&] {
    saturate("alice", "carol");
    for (int i = 0; i < 10; ++i) {
      (void)peers_["alice"]->node->messages().send_datagram(wire_.now(), "bob", "flood",
                                                            ByteVector(1000));
    }
  };
  run_for(2s, both);
  run_for(4s, both);
  EXPECT_LT(offered_, forwarded_ + forwarded_ / 100);
  EXPECT_NEAR(arrived_["alice>carol"], 1.8 * kHubRate, 0.2 * kHubRate);
}

// One packet can hold 64 checks, and their replies bypass the scheduler.
TEST_F(RelayRateTest, CheckFloodDoesNotExhaustRespondersRate) {
  Session& carol = session_with_carol();
  run_for(4s, [&] {
    saturate("alice", "bob");
    for (int i = 0; i < 64; ++i) inject_check(carol, {});
  });
  EXPECT_GT(arrived_["alice>bob"], 3. * kHubRate);
}

TEST_F(RelayRateTest, LargeChecksDoNotExhaustLowRate) {
  constexpr std::uint64_t kLowRate = 50'000;
  hub_->node->change_settings({.relay_rate = kLowRate});
  Session& carol = session_with_carol();
  run_for(8s, [&] {
    saturate("alice", "bob");
    inject_check(carol, {.padding = tcp_fallback::Check::kPaddingMax});
  });
  EXPECT_GT(arrived_["alice>bob"], 4. * kLowRate);
}

TEST_F(RelayRateTest, SmallMessageBypassesBulkTraffic) {
  run_for(2s, [&] { saturate("alice", "bob"); });
  ASSERT_TRUE(peers_["alice"]->node->messages().send(wire_.now(), "bob", "chat", bytes_of("hi")));
  peers_["bob"]->node->receiver().subscribe("chat");
  const auto& got = peers_["bob"]->messages;
  EXPECT_TRUE(wire_.run(2 * kOneWayDelay + 1ms, [&] {
    return std::ranges::count(got, std::pair<std::string, std::string>("alice", "hi")) > 0;
  }));
}

TEST_F(RelayRateTest, RemovingLimitRestoresThroughput) {
  run_for(1s, [&] { saturate("alice", "bob"); });
  const Id bob = peers_["bob"]->node->self().id;
  EXPECT_LT(peers_["alice"]->node->relay_shaper().rate_to(bob).value(), kHubRate);
  hub_->node->change_settings({});
  run_for(2s, [&] { saturate("alice", "bob"); });
  EXPECT_FALSE(peers_["alice"]->node->relay_shaper().rate_to(bob));
  EXPECT_GT(arrived_["alice>bob"], 4. * kHubRate);
}

}  // namespace
}  // namespace ginnel::node
