// Runs Workers in virtual time, under the control of tests/support/invariant/sim_cluster.py. Reads
// commands from standard input, and writes the workers' events to standard output.
//
// usage: invariant_sim SEED RETAIN_SECONDS WATCH_LIMIT
#include <iostream>
#include <sstream>

#include "node/admin/administration.h"
#include "node/core/identity/bootstrap.h"
#include "sim/nodes/node_host.h"
#include "sim/world/site_builder.h"
#include "sim_process.h"

namespace ginnel::invariant {
namespace {

template <class T>
T next(std::istream& words) {
  T out{};
  words >> out;
  return out;
}

class Simulation {
 public:
  Simulation(std::uint64_t seed, Nanoseconds retain, std::uint32_t watch_limit)
      : world_({.seed = seed, .trace_entries = 0, .hash_payloads = false}),
        sites_(world_),
        rng_(world_.fork("invariant")),
        retain_(retain),
        watch_limit_(watch_limit) {}

  void execute(std::istream& words) {
    const auto command = next<std::string>(words);
    if (command == "run") {
      world_.run_for(std::chrono::microseconds(next<std::int64_t>(words)));
      std::cout << "now " << world_.now().ns;
      for (const auto& [name, member] : members_)
        std::cout << " " << name << "=" << member.sent_bytes;
      std::cout << std::endl;
    } else if (command == "add") {
      add(next<std::string>(words));
    } else if (command == "allow") {
      allow(words);
    } else if (command == "revoke") {
      (void)hub().admin().revoke(world_.now(), next<std::string>(words)).value();
      poke_hub();
    } else {
      control(members_.at(next<std::string>(words)), command, words);
    }
  }

 private:
  struct Member {
    sim::MachineId machine;
    sim::AttachmentId attachment;
    sim::LinkConfig link{.delay = 5ms, .jitter = 1ms, .burst = {}};
    std::uint64_t sent_bytes = 0;                             // of UDP payload
    std::vector<std::shared_ptr<SimProcess>> processes = {};  // only the last can be alive
    std::shared_ptr<outbox::MemoryStorage> disk = std::make_shared<outbox::MemoryStorage>();
  };

  void control(Member& member, const std::string& command, std::istream& words) {
    if (command == "start") {
      member.processes.push_back(std::make_shared<SimProcess>(
          world_, member.machine, next<std::string>(words), *member.disk));
      member.processes.back()->launch();
    } else if (command == "command") {
      member.processes.back()->push_command({std::istreambuf_iterator<char>(words), {}});
    } else if (command == "kill") {
      member.processes.back()->kill();
    } else if (command == "clock") {
      const Wall target = world_.wall() + std::chrono::seconds(next<std::int64_t>(words));
      world_.jump_wall(member.machine, target - world_.clock(member.machine).wall);
    } else if (command == "loss") {
      member.link.loss = next<double>(words);
      configure_link(member);
    } else if (command == "rate") {
      member.link.rate_bits = next<std::uint64_t>(words);
      configure_link(member);
    } else {
      throw std::invalid_argument("unknown command " + command);
    }
  }

  // Enrolls a node and stops it. The first one must be "hub", which keeps running.
  void add(const std::string& name) {
    const bool is_hub = members_.empty();
    sim::NodeSetup setup = is_hub ? hub_setup() : peer_setup(name);
    setup.all_channels = false;
    setup.config.gossip = swim::Config::wan();
    setup.config.retain = retain_;
    setup.config.watch_limit = watch_limit_;
    const auto machine =
        world_.add_machine(name, std::make_unique<sim::NodeHost>(std::move(setup)));
    const auto nat =
        is_hub || rng_.chance(.5) ? sim::NatKind::kOpen : sim::NatKind::kPortrestricted;
    Member& member = members_[name] = {machine, sites_.attach(machine, sites_.add_site(nat))};
    configure_link(member);
    world_.host<sim::NodeHost>(machine).on_datagram(
        [&member](ConstBytes bytes) { member.sent_bytes += bytes.size(); });
    world_.start(machine);
    while (!world_.host<sim::NodeHost>(machine).node()) world_.step();
    if (!is_hub) world_.crash(machine);
  }

  sim::NodeSetup hub_setup() {
    const Prefix overlay = *Prefix::parse("10.66.0.0/16");
    sim::NodeSetup setup{.name = "hub", .identity = {}, .token = {}, .config = {}};
    setup.identity = *node::create_network({setup.name, overlay}, rng_, world_.wall());
    setup.config.hub = node::HubConfig{.public_endpoint = {}, .probe_port = sim::kHubPort + 1};
    setup.config.network_name = "home";
    setup.config.overlay_v4 = overlay;
    network_ = setup.identity.network;
    return setup;
  }

  sim::NodeSetup peer_setup(const std::string& name) {
    std::string token = hub().admin().invite(world_.now(), {}).value();
    poke_hub();
    return {.name = name,
            .identity = node::make_identity(Role::kPeer, network_, rng_),
            .token = std::move(token),
            .config = {}};
  }

  void configure_link(const Member& member) {
    sim::Attachment& attachment = world_.net().attachment(member.attachment);
    attachment.up.set_config(member.link);
    attachment.down.set_config(member.link);
  }

  // Replaces the rules, so that only the listed nodes can be reached.
  void allow(std::istream& names) {
    acl::Rule rule{.from = {*acl::PrincipalSelector::parse("*")},
                   .to = {},
                   .what = {*acl::Service::parse("*")}};
    for (std::string name; names >> name;) rule.to.push_back(*acl::PrincipalSelector::parse(name));
    hub().admin().apply_policy(world_.now(), {.rules = {rule}}, 0s).value();
    poke_hub();
  }

  node::Node& hub() { return *world_.host<sim::NodeHost>(members_.at("hub").machine).node(); }
  void poke_hub() { world_.poke(members_.at("hub").machine); }

  sim::World world_;
  sim::SiteBuilder sites_;
  Rng rng_;
  const Nanoseconds retain_;
  const std::uint32_t watch_limit_;
  crypto::NetworkPublic network_;
  std::map<std::string, Member> members_;
};

}  // namespace
}  // namespace ginnel::invariant

int main(int argc, char** argv) {
  if (argc != 4) return 2;
  ginnel::invariant::Simulation simulation(std::stoull(argv[1]),
                                           std::chrono::seconds(std::stoi(argv[2])),
                                           static_cast<std::uint32_t>(std::stoul(argv[3])));
  for (std::string line; std::getline(std::cin, line);) {
    std::istringstream words(line);
    simulation.execute(words);
  }
  std::_Exit(0);  // the objects of killed processes must not be destroyed
}
