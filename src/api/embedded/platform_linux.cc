#include "api/daemon_client/daemon_client.h"
#include "api/embedded/platform.h"
#include "io/host.h"
#include "io/linux/local_socket.h"
#include "runtime/status/status_socket.h"

namespace ginnel {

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
Result<Node, Error> Node::attach(std::string_view dir, Loop loop, std::chrono::nanoseconds linger) {
  std::string directory(dir);
  if (const char* env_dir = io::environment("GINNEL_DIR"); directory.empty() && env_dir)
    directory = env_dir;
  const auto socket = store::daemon_socket(
      {.dir = directory, .root = io::is_root(), .get_environment = io::environment});
  auto node = api::DaemonClient::attach(socket, loop, linger);
  if (!node) return Fail(node.error());
  return Node(*std::move(node));
}

}  // namespace ginnel
