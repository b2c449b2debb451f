// forward, serve, nc.
#include <ginnel/node.h>
#include <unistd.h>

#include <charconv>

#include "api/daemon_client/daemon_client.h"
#include "apps/port_forward/options.h"
#include "base/peer_spec.h"
#include "cli/allow_list.h"
#include "cli/as_owner.h"
#include "cli/command.h"
#include "cli/commands/nc.h"
#include "cli/daemon.h"
#include "cli/known_peers.h"
#include "cli/other_networks.h"
#include "cli/standard_streams.h"
#include "config/config_file.h"
#include "io/clock.h"
#include "io/linux/descriptor_limit.h"
#include "io/resolve.h"
#include "local_api/http/percent_encoding.h"

namespace ginnel::cli {
namespace {

std::optional<std::uint16_t> parse_port(std::string_view text) {
  std::uint16_t out = 0;
  const char* const end = text.data() + text.size();
  const auto read = std::from_chars(text.data(), end, out);
  if (read.ec != std::errc() || read.ptr != end) return std::nullopt;
  return out;
}

// Split at the last colon. Without one, the whole argument is the port.
struct PeerPort {
  std::string host;
  std::optional<std::uint16_t> port;
};
PeerPort split_host_port(const std::string& text) {
  const auto colon = text.rfind(':');
  if (colon == std::string::npos) return {"", parse_port(text)};
  return {text.substr(0, colon), parse_port(std::string_view(text).substr(colon + 1))};
}

// PORT or ADDR:PORT; port 0 means any free port.
std::optional<Endpoint> parse_local_endpoint(const std::string& text) {
  const auto [host, port] = split_host_port(text);
  if (port && (host == "localhost" || parse_port(text)))
    return Endpoint{*Address::parse("127.0.0.1"), *port};
  return Endpoint::parse(text);
}

// State shared by `forward` and `serve`, which run until Ctrl-C.
struct ForwardRuntime {
  std::unique_ptr<io::EventLoop> loop;
  LossyOutputBuffer log_buffer{STDERR_FILENO};
  std::ostream log{&log_buffer};
  api::Client& client;  // that of `node`
  Node node;            // destroyed first, because its threads still use `loop`

  int run(const Context& context) {
    if (context.interrupt_fd >= 0) {
      (void)loop->watch(context.interrupt_fd, {.read = true}, [&](io::Ready) { loop->stop(); });
    }
    const io::Alarm retry = loop->add_alarm([] {});  // only causes an iteration
    loop->after_iteration([this, retry] {
      if (!log_buffer.has_unreported_drops()) return;
      log.flush();
      loop->set(retry, io::now() + 1s);
    });
    loop->run();
    return kExitInterrupted;
  }
};

Result<std::unique_ptr<ForwardRuntime>, Error> start_forward_runtime(const Context& context,
                                                                     const Arguments& arguments) {
  io::raise_descriptor_limit();
  auto node = api::DaemonClient::attach(control_socket_path(context, arguments), Loop::kManaged,
                                        /*linger=*/0s);
  if (!node) return Fail(node.error());
  auto loop = io::EventLoop::make();
  if (!loop) return Fail(loop.error());
  return std::unique_ptr<ForwardRuntime>(new ForwardRuntime{
      .loop = *std::move(loop), .client = (*node)->client(), .node = Node(*std::move(node))});
}

// `status` and `why` also know WireGuard clients and DNS names, so "no such peer" would be untrue.
Error explain_unknown_target(const Context& context, const Arguments& arguments,
                             const std::string& host, Error error) {
  if (error.code != Errc::kUnknownPeer) return error;
  const auto why =
      fetch<doc::Why>(context, arguments, {"GET", "/v1/why/" + local_api::percent_encoded(host)});
  if (!why || (!why->client && !why->name)) return error;
  error.text = "forward: " + host + (why->client ? " is a WireGuard client" : " is a DNS name") +
               ", and forward needs the name of a node";
  const bool is_node = !why->client && !why->route && !why->peer.name.empty();
  return {error.code, error.text,
          is_node ? "use " + why->peer.name + ":PORT"
                  : "connect to it directly; `ginnel why " + host + "` shows its address"};
}

Outcome run_forward(Context& context, const Arguments& arguments) {
  const auto local = parse_local_endpoint(arguments.positional[0]);
  const PeerPort remote = split_host_port(arguments.positional[1]);
  if (!local && parse_local_endpoint(arguments.positional[1])) {
    return Fail(Error{Errc::kUsage, "forward: the local port must come first",
                      "ginnel forward " + arguments.positional[1] + " " + arguments.positional[0]});
  }
  if (!local) {
    return Fail(
        usage("forward", "LOCAL must be PORT or ADDR:PORT, not " + arguments.positional[0]));
  }
  if (remote.port.value_or(0) == 0 || remote.host.empty()) {
    return Fail(
        usage("forward", "the second argument must be PEER:PORT, not " + arguments.positional[1]));
  }
  if (const auto checked = check_domain(context, arguments, remote.host); !checked)
    return Fail(explain_unknown_target(context, arguments, remote.host, checked.error()));
  auto running = start_forward_runtime(context, arguments);
  if (!running) return Fail(running.error());
  ForwardRuntime& state = **running;
  bool is_to_service = false;
  Outcome known = retry_if_unknown_peer(context, arguments, [&]() -> Outcome {
    is_to_service = is_service(context, arguments, remote.host);
    if (is_to_service || is_any_target(remote.host) ||
        state.node.diagnostics().path(remote.host).get())
      return 0;
    return Fail(Error{Errc::kUnknownPeer, "forward: no peer named " + remote.host, "ginnel peers"});
  });
  if (!known) return Fail(explain_unknown_target(context, arguments, remote.host, known.error()));
  auto listener = io::TcpListener::open(*local);
  if (!listener) return Fail(listener.error());
  const Endpoint bound = (*listener)->local();
  api::PortForwarder forwarder(
      *state.loop, state.client,
      apps::forward_options(state.node, state.log, {remote.host, *remote.port}, is_to_service));
  forwarder.listen(*std::move(listener));
  state.log << "forward: " << bound.text() << " -> " << remote.host << ":" << *remote.port << "\n"
            << std::flush;
  return state.run(context);
}

// Guards against a mistake. A user who cannot read the configuration is not stopped.
bool is_own_proxy(const Context& context, const Arguments& arguments, const Endpoint& target) {
  std::optional<Endpoint> proxy;
  (void)run_as_owner(context, arguments, [&] {
    const auto file = config::read_config_file(state_paths(context, arguments).config_file,
                                               context.get_environment);
    if (file) proxy = file->loaded.config.proxy.listen;
    return to_outcome(file);
  });
  return proxy && proxy->port == target.port &&
         (proxy->address == target.address || target.address.is_unspecified());
}

Outcome run_serve(Context& context, const Arguments& arguments) {
  const std::uint16_t port = parse_port(arguments.positional[0]).value_or(0);
  if (port == 0)
    return Fail(usage("serve", "PORT must be from 1 to 65535, not " + arguments.positional[0]));
  Endpoint to{*Address::parse("127.0.0.1"), port};
  if (arguments.has("--to")) {
    const auto found = io::resolve(arguments.get("--to"));
    if (found.empty()) {
      return Fail(usage("serve", "--to " + arguments.get("--to") + ": cannot resolve HOST:PORT"));
    }
    to = found.front();
  }
  if (is_own_proxy(context, arguments, to))
    return Fail(usage("serve", to.text() + " is proxy.listen, which has no authentication"));
  auto running = start_forward_runtime(context, arguments);
  if (!running) return Fail(running.error());
  ForwardRuntime& state = **running;
  auto allow = allowed_peers(context, arguments);
  if (!allow) return Fail(allow.error());
  warn_if_served(context, arguments, wire::port_channel(port),
                 "connections to port " + std::to_string(port));
  api::PortService service(*state.loop,
                           apps::serve_options(state.node, state.log, to, *std::move(allow)));
  const auto streams = state.node.on_stream(wire::port_channel(port), [&](const Stream& stream) {
    state.loop->post_unbounded([&service, stream] { service.accept(stream); });
  });
  if (const auto published = state.client.confirm_published(port); !published)
    return Fail(published.error());
  state.log << "serve: exposing " << to.text() << " to peers as port " << port << "\n"
            << std::flush;
  return state.run(context);
}

Outcome run_nc(Context& context, const Arguments& arguments) {
  const std::uint16_t port = parse_port(arguments.positional[1]).value_or(0);
  if (port == 0)
    return Fail(usage("nc", "PORT must be from 1 to 65535, not " + arguments.positional[1]));
  return run_netcat(context, arguments, arguments.positional[0], port);
}

}  // namespace

std::vector<Command> forward_commands() {
  return {
      {.name = "forward",
       .synopsis = "LOCAL PEER:PORT",
       .summary = "Forward a local TCP port to a peer",
       .examples = {"ginnel forward 8080 bob:80", "ginnel forward 127.0.0.1:2222 bob:22"},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitNotFound, kExitInterrupted},
       .run = run_forward,
       .notes =
           "Reaches a port that the peer publishes with `ginnel serve` or a program's "
           "listen(), and otherwise a server on its host. PEER may be a service. For published "
           "ports, it may also be @any, or @any:KEY=VALUE for the nodes with an ACL tag."},
      {.name = "serve",
       .synopsis = "PORT",
       .summary = "Expose a local TCP port to peers",
       .examples = {"ginnel serve 80", "ginnel serve 22 --allow alice --allow carol",
                    "ginnel serve 80 --to 192.168.1.5:8080"},
       .groups = {{.title = "Serve",
                   .flags = {kAllowFlag,
                             {.name = "--to",
                              .value = "HOST:PORT",
                              .description = "forward connections to this address",
                              .default_value = "127.0.0.1:PORT"}}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitInterrupted},
       .run = run_serve},
      {.name = "nc",
       .synopsis = "HOST PORT",
       .summary = "Connect standard input and output to a TCP port",
       .examples = {"ginnel nc bob 22", "ginnel nc 192.168.7.9 9100"},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitNotFound, kExitUnreachable,
                 kExitInterrupted},
       .run = run_nc,
       .notes = "HOST is a member or a host behind an accepted route. Needs no TUN device, and "
                "exits when the server stops sending and input from a file or pipe has ended. For "
                "ssh, set ProxyCommand to `ginnel nc %h %p`."},
  };
}

}  // namespace ginnel::cli
