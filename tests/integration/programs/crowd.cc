// Simulates 500 nodes and prints the first hub's web UI data as one {"status":…,"map":…} line per
// second, for browser.mjs to replay.
#include <cstdio>

#include "daemon/api/map_api.h"
#include "local_api/status/documents.h"
#include "node/reporting/link_map.h"
#include "node/reporting/status_view.h"
#include "sim/nodes/network.h"

namespace ginnel::sim {
namespace {

constexpr std::size_t kHubs = 3;
constexpr std::size_t kNodes = 500;
constexpr std::size_t kGroupSize = 12;  // each peer sends to the first in its group
constexpr int kSeconds = 10;

class LargeNetwork final : Workload {
 public:
  void start() {
    for (std::size_t i = 0; i < kHubs; ++i) {
      network_.add_hub("hub-" + std::to_string(i), sites_, sites_.add_site(NatKind::kOpen));
      world_.run_for(1s);
    }
    for (std::size_t i = kHubs; i < kNodes; ++i) add_peer(i);
    world_.run_for(5s);
    for (std::size_t i = kHubs; i < kNodes; ++i) {
      for (const std::size_t other : {i - i % kGroupSize, i - 1}) {
        if (other != i)
          network_.send(network_.nodes()[i], network_.nodes()[other], "chat", bytes_of("hi"));
      }
    }
    world_.run_for(30s);
  }

  std::string next_second() {
    world_.run_for(1s);
    node::Node& hub = *network_.node(network_.hubs()[0]);
    rates_.sample(
        world_.now(),
        hub.status().activity(world_.now(), rates_.select_peers(world_.now(), hub.directory())));
    const Id queried = hub.link_map().request().value();
    const auto known = std::get<node::LinksReceived>(hub.poll_event().value());
    const DaemonInfo facts{.version = "simulated", .hub = true, .rates = &rates_};
    return doc::encode_request(
        doc::Object{{"status", status_document(hub.status().snapshot(world_.now()), facts)},
                    {"map", daemon::map_document(hub, world_.now(), queried, known.links)}});
  }

 private:
  void add_peer(std::size_t i) {
    const int distance = static_cast<int>(i / kGroupSize % 6);
    const LinkPair access_link =
        symmetric_link({.delay = 1ms + distance * distance * 1ms, .loss = i % 50 == 0 ? 0.05 : 0});
    const NatKind nat = i % 7 == 0 ? NatKind::kSymmetric : NatKind::kPortrestricted;
    network_.add_peer("node-" + std::to_string(i), sites_,
                      sites_.add_site(nat, {.wan = access_link}));
    world_.run_for(20ms);
  }
  void on_message(MachineId, MachineId, const std::string&, ConstBytes) override {}
  void on_packet(MachineId, ConstBytes) override {}
  void on_ack_result(MachineId, const node::AckCompleted&) override {}

  World world_{{.seed = 1, .trace_entries = 0, .hash_payloads = false}};
  SiteBuilder sites_{world_};
  Network network_{world_, *this, 0};
  TrafficRates rates_;
};

}  // namespace
}  // namespace ginnel::sim

int main() {
  ginnel::sim::LargeNetwork network;
  network.start();
  for (int i = 0; i < ginnel::sim::kSeconds; ++i) std::puts(network.next_second().c_str());
}
