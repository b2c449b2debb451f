// key new, rotate, export, import, and key ls for a node.
#include "cli/commands/key.h"

#include "base/rfc3339.h"
#include "cli/daemon.h"
#include "cli/table.h"
#include "crypto/keys.h"
#include "io/file.h"
#include "runtime/keys.h"
#include "runtime/network_key.h"

namespace ginnel::cli {
namespace {

int report_written(Context& context, const Arguments& arguments, const std::string& path) {
  if (arguments.json) context.out << dump({{"v", 1}, {"path", path}}) << "\n";
  return 0;
}

// Like `wg genkey`, does not store the secret in the node's state.
Outcome run_key_new(Context& context, const Arguments& arguments) {
  const auto secret = runtime::new_shared_secret();
  if (!secret) return Fail(secret.error());
  if (const std::string path = arguments.get("--output"); !path.empty() && path != "-") {
    if (auto done = runtime::write_private_file(path, *secret + "\n"); !done)
      return Fail(done.error());
    return report_written(context, arguments, path);
  }
  if (arguments.json) {
    context.out << dump({{"v", 1}, {"secret", *secret}}) << "\n";
  } else {
    context.out << *secret << "\n";
  }
  return 0;
}

Outcome export_network(Context& context, const Arguments& arguments) {
  const std::string path = arguments.get("--network");
  const auto paths = state_paths(context, arguments);
  auto text = runtime::export_network_key(paths);
  if (!text) return Fail(text.error());
  const auto done = runtime::write_private_file(path, *text);
  crypto::wipe(std::as_writable_bytes(std::span(*text)));
  if (!done) return Fail(done.error());
  if (auto noted = runtime::mark_network_key_exported(paths); !noted) return Fail(noted.error());
  if (!arguments.json) {
    context.err << "ginnel: key export: anyone with " << path
                << " can enroll and revoke any node; store it securely, off this machine\n";
  }
  return report_written(context, arguments, path);
}

// The daemon reads the key from the state directory, so it never crosses the control socket.
Outcome run_key_import(Context& context, const Arguments& arguments) {
  if (!arguments.has("--network"))
    return Fail(usage("key import", "missing --network FILE (a file written by `key export`)"));
  auto text = io::read_file(arguments.get("--network"), {.secret = true});
  if (!text) return Fail(text.error());
  const auto is_new =
      runtime::import_network_key(state_paths(context, arguments), as_string_view(*text));
  crypto::wipe(*text);
  if (!is_new) return Fail(is_new.error());
  if (auto daemon = connect(context, arguments)) {
    const auto notified = daemon->call({"POST", "/v1/key/network", "{}"});
    if (!notified) return Fail(notified.error());
  }
  if (arguments.json) {
    context.out << dump({{"v", 1}, {"new", *is_new}}) << "\n";
  } else {
    context.out << (*is_new ? "network key imported\n"
                            : "this hub already holds the network key\n");
  }
  return 0;
}

// Private keys are written only to a file, never to stdout.
Outcome run_key_export(Context& context, const Arguments& arguments) {
  const std::string path = arguments.get(arguments.has("--network") ? "--network" : "--output");
  if (path.empty() || path == "-") {
    return Fail(Error{Errc::kUsage, "key export: an output file is required for private keys",
                      "ginnel key export -o FILE"});
  }
  if (arguments.has("--network")) return export_network(context, arguments);
  const auto text = runtime::export_node(state_paths(context, arguments));
  if (!text) return Fail(text.error());
  if (auto done = runtime::write_private_file(path, *text); !done) return Fail(done.error());
  return report_written(context, arguments, path);
}

Outcome run_key_rotate(Context& context, const Arguments& arguments) {
  return show(context, arguments, {"POST", "/v1/key/rotate"}, [](const Json& json) {
    return "session key " + string_at(json, "fingerprint") + " of " + string_at(json, "id") + "\n";
  });
}

Json key_info_json(const runtime::KeyInfo& info) {
  return {
      {"v", 1},
      {"id", info.id.text()},
      {"name", info.name},
      {"network",
       {{"id", info.network}, {"name", info.network_name}, {"by_secret", info.uses_shared_secret}}},
      {"identity", {{"fingerprint", info.identity}}},
      {"session", {{"fingerprint", info.session}}},
      {"certificate",
       {{"serial", info.serial},
        {"not_before", rfc3339(info.not_before)},
        {"not_after", rfc3339(info.not_after)},
        {"issuer", info.issuer},
        {"by_network_key", info.signed_by_network_key}}}};
}

std::string key_info_text(const runtime::KeyInfo& info) {
  Table table({"KEY", "FINGERPRINT", "DETAILS"});
  table.add({"identity", info.identity, info.id.text()});
  table.add({"session", info.session,
             "serial " + std::to_string(info.serial) + ", expires " + rfc3339(info.not_after)});
  table.add({"issuer", info.issuer, info.signed_by_network_key ? "the network key" : "a hub"});
  table.add({"network", info.network.substr(0, 16),
             info.network_name + (info.uses_shared_secret ? ", by shared secret" : ", by token")});
  return table.text();
}

}  // namespace

std::optional<Outcome> show_node_keys(Context& context, const Arguments& arguments) {
  const auto paths = state_paths(context, arguments);
  if (!runtime::has_identity(paths)) return std::nullopt;
  const auto info = runtime::key_info(paths);
  if (!info) return Outcome(Fail(info.error()));
  context.out << (arguments.json ? dump(key_info_json(*info)) + "\n" : key_info_text(*info));
  return Outcome(0);
}

std::vector<Command> node_key_commands() {
  const FlagGroup to_file = {
      "Output", {{"--output", "FILE", "write to a new file with mode 0600", "", "", false, 'o'}}};
  return {
      {"key new",
       "",
       "Generate a shared secret for a network",
       {"ginnel key new -o network.secret", "(umask 077; ginnel key new > network.secret)"},
       {to_file},
       {1, 4},
       0,
       0,
       run_key_new,
       {},
       "the secret was discarded; run `ginnel key new` again"},
      {"key rotate",
       "",
       "Rotate this node's session key without dropping sessions",
       {"ginnel key rotate", "ginnel key rotate --dir /tmp/a"},
       {},
       {1, 3, 4, 6},
       0,
       0,
       run_key_rotate},
      {"key export",
       "",
       "Export this node's identity for backup or migration",
       {"ginnel key export -o alice.node", "ginnel key export --network network.key"},
       {to_file,
        {"Network key",
         {{"--network", "FILE", "export only the network key to FILE; see key import"}}}},
       {1, 4},
       0,
       0,
       run_key_export,
       {},
       {},
       {},
       {{"--network", "--output"}}},
      {"key import",
       "",
       "Import the network key on this hub",
       {"ginnel key import --network network.key"},
       {{"Input", {{"--network", "FILE", "key file; must not be readable by other users"}}}},
       {1, 4},
       0,
       0,
       run_key_import,
       {},
       {},
       "Only hubs that hold the network key can renew, invite and revoke hubs. If the only copy is "
       "lost, the network stops working within 90 days."},
  };
}

}  // namespace ginnel::cli
