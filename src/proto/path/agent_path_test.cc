// Tests for path establishment, failover, roaming and abuse limits.
#include <gtest/gtest.h>

#include "proto/path/testing/nat_world.h"

namespace ginnel::path {
namespace {

using namespace testing;

// Two port-restricted sites with an established direct path.
struct ConnectedWorld : World {
  ConnectedWorld() {
    a.add_nat({});
    b.add_nat({});
    start();
    run_for(350ms);
    EXPECT_TRUE(a.is_direct() && b.is_direct());
  }
  Nanoseconds time_until(const std::function<bool()>& done, Site& sender,
                         Nanoseconds timeout = 10s) {
    const Instant from = now;
    while (!done() && now - from < timeout) send_traffic(sender, 50ms, 50ms);
    return now - from;
  }
};

ByteVector encode_frame(const auto& body) {
  ByteVector out(1500);
  out.resize(wire::write_frame(body, out));
  return out;
}
ByteVector encode_body(const auto& body) {
  ByteVector out(1500);
  out.resize(wire::write(body, out));
  return out;
}
// Returns the response to `frame` if it is a probe.
std::optional<ProbeResponse> response_to(ConstBytes frame) {
  const auto probe = wire::parse<Probe>(frame.subspan(3));
  if (frame[0] != std::byte{0x21} || !probe) return std::nullopt;
  return ProbeResponse{.transaction = probe->transaction, .sequence = probe->sequence};
}

TEST(PathAgent, StartsOnRelay) {
  World world;
  world.a.add_nat({});
  world.b.add_nat({});
  world.start();
  EXPECT_EQ(world.a.agent->kind(), PathKind::kRelayUdp);
  EXPECT_EQ(world.a.agent->reason(), Reason::kProbing);
}

TEST(PathAgent, ReportsPunchedPathKindAndRtt) {
  ConnectedWorld world;
  EXPECT_EQ(world.a.agent->kind(), PathKind::kPunched);
  EXPECT_EQ(world.a.agent->reason(), Reason::kOk);
  EXPECT_EQ(world.a.agent->active_path()->monitor.rtt(), 50ms);
}

TEST(PathAgent, OneSidedDemandConnectsBoth) {
  World world;
  world.a.add_nat({});
  world.b.add_nat({});
  world.start(false);
  world.run_for(350ms);
  EXPECT_TRUE(world.a.is_direct());
  EXPECT_TRUE(world.b.is_direct());
}

TEST(PathAgent, LearnsCandidatesFromReply) {
  World world;
  world.a.add_nat({.conntrack_conflict = true});
  world.b.add_nat({.conntrack_conflict = true});
  world.a.knows_peer = world.b.knows_peer = false;
  world.start(false);
  world.run_for(350ms);
  EXPECT_TRUE(world.a.is_direct());
  EXPECT_TRUE(world.b.is_direct());
}

// Regression test: low-TTL priming opens only the inner NAT, so the peer must not wait for our
// probe.
TEST(PathAgent, PunchesDoubleNatWithoutKnownCandidates) {
  World world;
  world.a.add_nat({});
  world.b.add_nat({});
  world.b.add_nat({});
  world.a.knows_peer = world.b.knows_peer = false;
  world.start(false);
  world.run_for(450ms);
  EXPECT_TRUE(world.a.is_direct());
  EXPECT_TRUE(world.b.is_direct());
}

TEST(PathAgent, RetransmitsCallMeMaybe) {
  World world;
  world.a.add_nat({});
  world.b.add_nat({});
  int drops_left = 1;
  world.should_drop = [&](const Site&, ConstBytes frame) {
    return frame[0] == std::byte{0x20} && drops_left-- > 0;
  };
  world.start(false);
  world.run_for(350ms);
  EXPECT_FALSE(world.a.is_direct());
  world.run_for(350ms);
  EXPECT_TRUE(world.a.is_direct());
}

TEST(PathAgent, ToleratesHeavyLoss) {
  int direct = 0;
  for (std::uint64_t seed = 0; seed < 500; ++seed) {
    World world;
    world.a.add_nat({});
    world.b.add_nat({});
    Rng rng = Rng::from_seed(seed);
    world.should_drop = [&](const Site&, ConstBytes) { return rng.chance(0.33); };
    world.start();
    world.run_for(2s);
    direct += world.a.first_direct && world.b.first_direct ? 1 : 0;
  }
  EXPECT_GE(direct, 450);
}

// The 99th percentile of the connection time must be at most 600 ms.
TEST(PathAgent, ConnectsWithin600msAtFivePercentLoss) {
  int late = 0;
  for (std::uint64_t seed = 0; seed < 300; ++seed) {
    World world;
    world.a.add_nat({});
    world.b.add_nat({});
    Rng rng = Rng::from_seed(seed);
    world.should_drop = [&](const Site&, ConstBytes) { return rng.chance(0.05); };
    world.start(false);
    world.run_for(600ms);
    late += world.a.first_direct && world.b.first_direct ? 0 : 1;
  }
  EXPECT_LE(late, 3);
}

TEST(PathAgent, ToleratesDuplication) {
  World world;
  world.a.add_nat({});
  world.b.add_nat({});
  world.duplicate = true;
  world.start();
  world.run_for(350ms);
  EXPECT_TRUE(world.a.is_direct() && world.b.is_direct());
  EXPECT_LE(world.a.calls, 4u);
}

TEST(PathAgent, ReplayedCallAndProbeAreDropped) {
  ConnectedWorld world;
  const CallMeMaybe call{.transaction = 77, .primed = true};
  EXPECT_TRUE(world.a.agent->handle_call_me_maybe(world.now, encode_body(call)));
  EXPECT_EQ(world.a.agent->handle_call_me_maybe(world.now, encode_body(call)).error(),
            Drop::kReplayed);
  const Probe probe{.transaction = 78, .sequence = 1, .padding = 19};
  const Endpoint from = world.a.agent->selected()->endpoint;
  EXPECT_TRUE(world.a.agent->handle_probe(world.now, kSocket, from, encode_body(probe), 80));
  EXPECT_EQ(world.a.agent->handle_probe(world.now, kSocket, from, encode_body(probe), 80).error(),
            Drop::kReplayed);
}

TEST(PathAgent, IgnoresUnsolicitedResponses) {
  World world;
  world.a.add_nat({});
  world.b.add_nat({});
  world.start(false);
  const Endpoint candidate = world.candidates_of(world.b).back().endpoint;
  const ProbeResponse forged{.transaction = 1, .sequence = 1, .observed = world.a.host};
  EXPECT_EQ(world.a.agent->handle_probe_response(world.now, kSocket, candidate, encode_body(forged))
                .error(),
            Drop::kUnknownTransaction);
  const Endpoint unprobed = *Endpoint::parse("198.51.100.99:9");
  EXPECT_EQ(world.a.agent->handle_probe_response(world.now, kSocket, unprobed, encode_body(forged))
                .error(),
            Drop::kWrongAddress);
  EXPECT_FALSE(world.a.is_direct());
}

TEST(PathAgent, FailsOverWithin2sAndRecoversWithin5s) {
  ConnectedWorld world;
  world.send_traffic(world.a, 50ms, 5s);
  world.blocked = true;
  EXPECT_LE(world.time_until([&] { return !world.a.is_direct() && !world.b.is_direct(); }, world.a),
            2s);
  EXPECT_EQ(world.a.agent->reason(), Reason::kPathDied);
  world.send_traffic(world.a, 50ms, 40s);
  world.a.probes = world.b.probes = 0;
  world.send_traffic(world.a, 500ms, 60s);
  EXPECT_LE(world.a.probes, 50u);
  EXPECT_LE(world.b.probes, 50u);
  world.blocked = false;
  EXPECT_LE(world.time_until([&] { return world.a.is_direct() && world.b.is_direct(); }, world.a),
            5s);
}

TEST(PathAgent, DetectsDeadPathWhileIdle) {
  ConnectedWorld world;
  world.run_for(20s);
  EXPECT_TRUE(world.a.is_direct());
  world.blocked = true;
  world.run_for(20s);
  EXPECT_FALSE(world.a.is_direct());
}

// The peer still receives our packets, so only a nomination reveals the failure to it.
TEST(PathAgent, BothSidesFailOverOnOneWayLoss) {
  ConnectedWorld world;
  world.should_drop = [&](const Site& from, ConstBytes frame) {
    return &from == &world.b && frame[0] != std::byte{0x20} && world.b.is_direct();
  };
  EXPECT_LE(world.time_until([&] { return !world.a.is_direct() && !world.b.is_direct(); }, world.a),
            2s);
}

TEST(PathAgent, RepunchesAfterNatReset) {
  ConnectedWorld world;
  world.a.nats[0]->reset();
  world.b.nats[0]->reset();
  (void)world.time_until([&] { return !world.a.is_direct(); }, world.a);
  EXPECT_LE(world.time_until([&] { return world.a.is_direct() && world.b.is_direct(); }, world.a),
            5s);
}

TEST(PathAgent, KeepaliveOverheadIsLow) {
  ConnectedWorld world;
  world.run_for(10s);
  world.a.probes = world.b.probes = 0;
  world.run_for(120s);
  EXPECT_TRUE(world.a.is_direct() && world.b.is_direct());
  EXPECT_GE(world.a.probes + world.b.probes, 8u);
  EXPECT_LE(world.a.probes + world.b.probes, 40u);  // includes responses
}

TEST(PathAgent, StopsProbingAfterIdleTimeout) {
  ConnectedWorld world;
  world.run_for(700s);
  EXPECT_FALSE(world.a.is_direct() || world.b.is_direct());
  EXPECT_EQ(world.a.agent->reason(), Reason::kIdle);
  world.a.probes = world.b.probes = 0;
  world.run_for(3600s);
  EXPECT_EQ(world.a.probes + world.b.probes, 0u);
  EXPECT_LE(world.time_until([&] { return world.a.is_direct(); }, world.a), 400ms);
}

// At most one switch per 10 s under +-20 % noise.
TEST(PathAgent, DoesNotFlapBetweenEqualPaths) {
  World world;
  const auto address = [](std::uint8_t last) { return Address::v4(203, 0, 113, last); };
  world.a.host = {address(50), 4000};
  world.b.host = {address(60), 5000};
  world.a.subnet = Prefix::host(address(50));
  world.b.subnet = Prefix::host(address(60));
  Rng rng = Rng::from_seed(5);
  world.jitter = [&] { return rng.between(0ms, 10ms); };
  world.start();
  // Simulate a second working address for b.
  world.run_for(1s);
  ASSERT_TRUE(world.a.is_direct());
  const Endpoint second{address(61), 5000};
  PathAgent& a = *world.a.agent;
  a.handle_authenticated(world.now, kSocket, second);
  for (int round = 0; round < 600; ++round) {
    world.send_traffic(world.a, 500ms, 500ms);
    ByteVector slot(2000);
    a.handle_timeout(world.now);
    while (const auto t = a.poll_transmit(world.now, slot)) {
      const auto response = response_to(ConstBytes(slot).first(t->size));
      if (!response || t->path != kSocket) continue;
      const Instant later = world.now + rng.between(40ms, 60ms);
      (void)a.handle_probe_response(later, kSocket, t->to, encode_body(*response));
      world.now = later;
    }
  }
  EXPECT_TRUE(world.a.is_direct());
  EXPECT_LE(world.a.direct_selections, 31u);
}

TEST(PathAgent, PrefersLan) {
  World world;
  world.b.subnet = world.a.subnet;
  world.b.host = {Address::v4(192, 168, 1, 3), 5000};
  world.a.add_nat({});
  world.b.nats = world.a.nats;  // same NAT, without hairpinning
  world.start();
  world.run_for(350ms);
  EXPECT_EQ(world.a.agent->kind(), PathKind::kLan);
  EXPECT_EQ(world.a.agent->selected()->endpoint, world.b.host);
}

// Both LANs are 192.168.1.0/24, so the peer's private address looks local.
TEST(PathAgent, IgnoresOverlappingPrivateAddress) {
  World world;
  world.b.subnet = world.a.subnet;
  world.b.host = {Address::v4(192, 168, 1, 3), 5000};
  world.a.add_nat({});
  world.b.add_nat({});
  world.start();
  world.run_for(3s);
  ASSERT_TRUE(world.a.is_direct());
  EXPECT_EQ(world.a.agent->kind(), PathKind::kPunched);
  EXPECT_GT(world.a.probes_to[world.b.host], 0u);
  EXPECT_LE(world.a.probes_to[world.b.host], 5u);
}

TEST(PathAgent, ReportsPublicAddressAsDirect) {
  World world;
  world.a.add_nat({});
  world.b.host = {Address::v4(203, 0, 113, 60), 5000};
  world.b.subnet = Prefix::host(world.b.host.address);
  world.start();
  world.run_for(350ms);
  EXPECT_EQ(world.a.agent->kind(), PathKind::kDirect);
}

// An attacker captures a valid packet and delivers it first from another address.
TEST(PathAgent, NewSourceAddressDoesNotChangePath) {
  ConnectedWorld world;
  const auto before = world.a.agent->selected();
  const Endpoint attacker = *Endpoint::parse("198.51.100.66:6666");
  world.a.agent->handle_authenticated(world.now, kSocket, attacker);
  EXPECT_EQ(world.a.agent->selected(), before);
  world.run_for(5s);
  EXPECT_EQ(world.a.agent->selected(), before);
  EXPECT_GT(world.a.probes_to[attacker], 0u);  // probed, but never validated
  EXPECT_LE(world.a.probes_to[attacker], 10u);
}

TEST(PathAgent, UsesUnvalidatedSourceAsLastResort) {
  ProbeBudget budget({});
  PathAgent agent({}, {}, budget, Rng::from_seed(1));
  const Endpoint from = *Endpoint::parse("198.51.100.66:6666");
  agent.handle_authenticated({}, kSocket, from);
  ASSERT_TRUE(agent.selected());
  EXPECT_EQ(agent.selected()->endpoint, from);
  agent.set_relays({}, {{.path = kRelay, .endpoint = kHub}});
  EXPECT_EQ(agent.kind(), PathKind::kRelayUdp);  // a relay beats an unvalidated path
}

// Models a hub whose peer roams before any probe has succeeded.
TEST(PathAgent, FollowsSourceWithoutValidatedPath) {
  ProbeBudget budget({});
  PathAgent agent({}, {}, budget, Rng::from_seed(1));
  const Endpoint before = *Endpoint::parse("198.51.100.66:6666");
  const Endpoint after = *Endpoint::parse("198.51.100.67:7777");
  agent.handle_authenticated({}, kSocket, before);
  agent.handle_authenticated(Instant{} + 100ms, kSocket, after);
  ASSERT_TRUE(agent.selected());
  EXPECT_EQ(agent.selected()->endpoint, after);
}

TEST(PathAgent, ReconnectsWithin1sAfterRoaming) {
  ConnectedWorld world;
  world.a.nats.clear();
  world.a.add_nat({});
  world.a.nats[0] = std::make_shared<Nat>(Address::v4(198, 51, 100, 99), NatOptions{});
  world.a.agent->network_changed(world.now);
  world.a.agent->set_local_candidates(world.now, world.candidates_of(world.a), {});
  const auto moved = [&] {
    return world.a.is_direct() && world.b.is_direct() &&
           world.b.agent->selected()->endpoint.address == Address::v4(198, 51, 100, 99);
  };
  EXPECT_LE(world.time_until(moved, world.a), 1s);
}

// After the peer roams, its old addresses have lower RTTs but are dead.
TEST(PathAgent, FailsOverToActivePath) {
  ProbeBudget budget({});
  PathAgent agent({}, {}, budget, Rng::from_seed(1));
  Instant now;
  const Endpoint near = *Endpoint::parse("198.51.100.61:1111");
  const Endpoint backup = *Endpoint::parse("198.51.100.62:2222");
  const Endpoint far = *Endpoint::parse("198.51.100.63:3333");
  const std::map<Endpoint, Nanoseconds> rtts{{near, 1ms}, {backup, 5ms}, {far, 80ms}};
  ByteVector slot(2000);
  const auto run = [&](Nanoseconds time, const std::vector<Endpoint>& active) {
    for (const Instant end = now + time; now < end; now = now + 1ms) {
      agent.request_direct(now);
      if (agent.selected()) agent.handle_sent(now, kSocket, agent.selected()->endpoint);
      if (now.ns % 100'000'000 == 0) {
        for (const Endpoint& from : active) agent.handle_authenticated(now, kSocket, from);
      }
      agent.handle_timeout(now);
      while (const auto sent = agent.poll_transmit(now, slot)) {
        const auto response = response_to(ConstBytes(slot).first(sent->size));
        if (!response || std::ranges::find(active, sent->to) == active.end()) continue;
        (void)agent.handle_probe_response(now + rtts.at(sent->to), kSocket, sent->to,
                                          encode_body(*response));
      }
    }
  };
  run(3s, {near});
  run(3s, {near, backup, far});
  ASSERT_EQ(agent.selected()->endpoint, near);
  std::set<Endpoint> used;
  for (int step = 0; step < 30; ++step) {
    run(100ms, {far});
    used.insert(agent.selected()->endpoint);
  }
  EXPECT_EQ(used, (std::set{near, far}));
}

TEST(PathAgent, HarmlessNetworkChangeKeepsPath) {
  ConnectedWorld world;
  world.a.events.clear();
  world.a.agent->network_changed(world.now);
  world.run_for(2s);
  EXPECT_TRUE(world.a.is_direct());
  const auto moved = [](const PathAgent::Event& e) {
    return std::holds_alternative<PathSelected>(e);
  };
  EXPECT_FALSE(std::ranges::any_of(world.a.events, moved));
}

// Both sites have a direct path through the internet, and can also be joined by a LAN.
class TwoNetworks : public ::testing::Test, protected ConnectedWorld {
 protected:
  TwoNetworks() { direct_one_way = 5ms; }  // responses arrive before CALL_ME_MAYBE is due
  void join_lan() {
    has_shared_lan = true;
    for (Site* site : {&a, &b}) {
      site->extra = {{CandidateKind::kHost, lan_endpoint(*site)}};
      site->agent->network_changed(now);
      site->agent->set_local_subnets({site->subnet, kSharedLan});
      site->agent->set_local_candidates(now, candidates_of(*site), site->nat_class);
    }
  }
  PathKind kind_after_traffic(Nanoseconds time) {
    send_traffic(a, 200ms, time);
    return a.agent->kind();
  }
};

TEST_F(TwoNetworks, NewLanReplacesWorkingDirectPath) {
  ASSERT_EQ(kind_after_traffic(5s), PathKind::kPunched);
  join_lan();
  EXPECT_EQ(kind_after_traffic(2s), PathKind::kLan);
}

TEST_F(TwoNetworks, LanThatAppearedWhileIdleIsFoundWhenTrafficResumes) {
  run_for(45s);
  join_lan();
  const std::size_t calls = a.calls + b.calls;
  run_for(10s);
  EXPECT_EQ(a.calls + b.calls, calls);
  EXPECT_EQ(kind_after_traffic(2s), PathKind::kLan);
}

TEST_F(TwoNetworks, LanIsRetriedAfterLongOutage) {
  join_lan();
  ASSERT_EQ(kind_after_traffic(5s), PathKind::kLan);
  has_shared_lan = false;
  const std::size_t calls = a.calls;
  ASSERT_EQ(kind_after_traffic(5min), PathKind::kPunched);
  EXPECT_LE(a.calls - calls, 12u);
  has_shared_lan = true;
  EXPECT_EQ(kind_after_traffic(35s), PathKind::kLan);
}

TEST(PathAgent, ReplacesUnresponsiveRelay) {
  ProbeBudget budget({});
  PathAgent agent({}, {}, budget, Rng::from_seed(1));
  constexpr PathId kOther{2};
  agent.set_relays({}, {{.path = kRelay, .endpoint = kHub}, {.path = kOther, .endpoint = kHub}});
  EXPECT_EQ(agent.selected()->path, kRelay);
  for (Instant now; now.ns < 2'000'000'000; now = now + 100ms) {
    agent.request_direct(now);
    agent.handle_sent(now, agent.selected()->path, kHub);
    agent.handle_authenticated(now, kOther, kHub);
    agent.handle_timeout(now);
  }
  EXPECT_EQ(agent.selected()->path, kOther);
}

TEST(PathAgent, ReportsLossOfLastPath) {
  ProbeBudget budget({});
  PathAgent agent({}, {}, budget, Rng::from_seed(1));
  agent.set_relays({}, {{.path = kRelay, .endpoint = kHub}});
  EXPECT_EQ(agent.kind(), PathKind::kRelayUdp);
  agent.set_relays({}, {});
  EXPECT_EQ(agent.kind(), PathKind::kNone);
  EXPECT_EQ(agent.reason(), Reason::kNoPath);
}

TEST(PathAgent, DiscoversPathMtu) {
  for (const std::size_t mtu : {1500u, 1420u, 1300u}) {
    World world;
    world.a.add_nat({});
    world.b.add_nat({});
    world.path_mtu = mtu;
    world.start();
    world.run_for(5s);
    EXPECT_EQ(world.a.agent->active_path()->mtu.confirmed(), mtu == 1500   ? 1500u
                                                             : mtu == 1420 ? 1400u
                                                                           : 1280u);
    EXPECT_TRUE(world.a.is_direct());
  }
}

TEST(PathAgent, PacketTooLargeLowersMtu) {
  ConnectedWorld world;
  world.run_for(2s);
  ASSERT_EQ(world.a.agent->active_path()->mtu.confirmed(), 1500u);
  world.path_mtu = 1450;
  world.a.agent->active_path()->mtu.on_packet_too_large(world.now, 1500);
  world.run_for(2s);
  EXPECT_EQ(world.a.agent->active_path()->mtu.confirmed(), 1400u);
}

TEST(PathAgent, OnlyRefusesWhenPunchingIsDisabled) {
  World world;
  world.a.add_nat({});
  world.b.add_nat({});
  world.a.config.punch = false;
  world.start();
  world.run_for(5s);
  EXPECT_LE(world.a.calls, world.b.calls);
  EXPECT_EQ(world.a.probes, 0u);
  EXPECT_EQ(world.a.agent->reason(), Reason::kPunchDisabled);
  EXPECT_EQ(world.b.agent->reason(), Reason::kPeerNoPunch);
  EXPECT_EQ(world.b.agent->attempts().front().reason, Reason::kPeerNoPunch);
}

TEST(PathAgent, LimitsProbesPerRound) {
  World world;
  world.a.add_nat({});
  world.b.add_nat({});
  for (std::uint8_t i = 0; i < 14; ++i) {
    world.b.extra.push_back({CandidateKind::kServerReflexive, {Address::v4(192, 0, 2, i), 9999}});
  }
  world.should_drop = [&](const Site& from, ConstBytes) { return &from == &world.b; };
  world.start(false);
  world.run_for(3500ms);
  EXPECT_LE(world.a.probes, PathAgent::kPunchPacketsMax);
  for (const auto& [to, count] : world.a.probes_to) EXPECT_LE(count, 5u) << to.text();
}

TEST(PathAgent, LimitsProbesPerAddressAcrossAgents) {
  ProbeBudget budget({});
  const Address victim = Address::v4(192, 0, 2, 1);
  std::size_t sent = 0;
  for (std::uint16_t i = 0; i < 10; ++i) {
    PathAgent agent({}, {}, budget, Rng::from_seed(i));
    agent.set_relays({}, {{.path = kRelay, .endpoint = kHub}});
    const auto port = static_cast<std::uint16_t>(4000 + i);
    const CallMeMaybe call{.transaction = 5,
                           .primed = true,
                           .candidates = {{CandidateKind::kServerReflexive, {victim, port}}}};
    ASSERT_TRUE(agent.handle_call_me_maybe({}, encode_body(call)));
    for (Instant now; now.ns < 3'000'000'000; now = now + 10ms) {
      agent.handle_timeout(now);
      ByteVector slot(2000);
      while (const auto t = agent.poll_transmit(now, slot)) sent += t->path == kSocket ? 1 : 0;
    }
  }
  EXPECT_LE(sent, ProbeBudget::kPerUnvalidatedAddress);
  EXPECT_GT(sent, 0u);
}

TEST(PathAgent, ResponseIsNoLargerThanProbe) {
  World world;
  world.a.add_nat({});
  world.b.add_nat({});
  std::size_t smallest_probe = 10000;
  std::size_t largest_response = 0;
  world.should_drop = [&](const Site&, ConstBytes frame) {
    if (frame[0] == std::byte{0x21}) smallest_probe = std::min(smallest_probe, frame.size());
    if (frame[0] == std::byte{0x22}) largest_response = std::max(largest_response, frame.size());
    return false;
  };
  world.start();
  world.run_for(2s);
  EXPECT_GT(largest_response, 0u);
  EXPECT_LE(largest_response, smallest_probe);
}

TEST(PathAgent, AttemptsReportResultsAndReasons) {
  World world;
  world.a.add_nat({.mapping = Mapping::kApdm});
  world.b.add_nat({.mapping = Mapping::kApdm});
  world.start();
  world.run_for(5s);
  const auto attempts = world.a.agent->attempts();
  ASSERT_EQ(attempts.size(), 3u);  // host, reflexive, relay
  EXPECT_EQ(attempts.back().kind, PathKind::kRelayUdp);
  EXPECT_EQ(attempts.back().result, AttemptResult::kSelected);
  for (std::size_t i = 0; i < 2; ++i) {
    EXPECT_EQ(attempts[i].reason, Reason::kSymmetricBoth);
    EXPECT_NE(attempts[i].local.port, 0);
    EXPECT_FALSE(reason_hint(attempts[i].reason).empty() &&
                 reason_remedy(attempts[i].reason) == Remedy{});
  }
}

TEST(PathAgent, IgnoresMalformedFrames) {
  ConnectedWorld world;
  const auto before = world.a.agent->selected();
  const ByteVector garbage(40, std::byte{0xff});
  EXPECT_FALSE(world.a.agent->handle_call_me_maybe(world.now, garbage));
  EXPECT_FALSE(world.a.agent->handle_probe(world.now, kSocket, before->endpoint, garbage, 40));
  EXPECT_FALSE(world.a.agent->handle_probe_response(world.now, kSocket, before->endpoint, garbage));
  EXPECT_EQ(world.a.agent->selected(), before);
}

TEST(PathAgent, BoundsPairCount) {
  ConnectedWorld world;
  const auto before = world.a.agent->selected();
  for (std::uint16_t i = 1; i < 1000; ++i) {
    const Probe probe{.transaction = i, .sequence = 1, .padding = 19};
    const Endpoint from{
        Address::v4(198, 18, static_cast<std::uint8_t>(i >> 8), static_cast<std::uint8_t>(i)),
        4000};
    world.deliver(world.a, kSocket, from, encode_frame(probe), 80);
  }
  EXPECT_LE(world.a.agent->attempts().size(), PathAgent::kPairsMax + 1);
  EXPECT_EQ(world.a.agent->selected(), before);
}

}  // namespace
}  // namespace ginnel::path
