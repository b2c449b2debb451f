// Applies fault plans to a World. Must outlive the last scheduled fault.
//
//   FaultInjector injector(world, plan);
//   injector.add(another_plan);
//   world.run_until(stop + quiet);
//   injector.applied(FaultKind::kClog);
#pragma once
#include <array>
#include <map>

#include "sim/chaos/fault_plan.h"

namespace ginnel::sim {

class FaultInjector {
 public:
  explicit FaultInjector(World& world, FaultPlan plan = {}) : world_(world) {
    add(std::move(plan));
  }
  FaultInjector(const FaultInjector&) = delete;
  FaultInjector& operator=(const FaultInjector&) = delete;

  // Schedules the start and end of each fault.
  void add(FaultPlan plan);
  // Number of faults applied, excluding those whose target was already gone or down.
  std::uint64_t applied(FaultKind kind) const { return applied_[static_cast<std::size_t>(kind)]; }
  std::uint64_t applied_total() const;
  // All faults added so far.
  const FaultPlan& plan() const { return plan_; }

 private:
  bool apply(const Fault& fault);
  bool apply_to_link(const Fault& fault, Instant until);
  bool apply_to_box(const Fault& fault);
  bool crash(const Fault& fault);
  bool clone(const Fault& fault);
  bool jump_clock(const Fault& fault);
  bool roam(const Fault& fault);
  bool suspend(const Fault& fault);
  void move(MachineId machine, ZoneId zone);
  void partition(const Fault& fault, Instant until);

  World& world_;
  FaultPlan plan_;
  std::array<std::uint64_t, kFaultKinds> applied_{};
  std::uint16_t outside_addresses_ = 0;     // allocated from 198.19.0.0/16
  std::uint16_t inside_addresses_ = 0;      // round-robin from 192.168.1.100-249
  std::uint16_t clones_ = 0;                // addressed from 198.18.128.0/17
  std::map<MachineId, ZoneId> home_zones_;  // of machines that have roamed
};

}  // namespace ginnel::sim
