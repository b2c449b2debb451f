#include "sim_process.h"

#include <cstdio>

#include "api/node_impl.h"
#include "node/members/gossip/cluster.h"
#include "sim/nodes/node_host.h"

namespace ginnel::invariant {
namespace {

constexpr std::size_t kStackBytes = 1 << 20;
constexpr Nanoseconds kGoodbyeLinger = 60ms;

SimProcess* resumed_process = nullptr;  // makecontext() cannot pass a pointer

class SimDriver final : public api::Driver {
 public:
  SimDriver(SimProcess& process, sim::NodeHost& host) : process_(process), host_(host) {}

  std::shared_ptr<api::Executor> executor() override { return process_.shared_from_this(); }
  void start(EventHandler handler) override {
    host_.on_event([this, handler = std::move(handler)](Instant now, const node::Event& event) {
      const auto* gossip = std::get_if<node::GossipEvent>(&event);
      if (gossip && std::holds_alternative<swim::LeaveCompleted>(gossip->event)) has_left_ = true;
      handler(*host_.node(), now, event);
    });
    host_.on_drained([this] {
      process_.end_turn();
      process_.notify();  // ends the fiber's step
    });
  }
  bool with_core(const Work& work) override {
    return process_.call([&] { work(*host_.node(), process_.now()); });
  }
  // Takes the same steps as Engine::leave().
  void close() override {
    with_core([](node::Node& core, Instant now) { core.cluster().leave(now); });
    process_.wait_until([this] { return has_left_; }, api::kWaitMax, api::Executor::Handlers::kRun);
    for (const Nanoseconds linger : {kGoodbyeLinger, 1ns}) {
      with_core([](node::Node& core, Instant now) { core.leave(now); });
      process_.sleep(linger);
    }
    host_.on_event(nullptr);
    host_.on_drained(nullptr);
    process_.shutdown();
  }

 private:
  SimProcess& process_;
  sim::NodeHost& host_;
  bool has_left_ = false;
};

}  // namespace

SimProcess::SimProcess(sim::World& world, sim::MachineId machine, std::string name,
                       outbox::MemoryStorage& disk)
    : world_(world), machine_(machine), name_(std::move(name)), disk_(disk), stack_(kStackBytes) {}

void SimProcess::launch() {
  world_.start(machine_);
  getcontext(&fiber_);
  fiber_.uc_stack = {.ss_sp = stack_.data(), .ss_flags = 0, .ss_size = stack_.size()};
  fiber_.uc_link = &scheduler_;
  const auto entry = [] { resumed_process->run_worker(); };
  makecontext(&fiber_, entry, 0);
  notify();
}

void SimProcess::run_worker() {
  {
    auto driver = std::make_unique<SimDriver>(*this, world_.host<sim::NodeHost>(machine_));
    Node node(std::make_unique<api::NodeImpl>(std::move(driver)));
    Worker worker(node, *this);
    while (!worker.is_closed()) {
      while (commands_.empty()) turn(1min, Handlers::kRun);
      worker.execute(commands_.front());
      commands_.pop_front();
    }
  }
  kill();
}

void SimProcess::push_command(std::string line) {
  commands_.push_back(std::move(line));
  notify();
}

void SimProcess::kill() {
  if (!std::exchange(is_alive_, false)) return;
  world_.host<sim::NodeHost>(machine_).on_event(nullptr);
  world_.host<sim::NodeHost>(machine_).on_drained(nullptr);
  world_.crash(machine_);
}

void SimProcess::post(Task task) {
  world_.call_at(now(), [this, task = std::move(task)](sim::World&) {
    if (!is_alive_ || !is_open()) return;
    task();
    world_.poke(machine_);
  });
}

bool SimProcess::call(const Task& task) {
  if (!is_alive_ || !is_open()) return false;
  task();
  if (!is_checking()) post([] {});  // drains the node's output
  return true;
}

void SimProcess::set_alarm(Instant time) {
  run_after(time - now(), [this, number = ++last_alarm_] {
    if (number == last_alarm_) post([this] { run_retries(); });
  });
}

Environment::DurableSend SimProcess::open_outbox(Node& node, const std::string&,
                                                 std::function<void(Data)> on_expired) {
  disk_.reopen();
  const auto opened = std::make_shared<outbox::InlineOutbox>(
      node, disk_,
      outbox::InlineOutbox::Options{
          .on_expired = [on_expired](const outbox::Entry& entry) { on_expired(entry.data); },
          .on_pumped = [this] { schedule_outbox(); }},
      world_.fork(name_));
  outbox_ = opened;
  opened->pump();
  return
      [opened](const auto& peer, const auto& channel, Data data, const auto& options, auto done) {
        done(opened->send({{.to = {peer, channel}, .data = to_vector(data)}, options.ttl}));
      };
}

void SimProcess::schedule_outbox() {
  const auto at = outbox_.lock()->next_timeout();
  if (!at || (outbox_alarm_ && *outbox_alarm_ <= *at)) return;
  outbox_alarm_ = at;
  run_after(std::max(*at - now(), 0ns), [this, at] {
    if (outbox_alarm_ != at) return;
    outbox_alarm_.reset();
    if (const auto opened = outbox_.lock()) opened->pump();
  });
}

void SimProcess::sleep(Nanoseconds duration) {
  const Instant end = now() + duration;
  while (now() < end) step(end - now());
}

void SimProcess::run_after(Nanoseconds delay, Task task) {
  world_.call_at(now() + delay, [this, task = std::move(task)](sim::World&) {
    if (is_alive_) task();
  });
}

void SimProcess::record(const std::string& event) {
  const std::chrono::duration<double> time = now() - Instant{};
  std::printf("%.6f %s %s\n", time.count(), name_.c_str(), event.c_str());
}

bool SimProcess::step(Nanoseconds max_wait) {
  ++waits_;
  wake_at(now() + max_wait);
  swapcontext(&fiber_, &scheduler_);
  return true;
}

void SimProcess::wake_at(Instant time) {
  world_.call_at(time, [this, waits = waits_](sim::World&) {
    if (!is_alive_ || waits != waits_) return;
    resumed_process = this;
    swapcontext(&scheduler_, &fiber_);
  });
}

}  // namespace ginnel::invariant
