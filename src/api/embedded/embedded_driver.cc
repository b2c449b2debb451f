#include "api/embedded/embedded_driver.h"

#include "api/embedded/linger.h"
#include "base/assert.h"
#include "io/clock.h"
#include "io/signals_blocked.h"

namespace ginnel::runtime {

Result<std::unique_ptr<EmbeddedDriver>, Error> EmbeddedDriver::open(Prepared prepared) {
  std::unique_ptr<EmbeddedDriver> out(new EmbeddedDriver(std::move(prepared)));
  if (auto opened = out->engine_.open(); !opened) return Fail(opened.error());
  return out;
}

void EmbeddedDriver::start(EventHandler handler) {
  GINNEL_ASSERT(!thread_.is_running());
  engine_.on_event([this, handler = std::move(handler)](const node::Event& event) {
    handler(engine_.node(), io::now(), event);
    thread_.note_event();
  });
  engine_.loop().stay_in_this_process({engine_.prepared().lock.fd()});
  thread_.start(engine_.loop(), [this] { engine_.run(); });
}

bool EmbeddedDriver::with_core(const Work& work) {
  return thread_.run([&] { work(engine_.node(), io::now()); });
}

bool EmbeddedDriver::wait_until(const Condition& condition, Nanoseconds limit) {
  return thread_.wait_until([&] { return condition(engine_.node(), io::now()); }, limit);
}

void EmbeddedDriver::run() {
  if (!is_forked() && !thread_.is_here()) stopped_.wait(false);
}

void EmbeddedDriver::stop() {
  if (is_forked()) return;
  stopped_ = true;
  stopped_.notify_all();
}

void EmbeddedDriver::close() {
  if (!thread_.is_running()) return;
  GINNEL_ASSERT(!thread_.is_here());
  stop();
  wait_until([](const node::Node& core, Instant) { return core.messages().outstanding() == 0; },
             kLinger);
  engine_.loop().post([this] { engine_.leave(); });
  thread_.join();
}

void EmbeddedDriver::close_behind(std::shared_ptr<void> owner) {
  stop();
  io::thread_without_signals([this, owner = std::move(owner)] { close(); }).detach();
}

}  // namespace ginnel::runtime
