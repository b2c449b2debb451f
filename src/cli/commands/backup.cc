// hub backup, hub restore.
#include "cli/commands/backup.h"

#include "cli/as_owner.h"
#include "cli/daemon.h"
#include "crypto/keys.h"
#include "daemon/etcd/etcd_backend.h"
#include "io/as_invoker.h"
#include "io/file.h"
#include "setup/keys.h"

namespace ginnel::cli {
namespace {

Result<std::string, Error> export_state(const Context& context, const Arguments& arguments) {
  const store::StatePaths paths = state_paths(context, arguments);
  return setup::export_node(paths, [&](const auto& network, const kv::StoreAddress& store) {
    const auto file = config::load_valid_config(paths.config_file, context.get_environment);
    return file ? daemon::open_etcd_snapshot(*file, network, store) : nullptr;
  });
}

Outcome run_backup(Context& context, const Arguments& arguments) {
  if (arguments.positional[0] == "-")
    return Fail(usage("hub backup", "an output file is required for private keys"));
  auto text = export_state(context, arguments);
  if (!text) return Fail(text.error());
  const auto written = setup::write_backup(arguments.positional[0], *text);
  crypto::wipe(std::as_writable_bytes(std::span(*text)));
  if (!written) return Fail(written.error());
  note_held_keys(context, arguments, arguments.positional[0]);
  return print_result(context, arguments, {{"path", arguments.positional[0]}});
}

Outcome run_restore(Context& context, const Arguments& arguments) {
  auto bytes = read_node_file(arguments.positional[0]);
  if (!bytes) return Fail(bytes.error());
  const auto restored = setup::replace_node(state_paths(context, arguments), as_string_view(*bytes),
                                            arguments.has("--replace"));
  if (restored)
    note_exported_store(context, arguments, as_string_view(*bytes), arguments.positional[0]);
  crypto::wipe(*bytes);
  if (!restored) return Fail(restored.error());
  if (restored->id.is_hub()) note_suspended_tokens(context, arguments);
  note_held_keys(context, arguments, "the state directory");
  const std::string id = restored->id.text();
  print_result(context, arguments, {{"id", id}, {"name", restored->name}}, id + "\n");
  print_note(context, arguments, restored->name + " was restored; start it with `ginnel up`");
  return 0;
}

}  // namespace

Result<ByteVector, Error> read_node_file(const std::string& path) {
  const io::AsInvoker invoker(path);
  return io::read_file(path, {.bytes_max = setup::kExportBytesMax, .secret = true});
}

void note_suspended_tokens(const Context& context, const Arguments& arguments) {
  print_note(context, arguments,
             "this hub refuses earlier tokens until an existing node connects; if none will, "
             "replace them");
}

void note_exported_store(const Context& context, const Arguments& arguments, std::string_view text,
                         const std::string& path) {
  const auto rows = setup::read_exported_store(text);
  if (!rows) return;
  if (rows->empty()) {
    return print_note(context, arguments,
                      "the key-value store was empty; if you use it and it was lost too, run "
                      "`ginnel kv restore --empty` on a node with an admin key");
  }
  print_note(context, arguments,
             "if the key-value store was lost too, start the hub, then run `ginnel kv restore " +
                 path + "` on a node with an admin key");
}

void note_held_keys(const Context& context, const Arguments& arguments, const std::string& holder) {
  const std::string keys = setup::held_keys(state_paths(context, arguments)).text();
  if (!keys.empty())
    print_note(context, arguments,
               holder + " contains " + keys + ", so whoever can read it controls the network");
}

std::vector<Command> backup_commands() {
  return {
      {.name = "hub backup",
       .synopsis = "FILE",
       .summary = "Back up the keys and state of this hub or peer",
       .examples = {"ginnel hub backup /backup/hub-a"},
       .exits = {kExitFailed, kExitPermission},
       .run = as_owner<run_backup>,
       .notes = "Safe to run while the hub is up. Includes the key-value store, if this hub serves "
                "it. FILE is overwritten only if it is an earlier backup. It contains private "
                "keys: anyone who can read it can impersonate this hub. That includes the root key "
                "and an admin key, if the hub holds them."},
      {.name = "hub restore",
       .synopsis = "FILE",
       .summary = "Restore a hub or peer from a backup",
       .examples = {"ginnel hub restore /backup/hub-a",
                    "ginnel hub restore --replace /backup/hub-a"},
       .groups = {{.title = "Confirmation",
                   .flags = {{.name = "--replace",
                              .description = "overwrite a different node in the directory"}}}},
       .exits = {kExitFailed, kExitPermission},
       .run = as_owner<run_restore>,
       .notes = "The hub must not be running, here or on any other machine. After a restore, it "
                "resynchronizes from its nodes, and votes again once a majority of the voters has "
                "updated it. If no such majority is left, run `ginnel hub recover --yes`."},
  };
}

}  // namespace ginnel::cli
