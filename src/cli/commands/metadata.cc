// metadata: the eventually consistent store.
#include <iterator>

#include "base/printable.h"
#include "base/rfc3339.h"
#include "cli/admin_call.h"
#include "cli/attachment.h"
#include "cli/document.h"
#include "cli/input.h"
#include "cli/render/table.h"
#include "local_api/doc/cluster.h"
#include "proto/swim/metadata/version.h"

namespace ginnel::cli {
namespace {

// Reads the key or prefix, and the flags that select its owner.
doc::MetadataRequest metadata_request(const Arguments& arguments) {
  if (arguments.has("--published")) return {};
  return {.key = arguments.first_or_empty(),
          .node = arguments.get("--node"),
          .own = arguments.has("--own")};
}

// JSON would turn different invalid keys into the same one.
Result<void, Error> check_key_encoding(const Arguments& arguments,
                                       const doc::MetadataRequest& body) {
  if (doc::is_utf8(body.key)) return {};
  return Fail(usage(arguments.command, "the key is not valid UTF-8"));
}

// Sends a write and prints the new version.
Outcome write_value(Context& context, const Arguments& arguments, const char* path,
                    const doc::MetadataRequest& body) {
  if (auto valid = check_key_encoding(arguments, body); !valid) return Fail(valid.error());
  return show<doc::MetadataEntry>(context, arguments, post_request(path, body),
                                  [](const auto& entry) { return entry.version + "\n"; });
}

// Prints the raw value without a newline, so that it can be redirected to a file.
Outcome run_metadata_get(Context& context, const Arguments& arguments) {
  const doc::MetadataRequest body = metadata_request(arguments);
  if (auto valid = check_key_encoding(arguments, body); !valid) return Fail(valid.error());
  const char* path = arguments.has("--published") ? "/v1/metadata/read" : "/v1/metadata/get";
  const auto response = call_daemon(context, arguments, post_request(path, body));
  const auto entry = doc::decode_response<doc::MetadataEntry>(response);
  if (!entry) return Fail(entry.error());
  return print_either(context, arguments, *response,
                      sanitize_text(context, entry->data.bytes.value_or("")));
}

Outcome run_metadata_put(Context& context, const Arguments& arguments) {
  doc::MetadataRequest body = metadata_request(arguments);
  auto data = read_data(context, arguments.positional.back());
  if (!data) return Fail(data.error());
  body.data.bytes = *std::move(data);
  const char* path = arguments.has("--published") ? "/v1/metadata/publish" : "/v1/metadata/put";
  return write_value(context, arguments, path, body);
}

Outcome run_metadata_del(Context& context, const Arguments& arguments) {
  return write_value(context, arguments, "/v1/metadata/del", metadata_request(arguments));
}

std::string render_metadata_list(const doc::MetadataKeys& document) {
  Table table({"KEY", "BYTES", "WRITER", "TIME"});
  for (const doc::MetadataEntry& row : document.keys) {
    table.add({row.key, std::to_string(row.bytes.value_or(0)), row.writer, row.time});
  }
  return table.text();
}

doc::MetadataEntry change_document(const SharedValue& value) {
  const auto version = swim::metadata::Version::parse(value.version);
  doc::MetadataEntry out{
      .event = value.deleted ? "del" : "put",
      .version = value.version,
      .writer = value.writer,
      .time = rfc3339(Wall{version ? static_cast<std::int64_t>(version->time) : 0}),
      .key = value.key};
  if (!value.deleted) out.data.bytes = as_string_view(value.data);
  return out;
}

// Runs until `on_line` returns false.
Outcome watch_attached(Context& context, const Arguments& arguments,
                       const doc::MetadataRequest& body,
                       const std::function<bool(std::string_view)>& on_line) {
  auto attachment = Attachment::open(context, arguments, Loop::kExternal);
  if (!attachment) return Fail(attachment.error());
  Node& node = attachment->node();
  bool is_wanted = true;
  const auto handler = [&](const SharedValue& value) {
    doc::MetadataEntry change = change_document(value);
    if (!body.node.empty()) change.node = value.writer;
    is_wanted = is_wanted && on_line(doc::encode_output(change));
  };
  Subscription subscription;
  if (!body.node.empty()) {
    subscription = attachment->watch_member_keys(body.node, body.key, handler);
  } else if (body.published) {
    subscription = node.metadata().watch_published(handler);
  } else {
    subscription = node.metadata().watch(body.key, handler);
  }
  if (!subscription.status()) return Fail(subscription.status().error());
  const auto ended = attachment->poll_until(context.output_fd, [&] { return !is_wanted; });
  return to_outcome(ended);
}

Outcome watch(Context& context, const Arguments& arguments, const doc::MetadataRequest& body) {
  const auto count = integer_flag(arguments, "--number", {1, 1'000'000'000});
  if (!count) return Fail(count.error());
  auto client = connect(context, arguments);
  if (!client) return Fail(client.error());
  if (context.terminal) print_note(context, arguments, "current values, then changes");
  client->set_output_fd(context.output_fd);
  std::int64_t remaining = count->value_or(-1);
  const auto render = [](const doc::MetadataEntry& change) {
    return change_text(change.key, change.data);
  };
  const auto on_line = [&](std::string_view text) {
    return print_line<doc::MetadataEntry>(context, arguments, text, render) && --remaining != 0;
  };
  // The standalone gossip agent has no Broker.
  if (daemon_kind(*client) == DaemonKind::kNode)
    return watch_attached(context, arguments, body, on_line);
  return to_outcome(follow(*client, post_request("/v1/metadata/watch", body), on_line));
}

Outcome run_metadata_watch(Context& context, const Arguments& arguments) {
  if (arguments.has("--published")) {
    if (arguments.has("--node") || !arguments.positional.empty())
      return Fail(Error{Errc::kUsage, "--published cannot be combined with PREFIX or --node", ""});
    return watch(context, arguments, {.published = true});
  }
  doc::MetadataRequest body = metadata_request(arguments);
  body.prefix = true;
  return watch(context, arguments, body);
}

Outcome run_metadata_ls(Context& context, const Arguments& arguments) {
  if (arguments.has("--watch")) return run_metadata_watch(context, arguments);
  if (arguments.has("--number") || arguments.has("--published"))
    return Fail(usage("metadata ls", "--number or --published requires --watch"));
  const doc::MetadataRequest body = metadata_request(arguments);
  return show<doc::MetadataKeys>(context, arguments, post_request("/v1/metadata/ls", body),
                                 render_metadata_list);
}

const Flag kPublished = {.name = "--published",
                         .description = "use the published value, which has no KEY"};
const Flag kOwn = {.name = "--own", .description = "use a key that only this member can write"};
const Flag kNode = {
    .name = "--node", .value = "NAME", .description = "read keys owned by member NAME"};
const FlagGroup kWatchGroup = {
    .title = "Watch",
    .flags = {
        {.name = "--watch", .description = "print the values, then their changes"},
        {.name = "--number", .value = "N", .description = "exit after N lines", .letter = 'n'},
        {.name = "--published", .description = "watch the published value instead of keys"}}};

}  // namespace

std::vector<Command> metadata_commands() {
  return {
      {.name = "metadata get",
       .synopsis = "KEY",
       .summary = "Print the value of a metadata key",
       .examples = {"ginnel metadata get release", "ginnel metadata get release --json",
                    "ginnel metadata get rack --node web-1"},
       .groups = {{.title = "Key", .flags = {kNode, kPublished}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitNotFound, kExitUnreachable,
                 kExitInterrupted},
       .run = run_metadata_get,
       .argument_flag = "--published",
       .conflicts = {{"--published", "--node"}}},
      {.name = "metadata put",
       .synopsis = "KEY DATA|-",
       .summary = "Set a metadata key and print its new version",
       .examples = {"ginnel metadata put release v1.2", "ginnel metadata put config - < app.toml"},
       .groups = {{.title = "Write", .flags = {kOwn, kPublished}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitUnreachable, kExitInterrupted},
       .run = run_metadata_put,
       .argument_flag = "--published",
       .conflicts = {{"--published", "--own"}}},
      {.name = "metadata del",
       .synopsis = "KEY",
       .summary = "Delete a metadata key",
       .examples = {"ginnel metadata del release", "ginnel metadata del rack --own"},
       .groups = {{.title = "Write", .flags = {kOwn}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitNotFound, kExitUnreachable,
                 kExitInterrupted},
       .run = run_metadata_del},
      {.name = "metadata ls",
       .synopsis = "[PREFIX]",
       .summary = "List or watch metadata keys",
       .examples = {"ginnel metadata ls", "ginnel metadata ls db/ --watch",
                    "ginnel metadata ls --node web-1"},
       .groups = {{.title = "Key", .flags = {kNode}}, kWatchGroup},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitUnreachable, kExitInterrupted},
       .run = run_metadata_ls},
  };
}

}  // namespace ginnel::cli
