#include <condition_variable>
#include <mutex>

#include "api/daemon_client/daemon_client.h"
#include "api/embedded/loop_executor.h"
#include "api/embedded/platform.h"
#include "io/clock.h"
#include "io/host.h"
#include "io/linux/local_socket.h"
#include "local_api/status/status_socket.h"
#include "node/node.h"

namespace ginnel {
namespace {

// The kernel reports nothing when a Unix socket starts to listen, so attach() has to try again.
constexpr Nanoseconds kAttachRetryInterval = 50ms;

void sleep_unless_stopped(Nanoseconds duration, const std::stop_token& stop) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any().wait_for(lock, stop, duration, [] { return false; });
}

}  // namespace

Result<std::filesystem::path, Error> api::default_parent_directory() {
  return store::resolve_state_paths({.get_environment = io::environment}).state.parent_path();
}

Result<runtime::Engine::EventHandler, Error> api::serve_status(
    runtime::Engine& engine, const std::filesystem::path& socket) {
  const auto status = std::make_shared<StatusSocket>(engine);  // handlers are copied
  if (auto listening = status->listen(socket); !listening) return Fail(listening.error());
  return runtime::Engine::EventHandler(
      [status](const node::Event& event) { status->handle(event); });
}

// Uses the CLI's default directory, not that of Options, which is for embedded nodes.
Future<Result<Node, Error>> Node::attach(const AttachOptions& options) {
  std::string directory = options.dir;
  if (const char* env_dir = io::environment("GINNEL_DIR"); directory.empty() && env_dir)
    directory = env_dir;
  const Instant deadline = io::now() + std::clamp(options.timeout, 0ns, api::kWaitMax);
  return api::start_node([=](const std::stop_token& stop) -> Result<Node, Error> {
    for (;; sleep_unless_stopped(kAttachRetryInterval, stop)) {
      // The default depends on which sockets exist.
      const auto socket = store::daemon_socket(
          {.dir = directory, .root = io::is_root(), .get_environment = io::environment});
      auto node = api::DaemonClient::attach(socket, options.loop, options.linger,
                                            api::DaemonClient::Hints::kLibrary, stop);
      if (node) return Node(*std::move(node));
      if (stop.stop_requested()) return Fail(api::canceled_error());
      if (node.error().code != Errc::kNotRunning || io::now() >= deadline)
        return Fail(node.error());
    }
  });
}

}  // namespace ginnel
