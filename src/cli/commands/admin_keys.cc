// admin add, remove, ls, move-root, passphrase; audit.
#include "base/printable.h"
#include "cli/admin_call.h"
#include "cli/as_owner.h"
#include "cli/table.h"
#include "io/as_invoker.h"
#include "runtime/admin/calls.h"
#include "runtime/keys.h"
#include "runtime/store/signing_key_file.h"

namespace ginnel::cli {
namespace {

using store::SigningKeyFile;

constexpr const char* kRootPassphrase = "GINNEL_ROOT_PASSPHRASE";
constexpr const char* kNewPassphrase = "GINNEL_NEW_PASSPHRASE";

struct UnlockedKey {
  records::SigningKey key;
  std::string comment;
  std::string passphrase;
};

Result<UnlockedKey, Error> unlock_key(const Context& context, const std::string& path,
                                      const char* variable) {
  const io::AsInvoker invoker(path);
  const auto file = SigningKeyFile::read(path);
  if (!file) return Fail(file.error());
  Result<std::string, Error> passphrase = context.variable(variable);
  if (file->is_encrypted() && passphrase->empty())
    passphrase = prompt_passphrase(context, "Passphrase of " + path);
  auto key = passphrase ? file->unlock(*passphrase) : Fail(passphrase.error());
  if (!key) return Fail(key.error());
  return UnlockedKey{*std::move(key), file->comment(), *passphrase};
}

Result<UnlockedKey, Error> unlock_root_key(const Context& context, const Arguments& arguments) {
  if (const auto daemon = connect(context, arguments); !daemon) return Fail(daemon.error());
  std::string path = arguments.get("--root-key");
  if (path.empty()) {
    path = state_paths(context, arguments).state / store::kRootKeyFile;
    if (std::error_code error; !std::filesystem::exists(path, error) && !error)
      return Fail(Error{Errc::kDenied, arguments.command + ": this node does not hold the root key",
                        "pass its file with --root-key FILE"});
  }
  return unlock_key(context, path, kRootPassphrase);
}

Result<UnlockedKey, Error> unlock_admin_key(const Context& context, const Arguments& arguments) {
  const auto path = state_paths(context, arguments).state / store::kAdminKeyFile;
  if (std::error_code error; !std::filesystem::exists(path, error) && !error)
    return Fail(Error{Errc::kDenied, arguments.command + ": this node has no admin key",
                      "ginnel admin add"});
  return unlock_key(context, path.string(), "GINNEL_PASSPHRASE");
}

// The daemon gets only the signed records. Returns its response.
Result<std::string, Error> sign_and_publish(const Context& context, const Arguments& arguments,
                                            const UnlockedKey& root,
                                            const doc::RootMessage& request,
                                            const node::RootIntent& intent) {
  const auto list = admin::sign_request(root.key, request, intent);
  if (!list) return Fail(list.error());
  return AdminClient(context, arguments).post("/v1/admin/publish", *list);
}

std::string admin_key_text(const doc::AdminKey& key) {
  return "the admin key " + key.name + " (" + key.fingerprint + ")";
}

std::string new_admin_key_line(const doc::AdminKey& key) {
  return "this node now has " + admin_key_text(key) + "\n";
}

std::string records_table(const std::vector<doc::AuditRecord>& list) {
  Table table({"ID", "PREVIOUS", "TIME", "WHO", "WHAT"});
  for (const doc::AuditRecord& record : list) {
    std::string notes;
    for (const auto& [applies, text] :
         {std::pair(record.is_void, "void"), std::pair(record.fork, "fork"),
          std::pair(record.head.value_or(false), "last signed here")}) {
      if (applies) notes.append(notes.empty() ? "" : ", ").append(text);
    }
    // A thief's tags must not be able to forge a row, even if the output goes to a pager.
    table.add({record.id, or_dash(record.previous), or_dash(record.time), record.admin,
               (notes.empty() ? "" : "[" + notes + "] ") + printable(record.what)});
    for (const doc::AuditChange& change : record.changes)
      table.add({"", "", "", "",
                 "  " + printable(change.field + ": " + change.before.value_or("(none)") + " -> " +
                                  change.after.value_or("(none)"))});
  }
  return table.text();
}

Outcome run_admin_add(Context& context, const Arguments& arguments) {
  using enum node::RootIntent::Action;
  const doc::AddKeyRequest body{arguments.get("--name")};
  node::RootIntent intent{kAdd, body.name};
  const auto root = unlock_root_key(context, arguments);
  if (!root) return Fail(root.error());
  doc::Credentials credentials;
  if (const std::string given = context.variable(kNewPassphrase); !given.empty())
    credentials.new_passphrase = given;
  if (arguments.has("--replace")) {
    // The daemon can write the file, so only the private key proves which key this node holds.
    const auto old = unlock_admin_key(context, arguments);
    if (!old) return Fail(old.error());
    intent = {kRotate, node::AdminKeys::fingerprint(crypto::derive_public_key(old->key))};
    credentials.passphrase = old->passphrase;
  }
  const char* target = intent.action == kRotate ? "/v1/admin/rotate" : "/v1/admin/add";
  const auto request = doc::decode_response<doc::RootMessage>(
      AdminClient(context, arguments, credentials).post(target, body));
  if (!request) return Fail(request.error());
  const auto added = sign_and_publish(context, arguments, *root, *request, intent);
  return show_response<doc::AdminKey>(context, arguments, added, new_admin_key_line);
}

std::string follow_up_text(const doc::KeyRemoval& removal) {
  std::string out = names_line(
      removal.open_tokens,
      "a stolen hub could hide the removal from nodes that join with these older tokens; replace "
      "them, using `ginnel invite --cancel ID`");
  out += names_line(removal.name_conflicts,
                    "these names were taken meanwhile; find both nodes with `ginnel nodes`, and "
                    "revoke or rename one by its Id");
  if (removal.store_stopped)
    out += "the key-value store may be stopped; restart it with `ginnel kv move`\n";
  if (removal.recovery_voided)
    out += "the key has restarted the election; if there is no Master, run `ginnel hub recover`\n";
  return out;
}

std::string removal_text(const doc::KeyRemoval& removal) {
  const bool is_done = removal.done;
  std::string out = is_done ? "removed " + admin_key_text(removal.key) + "\n" : "";
  if (!removal.voided.empty())
    out += (is_done ? "these records are void:\n" : "these records would be void:\n") +
           records_table(removal.voided);
  if (!removal.synced)
    out += "this node was not in sync with a hub; any record that it lacks is not kept\n";
  out += names_line(removal.lose_access,
                    is_done ? "these nodes lost access" : "these nodes would lose access");
  return out + follow_up_text(removal);
}

Outcome run_admin_remove(Context& context, const Arguments& arguments) {
  if (arguments.has("--keep-all") + arguments.has("--last-good") + arguments.has("--keep-none") !=
      1)
    return Fail(usage("admin remove", "specify one of --keep-all, --last-good ID and --keep-none"));
  const doc::RemoveKeyRequest body{.name = arguments.positional[0],
                                   .keep_all = arguments.has("--keep-all"),
                                   .last_good = arguments.all("--last-good"),
                                   .keep = arguments.all("--keep"),
                                   .yes = arguments.has("--yes")};
  const auto root = unlock_root_key(context, arguments);
  if (!root) return Fail(root.error());
  auto plan = doc::decode_response<doc::KeyRemoval>(
      AdminClient(context, arguments).post("/v1/admin/remove", body));
  if (!plan) return Fail(plan.error());
  if (plan->key.state == "removed" && body.name != plan->key.fingerprint)
    return Fail(Error{Errc::kUsage, "admin remove: the key " + body.name + " is already removed",
                      "to correct that removal, use its fingerprint from `ginnel admin ls`"});
  const doc::RootMessage request = std::exchange(plan->root, {});
  plan->done = !request.request.empty();
  if (plan->done) {
    if (!admin::is_removal_as_shown(request, plan->key, body))
      return Fail(Error{Errc::kDenied, "the node has asked the root key to sign something else",
                        "it may be compromised; run this on another node"});
    const auto removed = sign_and_publish(context, arguments, *root, request,
                                          {node::RootIntent::Action::kRemove, body.name});
    if (!removed) return Fail(removed.error());
    plan->key.state = "removed";
  }
  const Outcome shown =
      show_response<doc::KeyRemoval>(context, arguments, doc::encode(*plan), removal_text);
  if (!shown || plan->done) return shown;
  return Fail(Error{Errc::kUsage, "admin remove: nothing was changed",
                    "repeat with --yes to void these records, or keep some with --keep ID"});
}

Outcome run_admin_ls(Context& context, const Arguments& arguments) {
  return show<doc::AdminKeys>(context, arguments, {"GET", "/v1/admins"}, [](const auto& list) {
    Table table({"NAME", "FINGERPRINT", "NODE", "STATE"});
    for (const doc::AdminKey& key : list.admins)
      table.add({key.name, key.fingerprint, or_dash(key.node), key.state});
    return table.text();
  });
}

Outcome run_audit(Context& context, const Arguments& arguments) {
  // A thief can backdate records, so the search for those of one key covers the whole log.
  const std::string admin = arguments.get("--admin");
  const bool shows_all = arguments.has("--all");
  const char* target = shows_all || !admin.empty() ? "/v1/audit/all" : "/v1/audit";
  auto log = fetch<doc::AuditLog>(context, arguments, {"GET", target});
  if (!log) return Fail(log.error());
  if (!admin.empty()) {
    std::erase_if(log->records, [&](const doc::AuditRecord& record) {
      return (record.admin != admin && record.fingerprint != admin) ||
             (record.is_void && !shows_all);
    });
  }
  const auto render = [](const doc::AuditLog& shown) {
    return records_table(shown.records) +
           (shown.truncated ? "`ginnel audit --all` also shows the earlier entries\n" : "");
  };
  return show_response<doc::AuditLog>(context, arguments, doc::encode(*log), render);
}

Outcome run_move_root(Context& context, const Arguments& arguments) {
  const std::string& path = arguments.positional[0];
  if (path == "-")
    return Fail(usage("admin move-root", "an output file is required for private keys"));
  if (auto moved = runtime::move_root_key(state_paths(context, arguments), path); !moved)
    return Fail(moved.error());
  return print_result(
      context, arguments, {{"path", path}},
      "moved the root key to " + path +
          "; take it off this machine\nearlier backups of this node still contain it\n");
}

Result<std::string, Error> choose_passphrase(const Context& context) {
  Result<std::string, Error> out = context.variable(kNewPassphrase);
  if (out->empty()) {
    out = prompt_passphrase(context, "New passphrase");
    const auto repeated = out ? prompt_passphrase(context, "Repeat it") : out;
    if (!repeated) return repeated;
    if (*repeated != *out) return Fail(usage("admin passphrase", "the passphrases do not match"));
  }
  if (out->empty())
    return Fail(usage("admin passphrase",
                      "enter a passphrase on a terminal, or set GINNEL_NEW_PASSPHRASE"));
  // It will be sent to the daemon as JSON.
  if (!doc::is_utf8(*out))
    return Fail(usage("admin passphrase", "the passphrase is not valid UTF-8"));
  return out;
}

Outcome run_admin_passphrase(Context& context, const Arguments& arguments) {
  const bool is_root = arguments.has("--root-key");
  const std::string path =
      is_root ? arguments.get("--root-key")
              : (state_paths(context, arguments).state / store::kAdminKeyFile).string();
  const auto old =
      is_root ? unlock_key(context, path, kRootPassphrase) : unlock_admin_key(context, arguments);
  if (!old) return Fail(old.error());
  const auto passphrase = arguments.has("--remove") ? std::string() : choose_passphrase(context);
  if (!passphrase) return Fail(passphrase.error());
  const io::AsInvoker invoker(path);
  std::error_code error;
  // Replacing a symbolic link would leave its target unencrypted.
  const auto target = std::filesystem::canonical(path, error);
  if (auto written = SigningKeyFile::write(target, old->key, *passphrase, old->comment); !written)
    return Fail(written.error());
  return print_result(context, arguments, {{"path", path}},
                      path + (passphrase->empty() ? " has no passphrase\n" : " is encrypted\n"));
}

}  // namespace

Command audit_command() {
  return {
      .name = "audit",
      .summary = "Show who changed what, with old and new values",
      .examples = {"ginnel audit", "ginnel audit --admin laptop"},
      .groups = {{.title = "Filters",
                  .flags = {{.name = "--admin",
                             .value = "NAME",
                             .description = "only the key with this name or fingerprint"},
                            {.name = "--all",
                             .description = "more than the last 200 entries, and void records"}}}},
      .exits = {1, 3, 4},
      .run = run_audit,
      .notes =
          "The same on all hubs and nodes with an admin key. Each record names the previous one "
          "from the same machine, so a fork means that the key was copied or its node was restored "
          "from a backup. A thief can choose any time."};
}

std::vector<Command> admin_key_commands() {
  const Flag root_key = {.name = "--root-key",
                         .value = "FILE",
                         .description = "file with the root key",
                         .default_value = "state/root.key"};
  return {
      {.name = "admin add",
       .summary = "Create or rotate this node's admin key",
       .examples = {"ginnel admin add --root-key root.key"},
       .groups = {{.title = "Keys",
                   .flags = {{.name = "--name",
                              .value = "NAME",
                              .description = "name of the new key",
                              .default_value = "the node's name"},
                             {.name = "--replace",
                              .description = "rotate the key, keeping its name, passphrase and "
                                             "records; stops if it was also used elsewhere"},
                             root_key}}},
       .exits = {1, 3, 4, 6},
       .run = as_owner<run_admin_add>,
       .notes = "An admin key invites, revokes, tags and renames nodes, and sets the access rules. "
                "It works only on this node, which must be running and not ephemeral. If "
                "GINNEL_NEW_PASSPHRASE is set, the key is encrypted with it.",
       .conflicts = {{"--replace", "--name"}}},
      {.name = "admin remove",
       .synopsis = "NAME",
       .summary = "Remove an admin key, and void what a thief signed with it",
       .examples = {"ginnel admin remove hub-a --keep-all --root-key root.key",
                    "ginnel admin remove laptop --last-good 5f0c2a9e41b7d368 --root-key root.key"},
       .groups =
           {{.title = "Records to keep",
             .flags = {{.name = "--keep-all",
                        .description = "all of them, for a key that was not stolen"},
                       {.name = "--last-good",
                        .value = "ID",
                        .description =
                            "this one and those that its machine signed before; may be repeated",
                        .repeatable = true},
                       {.name = "--keep-none", .description = "none of them"},
                       {.name = "--keep",
                        .value = "ID",
                        .description = "also this one alone; may be repeated",
                        .repeatable = true}}},
            {.title = "Confirmation",
             .flags = {root_key, {.name = "--yes", .description = "void the other records"}}}},
       .exits = {1, 3, 4, 5, 6},
       .run = as_owner<run_admin_remove>,
       .notes = "NAME may be a fingerprint, and `ginnel audit` shows the IDs. Without --yes, only "
                "prints the records that would be void and the nodes that would lose access, if "
                "there are any. To correct a mistake, run it again with the fingerprint. The node "
                "that holds the key deletes it."},
      {.name = "admin ls",
       .summary = "List the admin keys",
       .examples = {"ginnel admin ls"},
       .exits = {1, 3, 4},
       .run = run_admin_ls},
      {.name = "admin move-root",
       .synopsis = "FILE",
       .summary = "Move the root key out of the state directory",
       .examples = {"ginnel admin move-root /media/usb/root.key"},
       .exits = {1, 4},
       .run = as_owner<run_move_root>,
       .notes = "FILE must not exist. The root key is needed only to add and remove admin keys. It "
                "cannot be replaced, so keep two copies offline."},
      {.name = "admin passphrase",
       .summary = "Encrypt this node's admin key, or the root key",
       .examples = {"ginnel admin passphrase", "ginnel admin passphrase --root-key root.key"},
       .groups = {{.title = "Keys",
                   .flags = {{.name = "--root-key",
                              .value = "FILE",
                              .description = "change this file instead of the admin key"},
                             {.name = "--remove",
                              .description = "store the key without a passphrase"}}}},
       .exits = {1, 4},
       .run = as_owner<run_admin_passphrase>,
       .notes = "Commands prompt for passphrases on a terminal. Scripts set GINNEL_PASSPHRASE for "
                "the admin key, GINNEL_ROOT_PASSPHRASE for the root key, and GINNEL_NEW_PASSPHRASE "
                "for the new one."},
  };
}

}  // namespace ginnel::cli
