// Path selection and peer relays with complete nodes: alice, bob, and a relay between them.
#include <gtest/gtest.h>

#include <cstdlib>
#include <set>

#include "base/testing/sweep.h"
#include "dataplane/testing/packets.h"
#include "node/admin/administration.h"
#include "node/reporting/status_view.h"
#include "sim/links/tcp_flow.h"
#include "sim/nodes/network.h"
#include "sim/world/flow_policer.h"

namespace ginnel::sim::links {
namespace {

// The delay and loss of a LinkConfig apply in each direction.
constexpr LinkConfig kGoodRoute{.delay = 20ms};
constexpr LinkConfig kBadRoute{.delay = 120ms, .loss = 0.08};
constexpr LinkConfig kNarrowRoute{.delay = 20ms, .rate_bits = 1'000'000, .queue_bytes = 16'000};
constexpr LinkConfig kLeg{.delay = 15ms};
constexpr LinkConfig kBlocked{.loss = 1};

// `./dev soak paths` runs more seeds.
auto seeds(int count) {
  const char* const requested = std::getenv("GINNEL_TRIANGLE_SEEDS");
  return ::testing::Range(0, requested ? std::stoi(requested) : count);
}

class Triangle : public ::testing::TestWithParam<int>, Workload {
 protected:
  // The parameter is the seed. It also determines which end leads and whether there is a data
  // plane.
  void start(const LinkConfig& direct, const LinkConfig& leg = kLeg,
             NatKind nat = NatKind::kPortrestricted) {
    hub_ = network_.add_hub("hub", sites_, sites_.add_site(NatKind::kOpen));
    world_.run_for(100ms);
    alice_ = network_.add_peer("one", sites_, sites_.add_site(nat));
    bob_ = network_.add_peer("two", sites_, sites_.add_site(nat));
    if ((id(alice_) < id(bob_)) == (GetParam() % 2 == 0)) std::swap(alice_, bob_);
    connect(alice_, bob_, direct);
    connect_relay(hub_, leg);
  }
  // Adds a peer close to both ends.
  void add_vps(std::optional<std::uint64_t> rate = relay::kUnlimited) {
    network_.set_peer_relay(rate);
    vps_ = network_.add_peer("vps", sites_, sites_.add_site(NatKind::kOpen));
    connect_relay(vps_, kLeg);
  }
  void connect_relay(MachineId relay, const LinkConfig& leg) {
    connect(alice_, relay, leg);
    connect(bob_, relay, leg);
    ASSERT_TRUE(network_.wait(30s, [&] { return network_.all_peers_online(); }, 100ms));
  }
  void connect(MachineId a, MachineId b, const LinkConfig& config) {
    link(a, b).set_config(config);
    link(b, a).set_config(config);
  }
  Link& link(MachineId from, MachineId to) {
    const auto wan = [&](MachineId machine) {
      return world_.net().wan_of(world_.machine(machine).attachments().front());
    };
    return world_.net().pair_link(wan(from), wan(to));
  }
  const Id& id(MachineId machine) { return network_.host(machine).id(); }
  node::Session& session(MachineId at, MachineId peer) {
    return *network_.node(at)->sessions().find(id(peer));
  }
  void inject(MachineId from, MachineId to, const auto& body) {
    ByteVector frame(64);
    frame.resize(wire::write_frame(body, frame));
    session(from, to).frames.push_back(frame);
  }
  PathInfo path_from(MachineId from) {
    const Id& peer = id(from == alice_ ? bob_ : alice_);
    return network_.node(from)->status().peer_info(world_.now(), peer).value().path;
  }

  // --- traffic from alice to bob
  void start_tcp() {
    tcp_.emplace(
        scheduler_, TcpFlow::Config{.segment_bytes = 1100},
        [this](ConstBytes packet) { network_.send_ip(alice_, bob_, to_vector(packet)); },
        [this](ConstBytes packet) { network_.send_ip(bob_, alice_, to_vector(packet)); });
    tcp_->start();
  }
  void start_transfer(const LinkConfig& direct) {
    start(direct, {.delay = 15ms, .rate_bits = 1'000'000, .queue_bytes = 16'000});
    run(2s);
    start_tcp();
  }
  // Returns the goodput in bits per second.
  double tcp_rate(std::chrono::seconds time) {
    const std::uint64_t before = tcp_->received_bytes();
    run(time);
    return static_cast<double>(tcp_->received_bytes() - before) * 8 /
           static_cast<double>(time / 1s);
  }
  // Runs for 100 ms.
  void step() {
    if (chats_ && ++steps_ % 5 == 0) {
      EXPECT_TRUE(network_.send(alice_, bob_, "chat", bytes_of(std::to_string(sent_++))));
    }
    for (int i = 0; i < 100; ++i) {
      if (udp_per_step_ > 0 && i % (100 / udp_per_step_) == 0)
        network_.send_ip(alice_, bob_, datagram_);
      world_.run_for(1ms);
      scheduler_.run_until(scheduler_.now() + 1ms);
    }
  }
  // Returns the number of times that either end changed its relay.
  int run(Nanoseconds time) {
    int changes = 0;
    for (const Instant end = world_.now() + time; world_.now() < end;) {
      const std::string at_alice = path_from(alice_).via, at_bob = path_from(bob_).via;
      step();
      changes += (path_from(alice_).via != at_alice) + (path_from(bob_).via != at_bob);
    }
    return changes;
  }
  // Returns the seconds until both ends use `via` ("" for direct), or 100 if they never do.
  double time_to(const std::string& via, const std::string& reason = "") {
    const auto matches = [&](MachineId end) {
      const PathInfo path = path_from(end);
      return path.kind != PathKind::kNone && path.via == via &&
             (reason.empty() || path.reason == reason);
    };
    int steps = 0;
    for (; steps < 1000 && !(matches(alice_) && matches(bob_)); ++steps) step();
    return steps / 10.0;
  }
  double time_to_detour(const std::string& via) { return time_to(via, "R_RELAY_BETTER"); }
  // --gtest_output=json lists these figures.
  static double record(const std::string& name, double value) {
    RecordProperty(name, std::to_string(value));
    return value;
  }

  void on_message(MachineId, MachineId, const std::string&, ConstBytes bytes) override {
    EXPECT_EQ(as_string_view(bytes), std::to_string(received_++));
  }
  void on_packet(MachineId at, ConstBytes bytes) override {
    if (!tcp_) return;
    scheduler_.schedule(scheduler_.now(), [this, at, packet = to_vector(bytes)] {
      if (at == bob_) {
        tcp_->handle_data(packet);
      } else {
        tcp_->handle_ack(packet);
      }
    });
  }
  void on_ack_result(MachineId, const node::AckCompleted&) override {}
  void on_datagram_sent(MachineId from, ConstBytes bytes) override {
    if (!relay::is_relay(bytes)) return;
    relayed_bytes_[from] += bytes.size();
    EXPECT_FALSE(relay::is_nested(bytes)) << "more than one intermediate hop";
  }
  void TearDown() override {
    chats_ = false;
    EXPECT_TRUE(network_.wait(10s, [&] { return received_ == sent_; })) << "messages were lost";
  }

  World world_{
      {.seed = static_cast<std::uint64_t>(GetParam()), .trace_entries = 0, .hash_payloads = false}};
  SiteBuilder sites_{world_};
  Network network_{world_, *this, GetParam() % 3 == 2 ? 0.0 : 1.0};
  MachineId hub_, alice_, bob_, vps_;
  Scheduler scheduler_;
  std::optional<TcpFlow> tcp_;
  const ByteVector datagram_ = dataplane::testing::make_packet(
      {.tcp = false, .source = Address::v4(0), .destination = Address::v4(0), .payload = 1000});
  bool chats_ = true;
  int udp_per_step_ = 0;  // 80 kbit/s each
  int steps_ = 0, sent_ = 0, received_ = 0;
  std::map<MachineId, std::size_t> relayed_bytes_;  // by sender
};
INSTANTIATE_TEST_SUITE_P(Seeds, Triangle, seeds(1));

class TriangleTarget : public Triangle {};
INSTANTIATE_TEST_SUITE_P(Seeds, TriangleTarget, seeds(sweep_size(1, 3)));

TEST_P(TriangleTarget, MovesToRelayAndBack) {
  start(kBadRoute);
  EXPECT_LE(record("from_start", time_to_detour("hub")), 10);
  EXPECT_EQ(run(60s), 0);
  connect(alice_, bob_, kGoodRoute);
  EXPECT_LE(record("back", time_to("")), 60);
  EXPECT_EQ(run(30s), 0);
  connect(alice_, bob_, kBadRoute);
  EXPECT_LE(record("after_degrading", time_to_detour("hub")), 10);
}

TEST_P(Triangle, BothEndsReportComparison) {
  start({.delay = 120ms}, {.delay = 30ms});
  ASSERT_LE(time_to_detour("hub"), 10);
  for (const auto& [from, to] : {std::pair(alice_, bob_), std::pair(bob_, alice_)}) {
    const auto paths = network_.node(from)->status().path_comparison(world_.now(), id(to));
    ASSERT_EQ(paths.size(), 2u);
    EXPECT_TRUE(paths[0].via.empty() && !paths[0].is_selected);
    EXPECT_TRUE(paths[1].via == "hub" && paths[1].is_selected);
    EXPECT_LT(std::chrono::abs(paths[0].cost - 240ms), 10ms);
    EXPECT_LT(std::chrono::abs(paths[1].cost - 120ms), 10ms);
  }
}

TEST_P(Triangle, ReloadedPreferenceAppliesToBothEnds) {
  start({.delay = 40ms});
  ASSERT_LE(time_to(""), 5);
  EXPECT_EQ(run(20s), 0);
  network_.node(alice_)->change_settings({.prefer = path::Preference::kFastest});
  EXPECT_LE(time_to_detour("hub"), 10);
  network_.node(bob_)->change_settings({.prefer = path::Preference::kDirect});
  EXPECT_LE(time_to(""), 2);
  EXPECT_EQ(run(20s), 0);
}

TEST_P(Triangle, OneWayStreamMovesWhenRouteDegrades) {
  chats_ = false;
  udp_per_step_ = 4;
  start(kGoodRoute);
  run(15s);
  connect(alice_, bob_, kBadRoute);
  EXPECT_LE(time_to_detour("hub"), 10);
  EXPECT_EQ(run(30s), 0);
  connect(alice_, bob_, kGoodRoute);
  EXPECT_LE(time_to(""), 60);
}

TEST_P(Triangle, TcpConnectionSurvivesBothSwitches) {
  start_transfer(kNarrowRoute);
  EXPECT_EQ(run(15s), 0);
  connect(alice_, bob_, {.delay = 120ms, .loss = 0.08, .rate_bits = 1'000'000});
  EXPECT_LE(record("to_relay", time_to_detour("hub")), 10);
  EXPECT_EQ(run(10s), 0);
  EXPECT_GT(tcp_rate(5s), 600e3);
  connect(alice_, bob_, kNarrowRoute);
  EXPECT_LE(record("back", time_to("")), 60);
  EXPECT_GT(tcp_rate(10s), 600e3);
}

TEST_P(Triangle, TransferLeavesPathThatOnlyGainsDelay) {
  start_transfer(kNarrowRoute);
  EXPECT_EQ(run(15s), 0);
  connect(alice_, bob_, {.delay = 120ms, .rate_bits = kNarrowRoute.rate_bits});
  EXPECT_LE(record("delay_only", time_to_detour("hub")), 10);
}

TEST_P(Triangle, UnmanagedTransferLeavesDegradedPath) {
  network_.set_repair(false);
  start_transfer(kNarrowRoute);
  EXPECT_EQ(run(15s), 0);
  connect(alice_, bob_, kBadRoute);
  EXPECT_LE(record("unmanaged", time_to_detour("hub")), 10);
}

TEST_P(Triangle, ManagedTransferIntoDeepBufferCausesNoDetour) {
  start_transfer({.delay = 15ms, .rate_bits = 1'000'000, .queue_bytes = 100'000});
  EXPECT_EQ(run(30s), 0);
}

// https://github.com/slackhq/nebula/pull/900
TEST_P(Triangle, DirectPathThatKeepsFailingIsAvoidedUntilItRecovers) {
  udp_per_step_ = 1;
  start(kGoodRoute);
  run(5s);
  link(alice_, bob_).set_config({.delay = 20ms, .loss = 0.8});
  run(40s);
  EXPECT_EQ(run(90s), 0);
  EXPECT_EQ(path_from(alice_).via, "hub");
  connect(alice_, bob_, kGoodRoute);
  EXPECT_LE(record("back", time_to("")), 60);
}

TEST_P(Triangle, OwnQueueCausesNoDetour) {
  network_.set_repair(false);  // which would drain the queue
  start({.delay = 20ms, .rate_bits = 700'000, .queue_bytes = 40'000},
        {.delay = 15ms, .rate_bits = 750'000, .queue_bytes = 40'000});
  run(5s);
  udp_per_step_ = 10;
  EXPECT_EQ(run(40s), 0);
  EXPECT_GT(path_from(alice_).rtt, 300ms);
  udp_per_step_ = 0;
  EXPECT_EQ(run(5s), 0);
  start_tcp();
  EXPECT_EQ(run(40s), 0);
}

TEST_P(Triangle, RelayBlockedOneWayIsLeftOnce) {
  start({.delay = 120ms}, {.delay = 150ms});
  add_vps();
  ASSERT_LE(time_to_detour("vps"), 10);
  link(alice_, vps_).set_config(kBlocked);
  EXPECT_LE(time_to(""), 4);
  EXPECT_EQ(run(90s), 0);
}

TEST_P(Triangle, PeerRelayThatKeepsFailingIsDamped) {
  start({.delay = 120ms}, {.delay = 150ms});
  add_vps();
  ASSERT_LE(time_to_detour("vps"), 10);
  Link& from_leader = link(id(alice_) < id(bob_) ? alice_ : bob_, vps_);
  int changes = 0;
  for (int outage = 0; outage < 10; ++outage) {
    from_leader.set_config(kBlocked);
    changes += run(3s);
    from_leader.set_config(kLeg);
    changes += run(17s);
  }
  EXPECT_LE(changes, 12);  // 40 without damping
}

TEST_P(Triangle, DirectPathBlockedOneWayIsNotTakenForRecovered) {
  start(kBadRoute);
  ASSERT_LE(time_to_detour("hub"), 10);
  connect(alice_, bob_, kGoodRoute);
  link(alice_, bob_).set_config(kBlocked);
  EXPECT_EQ(run(90s), 0);
}

TEST_P(Triangle, AvoidsRelayThatCarriesLess) {
  start({.delay = 120ms, .rate_bits = 1'500'000},
        {.delay = 15ms, .rate_bits = 400'000, .queue_bytes = 8000});
  network_.node(alice_)->change_settings({.prefer = path::Preference::kDirect});
  run(2s);
  start_tcp();
  run(8s);
  network_.node(alice_)->change_settings({});
  EXPECT_EQ(run(30s), 0);
  EXPECT_TRUE(
      network_.node(bob_)->status().path_comparison(world_.now(), id(alice_)).at(1).carries_less);
}

TEST_P(Triangle, TransferThatStartsOnRateLimitedRelayFindsFasterDirectPath) {
  network_.set_relay_rate(50'000);
  start({.delay = 120ms, .rate_bits = 1'500'000});
  ASSERT_LE(time_to_detour("hub"), 10);
  start_tcp();
  EXPECT_LE(time_to(""), 15);
  EXPECT_EQ(run(30s), 0);
}

TEST_P(Triangle, TransferLeavesRateLimitedHubForIdlePeerRelay) {
  network_.set_relay_rate(50'000);
  start(kBlocked, {.delay = 5ms}, NatKind::kSymmetric);
  add_vps(200'000);
  run(15s);
  ASSERT_EQ(path_from(alice_).via, "hub");
  start_tcp();
  EXPECT_LE(record("to_faster_relay", time_to("vps")), 10);
  EXPECT_EQ(run(30s), 0);
  EXPECT_GT(tcp_rate(5s), 1e6);
  EXPECT_EQ(network_.node(bob_)->status().path_explanation(id(alice_)),
            (path::Explanation{path::Verdict::kCarriesLess, path::Verdict::kMoreCapacity}));
}

TEST_P(TriangleTarget, PathThatPassesProbesButNotDataIsLeft) {
  udp_per_step_ = 1;
  start(kGoodRoute);
  run(5s);
  link(alice_, bob_).set_config({.delay = 20ms, .mtu_bytes = 300});
  run(6s);
  EXPECT_EQ(path_from(alice_).reason, "R_DROPS_DATA");
  for (int i = 0; i < 400; ++i, step()) ASSERT_EQ(path_from(alice_).via, "hub") << i;
  connect(alice_, bob_, kGoodRoute);
  EXPECT_LE(time_to(""), 5);
}

TEST_P(Triangle, IdleSessionProbesNoRelayAndReleasesSlots) {
  start(kGoodRoute);
  add_vps();
  run(20s);
  EXPECT_GT(relayed_bytes_[vps_], 0u);
  chats_ = false;
  run(20s);
  relayed_bytes_.clear();
  run(60s);
  EXPECT_TRUE(relayed_bytes_.empty());
  EXPECT_FALSE(network_.node(vps_)->relay_server().find_slot(id(alice_)));
  EXPECT_FALSE(network_.node(alice_)->sessions().find(id(vps_))->relay_slot());
}

// --- trials

class TriangleTrials : public Triangle {
 protected:
  void count_sockets() {
    for (const MachineId end : {alice_, bob_}) {
      network_.host(end).on_socket_command([this](const node::SocketCommand& command) {
        opened_ += std::holds_alternative<node::OpenTrialSocket>(command);
        kept_ += std::holds_alternative<node::KeepTrialSocket>(command);
      });
    }
  }
  int opened_ = 0, kept_ = 0;
  FlowPolicer policer_;
};
INSTANTIATE_TEST_SUITE_P(Seeds, TriangleTrials, seeds(1));

TEST_P(TriangleTrials, FullPathCostsLittle) {
  start_transfer(kNarrowRoute);
  count_sockets();
  EXPECT_EQ(run(100s), 0);
  EXPECT_EQ(opened_, 0);
  EXPECT_EQ(kept_, 0);
  EXPECT_LT(relayed_bytes_[alice_], tcp_->received_bytes() / 50);
}

// The direct path is policed, which is a reason for trials. The relay has 400 ms instead of 30.
class TriangleFarRelay : public TriangleTrials {
 protected:
  void start_policed(std::uint64_t direct_bits, std::uint64_t relay_bits) {
    start({.delay = 15ms}, {.delay = 100ms, .rate_bits = relay_bits, .queue_bytes = 200'000});
    network_.node(alice_)->change_settings({.port_search = false});
    network_.node(bob_)->change_settings({.port_search = false});
    run(2s);
    link(alice_, bob_).set_filter(std::bind_front(&FlowPolicer::admit, &policer_));
    run(2s);
    policer_.police_known_flows(direct_bits);
    start_tcp();
  }
};
INSTANTIATE_TEST_SUITE_P(Seeds, TriangleFarRelay, seeds(sweep_size(1, 4)));

TEST_P(TriangleFarRelay, TwiceTheRateIsNotWorthIt) {
  start_policed(2'000'000, 4'000'000);
  EXPECT_EQ(run(60s), 0);
  connect_relay(hub_, {.delay = 15ms, .rate_bits = 4'000'000, .queue_bytes = 60'000});
  EXPECT_LE(time_to("hub"), 60);
}

TEST_P(TriangleFarRelay, FiveTimesTheRateIsTriedOutAndLeft) {
  start_policed(400'000, 2'000'000);
  EXPECT_LE(time_to("hub"), 60);
  EXPECT_LE(time_to(""), 60);
}

// The policer's burst makes the direct path look wide to a train, so the traffic visits it at
// times.
TEST_P(TriangleFarRelay, FortyTimesTheRateIsWorthIt) {
  start_policed(250'000, 10'000'000);
  EXPECT_GT(tcp_rate(120s), 10 * 250'000);
}

// The provider's route for the flows that exist gets worse, in one direction.
class TriangleBadRoute : public TriangleTrials {
 protected:
  void start_call() {
    udp_per_step_ = 1;
    start({.delay = 15ms}, {.delay = 200ms});
    count_sockets();
    link(alice_, bob_).set_filter([this](Instant, const Packet& packet) {
      const std::pair flow(packet.source, packet.target);
      if (!is_degraded_) old_flows_.insert(flow);
      is_affected_ = is_degraded_ && (affects_all_ || old_flows_.contains(flow));
      affected_ += is_affected_;
      return !is_affected_ || !rng_.chance(bad_route_.loss);
    });
    link(alice_, bob_).set_model([this](Instant now, std::size_t) {
      return now + (is_affected_ ? bad_route_.delay : 15ms);
    });
    run(10s);
  }
  void expect_escape(const LinkConfig& bad_route) {
    start_call();
    bad_route_ = bad_route;
    is_degraded_ = true;
    int seconds = 0;
    for (; kept_ == 0 && seconds < 100; ++seconds) run(1s);
    EXPECT_LE(record("to_fresh_port", seconds), 60);
    EXPECT_LE(time_to(""), 30);
    run(5s);
    affected_ = 0;
    EXPECT_EQ(run(30s), 0);
    EXPECT_LT(affected_, 30) << "of 300 packets";
    EXPECT_EQ(kept_, 1);
  }

  LinkConfig bad_route_;
  Rng rng_ = world_.fork("route");
  bool is_degraded_ = false, affects_all_ = false;
  bool is_affected_ = false;  // the packet that is entering the link
  std::set<std::pair<Endpoint, Endpoint>> old_flows_;
  int affected_ = 0;
};
INSTANTIATE_TEST_SUITE_P(Seeds, TriangleBadRoute, seeds(sweep_size(2, 12)));

TEST_P(TriangleBadRoute, FreshPortEscapesLoss) { expect_escape({.delay = 15ms, .loss = 0.2}); }

TEST_P(TriangleBadRoute, FreshPortEscapesDelay) { expect_escape({.delay = 415ms}); }

TEST_P(TriangleBadRoute, LossOfAllFlowsCausesFewTrialsAndNoMove) {
  start_call();
  bad_route_ = {.delay = 15ms, .loss = 0.2};
  is_degraded_ = affects_all_ = true;
  run(200s);
  EXPECT_GT(opened_, 0);
  EXPECT_LE(opened_, 6)
      << "three each for cost and, since loss resembles a policer, for throughput";
  EXPECT_EQ(kept_, 0);
}

// The failed rounds of hole punching have used up the probes that an address may get.
TEST_P(TriangleBadRoute, BothEndsUseAFreshPortThatEscapesABlock) {
  udp_per_step_ = 1;
  start(kBlocked);
  count_sockets();
  for (Link* const direction : {&link(alice_, bob_), &link(bob_, alice_)}) {
    direction->set_filter([this](Instant, const Packet& packet) {
      if (opened_ == 0) old_flows_.emplace(packet.source, packet.target);
      return !old_flows_.contains({packet.source, packet.target}) &&
             !old_flows_.contains({packet.target, packet.source});
    });
  }
  connect(alice_, bob_, kGoodRoute);
  for (int i = 0; kept_ == 0 && i < 1000; ++i) step();
  ASSERT_EQ(kept_, 1);
  EXPECT_LE(time_to(""), 1);
}

// https://github.com/xtaci/kcptun/issues/404
TEST_P(TriangleTrials, IntermittentTrafficDoesNotResetBackoffOfFreshPorts) {
  start(kBlocked);
  count_sockets();
  for (int i = 0; i < 60; ++i) {
    network_.send_ip(alice_, bob_, datagram_);
    world_.run_for(15s);
  }
  EXPECT_GT(opened_, 0);
  EXPECT_LE(opened_, 6);
  EXPECT_EQ(kept_, 0);
}

// --- peer relays

TEST_P(TriangleTarget, MovesToPeerRelay) {
  start(kBadRoute, {.delay = 150ms});
  add_vps();
  EXPECT_LE(record("to_peer_relay", time_to_detour("vps")), 10);
  EXPECT_EQ(run(20s), 0);
}

TEST_P(Triangle, PeerRelayIsLeftBeforeEitherSlotExpires) {
  start({.delay = 120ms}, {.delay = 150ms});
  add_vps();
  ASSERT_LE(time_to_detour("vps"), 10);
  chats_ = false;
  for (int i = 0; i < 800; ++i) {
    for (const auto& [from, to] : {std::pair(alice_, bob_), std::pair(bob_, alice_)}) {
      if (path_from(from).via != "vps") continue;
      ASSERT_TRUE(network_.node(vps_)->relay_server().find_slot(id(to)));
      ASSERT_TRUE(session(to, vps_).relay_slot());
    }
    step();
  }
  chats_ = true;
  EXPECT_LE(time_to_detour("vps"), 10);
}

// https://github.com/slackhq/nebula/issues/705
TEST_P(Triangle, EndsMayBeRelaysThemselves) {
  network_.set_peer_relay(relay::kUnlimited);
  start(kGoodRoute, {.delay = 150ms});
  add_vps();
  ASSERT_LE(time_to(""), 5);
  EXPECT_EQ(run(20s), 0);
  connect(alice_, bob_, {.delay = 120ms});
  EXPECT_LE(time_to_detour("vps"), 10);
}

TEST_P(Triangle, PeerRelaysOnlyIfItOptsIn) {
  start({.delay = 120ms}, {.delay = 150ms});
  add_vps(std::nullopt);
  network_.send(alice_, vps_, "chat", bytes_of(std::to_string(sent_++)));
  world_.run_for(5s);
  // Neither a request nor an unsolicited offer has any effect.
  run(5s);
  inject(alice_, vps_, wire::RelayBind{id(bob_)});
  inject(vps_, alice_, wire::RelayBound{id(bob_), 1, 2, {}});
  EXPECT_EQ(run(20s), 0);
  EXPECT_FALSE(network_.node(vps_)->relay_server().find_slot(id(alice_)));
  EXPECT_FALSE(network_.node(alice_)->sessions().find(id(vps_))->relay_slot());
}

TEST_P(Triangle, PeerRelayConnectsSymmetricNatsWithinItsRateAndOutlivesHub) {
  start(kBlocked, {.delay = 100ms}, NatKind::kSymmetric);
  add_vps(50'000);
  ASSERT_LE(time_to("vps"), 10);
  EXPECT_FALSE(network_.node(vps_)->admin().invite(world_.now(), {}));
  EXPECT_EQ(network_.node(alice_)->status().snapshot(world_.now()).hubs.size(), 1u);
  world_.crash(hub_);
  EXPECT_EQ(run(80s), 0);
  const auto decrypted = [&] {
    return network_.node(vps_)->sessions().find(id(alice_))->rx_total();
  };
  const std::uint64_t before = decrypted();
  start_tcp();
  EXPECT_NEAR(tcp_rate(20s), 300e3, 100e3);
  EXPECT_LT(decrypted() - before, tcp_->received_bytes() / 50);
}

TEST_P(Triangle, PeerRelayIsUsedAgainAfterRestart) {
  start({.delay = 120ms}, {.delay = 100ms});
  add_vps();
  ASSERT_LE(time_to_detour("vps"), 10);
  world_.crash(vps_);
  EXPECT_LE(time_to(""), 3);
  world_.start(vps_);
  EXPECT_LE(time_to_detour("vps"), 40);
}

TEST_P(Triangle, PeerRelayIsLeftAsSoonAsTheSessionWithItTakesADetour) {
  start({.delay = 200ms}, {.delay = 200ms});
  add_vps();
  connect(alice_, vps_, {.delay = 60ms});
  ASSERT_LE(time_to_detour("vps"), 60);
  // The hub becomes the best path to the relay, but not to bob.
  connect(alice_, hub_, {.delay = 5ms});
  connect(vps_, hub_, {.delay = 5ms});
  network_.node(alice_)->change_settings({.prefer = path::Preference::kFastest});
  for (int ms = 0; ms < 60'000 && session(alice_, vps_).is_direct(); ++ms) {
    ASSERT_EQ(path_from(alice_).via, "vps");
    if (ms % 50 == 0) network_.send_ip(alice_, ms % 100 == 0 ? bob_ : vps_, datagram_);
    world_.run_for(1ms);
  }
  ASSERT_TRUE(session(alice_, vps_).has_detour());
  EXPECT_NE(path_from(alice_).via, "vps");
}

TEST_P(Triangle, TransportChangeToPeerRelayReachesRelayedSessions) {
  start({.delay = 120ms}, {.delay = 100ms});
  add_vps();
  ASSERT_LE(time_to_detour("vps"), 10);
  ASSERT_TRUE(network_.wait(10s, [&] { return received_ == sent_; }));
  ASSERT_TRUE(session(alice_, bob_).link());
  session(alice_, bob_).repair->mode.add(node::IpMode::kLoss);  // a move to TCP clears this
  node::Session& via = session(alice_, vps_);
  via.path.agent.reset();  // follow() ignores sessions that have an agent
  network_.node(alice_)->transports().follow(world_.now(), via, {kTcp, via.route->endpoint});
  ASSERT_TRUE(via.uses_path(kTcp));
  EXPECT_FALSE(session(alice_, bob_).is_managed());
}

TEST_P(Triangle, RelayBoundIsIgnoredUntilRenewalIsDue) {
  start({.delay = 120ms}, {.delay = 100ms});
  add_vps();
  ASSERT_LE(time_to_detour("vps"), 10);
  const auto binding = [&] { return session(alice_, bob_).relay.bindings.at(0); };
  for (int i = 0; i < 100 && binding().renew_at < world_.now() + 4s; ++i) step();
  const node::RelayBinding before = binding();
  const auto slot = session(alice_, vps_).relay_slot();
  inject(vps_, alice_, wire::RelayBound{id(bob_), 1, 2, {}});
  network_.node(vps_)->relay_server().send_rate(id(alice_));  // wakes the session
  run(2s);
  ASSERT_TRUE(session(vps_, alice_).frames.empty());
  EXPECT_TRUE(session(alice_, vps_).relay_slot() == slot);
  EXPECT_TRUE(binding().expires_at == before.expires_at);
}

TEST_P(Triangle, RevokedPeerRelayIsLeft) {
  start({.delay = 120ms}, {.delay = 100ms});
  add_vps();
  ASSERT_LE(time_to_detour("vps"), 10);
  ASSERT_TRUE(network_.node(hub_)->admin().revoke(world_.now(), "vps"));
  run(5s);
  relayed_bytes_.clear();
  EXPECT_EQ(run(30s), 0);
  EXPECT_EQ(relayed_bytes_[vps_], 0u);
}

TEST_P(Triangle, RevokedNodeLosesItsSlot) {
  start({.delay = 120ms}, {.delay = 100ms});
  add_vps();
  ASSERT_LE(time_to_detour("vps"), 10);
  world_.run_for(1s);
  ASSERT_TRUE(network_.node(hub_)->admin().revoke(world_.now(), id(alice_).text()));
  world_.run_for(3s);
  EXPECT_FALSE(network_.node(vps_)->relay_server().find_slot(id(alice_)));
  EXPECT_TRUE(network_.node(vps_)->relay_server().find_slot(id(bob_)));
}

}  // namespace
}  // namespace ginnel::sim::links
