// Link repair and pacing between complete nodes on a lossy path.
#include <gtest/gtest.h>

#include <numeric>

#include "dataplane/testing/packets.h"
#include "node/messaging/message_sender.h"
#include "node/paths/link/link_repair_manager.h"
#include "node/reporting/status_view.h"
#include "node/testing/network.h"

namespace ginnel::node {
namespace {

class NodeLinkRepairTest : public NodeTest {
 protected:
  void SetUp() override {
    NodeTest::SetUp();
    alice_ = start_direct("alice");
    bob_ = start_direct("bob");
    ASSERT_TRUE(
        wire_.run(5s, [&] { return sees_online(*alice_, "bob") && sees_online(*bob_, "alice"); }));
  }
  // Starts a node that stays on a lossy direct path instead of moving to the hub's relay.
  std::shared_ptr<TestNode> start_direct(const std::string& name) {
    auto [config, identity] = enroll(name);
    config.prefer = path::Preference::kDirect;
    return start(std::move(config), std::move(identity), next_endpoint(), 5);
  }
  void set_loss(double ratio) {
    wire_.drop = [this, ratio](const Endpoint& from, const Endpoint& to) {
      return from.address != kHubEndpoint.address && to.address != kHubEndpoint.address &&
             rng_.chance(ratio);
    };
  }
  // Gives Alice's uplink a per-packet service time and an unbounded queue.
  void set_bottleneck(Nanoseconds interval = 1250us) {
    wire_.extra_delay = [this, interval](const Endpoint& from, const Endpoint&) {
      if (from != alice_->host->endpoint) return 0ns;
      link_idle_at_ = std::max(link_idle_at_, wire_.now()) + interval;
      return link_idle_at_ - wire_.now();
    };
  }
  // Sends large messages from Alice to Bob and returns her repair stats.
  RepairInfo send_messages_for(Nanoseconds time, Nanoseconds interval) {
    bob_->node->receiver().subscribe("bulk");
    for (; time > 0ns; time -= interval) {
      (void)alice_->node->messages().send(wire_.now(), "bob", "bulk", ByteVector(16'000));
      wire_.run(interval, [] { return false; });
      bob_->messages.clear();
    }
    return alice_->node->status().peer_info(wire_.now(), bob_->node->self().id)->repair;
  }
  // Returns how long a message from Alice takes to reach Bob.
  Nanoseconds time_message(std::size_t bytes) {
    bob_->node->receiver().subscribe("timed");
    bob_->messages.clear();
    bob_->events.clear();
    const Instant start = wire_.now();
    EXPECT_TRUE(alice_->node->messages().send(start, "bob", "timed", ByteVector(bytes)));
    EXPECT_TRUE(wire_.run(5s, [&] { return !bob_->messages.empty(); }));
    return wire_.now() - start;
  }
  // 10 Gbit/s and an RTT of 100 us, on a direct path.
  void use_lan() {
    wire_.extra_delay = [this](const Endpoint& from, const Endpoint&) {
      if (from != alice_->host->endpoint) return 50us - kOneWayDelay;
      link_idle_at_ = std::max(link_idle_at_, wire_.now()) + 1200ns;
      return link_idle_at_ - wire_.now() + 50us - kOneWayDelay;
    };
    time_message(2000);
    wire_.run(5s, [] { return false; });
  }
  // Sends TCP packets of one flow, with consecutive sequence numbers.
  void send(int count, Nanoseconds interval = 5ms) { send_to(*bob_, count, interval); }
  void send_to(const TestNode& to, int count, Nanoseconds interval = 5ms) {
    send_between(*alice_, to, count, interval);
  }
  void send_between(TestNode& from, const TestNode& to, int count, Nanoseconds interval) {
    for (int i = 0; i < count; ++i) {
      const ByteVector packet =
          dataplane::testing::make_packet({.source = from.node->self().addresses[0],
                                           .destination = to.node->self().addresses[0],
                                           .payload = 1000,
                                           .sequence = sent_++});
      from.node->handle_tun_packet(wire_.now(), packet);
      wire_.run(interval, [] { return false; });
    }
  }
  std::vector<std::uint32_t> arrived_from(std::uint32_t first) const {
    return arrived_from(first, *bob_);
  }
  static std::vector<std::uint32_t> arrived_from(std::uint32_t first, const TestNode& at) {
    constexpr std::size_t kSequenceOffset = 24;  // after an IPv4 header and two ports
    std::vector<std::uint32_t> out;
    for (const Event& event : at.events) {
      const auto* packet = std::get_if<TunPacket>(&event);
      if (!packet) continue;
      const std::uint32_t number =
          Reader(ConstBytes(packet->bytes).subspan(kSequenceOffset)).u32be();
      if (number >= first) out.push_back(number);
    }
    return out;
  }

  std::shared_ptr<TestNode> alice_, bob_;
  std::uint32_t sent_ = 0;
  Instant link_idle_at_;
};

TEST_F(NodeLinkRepairTest, RetransmitsLostPacketsInOrder) {
  set_loss(0.05);
  send(1000);
  EXPECT_LT(arrived_from(0).size(), 1000u);
  const std::uint32_t first = sent_;
  send(1000);
  wire_.run(2s, [] { return false; });
  std::vector<std::uint32_t> all(1000);
  std::iota(all.begin(), all.end(), first);
  EXPECT_EQ(arrived_from(first), all);
}

// Hub sessions have no path agent to drive MTU discovery.
TEST_F(NodeLinkRepairTest, DetectsMtuDecreaseOnRepairedHubPath) {
  const auto hub = [&] {
    return *alice_->node->status().peer_info(wire_.now(), hub_->node->self().id);
  };
  wire_.drop = [this](const Endpoint&, const Endpoint&) { return rng_.chance(0.03); };
  send_to(*hub_, 1000);
  ASSERT_TRUE(hub().repair.is_on);
  const auto before = hub().path.mtu;
  wire_.mtu_bytes = 1300;
  send_to(*hub_, 1000);
  EXPECT_LT(hub().path.mtu, before);
}

// More than half of the heartbeats are not acknowledged.
TEST_F(NodeLinkRepairTest, HubStaysOnlineAt35PercentLoss) {
  wire_.drop = [this](const Endpoint&, const Endpoint&) { return rng_.chance(0.1); };
  send_to(*hub_, 1000);
  alice_->events.clear();
  wire_.drop = [this](const Endpoint&, const Endpoint&) { return rng_.chance(0.35); };
  send_to(*hub_, 6000, 100ms);
  for (const Event& event : alice_->events) EXPECT_FALSE(std::holds_alternative<HubChanged>(event));
}

TEST_F(NodeLinkRepairTest, MtuDecreaseIsNotMistakenForPolicer) {
  set_bottleneck(500us);
  ASSERT_NE(send_messages_for(6s, 5ms).pacing, Pacing::kNone);
  wire_.mtu_bytes = 1300;
  for (int i = 0; i < 160; ++i) {  // small packets keep the path alive
    alice_->node->handle_tun_packet(
        wire_.now(),
        dataplane::testing::make_packet({.source = alice_->node->self().addresses[0],
                                         .destination = bob_->node->self().addresses[0],
                                         .payload = 64,
                                         .sequence = sent_++}));
    send_messages_for(25ms, 5ms);
  }
  const auto received = [&] {
    return bob_->node->status().peer_info(wire_.now(), alice_->node->self().id)->rx_bytes;
  };
  const auto before = received();
  send_messages_for(1s, 5ms);
  EXPECT_GT(received() - before, 1'500'000u);
}

// The second decrease follows a search, and must be detected before the next periodic check.
TEST_F(NodeLinkRepairTest, LostFlightTriggersMtuCheck) {
  const auto mtu = [&] {
    return alice_->node->status().peer_info(wire_.now(), bob_->node->self().id)->path.mtu;
  };
  const auto time_to_detect = [&](std::size_t mtu_bytes) {
    const Instant start = wire_.now();
    wire_.mtu_bytes = mtu_bytes;
    for (const auto before = mtu(); mtu() == before && wire_.now() - start < 5s;)
      send_messages_for(5ms, 5ms);
    return wire_.now() - start;
  };
  set_bottleneck(500us);
  send_messages_for(2s, 5ms);
  ASSERT_LT(time_to_detect(1490), 5s);
  send_messages_for(400ms, 5ms);
  EXPECT_LT(time_to_detect(1300), path::MtuSearch::kConfirmInterval - 400ms);
}

TEST_F(NodeLinkRepairTest, HubDeliversPendingPacketsToNewAddress) {
  wire_.drop = [this](const Endpoint&, const Endpoint&) { return rng_.chance(0.03); };
  send_between(*hub_, *alice_, 1000, 5ms);
  wire_.drop = [](const Endpoint&, const Endpoint&) { return true; };
  const std::uint32_t first = sent_;
  send_between(*hub_, *alice_, 50, 1ms);
  wire_.drop = {};
  ++alice_->host->endpoint.port;
  send_to(*hub_, 1, 2s);
  EXPECT_EQ(arrived_from(first, *alice_).size(), 50u);
}

TEST_F(NodeLinkRepairTest, OnlyLatestRetransmissionOutlastsLongOutage) {
  set_loss(0.03);
  send(1000);
  wire_.drop = [](const Endpoint&, const Endpoint&) { return true; };
  const std::uint32_t first = sent_;
  send(200, 1ms);
  for (Nanoseconds timeout = 400ms; timeout < 5s; timeout *= 2) send(1, timeout);
  send(1, 4s);
  wire_.drop = {};
  wire_.run(10s, [] { return false; });
  EXPECT_EQ(arrived_from(first), std::vector{sent_ - 1});
}

// A hub follows a member's source address, which may be spoofed.
TEST_F(NodeLinkRepairTest, DoesNotRetransmitToEveryNewAddress) {
  wire_.drop = [this](const Endpoint&, const Endpoint&) { return rng_.chance(0.03); };
  send_between(*hub_, *alice_, 1000, 5ms);
  ASSERT_TRUE(hub_->node->status().peer_info(wire_.now(), alice_->node->self().id)->repair.is_on);
  wire_.drop = [this](const Endpoint& from, const Endpoint& to) {
    return from == alice_->host->endpoint || to == alice_->host->endpoint;
  };
  send_between(*hub_, *alice_, 100, 1ms);
  Endpoint victim = *Endpoint::parse("203.0.113.99:1000");
  std::size_t to_victim = 0;
  wire_.tap = [&](const Endpoint& from, const Endpoint& to, ConstBytes bytes) {
    if (to.address == victim.address) to_victim += bytes.size();
    if (from != alice_->host->endpoint || to != kHubEndpoint) return;
    ++victim.port;
    wire_.send(victim, to, bytes);
  };
  send_to(*hub_, 50, 20ms);
  EXPECT_GT(victim.port, 1020);
  EXPECT_LT(to_victim, 50'000u);
}

TEST_F(NodeLinkRepairTest, DoesNotRetransmitMessagesToEveryNewAddress) {
  wire_.drop = [this](const Endpoint& from, const Endpoint& to) {
    return from == alice_->host->endpoint || to == alice_->host->endpoint;
  };
  ASSERT_TRUE(hub_->node->messages().send(wire_.now(), "alice", "bulk", ByteVector(200'000)));
  wire_.run(100ms, [] { return false; });
  Endpoint victim = *Endpoint::parse("203.0.113.99:1000");
  std::size_t to_victim = 0;
  wire_.tap = [&](const Endpoint& from, const Endpoint& to, ConstBytes bytes) {
    if (to.address == victim.address) to_victim += bytes.size();
    if (from != alice_->host->endpoint || to != kHubEndpoint) return;
    ++victim.port;
    wire_.send(victim, to, bytes);
  };
  send_to(*hub_, 50, 20ms);
  EXPECT_GT(victim.port, 1020);
  EXPECT_LT(to_victim, 50'000u);
}

TEST_F(NodeLinkRepairTest, PacingDoesNotDelayMessagesOnLan) {
  use_lan();
  for (const std::size_t bytes : {100u, 4000u, 30'000u}) {
    Nanoseconds total{0};
    for (int i = 0; i < 100; ++i) total += time_message(bytes);
    EXPECT_LT(total / 100us, 150) << "mean microseconds for " << bytes << " bytes";
  }
}

TEST_F(NodeLinkRepairTest, LargeMessagesFillLan) {
  use_lan();
  EXPECT_LT(time_message(1'000'000) / 1us, 10'000);
  for (int i = 0; i < 15; ++i) {
    wire_.run(100ms, [] { return false; });
    EXPECT_LT(time_message(1'000'000) / 1us, 3000) << "message " << i;
  }
}

TEST_F(NodeLinkRepairTest, OccasionalMessagesDoNotLowerPacingRate) {
  for (int i = 0; i < 60; ++i) {
    time_message(100'000);
    wire_.run(500ms, [] { return false; });
  }
  EXPECT_LT(time_message(100'000) / 1ms, 3 * kOneWayDelay / 1ms);
}

TEST_F(NodeLinkRepairTest, SparsePeersLeaveBufferForBulkPeer) {
  wire_.drop = [this](const Endpoint&, const Endpoint&) { return rng_.chance(0.05); };
  wire_.extra_delay = [](const Endpoint&, const Endpoint&) { return 50ms; };
  for (int i = 0; i < 24; ++i) {
    const auto other = join_and_start("other" + std::to_string(i));
    ASSERT_TRUE(wire_.run(20s, [&] { return sees_online(*other, "bob"); }));
    send_between(*other, *hub_, 5, 5ms);
  }
  // Alice knew a shorter path, so her congestion controller would take the new delay for a queue.
  const auto bulk = join_and_start("bulk");
  ASSERT_TRUE(wire_.run(20s, [&] { return sees_online(*bulk, "bob"); }));
  send_between(*bulk, *hub_, 2000, 1ms);
  hub_->events.clear();
  const std::uint32_t first = sent_;
  send_between(*bulk, *hub_, 2000, 1ms);
  wire_.run(3s, [] { return false; });
  EXPECT_EQ(arrived_from(first, *hub_).size(), 2000u);
}

TEST_F(NodeLinkRepairTest, HubMeasuresRttToNodes) {
  wire_.extra_delay = [](const Endpoint&, const Endpoint&) { return 300ms; };
  wire_.run(60s, [] { return false; });
  const auto rtt = hub_->node->status().peer_info(wire_.now(), alice_->node->self().id)->path.rtt;
  ASSERT_TRUE(rtt);
  EXPECT_NEAR(static_cast<double>(*rtt / 1ms),
              static_cast<double>((600ms + 2 * kOneWayDelay) / 1ms), 5);
}

// One loss would end TCP's slow start, and the download would crawl for ten seconds.
TEST_F(NodeLinkRepairTest, FirstDownloadOnHighRttPathIsLossless) {
  wire_.extra_delay = [](const Endpoint&, const Endpoint&) { return 50ms; };
  wire_.run(60s, [] { return false; });
  wire_.drop = [this](const Endpoint&, const Endpoint&) { return rng_.chance(0.05); };
  const std::uint32_t first = sent_;
  send_between(*hub_, *alice_, 200, 5ms);
  wire_.run(2s, [] { return false; });
  EXPECT_EQ(arrived_from(first, *alice_).size(), 200u);
}

TEST_F(NodeLinkRepairTest, ZeroOverheadLimitAllowsOnlyRetransmissions) {
  alice_->node->change_settings({.overhead_max = 0});
  set_loss(0.05);
  send(3000);
  const auto peer = alice_->node->status().peer_info(wire_.now(), bob_->node->self().id);
  EXPECT_NEAR(peer->repair.overhead, 0.053, 0.02);  // 0.1 with FEC
}

TEST_F(NodeLinkRepairTest, ReportsOverheadImmediately) {
  set_loss(0.1);
  send(400);
  const auto peer = alice_->node->status().peer_info(wire_.now(), bob_->node->self().id);
  EXPECT_GT(peer->repair.overhead, 0.05);
  EXPECT_GT(peer->repair.repaired, 0u);
}

TEST_F(NodeLinkRepairTest, ReportsLossWhenRepairIsDisabled) {
  const auto repair = [&] {
    return alice_->node->status().peer_info(wire_.now(), bob_->node->self().id)->repair;
  };
  auto [config, identity] = enroll("carol");
  config.repair = false;
  alice_ = start(std::move(config), std::move(identity), next_endpoint(), 5);
  ASSERT_TRUE(
      wire_.run(5s, [&] { return sees_online(*alice_, "bob") && sees_online(*bob_, "carol"); }));
  set_loss(0.05);
  send(1000);
  EXPECT_FALSE(repair().is_on);
  EXPECT_TRUE(repair().is_recommended);
  EXPECT_GT(repair().loss, 0.01);
  set_loss(0);
  send(1300, 50ms);
  EXPECT_FALSE(repair().is_recommended);
}

TEST_F(NodeLinkRepairTest, SparseFlowBypassesSaturatingTransfer) {
  const auto repair = [&] {
    return alice_->node->status().peer_info(wire_.now(), hub_->node->self().id)->repair;
  };
  send_to(*hub_, 10);
  EXPECT_EQ(repair().pacing, Pacing::kProbing);
  set_bottleneck();
  send_to(*hub_, 20'000, 1ms);
  EXPECT_LT(link_idle_at_ - wire_.now(), 30ms);
  hub_->events.clear();
  constexpr std::uint32_t kSmall = 1'000'000;
  alice_->node->handle_tun_packet(
      wire_.now(), dataplane::testing::make_packet({.source = alice_->node->self().addresses[0],
                                                    .destination = hub_->node->self().addresses[0],
                                                    .payload = 64,
                                                    .sequence = kSmall,
                                                    .source_port = 2222}));
  send_to(*hub_, 30 + kOneWayDelay / 1ms, 1ms);
  EXPECT_EQ(arrived_from(kSmall, *hub_).size(), 1u);
  EXPECT_EQ(repair().pacing, Pacing::kSaturated);
  EXPECT_FALSE(repair().is_on);
  send_to(*hub_, 700, 100ms);
  EXPECT_EQ(repair().pacing, Pacing::kProbing) << "the path is no longer saturated";
}

TEST_F(NodeLinkRepairTest, MessagesCanSaturateCleanPath) {
  set_bottleneck();
  EXPECT_EQ(send_messages_for(5s, 100ms).pacing, Pacing::kNone);
  EXPECT_EQ(send_messages_for(4s, 5ms).pacing, Pacing::kSaturated);
}

TEST_F(NodeLinkRepairTest, SocketOverflowDoesNotEnableRepair) {
  std::uint32_t drops = 0;
  wire_.drop = [&](const Endpoint&, const Endpoint& to) {
    if (to != bob_->host->endpoint || !rng_.chance(0.05)) return false;
    bob_->node->link_repair().set_socket_drops(wire_.now(), ++drops);
    return true;
  };
  send(2000);
  EXPECT_GT(drops, 50u);
  EXPECT_FALSE(alice_->node->status().peer_info(wire_.now(), bob_->node->self().id)->repair.is_on);
}

// Stream packets are acknowledged once, by the path.
TEST_F(NodeLinkRepairTest, PacedTransferUsesLittleReverseBandwidth) {
  set_bottleneck();
  ASSERT_EQ(send_messages_for(5s, 5ms).pacing, Pacing::kSaturated);
  std::size_t forward_bytes = 0, reverse_bytes = 0;
  wire_.tap = [&](const Endpoint& from, const Endpoint& to, ConstBytes bytes) {
    constexpr std::size_t kIpAndUdp = 28;
    if (from == alice_->host->endpoint) forward_bytes += bytes.size() + kIpAndUdp;
    if (to == alice_->host->endpoint) reverse_bytes += bytes.size() + kIpAndUdp;
  };
  send_messages_for(2s, 5ms);
  wire_.tap = nullptr;
  EXPECT_GT(forward_bytes / reverse_bytes, 35u);
}

TEST_F(NodeLinkRepairTest, OverheadExcludesPacedOnlyTraffic) {
  set_bottleneck();
  ASSERT_EQ(send_messages_for(20s, 5ms).pacing, Pacing::kSaturated);
  set_loss(0.05);
  EXPECT_GT(send_messages_for(8s, 5ms).overhead, 0.03);
}

TEST_F(NodeLinkRepairTest, SuddenLossOnUsedHighRttPathIsRepaired) {
  send_to(*hub_, 3000);
  wire_.drop = [this](const Endpoint&, const Endpoint&) { return rng_.chance(0.05); };
  const std::uint32_t first = sent_;
  send_to(*hub_, 200);
  wire_.run(2s, [] { return false; });
  EXPECT_EQ(arrived_from(first, *hub_).size(), 200u);
}

TEST_F(NodeLinkRepairTest, HubRepairsHighRttPathBeforeNodeReportsRtt) {
  wire_.extra_delay = [](const Endpoint&, const Endpoint&) { return 50ms; };
  const auto carol = start_direct("carol");
  ASSERT_TRUE(wire_.run(5s, [&] { return sees_online(*carol, "bob"); }));
  wire_.drop = [this](const Endpoint&, const Endpoint&) { return rng_.chance(0.05); };
  send_between(*hub_, *carol, 200, 5ms);
  wire_.run(2s, [] { return false; });
  EXPECT_EQ(arrived_from(0, *carol).size(), 200u);
}

TEST_F(NodeLinkRepairTest, HighRttPathIsUnmanagedOnlyWhileItIsFast) {
  Session& session = *alice_->node->sessions().find(hub_->node->self().id);
  for (std::uint64_t* counter : {&session.tx_bytes, &session.rx_bytes}) {
    for (const unsigned mbits : {140u, 200u, 140u}) {
      for (int tick = 0; tick < 60; ++tick) {
        *counter += mbits * 12'500;
        send_to(*hub_, 1, 50ms);
        send_between(*hub_, *alice_, 1, 50ms);
      }
      EXPECT_EQ(session.is_managed(), mbits < 150) << mbits;
    }
  }
}

TEST_F(NodeLinkRepairTest, SaturatedNodeDropsPrecautionButRepairsLoss) {
  const Session& session = *alice_->node->sessions().find(hub_->node->self().id);
  send_to(*hub_, 400);
  ASSERT_TRUE(session.is_managed());
  for (Nanoseconds busy = 0s; busy < 2s; busy += 100ms) {
    alice_->node->link_repair().set_busy_time(wire_.now(), busy);
    for (int i = 0; i < 10; ++i) {
      send_to(*hub_, 1);
      send_between(*hub_, *alice_, 1, 5ms);
    }
  }
  EXPECT_FALSE(session.is_managed());
  send_to(*hub_, 2000);
  EXPECT_FALSE(session.is_managed()) << "the thread is idle only because repair stands aside";
  wire_.drop = [this](const Endpoint&, const Endpoint&) { return rng_.chance(0.05); };
  send_to(*hub_, 400);
  EXPECT_TRUE(alice_->node->status().peer_info(wire_.now(), hub_->node->self().id)->repair.is_on);
}

TEST_F(NodeLinkRepairTest, LossEnablesRepairOnlyOnceFastTrafficSlowsDown) {
  send(100);
  const Session& session = *alice_->node->sessions().find(bob_->node->self().id);
  const auto transfer = [&](unsigned mbits, Nanoseconds time) {
    for (; time > 0s; time -= 10ms) {
      session.traffic->sent_bytes += mbits * 1250;  // as a forwarding thread would
      send(1);
      send_between(*bob_, *alice_, 1, 5ms);
    }
  };
  transfer(500, 3s);
  set_loss(0.05);
  for (int i = 0; i < 50; ++i) {
    transfer(500, 100ms);
    ASSERT_FALSE(session.is_managed());
  }
  transfer(50, 1500ms);
  EXPECT_TRUE(session.is_managed());
}

// After two rekeys, none of the sender's key pairs has received many packets.
TEST_F(NodeLinkRepairTest, OneWaySenderReturnsToRepair) {
  send(100);
  const Session& session = *alice_->node->sessions().find(bob_->node->self().id);
  for (int i = 0; i < 2600; ++i) {
    session.traffic->sent_bytes += 500 * 12'500;
    send(1, 90ms);
    if (i < 100) send_between(*bob_, *alice_, 1, 10ms);
    if (i >= 100) wire_.run(10ms, [] { return false; });
  }
  ASSERT_TRUE(session.repair && session.repair->load &&
              session.repair->load->step_aside.is_aside());
  set_loss(0.05);
  send(800);
  EXPECT_TRUE(session.is_managed());
}

TEST_F(NodeLinkRepairTest, IdleHighRttPathStopsBeingManaged) {
  send_to(*hub_, 10);
  const Session& session = *alice_->node->sessions().find(hub_->node->self().id);
  ASSERT_TRUE(session.is_managed());
  EXPECT_TRUE(wire_.run(90s, [&] { return !session.link(); }));
}

TEST_F(NodeLinkRepairTest, RepairedCountResetsPerEpisode) {
  const auto repair = [&] {
    return alice_->node->status().peer_info(wire_.now(), bob_->node->self().id)->repair;
  };
  for (int i = 0; i < 2; ++i) {
    set_loss(0.05);
    send(2000);
    set_loss(0);
    ASSERT_TRUE(repair().is_on);
    for (int seconds = 0; repair().is_on && seconds < 200; ++seconds) send(200);
    EXPECT_FALSE(repair().is_on);
    EXPECT_NEAR(static_cast<double>(repair().repaired), 90, 40);
  }
}

TEST_F(NodeLinkRepairTest, DeliversFirstMessageOverRepairedLink) {
  set_loss(0.05);
  send(1000);
  ASSERT_TRUE(alice_->node->status().peer_info(wire_.now(), bob_->node->self().id)->repair.is_on);
  bob_->node->receiver().subscribe("chat");
  ASSERT_TRUE(alice_->node->messages().send(wire_.now(), "bob", "chat", bytes_of("hello")));
  EXPECT_TRUE(wire_.run(5s, [&] { return !bob_->messages.empty(); }));
}

TEST_F(NodeLinkRepairTest, RegistersAtRttAboveHandshakeRetryInterval) {
  auto [config, identity] = enroll("carol");
  const Endpoint distant = next_endpoint();
  wire_.extra_delay = [distant](const Endpoint& from, const Endpoint& to) -> Nanoseconds {
    return from == distant || to == distant ? 1100ms : 0ms;
  };
  const auto carol = start(std::move(config), std::move(identity), distant, 5);
  EXPECT_TRUE(wire_.run(60s, [&] { return sees_online(*carol, "bob"); }));
}

TEST_F(NodeLinkRepairTest, ReportedLossFollowsShortTransfer) {
  const auto repair = [&] {
    return alice_->node->status().peer_info(wire_.now(), bob_->node->self().id)->repair;
  };
  send(200);
  set_loss(0.2);
  for (int i = 0; i < 200 && !repair().is_on; ++i) send(10);
  ASSERT_TRUE(repair().is_on);
  set_loss(0);
  send(100);
  const double before = repair().loss;
  send(500);
  EXPECT_LT(repair().loss, 0.75 * before);
}

TEST_F(NodeLinkRepairTest, RemembersLossyPathWhileIdle) {
  set_loss(0.05);
  send(1000);
  wire_.run(300s, [] { return false; });
  const std::uint32_t first = sent_;
  send(300);
  wire_.run(2s, [] { return false; });
  EXPECT_EQ(arrived_from(first).size(), 300u);
}

TEST_F(NodeLinkRepairTest, ReportedLossExpiresAfterLeavingLossyNetwork) {
  const auto bob = [&] {
    return *alice_->node->status().peer_info(wire_.now(), bob_->node->self().id);
  };
  set_loss(0.1);
  send(1000);
  send(1500, 100ms);
  EXPECT_GT(bob().repair.loss, 0.05);
  EXPECT_GT(bob().path.loss.value_or(0), 0);
  set_loss(0);
  wire_.run(path::PathMonitor::kLossWindow + 30s, [] { return false; });
  EXPECT_TRUE(bob().repair.is_on);
  EXPECT_EQ(bob().repair.loss, 0);
  EXPECT_EQ(bob().path.loss.value_or(0), 0);
}

TEST_F(NodeLinkRepairTest, BriefOutageDoesNotEnableRepair) {
  send(300);
  set_loss(1);
  send(100);
  set_loss(0);
  send(1000);
  EXPECT_FALSE(alice_->node->status().peer_info(wire_.now(), bob_->node->self().id)->repair.is_on);
}

// Without redundancy, one message in ten would wait for an RTO.
TEST_F(NodeLinkRepairTest, SmallMessagesRarelyWaitForRetransmission) {
  bob_->node->receiver().subscribe("chat");
  set_loss(0.1);
  send(1000);
  std::size_t late = 0;
  for (int i = 0; i < 200; ++i) {
    bob_->messages.clear();
    ASSERT_TRUE(alice_->node->messages().send(wire_.now(), "bob", "chat", bytes_of("hello")));
    const auto delivered = [&] { return !bob_->messages.empty(); };
    late += wire_.run(kOneWayDelay + 20ms, delivered) ? 0 : 1;
    ASSERT_TRUE(wire_.run(5s, delivered));
  }
  EXPECT_LE(late, 2u);
}

TEST_F(NodeLinkRepairTest, MessagesSaturateLossyPath) {
  bob_->node->receiver().subscribe("bulk");
  set_loss(0.03);
  std::size_t arrived = 0;
  const ByteVector data(16'000);
  for (int i = 0; i < 5000; ++i) {
    while (alice_->node->messages().send(wire_.now(), "bob", "bulk", data)) continue;
    wire_.run(1ms, [] { return false; });
    arrived += std::exchange(bob_->messages, {}).size();
    bob_->events.clear();
  }
  EXPECT_GE(arrived * data.size(), 50'000'000u);  // 80 Mbit/s despite loss in every RTT
  const auto peer = alice_->node->status().peer_info(wire_.now(), bob_->node->self().id);
  EXPECT_GT(peer->repair.overhead, 0.02) << "KCP retransmissions count as overhead";
}

TEST_F(NodeLinkRepairTest, BurstLossOnInteractiveTrafficEnablesRepair) {
  bob_->node->receiver().subscribe("keys");
  for (int key = 1; key <= 500; ++key) {
    set_loss(key % 120 == 0 ? 1 : 0);
    ASSERT_TRUE(alice_->node->messages().send(wire_.now(), "bob", "keys", bytes_of("a")));
    wire_.run(100ms, [] { return false; });
  }
  EXPECT_TRUE(alice_->node->status().peer_info(wire_.now(), bob_->node->self().id)->repair.is_on);
}

TEST_F(NodeLinkRepairTest, LostHeartbeatsDoNotEnableRepair) {
  set_loss(0.3);
  wire_.run(60s, [] { return false; });
  EXPECT_FALSE(alice_->node->status().peer_info(wire_.now(), bob_->node->self().id)->repair.is_on);
}

}  // namespace
}  // namespace ginnel::node
