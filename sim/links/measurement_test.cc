// What measuring paths costs, and what it still finds. Complete nodes talk to one at home.
#include <gtest/gtest.h>

#include <cstdio>

#include "dataplane/testing/packets.h"
#include "node/reporting/status_view.h"
#include "sim/links/tcp_flow.h"
#include "sim/nodes/network.h"

namespace ginnel::sim::links {
namespace {

constexpr std::size_t kPingBytes = 84;
constexpr double kWireGuardPingBytes = 2 * (96 + 32 + 28);  // with the reply

// The parameter is the seed, which also decides who leads each session.
class Measuring : public ::testing::TestWithParam<int>, Workload {
 protected:
  struct Setup {
    LinkConfig access{.delay = 10ms};  // of the home, in each direction
    int peers = 1, hubs = 1;
    NatKind nat = NatKind::kPortrestricted;
    bool is_metered = false;
    bool carries_tcp = false;
  };
  void start(const Setup& setup) {
    nat_ = setup.nat;
    network_.set_gossip(swim::Config::wan());
    network_.configure([setup](node::Config& config) {
      config.metered = setup.is_metered;
      config.tcp = true;
      config.forwarding_threads = !setup.carries_tcp;
    });
    for (int i = 0; i < setup.hubs; ++i) {
      const Site site = sites_.add_site(NatKind::kOpen, {.wan = symmetric_link({.delay = 5ms})});
      network_.add_hub("hub" + std::to_string(i), sites_, site);
      world_.run_for(1s);
    }
    home_ = network_.add_peer("home", sites_,
                              sites_.add_site(setup.nat, {.wan = symmetric_link(setup.access)}));
    for (int i = 0; i < setup.peers; ++i)
      peers_.push_back(
          network_.add_peer("p" + std::to_string(i), sites_, sites_.add_site(setup.nat)));
    ASSERT_TRUE(network_.wait(60s, [&] { return network_.all_peers_online(); }, 100ms));
    world_.run_for(5s);
    scheduler_.run_until(world_.now());
    access().up.set_filter([this](Instant now, const Packet& at) { return admit(now, at, up_); });
    access().down.set_filter(
        [this](Instant now, const Packet& at) { return admit(now, at, down_); });
    if (setup.carries_tcp) carry_tcp();
  }
  AttachmentId wan(MachineId machine) {
    return world_.net().wan_of(world_.machine(machine).attachments().front());
  }
  Attachment& access() { return world_.net().attachment(wan(home_)); }
  Link& route(MachineId from, MachineId to) { return world_.net().pair_link(wan(from), wan(to)); }
  node::Session& session(MachineId at, MachineId peer) {
    return *network_.node(at)->sessions().find(network_.host(peer).id());
  }
  PathInfo path() {
    return network_.node(home_)
        ->status()
        .peer_info(world_.now(), network_.host(peers_[0]).id())
        ->path;
  }

  // UDP on the home's access link.
  struct Direction {
    double bytes = 0, filler_bytes = 0;
    Instant policed_until;
  };
  bool admit(Instant now, const Packet& packet, Direction& direction) {
    const auto bytes = static_cast<double>(packet.ip_bytes());
    const std::size_t headers =
        wireguard::kDataOverheadBytes + (relay::is_relay(packet.bytes) ? relay::kHeaderBytes : 0);
    direction.bytes += bytes;
    if (packet.bytes.size() == headers + path::TrialFrame::kFillerBytes)
      direction.filler_bytes += bytes;
    if (!policer_rate_) return true;
    if (direction.policed_until > now + policer_burst_) return false;
    direction.policed_until =
        std::max(direction.policed_until, now) + path::stretched(1s, bytes / *policer_rate_);
    return true;
  }

  // Stands in for the driver's connections with the home. They share its link, but not its policer.
  void carry_tcp() {
    for (const MachineId from : network_.nodes()) {
      network_.host(from).on_tcp_datagram([this, from](const Endpoint& to, ConstBytes bytes) {
        const Transit transit =
            (from == home_ ? access().up : access().down).enter(world_.now(), bytes.size() + 52);
        if (transit.count == 0) return;
        scheduler_.schedule(transit.copies[0].at, [=, this, datagram = to_vector(bytes)]() mutable {
          const MachineId target = owner_of(to).value();
          network_.node(target)->handle_datagram(world_.now(), kTcp, endpoint_of(from), datagram);
          world_.poke(target);
        });
      });
      every(20ms, [this, from] { answer_dials(from); });
    }
  }
  void answer_dials(MachineId from) {
    using Kind = tcp_fallback::TcpCommand::Kind;
    node::TransportManager& transports = network_.node(from)->transports();
    while (const auto command = transports.poll_command()) {
      if (command->kind != Kind::kDialHub && command->kind != Kind::kDialPeer) continue;
      ++dials_;
      peer_dials_ += command->kind == Kind::kDialPeer;
      const auto target = owner_of(command->to);
      if (!target || (from != home_ && target != home_)) continue;
      if (command->kind == Kind::kDialPeer && nat_ != NatKind::kOpen) continue;
      transports.handle_report(world_.now(), {tcp_fallback::TcpEvent::Kind::kOpen, command->to});
      world_.poke(from);
    }
  }
  Endpoint endpoint_of(MachineId machine) {
    const MachineId hub = network_.hubs()[0];
    return machine == hub
               ? session(home_, hub).hub_endpoints()[0]
               : endpoints_.try_emplace(machine, session(machine, hub).registration()->observed)
                     .first->second;
  }
  std::optional<MachineId> owner_of(const Endpoint& at) {
    for (const MachineId machine : network_.nodes()) {
      if (endpoint_of(machine) == at) return machine;
    }
    return std::nullopt;
  }

  // --- traffic
  void every(Nanoseconds interval, const std::function<void()>& action) {
    action();
    scheduler_.schedule(scheduler_.now() + interval, [=, this] { every(interval, action); });
  }
  // A peer echoes these.
  void send_udp(MachineId from, MachineId to, std::size_t ip_bytes) {
    network_.send_ip(from, to,
                     dataplane::testing::make_packet({.tcp = false,
                                                      .source = Address::v4(0),
                                                      .destination = Address::v4(0),
                                                      .payload = ip_bytes - 28}));
  }
  // A transfer's port is its position in transfers_, plus one.
  TcpFlow& transfer(MachineId from, MachineId to) {
    const auto port = static_cast<std::uint16_t>(transfers_.size() + 1);
    TcpFlow& flow = transfers_.emplace_back(
        scheduler_, TcpFlow::Config{port, 1200},
        [=, this](ConstBytes packet) { network_.send_ip(from, to, to_vector(packet)); },
        [=, this](ConstBytes packet) { network_.send_ip(to, from, to_vector(packet)); });
    flow.start();
    return flow;
  }
  // An upload outside the tunnel.
  void start_housemate() {
    const auto over = [this](Link& link, void (TcpFlow::*handle)(ConstBytes)) {
      return [this, &link, handle](ConstBytes packet) {
        const Transit transit = link.enter(world_.now(), packet.size());
        if (transit.count == 0) return;
        scheduler_.schedule(transit.copies[0].at, [this, handle, copy = to_vector(packet)] {
          ((*housemate_).*handle)(copy);
        });
      };
    };
    housemate_.emplace(scheduler_, TcpFlow::Config{}, over(access().up, &TcpFlow::handle_data),
                       over(access().down, &TcpFlow::handle_ack));
    housemate_->start();
  }
  void run(Nanoseconds time) {
    const Nanoseconds step = transfers_.empty() ? 5ms : 1ms;
    for (const Instant end = world_.now() + time; world_.now() < end;) {
      world_.run_for(step);
      scheduler_.run_until(world_.now());
    }
  }
  // These return bytes per second.
  double access_rate(Nanoseconds time) {
    up_.bytes = down_.bytes = 0;
    run(time);
    return (up_.bytes + down_.bytes) / to_seconds(time);
  }
  double goodput(const TcpFlow& flow, Nanoseconds time) {
    const std::uint64_t before = flow.received_bytes();
    run(time);
    return static_cast<double>(flow.received_bytes() - before) / to_seconds(time);
  }
  // Gives up after a minute.
  double seconds_until(const std::function<bool()>& condition) {
    const Instant start = world_.now();
    while (!condition() && world_.now() - start < 60s) run(50ms);
    return to_seconds(world_.now() - start);
  }
  static double record(const char* name, double value) {
    std::printf("  %s: %.3f\n", name, value);
    return value;
  }

  void on_packet(MachineId at, ConstBytes bytes) override {
    scheduler_.schedule(scheduler_.now(), [this, at, packet = to_vector(bytes)] {
      constexpr std::size_t kProtocolOffset = 9, kPortsOffset = 20;
      if (packet[kProtocolOffset] != std::byte{6}) {
        if (at != home_ && echoes_) send_udp(at, home_, packet.size());
        replies_ += at == home_;
        return;
      }
      Reader ports(ConstBytes(packet).subspan(kPortsOffset));
      TcpFlow& flow = transfers_.at(std::min({ports.u16be(), ports.u16be()}) - 1u);
      if (packet.size() > 1200) return flow.handle_data(packet);
      flow.handle_ack(packet);
    });
  }
  void on_message(MachineId at, MachineId, const std::string&, ConstBytes) override {
    ++messages_[at];
  }
  void on_ack_result(MachineId, const node::AckCompleted&) override {}

  World world_{
      {.seed = static_cast<std::uint64_t>(GetParam()), .trace_entries = 0, .hash_payloads = false}};
  SiteBuilder sites_{world_};
  Network network_{world_, *this};
  Scheduler scheduler_;
  NatKind nat_{};
  MachineId home_;
  std::vector<MachineId> peers_;
  std::deque<TcpFlow> transfers_;
  std::optional<TcpFlow> housemate_;
  Direction up_, down_;
  std::optional<double> policer_rate_;  // bytes per second
  Nanoseconds policer_burst_ = 100ms;
  std::map<MachineId, Endpoint> endpoints_;
  std::map<MachineId, int> messages_;
  bool echoes_ = true;
  int replies_ = 0, dials_ = 0, peer_dials_ = 0;
};

// `./dev soak measuring` runs more seeds.
int measuring_seeds() {
  const char* const requested = std::getenv("GINNEL_MEASURING_SEEDS");
  return requested ? std::stoi(requested) : 1;
}
INSTANTIATE_TEST_SUITE_P(Seeds, Measuring, ::testing::Range(0, measuring_seeds()));

// --- sparse traffic

class MeasuringPings : public Measuring {
 protected:
  // Returns all bytes on the home's link, as a multiple of those of plain WireGuard.
  double cost(const Setup& setup) {
    start(setup);
    const MachineId target = peers_.empty() ? network_.hubs()[0] : peers_[0];
    every(1s, [=, this] { send_udp(home_, target, kPingBytes); });
    run(2min);
    replies_ = 0;
    const double rate = access_rate(4min);
    EXPECT_EQ(replies_, 240);
    return record("times WireGuard", rate / kWireGuardPingBytes);
  }
};
INSTANTIATE_TEST_SUITE_P(Seeds, MeasuringPings, ::testing::Range(0, measuring_seeds()));

TEST_P(MeasuringPings, OnShortPath) { EXPECT_LE(cost({.hubs = 3}), 2); }
TEST_P(MeasuringPings, OnLongPath) { EXPECT_LE(cost({.access = {.delay = 40ms}, .hubs = 3}), 2); }
TEST_P(MeasuringPings, OnMeteredPathWithJitter) {
  EXPECT_LE(cost({.access = {.delay = 30ms, .jitter = 30ms}, .hubs = 3, .is_metered = true}), 2);
}
TEST_P(MeasuringPings, ToHub) { EXPECT_LE(cost({.peers = 0}), 2); }
TEST_P(MeasuringPings, OnRelayedPath) { EXPECT_LE(cost({.nat = NatKind::kSymmetric}), 2); }

TEST_P(Measuring, TwelveSparsePeersLeaveThinLinkFree) {
  start({.access = {.delay = 25ms, .rate_bits = 128'000, .queue_bytes = 16'000}, .peers = 12});
  for (const MachineId peer : peers_) {
    every(1s, [this, peer] { network_.send(peer, home_, "telemetry", bytes_of("1")); });
    run(1080ms);
  }
  record("kbit/s at first", access_rate(30s) * 8 / 2000);
  // The messages and their acknowledgments take 19 kbit/s.
  EXPECT_LE(record("kbit/s each way", access_rate(60s) * 8 / 2000), 24);
  EXPECT_GE(messages_[home_], 12 * 90);
  // The link needs 8 s for it. Congestion control overshoots at the start, and takes longer.
  ASSERT_TRUE(network_.send(home_, peers_[0], "reply", ByteVector(100'000)));
  EXPECT_LE(record("seconds for 100 kB", seconds_until([&] { return messages_[peers_[0]] > 0; })),
            20);
}

// Whatever the sizes and intervals, the node adds a share of the traffic and its hub's heartbeats.
TEST_P(Measuring, CostFollowsRandomTraffic) {
  Rng rng = world_.fork("traffic");
  start({.peers = 2 + static_cast<int>(rng.below(4))});
  double plain_rate = 0, liveness_rate = 0;
  for (const MachineId peer : peers_) {
    const std::size_t bytes = 16 * (7 + rng.below(60));
    const Nanoseconds interval = rng.between(50ms, 1000ms);
    plain_rate += 2 * static_cast<double>(bytes + 60) / to_seconds(interval);
    // Nothing answers an echo, so its sender probes the path if the next packet takes long.
    if (interval > 250ms) liveness_rate += 216 / to_seconds(interval);
    every(interval, [=, this] { send_udp(home_, peer, bytes); });
  }
  run(1min);
  EXPECT_LE(record("bytes/s", access_rate(2min)),
            1.15 * record("plain", plain_rate) + liveness_rate + 200);
}

// --- failures after a long time of saving probes

class MeasuringFailover : public Measuring {
 protected:
  double failover_seconds(Nanoseconds interval, const std::function<void()>& send) {
    start({});
    every(interval, send);
    run(2min);
    EXPECT_EQ(path().via, "");
    route(home_, peers_[0]).set_config({.loss = 1});
    route(peers_[0], home_).set_config({.loss = 1});
    return record("seconds", seconds_until([&] { return path().via == "hub0"; }));
  }
};
INSTANTIATE_TEST_SUITE_P(Seeds, MeasuringFailover, ::testing::Range(0, measuring_seeds()));

TEST_P(MeasuringFailover, OfOneWayVoice) {
  echoes_ = false;
  EXPECT_LE(failover_seconds(20ms, [this] { send_udp(home_, peers_[0], 100); }), 2);
}
TEST_P(MeasuringFailover, OfSparseMessages) {
  EXPECT_LE(failover_seconds(1s, [this] { network_.send(home_, peers_[0], "a", bytes_of("1")); }),
            6);
}
TEST_P(MeasuringFailover, OfSparsePings) {
  EXPECT_LE(failover_seconds(1s, [this] { send_udp(home_, peers_[0], kPingBytes); }), 6);
}

TEST_P(Measuring, LargePacketsRevealSmallerMtu) {
  start({});
  every(1s, [this] { send_udp(home_, peers_[0], kPingBytes); });
  run(30s);
  const auto before = path().mtu;
  route(home_, peers_[0]).set_config({.mtu_bytes = 1300});
  run(1min);
  EXPECT_EQ(path().mtu, before) << "small packets are no reason to probe";
  every(1s, [this] { send_udp(home_, peers_[0], 1300); });
  EXPECT_LE(record("seconds", seconds_until([&] { return path().mtu < before; })), 5);
}

TEST_P(Measuring, OtherTrafficDoesNotHideBlackHole) {
  start({});
  every(300ms, [this] { send_udp(home_, peers_[0], kPingBytes); });
  run(1min);
  every(1s, [this] { send_udp(home_, peers_[0], 1300); });
  run(5s);
  const auto before = path().mtu;
  route(home_, peers_[0]).set_config({.mtu_bytes = 1300});
  EXPECT_LE(record("seconds", seconds_until([&] { return path().mtu < before; })), 5);
}

// --- trials

constexpr LinkConfig kHomeLink{.delay = 25ms, .rate_bits = 10'000'000, .queue_bytes = 62'500};

TEST_P(Measuring, UploadsBesideHousemateSendLittleFiller) {
  start({.access = kHomeLink, .peers = 3});
  start_housemate();
  for (const MachineId peer : peers_) transfer(home_, peer);
  const auto filler_seconds = [&] { return up_.filler_bytes * 8 / 10e6; };  // of the link
  run(30s);
  record("seconds of filler at first", filler_seconds());
  record("housemate's Mbit/s", goodput(*housemate_, 60s) * 8 / 1e6);
  // The bucket holds 3 s and gains 2% of the time, and the last trial may overdraw it.
  EXPECT_LE(record("seconds of filler", filler_seconds()), 3 + 0.02 * 90 + 2);
}

TEST_P(Measuring, IdleMemberCannotBlockTrials) {
  start({.peers = 2});
  const MachineId member = peers_[1];
  network_.node(home_)->change_settings({.prefer = path::Preference::kDirect});
  route(home_, peers_[0]).set_config({.rate_bits = 2'000'000, .queue_bytes = 16'000});
  transfer(home_, peers_[0]);
  every(1s, [=, this] { send_udp(home_, member, kPingBytes); });
  run(8s);
  // Each trial is abandoned after its first frame.
  every(200ms, [=, this, id = std::make_shared<std::uint32_t>()] {
    const path::TrialFrame start{
        .id = ++*id, .plan = {.goal = path::TrialPlan::Goal::kCompare, .is_sender = true}};
    ByteVector frame(64);
    frame.resize(wire::write_frame(start, frame));
    session(member, home_).frames.push_back(frame);
    send_udp(home_, member, kPingBytes);
  });
  run(1s);
  ASSERT_EQ(path().via, "");
  ASSERT_GT(session(home_, member).last_trial(), world_.now() - 3s);
  network_.node(home_)->change_settings({});
  route(home_, peers_[0]).set_config({.rate_bits = 700'000, .queue_bytes = 8000});
  EXPECT_LE(record("seconds", seconds_until([&] { return path().via == "hub0"; })), 20);
}

class MeasuringTcp : public Measuring {
 protected:
  void start_policed(NatKind nat, int hubs = 1) {
    start({.access = {.delay = 15ms, .rate_bits = 4'000'000},
           .hubs = hubs,
           .nat = nat,
           .carries_tcp = true});
    policer_rate_ = 80'000;
  }
  bool is_on_tcp() { return path().reason == "R_UDP_SLOW"; }
  void expect_move(const TcpFlow& flow) {
    EXPECT_LE(record("seconds", seconds_until([&] { return is_on_tcp(); })), 25);
    EXPECT_GT(goodput(flow, 8s), 3 * *policer_rate_);
  }
};
INSTANTIATE_TEST_SUITE_P(Seeds, MeasuringTcp, ::testing::Range(0, measuring_seeds()));

TEST_P(MeasuringTcp, PolicedUploadMoves) {
  start_policed(NatKind::kOpen);
  policer_burst_ = 1s;
  expect_move(transfer(home_, peers_[0]));
  EXPECT_GT(peer_dials_, 0);
}

TEST_P(MeasuringTcp, PolicedDownloadMoves) {
  start_policed(NatKind::kOpen);
  expect_move(transfer(peers_[0], home_));
}

TEST_P(MeasuringTcp, PolicedLegToRelayMoves) {
  start_policed(NatKind::kSymmetric);
  expect_move(transfer(peers_[0], home_));
}

// A joint slowdown takes the policer for congestion, which delays the trials. A trial can fail
// beside the other upload, so the move itself may take several.
TEST_P(MeasuringTcp, TwoPolicedUploadsTryTcpInTheEnd) {
  start({.access = {.delay = 40ms, .rate_bits = 8'000'000},
         .peers = 2,
         .nat = NatKind::kOpen,
         .carries_tcp = true});
  policer_rate_ = 150'000;
  for (const MachineId peer : peers_) transfer(home_, peer);
  int seconds = 0;
  for (; seconds < 200 && peer_dials_ == 0; ++seconds) run(1s);
  EXPECT_LT(record("seconds", seconds), 200);
}

// All the relays share the policer, so their trials lose, and are due again within seconds. Only
// some timings let them crowd out TCP, so this always runs several seeds.
using MeasuringTcpBesideRelays = MeasuringTcp;
INSTANTIATE_TEST_SUITE_P(Seeds, MeasuringTcpBesideRelays,
                         ::testing::Range(0, std::max(8, measuring_seeds())));

TEST_P(MeasuringTcpBesideRelays, IsTriedInTime) {
  start_policed(NatKind::kOpen, 3);
  policer_burst_ = 1s;
  transfer(home_, peers_[0]);
  EXPECT_LE(record("seconds", seconds_until([&] { return dials_ > 0; })), 40);
}

TEST_P(MeasuringTcp, IsNotTriedOnFullLink) {
  start({.access = {.delay = 15ms, .rate_bits = 1'000'000, .queue_bytes = 12'000},
         .nat = NatKind::kOpen,
         .carries_tcp = true});
  transfer(home_, peers_[0]);
  run(70s);
  EXPECT_EQ(dials_, 0);
  EXPECT_TRUE(session(home_, peers_[0]).last_trial() == Instant{}) << "nor is anything else";
}

TEST_P(MeasuringTcp, LosesOnLossyLink) {
  start({.access = {.delay = 15ms, .rate_bits = 1'000'000},
         .nat = NatKind::kOpen,
         .carries_tcp = true});
  network_.node(home_)->change_settings({.prefer = path::Preference::kDirect});
  route(home_, peers_[0]).set_config({.loss = 0.15});
  transfer(home_, peers_[0]);
  EXPECT_GE(seconds_until([&] { return is_on_tcp(); }), 60);
  record("dials", dials_);
}

}  // namespace
}  // namespace ginnel::sim::links
