// ping, why, wait.
#include <chrono>
#include <thread>

#include "cli/daemon.h"
#include "cli/human.h"
#include "cli/render.h"
#include "runtime/control/target.h"

namespace ginnel::cli {
namespace {

using namespace std::chrono_literals;

constexpr int kUnreachableExit = 6;
// docs/wire/ginnel.md section 8, PING: "up to 1440 bytes of padding".
constexpr std::int64_t kPingBytesMax = 1440;

bool is_direct(const Json& line) {
  const std::string kind = text_at(child(line, "path"), "kind");
  return number_at(line, "rtt") &&
         (kind == "lan" || kind.starts_with("direct") || kind == "punched");
}

// The number of pings if the output is not a terminal and -c is missing, so that a script ends. On
// a terminal, the user can stop them.
constexpr std::int64_t kPingsOfAScript = 4;

Result<Json, Error> ping_body(const Context& context, const Arguments& arguments) {
  const auto count = number_of(arguments, "--count", {1, 1'000'000'000});
  const auto interval = seconds_of(arguments, "--interval", "ping");
  const auto size = number_of(arguments, "--size", {0, kPingBytesMax});
  if (!count) return Fail(count.error());
  if (!interval) return Fail(interval.error());
  if (!size) return Fail(size.error());
  const bool until_direct = arguments.has("--until-direct");
  Json body = {{"peer", arguments.words[0]},
               {"interval", interval->value_or(1.0)},
               {"until_direct", until_direct}};
  // docs/cli.md: "--until-direct … after -c N (default 10) without one it exits 6".
  if (*count || until_direct) {
    body["count"] = count->value_or(10);
  } else if (!context.terminal) {
    body["count"] = kPingsOfAScript;
  }
  if (*size) body["size"] = **size;
  return body;
}

struct PingTotals {
  int sent = 0;
  int answered = 0;
  bool direct = false;
  std::string reason;  // why the last path is not direct
};

void note_lost_pings(Context& context, const PingTotals& totals) {
  const int lost = totals.sent - totals.answered;
  if (lost == 0 || totals.answered == 0) return;
  context.err << lost << " of " << totals.sent << " pings got no answer ("
              << percent_text(static_cast<double>(lost) / totals.sent)
              << "); repair does not send these again\n";
}

Outcome ping_result(const Arguments& arguments, const PingTotals& totals) {
  if (!arguments.has("--until-direct")) {
    if (totals.answered > 0) return 0;
    return kUnreachableExit;
  }
  if (totals.direct) return 0;
  const std::string why = totals.reason.empty() ? "" : ": " + reason_text(totals.reason);
  return Fail(Error{Errc::kUnreachable, "ping " + arguments.words[0] + ": no direct path" + why,
                    "ginnel why " + arguments.words[0]});
}

Result<void, Error> ping_once(Context& context, const Arguments& arguments, const Json& body,
                              PingTotals& totals) {
  auto client = connect(context, arguments);
  if (!client) return Fail(client.error());
  const control_api::Query query{"POST", "/v1/ping", dump(body)};
  const auto take = [&](std::string_view text) {
    const Json line = parse_document(text);
    if (!print_line(context, arguments, text, render_pong)) return false;
    ++totals.sent;
    totals.answered += number_at(line, "rtt") ? 1 : 0;
    totals.reason = text_at(child(line, "path"), "reason");
    totals.direct = is_direct(line);
    return !(arguments.has("--until-direct") && totals.direct);
  };
  return body.contains("count") ? client->stream(query, take) : follow(*client, query, take);
}

Outcome run_ping(Context& context, const Arguments& arguments) {
  const auto body = ping_body(context, arguments);
  if (!body) return Fail(body.error());
  PingTotals totals;
  const auto done = with_newcomers(context, arguments,
                                   [&] { return ping_once(context, arguments, *body, totals); });
  if (!done && done.error().code != Errc::kCancelled) return Fail(done.error());
  if (!arguments.json && !arguments.has("--until-direct")) note_lost_pings(context, totals);
  return ping_result(arguments, totals);
}

Outcome run_why(Context& context, const Arguments& arguments) {
  return show(context, arguments,
              {"GET", "/v1/why/" + control_api::percent_encoded(arguments.words[0])},
              [&](const Json& json) { return render_why(json, style_of(context)); });
}

// `wait` may run right after `up` in the background, when the daemon has no socket yet.
constexpr auto kDaemonGrace = 2s;

Result<control_api::Client, Error> connect_soon(const Context& context,
                                                const Arguments& arguments) {
  return again_while(Errc::kNotRunning, kDaemonGrace, [&] { return connect(context, arguments); });
}

bool is_member_count(std::string_view goal) {
  constexpr std::string_view kPrefix = "members=";
  if (!goal.starts_with(kPrefix)) return false;
  const std::string_view digits = goal.substr(kPrefix.size());
  return !digits.empty() && digits.size() <= 6 &&
         digits.find_first_not_of("0123456789") == std::string_view::npos;
}

Outcome run_wait(Context& context, const Arguments& arguments) {
  const std::string peer = arguments.get("--peer");
  const std::string goal = arguments.has("--for") ? arguments.get("--for") : "online";
  if (goal != "online" && goal != "direct" && !is_member_count(goal)) {
    return Fail(Error{Errc::kUsage,
                      "wait --for " + goal + ": this version waits for online, direct or members=N",
                      "ginnel wait --help"});
  }
  if (goal == "direct" && peer.empty())
    return Fail(Error{Errc::kUsage, "wait --for direct: which peer?", "add --peer NAME"});
  const auto timeout = seconds_of(arguments, "--timeout", "wait");
  if (!timeout) return Fail(timeout.error());
  Json body = {{"peer", peer.empty() ? Json() : Json(peer)}, {"for", goal}};
  if (*timeout) body["timeout"] = **timeout;
  auto client = connect_soon(context, arguments);
  if (!client) return Fail(client.error());
  const auto answer = client->call({"POST", "/v1/wait", dump(body)});
  if (!answer) return Fail(answer.error());
  if (arguments.json) context.out << *answer << "\n";
  return 0;
}

}  // namespace

std::vector<Verb> try_verbs() {
  return {
      {"ping",
       "PEER",
       "Ask a peer for an answer, and say what path it took",
       {"ginnel ping bob", "ginnel ping bob -c 3", "ginnel ping bob --until-direct"},
       {{"Ping",
         {{"--count", "N", "stop after N", "4; on a terminal until interrupted", "", false, 'c'},
          {"--interval", "S", "seconds between two", "1", "", false, 'i'},
          {"--size", "BYTES", "bytes of padding in each, up to 1440", "56"},
          {"--until-direct", "", "stop at the first answer that came without a relay"}}}},
       {1, 3, 4, 5, 6},
       1,
       1,
       run_ping},
      {"why",
       "PEER",
       "Why the path to a peer is what it is, and what would mend it",
       {"ginnel why bob", "ginnel why bob --json | jq .attempts[]"},
       {},
       {1, 3, 4, 5, 130},
       1,
       1,
       run_why},
      {"wait",
       "",
       "Wait until the node, or a peer, is there",
       {"ginnel wait --timeout 10", "ginnel wait --peer bob --for direct --timeout 30"},
       {{"Wait",
         {{"--peer", "PEER", "wait for this peer", "the own node"},
          {"--for", "WHAT", "online, direct, or members=N (gossip)", "online"},
          {"--timeout", "S", "give up after S seconds", "never"}}}},
       {1, 3, 4, 5, 6, 130},
       0,
       0,
       run_wait},
      bench_verb(),
  };
}

}  // namespace ginnel::cli
