// ping, why, wait.
#include <chrono>

#include "cli/daemon.h"
#include "cli/render/humanize.h"
#include "cli/render/render.h"
#include "local_api/http/percent_encoding.h"

namespace ginnel::cli {
namespace {

using namespace std::chrono_literals;

// Protocol limit on PING padding.
constexpr std::int64_t kPingBytesMax = 1440;
constexpr Nanoseconds kPingIntervalMin = 10ms;  // the daemon's limit

bool is_direct_reply(const doc::Pong& pong) {
  return pong.rtt && (doc::is_direct(pong.path.kind) || pong.path.kind == PathKind::kDirectTcp);
}

// Default count when stdout is not a terminal, so that scripts terminate.
constexpr std::uint32_t kNonInteractivePingCount = 4;

Result<doc::PingRequest, Error> ping_body(const Context& context, const Arguments& arguments) {
  const auto count = integer_flag(arguments, "--count", {1, 1'000'000'000});
  const auto interval = duration_flag(arguments, "--interval");
  const auto size = integer_flag(arguments, "--size", {0, kPingBytesMax});
  if (!count) return Fail(count.error());
  if (!interval) return Fail(interval.error());
  if (!size) return Fail(size.error());
  if (interval->value_or(1s) < kPingIntervalMin)
    return Fail(usage("ping", "--interval must be at least 10ms"));
  doc::PingRequest body{.peer = arguments.positional[0],
                        .interval = interval->value_or(1s),
                        .until_direct = arguments.has("--until-direct"),
                        .size = *size};
  if (*count || body.until_direct) {
    body.count = static_cast<std::uint32_t>(count->value_or(10));
  } else if (!context.terminal) {
    body.count = kNonInteractivePingCount;
  }
  return body;
}

struct PingTotals {
  int sent = 0;
  int received = 0;
  bool direct = false;
  std::string reason;  // why the last path is not direct
};

void print_ping_loss(Context& context, const PingTotals& totals) {
  const int lost = totals.sent - totals.received;
  if (lost == 0 || totals.received == 0) return;
  context.err << lost << " of " << totals.sent << " pings lost ("
              << percent_text(static_cast<double>(lost) / totals.sent)
              << "); link repair does not retransmit pings\n";
}

Outcome ping_result(const Arguments& arguments, const PingTotals& totals) {
  if (!arguments.has("--until-direct")) {
    if (totals.received > 0) return 0;
    return kExitUnreachable;
  }
  if (totals.direct) return 0;
  if (totals.reason == "R_RELAY_BETTER") {
    return Fail(Error{Errc::kUnreachable,
                      "ping " + arguments.positional[0] +
                          ": a direct path works, but the relay has lower latency or loss",
                      "to use the direct path anyway, set paths.prefer = \"direct\""});
  }
  const std::string suffix = totals.reason.empty() ? "" : ": " + reason_text(totals.reason);
  return Fail(Error{Errc::kUnreachable,
                    "ping " + arguments.positional[0] + ": no direct path" + suffix,
                    "ginnel why " + arguments.positional[0]});
}

Result<void, Error> ping_once(Context& context, const Arguments& arguments,
                              const doc::PingRequest& body, PingTotals& totals) {
  auto client = connect(context, arguments);
  if (!client) return Fail(client.error());
  const auto query = post_request("/v1/ping", body);
  const auto on_line = [&](std::string_view text) {
    const auto pong = doc::decode<doc::Pong>(text);
    if (!pong && !arguments.json) {
      print_note(context, arguments, pong.error().text);
    } else if (!print_line(context, arguments,
                           arguments.json ? std::string(text) : render_pong(*pong))) {
      return false;
    }
    const doc::Pong line = pong.value_or(doc::Pong());
    ++totals.sent;
    totals.received += line.rtt ? 1 : 0;
    totals.reason = line.path.reason;
    totals.direct = is_direct_reply(line);
    return !(arguments.has("--until-direct") && totals.direct);
  };
  return body.count > 0 ? client->stream(query, on_line) : follow(*client, query, on_line);
}

Outcome run_ping(Context& context, const Arguments& arguments) {
  const auto body = ping_body(context, arguments);
  if (!body) return Fail(body.error());
  PingTotals totals;
  const auto done = retry_if_unknown_peer(
      context, arguments, [&] { return ping_once(context, arguments, *body, totals); });
  if (!done && done.error().code != Errc::kCancelled) return Fail(done.error());
  if (!arguments.json && !arguments.has("--until-direct")) print_ping_loss(context, totals);
  return ping_result(arguments, totals);
}

Outcome run_why(Context& context, const Arguments& arguments) {
  return show<doc::Why>(context, arguments,
                        {"GET", "/v1/why/" + local_api::percent_encoded(arguments.positional[0])},
                        [&](const doc::Why& why) { return render_why(why, style_of(context)); });
}

// How long to retry connecting. The control socket may not exist yet if `up` was just started in
// the background.
constexpr auto kDaemonGrace = 2s;

bool is_member_count(std::string_view condition) {
  constexpr std::string_view kPrefix = "members=";
  if (!condition.starts_with(kPrefix)) return false;
  const std::string_view digits = condition.substr(kPrefix.size());
  return !digits.empty() && digits.size() <= 6 &&
         digits.find_first_not_of("0123456789") == std::string_view::npos;
}

Outcome run_wait(Context& context, const Arguments& arguments) {
  const std::string peer = arguments.get("--peer");
  const std::string condition = arguments.get("--for", "online");
  if (condition != "online" && condition != "direct" && !is_member_count(condition)) {
    return Fail(Error{Errc::kUsage,
                      "wait --for " + condition + ": must be online, direct or members=N",
                      "ginnel wait --help"});
  }
  if (condition == "direct" && peer.empty())
    return Fail(Error{Errc::kUsage, "wait --for direct: a peer is required", "add --peer NAME"});
  const auto timeout = timeout_flag(arguments);
  if (!timeout) return Fail(timeout.error());
  auto client =
      retry_while(Errc::kNotRunning, kDaemonGrace, [&] { return connect(context, arguments); });
  if (!client) return Fail(client.error());
  const auto response =
      client->call(wait_query({.peer = peer, .condition = condition, .timeout = *timeout}));
  if (!response) return Fail(response.error());
  return print_either(context, arguments, *response, "");
}

}  // namespace

std::vector<Command> connectivity_commands() {
  return {
      {.name = "ping",
       .synopsis = "PEER",
       .summary = "Ping a peer and show the path used",
       .examples = {"ginnel ping bob", "ginnel ping bob -c 3", "ginnel ping bob --until-direct"},
       .groups = {{.title = "Ping",
                   .flags = {{.name = "--count",
                              .value = "N",
                              .description = "stop after N pings",
                              .default_value = "4; unlimited on a terminal",
                              .letter = 'c'},
                             {.name = "--interval",
                              .value = "S",
                              .description = "seconds between pings",
                              .default_value = "1",
                              .letter = 'i'},
                             {.name = "--size",
                              .value = "BYTES",
                              .description = "padding per ping, up to 1440",
                              .default_value = "56"},
                             {.name = "--until-direct",
                              .description = "stop at the first reply over a direct path"}}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitNotFound, kExitUnreachable},
       .run = run_ping},
      {.name = "why",
       .synopsis = "PEER",
       .summary = "Explain the path to a peer, name or address, with fixes",
       .examples = {"ginnel why bob", "ginnel why 192.168.7.20",
                    "ginnel why bob --json | jq .attempts[]"},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitNotFound, kExitInterrupted},
       .run = run_why},
      {.name = "wait",
       .summary = "Wait until this node or a peer is online",
       .examples = {"ginnel wait --timeout 10", "ginnel wait --peer bob --for direct --timeout 30"},
       .groups = {{.title = "Wait",
                   .flags = {{.name = "--peer",
                              .value = "PEER",
                              .description = "wait for this peer",
                              .default_value = "this node"},
                             {.name = "--for",
                              .value = "STATE",
                              .description = "online, direct, or members=N (gossip)",
                              .default_value = "online"},
                             {.name = "--timeout",
                              .value = "S",
                              .description = "give up after S seconds",
                              .default_value = "never"}}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitNotFound, kExitUnreachable,
                 kExitInterrupted},
       .run = run_wait,
       .notes = "With --peer, also waits until the peer's name resolves on this host, unless the "
                "node has no TUN device or dns.names is \"off\"."},
  };
}

}  // namespace ginnel::cli
