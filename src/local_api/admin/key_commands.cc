// The calls that change admin keys. The root key stays with the caller, so neither access to the
// local API nor a compromised daemon gives access to it.
//
// A new admin key is first written to a file of its own. It replaces admin.key once its appointment
// is stored, so a crash leaves the node with whichever key its records say that it has.

#include "base/problem_ids.h"
#include "crypto/base64.h"
#include "io/clock.h"
#include "local_api/admin/calls.h"
#include "local_api/admin/root_change.h"
#include "node/node.h"
#include "proto/records/codec.h"
#include "setup/node_directory.h"

namespace ginnel::admin {
namespace {

using store::SigningKeyFile;

constexpr std::string_view kNextAdminKeyFile = "admin-next.key";

ByteVector decode_base64(const std::string& text) {
  return crypto::from_base64(text).value_or(ByteVector());
}

Result<doc::RootMessage, Error> to_message(const Result<node::RootRequest, Error>& request) {
  if (!request) return Fail(request.error());
  return doc::RootMessage{.request = crypto::to_base64(records::encode(*request))};
}

// The new key, once it is appointed.
std::optional<SigningKeyFile> read_appointed_key(runtime::Engine& engine) {
  auto next = SigningKeyFile::read(engine.startup_state().store.directory() / kNextAdminKeyFile);
  if (!next || !engine.node().authority().is_admin(next->public_key())) return std::nullopt;
  return *std::move(next);
}

// `replaced` is the removal of the old key, if this is a rotation.
Result<NewKey, Error> prepare_new_key(runtime::Engine& engine, const std::string& name,
                                      const std::string& passphrase,
                                      const node::RemovalPlan* replaced = nullptr) {
  const store::StateStore& store = engine.startup_state().store;
  if (store.is_discarding())
    return Fail(
        Error{Errc::kUsage, "an ephemeral node cannot hold an admin key", "use a permanent node"});
  if (engine.disk_error()) return Fail(*engine.disk_error());
  if (read_appointed_key(engine))
    return Fail(Error{Errc::kWouldBlock, "the previous admin key is still being installed",
                      hints::kDiagnoseHost});
  auto rng = setup::kernel_rng();
  if (!rng) return Fail(rng.error());
  // Shared, because a job must be copyable.
  const auto secret = std::make_shared<records::SigningKey>(records::SigningKey::generate(*rng));
  node::AdminKeys& keys = engine.node().admin_keys();
  auto request = keys.request_appointment(crypto::derive_public_key(*secret), name);
  if (request && replaced) request = keys.request_removal(*replaced, *request);
  const auto message = to_message(request);
  if (!message) return Fail(message.error());
  return NewKey{*message, [path = store.directory() / kNextAdminKeyFile, secret, passphrase] {
                  return SigningKeyFile::write(path, *secret, passphrase);
                }};
}

std::optional<records::Key> public_key_in(const std::filesystem::path& path) {
  const auto file = SigningKeyFile::read(path);
  return file ? std::optional(file->public_key()) : std::nullopt;
}

struct KeyFileChange {
  std::optional<records::Key> removed;
  std::optional<records::Key> appointed;
};

// Runs on the disk worker, where an earlier job may have changed the files.
Result<void, Error> change_key_files(const store::StateStore& store, const KeyFileChange& change) {
  const auto path = store.directory() / store::kAdminKeyFile;
  const auto next = store.directory() / kNextAdminKeyFile;
  if (change.removed && public_key_in(path) == change.removed)
    (void)store.erase(store::kAdminKeyFile);
  if (change.appointed && public_key_in(next) == change.appointed) io::rename_file(next, path);
  return {};
}

// A set that lacks the voided records has the same members as one with the removal.
records::Authority authority_after(const node::Node& node, const node::RemovalPlan& plan) {
  const std::set<records::RecordPtr> voided(plan.voided.begin(), plan.voided.end());
  std::vector<records::RecordPtr> remaining;
  for (const auto& [hash, entry] : node.authority().set().entries()) {
    const auto* earlier = entry.record->get_if<records::Removal>();
    if (!voided.contains(entry.record) && !(earlier && earlier->admin == plan.admin))
      remaining.push_back(entry.record);
  }
  records::Authority out(node.authority().network(), node.self().id);
  out.load(remaining);
  return out;
}

// Finds what the removal leaves for the operator to do.
void add_follow_ups(const node::Node& node, const records::Authority& after, doc::KeyRemoval& out) {
  const records::Registry registry(after, node.self().identity_key);
  for (const records::RecordPtr& record : registry.open_invitations(io::wall()))
    out.open_tokens.push_back(records::short_id(record->hash));
  std::map<std::string, int> holders;
  for (const records::Member& member : registry.members()) {
    if (member.verdict != records::Verdict::kValid || member.membership.terms().is_ephemeral)
      continue;
    if (++holders[member.name] == 2) out.name_conflicts.push_back(member.name);
  }
  // A move stops the old generation permanently, even if its records are void.
  const auto location = after.store_location();
  out.store_stopped =
      location != node.authority().store_location() || (location && location->successor);
  out.recovery_voided =
      after.all<records::Recovery>().size() < node.authority().all<records::Recovery>().size();
}

Result<RootChange, Error> read_change(const node::Node& node, const std::string& text) {
  auto change = parse_root_change(decode_base64(text));
  if (!change) return Fail(local_api::malformed_request_error());
  if (change->list.front()->signer != records::root_key(node.authority().network()))
    return Fail(Error{Errc::kWrongNetwork, "the change was signed for another network",
                      "import it on the node that made the request"});
  if (change->removal) {
    const auto current = node.authority().current<records::Removal>(change->removal->admin);
    // If the signer's clock is behind, two requests from the same state get the same version.
    const records::Record& imported = *change->list.back();
    if (current && current->hash != imported.hash && current->version >= imported.version)
      return Fail(Error{Errc::kConflict, "a later removal of this key has replaced this one",
                        hints::kShowAuditLog});
  }
  return *std::move(change);
}

// The key may have signed more records since the request, which the removal would void.
Result<node::RemovalPlan, Error> plan_signed_removal(node::Node& node, const std::string& text) {
  const auto change = read_change(node, text);
  if (!change) return Fail(change.error());
  if (!change->removal) return Fail(local_api::malformed_request_error());
  node::RemovalOptions options;
  for (const records::Hash& hash : change->kept) {
    if (node.authority().set().get(hash)) options.keep.push_back(records::short_id(hash));
  }
  return node.admin_keys().plan_removal(node::AdminKeys::fingerprint(change->removal->admin),
                                        options);
}

Result<void, Error> check_key_name(node::Node& node, const std::string& name) {
  if (!wire::is_valid_name(name)) return Fail(node::invalid_record_error());
  const auto other = node.admin_keys().resolve(name);
  if (!other || !node.authority().is_admin(*other)) return {};
  return Fail(Error{Errc::kNameTaken, "another admin key is named " + name, hints::kChooseKeyName});
}

// Days may have passed since the request, so its conditions are checked again.
Result<void, Error> check_appointment(runtime::Engine& engine, const RootChange& change) {
  node::Node& node = engine.node();
  const records::Appointment& appointed = *change.appointment;
  if (appointed.holder != node.self().id)
    return Fail(Error{Errc::kConflict, "the new key belongs to " + name_of(node, appointed.holder),
                      "import it on the node that made the request"});
  if (node.authority().admins().contains(appointed.admin))
    return Fail(Error{Errc::kExists, "this key was already added", hints::kListAdminKeys});
  const auto next =
      SigningKeyFile::read(engine.startup_state().store.directory() / kNextAdminKeyFile);
  if (!next || next->public_key() != appointed.admin)
    return Fail(Error{Errc::kConflict, "another `admin add` has intervened",
                      "sign this node's latest request, or make a new one"});
  const auto expected = node.admin_keys().request_appointment(appointed.admin, appointed.name);
  if (!expected) return Fail(expected.error());
  if (records::encode(*expected->appointment) != records::encode(appointed))
    return Fail(Error{Errc::kDenied, "the request was altered before it was signed",
                      "make a new request, and compare its digest when you sign it"});
  if (!change.removal) return check_key_name(node, appointed.name);
  // If the old key was reported stolen meanwhile, a rotation would restore its records.
  if (!node.authority().is_admin(change.removal->admin))
    return Fail(Error{Errc::kConflict, "cannot rotate: the old key was removed meanwhile",
                      hints::kRequestAdminKey});
  return {};
}

}  // namespace

// A failure is retried at the next start or command. Until then, `doctor` reports the file.
void update_key_files(runtime::Engine& engine, const std::function<void()>& done) {
  const store::StateStore& store = engine.startup_state().store;
  if (store.is_discarding()) return done();
  KeyFileChange change;
  const auto current = public_key_in(store.directory() / store::kAdminKeyFile);
  if (current && engine.node().authority().current<records::Removal>(*current))
    change.removed = current;
  if (const auto next = read_appointed_key(engine)) change.appointed = next->public_key();
  if (!change.removed && !change.appointed) return done();
  engine.flush_state([&engine, store, change, done](const Result<void, Error>& saved) {
    if (change.appointed && !saved) return done();  // the rotation is not stored yet
    engine.disk().run([store, change] { return change_key_files(store, change); },
                      [done](const auto&) { done(); });
  });
}

Result<std::optional<SigningKeyFile>, Error> read_admin_key(runtime::Engine& engine) {
  const store::StateStore& store = engine.startup_state().store;
  if (store.is_discarding()) return std::optional<SigningKeyFile>();
  update_key_files(engine);
  if (auto next = read_appointed_key(engine)) return next;
  const auto path = store.directory() / store::kAdminKeyFile;
  std::error_code error;
  if (!std::filesystem::exists(path, error) && !error) return std::optional<SigningKeyFile>();
  auto file = SigningKeyFile::read(path);
  if (!file) return Fail(file.error());
  return std::optional(*std::move(file));
}

std::optional<SigningKeyFile> active_admin_key(runtime::Engine& engine) {
  const records::Authority& authority = engine.node().authority();
  auto file = read_admin_key(engine);
  if (!file || !*file || !authority.is_admin((*file)->public_key())) return std::nullopt;
  const auto& appointment = authority.admins().at((*file)->public_key()).appointment;
  if (appointment->as<records::Appointment>().holder != engine.node().self().id)
    return std::nullopt;
  return *std::move(file);
}

Result<NewKey, Error> add_key(runtime::Engine& engine,
                              const doc::WithCredentials<doc::AddKeyRequest>& call) {
  const auto& [request, credentials] = call;
  node::Node& node = engine.node();
  if (active_admin_key(engine))
    return Fail(
        Error{Errc::kExists, "this node already has an admin key", hints::kRotateOrRemoveAdminKey});
  std::string name = request.name;
  if (name.empty()) name = node.self().name;
  if (auto unused = check_key_name(node, name); !unused) return Fail(unused.error());
  return prepare_new_key(engine, name, credentials.new_passphrase.value_or(""));
}

Result<NewKey, Error> rotate_key(runtime::Engine& engine,
                                 const doc::WithCredentials<doc::AddKeyRequest>& call) {
  const doc::Credentials& credentials = call.credentials;
  if (!call.request.name.empty())
    return Fail(Error{Errc::kUsage, "cannot rotate: the key keeps its name", ""});
  node::Node& node = engine.node();
  const auto old = active_admin_key(engine);
  if (!old)
    return Fail(
        Error{Errc::kDenied, "cannot rotate: this node has no admin key", hints::kAddAdminKey});
  const std::string fingerprint = node::AdminKeys::fingerprint(old->public_key());
  const std::string name = admin_key_row(node, old->public_key()).name;
  if (!node.replication().is_up_to_date())
    return Fail(Error{Errc::kHubUnreachable,
                      "cannot rotate: no other node has confirmed that this one has all records",
                      hints::kListHubs});

  node::RemovalOptions options;
  const auto head =
      node.authority().set().get(node.admin_signer().head().value_or(records::Hash()));
  if (head && head->signer == old->public_key())
    options.last_good = {records::short_id(head->hash)};
  const auto plan = node.admin_keys().plan_removal(fingerprint, options);
  if (!plan) return Fail(plan.error());
  if (!plan->voided.empty())
    return Fail(Error{Errc::kDenied,
                      "cannot rotate: the key has signed records outside this machine's chain, so "
                      "it was copied or this node was restored from a backup",
                      hints::kRemoveCopiedAdminKey,
                      {name}});

  const std::string passphrase = old->is_encrypted() ? credentials.passphrase : "";
  if (const auto key = old->unlock(passphrase); !key) return Fail(key.error());
  return prepare_new_key(engine, name, credentials.new_passphrase.value_or(passphrase), &*plan);
}

Result<doc::KeyRemoval, Error> remove_key(runtime::Engine& engine,
                                          const doc::RemoveKeyRequest& request) {
  node::Node& node = engine.node();
  const node::RemovalOptions options{
      .keep_all = request.keep_all, .last_good = request.last_good, .keep = request.keep};
  const auto plan = request.records.empty() ? node.admin_keys().plan_removal(request.name, options)
                                            : plan_signed_removal(node, request.records);
  if (!plan) return Fail(plan.error());
  std::optional<records::Authority> changed;
  if (!plan->voided.empty() || !node.authority().is_admin(plan->admin))
    changed = authority_after(node, *plan);
  const records::Authority& after = changed ? *changed : node.authority();
  if (after.hubs().empty())
    return Fail(
        Error{Errc::kUsage,
              "cannot remove the key: without the records that would be void, no hub would be left",
              hints::kKeepHubInvitations});
  doc::KeyRemoval out{
      .kept = plan->kept.size(),
      .lose_access = lost_members(node.registry().members(), {after, node.self().identity_key}),
      .synced = node.replication().is_up_to_date()};
  if (const std::set voided(plan->voided.begin(), plan->voided.end()); !voided.empty()) {
    for (const records::AuditEntry& entry : records::audit_log(node.authority(), io::wall())) {
      if (voided.contains(entry.record)) out.voided.push_back(audit_row(entry));
    }
  }
  out.key = admin_key_row(node, plan->admin);
  add_follow_ups(node, after, out);
  const bool is_confirmed = request.yes || (out.voided.empty() && out.synced);
  if (!is_confirmed) return out;
  const auto message = to_message(node.admin_keys().request_removal(*plan));
  if (!message) return Fail(message.error());
  out.root = *message;
  return out;
}

Result<doc::RootMessage, Error> sign_request(const records::SigningKey& root,
                                             const doc::RootMessage& message,
                                             const node::RootIntent& intent) {
  const auto request = parse_root_request(decode_base64(message.request));
  if (!request)
    return Fail(
        Error{Errc::kVersion, "malformed request from the daemon", hints::kCompareVersions});
  const auto list = node::sign_as_root(root, *request, intent, io::wall());
  if (!list) return Fail(list.error());
  return doc::RootMessage{.records = crypto::to_base64(records::encode_records(*list))};
}

bool is_removal_as_shown(const doc::RootMessage& message, const doc::AdminKey& shown,
                         const doc::RemoveKeyRequest& body) {
  const auto request = parse_root_request(decode_base64(message.request));
  const auto is_listed = [&](const records::Hash& hash) {
    return std::ranges::count(body.keep, records::short_id(hash)) > 0;
  };
  return request && request->removal &&
         node::AdminKeys::fingerprint(request->removal->admin) == shown.fingerprint &&
         (body.keep_all || !body.last_good.empty() ||
          std::ranges::all_of(request->kept, is_listed));
}

Result<doc::AdminKey, Error> publish_root_records(runtime::Engine& engine,
                                                  const doc::RootMessage& message) {
  const auto change = read_change(engine.node(), message.records);
  if (!change) return Fail(change.error());
  const auto& appointed = change->appointment;
  if (appointed) {
    if (auto checked = check_appointment(engine, *change); !checked) return Fail(checked.error());
  }
  if (auto done = engine.node().admin_keys().publish(io::now(), change->list); !done)
    return Fail(done.error());
  return admin_key_row(engine.node(), appointed ? appointed->admin : change->removal->admin);
}

}  // namespace ginnel::admin
