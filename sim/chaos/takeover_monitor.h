// Observes when a clone replaces the node that it was copied from. The protocol treats that as a
// restart, but only if the original is unreachable (docs/protocol.md, section 5.3).
#pragma once
#include <set>

#include "sim/chaos/fault_plan.h"
#include "sim/nodes/network.h"

namespace ginnel::sim {

class TakeoverMonitor final : public Checker {
 public:
  // The arguments must outlive the last event.
  TakeoverMonitor(World& world, Network& network, const FaultPlan& faults)
      : world_(world), network_(network), faults_(faults) {
    world.watch(*this);
  }

  void on_step(const World&) override { observe(); }
  // Whether a node has accepted a running clone of `machine` while a fault cut it off from the
  // original.
  bool allows_takeover(MachineId machine);

 private:
  struct Clone {
    MachineId machine, original;
    Instant last_running;
    std::set<std::uint64_t> epochs{};
    std::set<MachineId> accepted_by{};
    bool has_taken_over = false;
  };

  void observe();
  void observe(Clone& clone);
  bool is_cut_off(MachineId original, MachineId observer) const;
  bool interrupts(const Fault& fault, MachineId a, MachineId b) const;

  World& world_;
  Network& network_;
  const FaultPlan& faults_;
  std::uint32_t machines_seen_ = 0;
  std::vector<Clone> clones_;
};

}  // namespace ginnel::sim
