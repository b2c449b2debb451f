// Full nodes behind NATs: enrollment, connection latency, and recovery from hub and path failures.
// Each node is 12.5 ms from the internet, so the relayed RTT (R) is 100 ms and the direct RTT (r)
// is 50 ms.
#include <gtest/gtest.h>

#include <array>

#include "node/hub/registrar.h"
#include "node/reporting/status_view.h"
#include "sim/checkers/delivery_checker.h"
#include "sim/checkers/nonce_checker.h"
#include "sim/nodes/network.h"

namespace ginnel::sim {
namespace {

constexpr Nanoseconds kAccessDelay = 12'500us;
constexpr Nanoseconds kRelayRtt = 8 * kAccessDelay;   // R
constexpr Nanoseconds kDirectRtt = 4 * kAccessDelay;  // r

// Records and checks all deliveries.
struct Inbox : Workload {
  struct Item {
    Instant at;
    MachineId to;
    MachineId from;
    std::string text;
  };
  explicit Inbox(World& w) : world(w), checker(w) {
    world.watch(checker);
    world.watch(nonce_checker);
  }
  void on_message(MachineId at, MachineId from, const std::string& channel,
                  ConstBytes bytes) override {
    checker.received(from, at, channel, bytes);
    items.push_back({world.now(), at, from, std::string(as_string_view(bytes))});
  }
  void on_packet(MachineId at, ConstBytes) override { ++packets[at]; }
  void on_datagram_sent(MachineId from, ConstBytes bytes) override {
    nonce_checker.sent(world, from, bytes);
  }
  void on_ack_result(MachineId, const node::AckCompleted& result) override {
    if (result.error) {
      ++failed;
    } else {
      ++acknowledged;
    }
  }

  World& world;
  DeliveryChecker checker;
  NonceChecker nonce_checker;
  std::vector<Item> items;
  std::map<MachineId, int> packets;
  int acknowledged = 0;
  int failed = 0;
};

struct TestNetwork {
  explicit TestNetwork(double dataplane_ratio = 1)
      : world({.seed = 1, .trace_entries = 0, .hash_payloads = false}),
        sites(world),
        inbox(world),
        network(world, inbox, dataplane_ratio) {
    hub = network.add_hub("hub", sites,
                          sites.add_site(NatKind::kOpen, {.wan = link_with_delay(kAccessDelay)}));
    world.run_for(100ms);
  }
  static LinkPair link_with_delay(Nanoseconds delay) { return symmetric_link({.delay = delay}); }
  MachineId add(const std::string& name, NatKind kind, Nanoseconds delay = kAccessDelay) {
    return network.add_peer(name, sites, sites.add_site(kind, {.wan = link_with_delay(delay)}));
  }
  bool converge() {
    return network.wait(10s, [&] { return network.all_peers_online(); });
  }
  void send(MachineId from, MachineId to, const std::string& text) {
    if (network.send(from, to, "chat", bytes_of(text))) {
      inbox.checker.sent(from, to, "chat", bytes_of(text));
    } else {
      ADD_FAILURE() << "send rejected: " << text;
    }
  }
  // Returns nullopt if the message does not arrive within 5 s.
  std::optional<Nanoseconds> first_message_latency(MachineId from, MachineId to) {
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
  SiteBuilder sites;
  Inbox inbox;
  Network network;
  MachineId hub;
};

TEST(FullNode, EnrollsFromBehindEveryNatKind) {
  TestNetwork env;
  std::vector<MachineId> peers;
  for (const NatKind kind :
       {NatKind::kOpen, NatKind::kFirewall, NatKind::kFullcone, NatKind::kRestricted,
        NatKind::kPortrestricted, NatKind::kLinuxclash, NatKind::kSymmetric, NatKind::kSymseq,
        NatKind::kCgnat, NatKind::kCgnatsym, NatKind::kSamelan, NatKind::kCgnatpair}) {
    peers.push_back(env.add("behind-" + std::string(nat_name(kind)), kind));
  }
  ASSERT_TRUE(env.converge());
  for (const MachineId from : peers) {
    for (const MachineId to : peers) {
      if (from != to) env.send(from, to, "hello");
    }
  }
  env.world.run_for(5s);
  EXPECT_EQ(env.inbox.items.size(), peers.size() * (peers.size() - 1));
  EXPECT_TRUE(env.world.finish()) << env.world.failure_report("");
}

// Target: 1.5 R + 5 ms when both peers already know each other's endpoints.
TEST(FullNode, FirstMessageToKnownPeerTakesOneAndAHalfRtts) {
  TestNetwork env;
  const MachineId alice = env.add("alice", NatKind::kPortrestricted);
  const MachineId bob = env.add("bob", NatKind::kSymmetric);
  ASSERT_TRUE(env.converge());
  env.world.run_for(3s);
  const auto elapsed = env.first_message_latency(alice, bob);
  ASSERT_TRUE(elapsed);
  EXPECT_LE(*elapsed, kRelayRtt * 3 / 2 + 5ms);
}

// Target: 2.5 R for a new node that sends as soon as it discovers the peer.
TEST(FullNode, FirstMessageFromNewPeerTakesTwoAndAHalfRtts) {
  TestNetwork env;
  const MachineId bob = env.add("bob", NatKind::kSymmetric);
  env.world.run_for(3s);
  const MachineId alice = env.add("alice", NatKind::kPortrestricted);
  ASSERT_TRUE(env.network.wait(5s, [&] { return env.network.sees_online(alice, bob); }));
  const auto elapsed = env.first_message_latency(alice, bob);
  ASSERT_TRUE(elapsed);
  EXPECT_LE(*elapsed, kRelayRtt * 5 / 2);
}

// Target: 2 R + r + 100 ms for all NAT pairs that need no port prediction.
TEST(FullNode, HolePunchingMeetsLatencyTarget) {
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
    TestNetwork env;
    const MachineId alice = env.add("alice", one);
    const MachineId bob = env.add("bob", other);
    ASSERT_TRUE(env.converge());
    env.world.run_for(3s);
    const Instant start = env.world.now();
    env.send(alice, bob, "hello");
    const bool direct = env.network.wait(5s, [&] { return env.is_direct(alice, bob); });
    const Nanoseconds elapsed = env.world.now() - start;
    EXPECT_TRUE(direct) << nat_name(one) << " x " << nat_name(other);
    EXPECT_LE(elapsed, 2 * kRelayRtt + kDirectRtt + 100ms)
        << nat_name(one) << " x " << nat_name(other);
  }
}

TEST(FullNode, LanPathMeetsLatencyTarget) {
  TestNetwork env;
  const Site home =
      env.sites.add_site(NatKind::kSamelan, {.wan = TestNetwork::link_with_delay(kAccessDelay)});
  const MachineId alice = env.network.add_peer("alice", env.sites, home);
  const MachineId bob = env.network.add_peer("bob", env.sites, home);
  ASSERT_TRUE(env.converge());
  env.world.run_for(3s);
  const Instant start = env.world.now();
  env.send(alice, bob, "hello");
  ASSERT_TRUE(env.network.wait(5s, [&] { return env.is_direct(alice, bob); }));
  EXPECT_LE(env.world.now() - start, 2 * kRelayRtt + kDirectRtt + 100ms);
  EXPECT_EQ(env.network.path(alice, bob), PathKind::kLan);
}

// Sends a message in each direction every 50 ms.
struct MessageExchange {
  MessageExchange(TestNetwork& t, MachineId one, MachineId other) : env(t), a(one), b(other) {
    tick();
  }
  void tick() {
    if (!running) return;
    if (env.network.node(a)) env.send(a, b, std::to_string(++number));
    if (env.network.node(b)) env.send(b, a, std::to_string(++number));
    env.world.call_at(env.world.now() + 50ms, [this](World&) { tick(); });
  }
  // Stops sending and waits up to `limit` for outstanding messages.
  bool finish(Nanoseconds limit = 10s) {
    running = false;
    return env.network.wait(limit, [&] { return env.inbox.checker.counts().missing == 0; }) &&
           env.world.finish();
  }
  TestNetwork& env;
  MachineId a;
  MachineId b;
  int number = 0;
  bool running = true;
};

TEST(FullNode, BlackHoleFailsOverToRelayWithinTwoSeconds) {
  TestNetwork env;
  const MachineId alice = env.add("alice", NatKind::kPortrestricted);
  const MachineId bob = env.add("bob", NatKind::kRestricted);
  ASSERT_TRUE(env.converge());
  MessageExchange exchange(env, alice, bob);
  ASSERT_TRUE(env.network.wait(5s, [&] { return env.is_direct(alice, bob); }));
  env.world.run_for(10s);
  const std::array one{env.world.net().wan_of(env.world.machine(alice).attachments()[0])};
  const std::array other{env.world.net().wan_of(env.world.machine(bob).attachments()[0])};
  const Instant cut = env.world.now();
  env.world.net().block(cut, one, other);
  env.world.net().block(cut, other, one);
  env.world.run_for(kDirectRtt);  // drain in-flight packets
  const std::size_t before = env.inbox.items.size();
  const auto both_received = [&] {
    bool received[2] = {false, false};
    for (std::size_t i = before; i < env.inbox.items.size(); ++i) {
      received[env.inbox.items[i].to == alice ? 0 : 1] = true;
    }
    return received[0] && received[1];
  };
  ASSERT_TRUE(env.network.wait(5s, both_received));
  EXPECT_LE(env.world.now() - cut, 2s);
  EXPECT_TRUE(exchange.finish()) << env.world.failure_report("");
}

TEST(FullNode, DirectSessionsSurviveHubCrash) {
  TestNetwork env;
  const MachineId alice = env.add("alice", NatKind::kPortrestricted);
  const MachineId bob = env.add("bob", NatKind::kFirewall);
  ASSERT_TRUE(env.converge());
  MessageExchange exchange(env, alice, bob);
  ASSERT_TRUE(env.network.wait(5s, [&] { return env.is_direct(alice, bob); }));
  env.world.crash(env.hub);
  const std::size_t before = env.inbox.items.size();
  env.world.run_for(5min);  // spans a rekey
  EXPECT_GE(env.inbox.items.size() - before, 2u * 20u * 299u);
  EXPECT_TRUE(exchange.finish()) << env.world.failure_report("");
}

TEST(FullNode, RelayedMessagesSurviveHubRestart) {
  TestNetwork env;
  const MachineId alice = env.add("alice", NatKind::kSymmetric);
  const MachineId bob = env.add("bob", NatKind::kSymmetric);
  ASSERT_TRUE(env.converge());
  MessageExchange exchange(env, alice, bob);
  env.world.run_for(10s);
  EXPECT_FALSE(env.is_direct(alice, bob));
  for (const Nanoseconds downtime : {Nanoseconds(500ms), Nanoseconds(5s), Nanoseconds(20s)}) {
    env.world.crash(env.hub);
    env.world.run_for(downtime);
    env.world.start(env.hub);
    env.world.run_for(10s);
  }
  EXPECT_TRUE(exchange.finish()) << env.world.failure_report("");
}

TEST(FullNode, RelayFailsOverToSecondHub) {
  TestNetwork env;
  const MachineId second = env.network.add_hub(
      "hub2", env.sites,
      env.sites.add_site(NatKind::kOpen, {.wan = TestNetwork::link_with_delay(kAccessDelay)}));
  ASSERT_TRUE(env.network.wait(5s, [&] { return env.network.node(second) != nullptr; }));
  const MachineId alice = env.add("alice", NatKind::kSymmetric);
  const MachineId bob = env.add("bob", NatKind::kSymmetric);
  ASSERT_TRUE(env.converge());
  MessageExchange exchange(env, alice, bob);
  env.world.run_for(10s);
  env.world.crash(env.hub);
  const Instant killed = env.world.now();
  env.world.run_for(kRelayRtt);
  const std::size_t before = env.inbox.items.size();
  ASSERT_TRUE(env.network.wait(20s, [&] { return env.inbox.items.size() > before + 2; }));
  EXPECT_LE(env.world.now() - killed, 7s);
  EXPECT_TRUE(exchange.finish()) << env.world.failure_report("");
}

TEST(FullNode, TwentyPeersReconnectWithinThreeSecondsOfHubRestart) {
  TestNetwork env;
  std::vector<MachineId> peers;
  for (int i = 0; i < 20; ++i) {
    const NatKind kind = i % 2 == 0 ? NatKind::kPortrestricted : NatKind::kSymmetric;
    peers.push_back(env.add("peer" + std::to_string(i), kind));
  }
  ASSERT_TRUE(env.converge());
  for (const Nanoseconds downtime : {Nanoseconds(1s), Nanoseconds(10s), Nanoseconds(60s)}) {
    env.world.crash(env.hub);
    env.world.run_for(downtime);
    env.world.start(env.hub);
    EXPECT_TRUE(env.network.wait(3s, [&] { return env.network.all_peers_online(); }))
        << "down for " << downtime.count() / 1'000'000 << " ms";
    env.world.run_for(5s);
  }
}

// Regression (chaos seed 18): a restarted hub contacted peers at their original endpoints. Peers
// that had roamed kept using stale keys for 6 s.
TEST(FullNode, RoamedPeerReconnectsQuicklyAfterHubRestart) {
  TestNetwork env;
  const MachineId alice = env.add("alice", NatKind::kPortrestricted);
  ASSERT_TRUE(env.converge());
  const auto change_address = [&] {
    Topology& net = env.world.net();
    const AttachmentId wan = net.wan_of(env.world.machine(alice).attachments().front());
    net.set_outside(*net.attachment(wan).box, env.sites.next_public());
  };
  const auto is_registered = [&] {
    return env.network.node(env.hub)->registrar()->registered_count() == 1;
  };
  for (const bool before : {true, false}) {
    if (before) change_address();
    env.world.run_for(15s);
    env.world.crash(env.hub);
    if (!before) change_address();
    env.world.run_for(1s);
    env.world.start(env.hub);
    const Nanoseconds limit = before ? Nanoseconds(1s) : Nanoseconds(3s);
    EXPECT_TRUE(env.network.wait(limit, is_registered))
        << "moved " << (before ? "before" : "meanwhile");
    env.world.run_for(10s);
  }
}

// Regression (chaos seed 8): after a 4.5 s outage the hub had expired the peer, which still
// considered itself registered.
TEST(FullNode, ExpiredPeerReregistersWithinOneSecond) {
  TestNetwork env;
  const MachineId alice = env.add("alice", NatKind::kPortrestricted);
  ASSERT_TRUE(env.converge());
  env.world.run_for(5s);
  const auto count = [&] { return env.network.node(env.hub)->registrar()->registered_count(); };
  Topology& net = env.world.net();
  Attachment& access_link =
      net.attachment(net.wan_of(env.world.machine(alice).attachments().front()));
  const Impairment cut{.until = env.world.now() + 5s, .down = true};
  access_link.up.impair(env.world.now(), cut);
  access_link.down.impair(env.world.now(), cut);
  env.world.run_for(5s);
  ASSERT_EQ(count(), 0U);
  EXPECT_TRUE(env.network.wait(1s, [&] { return count() == 1; }));
}

// Regression (chaos seed 115): if the hub crashed between a peer's handshake and its registration,
// the peer sent REGISTER with stale keys for 15 s.
TEST(FullNode, RecoversFromHubCrashDuringRegistration) {
  for (const auto crash_delay : {50ms, 100ms, 150ms, 200ms, 250ms}) {
    TestNetwork env;
    const MachineId alice = env.add("alice", NatKind::kPortrestricted);
    ASSERT_TRUE(env.converge());
    env.world.crash(alice);
    env.world.run_for(12s);
    env.world.start(alice);
    env.world.run_for(crash_delay);
    env.world.crash(env.hub);
    env.world.run_for(7s);
    env.world.start(env.hub);
    const auto is_registered = [&] {
      return env.network.node(env.hub)->registrar()->registered_count() == 1;
    };
    EXPECT_TRUE(env.network.wait(4s, is_registered)) << crash_delay.count() << " ms";
  }
}

TEST(FullNode, PeerRestartDoesNotDuplicateMessages) {
  TestNetwork env;
  const MachineId alice = env.add("alice", NatKind::kPortrestricted);
  const MachineId bob = env.add("bob", NatKind::kSymmetric);
  env.inbox.checker.set_guarantee("chat", DeliveryChecker::Guarantee::kPerIncarnation);
  ASSERT_TRUE(env.converge());
  MessageExchange exchange(env, alice, bob);
  for (int i = 0; i < 5; ++i) {
    env.world.run_for(3s);
    env.world.crash(bob);
    env.world.run_for(700ms);
    env.world.start(bob);
  }
  env.world.run_for(10s);
  EXPECT_TRUE(exchange.finish()) << env.world.failure_report("");
  const std::size_t before = env.inbox.items.size();
  env.send(alice, bob, "still there?");
  EXPECT_TRUE(env.network.wait(1s, [&] { return env.inbox.items.size() > before; }));
}

// Regression (chaos seed 5, light traffic): senders used the previous incarnation's keys until
// WireGuard's 15 s timeout, although the hub had announced the restart.
TEST(FullNode, IdlePeerIsReachableSoonAfterRestart) {
  TestNetwork env;
  const MachineId alice = env.add("alice", NatKind::kPortrestricted);
  const MachineId bob = env.add("bob", NatKind::kRestricted);
  env.inbox.checker.set_guarantee("chat", DeliveryChecker::Guarantee::kPerIncarnation);
  ASSERT_TRUE(env.converge());
  ASSERT_TRUE(env.first_message_latency(alice, bob));
  env.world.run_for(5s);
  env.world.crash(bob);
  env.world.run_for(1s);
  env.world.start(bob);
  env.world.run_for(1s);  // registered again
  const auto elapsed = env.first_message_latency(alice, bob);
  ASSERT_TRUE(elapsed);
  EXPECT_LE(*elapsed, 1s);
}

// Regression (chaos seed 3): messages sent between a new handshake and the peer's HELLO were lost.
TEST(FullNode, MessagesSurviveSessionReestablishment) {
  TestNetwork env;
  const MachineId alice = env.add("alice", NatKind::kPortrestricted);
  ASSERT_TRUE(env.converge());
  MessageExchange exchange(env, alice, env.hub);
  Attachment& site =
      env.world.net().attachment(env.world.net().wan_of(env.world.machine(alice).attachments()[0]));
  env.world.run_for(3s);
  site.up.impair(env.world.now(), {.until = env.world.now() + 10s, .down = true});
  site.down.impair(env.world.now(), {.until = env.world.now() + 10s, .down = true});
  env.world.run_for(15s);
  EXPECT_TRUE(exchange.finish()) << env.world.failure_report("");
}

// Regression (chaos seed 5): a hub that had expired a suspended peer reached it via a second hub.
// The peer then routed its relay traffic for the first hub that way too, and it was lost.
TEST(FullNode, RelayedPacketsDoNotChangeHubEndpoint) {
  TestNetwork env;
  const MachineId second = env.network.add_hub(
      "hub2", env.sites,
      env.sites.add_site(NatKind::kOpen, {.wan = TestNetwork::link_with_delay(kAccessDelay)}));
  ASSERT_TRUE(env.network.wait(5s, [&] { return env.network.node(second) != nullptr; }));
  const MachineId alice = env.add("alice", NatKind::kSymmetric);
  ASSERT_TRUE(env.converge());
  for (int i = 0; i < 10; ++i) {
    env.send(second, alice, std::to_string(i));
    env.world.run_for(300ms);
    if (i == 3) env.world.suspend(alice);
  }
  env.world.run_for(7s);
  env.world.resume(alice);
  env.world.run_for(10s);
  const Endpoint own{env.world.machine(second).addresses().front(), kHubPort};
  for (const node::HubStatus& hub :
       env.network.node(alice)->status().snapshot(env.world.now()).hubs) {
    if (hub.name != "hub2") continue;
    EXPECT_EQ(hub.endpoint, own.text());
  }
  EXPECT_TRUE(env.world.finish()) << env.world.failure_report("");
}

// Regression (chaos seed 0x29): a peer dropped a lost hub's endpoint table but still reported
// having it, so the hub never resent it.
TEST(FullNode, RestoresEndpointTableAfterHubOutage) {
  TestNetwork env;
  const MachineId alice = env.add("alice", NatKind::kSymmetric);
  const MachineId bob = env.add("bob", NatKind::kSymmetric);
  ASSERT_TRUE(env.converge());
  env.world.run_for(10s);  // let bob's entry stabilize
  Attachment& site =
      env.world.net().attachment(env.world.net().wan_of(env.world.machine(alice).attachments()[0]));
  site.up.impair(env.world.now(), {.until = env.world.now() + 12s, .down = true});
  site.down.impair(env.world.now(), {.until = env.world.now() + 12s, .down = true});
  env.world.run_for(20s);
  const auto elapsed = env.first_message_latency(alice, bob);
  ASSERT_TRUE(elapsed);
  EXPECT_LE(*elapsed, kRelayRtt * 5 / 2);
}

// Regression (chaos seed 0x13): a restarted hub spent its probe budget on dialing a hub that was
// down, and then dropped its responses to that hub's handshakes for the rest of the minute.
TEST(FullNode, HubAnswersHandshakesAfterSpendingItsProbeBudget) {
  for (const auto outage : {10s, 21s, 40s, 85s}) {
    TestNetwork env;
    const MachineId second = env.network.add_hub(
        "hub2", env.sites,
        env.sites.add_site(NatKind::kOpen, {.wan = TestNetwork::link_with_delay(kAccessDelay)}));
    ASSERT_TRUE(env.network.wait(5s, [&] { return env.network.node(second) != nullptr; }));
    ASSERT_TRUE(env.converge());
    env.world.run_for(10s);
    env.world.crash(second);
    env.world.crash(env.hub);
    env.world.start(env.hub);
    env.world.run_for(outage);
    env.world.start(second);
    const auto is_connected = [&] {
      return env.network.sees_online(env.hub, second) && env.network.sees_online(second, env.hub);
    };
    EXPECT_TRUE(env.network.wait(2s, is_connected)) << "down for " << outage.count() << " s";
  }
}

// Builds an IPv4 packet between two overlay addresses.
ByteVector packet_between(TestNetwork& env, MachineId from, MachineId to) {
  ByteVector out(28);
  out[0] = std::byte{0x45};
  out[3] = std::byte{28};
  out[9] = std::byte{253};  // RFC 3692: for experiments
  std::ranges::copy(env.network.overlay(from)->wire(), out.begin() + 12);
  std::ranges::copy(env.network.overlay(to)->wire(), out.begin() + 16);
  return out;
}

TEST(FullNode, DeliversIpPacketsWithAndWithoutDataplane) {
  for (const double dataplane_ratio : {0.0, 1.0}) {
    TestNetwork env(dataplane_ratio);
    const MachineId alice = env.add("alice", NatKind::kPortrestricted);
    const MachineId bob = env.add("bob", NatKind::kSymmetric);
    ASSERT_TRUE(env.converge());
    for (int i = 0; i < 10; ++i) {
      env.network.send_packet(alice, packet_between(env, alice, bob));
      env.network.send_packet(bob, packet_between(env, bob, alice));
      env.world.run_for(1s);
    }
    EXPECT_EQ(env.inbox.packets[alice], 10) << dataplane_ratio;
    EXPECT_EQ(env.inbox.packets[bob], 10) << dataplane_ratio;
  }
}

// The data plane and control plane share keys. Two rekeys must cause neither loss nor nonce reuse.
TEST(FullNode, DataplaneRekeysWithoutLoss) {
  TestNetwork env;
  const MachineId alice = env.add("alice", NatKind::kSymmetric);
  const MachineId bob = env.add("bob", NatKind::kSymmetric);
  ASSERT_TRUE(env.converge());
  MessageExchange exchange(env, alice, bob);
  env.world.run_for(5s);
  ASSERT_FALSE(env.is_direct(alice, bob));
  constexpr int kPackets = 300 * 50;
  for (int i = 0; i < kPackets; ++i) {
    env.network.send_packet(alice, packet_between(env, alice, bob));
    env.network.send_packet(bob, packet_between(env, bob, alice));
    env.world.run_for(20ms);
  }
  EXPECT_TRUE(exchange.finish()) << env.world.failure_report("");
  EXPECT_EQ(env.inbox.packets[alice], kPackets);
  EXPECT_EQ(env.inbox.packets[bob], kPackets);
  EXPECT_GT(env.inbox.nonce_checker.checked(), 2u * kPackets);
}

// Regression (chaos seed 4): an MTU probe that was due without a session caused a timer busy loop,
// which World asserts against.
TEST(FullNode, MtuProbeToDeadHubDoesNotSpin) {
  TestNetwork env;
  const MachineId alice = env.add("alice", NatKind::kPortrestricted, 100ms);
  ASSERT_TRUE(env.converge());
  const ByteVector packet = packet_between(env, alice, env.hub);
  // An MTU search starts every 10 s while traffic flows.
  const auto send_for = [&](Nanoseconds time) {
    for (const Instant end = env.world.now() + time; env.world.now() < end;) {
      env.network.send_packet(alice, packet);
      env.world.run_for(100ms);
    }
  };
  for (int i = 0; i < 30; ++i) {
    send_for(2s);
    env.world.crash(env.hub);
    send_for(8s + i * 150ms);
    env.world.start(env.hub);
    send_for(3s);
  }
  EXPECT_GT(env.inbox.packets[env.hub], 0);
}

// The data plane generates the ICMP error itself (RFC 792).
TEST(FullNode, UnknownDestinationReturnsIcmpError) {
  TestNetwork env;
  const MachineId alice = env.add("alice", NatKind::kFullcone);
  ASSERT_TRUE(env.converge());
  env.world.run_for(1s);  // for the end of the hub's list
  ByteVector packet = packet_between(env, alice, alice);
  std::ranges::copy(Address::v4(10, 66, 99, 99).wire(), packet.begin() + 16);
  env.network.send_packet(alice, packet);
  EXPECT_EQ(env.inbox.packets[alice], 1);
}

}  // namespace
}  // namespace ginnel::sim
