// key new, key rotate, and key ls for a node.
#include "cli/commands/key.h"

#include "base/rfc3339.h"
#include "cli/daemon.h"
#include "cli/render/table.h"
#include "local_api/doc/admin.h"
#include "setup/keys.h"

namespace ginnel::cli {
namespace {

// Like `wg genkey`, does not store the secret in the node's state.
Outcome run_key_new(Context& context, const Arguments& arguments) {
  const auto secret = setup::new_shared_secret();
  if (!secret) return Fail(secret.error());
  if (const std::string path = arguments.get("--output"); !path.empty() && path != "-") {
    if (auto done = setup::write_private_file(path, *secret + "\n"); !done)
      return Fail(done.error());
    return print_result(context, arguments, {{"path", path}});
  }
  make_output_private(context);
  return print_result(context, arguments, {{"secret", *secret}}, *secret + "\n");
}

Outcome run_key_rotate(Context& context, const Arguments& arguments) {
  const doc::RotateKeyRequest request{arguments.has("--yes")};
  return show<doc::RotatedSessionKey>(
      context, arguments, post_request("/v1/key/rotate", request),
      [](const auto& key) { return "session key " + key.fingerprint + " of " + key.id + "\n"; });
}

doc::Object key_info_json(const setup::KeyInfo& info) {
  return {{"id", info.id.text()},
          {"name", info.name},
          {"network", doc::Object{{"id", info.network},
                                  {"name", info.network_name},
                                  {"by_secret", info.uses_shared_secret}}},
          {"identity", doc::Object{{"fingerprint", info.identity}}},
          {"session", doc::Object{{"fingerprint", info.session}, {"public_key", info.session_key}}},
          {"certificate", doc::Object{{"serial", info.serial},
                                      {"not_before", rfc3339(info.not_before)},
                                      {"not_after", rfc3339(info.not_after)},
                                      {"issuer", info.issuer},
                                      {"admin", info.admin}}}};
}

std::string key_info_text(const setup::KeyInfo& info) {
  Table table({"KEY", "FINGERPRINT", "DETAILS"});
  table.add({"identity", info.identity, info.id.text()});
  table.add({"session", info.session,
             "serial " + std::to_string(info.serial) + ", expires " + rfc3339(info.not_after)});
  table.add({"issuer", info.issuer, info.issuer == info.identity ? "this node" : "a hub"});
  table.add({"admin", info.admin, "signed the invitation"});
  table.add({"network", info.network.substr(0, 16),
             info.network_name + (info.uses_shared_secret ? ", by shared secret" : ", by token")});
  return table.text() + "WireGuard public key: " + info.session_key + "\n";
}

}  // namespace

std::optional<Outcome> show_node_keys(Context& context, const Arguments& arguments) {
  const auto paths = state_paths(context, arguments);
  if (!setup::has_identity(paths)) return std::nullopt;
  const auto info = setup::key_info(paths);
  if (!info) return Outcome(Fail(info.error()));
  return Outcome(print_result(context, arguments, key_info_json(*info), key_info_text(*info)));
}

std::vector<Command> node_key_commands() {
  const FlagGroup to_file = {.title = "Output",
                             .flags = {{.name = "--output",
                                        .value = "FILE",
                                        .description = "write to a new file with mode 0600",
                                        .letter = 'o'}}};
  return {
      {.name = "key new",
       .summary = "Generate a shared secret for a network",
       .examples = {"ginnel key new -o network.secret", "ginnel key new > network.secret"},
       .groups = {to_file},
       .exits = {kExitFailed, kExitPermission},
       .run = run_key_new,
       .lost_output_hint = "the secret was discarded; run `ginnel key new` again"},
      {.name = "key rotate",
       .summary = "Rotate this node's session key without dropping sessions",
       .examples = {"ginnel key rotate", "ginnel key rotate --dir /tmp/a"},
       .groups = {{.title = "Confirmation",
                   .flags = {{.name = "--yes",
                              .description = "even if WireGuard clients have the old key"}}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitUnreachable},
       .run = run_key_rotate},
  };
}

}  // namespace ginnel::cli
