// Recovery of one-way traffic after suspend or roaming.
#include <gtest/gtest.h>

#include <algorithm>

#include "sim/nodes/network.h"

namespace ginnel::sim {
namespace {

constexpr Nanoseconds kHopDelay = 12'500us;
constexpr Nanoseconds kPacketInterval = 20ms;

// Never replies, so any traffic from the receiver originates in its node.
struct PacketRecorder : Workload {
  explicit PacketRecorder(World& w) : world(w) {}
  void on_message(MachineId, MachineId, const std::string&, ConstBytes) override {}
  void on_ack_result(MachineId, const node::AckCompleted&) override {}
  void on_packet(MachineId at, ConstBytes) override {
    last[at] = world.now();
    ++count[at];
  }
  World& world;
  std::map<MachineId, Instant> last;
  std::map<MachineId, int> count;
};

// A hub, a sender and a passive receiver.
struct OneWayFlow {
  explicit OneWayFlow(NatKind kind)
      : world({.seed = 7, .trace_entries = 0, .hash_payloads = false}),
        sites(world),
        arrivals(world),
        network(world, arrivals) {
    hub = network.add_hub("hub", sites, site(NatKind::kOpen));
    world.run_for(100ms);
    sender = network.add_peer("talker", sites, site(kind));
    receiver = network.add_peer("listener", sites, site(kind));
    EXPECT_TRUE(network.wait(10s, [&] { return network.all_peers_online(); }));
    send_for(10s);
  }
  Site site(NatKind kind) {
    return sites.add_site(kind, {.wan = symmetric_link({.delay = kHopDelay})});
  }

  // Sends one IPv4 packet, which is dropped if there is no path.
  void send_packet() {
    ByteVector packet(28);
    packet[0] = std::byte{0x45};
    packet[3] = std::byte{28};
    packet[9] = std::byte{253};  // RFC 3692: for experiments
    std::ranges::copy(network.overlay(sender)->wire(), packet.begin() + 12);
    std::ranges::copy(network.overlay(receiver)->wire(), packet.begin() + 16);
    (void)network.send_packet(sender, packet);
  }
  void send_for(Nanoseconds duration) {
    const Instant end = world.now() + duration;
    while (world.now() < end) {
      send_packet();
      world.run_for(kPacketInterval);
    }
  }
  // Returns the time until the next delivery, or nullopt on timeout.
  std::optional<Nanoseconds> stall(Nanoseconds timeout) {
    const Instant start = world.now();
    world.run_for(2 * kHopDelay);  // drain in-flight packets
    const int before = arrivals.count[receiver];
    while (world.now() - start < timeout) {
      send_packet();
      world.run_for(kPacketInterval);
      if (arrivals.count[receiver] > before) return arrivals.last[receiver] - start;
    }
    return std::nullopt;
  }
  void roam_receiver(NatKind kind) {
    world.detach(world.machine(receiver).attachments().front());
    sites.attach(receiver, site(kind));
  }

  World world;
  SiteBuilder sites;
  PacketRecorder arrivals;
  Network network;
  MachineId hub;
  MachineId sender;
  MachineId receiver;
};

// A receive-only peer has no application traffic that would reveal its new address.
TEST(Resume, DirectPathRecoversAfterReceiverRoams) {
  OneWayFlow env(NatKind::kPortrestricted);
  ASSERT_EQ(env.network.path(env.sender, env.receiver), PathKind::kPunched);
  env.roam_receiver(NatKind::kPortrestricted);
  const auto elapsed = env.stall(10s);
  ASSERT_TRUE(elapsed);
  EXPECT_LE(*elapsed, 1s);
}
TEST(Resume, RelayedPathRecoversAfterReceiverRoams) {
  OneWayFlow env(NatKind::kSymmetric);
  ASSERT_EQ(env.network.path(env.sender, env.receiver), PathKind::kRelayUdp);
  env.roam_receiver(NatKind::kSymmetric);
  const auto elapsed = env.stall(10s);
  ASSERT_TRUE(elapsed);
  EXPECT_LE(*elapsed, 1s);
}
TEST(Resume, RecoversAfterReceiverSuspend) {
  for (const NatKind kind : {NatKind::kPortrestricted, NatKind::kSymmetric}) {
    OneWayFlow env(kind);
    env.world.suspend(env.receiver);
    env.send_for(60s);
    env.world.resume(env.receiver);
    const auto elapsed = env.stall(10s);
    ASSERT_TRUE(elapsed);
    EXPECT_LE(*elapsed, 1s);
  }
}
TEST(Resume, RecoversAfterSenderSuspend) {
  for (const NatKind kind : {NatKind::kPortrestricted, NatKind::kSymmetric}) {
    OneWayFlow env(kind);
    env.world.suspend(env.sender);
    env.world.run_for(60s);
    env.world.resume(env.sender);
    const auto elapsed = env.stall(10s);
    ASSERT_TRUE(elapsed);
    EXPECT_LE(*elapsed, 1s);
  }
}

}  // namespace
}  // namespace ginnel::sim
