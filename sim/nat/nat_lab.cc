#include "sim/nat/nat_lab.h"

#include <algorithm>

#include "base/assert.h"

namespace ginnel::sim {

NatLab::NatLab(const NatConditions& conditions)
    : world({.seed = conditions.seed, .trace_entries = 0, .hash_payloads = false}),
      network(world, *this, 0.5),
      conditions_(conditions),
      sites_(world),
      rng_(world.fork("nat lab")) {
  add_hub();
  send_packets();
}

void NatLab::add_hub_behind_router() {
  hub_site_ = sites_.add_site(*conditions_.hub_router,
                              {.wan = symmetric_link({.delay = rng_.between(5ms, 40ms)})});
  NatBox& router = world.net().box(hub_site_->homes.front()).nat;
  const Endpoint inside{Address::v4(192, 168, 1, 2), kHubPort};
  router.forward(conditions_.hub_port, inside);
  if (conditions_.forwards_probe_port)
    router.forward(static_cast<std::uint16_t>(conditions_.hub_port + 1),
                   {inside.address, kHubPort + 1});
  network.configure([&](node::Config& config) {
    config.hub->public_endpoint = {router.outside(), conditions_.hub_port};
    config.hub->alternate_endpoints = {inside};
    config.hub->alternate_texts = {inside.text()};
  });
  network.add_hub("hub", sites_, *hub_site_);
  network.configure({});
  world.run_for(100ms);
}

void NatLab::add_hub() {
  if (conditions_.hub_router && !hub_site_) return add_hub_behind_router();
  const LinkPair wan = symmetric_link({.delay = rng_.between(5ms, 40ms)});
  network.add_hub("hub" + std::string(network.hubs().size(), 'x'), sites_,
                  sites_.add_site(NatKind::kOpen, {.wan = wan}));
  world.run_for(100ms);
}

MachineId NatLab::add(NatKind kind) { return add_site(kind, 1).front(); }

std::vector<MachineId> NatLab::add_site(NatKind kind, std::size_t peers) {
  const LinkPair wan = symmetric_link({.delay = rng_.between(5ms, 40ms), .loss = conditions_.loss});
  return add_peers(sites_.add_site(kind, {.wan = wan}), peers);
}

std::vector<MachineId> NatLab::add_peers(const Site& site, std::size_t peers) {
  std::vector<MachineId> out;
  while (out.size() < peers)
    out.push_back(network.add_peer("peer-" + std::to_string(network.nodes().size()), sites_, site));
  const bool is_online = network.wait(60s, [&] { return network.all_peers_online(); }, 500ms);
  GINNEL_ASSERT(is_online);
  world.run_for(3s);
  if (site.kind != NatKind::kOpen && conditions_.flows_per_second > 0)
    open_other_flows(out.front());
  return out;
}

AttachmentId NatLab::wan_of(MachineId peer) {
  return world.net().wan_of(world.machine(peer).attachments().front());
}

NatBox& NatLab::nat_of(MachineId peer) {
  return world.net().box(*world.net().attachment(wan_of(peer)).box).nat;
}

void NatLab::open_other_flows(MachineId peer) {
  const auto port = static_cast<std::uint16_t>(1024 + rng_.below(60'000));
  Flow flow{{Address::v4(192, 168, 1, 250), port}, {Address::v4(192, 0, 2, 1), 443}};
  (void)nat_of(peer).outbound(world.now(), flow);
  const auto gap_max = std::chrono::duration_cast<Nanoseconds>(2s / conditions_.flows_per_second);
  world.call_at(world.now() + rng_.between(1ns, gap_max),
                [this, peer](World&) { open_other_flows(peer); });
}

void NatLab::send_packets() {
  for (const auto& [from, to] : flows_) {
    ByteVector packet(28);
    packet[0] = std::byte{0x45};
    packet[3] = std::byte{28};
    packet[9] = std::byte{253};  // RFC 3692: for experiments
    std::ranges::copy(network.overlay(from)->wire(), packet.begin() + 12);
    std::ranges::copy(network.overlay(to)->wire(), packet.begin() + 16);
    network.send_packet(from, packet);
    ++sent;
  }
  world.call_at(world.now() + (flows_.empty() ? 10ms : 200ms), [this](World&) { send_packets(); });
}

bool NatLab::is_direct(MachineId a, MachineId b) {
  const auto direct = [](PathKind kind) {
    return kind == PathKind::kDirect || kind == PathKind::kPunched;
  };
  return direct(network.path(a, b)) && direct(network.path(b, a));
}

std::optional<Nanoseconds> NatLab::wait_direct(MachineId a, MachineId b, Nanoseconds limit) {
  const Instant start = world.now();
  if (!network.wait(limit, [&] { return is_direct(a, b); }, 50ms)) return std::nullopt;
  return world.now() - start;
}

std::optional<Nanoseconds> time_to_direct(NatKind a, NatKind b, const NatConditions& conditions) {
  if (conditions.seed % 2 == 0) std::swap(a, b);
  NatLab lab(conditions);
  const MachineId from = lab.add(a), to = lab.add(b);
  lab.start_traffic(from, to);
  return lab.wait_direct(from, to);
}

}  // namespace ginnel::sim
