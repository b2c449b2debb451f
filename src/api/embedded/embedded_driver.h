// Runs the engine inside the application, without a TUN device.
// Thread-safe.
#pragma once
#include <ginnel/node.h>

#include "api/driver.h"
#include "api/embedded/node_log.h"
#include "local_api/admin/admin_api.h"
#include "runtime/engine/engine.h"

namespace ginnel::api {

class EmbeddedDriver final : public api::Driver {
 public:
  // Opens the sockets. Requires exclusive use of the state directory. Errors: see Engine::open.
  static Result<std::unique_ptr<EmbeddedDriver>, Error> open(runtime::StartupState prepared,
                                                             Loop loop);

  // Both must precede start(). Errors: see serve_status().
  Result<void, Error> open_control_socket(const std::filesystem::path& path);
  void open_log(LogHandler handler);

  void start(EventHandler handler) override;
  bool with_core(const Work& work) override;
  void administer(const AdminRequest& request, const AdminDone& done) override;
  void save_metadata(const ResultCallback<void>& done) override;
  void close() override;
  std::shared_ptr<Executor> executor() override { return executor_; }

 private:
  std::unique_ptr<runtime::Engine> engine_;  // null once closed
  std::shared_ptr<Executor> executor_;
  std::optional<admin::AdminApi> admin_;
  runtime::Engine::EventHandler status_;  // owns the control socket, if any
  std::shared_ptr<NodeLog> log_;          // shared with the executor
};

}  // namespace ginnel::api
