// Whole nodes behind NATs: who joins, how fast the first message is, and what survives when hubs
// and paths go. Each node is 12.5 ms from the internet: R = 100 ms peer-hub-peer and back, r = 50
// ms peer-peer and back.
#include <gtest/gtest.h>

#include <array>

#include "sim/ledger.h"
#include "sim/network.h"
#include "sim/seal_checker.h"

namespace ginnel::sim {
namespace {

constexpr Nanoseconds kLeg = 12'500us;
constexpr Nanoseconds kHubRoundTrip = 8 * kLeg;   // R
constexpr Nanoseconds kPeerRoundTrip = 4 * kLeg;  // r

// The programs: everything that came, and the ledger that knows what should.
struct Inbox : Programs {
  struct Item {
    Instant at;
    MachineId to;
    MachineId from;
    std::string text;
  };
  explicit Inbox(World& w) : world(w), ledger(w) {
    world.watch(ledger);
    world.watch(seals);
  }
  void message(MachineId at, MachineId from, const std::string& channel,
               ConstBytes bytes) override {
    ledger.received(from, at, channel, bytes);
    items.push_back({world.now(), at, from, std::string(text_of(bytes))});
  }
  void packet(MachineId at, ConstBytes) override { ++packets[at]; }
  void datagram_sent(MachineId from, ConstBytes bytes) override { seals.sent(world, from, bytes); }
  void settled(MachineId, const node::AckSettled& what) override {
    what.error ? ++failed : ++acknowledged;
  }

  World& world;
  Ledger ledger;
  SealChecker seals;
  std::vector<Item> items;
  std::map<MachineId, int> packets;
  int acknowledged = 0;
  int failed = 0;
};

// A hub, and peers at sites of any kind.
struct Town {
  // `planes`: the share of nodes whose packets a forwarding plane moves, as the daemon's.
  explicit Town(double planes = 1)
      : world({.seed = 1, .trace_entries = 0, .hash_payloads = false}),
        places(world),
        inbox(world),
        network(world, inbox, planes) {
    hub = network.add_hub("hub", places, places.add_site(NatKind::kOpen, {.wan = leg(kLeg)}));
    world.run_for(100ms);
  }
  static LinkPair leg(Nanoseconds delay) { return both({.delay = delay}); }
  MachineId add(const std::string& name, NatKind kind, Nanoseconds delay = kLeg) {
    return network.add_peer(name, places, places.add_site(kind, {.wan = leg(delay)}));
  }
  bool settle() {
    return network.wait(10s, [&] { return network.all_know_each_other(); });
  }
  void send(MachineId from, MachineId to, const std::string& text) {
    if (network.send(from, to, "chat", bytes_of(text))) {
      inbox.ledger.sent(from, to, "chat", bytes_of(text));
    } else {
      ADD_FAILURE() << "not taken: " << text;
    }
  }
  // How long the first message takes; nullopt: longer than 5 s.
  std::optional<Nanoseconds> first_message(MachineId from, MachineId to) {
    const Instant start = world.now();
    const std::size_t before = inbox.items.size();
    send(from, to, "first");
    if (!network.wait(5s, [&] { return inbox.items.size() > before; })) return std::nullopt;
    return inbox.items.back().at - start;
  }
  bool is_direct(MachineId a, MachineId b) {
    const auto direct = [](PathKind kind) {
      return kind == PathKind::kLan || kind == PathKind::kDirect || kind == PathKind::kPunched;
    };
    return direct(network.path(a, b)) && direct(network.path(b, a));
  }

  World world;
  Places places;
  Inbox inbox;
  Network network;
  MachineId hub;
};

TEST(WholeNode, JoinsByTokenFromBehindEveryKindOfNat) {
  Town town;
  std::vector<MachineId> peers;
  for (const NatKind kind :
       {NatKind::kOpen, NatKind::kFirewall, NatKind::kFullcone, NatKind::kRestricted,
        NatKind::kPortrestricted, NatKind::kLinuxclash, NatKind::kSymmetric, NatKind::kSymseq,
        NatKind::kCgnat, NatKind::kCgnatsym, NatKind::kSamelan, NatKind::kCgnatpair}) {
    peers.push_back(town.add("behind-" + std::string(nat_name(kind)), kind));
  }
  ASSERT_TRUE(town.settle());
  for (const MachineId from : peers) {
    for (const MachineId to : peers) {
      if (from != to) town.send(from, to, "hello");
    }
  }
  town.world.run_for(5s);
  EXPECT_EQ(town.inbox.items.size(), peers.size() * (peers.size() - 1));
  EXPECT_TRUE(town.world.finish()) << town.world.failure_report("");
}

// Issue point 3: first message to a peer whose row both ends hold within 1.5 R + 5 ms.
TEST(WholeNode, FirstMessageToAKnownPeerTakesOneAndAHalfRoundTrips) {
  Town town;
  const MachineId alice = town.add("alice", NatKind::kPortrestricted);
  const MachineId bob = town.add("bob", NatKind::kSymmetric);
  ASSERT_TRUE(town.settle());
  town.world.run_for(3s);
  const auto took = town.first_message(alice, bob);
  ASSERT_TRUE(took);
  EXPECT_LE(*took, kHubRoundTrip * 3 / 2 + 5ms);
}

// The same for a newcomer that writes the moment it learns of the other: within 2.5 R.
TEST(WholeNode, FirstMessageOfANewcomerTakesTwoAndAHalfRoundTrips) {
  Town town;
  const MachineId bob = town.add("bob", NatKind::kSymmetric);
  town.world.run_for(3s);
  const MachineId alice = town.add("alice", NatKind::kPortrestricted);
  ASSERT_TRUE(town.network.wait(5s, [&] { return town.network.knows(alice, bob); }));
  const auto took = town.first_message(alice, bob);
  ASSERT_TRUE(took);
  EXPECT_LE(*took, kHubRoundTrip * 5 / 2);
}

// Issue point 3: direct within 2 R + r + 100 ms, for each pair of kinds between which it is
// possible without port prediction.
TEST(WholeNode, PairsThatCanBePunchedAreDirectWithinTwoRoundTripsAndABit) {
  using enum NatKind;
  std::vector<std::pair<NatKind, NatKind>> pairs;
  const std::vector<NatKind> easy = {kOpen,           kFirewall,   kFullcone, kRestricted,
                                     kPortrestricted, kLinuxclash, kCgnat};
  for (std::size_t i = 0; i < easy.size(); ++i) {
    for (std::size_t j = i; j < easy.size(); ++j) pairs.push_back({easy[i], easy[j]});
  }
  for (const NatKind hard : {kSymmetric, kSymseq, kCgnatsym}) {
    for (const NatKind cone : {kOpen, kFullcone, kRestricted}) pairs.push_back({cone, hard});
  }
  for (const auto& [one, other] : pairs) {
    Town town;
    const MachineId alice = town.add("alice", one);
    const MachineId bob = town.add("bob", other);
    ASSERT_TRUE(town.settle());
    town.world.run_for(3s);
    const Instant start = town.world.now();
    town.send(alice, bob, "hello");
    const bool direct = town.network.wait(5s, [&] { return town.is_direct(alice, bob); });
    const Nanoseconds took = town.world.now() - start;
    EXPECT_TRUE(direct) << nat_name(one) << " x " << nat_name(other);
    EXPECT_LE(took, 2 * kHubRoundTrip + kPeerRoundTrip + 100ms)
        << nat_name(one) << " x " << nat_name(other);
  }
}

TEST(WholeNode, MachinesOfOneLanAreDirectWithinTheSameTime) {
  Town town;
  const Site home = town.places.add_site(NatKind::kSamelan, {.wan = Town::leg(kLeg)});
  const MachineId alice = town.network.add_peer("alice", town.places, home);
  const MachineId bob = town.network.add_peer("bob", town.places, home);
  ASSERT_TRUE(town.settle());
  town.world.run_for(3s);
  const Instant start = town.world.now();
  town.send(alice, bob, "hello");
  ASSERT_TRUE(town.network.wait(5s, [&] { return town.is_direct(alice, bob); }));
  EXPECT_LE(town.world.now() - start, 2 * kHubRoundTrip + kPeerRoundTrip + 100ms);
  EXPECT_EQ(town.network.path(alice, bob), PathKind::kLan);
}

// A message each 50 ms each way between two, for as long as it lasts.
struct Chatter {
  Chatter(Town& t, MachineId one, MachineId other) : town(t), a(one), b(other) { tick(); }
  void tick() {
    if (!talking) return;
    if (town.network.node(a)) town.send(a, b, std::to_string(++number));
    if (town.network.node(b)) town.send(b, a, std::to_string(++number));
    town.world.call_at(town.world.now() + 50ms, [this](World&) { tick(); });
  }
  // Nothing more is said; what was said has this long to arrive.
  bool finish(Nanoseconds limit = 10s) {
    talking = false;
    return town.network.wait(limit, [&] { return town.inbox.ledger.counts().missing == 0; }) &&
           town.world.finish();
  }
  Town& town;
  MachineId a;
  MachineId b;
  int number = 0;
  bool talking = true;
};

// Issue point 4: a direct path that is silently cut: traffic on the relay within 2 s.
TEST(WholeNode, ASilentlyCutPathIsLeftForTheRelayWithinTwoSeconds) {
  Town town;
  const MachineId alice = town.add("alice", NatKind::kPortrestricted);
  const MachineId bob = town.add("bob", NatKind::kRestricted);
  ASSERT_TRUE(town.settle());
  Chatter chatter(town, alice, bob);
  ASSERT_TRUE(town.network.wait(5s, [&] { return town.is_direct(alice, bob); }));
  town.world.run_for(10s);
  const std::array one{town.world.net().wan_of(town.world.machine(alice).attachments()[0])};
  const std::array other{town.world.net().wan_of(town.world.machine(bob).attachments()[0])};
  const Instant cut = town.world.now();
  town.world.net().block(cut, one, other);
  town.world.net().block(cut, other, one);
  town.world.run_for(kPeerRoundTrip);  // what was on the way is in
  const std::size_t before = town.inbox.items.size();
  const auto both_heard = [&] {
    bool heard[2] = {false, false};
    for (std::size_t i = before; i < town.inbox.items.size(); ++i) {
      heard[town.inbox.items[i].to == alice ? 0 : 1] = true;
    }
    return heard[0] && heard[1];
  };
  ASSERT_TRUE(town.network.wait(5s, both_heard));
  EXPECT_LE(town.world.now() - cut, 2s);
  EXPECT_TRUE(chatter.finish()) << town.world.failure_report("");
}

// Issue point 4: hub killed: no session lost, no message lost.
TEST(WholeNode, DirectSessionsOutliveTheHub) {
  Town town;
  const MachineId alice = town.add("alice", NatKind::kPortrestricted);
  const MachineId bob = town.add("bob", NatKind::kFirewall);
  ASSERT_TRUE(town.settle());
  Chatter chatter(town, alice, bob);
  ASSERT_TRUE(town.network.wait(5s, [&] { return town.is_direct(alice, bob); }));
  town.world.crash(town.hub);
  const std::size_t before = town.inbox.items.size();
  town.world.run_for(5min);  // over a rekey
  EXPECT_GE(town.inbox.items.size() - before, 2u * 20u * 299u);
  EXPECT_TRUE(chatter.finish()) << town.world.failure_report("");
}

TEST(WholeNode, RelayedMessagesWaitForTheHubAndArriveOnceInOrder) {
  Town town;
  const MachineId alice = town.add("alice", NatKind::kSymmetric);
  const MachineId bob = town.add("bob", NatKind::kSymmetric);
  ASSERT_TRUE(town.settle());
  Chatter chatter(town, alice, bob);
  town.world.run_for(10s);
  EXPECT_FALSE(town.is_direct(alice, bob));
  for (const Nanoseconds away : {Nanoseconds(500ms), Nanoseconds(5s), Nanoseconds(20s)}) {
    town.world.crash(town.hub);
    town.world.run_for(away);
    town.world.start(town.hub);
    town.world.run_for(10s);
  }
  EXPECT_TRUE(chatter.finish()) << town.world.failure_report("");
}

TEST(WholeNode, TheSecondHubRelaysWhenTheFirstIsKilled) {
  Town town;
  const MachineId second = town.network.add_hub(
      "hub2", town.places, town.places.add_site(NatKind::kOpen, {.wan = Town::leg(kLeg)}));
  ASSERT_TRUE(town.network.wait(5s, [&] { return town.network.node(second) != nullptr; }));
  const MachineId alice = town.add("alice", NatKind::kSymmetric);
  const MachineId bob = town.add("bob", NatKind::kSymmetric);
  ASSERT_TRUE(town.settle());
  Chatter chatter(town, alice, bob);
  town.world.run_for(10s);
  town.world.crash(town.hub);
  const Instant killed = town.world.now();
  town.world.run_for(kHubRoundTrip);
  const std::size_t before = town.inbox.items.size();
  ASSERT_TRUE(town.network.wait(20s, [&] { return town.inbox.items.size() > before + 2; }));
  EXPECT_LE(town.world.now() - killed, 7s);
  EXPECT_TRUE(chatter.finish()) << town.world.failure_report("");
}

// Issue point 4: hub restarted: 20 peers back within 3 s.
TEST(WholeNode, TwentyPeersAreBackWithinThreeSecondsOfTheHubsRestart) {
  Town town;
  std::vector<MachineId> peers;
  for (int i = 0; i < 20; ++i) {
    const NatKind kind = i % 2 == 0 ? NatKind::kPortrestricted : NatKind::kSymmetric;
    peers.push_back(town.add("peer" + std::to_string(i), kind));
  }
  ASSERT_TRUE(town.settle());
  for (const Nanoseconds away : {Nanoseconds(1s), Nanoseconds(10s), Nanoseconds(60s)}) {
    town.world.crash(town.hub);
    town.world.run_for(away);
    town.world.start(town.hub);
    EXPECT_TRUE(town.network.wait(3s, [&] { return town.network.all_know_each_other(); }))
        << "away for " << away.count() / 1'000'000 << " ms";
    town.world.run_for(5s);
  }
}

// Found by chaos seed 18: the hub called everybody where they had registered first. Who had moved
// since, or did while it was away, was heard with keys that it held no more, and noticed after 6 s.
TEST(WholeNode, WhoMovedIsBackAsSoonAfterTheHubsRestart) {
  Town town;
  const MachineId alice = town.add("alice", NatKind::kPortrestricted);
  ASSERT_TRUE(town.settle());
  const auto move = [&] {
    Topology& net = town.world.net();
    const AttachmentId wan = net.wan_of(town.world.machine(alice).attachments().front());
    net.set_outside(*net.attachment(wan).box, town.places.next_public());
  };
  const auto is_back = [&] { return town.network.node(town.hub)->hub().attached_count() == 1; };
  for (const bool before : {true, false}) {
    if (before) move();
    town.world.run_for(15s);
    town.world.crash(town.hub);
    if (!before) move();
    town.world.run_for(1s);
    town.world.start(town.hub);
    const Nanoseconds limit = before ? Nanoseconds(1s) : Nanoseconds(3s);
    EXPECT_TRUE(town.network.wait(limit, is_back)) << "moved " << (before ? "before" : "meanwhile");
    town.world.run_for(10s);
  }
}

// Found by chaos seed 8: after a cut of 4.5 s the hub has removed the row, and the peer still takes
// itself for registered.
TEST(WholeNode, WhomTheHubTookForGoneIsBackWithinASecond) {
  Town town;
  const MachineId alice = town.add("alice", NatKind::kPortrestricted);
  ASSERT_TRUE(town.settle());
  town.world.run_for(5s);
  const auto count = [&] { return town.network.node(town.hub)->hub().attached_count(); };
  Topology& net = town.world.net();
  Attachment& line = net.attachment(net.wan_of(town.world.machine(alice).attachments().front()));
  const Disturbance cut{.until = town.world.now() + 5s, .down = true};
  line.up.disturb(town.world.now(), cut);
  line.down.disturb(town.world.now(), cut);
  town.world.run_for(5s);
  ASSERT_EQ(count(), 0U);
  EXPECT_TRUE(town.network.wait(1s, [&] { return count() == 1; }));
}

// Found by chaos seed 115: the hub dies between a newcomer's handshake and its registration, and
// does not know it afterwards. The newcomer sent REGISTERs under dead keys for 15 s.
TEST(WholeNode, WhoRegistersAsTheHubDiesIsBackSoonAfterTheHub) {
  for (const auto into : {50ms, 100ms, 150ms, 200ms, 250ms}) {
    Town town;
    const MachineId alice = town.add("alice", NatKind::kPortrestricted);
    ASSERT_TRUE(town.settle());
    town.world.crash(alice);
    town.world.run_for(12s);
    town.world.start(alice);
    town.world.run_for(into);
    town.world.crash(town.hub);
    town.world.run_for(7s);
    town.world.start(town.hub);
    const auto is_back = [&] { return town.network.node(town.hub)->hub().attached_count() == 1; };
    EXPECT_TRUE(town.network.wait(4s, is_back)) << into.count() << " ms";
  }
}

TEST(WholeNode, APeerThatRestartsIsReachedAgainAndOldMessagesAreNotDoubled) {
  Town town;
  const MachineId alice = town.add("alice", NatKind::kPortrestricted);
  const MachineId bob = town.add("bob", NatKind::kSymmetric);
  town.inbox.ledger.set_guarantee("chat", Ledger::Guarantee::kPerRun);
  ASSERT_TRUE(town.settle());
  Chatter chatter(town, alice, bob);
  for (int i = 0; i < 5; ++i) {
    town.world.run_for(3s);
    town.world.crash(bob);
    town.world.run_for(700ms);
    town.world.start(bob);
  }
  town.world.run_for(10s);
  EXPECT_TRUE(chatter.finish()) << town.world.failure_report("");
  const std::size_t before = town.inbox.items.size();
  town.send(alice, bob, "still there?");
  EXPECT_TRUE(town.network.wait(1s, [&] { return town.inbox.items.size() > before; }));
}

// Found by chaos seed 5 with little traffic: who had keys of the earlier run sealed with them until
// WireGuard's timers gave up, fifteen seconds later, although the hub's table showed the new run.
TEST(WholeNode, APeerThatRestartedIsReachedWithinTwoSecondsAlthoughItSaysNothing) {
  Town town;
  const MachineId alice = town.add("alice", NatKind::kPortrestricted);
  const MachineId bob = town.add("bob", NatKind::kRestricted);
  town.inbox.ledger.set_guarantee("chat", Ledger::Guarantee::kPerRun);
  ASSERT_TRUE(town.settle());
  ASSERT_TRUE(town.first_message(alice, bob));
  town.world.run_for(5s);
  town.world.crash(bob);
  town.world.run_for(1s);
  town.world.start(bob);
  town.world.run_for(1s);  // at the hub again
  const auto took = town.first_message(alice, bob);
  ASSERT_TRUE(took);
  EXPECT_LE(*took, 1s);
}

// Found by chaos seed 3: what was sent between a new handshake and the other's HELLO was lost.
TEST(WholeNode, MessagesSentWhileASessionIsMadeAnewAreNotLost) {
  Town town;
  const MachineId alice = town.add("alice", NatKind::kPortrestricted);
  ASSERT_TRUE(town.settle());
  Chatter chatter(town, alice, town.hub);
  Attachment& site = town.world.net().attachment(
      town.world.net().wan_of(town.world.machine(alice).attachments()[0]));
  town.world.run_for(3s);
  site.up.disturb(town.world.now(), {.until = town.world.now() + 10s, .down = true});
  site.down.disturb(town.world.now(), {.until = town.world.now() + 10s, .down = true});
  town.world.run_for(15s);
  EXPECT_TRUE(chatter.finish()) << town.world.failure_report("");
}

// Found by chaos seed 5: a hub that took a sleeper for gone wrote to it through another hub; the
// sleeper then sent what the hub should relay through that other hub too, and nobody got it.
TEST(WholeNode, AHubIsReachedAtItsOwnAddressAlthoughItWritesThroughAnotherHub) {
  Town town;
  const MachineId second = town.network.add_hub(
      "hub2", town.places, town.places.add_site(NatKind::kOpen, {.wan = Town::leg(kLeg)}));
  ASSERT_TRUE(town.network.wait(5s, [&] { return town.network.node(second) != nullptr; }));
  const MachineId alice = town.add("alice", NatKind::kSymmetric);
  ASSERT_TRUE(town.settle());
  for (int i = 0; i < 10; ++i) {
    town.send(second, alice, std::to_string(i));
    town.world.run_for(300ms);
    if (i == 3) town.world.suspend(alice);
  }
  town.world.run_for(7s);
  town.world.resume(alice);
  town.world.run_for(10s);
  const Endpoint own{town.world.machine(second).addresses().front(), kHubPort};
  for (const node::HubStatus& hub :
       town.network.node(alice)->look().status(town.world.now()).hubs) {
    if (hub.name != "hub2") continue;
    EXPECT_EQ(hub.endpoint, own.text());
  }
  EXPECT_TRUE(town.world.finish()) << town.world.failure_report("");
}

// Found by chaos seed 0x29: the rows of a lost hub were dropped, and never sent again by a hub that
// was told that we hold them.
TEST(WholeNode, WhoLostItsHubForAWhileKnowsTheWayToEverybodyAgain) {
  Town town;
  const MachineId alice = town.add("alice", NatKind::kSymmetric);
  const MachineId bob = town.add("bob", NatKind::kSymmetric);
  ASSERT_TRUE(town.settle());
  town.world.run_for(10s);  // nothing of bob's changes any more
  Attachment& site = town.world.net().attachment(
      town.world.net().wan_of(town.world.machine(alice).attachments()[0]));
  site.up.disturb(town.world.now(), {.until = town.world.now() + 12s, .down = true});
  site.down.disturb(town.world.now(), {.until = town.world.now() + 12s, .down = true});
  town.world.run_for(20s);
  const auto took = town.first_message(alice, bob);
  ASSERT_TRUE(took);
  EXPECT_LE(*took, kHubRoundTrip * 5 / 2);
}

// An IPv4 packet between programs of two machines.
ByteVector packet_between(Town& town, MachineId from, MachineId to) {
  ByteVector out(28);
  out[0] = std::byte{0x45};
  out[3] = std::byte{28};
  out[9] = std::byte{253};  // RFC 3692: for experiments
  std::ranges::copy(town.network.overlay(from)->wire(), out.begin() + 12);
  std::ranges::copy(town.network.overlay(to)->wire(), out.begin() + 16);
  return out;
}

TEST(WholeNode, IpPacketsTravelEachWayAndOnceWhoeverMovesThem) {
  for (const double planes : {0.0, 1.0}) {
    Town town(planes);
    const MachineId alice = town.add("alice", NatKind::kPortrestricted);
    const MachineId bob = town.add("bob", NatKind::kSymmetric);
    ASSERT_TRUE(town.settle());
    for (int i = 0; i < 10; ++i) {
      town.network.send_packet(alice, packet_between(town, alice, bob));
      town.network.send_packet(bob, packet_between(town, bob, alice));
      town.world.run_for(1s);
    }
    EXPECT_EQ(town.inbox.packets[alice], 10) << planes;
    EXPECT_EQ(town.inbox.packets[bob], 10) << planes;
  }
}

// Relayed by the hub's plane, sealed and opened by the others', messages of control in between
// under the same keys: nothing is lost over two rekeys, and no counter is used twice.
TEST(WholeNode, PacketsOfAForwardingPlaneOutliveRekeysWithoutLoss) {
  Town town;
  const MachineId alice = town.add("alice", NatKind::kSymmetric);
  const MachineId bob = town.add("bob", NatKind::kSymmetric);
  ASSERT_TRUE(town.settle());
  Chatter chatter(town, alice, bob);
  town.world.run_for(5s);
  ASSERT_FALSE(town.is_direct(alice, bob));
  constexpr int kPackets = 300 * 50;
  for (int i = 0; i < kPackets; ++i) {
    town.network.send_packet(alice, packet_between(town, alice, bob));
    town.network.send_packet(bob, packet_between(town, bob, alice));
    town.world.run_for(20ms);
  }
  EXPECT_TRUE(chatter.finish()) << town.world.failure_report("");
  EXPECT_EQ(town.inbox.packets[alice], kPackets);
  EXPECT_EQ(town.inbox.packets[bob], kPackets);
  EXPECT_GT(town.inbox.seals.checked(), 2u * kPackets);
}

// Found by chaos seed 4: a probe for the MTU toward a hub was due while no session with it stood,
// so the node was woken for it without end. (The world asserts that no host spins.)
TEST(WholeNode, AHubThatIsGoneWhileItsPathIsSearchedKeepsNobodyBusy) {
  Town town;
  const MachineId alice = town.add("alice", NatKind::kPortrestricted, 100ms);
  ASSERT_TRUE(town.settle());
  const ByteVector packet = packet_between(town, alice, town.hub);
  // A search begins each ten seconds while packets go there.
  const auto send_for = [&](Nanoseconds time) {
    for (const Instant end = town.world.now() + time; town.world.now() < end;) {
      town.network.send_packet(alice, packet);
      town.world.run_for(100ms);
    }
  };
  for (int i = 0; i < 30; ++i) {
    send_for(2s);
    town.world.crash(town.hub);
    send_for(8s + i * 150ms);
    town.world.start(town.hub);
    send_for(3s);
  }
  EXPECT_GT(town.inbox.packets[town.hub], 0);
}

// The sender hears of what nobody has (RFC 792), from the plane itself.
TEST(WholeNode, APacketForNobodyIsAnsweredByThePlane) {
  Town town;
  const MachineId alice = town.add("alice", NatKind::kFullcone);
  ASSERT_TRUE(town.settle());
  ByteVector packet = packet_between(town, alice, alice);
  std::ranges::copy(Address::v4(10, 66, 99, 99).wire(), packet.begin() + 16);
  town.network.send_packet(alice, packet);
  EXPECT_EQ(town.inbox.packets[alice], 1);
}

}  // namespace
}  // namespace ginnel::sim
