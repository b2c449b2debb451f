#include <ginnel/sim.h>

#include <map>

#include "api/node_impl.h"
#include "base/assert.h"
#include "node/admin/administration.h"
#include "node/core/identity/bootstrap.h"
#include "sim/library/world_driver.h"
#include "sim/world/site_builder.h"

namespace ginnel::sim::inline library {
namespace {

const Prefix kOverlay = *Prefix::parse("10.66.0.0/16");
constexpr std::string_view kHub = "hub";
// Allows for retries; enrollment normally takes one or two RTTs.
constexpr Nanoseconds kJoinTimeout = 60s;

NatKind kind_of(Nat nat) {
  if (nat == Nat::kHome) return NatKind::kPortrestricted;
  return nat == Nat::kSymmetric ? NatKind::kSymmetric : NatKind::kOpen;
}

}  // namespace

struct Network::World {
  struct Member {
    MachineId machine;
    AttachmentId wan;  // internet-facing attachment
    Node node;
  };

  explicit World(std::uint64_t seed)
      : world({.seed = seed, .trace_entries = 0, .hash_payloads = false}),
        sites(world),
        rng(world.fork("library")) {}

  NodeSetup first_hub_setup();
  NodeSetup invite(std::string_view name);
  Member& add(NodeSetup setup, Nat nat);
  Member& member(std::string_view name);
  void configure_direction(const Member& from, const Member& to, const LinkOptions& link);

  sim::World world;
  SiteBuilder sites;
  Rng rng;
  bool busy = false;
  crypto::NetworkPublic network;
  std::map<std::string, Member, std::less<>> members;
};

NodeSetup Network::World::first_hub_setup() {
  NodeSetup setup{.name = std::string(kHub), .identity = {}, .token = {}, .config = {}};
  auto identity = node::create_network({setup.name, kOverlay}, rng, world.wall());
  GINNEL_ASSERT(identity);
  setup.identity = *std::move(identity);
  setup.config.hub = node::HubConfig{.public_endpoint = {}, .probe_port = kHubPort + 1};
  setup.config.network_name = "home";
  setup.config.overlay_v4 = kOverlay;
  network = setup.identity.network;
  return setup;
}

NodeSetup Network::World::invite(std::string_view name) {
  const MachineId hub = members.find(kHub)->second.machine;
  auto token = world.host<NodeHost>(hub).node()->admin().invite(world.now(), {});
  GINNEL_ASSERT(token);
  world.poke(hub);
  return {.name = std::string(name),
          .identity = node::make_identity(Role::kPeer, network, rng),
          .token = *std::move(token),
          .config = {}};
}

Network::World::Member& Network::World::add(NodeSetup setup, Nat nat) {
  GINNEL_ASSERT(!busy);  // this call advances time, so it must not run in a handler
  GINNEL_ASSERT(members.size() < kNodesMax);
  const std::string name = setup.name;
  setup.all_channels = false;
  setup.config.gossip = swim::Config::wan();
  // Links to the hub are ideal by default, so its relay would bypass every impaired link.
  setup.config.prefer = path::Preference::kDirect;
  const MachineId machine = world.add_machine(name, std::make_unique<NodeHost>(std::move(setup)));
  const AttachmentId attachment = sites.attach(machine, sites.add_site(kind_of(nat)));
  world.start(machine);
  const Instant end = world.now() + kJoinTimeout;
  while (!world.host<NodeHost>(machine).node() && world.now() < end) world.run_for(1ms);
  GINNEL_ASSERT(world.host<NodeHost>(machine).node());  // fails if the name is invalid
  Node node(std::make_unique<api::NodeImpl>(std::make_unique<WorldDriver>(world, machine, busy)));
  const AttachmentId wan = world.net().wan_of(attachment);
  return members.emplace(name, Member{machine, wan, std::move(node)}).first->second;
}

Network::World::Member& Network::World::member(std::string_view name) {
  const auto it = members.find(name);
  return it != members.end() ? it->second : add(invite(name), Nat::kNone);
}

void Network::World::configure_direction(const Member& from, const Member& to,
                                         const LinkOptions& link) {
  world.net()
      .pair_link(from.wan, to.wan)
      .set_config({.delay = link.rtt / 2,
                   .jitter = link.jitter,
                   .loss = link.loss,
                   .burst = {},
                   .rate_bits = link.bits_per_second});
}

Network::Network(std::uint64_t seed) : world_(std::make_unique<World>(seed)) {
  world_->add(world_->first_hub_setup(), Nat::kNone);
}

Network::~Network() = default;

Node& Network::add(std::string_view name, Nat nat) {
  GINNEL_ASSERT(!world_->members.contains(name));
  return world_->add(world_->invite(name), nat).node;
}

Node& Network::operator[](std::string_view name) { return world_->member(name).node; }

void Network::link(std::string_view a, std::string_view b, const LinkOptions& link) {
  const World::Member& one = world_->member(a);
  const World::Member& other = world_->member(b);
  world_->configure_direction(one, other, link);
  world_->configure_direction(other, one, link);
}

void Network::run_for(std::chrono::nanoseconds duration) {
  if (!world_->busy) world_->world.run_for(duration);
}

bool Network::run_until(const std::function<bool()>& predicate, std::chrono::nanoseconds limit) {
  const Instant end = world_->world.now() + limit;
  while (!predicate()) {
    if (world_->busy || world_->world.now() >= end) return false;
    world_->world.run_for(1ms);
  }
  return true;
}

std::chrono::nanoseconds Network::now() const { return world_->world.now() - Instant{}; }

}  // namespace ginnel::sim::inline library
