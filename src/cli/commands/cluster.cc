// members, tags, event, query: commands for both nodes and standalone gossip agents.
#include <iterator>

#include "base/join_text.h"
#include "cli/daemon.h"
#include "cli/input.h"
#include "cli/paging.h"
#include "cli/render/render_nodes.h"
#include "cli/render/table.h"
#include "cli/tag_args.h"
#include "crypto/base64.h"
#include "local_api/doc/cluster.h"

namespace ginnel::cli {
namespace {

constexpr std::size_t kTagArgsMax = 256;

std::string render_members(const doc::Members& document) {
  Table table({"NAME", "ADDRESS", "STATE", "INC", "TAGS", "SUSPECTED BY"});
  for (const doc::Member& row : document.members) {
    table.add({row.name, row.address, row.state, std::to_string(row.incarnation),
               or_dash(render_tags(row.tags)), or_dash(join_text(row.suspected_by, ","))});
  }
  return table.text() + page_footer(document.members.size(), document.omitted) +
         (document.partial ? "incomplete: no hub has sent the other members\n" : "");
}

Outcome call_quietly(Context& context, const Arguments& arguments,
                     const local_api::HttpRequest& query) {
  return show<doc::Raw>(context, arguments, query, [](const doc::Raw&) { return std::string(); });
}

Outcome run_members(Context& context, const Arguments& arguments) {
  if (arguments.has("--force-leave")) {
    const doc::ForceLeaveRequest body{arguments.get("--force-leave")};
    return call_quietly(context, arguments, post_request("/v1/force-leave", body));
  }
  const auto target = paged_target(arguments, "/v1/members");
  if (!target) return Fail(target.error());
  return show<doc::Members>(context, arguments, {"GET", *target}, render_members);
}

Outcome run_tags(Context& context, const Arguments& arguments) {
  if (arguments.positional.empty() && !arguments.has("--del"))
    return Fail(usage("tags", "expected K=V or --del K; `ginnel members` lists the tags"));
  const auto tags = parse_tag_args(arguments.positional, "tags");
  if (!tags) return Fail(tags.error());
  const doc::MemberTagsRequest body{.set = *tags, .del = arguments.all("--del")};
  return call_quietly(context, arguments, post_request("/v1/tags", body));
}

// Reads DATA from the arguments NAME [DATA|-].
Result<std::string, Error> data_argument(const Context& context, const Arguments& arguments) {
  return read_data(context, arguments.positional.size() > 1 ? arguments.positional[1] : "");
}

Outcome run_event(Context& context, const Arguments& arguments) {
  const auto data = data_argument(context, arguments);
  if (!data) return Fail(data.error());
  const doc::UserEventRequest body{.name = arguments.positional[0],
                                   .data = {*data},
                                   .coalesce = !arguments.has("--no-coalesce")};
  return call_quietly(context, arguments, post_request("/v1/event", body));
}

std::string query_text(const doc::QueryProgress& line) {
  const auto count = [](std::optional<std::size_t> number, const std::string& noun) {
    return std::to_string(number.value_or(0)) + " " + noun + (number == 1u ? "" : "s");
  };
  if (line.event == "ack") return "ack from " + line.from.value_or("");
  if (line.event == "done")
    return count(line.acks, "ack") + ", " + count(line.responses, "response");
  const auto bytes = crypto::from_base64(line.data.value_or(""));
  return "response from " + line.from.value_or("") + ": " +
         (bytes ? std::string(as_string_view(*bytes)) : "");
}

Outcome run_query(Context& context, const Arguments& arguments) {
  const auto timeout = timeout_flag(arguments);
  if (!timeout) return Fail(timeout.error());
  const std::vector<std::string> args = arguments.all("--tag");
  const auto tags = parse_tag_args(args, "query");
  if (!tags) return Fail(tags.error());
  const auto data = data_argument(context, arguments);
  if (!data) return Fail(data.error());
  const doc::QueryRequest body{.name = arguments.positional[0],
                               .data = {*data},
                               .ack = !arguments.has("--no-ack"),
                               .nodes = arguments.all("--node"),
                               .tags = *tags,
                               .timeout = timeout->value_or(0ns)};
  auto client = connect(context, arguments);
  if (!client) return Fail(client.error());
  const auto done = client->stream(post_request("/v1/query", body), [&](std::string_view text) {
    return print_line<doc::QueryProgress>(context, arguments, text, query_text);
  });
  return to_outcome(done);
}

}  // namespace

std::vector<Command> cluster_commands() {
  return {
      {.name = "members",
       .summary = "List gossip cluster members",
       .examples = {"ginnel members", "ginnel members --json | jq .members[].state"},
       .groups = {page_flags(),
                  {.title = "Standalone gossip",
                   .flags = {{.name = "--force-leave",
                              .value = "NAME",
                              .description = "mark a failed member as left, on all members"}}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitInterrupted},
       .run = run_members},
      {.name = "tags",
       .synopsis = "[K=V…]",
       .summary = "Change this member's tags",
       .examples = {"ginnel tags role=web zone=b", "ginnel tags --del zone"},
       .groups = {{.title = "Tags",
                   .flags = {{.name = "--del",
                              .value = "K",
                              .description = "remove a tag; may be repeated",
                              .repeatable = true}}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitInterrupted},
       .args_limit = kTagArgsMax,
       .run = run_tags},
      {.name = "event",
       .synopsis = "NAME [DATA|-]",
       .summary = "Broadcast an event to all members",
       .examples = {"ginnel event deploy v1.2", "ginnel event deploy --no-coalesce"},
       .groups = {{.title = "Event",
                   .flags = {{.name = "--no-coalesce",
                              .description =
                                  "deliver every event, not just the latest with this name"}}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitInterrupted},
       .run = run_event},
      {.name = "query",
       .synopsis = "NAME [DATA|-]",
       .summary = "Send a query to all members",
       .examples = {"ginnel query uptime", "ginnel query load --node web-1 --timeout 5"},
       .groups = {{.title = "Query",
                   .flags = {{.name = "--timeout",
                              .value = "S",
                              .description = "collect responses for S seconds",
                              .default_value = "serf's default"},
                             {.name = "--no-ack", .description = "do not request acknowledgments"},
                             {.name = "--node",
                              .value = "NAME",
                              .description = "query only this member",
                              .repeatable = true},
                             {.name = "--tag",
                              .value = "K=PATTERN",
                              .description = "query only members whose tag contains this RE2 "
                                             "pattern; use '^web$' for an exact match",
                              .repeatable = true}}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitInterrupted},
       .run = run_query},
  };
}

}  // namespace ginnel::cli
