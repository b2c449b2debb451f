// key ls, install, use, rm: keyring management for encrypted gossip clusters.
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

Result<std::string, Error> key_text(const Context& context, const Arguments& arguments,
                                    const std::string& command) {
  const std::string file = arguments.get("--token-file");
  if (file.empty())
    return Fail(usage(command, "missing key: use --token-file FILE, or - for standard input"));
  return read_input(context, file, kKeyFileMax);
}

Outcome change_key(Context& context, const Arguments& arguments, const std::string& op) {
  const std::string command = "key " + op;
  const auto key = key_text(context, arguments, command);
  if (!key) return Fail(key.error());
  auto client = connect(context, arguments);
  if (!client) return Fail(client.error());
  const auto response = client->call({"POST", "/v1/key/" + op, dump({{"key", *key}})});
  if (!response) return Fail(response.error());
  return key_outcome(context, arguments, command, *response);
}

Outcome run_key_install(Context& c, const Arguments& a) { return change_key(c, a, "install"); }
Outcome run_key_use(Context& c, const Arguments& a) { return change_key(c, a, "use"); }
Outcome run_key_rm(Context& c, const Arguments& a) { return change_key(c, a, "rm"); }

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

const FlagGroup kKeyGroup = {
    "Key", {{"--token-file", "FILE", "file containing the base64 key, or - for stdin"}}};

Command keyring_command(std::string_view name, std::string_view summary, std::string_view example,
                        Outcome (*run)(Context&, const Arguments&)) {
  return {name, "", summary, {example}, {kKeyGroup}, {1, 3, 4, 6, 130}, 0, 0, run};
}

}  // namespace

std::vector<Command> cluster_key_commands() {
  return {
      {"key ls",
       "",
       "List the keys of this node or gossip cluster",
       {"ginnel key ls", "ginnel key ls --json"},
       {},
       {1, 3, 4, 6, 130},
       0,
       0,
       run_key_ls},
      keyring_command("key install", "Add a key to every member's keyring",
                      "ginnel key install --token-file new.key", run_key_install),
      keyring_command("key use", "Make a key the primary key on every member",
                      "ginnel key use --token-file new.key", run_key_use),
      keyring_command("key rm", "Remove a key from every member's keyring",
                      "ginnel key rm --token-file old.key", run_key_rm),
  };
}

}  // namespace ginnel::cli
