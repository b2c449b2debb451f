// kv and meta: data replicated to all cluster members.
#include <iterator>

#include "base/rfc3339.h"
#include "cli/attachment.h"
#include "cli/daemon.h"
#include "cli/table.h"
#include "proto/swim/metadata/version.h"

namespace ginnel::cli {
namespace {

// Adds the value to the body, reading stdin if the argument is "-".
void add_value(Context& context, const std::string& arg, Json& body) {
  std::string data = arg;
  if (arg == "-") data.assign(std::istreambuf_iterator(context.in), {});
  put_data(body, bytes_of(data));
}

// Adds the owner and expected version flags to the body.
void add_key_flags(const Arguments& arguments, Json& body) {
  if (arguments.has("--own")) body["own"] = true;
  if (arguments.has("--node")) body["node"] = arguments.get("--node");
  if (arguments.has("--expected-version"))
    body["expected_version"] = arguments.get("--expected-version");
}

// Sends a write and prints the new version.
Outcome write_value(Context& context, const Arguments& arguments, const char* path,
                    const Json& body) {
  return show(context, arguments, {"POST", path, dump(body)},
              [](const Json& document) { return string_at(document, "version") + "\n"; });
}

// Prints the raw value without a newline, so that it can be redirected to a file.
Outcome read_value(Context& context, const Arguments& arguments, const char* path,
                   const Json& body) {
  const auto response = call_daemon(context, arguments, {"POST", path, dump(body)});
  if (!response) return Fail(response.error());
  const std::string output =
      arguments.json ? *response + "\n" : data_text(parse_document(*response));
  context.out << sanitize_text(context, output);
  return 0;
}

Outcome run_kv_get(Context& context, const Arguments& arguments) {
  Json body = {{"key", arguments.positional[0]}};
  add_key_flags(arguments, body);
  return read_value(context, arguments, "/v1/kv/get", body);
}

Outcome run_kv_put(Context& context, const Arguments& arguments) {
  Json body = {{"key", arguments.positional[0]}};
  add_key_flags(arguments, body);
  add_value(context, arguments.positional[1], body);
  return write_value(context, arguments, "/v1/kv/put", body);
}

Outcome run_kv_del(Context& context, const Arguments& arguments) {
  Json body = {{"key", arguments.positional[0]}};
  add_key_flags(arguments, body);
  return write_value(context, arguments, "/v1/kv/del", body);
}

std::string render_kv_list(const Json& document) {
  Table table({"KEY", "BYTES", "WRITER", "TIME"});
  for (const Json& row : child(document, "keys")) {
    table.add({string_at(row, "key"),
               std::to_string(static_cast<std::int64_t>(number_at(row, "bytes").value_or(0))),
               string_at(row, "writer"), string_at(row, "time")});
  }
  return table.text();
}

Outcome run_kv_ls(Context& context, const Arguments& arguments) {
  Json body = {{"key", arguments.positional.empty() ? "" : arguments.positional[0]}};
  add_key_flags(arguments, body);
  return show(context, arguments, {"POST", "/v1/kv/ls", dump(body)}, render_kv_list);
}

// Shows only the size of binary or multiline values.
std::string single_line_value(const Json& line) {
  const std::string data = data_text(line);
  const bool fits = is_utf8(data) && data.find_first_of("\r\n") == std::string::npos;
  return fits ? data : "(" + std::to_string(data.size()) + " bytes)";
}

std::string change_text(const Json& line) {
  const std::string key = string_at(line, "key");
  const std::string head = string_at(line, "event") + (key.empty() ? "" : " " + key);
  return string_at(line, "event") == "del" ? head : head + " " + single_line_value(line);
}

Json change_document(const SharedValue& value) {
  const auto version = swim::metadata::Version::parse(value.version);
  Json out = {{"v", 1},
              {"event", value.deleted ? "del" : "put"},
              {"version", value.version},
              {"writer", value.writer},
              {"time", rfc3339(Wall{version ? static_cast<std::int64_t>(version->time) : 0})}};
  if (!value.key.empty()) out["key"] = value.key;
  if (!value.deleted) put_data(out, value.data);
  return out;
}

// Runs until `on_line` returns false. Without a key in `body`, watches the metadata value.
Outcome watch_attached(Context& context, const Arguments& arguments, const Json& body,
                       const std::function<bool(std::string_view)>& on_line) {
  auto attachment = Attachment::open(context, arguments, Loop::kExternal);
  if (!attachment) return Fail(attachment.error());
  Node& node = attachment->node();
  bool is_wanted = true;
  const auto handler = [&](const SharedValue& value) {
    Json change = change_document(value);
    if (body.contains("node")) change["node"] = value.writer;
    is_wanted = is_wanted && on_line(dump(change));
  };
  const std::string prefix = string_at(body, "key");
  Subscription subscription;
  if (body.contains("node")) {
    subscription = attachment->watch_member_keys(string_at(body, "node"), prefix, handler);
  } else {
    subscription =
        body.contains("key") ? node.kv().watch(prefix, handler) : node.metadata().watch(handler);
  }
  if (!subscription.status()) return Fail(subscription.status().error());
  while (true) {
    if (const auto polled = node.poll(); !polled) return Fail(polled.error());
    if (!is_wanted) return 0;
    const auto ready = attachment->wait({{context.output_fd, 0, 0}, {node.fd(), POLLIN, 0}});
    if (!ready) return Fail(ready.error());
    if (*ready == 0u) return Fail(Error{Errc::kCancelled, "interrupted", ""});
  }
}

Outcome watch(Context& context, const Arguments& arguments, const char* path, const Json& body) {
  const auto count = integer_flag(arguments, "--number", {1, 1'000'000'000});
  if (!count) return Fail(count.error());
  auto client = connect(context, arguments);
  if (!client) return Fail(client.error());
  if (context.terminal && !arguments.json)
    context.err << "ginnel: " << arguments.command << ": current values, then changes\n"
                << std::flush;
  client->set_output_fd(context.output_fd);
  std::int64_t remaining = count->value_or(-1);
  const auto on_line = [&](std::string_view text) {
    return print_line(context, arguments, text, change_text) && --remaining != 0;
  };
  // The standalone gossip agent has no Broker.
  if (daemon_kind(*client) == DaemonKind::kNode)
    return watch_attached(context, arguments, body, on_line);
  const auto done = follow(*client, {"POST", path, dump(body)}, on_line);
  if (!done) return Fail(done.error());
  return 0;
}

Outcome run_kv_watch(Context& context, const Arguments& arguments) {
  Json body = {{"key", arguments.positional.empty() ? "" : arguments.positional[0]},
               {"prefix", true}};
  add_key_flags(arguments, body);
  return watch(context, arguments, "/v1/kv/watch", body);
}

Outcome run_meta_publish(Context& context, const Arguments& arguments) {
  Json body = Json::object();
  add_key_flags(arguments, body);
  add_value(context, arguments.positional[0], body);
  return write_value(context, arguments, "/v1/meta/publish", body);
}

Outcome run_meta_read(Context& context, const Arguments& arguments) {
  return read_value(context, arguments, "/v1/meta/read", Json::object());
}

Outcome run_meta_watch(Context& context, const Arguments& arguments) {
  return watch(context, arguments, "/v1/meta/watch", Json::object());
}

const Flag kExpectedVersionFlag = {"--expected-version", "V",
                                   "write only if this member has version V (0 if absent). Not "
                                   "atomic across members: the last write wins"};
const Flag kOwn = {"--own", "", "use a key that only this member can write"};
const Flag kNode = {"--node", "NAME", "read keys owned by member NAME"};
const FlagGroup kWatchGroup = {"Watch",
                               {{"--number", "N", "exit after N lines", "", "", false, 'n'}}};

FlagGroup kv_watch_flags() {
  FlagGroup out = kWatchGroup;
  out.flags.push_back(kNode);
  return out;
}

}  // namespace

std::vector<Command> metadata_commands() {
  const std::vector<int> read_exits = {1, 3, 4, 5, 130};
  return {
      {"kv get",
       "KEY",
       "Print the value of a shared key",
       {"ginnel kv get db/leader", "ginnel kv get db/leader --json",
        "ginnel kv get rack --node web-1"},
       {{"Key", {kNode}}},
       read_exits,
       1,
       1,
       run_kv_get},
      {"kv put",
       "KEY DATA|-",
       "Set a shared key and print its new version",
       {"ginnel kv put db/leader web-1", "ginnel kv put config - < app.toml",
        "ginnel kv put db/leader web-2 --expected-version 1764542718123456789@web-1"},
       {{"Write", {kExpectedVersionFlag, kOwn}}},
       {1, 3, 4, 6, 130},
       2,
       2,
       run_kv_put},
      {"kv del",
       "KEY",
       "Delete a shared key",
       {"ginnel kv del db/leader", "ginnel kv del rack --own"},
       {{"Write", {kExpectedVersionFlag, kOwn}}},
       {1, 3, 4, 5, 6, 130},
       1,
       1,
       run_kv_del},
      {"kv ls",
       "[PREFIX]",
       "List shared keys",
       {"ginnel kv ls", "ginnel kv ls db/ --json", "ginnel kv ls --node web-1"},
       {{"Key", {kNode}}},
       {1, 3, 4, 130},
       0,
       1,
       run_kv_ls},
      {"kv watch",
       "[PREFIX]",
       "Print shared keys, then their changes",
       {"ginnel kv watch db/", "ginnel kv watch --json"},
       {kv_watch_flags()},
       {1, 3, 4, 130},
       0,
       1,
       run_kv_watch},
      {"meta publish",
       "DATA|-",
       "Set the cluster-wide metadata value",
       {"ginnel meta publish hello", "ginnel meta publish - < state.json"},
       {{"Write", {kExpectedVersionFlag}}},
       {1, 3, 4, 6, 130},
       1,
       1,
       run_meta_publish},
      {"meta read",
       "",
       "Print the cluster-wide metadata value",
       {"ginnel meta read"},
       {},
       read_exits,
       0,
       0,
       run_meta_read},
      {"meta watch",
       "",
       "Print the cluster-wide metadata value, then its changes",
       {"ginnel meta watch", "ginnel meta watch -n 1"},
       {kWatchGroup},
       {1, 3, 4, 130},
       0,
       0,
       run_meta_watch},
  };
}

}  // namespace ginnel::cli
