// Real-time packets over two uplinks at once. Alice has two, each behind its own symmetric NAT.
#include <gtest/gtest.h>

#include "base/reader.h"
#include "dataplane/testing/packets.h"
#include "node/paths/uplinks/copy_manager.h"
#include "sim/links/uplink_seeds.h"
#include "sim/nodes/network.h"

namespace ginnel::sim {
namespace {

class Copies : public ::testing::TestWithParam<int>, Workload {
 protected:
  static constexpr LinkConfig kCut{.loss = 1};
  static constexpr Nanoseconds kLate = 150ms;
  struct Stream {
    MachineId from, to;
    std::size_t bytes = 160;
    Nanoseconds interval = 20ms;
    std::uint16_t port = 5000;
    bool is_tcp = false;
    bool is_quic = false;
  };

  // The seed decides who the peer is, whether link repair manages the path, and on the data plane.
  void SetUp() override {
    hub_ = network_.add_hub("hub", sites_, sites_.add_site(NatKind::kOpen));
    network_.configure([](node::Config& config) { config.copies = true; });
    alice_ = network_.add_peer("alice", sites_, sites_.add_site(NatKind::kSymmetric));
    network_.configure({});
    add_uplink(alice_);
    const NatKind nat = GetParam() % 3 == 0 ? NatKind::kOpen : NatKind::kSymmetric;
    peer_ = GetParam() % 3 == 2 ? hub_ : network_.add_peer("bob", sites_, sites_.add_site(nat));
    for (const std::size_t uplink : {0, 1}) set(alice_, uplink, good_);
    ASSERT_TRUE(network_.wait(30s, [&] { return network_.all_peers_online(); }, 100ms));
    world_.run_for(5s);
  }
  void TearDown() override {
    world_.run_for(10s);
    EXPECT_EQ(std::ranges::count_if(packets_, [](auto& sent) { return sent.arrivals > 1; }), 0);
  }
  void add_uplink(MachineId machine) {
    const ZoneId lte = world_.net().box(sites_.add_site(NatKind::kSymmetric).homes[0]).inside;
    world_.attach(machine, lte, {Address::v4(192, 168, 8, 2)});
  }
  Attachment& wan(MachineId machine, std::size_t uplink) {
    return world_.net().attachment(
        world_.net().wan_of(world_.machine(machine).attachments()[uplink]));
  }
  void set(MachineId machine, std::size_t uplink, const LinkConfig& config) {
    wan(machine, uplink).up.set_config(config);
    wan(machine, uplink).down.set_config(config);
  }
  // Counts the datagrams on Alice's standby.
  void count_standby_packets() {
    const auto count = [this](Instant, const Packet&) { return ++standby_packets_ > 0; };
    wan(alice_, 1).up.set_filter(count);
    wan(alice_, 1).down.set_filter(count);
  }
  std::vector<Stream> call() const { return {{alice_, peer_, 1300}, {peer_, alice_}}; }
  node::CopyStatus status(MachineId at, MachineId peer) {
    node::Node& node = *network_.node(at);
    const node::Session* session = node.sessions().find(network_.host(peer).id());
    return node.copies().status(world_.now(), *session).value_or(node::CopyStatus());
  }

  void send(const Stream& stream) {
    ByteVector packet = dataplane::testing::make_packet(
        {.tcp = stream.is_tcp,
         .source = *network_.overlay(stream.from),
         .destination = *network_.overlay(stream.to),
         .payload = stream.bytes,
         .source_port = stream.port,
         .fill =
             static_cast<std::uint8_t>(stream.is_quic ? 0x40 + rng_.below(32) : rng_.below(256))});
    Writer(Bytes(packet).last(4)).u32le(static_cast<std::uint32_t>(packets_.size()));
    packets_.push_back({world_.now()});
    network_.send_packet(stream.from, packet);
  }
  // Returns the share of the packets that was lost or late, up to the end of the time.
  double run(const std::vector<Stream>& streams, Nanoseconds time) {
    const auto first = std::ssize(packets_);
    for (Nanoseconds at{}; at < time; at += 1ms, world_.run_for(1ms)) {
      for (const Stream& stream : streams) {
        if (at % stream.interval == 0ns) send(stream);
      }
    }
    double due = 0, late = 0;
    for (const Sent& sent : std::span(packets_).subspan(static_cast<std::size_t>(first))) {
      if (sent.at > world_.now() - kLate) continue;
      ++due;
      late += sent.arrivals == 0 || sent.delay > kLate;
    }
    return late / due;
  }

  void on_packet(MachineId, ConstBytes bytes) override {
    if (bytes[9] == std::byte{1}) return;  // an ICMP error
    Sent& sent = packets_.at(Reader(bytes.last(4)).u32le());
    if (sent.arrivals++ == 0) sent.delay = world_.now() - sent.at;
  }
  void on_message(MachineId, MachineId, const std::string&, ConstBytes) override {}
  void on_ack_result(MachineId, const node::AckCompleted&) override {}

  struct Sent {
    Instant at;
    int arrivals = 0;
    Nanoseconds delay{};
  };
  const LinkConfig good_{.delay = GetParam() % 2 == 0 ? 30ms : 5ms};
  World world_{
      {.seed = static_cast<std::uint64_t>(GetParam()), .trace_entries = 0, .hash_payloads = false}};
  Rng rng_ = world_.fork("faults");
  SiteBuilder sites_{world_};
  Network network_{world_, *this, GetParam() % 4 == 3 ? 0.0 : 1.0};
  MachineId hub_, alice_, peer_;
  std::vector<Sent> packets_;
  int standby_packets_ = 0;
};

INSTANTIATE_TEST_SUITE_P(Seeds, Copies, ::testing::Range(0, uplink_seeds(4, 12)));

TEST_P(Copies, CutOfEitherUplinkLosesNothing) {
  for (const std::size_t uplink : {0, 1}) {
    run(call(), 3s + 1ms * rng_.below(1000));
    ASSERT_TRUE(status(alice_, peer_).is_active) << status(alice_, peer_).text;
    set(alice_, uplink, kCut);
    EXPECT_EQ(run(call(), 12s), 0) << "uplink " << uplink;
    set(alice_, uplink, good_);
  }
}

TEST_P(Copies, OutagesOfOneUplinkAtATimeLoseNothing) {
  run(call(), 3s);
  for (int i = 0; i < 12; ++i) {
    const std::size_t uplink = rng_.below(2);
    set(alice_, uplink, rng_.chance(0.5) ? kCut : LinkConfig{.delay = good_.delay, .loss = 0.3});
    EXPECT_EQ(run(call(), 200ms + 1ms * rng_.below(3000)), 0) << "outage " << i;
    set(alice_, uplink, good_);
    EXPECT_EQ(run(call(), 2s), 0) << "after outage " << i;
  }
}

TEST_P(Copies, TrafficInOneDirectionIsEnough) {
  const std::vector<Stream> control{{peer_, alice_}};
  run(control, 3s);
  set(alice_, 0, kCut);
  EXPECT_EQ(run(control, 10s), 0);
}

TEST_P(Copies, BothEndsMayHaveAStandby) {
  if (peer_ == hub_) return;  // a hub has none
  node::Settings settings;
  settings.copies = true;
  network_.node(peer_)->change_settings(settings);
  add_uplink(peer_);
  run(call(), 5s);
  for (const MachineId machine : {alice_, peer_}) set(machine, 0, kCut);
  EXPECT_EQ(run(call(), 10s), 0);
}

TEST_P(Copies, BothEndsAgreeOnAHubAgainAfterAnOutage) {
  if (peer_ == hub_) return;
  network_.add_hub("second", sites_, sites_.add_site(NatKind::kOpen));
  node::Settings settings;
  settings.copies = true;
  network_.node(peer_)->change_settings(settings);
  add_uplink(peer_);
  run(call(), 5s);
  for (const MachineId machine : {alice_, peer_}) {
    set(machine, 1, kCut);
    run(call(), 8s);
    set(machine, 1, good_);
    run(call(), 35s);
    EXPECT_TRUE(status(alice_, peer_).text.ends_with("to the peer's standby uplink"));
  }
}

TEST_P(Copies, AHubThatAStandbyCannotReachDoesNotInterruptThem) {
  if (peer_ == hub_) return;
  const MachineId second = network_.add_hub("second", sites_, sites_.add_site(NatKind::kOpen));
  node::Settings settings;
  settings.copies = true;
  network_.node(peer_)->change_settings(settings);
  add_uplink(peer_);
  run(call(), 5s);
  // Only the end with the higher Id follows the other's choice, which may be either hub.
  const auto [leader, follower] = std::minmax({alice_, peer_}, [&](auto a, auto b) {
    return network_.host(a).id() < network_.host(b).id();
  });
  for (const MachineId hub : {hub_, second}) {
    const Address blocked =
        world_.net().attachment(world_.machine(hub).attachments()[0]).addresses[0];
    wan(follower, 1).up.set_filter([blocked](Instant, const Packet& packet) {
      return packet.target.address != blocked;
    });
    run(call(), 10s);
    for (int i = 0; i < 40; ++i) {
      run(call(), 1s);
      ASSERT_NE(status(follower, leader).text.find("copied over"), std::string::npos) << i;
    }
  }
}

// TearDown() checks that nothing arrives twice.
TEST_P(Copies, SurviveSkewDuplicationAndRestarts) {
  for (int i = 0; i < 8; ++i) {
    for (const std::size_t uplink : {0, 1}) {
      set(alice_, uplink,
          {.delay = good_.delay + 1ms * rng_.below(uplink == 1 ? 2500 : 100),
           .loss = 0.05,
           .reorder = 0.05,
           .duplicate = 0.05});
    }
    run(call(), 6s);
    if (i % 2 == 0) continue;
    const MachineId machine = rng_.chance(0.5) ? alice_ : peer_;
    world_.crash(machine);
    world_.start(machine);
    for (const std::size_t uplink : {0, 1}) set(alice_, uplink, good_);
    run(call(), 20s);
    EXPECT_TRUE(status(alice_, peer_).is_active) << status(alice_, peer_).text;
    EXPECT_EQ(run(call(), 2s), 0) << "after restart " << i;
  }
}

TEST_P(Copies, FitASmallMtuOnTheStandby) {
  set(alice_, 1, {.delay = good_.delay, .mtu_bytes = 1280});
  run(call(), 3s);
  set(alice_, 0, kCut);
  EXPECT_EQ(run(call(), 400ms), 0);
}

TEST_P(Copies, FasterStandbyDoesNotMoveTheSession) {
  set(alice_, 1, {.delay = good_.delay - 4ms});
  run(call(), 5s);
  const auto route_at = [&](MachineId at, MachineId peer) {
    return network_.node(at)->sessions().find(network_.host(peer).id())->route;
  };
  const auto before = std::pair(route_at(alice_, peer_), route_at(peer_, alice_));
  for (int i = 0; i < 50; ++i) {
    run(call(), 100ms);
    ASSERT_EQ(std::pair(route_at(alice_, peer_), route_at(peer_, alice_)), before);
  }
  EXPECT_GT(status(alice_, peer_).came_first, 200u);
}

TEST_P(Copies, TransfersStayOnOnePathAndSinglePacketsDoNotWakeTheStandby) {
  const std::vector<Stream> transfers{{peer_, alice_, 1200, 10ms, 1, /*is_tcp=*/true},
                                      {alice_, peer_, 100, 10ms, 1, /*is_tcp=*/true},
                                      {alice_, peer_, 100, 1s, 2},
                                      {peer_, alice_, 100, 1s, 2}};
  count_standby_packets();
  run(transfers, 20s);
  EXPECT_LE(standby_packets_, 4);  // its probes

  const std::vector<Stream> download{{peer_, alice_, 1200, 10ms, 5, false, /*is_quic=*/true}};
  run(download, 4s);
  standby_packets_ = 0;
  run(download, 10s);
  EXPECT_LE(standby_packets_, 2);

  run(call(), 3s);
  const std::vector<Stream> in_udp{{peer_, alice_},
                                   {peer_, alice_, 1200, 10ms, 3, false, /*is_quic=*/true},
                                   {peer_, alice_, 1200, 3ms, 4}};
  run(in_udp, 2s);
  const std::uint64_t before = status(peer_, alice_).sent;
  run(in_udp, 12s);
  EXPECT_EQ(status(peer_, alice_).sent - before, 12u * 50);
}

TEST_P(Copies, ControlPacketsKeepTheirCopiesAtTheRateLimit) {
  std::vector<Stream> streams{{alice_, peer_}};
  for (std::uint16_t port = 1; port <= 3; ++port)
    streams.push_back({alice_, peer_, 1000, 6ms, port});
  run(streams, 5s);
  count_standby_packets();
  run(streams, 20s);
  constexpr double kBytesMax = 22 * defaults::kCopyRate / 8;  // with the burst
  EXPECT_LT(standby_packets_, 20 * 50 + kBytesMax / 1100);
  EXPECT_GT(standby_packets_, 20 * 50 + kBytesMax / 1100 / 2);

  set(alice_, 0, kCut);
  const std::size_t first = packets_.size();
  run(streams, 1s);
  world_.run_for(kLate);
  for (std::size_t i = first; i < packets_.size(); ++i) {
    const bool is_control =
        (packets_[i].at - packets_[first].at) % 20ms == 0ns && packets_[i].at != packets_[i - 1].at;
    EXPECT_TRUE(!is_control || (packets_[i].arrivals == 1 && packets_[i].delay <= kLate));
  }
}

TEST_P(Copies, EndWithTheTrafficAndWithTheSetting) {
  run(call(), 3s);
  world_.run_for(3s);
  count_standby_packets();
  world_.run_for(20s);
  EXPECT_LE(standby_packets_, 2);

  run(call(), 3s);
  network_.node(alice_)->change_settings({});
  run(call(), 5s);
  standby_packets_ = 0;
  EXPECT_EQ(run(call(), 10s), 0);
  EXPECT_LE(standby_packets_, 2);
}

TEST_P(Copies, UseAnotherHubIfTheStandbyCannotReachOne) {
  if (peer_ == hub_) return;
  const MachineId second = network_.add_hub("second", sites_, sites_.add_site(NatKind::kOpen));
  ASSERT_TRUE(network_.wait(30s, [&] { return network_.all_peers_online(); }, 100ms));
  const auto wan_of = [&](MachineId machine, std::size_t uplink) {
    return world_.net().wan_of(world_.machine(machine).attachments()[uplink]);
  };
  for (const MachineId blocked : {hub_, second, hub_}) {
    for (const MachineId hub : {hub_, second})
      world_.net()
          .pair_link(wan_of(alice_, 1), wan_of(hub, 0))
          .set_config(hub == blocked ? kCut : LinkConfig());
    run(call(), 10s);
    const std::string text = status(alice_, peer_).text;
    EXPECT_TRUE(text.ends_with(blocked == second ? "through hub" : "through second")) << text;
  }
}

TEST_P(Copies, MeteredPeerSendsThemOnlyByItsOwnChoice) {
  node::Settings settings;
  settings.metered = true;
  for (const bool agrees : {false, true}) {
    settings.copies = agrees;
    network_.node(peer_)->change_settings(settings);
    run(call(), 3s);
    EXPECT_EQ(status(peer_, alice_).is_active, agrees);
  }
}

TEST_P(Copies, ResumeWhenTheStandbysInterfaceReturns) {
  node::Node& alice = *network_.node(alice_);
  const auto both = alice.local_endpoints().uplinks();
  run(call(), 3s);
  for (const Nanoseconds absence : {100ms, 1000ms, 5000ms}) {
    alice.set_uplinks(world_.now(), {both[0]});
    run(call(), absence);
    alice.set_uplinks(world_.now(), both);
    run(call(), 4s);
    EXPECT_TRUE(status(alice_, peer_).is_active) << absence / 1ms << " ms";
  }
}

// The hub cannot tell this from a forged source address.
TEST_P(Copies, NeedProofThatTheStandbyReceives) {
  wan(alice_, 1).down.set_filter([&](Instant, const Packet&) { return ++standby_packets_ < 0; });
  EXPECT_EQ(run(call(), 10s), 0);
  EXPECT_FALSE(status(alice_, peer_).is_active);
  EXPECT_LT(standby_packets_, 100);  // the responses to 4 attempts a second, and to probes
}

}  // namespace
}  // namespace ginnel::sim
