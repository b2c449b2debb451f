// admin add, remove, ls, move-root, passphrase; audit.
//
// Adding and removing a key take three steps: the daemon prepares a request, this process signs it
// with the root key, and the daemon publishes the records. --request, --sign and --import each run
// one step, so that the second can run on another machine. Their files hold a doc::RootMessage.
#include "base/printable.h"
#include "cli/admin_call.h"
#include "cli/as_owner.h"
#include "cli/input.h"
#include "cli/render/table.h"
#include "crypto/base64.h"
#include "io/as_invoker.h"
#include "local_api/admin/calls.h"
#include "local_api/admin/root_change.h"
#include "setup/keys.h"
#include "store/signing_key_file.h"

namespace ginnel::cli {
namespace {

using store::SigningKeyFile;
using RootAction = node::RootIntent::Action;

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
  std::string path = arguments.get("--root-key");
  if (path.empty()) {
    path = state_paths(context, arguments).state / store::kRootKeyFile;
    if (std::error_code error; !std::filesystem::exists(path, error) && !error)
      return Fail(Error{Errc::kDenied, arguments.command + ": this node does not hold the root key",
                        "pass its file with --root-key FILE, or keep it offline with --request"});
  }
  return unlock_key(context, path, kRootPassphrase);
}

// For a command that asks the daemon for a request. Returns nullopt if it only prints that.
Result<std::optional<UnlockedKey>, Error> unlock_signer(const Context& context,
                                                        const Arguments& arguments) {
  if (const auto daemon = connect(context, arguments); !daemon) return Fail(daemon.error());
  if (arguments.has("--request")) return std::optional<UnlockedKey>();
  auto root = unlock_root_key(context, arguments);
  if (!root) return Fail(root.error());
  return std::optional(*std::move(root));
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

Error unintended_request_error() {
  return {Errc::kDenied, "the node has asked the root key to sign something else",
          "it may be compromised; run this on another node"};
}

std::optional<node::RootRequest> request_in(const doc::RootMessage& message) {
  return admin::parse_root_request(crypto::from_base64(message.request).value_or(ByteVector()));
}

// Of a node::RootRequest or an admin::RootChange.
RootAction action_of(const auto& change) {
  if (!change.removal) return RootAction::kAdd;
  return change.appointment ? RootAction::kRotate : RootAction::kRemove;
}

// The command line states what the operator expects, so a file cannot do something else.
Result<void, Error> check_action(const Arguments& arguments, const std::string& flag,
                                 RootAction expected, RootAction found) {
  if (found == expected) return {};
  const auto mismatch = [&](const std::string& effect, const std::string& command) {
    return Fail(Error{Errc::kDenied, arguments.get(flag) + " " + effect + " an admin key",
                      "if you expected that, use `ginnel " + command + " " + flag + " FILE`"});
  };
  if (found == RootAction::kAdd) return mismatch("adds", "admin add");
  if (found == RootAction::kRotate) return mismatch("rotates", "admin add --replace");
  return mismatch("removes", "admin remove NAME");
}

// A malformed file yields an empty message.
Result<doc::RootMessage, Error> read_root_message(const Context& context, const std::string& path) {
  const auto text = read_input(context, path);
  if (!text) return Fail(text.error());
  return doc::decode<doc::RootMessage>(*text).value_or(doc::RootMessage());
}

// Step 1. The file goes to standard output, like a token.
Outcome print_root_request(Context& context, const doc::RootMessage& message, RootAction action) {
  const auto request = request_in(message);
  if (!request || action_of(*request) != action) return Fail(unintended_request_error());
  context.err << admin::describe_root_request(*request);
  context.out << doc::encode_output(message) << "\n";
  return 0;
}

// Step 2. The request is shown only after sign_request() has verified it.
Outcome sign_root_request(Context& context, const Arguments& arguments, node::RootIntent intent) {
  const std::string path = arguments.get("--sign");
  const auto message = read_root_message(context, path);
  if (!message) return Fail(message.error());
  const auto request = request_in(*message);
  if (!request) return Fail(usage(arguments.command, path + " is not the output of --request"));
  if (auto same = check_action(arguments, "--sign", intent.action, action_of(*request)); !same)
    return Fail(same.error());
  // The old key is not on this machine, so it is the operator who checks its fingerprint.
  if (intent.action == RootAction::kRotate)
    intent.name = node::AdminKeys::fingerprint(request->removal->admin);
  const auto root = unlock_root_key(context, arguments);
  const auto list = root ? admin::sign_request(root->key, *message, intent) : Fail(root.error());
  if (!list) return Fail(list.error());
  context.err << admin::describe_root_request(*request);
  if (!arguments.has("--yes"))
    return Fail(Error{Errc::kUsage, arguments.command + ": nothing was signed",
                      "if --request has shown the same digest, repeat with --yes"});
  context.out << doc::encode_output(*list) << "\n";
  return 0;
}

// The daemon includes a request once the removal is harmless or confirmed. Otherwise this shows
// what it would void, and fails with `hint`.
Result<doc::KeyRemoval, Error> review_removal(Context& context, const Arguments& arguments,
                                              const doc::RemoveKeyRequest& body, const char* hint) {
  auto plan = doc::decode_response<doc::KeyRemoval>(
      AdminClient(context, arguments).post("/v1/admin/remove", body));
  if (!plan) return plan;
  if (plan->key.state == "removed" && body.name != plan->key.fingerprint)
    return Fail(Error{Errc::kUsage, "admin remove: the key " + body.name + " is already removed",
                      "to correct that removal, use its fingerprint from `ginnel admin ls`"});
  plan->done = false;
  if (!plan->root.request.empty()) return plan;
  if (arguments.has("--request")) {
    context.err << printable(removal_text(*plan), Newlines::kPreserved);
  } else {
    (void)show_response<doc::KeyRemoval>(context, arguments, doc::encode(*plan), removal_text);
  }
  return Fail(Error{Errc::kUsage, arguments.command + ": nothing was changed", hint});
}

Outcome report_removal(Context& context, const Arguments& arguments, doc::KeyRemoval plan) {
  plan.root = {};
  plan.done = true;
  plan.key.state = "removed";
  return show_response<doc::KeyRemoval>(context, arguments, doc::encode(plan), removal_text);
}

// Step 3. A removal is reviewed again, because it voids what the key has signed since step 1.
Outcome import_root_change(Context& context, const Arguments& arguments,
                           const node::RootIntent& intent) {
  const std::string path = arguments.get("--import");
  const auto message = read_root_message(context, path);
  if (!message) return Fail(message.error());
  const auto change =
      admin::parse_root_change(crypto::from_base64(message->records).value_or(ByteVector()));
  if (!change) return Fail(usage(arguments.command, path + " is not the output of --sign"));
  if (auto same = check_action(arguments, "--import", intent.action, action_of(*change)); !same)
    return Fail(same.error());

  const bool is_removal = intent.action == RootAction::kRemove;
  Result<doc::KeyRemoval, Error> plan = doc::KeyRemoval();
  if (change->removal) {
    const std::string fingerprint = node::AdminKeys::fingerprint(change->removal->admin);
    const doc::RemoveKeyRequest body{.name = is_removal ? intent.name : fingerprint,
                                     .yes = arguments.has("--yes"),
                                     .records = message->records};
    plan = review_removal(context, arguments, body,
                          "repeat with --yes to void these records, or make a new request");
    if (!plan) return Fail(plan.error());
    if (body.name != fingerprint && body.name != plan->key.name)
      return Fail(usage(arguments.command, path + " removes " + admin_key_text(plan->key)));
  }
  const auto published = AdminClient(context, arguments).post("/v1/admin/publish", *message);
  if (!published) return Fail(published.error());
  if (is_removal) return report_removal(context, arguments, *std::move(plan));
  return show_response<doc::AdminKey>(context, arguments, published, new_admin_key_line);
}

Outcome run_admin_add(Context& context, const Arguments& arguments) {
  const bool is_rotation = arguments.has("--replace");
  const doc::AddKeyRequest body{arguments.get("--name")};
  node::RootIntent intent{is_rotation ? RootAction::kRotate : RootAction::kAdd, body.name};
  if (arguments.has("--sign")) return sign_root_request(context, arguments, intent);
  if (arguments.has("--import")) return import_root_change(context, arguments, intent);
  if (arguments.has("--yes")) return Fail(usage("admin add", "--yes requires --sign or --import"));
  const auto root = unlock_signer(context, arguments);
  if (!root) return Fail(root.error());
  doc::Credentials credentials;
  if (const std::string given = context.variable(kNewPassphrase); !given.empty())
    credentials.new_passphrase = given;
  if (is_rotation) {
    // The daemon can write the file, so only the private key proves which key this node holds.
    const auto old = unlock_admin_key(context, arguments);
    if (!old) return Fail(old.error());
    intent.name = node::AdminKeys::fingerprint(crypto::derive_public_key(old->key));
    credentials.passphrase = old->passphrase;
  }
  const char* target = is_rotation ? "/v1/admin/rotate" : "/v1/admin/add";
  const auto request = doc::decode_response<doc::RootMessage>(
      AdminClient(context, arguments, credentials).post(target, body));
  if (!request) return Fail(request.error());
  if (is_rotation &&
      !admin::is_removal_as_shown(*request, {.fingerprint = intent.name}, {.keep_all = true}))
    return Fail(unintended_request_error());
  if (!*root) {
    print_note(context, arguments, "this replaces any earlier request for a key on this node");
    return print_root_request(context, *request, intent.action);
  }
  const auto added = sign_and_publish(context, arguments, **root, *request, intent);
  return show_response<doc::AdminKey>(context, arguments, added, new_admin_key_line);
}

Outcome run_admin_remove(Context& context, const Arguments& arguments) {
  const node::RootIntent intent{RootAction::kRemove, arguments.positional[0]};
  const int choices =
      arguments.has("--keep-all") + arguments.has("--last-good") + arguments.has("--keep-none");
  if (arguments.has("--sign") || arguments.has("--import")) {
    if (choices > 0 || arguments.has("--keep"))
      return Fail(usage("admin remove", "the request has already chosen the records to keep"));
    return arguments.has("--sign") ? sign_root_request(context, arguments, intent)
                                   : import_root_change(context, arguments, intent);
  }
  if (choices != 1)
    return Fail(usage("admin remove", "specify one of --keep-all, --last-good ID and --keep-none"));
  const doc::RemoveKeyRequest body{.name = intent.name,
                                   .keep_all = arguments.has("--keep-all"),
                                   .last_good = arguments.all("--last-good"),
                                   .keep = arguments.all("--keep"),
                                   .yes = arguments.has("--yes")};
  const auto root = unlock_signer(context, arguments);
  if (!root) return Fail(root.error());
  const auto plan =
      review_removal(context, arguments, body,
                     "repeat with --yes to void these records, or keep some with --keep ID");
  if (!plan) return Fail(plan.error());
  if (!admin::is_removal_as_shown(plan->root, plan->key, body))
    return Fail(unintended_request_error());
  if (!*root) return print_root_request(context, plan->root, intent.action);
  const auto removed = sign_and_publish(context, arguments, **root, plan->root, intent);
  if (!removed) return Fail(removed.error());
  return report_removal(context, arguments, *plan);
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
  if (auto moved = setup::move_root_key(state_paths(context, arguments), path); !moved)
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
      .exits = {kExitFailed, kExitNotRunning, kExitPermission},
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
  const FlagGroup steps = {
      .title = "Steps for an offline root key",
      .flags = {
          {.name = "--request", .description = "1. print a request, without the root key"},
          {.name = "--sign",
           .value = "FILE",
           .description =
               "2. show a request and, with --yes, print it signed; needs no daemon or network"},
          {.name = "--import",
           .value = "FILE",
           .description = "3. publish it on the node that made the request"}}};
  const decltype(Command::conflicts) step_conflicts = {{"--request", "--sign"},
                                                       {"--request", "--import"},
                                                       {"--sign", "--import"},
                                                       {"--request", "--root-key"},
                                                       {"--import", "--root-key"}};
  auto add_conflicts = step_conflicts;
  add_conflicts.emplace_back("--replace", "--name");
  add_conflicts.emplace_back("--import", "--name");
  return {
      {.name = "admin add",
       .summary = "Create or rotate this node's admin key",
       .examples = {"ginnel admin add --request > request",
                    "ginnel admin add --sign request --root-key root.key --yes > signed",
                    "ginnel admin add --import signed"},
       .groups = {{.title = "Keys",
                   .flags = {{.name = "--name",
                              .value = "NAME",
                              .description = "name of the new key",
                              .default_value = "the node's name"},
                             {.name = "--replace",
                              .description = "rotate the key, keeping its name, passphrase and "
                                             "records; stops if it was also used elsewhere"},
                             root_key,
                             {.name = "--yes",
                              .description = "confirm what --sign or --import has shown"}}},
                  steps},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitUnreachable},
       .run = as_owner<run_admin_add>,
       .notes = "An admin key invites, revokes, tags and renames nodes, and sets the access rules. "
                "It works only on this node, which must be running and not ephemeral. If "
                "GINNEL_NEW_PASSPHRASE is set, the key is encrypted with it. Where the root key is "
                "at hand, one command without these flags runs all three steps.",
       .conflicts = add_conflicts},
      {.name = "admin remove",
       .synopsis = "NAME",
       .summary = "Remove an admin key, and void what a thief signed with it",
       .examples = {"ginnel admin remove hub-a --keep-all --root-key root.key",
                    "ginnel admin remove laptop --last-good 5f0c2a9e41b7d368 --request > request"},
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
             .flags = {root_key, {.name = "--yes", .description = "void the other records"}}},
            steps},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitNotFound, kExitUnreachable},
       .run = as_owner<run_admin_remove>,
       .notes = "NAME may be a fingerprint, and `ginnel audit` shows the IDs. Without --yes, only "
                "prints the records that would be void and the nodes that would lose access, if "
                "there are any. To correct a mistake, run it again with the fingerprint. The node "
                "that holds the key deletes it.",
       .conflicts = step_conflicts},
      {.name = "admin ls",
       .summary = "List the admin keys",
       .examples = {"ginnel admin ls"},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission},
       .run = run_admin_ls},
      {.name = "admin move-root",
       .synopsis = "FILE",
       .summary = "Move the root key out of the state directory",
       .examples = {"ginnel admin move-root /media/usb/root.key"},
       .exits = {kExitFailed, kExitPermission},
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
       .exits = {kExitFailed, kExitPermission},
       .run = as_owner<run_admin_passphrase>,
       .notes = "Commands prompt for passphrases on a terminal. Scripts set GINNEL_PASSPHRASE for "
                "the admin key, GINNEL_ROOT_PASSPHRASE for the root key, and GINNEL_NEW_PASSPHRASE "
                "for the new one."},
  };
}

}  // namespace ginnel::cli
