// Streams between whole nodes while the ground moves: bytes arrive as they are, both ways.
#include <gtest/gtest.h>

#include "sim/network.h"

namespace ginnel::sim {
namespace {

constexpr Nanoseconds kStreamHop = 12'500us;
constexpr Nanoseconds kStreamStep = 20ms;
constexpr std::size_t kStreamBytes = 3'000'000;

// The byte at this place, of the way from `who`.
std::byte byte_at(std::size_t place, MachineId who) {
  return static_cast<std::byte>(((place + who.value()) * 2654435761U) >> 13U);
}

struct NoPrograms : Programs {
  void message(MachineId, MachineId, const std::string&, ConstBytes) override {}
  void settled(MachineId, const node::AckSettled&) override {}
  void packet(MachineId, ConstBytes) override {}
};

// A program at each end of one stream: it writes and reads what it can, and compares.
struct Ending {
  MachineId machine;
  MachineId other;
  std::optional<node::StreamId> stream;
  std::size_t written = 0;
  std::size_t read = 0;
  bool finished = false;
  bool ended = false;
  bool wrong = false;
  std::optional<Errc> error;

  bool done() const { return finished && ended && read == kStreamBytes && !wrong; }
  void turn(node::Node& node) {
    write(node);
    read_all(node);
  }
  void write(node::Node& node) {
    std::array<std::byte, 8192> bytes;
    while (written < kStreamBytes) {
      const std::size_t size = std::min(bytes.size(), kStreamBytes - written);
      for (std::size_t i = 0; i < size; ++i) bytes[i] = byte_at(written + i, machine);
      const auto taken = node.streams().write(*stream, ConstBytes(bytes).first(size));
      if (!taken) return note(taken.error());
      written += *taken;
    }
    if (!finished) finished = node.streams().finish(*stream).has_value();
  }
  void read_all(node::Node& node) {
    std::array<std::byte, 8192> room;
    while (!ended && !error) {
      const auto got = node.streams().read(*stream, room);
      if (!got) return note(got.error());
      ended = *got == 0;
      for (std::size_t i = 0; i < *got; ++i) wrong |= room[i] != byte_at(read + i, other);
      read += *got;
    }
  }
  void note(const Error& what) {
    if (what.code != Errc::kWouldBlock) error = what.code;
  }
};

// A hub, and two peers with one stream between them, on lines of 4 Mbit/s.
struct Valley {
  explicit Valley(NatKind kind)
      : world({.seed = 11, .trace_entries = 0, .hash_payloads = false}),
        places(world),
        network(world, programs) {
    hub = network.add_hub("hub", places, site(NatKind::kOpen));
    world.run_for(100ms);
    a.machine = b.other = network.add_peer("alice", places, site(kind));
    b.machine = a.other = network.add_peer("bob", places, site(kind));
    EXPECT_TRUE(network.wait(10s, [&] { return network.all_know_each_other(); }));
    open();
  }
  Site site(NatKind kind) {
    return places.add_site(kind, {.wan = both({.delay = kStreamHop, .rate_bits = 4'000'000})});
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
  // In place of the network's own programs.
  void listen(Ending& end) {
    auto& host = world.host<NodeHost>(end.machine);
    host.on_event([&end, &host](Instant, const node::Event& event) {
      if (const auto* offered = std::get_if<node::StreamOffered>(&event)) {
        if (host.node()->streams().accept(offered->id)) end.stream = offered->id;
      } else if (const auto* opened = std::get_if<node::StreamOpened>(&event)) {
        if (opened->stream) end.stream = *opened->stream;
      }
    });
  }
  void turn() {
    for (Ending* end : {&a, &b}) {
      if (!world.machine(end->machine).is_running()) continue;
      end->turn(*network.node(end->machine));
      world.poke(end->machine);
    }
    world.run_for(kStreamStep);
  }
  void run(Nanoseconds time) {
    for (const Instant end = world.now() + time; world.now() < end;) turn();
  }
  // All of it, both ways, unchanged.
  void expect_whole(Nanoseconds patience = 120s) {
    for (const Instant end = world.now() + patience;
         world.now() < end && !(a.done() && b.done());) {
      turn();
    }
    for (const Ending* end : {&a, &b}) {
      EXPECT_FALSE(end->wrong);
      EXPECT_FALSE(end->error) << code_name(*end->error);
      EXPECT_EQ(end->read, kStreamBytes);
      EXPECT_TRUE(end->done());
    }
  }
  AttachmentId wan_of(MachineId machine) {
    return world.net().wan_of(world.machine(machine).attachments().front());
  }

  NoPrograms programs;
  World world;
  Places places;
  Network network;
  MachineId hub;
  Ending a;
  Ending b;
};

TEST(StreamsOnTheMove, ArriveWholeWhenThePeerRoams) {
  for (const NatKind kind : {NatKind::kPortrestricted, NatKind::kSymmetric}) {
    Valley valley(kind);
    for (const MachineId mover : {valley.a.machine, valley.b.machine}) {
      valley.world.detach(valley.world.machine(mover).attachments().front());
      valley.places.put(mover, valley.site(kind));
      valley.run(1s);
    }
    valley.expect_whole();
  }
}

TEST(StreamsOnTheMove, ArriveWholeWhenTheDirectPathIsCut) {
  Valley valley(NatKind::kPortrestricted);
  const std::array one{valley.wan_of(valley.a.machine)};
  const std::array other{valley.wan_of(valley.b.machine)};
  valley.world.net().block(valley.world.now(), one, other);
  valley.world.net().block(valley.world.now(), other, one);
  valley.expect_whole();
}

TEST(StreamsOnTheMove, ArriveWholeWhenTheHubThatRelaysThemRestarts) {
  Valley valley(NatKind::kSymmetric);
  valley.world.crash(valley.hub);
  valley.run(10s);
  valley.world.start(valley.hub);
  valley.expect_whole();
}

TEST(StreamsOnTheMove, ArriveWholeWhenEveryNatForgetsItsMappings) {
  Valley valley(NatKind::kPortrestricted);
  Topology& net = valley.world.net();
  for (std::uint32_t i = 0; i < net.boxes(); ++i) net.box(BoxId{i}).nat.flush();
  valley.expect_whole();
}

TEST(StreamsOnTheMove, ArriveWholeWhenThePathTakesSmallerPacketsOnly) {
  Valley valley(NatKind::kPortrestricted);
  Attachment& wan = valley.world.net().attachment(valley.wan_of(valley.b.machine));
  const Disturbance narrow{.until = valley.world.now() + 10min, .mtu_bytes = 1300};
  wan.up.disturb(valley.world.now(), narrow);
  wan.down.disturb(valley.world.now(), narrow);
  valley.expect_whole();
}

TEST(StreamsOnTheMove, ArriveWholeWhenAMachineSleepsAMinuteWithinRetain) {
  Valley valley(NatKind::kPortrestricted);
  for (const Ending* end : {&valley.a, &valley.b}) {
    valley.network.node(end->machine)->change_settings({.retain = 120s});
  }
  valley.world.suspend(valley.b.machine);
  valley.run(60s);
  valley.world.resume(valley.b.machine);
  valley.expect_whole();
}

TEST(StreamsOnTheMove, EndAtBothEndsWhenAMachineSleepsLongerThanRetain) {
  Valley valley(NatKind::kPortrestricted);
  valley.world.suspend(valley.b.machine);
  valley.run(60s);
  EXPECT_EQ(valley.a.error, Errc::kUnreachable);
  valley.world.resume(valley.b.machine);
  valley.run(10s);
  EXPECT_EQ(valley.b.error, Errc::kUnreachable);
  EXPECT_FALSE(valley.a.wrong || valley.b.wrong);
}

}  // namespace
}  // namespace ginnel::sim
