// Drives a simulated node through the public API in virtual time. Not thread-safe.
//
// `busy` is shared across the network. It is set while a handler runs, when the World must not be
// stepped.
#pragma once
#include "api/driver.h"
#include "sim/nodes/node_host.h"
#include "sim/world/world.h"

namespace ginnel::sim {

class WorldDriver final : public api::Driver {
 public:
  // The machine must be running and have joined; `world` and `busy` must outlive this object.
  WorldDriver(World& world, MachineId machine, bool& busy);

  std::shared_ptr<api::Executor> executor() override { return executor_; }
  void start(EventHandler handler) override;
  bool with_core(const Work& work) override;
  void close() override;

 private:
  NodeHost& host() { return world_.host<NodeHost>(machine_); }

  World& world_;
  const MachineId machine_;
  bool& busy_;
  const std::shared_ptr<api::Executor> executor_;
  bool closed_ = false;
};

}  // namespace ginnel::sim
