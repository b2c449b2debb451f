// A hub and peers behind NATs, for measuring NAT traversal. Each site is 5 to 40 ms from the
// internet, depending on the seed.
#pragma once
#include "sim/nodes/network.h"

namespace ginnel::sim {

struct NatConditions {
  std::uint64_t seed = 1;
  double loss = 0;              // on each peer's internet link, in each direction
  double flows_per_second = 0;  // that other hosts open through each NAT
  // The first hub's router, which forwards `hub_port` to its main port.
  std::optional<NatConfig> hub_router{};
  std::uint16_t hub_port = kHubPort;
  bool forwards_probe_port = false;
};

class NatLab : Workload {
 public:
  static constexpr Nanoseconds kTarget = 15s;

  explicit NatLab(const NatConditions& conditions = {});

  // Returns once the peer is online and has classified its NAT.
  MachineId add(NatKind kind);
  // Likewise, for several peers behind one NAT.
  std::vector<MachineId> add_site(NatKind kind, std::size_t peers);
  // Likewise, behind NatConditions::hub_router.
  MachineId add_beside_hub() { return add_peers(*hub_site_, 1).front(); }
  void add_hub();
  // Sends five IP packets per second until stop_traffic().
  void start_traffic(MachineId from, MachineId to) { flows_.emplace_back(from, to); }
  void stop_traffic() { flows_.clear(); }
  bool is_direct(MachineId a, MachineId b);
  // Returns the time until both ends use a direct path, or nullopt after `limit`.
  std::optional<Nanoseconds> wait_direct(MachineId a, MachineId b, Nanoseconds limit = kTarget);
  AttachmentId wan_of(MachineId peer);
  NatBox& nat_of(MachineId peer);  // the outermost one

  World world;
  Network network;
  std::size_t sent = 0, received = 0;  // IP packets

 private:
  void on_message(MachineId, MachineId, const std::string&, ConstBytes) override {}
  void on_packet(MachineId, ConstBytes) override { ++received; }
  void on_ack_result(MachineId, const node::AckCompleted&) override {}
  void add_hub_behind_router();
  std::vector<MachineId> add_peers(const Site& site, std::size_t peers);
  void send_packets();
  void open_other_flows(MachineId peer);

  NatConditions conditions_;
  SiteBuilder sites_;
  std::optional<Site> hub_site_;
  Rng rng_;
  std::vector<std::pair<MachineId, MachineId>> flows_;
};

// Returns the time from the first packet to a direct path, or nullopt if it exceeds the target.
// The seed decides which side sends.
std::optional<Nanoseconds> time_to_direct(NatKind a, NatKind b, const NatConditions& conditions);

}  // namespace ginnel::sim
