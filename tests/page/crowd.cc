// Simulates 500 whole nodes, and prints what the first hub would send to its page: one line
// {"status":…,"map":…} for each of some seconds. browser.mjs plays these lines to the page.
#include <cstdio>

#include "daemon/documents.h"
#include "daemon/map_api.h"
#include "runtime/control/document.h"
#include "sim/network.h"

namespace ginnel::sim {
namespace {

constexpr std::size_t kHubs = 3;
constexpr std::size_t kNodes = 500;
constexpr std::size_t kTeam = 12;  // peers that talk to the first of them
constexpr int kSeconds = 10;

class Crowd final : Programs {
 public:
  void start() {
    for (std::size_t i = 0; i < kHubs; ++i) {
      network_.add_hub("hub-" + std::to_string(i), places_, places_.add_site(NatKind::kOpen));
      world_.run_for(1s);
    }
    for (std::size_t i = kHubs; i < kNodes; ++i) add_peer(i);
    world_.run_for(5s);
    for (std::size_t i = kHubs; i < kNodes; ++i) {
      for (const std::size_t other : {i - i % kTeam, i - 1}) {
        if (other != i)
          network_.send(network_.nodes()[i], network_.nodes()[other], "chat", bytes_of("hi"));
      }
    }
    world_.run_for(30s);
  }

  std::string next_second() {
    world_.run_for(1s);
    node::Node& hub = *network_.node(network_.hubs()[0]);
    rates_.sample(world_.now(), hub.look().pulses(world_.now()));
    const Id asked = hub.link_map().ask().value();
    const auto known = std::get<node::LinksKnown>(hub.poll_event().value());
    const runtime::DaemonFacts facts{.version = "simulated", .hub = true, .rates = &rates_};
    return dump({{"status", runtime::status_json(hub.look().status(world_.now()), facts)},
                 {"map", runtime::map_json(hub, world_.now(), asked, known.links)}});
  }

 private:
  void add_peer(std::size_t i) {
    const int distance = static_cast<int>(i / kTeam % 6);
    const LinkPair leg =
        both({.delay = 1ms + distance * distance * 1ms, .loss = i % 50 == 0 ? 0.05 : 0});
    const NatKind nat = i % 7 == 0 ? NatKind::kSymmetric : NatKind::kPortrestricted;
    network_.add_peer("node-" + std::to_string(i), places_, places_.add_site(nat, {.wan = leg}));
    world_.run_for(20ms);
  }
  void message(MachineId, MachineId, const std::string&, ConstBytes) override {}
  void packet(MachineId, ConstBytes) override {}
  void settled(MachineId, const node::AckSettled&) override {}

  World world_{{.seed = 1, .trace_entries = 0, .hash_payloads = false}};
  Places places_{world_};
  Network network_{world_, *this, 0};
  runtime::TrafficRates rates_;
};

}  // namespace
}  // namespace ginnel::sim

int main() {
  ginnel::sim::Crowd crowd;
  crowd.start();
  for (int i = 0; i < ginnel::sim::kSeconds; ++i) std::puts(crowd.next_second().c_str());
}
