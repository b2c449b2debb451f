// IP packets between two nodes over a path that loses some.
#include <gtest/gtest.h>

#include <numeric>

#include "node/forward/testing/packets.h"
#include "node/testing/network.h"

namespace ginnel::node {
namespace {

class RepairsTest : public NodeTest {
 protected:
  void SetUp() override {
    NodeTest::SetUp();
    alice_ = join_and_start("alice");
    bob_ = join_and_start("bob");
    ASSERT_TRUE(wire_.run(5s, [&] { return knows(*alice_, "bob") && knows(*bob_, "alice"); }));
  }
  void lose(double share) {
    wire_.drop = [this, share](const Endpoint& from, const Endpoint& to) {
      return from.address != kHubAt.address && to.address != kHubAt.address && rng_.chance(share);
    };
  }
  // Alice sends on a line that takes so long for a packet, and whose queue has no end.
  void narrow_line(Nanoseconds each = 1250us) {
    wire_.extra_delay = [this, each](const Endpoint& from, const Endpoint&) {
      if (from != alice_->station->at) return 0ns;
      line_free_at_ = std::max(line_free_at_, wire_.now()) + each;
      return line_free_at_ - wire_.now();
    };
  }
  // Alice sends large ones to Bob.
  RepairInfo after_messages(Nanoseconds time, Nanoseconds each) {
    bob_->node->messages().subscribe("bulk");
    for (; time > 0ns; time -= each) {
      (void)alice_->node->messages().send(wire_.now(), "bob", "bulk", ByteVector(16'000));
      wire_.run(each, [] { return false; });
      bob_->messages.clear();
    }
    return alice_->node->look().peer_info(wire_.now(), bob_->node->self().id)->repair;
  }
  // TCP packets of one flow, whose sequence numbers count them.
  void send(int count, Nanoseconds each = 5ms) { send_to(*bob_, count, each); }
  void send_to(const Running& to, int count, Nanoseconds each = 5ms) {
    send_between(*alice_, to, count, each);
  }
  void send_between(Running& from, const Running& to, int count, Nanoseconds each) {
    for (int i = 0; i < count; ++i) {
      const ByteVector packet =
          forward::testing::make_packet({.source = from.node->self().addresses[0],
                                         .destination = to.node->self().addresses[0],
                                         .payload = 1000,
                                         .sequence = sent_++});
      from.node->handle_tun_packet(wire_.now(), packet);
      wire_.run(each, [] { return false; });
    }
  }
  std::vector<std::uint32_t> arrived_from(std::uint32_t first) const {
    return arrived_from(first, *bob_);
  }
  static std::vector<std::uint32_t> arrived_from(std::uint32_t first, const Running& at) {
    constexpr std::size_t kSequenceAt = 24;  // after an IPv4 header and two ports
    std::vector<std::uint32_t> out;
    for (const Event& event : at.events) {
      const auto* packet = std::get_if<TunPacket>(&event);
      if (!packet) continue;
      const std::uint32_t number = Reader(ConstBytes(packet->bytes).subspan(kSequenceAt)).u32be();
      if (number >= first) out.push_back(number);
    }
    return out;
  }

  std::shared_ptr<Running> alice_, bob_;
  std::uint32_t sent_ = 0;
  Instant line_free_at_;
};

TEST_F(RepairsTest, WhatIsLostIsSentAgainAndComesInOrder) {
  lose(0.05);
  send(1000);
  EXPECT_LT(arrived_from(0).size(), 1000u);
  const std::uint32_t first = sent_;
  send(1000);
  wire_.run(2s, [] { return false; });
  std::vector<std::uint32_t> all(1000);
  std::iota(all.begin(), all.end(), first);
  EXPECT_EQ(arrived_from(first), all);
}

// A session with a hub has no path agent that would look after the size.
TEST_F(RepairsTest, APathToAHubThatShrinksIsNoticedThoughAllPacketsAreRepaired) {
  const auto hub = [&] {
    return *alice_->node->look().peer_info(wire_.now(), hub_->node->self().id);
  };
  wire_.drop = [this](const Endpoint&, const Endpoint&) { return rng_.chance(0.03); };
  send_to(*hub_, 1000);
  ASSERT_TRUE(hub().repair.is_on);
  const auto before = hub().path.mtu;
  wire_.mtu_bytes = 1300;
  send_to(*hub_, 1000);
  EXPECT_LT(hub().path.mtu, before);
}

// More than half of the heartbeats get no answer.
TEST_F(RepairsTest, AHubThatAnswersDataIsNotLostWhereAThirdIsLost) {
  wire_.drop = [this](const Endpoint&, const Endpoint&) { return rng_.chance(0.1); };
  send_to(*hub_, 1000);
  alice_->events.clear();
  wire_.drop = [this](const Endpoint&, const Endpoint&) { return rng_.chance(0.35); };
  send_to(*hub_, 6000, 100ms);
  for (const Event& event : alice_->events) EXPECT_FALSE(std::holds_alternative<HubChanged>(event));
}

TEST_F(RepairsTest, APathThatShrinksIsNotTakenForAPolicer) {
  narrow_line(500us);
  ASSERT_NE(after_messages(6s, 5ms).pacing, Pacing::kNone);
  wire_.mtu_bytes = 1300;
  for (int i = 0; i < 160; ++i) {  // small packets still pass, so the path does not look cut
    alice_->node->handle_tun_packet(
        wire_.now(), forward::testing::make_packet({.source = alice_->node->self().addresses[0],
                                                    .destination = bob_->node->self().addresses[0],
                                                    .payload = 64,
                                                    .sequence = sent_++}));
    after_messages(25ms, 5ms);
  }
  const auto received = [&] {
    return bob_->node->look().peer_info(wire_.now(), alice_->node->self().id)->rx_bytes;
  };
  const auto before = received();
  after_messages(1s, 5ms);
  EXPECT_GT(received() - before, 1'500'000u);
}

// A hub follows the source address of a member's packets, and that may be forged.
TEST_F(RepairsTest, WhatWasLostIsNotSentAgainToEachNewAddress) {
  wire_.drop = [this](const Endpoint&, const Endpoint&) { return rng_.chance(0.03); };
  send_between(*hub_, *alice_, 1000, 5ms);
  ASSERT_TRUE(hub_->node->look().peer_info(wire_.now(), alice_->node->self().id)->repair.is_on);
  wire_.drop = [this](const Endpoint& from, const Endpoint& to) {
    return from == alice_->station->at || to == alice_->station->at;
  };
  send_between(*hub_, *alice_, 100, 1ms);
  Endpoint victim = *Endpoint::parse("203.0.113.99:1000");
  std::size_t to_victim = 0;
  wire_.tap = [&](const Endpoint& from, const Endpoint& to, ConstBytes bytes) {
    if (to.address == victim.address) to_victim += bytes.size();
    if (from != alice_->station->at || to != kHubAt) return;
    ++victim.port;
    wire_.send(victim, to, bytes);
  };
  send_to(*hub_, 50, 20ms);
  EXPECT_GT(victim.port, 1020);
  EXPECT_LT(to_victim, 50'000u);
}

TEST_F(RepairsTest, PeersThatSendLittleLeaveTheRoomToOneThatSendsMuch) {
  wire_.drop = [this](const Endpoint&, const Endpoint&) { return rng_.chance(0.05); };
  wire_.extra_delay = [](const Endpoint&, const Endpoint&) { return 50ms; };
  for (int i = 0; i < 24; ++i) {
    const auto other = join_and_start("other" + std::to_string(i));
    ASSERT_TRUE(wire_.run(20s, [&] { return knows(*other, "bob"); }));
    send_between(*other, *hub_, 5, 5ms);
  }
  send_to(*hub_, 2000, 1ms);
  hub_->events.clear();
  const std::uint32_t first = sent_;
  send_to(*hub_, 2000, 1ms);
  wire_.run(3s, [] { return false; });
  EXPECT_EQ(arrived_from(first, *hub_).size(), 2000u);
}

TEST_F(RepairsTest, AHubKnowsHowFarItsNodesAre) {
  wire_.extra_delay = [](const Endpoint&, const Endpoint&) { return 300ms; };
  wire_.run(60s, [] { return false; });
  const auto rtt = hub_->node->look().peer_info(wire_.now(), alice_->node->self().id)->path.rtt;
  ASSERT_TRUE(rtt);
  EXPECT_NEAR(static_cast<double>(*rtt / 1ms), static_cast<double>((600ms + 2 * kLeg) / 1ms), 5);
}

// One loss would end TCP's slow start, and the download would crawl for ten seconds.
TEST_F(RepairsTest, TheFirstDownloadFromAFarHubLosesNothing) {
  wire_.extra_delay = [](const Endpoint&, const Endpoint&) { return 50ms; };
  wire_.run(60s, [] { return false; });
  wire_.drop = [this](const Endpoint&, const Endpoint&) { return rng_.chance(0.05); };
  const std::uint32_t first = sent_;
  send_between(*hub_, *alice_, 200, 5ms);
  wire_.run(2s, [] { return false; });
  EXPECT_EQ(arrived_from(first, *alice_).size(), 200u);
}

TEST_F(RepairsTest, WithAnOverheadOfZeroRepairAddsOnlyWhatIsLost) {
  alice_->node->change_settings({.overhead_max = 0});
  lose(0.05);
  send(3000);
  const auto peer = alice_->node->look().peer_info(wire_.now(), bob_->node->self().id);
  EXPECT_NEAR(peer->repair.overhead, 0.053, 0.02);  // 0.1 with coded packets
}

TEST_F(RepairsTest, WhatRepairCostsIsShownFromItsFirstPackets) {
  lose(0.1);
  send(400);
  const auto peer = alice_->node->look().peer_info(wire_.now(), bob_->node->self().id);
  EXPECT_GT(peer->repair.overhead, 0.05);
  EXPECT_GT(peer->repair.repaired, 0u);
}

TEST_F(RepairsTest, WhoHasSwitchedRepairOffStillSeesTheLoss) {
  const auto repair = [&] {
    return alice_->node->look().peer_info(wire_.now(), bob_->node->self().id)->repair;
  };
  auto [config, identity] = enrol("carol");
  config.repair = false;
  alice_ = start(std::move(config), std::move(identity), next_place(), 5);
  ASSERT_TRUE(wire_.run(5s, [&] { return knows(*alice_, "bob") && knows(*bob_, "carol"); }));
  lose(0.05);
  send(1000);
  EXPECT_FALSE(repair().is_on);
  EXPECT_TRUE(repair().is_wanted);
  EXPECT_GT(repair().loss, 0.01);
  lose(0);
  send(1300, 50ms);
  EXPECT_FALSE(repair().is_wanted);
}

TEST_F(RepairsTest, ACleanWayBackCarriesFewAcknowledgementsOfARepairedTransfer) {
  wire_.extra_delay = [](const Endpoint&, const Endpoint&) { return 50ms; };
  wire_.run(60s, [] { return false; });
  send_to(*hub_, 4000, 1ms);  // alice's trial is over
  wire_.drop = [this](const Endpoint& from, const Endpoint&) {
    return from == kHubAt && rng_.chance(0.03);
  };
  for (std::uint32_t i = 0; i < 6000; ++i) {
    if (i == 4000) hub_->events.clear();
    send_between(*hub_, *alice_, 1, 1ms);
    alice_->node->handle_tun_packet(
        wire_.now(), forward::testing::make_packet({.source = alice_->node->self().addresses[0],
                                                    .destination = hub_->node->self().addresses[0],
                                                    .payload = 0,
                                                    .acknowledged = 1000 * i}));
  }
  EXPECT_GT(arrived_from(0, *hub_).size(), 50u);
  EXPECT_LT(arrived_from(0, *hub_).size(), 500u);  // of 2000
}

TEST_F(RepairsTest, SmallPacketsPassATransferThatFillsACleanPath) {
  const auto repair = [&] {
    return alice_->node->look().peer_info(wire_.now(), hub_->node->self().id)->repair;
  };
  send_to(*hub_, 10);
  EXPECT_EQ(repair().pacing, Pacing::kTrial);
  send_to(*hub_, 3000, 1ms);
  ASSERT_EQ(repair().pacing, Pacing::kNone);
  narrow_line();
  send_to(*hub_, 20'000, 1ms);
  EXPECT_LT(line_free_at_ - wire_.now(), 30ms);
  hub_->events.clear();
  constexpr std::uint32_t kSmall = 1'000'000;
  alice_->node->handle_tun_packet(
      wire_.now(), forward::testing::make_packet({.source = alice_->node->self().addresses[0],
                                                  .destination = hub_->node->self().addresses[0],
                                                  .payload = 64,
                                                  .sequence = kSmall,
                                                  .source_port = 2222}));
  send_to(*hub_, 30 + kLeg / 1ms, 1ms);
  EXPECT_EQ(arrived_from(kSmall, *hub_).size(), 1u);
  EXPECT_EQ(repair().pacing, Pacing::kFull);
  EXPECT_FALSE(repair().is_on);
  send_to(*hub_, 700, 100ms);
  EXPECT_EQ(repair().pacing, Pacing::kNone) << "the path is no longer full";
}

// Beside a paced tunnel their own window kept a tenth of the path.
TEST_F(RepairsTest, MessagesThatFillACleanPathGoUnderThePace) {
  narrow_line();
  EXPECT_EQ(after_messages(5s, 100ms).pacing, Pacing::kNone);
  EXPECT_EQ(after_messages(3s, 5ms).pacing, Pacing::kFull);
}

TEST_F(RepairsTest, AfterThePaceTheLanesMeasureTheirPathAnew) {
  narrow_line(200us);
  ASSERT_EQ(after_messages(3s, 1ms).pacing, Pacing::kFull);
  ASSERT_EQ(after_messages(90s, 1s).pacing, Pacing::kNone);
  narrow_line(4ms);
  for (int i = 0; i < 30; ++i) {
    after_messages(100ms, 1ms);
    ASSERT_LT(line_free_at_ - wire_.now(), 300ms);
  }
}

// Receipts came on top of the lanes' acknowledgements, and a thin way back overflowed.
TEST_F(RepairsTest, APacedTransferNeedsLittleOfTheWayBack) {
  narrow_line();
  ASSERT_EQ(after_messages(5s, 5ms).pacing, Pacing::kFull);
  std::size_t there = 0, back = 0;
  wire_.tap = [&](const Endpoint& from, const Endpoint& to, ConstBytes bytes) {
    constexpr std::size_t kIpAndUdp = 28;
    if (from == alice_->station->at) there += bytes.size() + kIpAndUdp;
    if (to == alice_->station->at) back += bytes.size() + kIpAndUdp;
  };
  after_messages(2s, 5ms);
  wire_.tap = nullptr;
  EXPECT_GT(there / back, 35u);
}

TEST_F(RepairsTest, WhatWasOnlyPacedDoesNotMakeRepairLookCheap) {
  narrow_line();
  ASSERT_EQ(after_messages(20s, 5ms).pacing, Pacing::kFull);
  lose(0.05);
  EXPECT_GT(after_messages(8s, 5ms).overhead, 0.03);
}

TEST_F(RepairsTest, ATrialThatFillsItsPathDoesNotPourItsQueueIntoIt) {
  narrow_line();
  send_to(*hub_, 2000, 1ms);
  for (int i = 0; i < 60; ++i) {
    send_to(*hub_, 100, 1ms);
    ASSERT_LT(line_free_at_ - wire_.now(), 100ms);
  }
}

TEST_F(RepairsTest, ANewRouteHasAWholeTrial) {
  const auto pacing = [&] {
    return hub_->node->look().peer_info(wire_.now(), alice_->node->self().id)->repair.pacing;
  };
  send_between(*hub_, *alice_, 3000, 1ms);
  ASSERT_EQ(pacing(), Pacing::kNone);
  ++alice_->station->at.port;
  send_to(*hub_, 20);
  send_between(*hub_, *alice_, 300, 10ms);
  EXPECT_EQ(pacing(), Pacing::kTrial);
}

TEST_F(RepairsTest, WhatWasSavedIsCountedFromTheBeginningOfThisRepair) {
  const auto repair = [&] {
    return alice_->node->look().peer_info(wire_.now(), bob_->node->self().id)->repair;
  };
  for (int i = 0; i < 2; ++i) {
    lose(0.05);
    send(2000);
    lose(0);
    ASSERT_TRUE(repair().is_on);
    for (int seconds = 0; repair().is_on && seconds < 200; ++seconds) send(200);
    EXPECT_FALSE(repair().is_on);
    EXPECT_NEAR(static_cast<double>(repair().repaired), 90, 40);
  }
}

TEST_F(RepairsTest, TheFirstMessageGoesOverARepairedLink) {
  lose(0.05);
  send(1000);
  ASSERT_TRUE(alice_->node->look().peer_info(wire_.now(), bob_->node->self().id)->repair.is_on);
  bob_->node->messages().subscribe("chat");
  ASSERT_TRUE(alice_->node->messages().send(wire_.now(), "bob", "chat", bytes_of("hello")));
  EXPECT_TRUE(wire_.run(5s, [&] { return !bob_->messages.empty(); }));
}

TEST_F(RepairsTest, ABadPathIsRememberedThroughAPause) {
  lose(0.05);
  send(1000);
  wire_.run(300s, [] { return false; });
  const std::uint32_t first = sent_;
  send(300);
  wire_.run(2s, [] { return false; });
  EXPECT_EQ(arrived_from(first).size(), 300u);
}

TEST_F(RepairsTest, APathThatIsCutForAMomentIsNoBadLink) {
  send(300);
  lose(1);
  send(100);
  lose(0);
  send(1000);
  EXPECT_FALSE(alice_->node->look().peer_info(wire_.now(), bob_->node->self().id)->repair.is_on);
}

// Each of them alone would wait for a timeout one time in ten.
TEST_F(RepairsTest, SmallMessagesSeldomWaitForARepetition) {
  bob_->node->messages().subscribe("chat");
  lose(0.1);
  send(1000);
  std::size_t late = 0;
  for (int i = 0; i < 200; ++i) {
    bob_->messages.clear();
    ASSERT_TRUE(alice_->node->messages().send(wire_.now(), "bob", "chat", bytes_of("hello")));
    const auto came = [&] { return !bob_->messages.empty(); };
    late += wire_.run(kLeg + 20ms, came) ? 0 : 1;
    ASSERT_TRUE(wire_.run(5s, came));
  }
  EXPECT_LE(late, 2u);
}

TEST_F(RepairsTest, MessagesFillAPathThatLosesSome) {
  bob_->node->messages().subscribe("bulk");
  lose(0.03);
  std::size_t taken = 0, arrived = 0;
  const ByteVector data(16'000);
  for (int i = 0; i < 5000; ++i) {
    while (alice_->node->messages().send(wire_.now(), "bob", "bulk", data)) ++taken;
    wire_.run(1ms, [] { return false; });
    arrived += std::exchange(bob_->messages, {}).size();
    bob_->events.clear();
  }
  EXPECT_GE(arrived * data.size(), 50'000'000u);  // 80 Mbit/s, though each round trip has losses
  const auto peer = alice_->node->look().peer_info(wire_.now(), bob_->node->self().id);
  EXPECT_GT(peer->repair.overhead, 0.02) << "what lanes send again is a cost, too";
}

TEST_F(RepairsTest, TypingOverALinkWithRareBurstsBeginsRepair) {
  bob_->node->messages().subscribe("keys");
  for (int key = 1; key <= 500; ++key) {
    lose(key % 120 == 0 ? 1 : 0);
    ASSERT_TRUE(alice_->node->messages().send(wire_.now(), "bob", "keys", bytes_of("a")));
    wire_.run(100ms, [] { return false; });
  }
  EXPECT_TRUE(alice_->node->look().peer_info(wire_.now(), bob_->node->self().id)->repair.is_on);
}

TEST_F(RepairsTest, SmallPacketsAreNotTestedAgainstTcp) {
  const auto with_tcp = [this](const std::string& name) {
    auto [config, identity] = enrol(name);
    config.tcp = true;
    return start(std::move(config), std::move(identity), next_place(), 5);
  };
  const auto carol = with_tcp("carol"), dave = with_tcp("dave");
  lose(0.25);
  const auto dials_for = [&](std::size_t payload, Nanoseconds time) {
    for (; time > 0ns; time -= 4ms) {
      carol->node->handle_tun_packet(
          wire_.now(),
          forward::testing::make_packet({.source = carol->node->self().addresses[0],
                                         .destination = dave->node->self().addresses[0],
                                         .payload = payload}));
      wire_.run(4ms, [] { return false; });
    }
    int orders = 0;
    while (carol->node->transports().poll_order() || dave->node->transports().poll_order())
      ++orders;
    return orders > 0;
  };
  dials_for(20, 10s);  // until the path is direct and repaired
  EXPECT_FALSE(dials_for(150, 8s));
  EXPECT_TRUE(dials_for(1000, 8s));
}

TEST_F(RepairsTest, AFewLostHeartbeatsBeginNoRepair) {
  lose(0.3);
  wire_.run(60s, [] { return false; });
  EXPECT_FALSE(alice_->node->look().peer_info(wire_.now(), bob_->node->self().id)->repair.is_on);
}

TEST_F(RepairsTest, AMeasurementHoldsRepairOffAndItComesBackByItself) {
  const Id bob = bob_->node->self().id;
  const auto is_on = [&] { return alice_->node->look().peer_info(wire_.now(), bob)->repair.is_on; };
  lose(0.05);
  send(1000);
  ASSERT_TRUE(is_on());
  alice_->node->repairs().hold(wire_.now(), bob, 4s);
  EXPECT_FALSE(is_on());
  send(700);
  EXPECT_FALSE(is_on()) << "bob misses packets, but the measurement is not over";
  alice_->node->repairs().release(wire_.now(), bob, {}, std::nullopt);
  EXPECT_TRUE(is_on()) << "the measurement was given up";
  alice_->node->repairs().hold(wire_.now(), bob, 4s);
  send(2000);
  EXPECT_TRUE(is_on()) << "who measured was killed, and the time is over";
}

TEST_F(RepairsTest, AMeasurementKnowsWhatIsLostAndBeginsRepair) {
  Repairs &here = alice_->node->repairs(), &there = bob_->node->repairs();
  const Id alice = alice_->node->self().id, bob = bob_->node->self().id;
  send(100);  // then there is a session
  here.hold(wire_.now(), bob, 60s);
  const LossMeter::Count before = there.count(alice);
  lose(0.05);
  send(2000);
  const control::Losses losses = there.count(alice).since(before);
  EXPECT_NEAR(losses.sent, 2000, 50);
  EXPECT_NEAR(losses.lost, 100, 40);
  EXPECT_FALSE(here.release(wire_.now(), bob, {losses.sent, 0}, 20ms)) << "nothing was lost";
  EXPECT_TRUE(here.release(wire_.now(), bob, losses, 20ms));
}

}  // namespace
}  // namespace ginnel::node
