// Node::create(), Node::join() and Node::open().
#include <ginnel/node.h>

#include <algorithm>

#include "api/embedded/embedded_driver.h"
#include "api/embedded/loop_executor.h"
#include "api/embedded/platform.h"
#include "api/node_impl.h"
#include "base/problems.h"
#include "config/policy_file.h"
#include "config/values.h"
#include "io/free_port.h"
#include "io/host.h"
#include "io/path.h"
#include "io/tcp.h"
#include "proto/wire/token.h"
#include "setup/host_name.h"
#include "setup/setup.h"

namespace ginnel {
namespace {

// Caps the join timeout so that converting it to nanoseconds cannot overflow.
constexpr std::chrono::seconds kJoinTimeoutMax = std::chrono::hours(24 * 365);

using api::EmbeddedDriver;
using runtime::StartupState;

// Hides the GINNEL_* variables, which configure the daemon. Embedded nodes use only ginnel.toml.
const char* non_ginnel_environment(const char* name) {
  return std::string_view(name).starts_with("GINNEL_") ? nullptr : io::environment(name);
}

std::string effective_name(const Options& options) {
  if (!options.name.empty()) return options.name;
  const std::string name = config::node_name_from_host(io::host_name());
  return name.empty() ? "node" : name;  // needed for the directory name
}

// By default, each of a user's applications has its own directory.
Result<store::StatePaths, Error> state_paths(const Options& options) {
  auto dir = options.dir.empty() ? api::default_parent_directory() : io::parse_path(options.dir);
  if (!dir) return Fail(dir.error());
  if (options.dir.empty()) *dir /= effective_name(options);
  const auto absolute = io::absolute_path(*dir);  // the application may call chdir()
  if (!absolute) return Fail(absolute.error());
  return store::resolve_state_paths({.dir = absolute->string()});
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

// Tokens carry a hub's port, so it is chosen once, before the hub first starts.
Result<Endpoint, Error> pick_hub_port(const Endpoint& any_port) {
  return io::with_free_port([&](std::uint16_t port) -> Result<Endpoint, Error> {
    const auto socket = io::UdpSocket::open({.bind = {any_port.address, port}});
    if (!socket) return Fail(socket.error());
    const Endpoint chosen{any_port.address, (*socket)->local().port};
    const Endpoint probe{any_port.address, static_cast<std::uint16_t>(chosen.port + 1)};
    if (probe.port != 0 && io::UdpSocket::open({.bind = probe}) && io::TcpListener::open(chosen))
      return chosen;
    return Fail(Error{Errc::kPortBusy, "no two consecutive ports are free", "set Options.listen"});
  });
}

// The addresses that a new node saves in its configuration.
struct NewAddresses {
  std::optional<Endpoint> listen;
  std::string public_address;
};

Result<NewAddresses, Error> choose_addresses(const Options& options,
                                             std::optional<Endpoint> listen) {
  if (!options.hub) return NewAddresses{listen, ""};
  if (!options.public_address.empty()) {
    if (config::parse_hub_address(options.public_address))
      return NewAddresses{listen, options.public_address};
  } else if (listen && !listen->address.is_unspecified()) {
    const auto chosen = listen->port == 0 ? pick_hub_port(*listen) : *listen;
    if (!chosen) return Fail(chosen.error());
    return NewAddresses{*chosen, chosen->text()};
  }
  return Fail(Error{Errc::kUsage, "a hub needs an address at which other nodes can reach it",
                    "set Options.public_address to HOST:PORT"});
}

// Rejects options that contradict the existing node instead of silently ignoring them.
Result<void, Error> check_options(const Options& options, const StartupState& state) {
  // Other faults of the token do not matter: programs keep passing one that is spent.
  const auto token = wire::parse_token(options.token);
  if (token && token->network != state.identity.enrollment.network) {
    return Fail(Error{Errc::kWrongNetwork,
                      "the token is for another network than the node in " +
                          state.config.path.parent_path().string(),
                      "choose another directory with Options.dir"});
  }
  const auto& hub = state.config.loaded.config.hub;
  if (options.hub && !hub) return Fail(setup::not_a_hub_error("Options.hub"));
  if (!hub || options.public_address.empty()) return {};
  if (config::format_hub_addresses(hub->public_addresses) == options.public_address) return {};
  return Fail(Error{Errc::kExists, "this hub already exists with a different public address",
                    "change hub.public in " + state.config.path.string()});
}

Result<StartupState, Error> create_network(const Options& options, const store::StatePaths& paths,
                                           const NewAddresses& addresses, const std::stop_token&) {
  if (!options.network.empty() && !config::is_node_name(options.network)) {
    return Fail(Error{Errc::kUsage, "Options.network: " + options.network + " is not a valid name",
                      "use 1 to 63 characters from a-z, 0-9 and -"});
  }
  const auto created = setup::init_node({.paths = paths,
                                         .hub = true,
                                         .network = options.network,
                                         .name = options.name,
                                         .listen = addresses.listen,
                                         .public_address = addresses.public_address});
  if (!created) return Fail(created.error());
  return prepare(options, paths);
}

Result<runtime::StartupState, Error> enroll(const Options& options, const store::StatePaths& paths,
                                            const NewAddresses& addresses,
                                            const std::stop_token& stop) {
  if (options.token.empty()) {
    return Fail(
        Error{Errc::kNotJoined,
              paths.state.string() + ": no identity, and no token (GINNEL_TOKEN) to enroll with",
              "pass a token from admin().invite() as Options.token"});
  }
  if (options.name.empty()) {
    const auto host = setup::default_node_name();
    if (!host) return Fail(Error{host.error().code, host.error().text, "set Options.name"});
  }
  const auto via = setup::parse_via(options.via, "Options.via");
  if (!via) return Fail(via.error());
  const setup::JoinOptions join{.paths = paths,
                                .token = options.token,
                                .name = effective_name(options),
                                .no_tun = true,
                                .timeout = std::min(options.timeout, kJoinTimeoutMax),
                                .hub = options.hub,
                                .listen = addresses.listen,
                                .public_address = addresses.public_address,
                                .stop = stop,
                                .via = *via};
  if (setup::is_ephemeral_token(options.token)) {
    return options.control_socket ? setup::join_ephemeral_with_socket(join, non_ginnel_environment)
                                  : setup::join_ephemeral(join, non_ginnel_environment);
  }
  const auto joined = setup::join_node(join);
  if (!joined) return Fail(joined.error());
  return prepare(options, paths);
}

Result<Node, Error> launch(StartupState state, const store::StatePaths& paths,
                           std::optional<Endpoint> listen, const Options& options,
                           const std::stop_token& stop) {
  if (stop.stop_requested()) return Fail(api::canceled_error());
  if (auto checked = check_options(options, state); !checked) return Fail(checked.error());
  config::Config& settings = state.config.loaded.config;
  if (listen && listen->port == 0 && settings.hub && settings.node.listen)
    listen->port = settings.node.listen->port;
  if (listen) settings.node.listen = listen;
  state.receive_buffer_bytes = options.receive_buffer_bytes;
  const bool is_ephemeral = state.store.is_discarding();
  auto driver = EmbeddedDriver::open(std::move(state), options.loop);
  if (!driver) return Fail(driver.error());
  if (options.control_socket) {
    if (auto opened = (*driver)->open_control_socket(paths.socket); !opened)
      return Fail(opened.error());
  }
  if (options.log) (*driver)->open_log(options.log);
  auto backend = std::make_unique<api::NodeImpl>(*std::move(driver), options.linger);
  if (!is_ephemeral) backend->set_directory(paths.state.parent_path().string());
  backend->set_socket_directory(paths.state.parent_path().string());
  backend->wait_for_rules(std::min(options.timeout, kJoinTimeoutMax), stop);
  if (!stop.stop_requested()) return Node(std::move(backend));
  backend->begin_close(0ns);
  return Fail(api::canceled_error());
}

// `set_up` creates a missing identity, and may be null.
Result<Node, Error> load_and_launch(const Options& options, decltype(&enroll) set_up,
                                    const std::stop_token& stop) {
  if (auto checked = check_name(options); !checked) return Fail(checked.error());
  const auto listen = parse_listen(options);
  if (!listen) return Fail(listen.error());
  // The default directory may belong to a permanent node with the same name.
  const bool has_no_directory =
      set_up == enroll && options.dir.empty() && setup::is_ephemeral_token(options.token);
  if (has_no_directory && options.control_socket)
    return Fail(Error{Errc::kUsage, "Options.control_socket needs a directory", "set Options.dir"});
  const auto resolved = has_no_directory ? store::StatePaths() : state_paths(options);
  if (!resolved) return Fail(resolved.error());
  const store::StatePaths& paths = *resolved;
  auto existing =
      has_no_directory ? Fail(runtime::not_joined_error(paths)) : prepare(options, paths);
  if (existing) return launch(*std::move(existing), paths, *listen, options, stop);
  if (!set_up || existing.error().code != Errc::kNotJoined) return Fail(existing.error());
  const auto addresses = choose_addresses(options, *listen);
  if (!addresses) return Fail(addresses.error());
  auto created = set_up(options, paths, *addresses, stop);
  if (!created) return Fail(created.error());
  return launch(*std::move(created), paths, *listen, options, stop);
}

Future<Result<Node, Error>> start(const Options& options, decltype(&enroll) set_up) {
  return api::start_node(std::bind_front(load_and_launch, options, set_up));
}

}  // namespace

std::string token_from_env() {
  const char* token = io::environment("GINNEL_TOKEN");
  return token ? token : "";
}

Future<Result<Node, Error>> Node::join(const Options& options) { return start(options, enroll); }

Future<Result<Node, Error>> Node::open(const Options& options) { return start(options, nullptr); }

Future<Result<Node, Error>> Node::create(const Options& options) {
  Options hub = options;
  hub.hub = true;
  return start(hub, create_network);
}

Result<void, Error> check_policy(std::string_view toml) {
  if (const auto policy = config::load_policy(toml); !policy)
    return Fail(with_library_hint(policy.error()));
  return {};
}

}  // namespace ginnel
