// A Worker on a simulated machine.
//
// ginnel::sim::Network runs all nodes on one stack, so a blocking call stops every application, and
// handlers take no time. Here each process is a fiber. Several can wait in flush() or close() at
// once, and a handler can sleep while its node's I/O continues.
#pragma once
#include <ucontext.h>

#include <deque>

#include "api/inline_executor.h"
#include "api/outbox/testing/inline_outbox.h"
#include "sim/world/world.h"
#include "worker.h"

namespace ginnel::invariant {

// Must be owned by a shared_ptr for as long as the World runs.
class SimProcess final : public api::InlineExecutor, public Environment {
 public:
  // The machine must have enrolled.
  SimProcess(sim::World& world, sim::MachineId machine, std::string name,
             outbox::MemoryStorage& disk);

  void launch();
  void push_command(std::string line);
  // Abandons the fiber. As in a real crash, no destructor runs.
  void kill();

  Instant now() const override { return world_.now(); }
  void post(Task task) override;
  bool call(const Task& task) override;
  void notify() override { wake_at(now()); }

  DurableSend open_outbox(Node& node, const std::string& path,
                          std::function<void(Data)> on_expired) override;
  void sleep(Nanoseconds duration) override;
  void run_after(Nanoseconds delay, Task task) override;
  void record(const std::string& event) override;

 private:
  void wake_handlers() override { notify(); }
  void set_alarm(Instant time) override;
  bool step(Nanoseconds max_wait) override;
  void wake_at(Instant time);
  void run_worker();
  void schedule_outbox();

  sim::World& world_;
  const sim::MachineId machine_;
  const std::string name_;
  outbox::MemoryStorage& disk_;
  std::weak_ptr<outbox::InlineOutbox> outbox_;
  std::optional<Instant> outbox_alarm_;
  std::deque<std::string> commands_;
  ByteVector stack_;
  ucontext_t fiber_{};
  ucontext_t scheduler_{};
  std::uint64_t waits_ = 0;  // invalidates the timeouts of earlier waits
  std::uint64_t last_alarm_ = 0;
  bool is_alive_ = true;
};

}  // namespace ginnel::invariant
