// The simulator's entry point: a deterministic discrete-event simulation driven by one seed.
//
//   World world({.seed = 0x1f3a});
//   SiteBuilder sites(world);
//   const Site home = sites.add_site(NatKind::kSymmetric);
//   const MachineId alice = world.add_machine("alice", std::make_unique<EchoHost>(7));
//   sites.attach(alice, home);
//   world.start(alice);
//   world.run_for(10s);
//   if (world.failed()) std::puts(world.failure_report(commit).c_str());
//
// Not thread-safe. Each component forks its own RNG, so an extra packet on one link does not
// perturb another.
#pragma once
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "sim/world/checker.h"
#include "sim/world/event_queue.h"
#include "sim/world/fabric.h"
#include "sim/world/machine.h"
#include "sim/world/topology.h"
#include "sim/world/trace.h"

namespace ginnel::sim {

struct WorldOptions {
  std::uint64_t seed = 1;
  Wall wall{1'767'225'600'000'000'000};  // the date at Instant 0: 2026-01-01
  std::size_t trace_entries = 4096;      // trace ring size
  std::size_t report_lines = 40;         // trace entries in failure_report()
  bool hash_payloads = true;             // include payloads in trace().hash()
};

class World {
 public:
  using Callback = std::function<void(World&)>;

  explicit World(const WorldOptions& options);
  World(const World&) = delete;
  World& operator=(const World&) = delete;

  // A new machine is stopped and has no interfaces.
  MachineId add_machine(std::string name, std::unique_ptr<Host> host);
  AttachmentId attach(MachineId machine, ZoneId zone, std::vector<Address> addresses,
                      const LinkPair& links = {});
  void detach(AttachmentId attachment);
  void start(MachineId machine);  // no-op if up
  void crash(MachineId machine);  // no-op if down
  // Stops packet delivery and timers while the clock keeps running. No-op if down or suspended.
  void suspend(MachineId machine);
  void resume(MachineId machine);  // no-op unless suspended
  void starve(MachineId id, const Starvation& starvation) { machine(id).starvation_ = starvation; }
  void limit_cpu(MachineId id, CpuCosts costs) { machine(id).cpu_ = {std::move(costs)}; }
  // Returns the end of the machine's current pause, or now().
  Instant runs_at(MachineId id) const { return machine(id).starvation_.runs_at(now_); }
  void jump_wall(MachineId machine, Nanoseconds offset);
  // Drains a host's output. Required after calling into the host directly.
  void poke(MachineId machine);

  bool step();  // runs one event; returns false if none remain
  std::optional<Instant> next_event() const {
    return queue_.empty() ? std::nullopt : std::optional(queue_.next_at());
  }
  void run_until(Instant end);
  void run_for(Nanoseconds duration) { run_until(now_ + duration); }
  void call_at(Instant at, Callback call);

  // `checker` must outlive the last step.
  void watch(Checker& checker) { checkers_.push_back(&checker); }
  // Runs the final checks. Returns true if there were no violations.
  bool finish();
  bool failed() const;
  // The violations, the last lines of the trace, and the command that replays the run.
  std::string failure_report(std::string_view commit) const;

  Instant now() const { return now_; }
  Clock clock(MachineId machine) const;
  // The true wall-clock time, without per-machine offsets.
  Wall wall() const { return options_.wall + (now_ - Instant{}); }
  Rng fork(std::string_view label) { return rng_.fork(label); }
  std::uint64_t seed() const { return options_.seed; }
  std::uint64_t events() const { return events_; }
  Topology& net() { return topology_; }
  const Topology& net() const { return topology_; }
  Fabric& fabric() { return fabric_; }
  const Fabric& fabric() const { return fabric_; }
  Trace& trace() { return trace_; }
  const Trace& trace() const { return trace_; }
  std::size_t machines() const { return machines_.size(); }
  const Machine& machine(MachineId id) const { return *machines_[id.value()]; }
  Machine& machine(MachineId id) { return *machines_[id.value()]; }
  template <class H = Host>
  H& host(MachineId id) {
    return dynamic_cast<H&>(*machine(id).host_);
  }

  // Busy-loop detection: more timeouts than this at one instant trigger an assertion.
  static constexpr std::uint32_t kConsecutiveTimeoutsMax = 10'000;
  // Models a full socket buffer: further datagrams wait for kSocketFullPause.
  static constexpr std::size_t kDatagramsPerDrainMax = 4096;
  static constexpr Nanoseconds kSocketFullPause = 100us;

 private:
  class Batch;  // the SendBatch of one drain

  void deliver(const Delivery& delivery);
  // Returns false if the datagram was dropped.
  bool receive(Machine& machine, const Delivery& delivery);
  void wake(Machine& machine);
  void run_timers(Machine& machine);
  // Sends the host's output and rearms its timer, in the next turn if its CPU is limited.
  void drain_host(Machine& machine);
  // Returns the number of datagrams.
  std::size_t send_output(Machine& machine);
  void run_phase(Machine& machine);
  void arm_timer(Machine& machine, bool socket_full);
  void network_changed(Machine& machine);

  WorldOptions options_;
  Rng rng_;
  Instant now_{};
  EventQueue queue_;
  Trace trace_;
  Topology topology_;
  Fabric fabric_;
  std::vector<std::unique_ptr<Machine>> machines_;
  std::vector<Callback> calls_;
  std::vector<std::uint32_t> free_calls_;  // indices in calls_
  std::vector<Checker*> checkers_;
  ByteVector slot_;  // shared send buffer
  std::uint64_t events_ = 0;
};

std::string replay_command(std::uint64_t seed, std::string_view commit);

}  // namespace ginnel::sim
