// Bidirectional stream integrity between full nodes under network faults.
#include <gtest/gtest.h>

#include "node/messaging/streams.h"
#include "sim/nodes/network.h"

namespace ginnel::sim {
namespace {

constexpr Nanoseconds kStreamHop = 12'500us;
constexpr Nanoseconds kStreamStep = 20ms;
constexpr std::size_t kStreamBytes = 3'000'000;

std::byte byte_at(std::size_t offset, MachineId sender) {
  return static_cast<std::byte>(((offset + sender.value()) * 2654435761U) >> 13U);
}

struct NullWorkload : Workload {
  void on_message(MachineId, MachineId, const std::string&, ConstBytes) override {}
  void on_ack_result(MachineId, const node::AckCompleted&) override {}
  void on_packet(MachineId, ConstBytes) override {}
  void on_datagram_sent(MachineId from, ConstBytes bytes) override {
    if (bytes.size() >= 16 && bytes[0] == std::byte{4})
      last_data[from] = to_vector(bytes.first(16));
  }
  std::map<MachineId, ByteVector> last_data;  // the header of a WireGuard data message
};

// One end of the stream. Writes a pattern and verifies the other end's.
struct StreamPeer {
  MachineId machine;
  MachineId other;
  std::optional<node::StreamId> stream;
  std::size_t written = 0;
  std::size_t read = 0;
  bool finished = false;
  bool saw_eof = false;
  bool corrupted = false;
  std::optional<Errc> error;

  bool done() const { return finished && saw_eof && read == kStreamBytes && !corrupted; }
  void step(node::Node& node) {
    write(node);
    read_all(node);
  }
  void write(node::Node& node) {
    std::array<std::byte, 8192> bytes;
    while (written < kStreamBytes) {
      const std::size_t size = std::min(bytes.size(), kStreamBytes - written);
      for (std::size_t i = 0; i < size; ++i) bytes[i] = byte_at(written + i, machine);
      const auto accepted = node.streams().write(*stream, ConstBytes(bytes).first(size));
      if (!accepted) return record_error(accepted.error());
      written += *accepted;
    }
    if (!finished) finished = node.streams().finish(*stream).has_value();
  }
  void read_all(node::Node& node) {
    while (!saw_eof && !error) {
      const auto got = node.streams().take(*stream);
      if (!got) return record_error(got.error());
      saw_eof = got->empty();
      for (std::size_t i = 0; i < got->size(); ++i)
        corrupted |= (*got)[i] != byte_at(read + i, other);
      read += got->size();
    }
  }
  void record_error(const Error& failure) {
    if (failure.code != Errc::kWouldBlock) error = failure.code;
  }
};

// A hub and two peers with one stream, on 4 Mbit/s links.
struct StreamFixture {
  explicit StreamFixture(NatKind kind)
      : world({.seed = 11, .trace_entries = 0, .hash_payloads = false}),
        sites(world),
        network(world, workload) {
    hub = network.add_hub("hub", sites, site(NatKind::kOpen));
    world.run_for(100ms);
    a.machine = b.other = network.add_peer("alice", sites, site(kind));
    b.machine = a.other = network.add_peer("bob", sites, site(kind));
    EXPECT_TRUE(network.wait(10s, [&] { return network.all_peers_online(); }));
    open();
  }
  Site site(NatKind kind) {
    return sites.add_site(kind,
                          {.wan = symmetric_link({.delay = kStreamHop, .rate_bits = 4'000'000})});
  }
  void open() {
    listen(a);
    listen(b);
    node::Node& bob = *network.node(b.machine);
    bob.streams().subscribe("logs");
    network.node(a.machine)->streams().open(world.now(), 1, "bob", "logs", 10s);
    world.poke(a.machine);
    EXPECT_TRUE(network.wait(5s, [&] { return a.stream && b.stream; }));
    run(1s);
  }
  // Replaces the Network's event handler.
  void listen(StreamPeer& end) {
    auto& host = world.host<NodeHost>(end.machine);
    host.on_event([&end, &host](Instant, const node::Event& event) {
      if (const auto* offered = std::get_if<node::StreamIncoming>(&event)) {
        if (host.node()->streams().accept(offered->id)) end.stream = offered->id;
      } else if (const auto* opened = std::get_if<node::StreamOpened>(&event)) {
        if (opened->stream) end.stream = *opened->stream;
      }
    });
  }
  void step() {
    for (StreamPeer* end : {&a, &b}) {
      if (!world.machine(end->machine).is_running()) continue;
      end->step(*network.node(end->machine));
      world.poke(end->machine);
    }
    world.run_for(kStreamStep);
  }
  void run(Nanoseconds time) {
    for (const Instant end = world.now() + time; world.now() < end;) step();
  }
  // Expects all data to arrive intact in both directions.
  void expect_complete(Nanoseconds timeout = 120s) {
    for (const Instant end = world.now() + timeout; world.now() < end && !(a.done() && b.done());) {
      step();
    }
    for (const StreamPeer* end : {&a, &b}) {
      EXPECT_FALSE(end->corrupted);
      EXPECT_FALSE(end->error) << code_name(*end->error);
      EXPECT_EQ(end->read, kStreamBytes);
      EXPECT_TRUE(end->done());
    }
  }
  AttachmentId wan_of(MachineId machine) {
    return world.net().wan_of(world.machine(machine).attachments().front());
  }

  NullWorkload workload;
  World world;
  SiteBuilder sites;
  Network network;
  MachineId hub;
  StreamPeer a;
  StreamPeer b;
};

TEST(StreamFaults, SurvivesRoaming) {
  for (const NatKind kind : {NatKind::kPortrestricted, NatKind::kSymmetric}) {
    StreamFixture env(kind);
    for (const MachineId mover : {env.a.machine, env.b.machine}) {
      env.world.detach(env.world.machine(mover).attachments().front());
      env.sites.attach(mover, env.site(kind));
      env.run(1s);
    }
    env.expect_complete();
  }
}

TEST(StreamFaults, SurvivesDirectPathCut) {
  StreamFixture env(NatKind::kPortrestricted);
  const std::array one{env.wan_of(env.a.machine)};
  const std::array other{env.wan_of(env.b.machine)};
  env.world.net().block(env.world.now(), one, other);
  env.world.net().block(env.world.now(), other, one);
  env.expect_complete();
}

TEST(StreamFaults, SurvivesRelayRestart) {
  StreamFixture env(NatKind::kSymmetric);
  env.world.crash(env.hub);
  env.run(10s);
  env.world.start(env.hub);
  env.expect_complete();
}

TEST(StreamFaults, SurvivesNatRebinding) {
  StreamFixture env(NatKind::kPortrestricted);
  Topology& net = env.world.net();
  for (std::uint32_t i = 0; i < net.boxes(); ++i) net.box(BoxId{i}).nat.flush();
  env.expect_complete();
}

TEST(StreamFaults, SurvivesMtuDrop) {
  StreamFixture env(NatKind::kPortrestricted);
  Attachment& wan = env.world.net().attachment(env.wan_of(env.b.machine));
  const Impairment low_mtu{.until = env.world.now() + 10min, .mtu_bytes = 1300};
  wan.up.impair(env.world.now(), low_mtu);
  wan.down.impair(env.world.now(), low_mtu);
  env.expect_complete();
}

TEST(StreamFaults, SurvivesSuspend) {
  StreamFixture env(NatKind::kPortrestricted);
  env.world.suspend(env.b.machine);
  env.run(60s);
  env.world.resume(env.b.machine);
  env.expect_complete();
}

// The forger sees the traffic, so its errors quote real packets.
TEST(StreamFaults, SurvivesForgedIcmpErrorsOnASlowLossyLink) {
  StreamFixture env(NatKind::kOpen);
  Attachment& wan = env.world.net().attachment(env.wan_of(env.a.machine));
  for (Link* link : {&wan.up, &wan.down})
    link->set_config({.delay = 150ms, .loss = 0.15, .rate_bits = 128'000});
  int forged = 0;
  for (const Instant end = env.world.now() + 90s; env.world.now() < end; env.step()) {
    for (const StreamPeer* victim : {&env.a, &env.b}) {
      node::Node& node = *env.network.node(victim->machine);
      const auto at = node.sessions().find(env.network.host(victim->other).id())->udp_endpoint();
      if (!at) continue;
      node.handle_port_unreachable(env.world.now(), *at, env.workload.last_data[victim->machine]);
      ++forged;
    }
  }
  EXPECT_GT(forged, 1000);
  EXPECT_FALSE(env.a.error || env.b.error || env.a.corrupted || env.b.corrupted);
}

TEST(StreamFaults, AbortsBothEndsAfterALongSuspend) {
  StreamFixture env(NatKind::kPortrestricted);
  env.world.suspend(env.b.machine);
  env.world.run_for(16min);
  env.step();
  EXPECT_EQ(env.a.error, Errc::kUnreachable);
  env.world.resume(env.b.machine);
  env.run(10s);
  EXPECT_EQ(env.b.error, Errc::kUnreachable);
  EXPECT_FALSE(env.a.corrupted || env.b.corrupted);
}

}  // namespace
}  // namespace ginnel::sim
