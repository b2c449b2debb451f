#include "api/embedded/embedded_driver.h"

#include "api/daemon_client/admin_codec.h"
#include "api/embedded/loop_executor.h"
#include "api/embedded/platform.h"
#include "io/clock.h"
#include "node/node.h"

namespace ginnel::api {

Result<std::unique_ptr<EmbeddedDriver>, Error> EmbeddedDriver::open(runtime::StartupState prepared,
                                                                    Loop loop) {
  auto out = std::make_unique<EmbeddedDriver>();
  out->engine_ = std::make_unique<runtime::Engine>(
      std::move(prepared),
      loop == Loop::kExternal ? runtime::Threads::kNone : runtime::Threads::kResolver);
  if (auto opened = out->engine_->open(); !opened) return Fail(opened.error());
  out->admin_.emplace(*out->engine_);
  out->executor_ = make_executor(out->engine_->loop(), loop);
  return out;
}

Result<void, Error> EmbeddedDriver::open_control_socket(const std::filesystem::path& path) {
  auto served = serve_status(*engine_, path);
  if (!served) return Fail(served.error());
  status_ = *std::move(served);
  return {};
}

void EmbeddedDriver::open_log(LogHandler handler) {
  log_ = std::make_shared<NodeLog>(*executor_, std::move(handler));
  executor_->on_warning(
      [log = log_](const std::string& text) { log->write(LogLevel::kWarning, text); });
  const node::PeerRecord& self = engine_->node().self();
  log_->write(LogLevel::kInfo, "started as " + self.name + " " + self.id.text() +
                                   ", listening on udp://" + engine_->local().text());
}

void EmbeddedDriver::start(EventHandler handler) {
  engine_->on_event([this, handler = std::move(handler)](const node::Event& event) {
    admin_->handle(event);
    if (status_) status_(event);
    if (log_ && !executor_->is_muted()) log_->handle(engine_->node(), io::now(), event);
    handler(engine_->node(), io::now(), event);
  });
  const auto& lock = engine_->startup_state().lock;
  engine_->loop().close_on_fork(lock ? std::vector{lock->fd()} : std::vector<int>());
  engine_->loop().wake();  // the first iteration sends the core's first datagrams
  executor_->start();
}

bool EmbeddedDriver::with_core(const Work& work) {
  return executor_->call([&] { work(engine_->node(), io::now()); });
}

void EmbeddedDriver::administer(const AdminRequest& request, const AdminDone& done) {
  const auto send = [this](const AdminCall& call, const AdminDone& answered) {
    executor_->call([&] { run_embedded(*admin_, call, answered); });
  };
  run_admin_request(request, send, done);
}

void EmbeddedDriver::save_metadata(const ResultCallback<void>& done) {
  executor_->call([&] { engine_->flush_metadata(done); });
}

void EmbeddedDriver::close() {
  executor_->post([this] { engine_->leave(); });
  executor_->shutdown();
  admin_.reset();
  status_ = nullptr;
  engine_.reset();  // releases the port and the state directory
}

}  // namespace ginnel::api
