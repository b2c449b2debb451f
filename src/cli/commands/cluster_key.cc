// key ls, keyring: key management for encrypted gossip clusters.
#include "cli/commands/key.h"
#include "cli/daemon.h"
#include "cli/input.h"
#include "cli/table.h"

namespace ginnel::cli {
namespace {

constexpr std::size_t kKeyFileMax = 4096;

std::string render_keys(const Json& document) {
  Table table({"FINGERPRINT", "MEMBERS", "PRIMARY"});
  for (const Json& key : child(document, "keys")) {
    table.add({string_at(key, "fingerprint"),
               std::to_string(static_cast<std::int64_t>(number_at(key, "members").value_or(0))),
               bool_at(key, "primary") ? "yes" : "-"});
  }
  return table.text();
}

// Lists the members that failed, and succeeds only if all applied the change.
Outcome key_outcome(Context& context, const Arguments& arguments, const std::string& command,
                    const std::string& response) {
  const Json document = parse_document(response);
  if (arguments.json) context.out << sanitize_text(context, response) << "\n";
  const Json& failed = child(document, "failed");
  for (const Json& row : failed) {
    if (arguments.json) break;
    const std::string text =
        string_at(row, "peer") + " " + string_at(row, "code") + " " + string_at(row, "text") + "\n";
    context.out << sanitize_text(context, text);
  }
  if (string_at(document, "scope") == "member") {
    context.err << "ginnel: applies to this member only: plain memberlist cannot distribute keys, "
                   "so run this on every member\n";
  }
  const double missing =
      number_at(document, "members").value_or(0) - number_at(document, "answered").value_or(0);
  if (!failed.empty()) return 1;
  if (missing <= 0) return 0;
  return Fail(Error{Errc::kTimeout,
                    command + ": " + std::to_string(static_cast<std::int64_t>(missing)) +
                        " of the members did not respond",
                    "ginnel key ls shows how many members have each key; then retry"});
}

Outcome run_keyring(Context& context, const Arguments& arguments) {
  if (arguments.flags.size() != 1)
    return Fail(usage("keyring", "specify one of --install, --use and --remove"));
  const std::string& flag = arguments.flags.begin()->first;
  const std::string op = flag == "--remove" ? "rm" : flag.substr(2);
  const auto key = read_input(context, arguments.get(flag), kKeyFileMax);
  if (!key) return Fail(key.error());
  auto client = connect(context, arguments);
  if (!client) return Fail(client.error());
  const auto response = client->call({"POST", "/v1/key/" + op, dump({{"key", *key}})});
  if (!response) return Fail(response.error());
  return key_outcome(context, arguments, "keyring", *response);
}

Outcome run_key_ls(Context& context, const Arguments& arguments) {
  auto client = connect(context, arguments);
  const bool is_gossip = client && daemon_kind(*client) == DaemonKind::kGossip;
  if (!is_gossip) {
    if (auto own = show_node_keys(context, arguments)) return *std::move(own);
  }
  if (!client) return Fail(client.error());
  const auto response = client->call({"GET", "/v1/key"});
  if (!response) return Fail(response.error());
  if (!arguments.json) context.out << render_keys(parse_document(*response));
  return key_outcome(context, arguments, "key ls", *response);
}

}  // namespace

std::vector<Command> cluster_key_commands() {
  return {
      {.name = "key ls",
       .summary = "List the keys of this node or gossip cluster",
       .examples = {"ginnel key ls", "ginnel key ls --json"},
       .exits = {1, 3, 4, 6, 130},
       .run = run_key_ls},
      {.name = "keyring",
       .summary = "Change the keyring of every member of a gossip cluster",
       .examples = {"ginnel keyring --install new.key", "ginnel keyring --use new.key",
                    "ginnel keyring --remove old.key"},
       .groups =
           {{.title = "Change",
             .flags = {{.name = "--install", .value = "FILE", .description = "add a key"},
                       {.name = "--use", .value = "FILE", .description = "make it the primary key"},
                       {.name = "--remove", .value = "FILE", .description = "remove a key"}}}},
       .exits = {1, 3, 4, 6, 130},
       .run = run_keyring,
       .notes = "FILE (- for stdin) contains a base64 key. `ginnel key ls` lists the keys."},
  };
}

}  // namespace ginnel::cli
