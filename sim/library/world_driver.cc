#include "sim/library/world_driver.h"

#include "api/inline_executor.h"
#include "base/assert.h"

namespace ginnel::sim {
namespace {

constexpr Nanoseconds kStep = 1ms;
constexpr Nanoseconds kDeregisterTime = 100ms;

// Runs tasks and handlers as events of the World, at the current virtual time.
class WorldExecutor final : public api::InlineExecutor {
 public:
  WorldExecutor(World& world, MachineId machine, bool& busy)
      : world_(world), machine_(machine), busy_(busy) {}

  Instant now() const override { return is_open() ? world_.now() : Instant{}; }
  void post(Task task) override { post_at(now(), std::move(task)); }
  // The node's output is drained later, because the World may be draining already.
  bool call(const Task& task) override {
    if (!is_open()) return false;
    task();
    if (!is_checking()) post([] {});
    return true;
  }

 private:
  void post_at(Instant time, Task task) {
    if (!is_open()) return;
    world_.call_at(time, [this, self = shared_from_this(), task = std::move(task)](World&) {
      if (!is_open()) return;
      const bool was_busy = std::exchange(busy_, true);
      task();
      busy_ = was_busy;
      world_.poke(machine_);
    });
  }
  void set_alarm(Instant time) override {
    post_at(time, [this, number = ++last_alarm_] {
      if (number == last_alarm_) run_retries();
    });
  }
  void wake_handlers() override {
    post([this] { run_handlers(); });
  }
  bool step(Nanoseconds) override {
    if (busy_) return false;
    world_.run_for(kStep);
    return true;
  }

  World& world_;
  const MachineId machine_;
  bool& busy_;
  std::uint64_t last_alarm_ = 0;
};

}  // namespace

WorldDriver::WorldDriver(World& world, MachineId machine, bool& busy)
    : world_(world),
      machine_(machine),
      busy_(busy),
      executor_(std::make_shared<WorldExecutor>(world, machine, busy)) {}

void WorldDriver::start(EventHandler handler) {
  host().on_event([this, handler = std::move(handler)](Instant now, const node::Event& event) {
    if (!closed_) handler(*host().node(), now, event);
  });
  host().on_drained([executor = executor_] { executor->end_turn(); });
}

bool WorldDriver::with_core(const Work& work) {
  return executor_->call([&] { work(*host().node(), world_.now()); });
}

void WorldDriver::close() {
  GINNEL_ASSERT(!busy_);  // a handler must not destroy the network
  executor_->shutdown();
  host().node()->leave(world_.now());
  closed_ = true;
  world_.poke(machine_);
  world_.run_for(kDeregisterTime);
  world_.crash(machine_);
}

}  // namespace ginnel::sim
