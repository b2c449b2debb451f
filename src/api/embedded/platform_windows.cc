#include <ginnel/node.h>

#include "api/embedded/loop_executor.h"
#include "api/embedded/platform.h"
#include "io/host.h"

namespace ginnel {

// Not the roaming profile, which would copy the identity to other machines.
Result<std::filesystem::path, Error> api::default_parent_directory() {
  if (const char* local = io::environment("LOCALAPPDATA"))
    return std::filesystem::path(local) / "ginnel";
  return Fail(Error{Errc::kUsage, "LOCALAPPDATA is not set", "set Options.dir"});
}

Result<runtime::Engine::EventHandler, Error> api::serve_status(runtime::Engine&,
                                                               const std::filesystem::path&) {
  return Fail(Error{Errc::kUsage, "Options.control_socket is not supported on Windows",
                    "use peers() and hubs() instead"});
}

Future<Result<Node, Error>> Node::attach(const AttachOptions&) {
  return api::start_node([](const std::stop_token&) -> Result<Node, Error> {
    return Fail(Error{Errc::kNotRunning, "attach is not supported on Windows, which has no daemon",
                      "run an embedded node with join() or open()"});
  });
}

}  // namespace ginnel
