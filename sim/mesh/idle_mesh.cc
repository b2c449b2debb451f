#include "sim/mesh/idle_mesh.h"

#include <algorithm>

#include "node/sessions/authorization.h"
#include "proto/stun/wire.h"
#include "sim/nodes/network.h"

namespace ginnel::sim {
namespace {

constexpr Nanoseconds kIdleLinkDelay = 12'500us;
constexpr Nanoseconds kConvergenceTimeout = 10min;

double bytes_on_wire(ConstBytes datagram) {
  constexpr std::size_t kIpAndUdpBytes = 28;
  return static_cast<double>(datagram.size() + kIpAndUdpBytes);
}

// Returns an empty string if the type is only visible after decryption.
std::string outer_type(ConstBytes datagram) {
  if (relay::is_relay(datagram)) return "relayed";
  if (stun::is_stun(datagram, stun::Accept::kWithCookie)) return "STUN";
  if (datagram[0] != static_cast<std::byte>(wireguard::MessageType::kData)) return "handshake";
  return datagram.size() == wireguard::kDataOverheadBytes ? "keepalive" : "";
}

std::string inner_type(ConstBytes decrypted) {
  return std::string(
      node::name_of(static_cast<wire::FrameType>(decrypted[wireguard::kDataHeaderBytes])));
}

class IdleMesh final : Workload {
 public:
  explicit IdleMesh(const IdleMeshOptions& options)
      : options_(options),
        world_({.seed = options.seed, .trace_entries = 0, .hash_payloads = false}),
        sites_(world_),
        network_(world_, *this, 0) {
    network_.set_gossip(swim::Config::wan());
    network_.configure([this](node::Config& config) { config.metered = options_.metered; });
  }

  IdleMeshResult run() {
    IdleMeshResult out;
    add_nodes();
    const Instant joined = world_.now();
    if (network_.wait(kConvergenceTimeout, [&] { return network_.gossip_converged(); }, 1s))
      out.converged = world_.now() - joined;
    out.join_bytes_per_hub = bytes_per_hub();
    for (Nanoseconds waited{}; waited < options_.settle; waited += 1min) {
      count_for(1min);
      out.settling.push_back(bytes_per_hub() / 60);
      for (std::size_t i = 0; i < options_.dead_hubs; ++i) world_.crash(network_.hubs()[i]);
    }
    count_for(options_.measure);
    summarize(out);
    return out;
  }

 private:
  struct Counts {
    double hubs = 0, peers = 0;
    std::map<std::string, double> by_type;  // of `peers`
  };

  void on_message(MachineId, MachineId, const std::string&, ConstBytes) override {}
  void on_packet(MachineId, ConstBytes) override {}
  void on_ack_result(MachineId, const node::AckCompleted&) override {}
  void on_datagram_sent(MachineId from, ConstBytes bytes) override { count(from, bytes); }

  bool is_hub(MachineId machine) { return network_.host(machine).id().is_hub(); }
  void count(MachineId at, ConstBytes bytes) {
    (is_hub(at) ? counts_.hubs : counts_.peers) += bytes_on_wire(bytes);
    const std::string type = outer_type(bytes);
    if (!is_hub(at) && !type.empty()) counts_.by_type[type] += bytes_on_wire(bytes);
  }
  // Only the receiver sees the frames, so it classifies them for the sender too.
  void count_received(MachineId at, const Arrival& arrival, ConstBytes bytes) {
    count(at, bytes);
    const int peers = !is_hub(at) + (arrival.from.port != kHubPort);
    if (peers > 0 && outer_type(bytes).empty())
      counts_.by_type[inner_type(bytes)] += peers * bytes_on_wire(bytes);
  }
  void count_for(Nanoseconds time) {
    counts_ = {};
    world_.run_for(time);
  }
  double bytes_per_hub() const { return counts_.hubs / static_cast<double>(options_.hubs); }

  void observe(MachineId machine) {
    network_.host(machine).on_decrypted([this, machine](const Arrival& arrival, ConstBytes bytes) {
      count_received(machine, arrival, bytes);
    });
  }
  void add_nodes() {
    const auto site = [&](NatKind kind) {
      return sites_.add_site(kind, {.wan = symmetric_link({.delay = kIdleLinkDelay})});
    };
    for (std::size_t i = 0; i < options_.hubs; ++i) {
      observe(network_.add_hub("hub" + std::to_string(i), sites_, site(NatKind::kOpen)));
      world_.run_for(1s);
    }
    counts_ = {};
    for (std::size_t i = 0; i < options_.peers; ++i) {
      const NatKind kind = i % 4 == 0 ? NatKind::kSymmetric : NatKind::kPortrestricted;
      observe(network_.add_peer("p" + std::to_string(i), sites_, site(kind)));
      world_.run_for(options_.join_interval);
    }
  }
  void summarize(IdleMeshResult& out) {
    const double seconds = std::chrono::duration<double>(options_.measure).count();
    const double scale = 86'400 / seconds / 1e6 / static_cast<double>(options_.peers);
    out.hub_bytes_per_second = bytes_per_hub() / seconds;
    out.peer_megabytes_per_day = counts_.peers * scale;
    for (const auto& [type, bytes] : counts_.by_type) out.by_type[type] = bytes * scale;
    for (const MachineId machine : network_.nodes()) {
      if (is_hub(machine)) continue;
      out.sessions_max =
          std::max(out.sessions_max, network_.node(machine)->sessions().live_count());
    }
  }

  IdleMeshOptions options_;
  Counts counts_;
  World world_;
  SiteBuilder sites_;
  Network network_;
};

}  // namespace

IdleMeshResult run_idle_mesh(const IdleMeshOptions& options) { return IdleMesh(options).run(); }

}  // namespace ginnel::sim
