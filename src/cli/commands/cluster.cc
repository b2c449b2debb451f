// members, tags, event, query: commands for both nodes and standalone gossip agents.
#include <iterator>

#include "cli/daemon.h"
#include "cli/table.h"
#include "cli/tag_args.h"

namespace ginnel::cli {
namespace {

constexpr std::size_t kTagArgsMax = 256;

std::string joined_texts(const Json& list, std::string_view separator) {
  std::string out;
  for (const Json& entry : list) {
    if (entry.is_string())
      out += (out.empty() ? "" : std::string(separator)) + entry.get<std::string>();
  }
  return out;
}

std::string render_members(const Json& document) {
  Table table({"NAME", "ADDRESS", "STATE", "INC", "TAGS", "SUSPECTED BY"});
  for (const Json& row : child(document, "members")) {
    std::string tags;
    for (const auto& [key, value] : child(row, "tags").items()) {
      tags += (tags.empty() ? "" : ",") + key + "=" +
              (value.is_string() ? value.get<std::string>() : "");
    }
    const std::string suspected_by = joined_texts(child(row, "suspected_by"), ",");
    table.add({string_at(row, "name"), string_at(row, "address"), string_at(row, "state"),
               std::to_string(static_cast<std::int64_t>(number_at(row, "incarnation").value_or(0))),
               tags.empty() ? "-" : tags, suspected_by.empty() ? "-" : suspected_by});
  }
  return table.text();
}

Outcome run_members(Context& context, const Arguments& arguments) {
  return show(context, arguments, {"GET", "/v1/members"}, render_members);
}

Outcome call_quietly(Context& context, const Arguments& arguments,
                     const local_api::HttpRequest& query) {
  return show(context, arguments, query, [](const Json&) { return std::string(); });
}

Outcome run_tags(Context& context, const Arguments& arguments) {
  if (arguments.positional.empty() && !arguments.has("--del"))
    return Fail(usage("tags", "expected K=V or --del K; `ginnel members` lists the tags"));
  const auto tags = parse_tag_args(arguments.positional, "tags");
  if (!tags) return Fail(tags.error());
  const Json body = {{"set", *tags}, {"del", arguments.all("--del")}};
  return call_quietly(context, arguments, {"POST", "/v1/tags", dump(body)});
}

// Builds a request body from the arguments NAME [DATA|-].
Json named_data(Context& context, const Arguments& arguments) {
  std::string data = arguments.positional.size() > 1 ? arguments.positional[1] : "";
  if (data == "-") data.assign(std::istreambuf_iterator(context.in), {});
  Json body = {{"name", arguments.positional[0]}};
  put_data(body, bytes_of(data));
  return body;
}

Outcome run_event(Context& context, const Arguments& arguments) {
  Json body = named_data(context, arguments);
  body["coalesce"] = !arguments.has("--no-coalesce");
  return call_quietly(context, arguments, {"POST", "/v1/event", dump(body)});
}

std::string query_text(const Json& line) {
  const std::string kind = string_at(line, "event");
  const auto count = [&](const char* plural, const char* singular) {
    const auto number = static_cast<std::int64_t>(number_at(line, plural).value_or(0));
    return std::to_string(number) + " " + (number == 1 ? singular : plural);
  };
  if (kind == "ack") return "ack from " + string_at(line, "from");
  if (kind == "done") return count("acks", "ack") + ", " + count("responses", "response");
  const auto bytes = crypto::from_base64(string_at(line, "data"));
  return "response from " + string_at(line, "from") + ": " +
         (bytes ? std::string(as_string_view(*bytes)) : "");
}

Outcome run_query(Context& context, const Arguments& arguments) {
  const auto timeout = seconds_flag(arguments, "--timeout", "query");
  if (!timeout) return Fail(timeout.error());
  const std::vector<std::string> args = arguments.all("--tag");
  const auto tags = parse_tag_args(args, "query");
  if (!tags) return Fail(tags.error());
  Json body = named_data(context, arguments);
  body["ack"] = !arguments.has("--no-ack");
  body["nodes"] = arguments.all("--node");
  body["tags"] = *tags;
  if (*timeout) body["timeout"] = **timeout;
  auto client = connect(context, arguments);
  if (!client) return Fail(client.error());
  const auto done = client->stream({"POST", "/v1/query", dump(body)}, [&](std::string_view text) {
    return print_line(context, arguments, text, query_text);
  });
  if (!done) return Fail(done.error());
  return 0;
}

}  // namespace

std::vector<Command> cluster_commands() {
  return {
      {.name = "members",
       .summary = "List gossip cluster members",
       .examples = {"ginnel members", "ginnel members --json | jq .members[].state"},
       .exits = {1, 3, 4, 130},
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
       .exits = {1, 3, 4, 130},
       .args_max = kTagArgsMax,
       .run = run_tags},
      {.name = "event",
       .synopsis = "NAME [DATA|-]",
       .summary = "Broadcast an event to all members",
       .examples = {"ginnel event deploy v1.2", "ginnel event deploy --no-coalesce"},
       .groups = {{.title = "Event",
                   .flags = {{.name = "--no-coalesce",
                              .description =
                                  "deliver every event, not just the latest with this name"}}}},
       .exits = {1, 3, 4, 130},
       .args_min = 1,
       .args_max = 2,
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
       .exits = {1, 3, 4, 130},
       .args_min = 1,
       .args_max = 2,
       .run = run_query},
  };
}

}  // namespace ginnel::cli
