// Node::join(), Node::open() and Node::attach().
#include <ginnel/node.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>

#include "api/daemon_client/daemon_client.h"
#include "api/embedded/embedded_driver.h"
#include "api/node_impl.h"
#include "runtime/config/values.h"
#include "runtime/host_name.h"
#include "runtime/setup.h"

namespace ginnel {
namespace {

// Caps the join timeout so that converting it to nanoseconds cannot overflow.
constexpr std::chrono::seconds kJoinTimeoutMax = std::chrono::hours(24 * 365);

using api::EmbeddedDriver;
using runtime::StartupState;

const char* environment(const char* name) { return std::getenv(name); }
// Hides the GINNEL_* variables, which configure the daemon. Embedded nodes use only ginnel.toml.
const char* non_ginnel_environment(const char* name) {
  return std::string_view(name).starts_with("GINNEL_") ? nullptr : std::getenv(name);
}

std::string effective_name(const Options& options) {
  if (!options.name.empty()) return options.name;
  char host[256] = "";
  gethostname(host, sizeof host - 1);
  const std::string name = config::node_name_from_host(host);
  return name.empty() ? "node" : name;  // needed for the directory name
}

// Defaults to $XDG_STATE_HOME/ginnel/NAME, so each of a user's applications has its own directory.
store::StatePaths state_paths(const Options& options) {
  std::string dir = options.dir;
  if (dir.empty()) {
    const auto user = store::resolve_state_paths({.get_environment = environment});
    dir = user.state.parent_path() / effective_name(options);
  }
  return store::resolve_state_paths({.dir = dir, .get_environment = environment});
}

Result<std::optional<Endpoint>, Error> parse_listen(const Options& options) {
  if (options.listen.empty()) return std::optional<Endpoint>();
  const auto endpoint = Endpoint::parse(options.listen);
  if (endpoint) return endpoint;
  return Fail(Error{Errc::kUsage, "Options.listen: " + options.listen + " is not a valid ADDR:PORT",
                    "for example 0.0.0.0:7701"});
}

Result<void, Error> check_name(const Options& options) {
  if (options.name.empty() || config::is_node_name(options.name)) return {};
  return Fail(Error{Errc::kUsage, "Options.name: " + options.name + " is not a valid node name",
                    "use 1 to 63 characters from a-z, 0-9 and -"});
}

Result<runtime::StartupState, Error> prepare(const Options& options,
                                             const store::StatePaths& paths) {
  auto prepared = runtime::load_startup_state(paths, non_ginnel_environment);
  if (!prepared) return prepared;
  const store::Enrollment& enrollment = prepared->identity.enrollment;
  const std::string name = enrollment.current_name();
  if (options.name.empty() || options.name == name || options.name == enrollment.name)
    return prepared;
  return Fail(Error{Errc::kExists,
                    paths.state.string() + " belongs to node " + name + ", not " + options.name,
                    "give each node its own Options.dir"});
}

Result<runtime::StartupState, Error> enroll(const Options& options, const store::StatePaths& paths,
                                            std::optional<Endpoint> listen) {
  if (options.token.empty()) {
    return Fail(
        Error{Errc::kNotJoined,
              paths.state.string() + ": no identity, and no token (GINNEL_TOKEN) to enroll with",
              "run `ginnel invite` on a hub and pass the token as Options.token"});
  }
  if (options.name.empty()) {
    const auto host = runtime::default_node_name();
    if (!host) return Fail(Error{host.error().code, host.error().text, "set Options.name"});
  }
  const auto joined = runtime::join_node({.paths = paths,
                                          .token = options.token,
                                          .name = effective_name(options),
                                          .no_tun = true,
                                          .timeout = std::min(options.timeout, kJoinTimeoutMax),
                                          .listen = listen});
  if (!joined) return Fail(joined.error());
  return prepare(options, paths);
}

Result<Node, Error> start(Result<runtime::StartupState, Error> prepared,
                          std::optional<Endpoint> listen, const Options& options) {
  if (!prepared) return Fail(prepared.error());
  if (listen) prepared->config.loaded.config.node.listen = listen;
  auto driver = EmbeddedDriver::open(*std::move(prepared), options.loop);
  if (!driver) return Fail(driver.error());
  return Node(std::make_unique<api::NodeImpl>(*std::move(driver), options.linger));
}

}  // namespace

std::string token_from_env() {
  const char* token = environment("GINNEL_TOKEN");
  return token ? token : "";
}

Result<Node, Error> Node::join(const Options& options) {
  if (auto checked = check_name(options); !checked) return Fail(checked.error());
  const auto listen = parse_listen(options);
  if (!listen) return Fail(listen.error());
  const auto paths = state_paths(options);
  auto prepared = prepare(options, paths);
  const bool is_new = !prepared && prepared.error().code == Errc::kNotJoined;
  return start(is_new ? enroll(options, paths, *listen) : std::move(prepared), *listen, options);
}

// Uses the CLI's default directory, not that of Options, which is for embedded nodes.
Result<Node, Error> Node::attach(std::string_view dir, Loop loop, std::chrono::nanoseconds linger) {
  std::string directory(dir);
  if (const char* env_dir = environment("GINNEL_DIR"); directory.empty() && env_dir)
    directory = env_dir;
  const auto socket = store::daemon_socket(
      {.dir = directory, .root = geteuid() == 0, .get_environment = environment});
  auto node = api::DaemonClient::attach(socket, loop, linger);
  if (!node) return Fail(node.error());
  return Node(*std::move(node));
}

Result<Node, Error> Node::open(const Options& options) {
  if (auto checked = check_name(options); !checked) return Fail(checked.error());
  const auto listen = parse_listen(options);
  if (!listen) return Fail(listen.error());
  return start(prepare(options, state_paths(options)), *listen, options);
}

}  // namespace ginnel
