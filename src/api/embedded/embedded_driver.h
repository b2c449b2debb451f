// Runs the engine inside the application, without a TUN device or control socket.
// Thread-safe.
#pragma once
#include <ginnel/node.h>

#include "api/driver.h"
#include "runtime/engine/engine.h"

namespace ginnel::api {

class EmbeddedDriver final : public api::Driver {
 public:
  // Opens the sockets. Requires exclusive use of the state directory. Errors: see Engine::open.
  static Result<std::unique_ptr<EmbeddedDriver>, Error> open(runtime::StartupState prepared,
                                                             Loop loop);

  void start(EventHandler handler) override;
  bool with_core(const Work& work) override;
  void close() override;
  std::shared_ptr<Executor> executor() override { return executor_; }

 private:
  std::unique_ptr<runtime::Engine> engine_;  // null once closed
  std::shared_ptr<Executor> executor_;
};

}  // namespace ginnel::api
