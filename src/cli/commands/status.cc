// status, peers, hubs, events, log.
#include <algorithm>

#include "base/peer_spec.h"
#include "base/problems.h"
#include "cli/daemon.h"
#include "cli/known_peers.h"
#include "cli/paging.h"
#include "cli/render/render.h"
#include "daemon/cluster/documents.h"

namespace ginnel::cli {
namespace {

// Upper bound for --last; more than the daemon buffers.
constexpr std::int64_t kLastLinesMax = 1'000'000;

const FlagGroup kWatch = {
    .title = "Watch",
    .flags = {{.name = "--watch", .description = "refresh every second until interrupted"}}};

// Runs `once`, repeating every second with --watch.
Outcome run_or_watch(Context& context, const Arguments& arguments,
                     const std::function<Outcome()>& once) {
  if (!arguments.has("--watch")) return once();
  while (true) {
    Outcome outcome = once();
    if (!outcome) return outcome;
    context.out << (arguments.json ? "" : "\n") << std::flush;
    if (!context.out) return outcome;  // run() reports the error
    if (is_interrupted(context, 1s)) return Fail(interrupted_error());
  }
}

bool is_degraded(const doc::Status& status) {
  // A node that is still connecting has no health problem, but is not usable either.
  if (!status.hubs.empty() && !status.has_online_hub()) return true;
  return std::ranges::any_of(
      status.health, [](const doc::Problem& entry) { return entry.severity != Severity::kOk; });
}

// For --json, which also passes on the keys that this version does not know.
struct VerbatimPeers {
  std::vector<doc::Raw> peers;
  GINNEL_FIELDS(peers)
};

Outcome print_peer(Context& context, const Arguments& arguments, const doc::Status& status,
                   std::string_view response) {
  const std::string& name = arguments.positional[0];
  const doc::Peer* peer = find_peer(status, name);
  const std::string network = status.network;
  if (peer == nullptr && PeerSpec::parse(name, network).has_foreign_domain())
    return Fail(foreign_domain_error(name, network));
  if (peer == nullptr)
    return Fail(Error{Errc::kUnknownPeer, "status: no peer named " + name, "ginnel peers"});
  const doc::Raw row = doc::decode<VerbatimPeers>(response)->peers[peer - status.peers.data()];
  return print_result(context, arguments, {{"peer", row}}, render_peer(*peer, style_of(context)));
}

Outcome status_once(Context& context, const Arguments& arguments) {
  const auto target = paged_target(arguments, "/v1/status");
  if (!target) return Fail(target.error());
  if (!arguments.positional.empty()) look_up_peer(context, arguments, arguments.positional[0]);
  // PEER may be on any page.
  const auto response = call_daemon(context, arguments,
                                    {"GET", arguments.positional.empty() ? *target : "/v1/status"});
  const auto status = doc::decode_response<doc::Status>(response, doc::Strings::kPrintable);
  if (!status) return Fail(status.error());
  if (!arguments.positional.empty()) {
    if (auto printed = print_peer(context, arguments, *status, *response); !printed) return printed;
  } else {
    print_either(context, arguments, *response, render_status(*status, style_of(context)));
  }
  return arguments.has("--check") && is_degraded(*status) ? kExitDegraded : 0;
}

Outcome run_status(Context& context, const Arguments& arguments) {
  if (arguments.has("--ui")) {
    make_output_private(context);
    return show<doc::WebUiLink>(context, arguments, {"POST", "/v1/ui", "{}"},
                                [](const doc::WebUiLink& link) { return link.url + "\n"; });
  }
  return run_or_watch(context, arguments, [&] { return status_once(context, arguments); });
}

Outcome run_peers(Context& context, const Arguments& arguments) {
  const auto target = paged_target(arguments, "/v1/peers");
  if (!target) return Fail(target.error());
  return run_or_watch(context, arguments, [&] {
    return show<doc::Peers>(context, arguments, {"GET", *target}, [&](const doc::Peers& peers) {
      return render_peers(peers, style_of(context));
    });
  });
}

Outcome run_hubs(Context& context, const Arguments& arguments) {
  return run_or_watch(context, arguments, [&] {
    return show<doc::Hubs>(context, arguments, {"GET", "/v1/hubs"}, [&](const doc::Hubs& hubs) {
      return render_hubs(hubs, style_of(context));
    });
  });
}

// The stream mixes two kinds of events.
struct AnyEvent {
  doc::NodeEvent node;
  doc::ClusterEvent cluster;

  void describe(doc::Coder& coder) {
    node.describe(coder);
    if (node.severity.empty()) cluster.describe(coder);
  }
};

std::string event_line(const AnyEvent& any) {
  const doc::NodeEvent& event = any.node;
  if (event.severity.empty()) return event.time + " " + gossip::describe_event(any.cluster);
  return event.time + " " + event.event + "  " + event.text +
         (event.code.empty() ? "" : " [" + event.code + "]");
}

std::string log_line(const doc::LogLine& line) {
  return line.time + " " + line.level + " " + line.text;
}

// Prints buffered lines, and new ones with --follow. Returns the line count.
template <class Line>
Result<int, Error> print_lines(Context& context, const Arguments& arguments,
                               const std::string& target, std::string (*render)(const Line&)) {
  const auto last = integer_flag(arguments, "--last", {0, kLastLinesMax});
  if (!last) return Fail(last.error());
  const doc::LinesRequest request{.follow = arguments.has("--follow"), .last = *last};
  auto client = connect(context, arguments);
  if (!client) return Fail(client.error());
  if (arguments.has("--follow")) client->set_output_fd(context.output_fd);
  int lines = 0;
  const auto query = post_request(target, request);
  const auto print = [&](std::string_view text) {
    ++lines;
    return print_line<Line>(context, arguments, text, render);
  };
  const auto done =
      arguments.has("--follow") ? follow(*client, query, print) : client->stream(query, print);
  if (!done) return Fail(done.error());
  return lines;
}

Outcome run_events(Context& context, const Arguments& arguments) {
  return to_outcome(print_lines(context, arguments, "/v1/events", event_line));
}

Outcome run_log(Context& context, const Arguments& arguments) {
  const auto lines = print_lines(context, arguments, "/v1/log", log_line);
  if (!lines) return Fail(lines.error());
  if (*lines == 0 && arguments.get("--last") != "0")
    print_note(context, arguments, "no entries at the current log.level; see `ginnel events`");
  return 0;
}

const FlagGroup kLines = {
    .title = "Lines",
    .flags = {
        {.name = "--follow", .description = "print new lines until interrupted", .letter = 'f'},
        {.name = "--last",
         .value = "N",
         .description = "show only the last N lines",
         .default_value = "1000",
         .letter = 'n'}}};

}  // namespace

std::vector<Command> status_commands() {
  return {
      {.name = "status",
       .synopsis = "[PEER]",
       .summary = "Show the status of this node, its hubs and its peers",
       .examples = {"ginnel status", "ginnel status bob", "ginnel status --check && echo fine"},
       .groups = {{.title = "Output",
                   .flags = {{.name = "--check",
                              .description = "exit with 8 if there are health problems"},
                             {.name = "--ui",
                              .description = "print the secret URL that opens the web UI"}}},
                  page_flags(),
                  kWatch},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitNotFound, kExitDegraded,
                 kExitInterrupted},
       .run = run_status,
       .conflicts = {{"--check", "--watch"}, {"--ui", "--check"}, {"--ui", "--watch"}}},
      {.name = "peers",
       .summary = "List peers with their Ids, addresses and paths",
       .examples = {"ginnel peers", "ginnel peers --json | jq .peers[].name"},
       .groups = {page_flags(), kWatch},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitInterrupted},
       .run = run_peers},
      {.name = "hubs",
       .summary = "List the network's hubs",
       .examples = {"ginnel hubs", "ginnel hubs --watch"},
       .groups = {kWatch},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitInterrupted},
       .run = run_hubs},
      ip_command(),
      map_command(),
      top_command(),
      audit_command(),
      {.name = "events",
       .summary = "Show recent peer, path, hub and address events",
       .examples = {"ginnel events", "ginnel events -f", "ginnel events -f --json | jq .text"},
       .groups = {kLines},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitInterrupted},
       .run = run_events},
      {.name = "log",
       .summary = "Show the daemon's recent log",
       .examples = {"ginnel log", "ginnel log -f -n 20"},
       .groups = {kLines},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitInterrupted},
       .run = run_log},
  };
}

}  // namespace ginnel::cli
