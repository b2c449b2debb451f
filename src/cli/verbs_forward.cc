// forward, serve.
#include <ginnel/node.h>

#include <charconv>

#include "api/daemon_client/attached_node.h"
#include "cli/allowed.h"
#include "cli/daemon.h"
#include "cli/forward/forwarder.h"
#include "cli/forward/service.h"
#include "cli/other_networks.h"
#include "cli/verb.h"
#include "io/descriptor_limit.h"
#include "io/resolve.h"

namespace ginnel::cli {
namespace {

std::optional<std::uint16_t> port_of(std::string_view text) {
  std::uint16_t out = 0;
  const char* const end = text.data() + text.size();
  const auto read = std::from_chars(text.data(), end, out);
  if (read.ec != std::errc() || read.ptr != end) return std::nullopt;
  return out;
}

// The part before the last colon, and the port after it. Without a colon, the whole word is the
// port.
struct PeerPort {
  std::string host;
  std::optional<std::uint16_t> port;
};
PeerPort split(const std::string& text) {
  const auto colon = text.rfind(':');
  if (colon == std::string::npos) return {"", port_of(text)};
  return {text.substr(0, colon), port_of(std::string_view(text).substr(colon + 1))};
}

// PORT or ADDR:PORT; port 0 means any free port.
std::optional<Endpoint> local_of(const std::string& text) {
  const auto [host, port] = split(text);
  if (port && (host == "localhost" || port_of(text)))
    return Endpoint{*Address::parse("127.0.0.1"), *port};
  return Endpoint::parse(text);
}

// What both verbs need while they run, until ^C.
struct Relay {
  std::unique_ptr<io::EventLoop> loop;
  TaskQueue tasks{*loop};
  Node node;  // destroyed first, because its threads still use `tasks`

  int run(const Context& context) {
    if (context.interrupt_fd >= 0) {
      (void)loop->watch(context.interrupt_fd, {.read = true}, [&](io::Ready) { loop->stop(); });
    }
    loop->after_round([&] { tasks.run(); });
    loop->run();
    return 130;
  }
};

Result<std::unique_ptr<Relay>, Error> relay(const Context& context, const Arguments& arguments) {
  io::raise_descriptor_limit();
  auto node = runtime::AttachedNode::attach(socket_of(context, arguments));
  if (!node) return Fail(node.error());
  auto loop = io::EventLoop::make();
  if (!loop) return Fail(loop.error());
  return std::unique_ptr<Relay>(
      new Relay{.loop = *std::move(loop), .node = Node(*std::move(node))});
}

Outcome run_forward(Context& context, const Arguments& arguments) {
  const auto local = local_of(arguments.words[0]);
  const PeerPort remote = split(arguments.words[1]);
  if (!local && local_of(arguments.words[1])) {
    return Fail(Error{Errc::kUsage, "forward: the port of this host comes first",
                      "ginnel forward " + arguments.words[1] + " " + arguments.words[0]});
  }
  if (!local) {
    return Fail(usage("forward", "LOCAL is PORT or ADDR:PORT, not " + arguments.words[0]));
  }
  if (remote.port.value_or(0) == 0 || remote.host.empty()) {
    return Fail(usage("forward", "the second word is PEER:PORT, not " + arguments.words[1]));
  }
  if (const auto here = check_domain(context, arguments, remote.host); !here)
    return Fail(here.error());
  auto running = relay(context, arguments);
  if (!running) return Fail(running.error());
  Relay& all = **running;
  Outcome known = with_newcomers(context, arguments, [&]() -> Outcome {
    if (all.node.path(remote.host)) return 0;
    return Fail(Error{Errc::kUnknownPeer, "forward: there is no peer " + remote.host,
                      "ginnel peers lists those that are known"});
  });
  if (!known) return known;
  auto listener = io::TcpListener::open(*local);
  if (!listener) return Fail(listener.error());
  Forwarder forwarder(all.node, *all.loop, all.tasks, context.err, {remote.host, *remote.port});
  forwarder.listen(**listener);
  context.err << "forward: " << (*listener)->local().text() << " goes to " << remote.host << ":"
              << *remote.port << "\n"
              << std::flush;
  return all.run(context);
}

Outcome run_serve(Context& context, const Arguments& arguments) {
  const std::uint16_t port = port_of(arguments.words[0]).value_or(0);
  if (port == 0) return Fail(usage("serve", "PORT is 1 to 65535, not " + arguments.words[0]));
  Endpoint to{*Address::parse("127.0.0.1"), port};
  if (arguments.has("--to")) {
    const auto found = io::resolve(arguments.get("--to"));
    if (found.empty()) {
      return Fail(usage("serve", "--to " + arguments.get("--to") + ": no such HOST:PORT"));
    }
    to = found.front();
  }
  auto running = relay(context, arguments);
  if (!running) return Fail(running.error());
  Relay& all = **running;
  auto allow = allowed_peers(context, arguments);
  if (!allow) return Fail(allow.error());
  warn_if_served(context, arguments, forward_channel(port),
                 "the connections to port " + std::to_string(port));
  Service service(all.node, *all.loop, all.tasks, context.err, {to, *std::move(allow)});
  const auto streams = all.node.on_stream(forward_channel(port), [&](Stream stream) {
    all.tasks.put([&service, stream = std::move(stream)] { service.take(stream); });
  });
  context.err << "serve: peers reach " << to.text() << " as port " << port << "\n" << std::flush;
  return all.run(context);
}

}  // namespace

std::vector<Verb> forward_verbs() {
  return {
      {"forward",
       "LOCAL PEER:PORT",
       "Carry TCP connections to a port that a peer serves",
       {"ginnel forward 8080 bob:80", "ginnel forward 127.0.0.1:2222 bob:22"},
       {},
       {1, 3, 4, 5, 130},
       2,
       2,
       run_forward,
       {},
       {},
       "The peer offers the port with `ginnel serve`."},
      {"serve",
       "PORT",
       "Let peers connect to a TCP port of this machine",
       {"ginnel serve 80", "ginnel serve 22 --allow alice --allow carol",
        "ginnel serve 80 --to 192.168.1.5:8080"},
       {{"Serve",
         {{"--allow", "PEER", "only these peers, by name or Id; may be repeated", "everybody", "",
           true},
          {"--to", "HOST:PORT", "connect there instead", "127.0.0.1:PORT"}}}},
       {1, 3, 4, 130},
       1,
       1,
       run_serve},
  };
}

}  // namespace ginnel::cli
