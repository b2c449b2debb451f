// key ls, keyring: key management for encrypted gossip clusters.
#include "base/byte_order_mark.h"
#include "cli/admin_call.h"
#include "cli/as_owner.h"
#include "cli/commands/key.h"
#include "cli/input.h"
#include "cli/render/table.h"
#include "local_api/doc/cluster.h"

namespace ginnel::cli {
namespace {

constexpr std::size_t kKeyFileMax = 4096;

std::string render_keys(const doc::Keyring& document) {
  Table table({"FINGERPRINT", "MEMBERS", "PRIMARY"});
  for (const doc::KeyringKey& key : document.keys) {
    table.add({key.fingerprint, std::to_string(key.members), key.primary ? "yes" : "-"});
  }
  return table.text();
}

std::string failure_lines(const doc::Keyring& keyring) {
  std::string out;
  for (const auto& [peer, error] : keyring.failed)
    out += peer + " " + std::string(code_name(error.code)) + " " + error.text + "\n";
  return out;
}

// Succeeds only if all members applied the change.
Outcome key_outcome(Context& context, const Arguments& arguments,
                    const Result<doc::Keyring, Error>& keyring) {
  if (!keyring) return Fail(keyring.error());
  if (keyring->scope == "member") {
    context.err << "ginnel: applies to this member only: plain memberlist cannot distribute keys, "
                   "so run this on every member\n";
  }
  if (!keyring->failed.empty()) return kExitFailed;
  if (keyring->answered >= keyring->members) return 0;
  return Fail(Error{Errc::kTimeout,
                    arguments.command + ": " +
                        std::to_string(keyring->members - keyring->answered) +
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
  if (has_byte_order_mark(*key))
    return Fail(Error{Errc::kKeyUnreadable,
                      arguments.get(flag) + ": " + std::string(kByteOrderMarkProblem), ""});
  const auto response =
      call_daemon(context, arguments, post_request("/v1/key/" + op, doc::KeyringRequest{*key}));
  return key_outcome(context, arguments,
                     print_response<doc::Keyring>(context, arguments, response, failure_lines));
}

Outcome run_key_ls(Context& context, const Arguments& arguments) {
  auto client = connect(context, arguments);
  const bool is_gossip = client && daemon_kind(*client) == DaemonKind::kGossip;
  if (!is_gossip) {
    if (auto own = show_node_keys(context, arguments)) return *std::move(own);
  }
  if (!client) return Fail(client.error());
  const auto response = client->call({"GET", "/v1/key"});
  const auto render = [](const doc::Keyring& keyring) {
    return render_keys(keyring) + failure_lines(keyring);
  };
  return key_outcome(context, arguments,
                     print_response<doc::Keyring>(context, arguments, response, render));
}

}  // namespace

std::vector<Command> cluster_key_commands() {
  return {
      {.name = "key ls",
       .summary = "List the keys of this node or gossip cluster",
       .examples = {"ginnel key ls", "ginnel key ls --json"},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitUnreachable, kExitInterrupted},
       .run = as_owner<run_key_ls>},
      {.name = "keyring",
       .summary = "Change the keyring of every member of a gossip cluster",
       .examples = {"ginnel keyring --install new.key", "ginnel keyring --use new.key",
                    "ginnel keyring --remove old.key"},
       .groups =
           {{.title = "Change",
             .flags = {{.name = "--install", .value = "FILE", .description = "add a key"},
                       {.name = "--use", .value = "FILE", .description = "make it the primary key"},
                       {.name = "--remove", .value = "FILE", .description = "remove a key"}}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitUnreachable, kExitInterrupted},
       .run = run_keyring,
       .notes = "FILE (- for stdin) contains a base64 key. `ginnel key ls` lists the keys."},
  };
}

}  // namespace ginnel::cli
