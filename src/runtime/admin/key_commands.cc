// The calls that sign with the root key. The caller sends that key, so access to the local API
// alone does not give access to it.
//
// A new admin key is first written to a file of its own. It replaces admin.key once its appointment
// is stored, so a crash leaves the node with whichever key its records say that it has.
#include "crypto/base64.h"
#include "io/clock.h"
#include "runtime/admin/calls.h"
#include "runtime/setup/node_directory.h"

namespace ginnel::admin {
namespace {

using store::SigningKeyFile;

constexpr std::string_view kNextAdminKeyFile = "admin-next.key";

Result<crypto::NetworkSecret, Error> root_key_of(const node::Node& node,
                                                 const doc::Credentials& credentials) {
  ByteVector bytes = crypto::from_base64(credentials.root_key).value_or(ByteVector());
  auto key = crypto::NetworkSecret::from(bytes);
  crypto::wipe(bytes);
  if (!key) return Fail(local_api::malformed_request_error());
  if (crypto::derive_public_key(*key) == node.authority().network()) return *std::move(key);
  return Fail(Error{Errc::kWrongNetwork, "the root key belongs to another network",
                    "the first line of the file names its network"});
}

Result<doc::AdminKey, Error> appoint_new_key(runtime::Engine& engine,
                                             const crypto::NetworkSecret& root,
                                             const std::string& name, std::string_view passphrase) {
  const store::StateStore& store = engine.startup_state().store;
  if (store.is_discarding())
    return Fail(
        Error{Errc::kUsage, "an ephemeral node cannot hold an admin key", "use a permanent node"});
  if (engine.disk_error()) return Fail(*engine.disk_error());
  auto rng = runtime::kernel_rng();
  if (!rng) return Fail(rng.error());
  const auto secret = records::SigningKey::generate(*rng);
  const records::Key key = crypto::derive_public_key(secret);
  auto done = SigningKeyFile::write(store.directory() / kNextAdminKeyFile, secret, passphrase);
  if (done) done = engine.node().admin_keys().appoint(io::now(), root, key, name);
  if (done) return admin_key_row(engine.node(), key);
  (void)store.erase(kNextAdminKeyFile);
  return Fail(done.error());
}

bool knows_all_records(node::Node& node, const std::string& admin) {
  return node.admin_keys().plan_removal(admin, {.keep_all = true}).has_value();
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

}  // namespace

Result<std::optional<SigningKeyFile>, Error> read_admin_key(runtime::Engine& engine) {
  const store::StateStore& store = engine.startup_state().store;
  if (store.is_discarding()) return std::optional<SigningKeyFile>();
  const auto path = store.directory() / store::kAdminKeyFile;
  const auto next_path = store.directory() / kNextAdminKeyFile;
  std::error_code error;
  if (auto next = SigningKeyFile::read(next_path);
      next && engine.node().authority().is_admin(next->public_key())) {
    if (!engine.disk_error()) io::rename_file(next_path, path);
    return std::optional(*std::move(next));
  }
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

Result<doc::AdminKey, Error> add_key(runtime::Engine& engine,
                                     const doc::WithCredentials<doc::AddKeyRequest>& call) {
  const auto& [request, credentials] = call;
  node::Node& node = engine.node();
  const auto root = root_key_of(node, credentials);
  if (!root) return Fail(root.error());
  if (active_admin_key(engine))
    return Fail(
        Error{Errc::kExists, "this node already has an admin key",
              "replace it with `ginnel admin add --replace`, or run `ginnel admin remove` first"});
  std::string name = request.name;
  if (name.empty()) name = node.self().name;
  if (const auto other = node.admin_keys().resolve(name);
      other && node.authority().is_admin(*other))
    return Fail(Error{Errc::kNameTaken, "another admin key is named " + name,
                      "choose another name with --name"});
  return appoint_new_key(engine, *root, name, credentials.new_passphrase.value_or(""));
}

Result<doc::AdminKey, Error> rotate_key(runtime::Engine& engine,
                                        const doc::Credentials& credentials) {
  node::Node& node = engine.node();
  const auto root = root_key_of(node, credentials);
  if (!root) return Fail(root.error());
  const auto old = active_admin_key(engine);
  if (!old)
    return Fail(
        Error{Errc::kDenied, "cannot rotate: this node has no admin key", "ginnel admin add"});
  const std::string fingerprint = node::AdminKeys::fingerprint(old->public_key());
  const std::string name = admin_key_row(node, old->public_key()).name;
  if (!knows_all_records(node, fingerprint))
    return Fail(Error{Errc::kHubUnreachable,
                      "cannot rotate: no other node has confirmed that this one has all records",
                      "ginnel hubs"});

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
                      "review `ginnel audit`, then run `ginnel admin remove " + name +
                          "` and `ginnel admin add`"});

  const std::string passphrase = old->is_encrypted() ? credentials.passphrase : "";
  if (const auto key = old->unlock(passphrase); !key) return Fail(key.error());
  auto out = appoint_new_key(engine, *root, name, credentials.new_passphrase.value_or(passphrase));
  if (!out) return out;
  if (auto done = node.admin_keys().remove(io::now(), *root, *plan); !done)
    return Fail(done.error());
  return out;
}

Result<doc::KeyRemoval, Error> remove_key(node::Node& node,
                                          const doc::WithCredentials<doc::RemoveKeyRequest>& call) {
  const auto& [request, credentials] = call;
  const auto root = root_key_of(node, credentials);
  if (!root) return Fail(root.error());
  const auto plan = node.admin_keys().plan_removal(
      request.name,
      {.keep_all = request.keep_all, .last_good = request.last_good, .keep = request.keep});
  if (!plan) return Fail(plan.error());
  const records::Authority after = authority_after(node, *plan);
  if (after.hubs().empty())
    return Fail(
        Error{Errc::kUsage,
              "cannot remove the key: without the records that would be void, no hub would be left",
              "keep the hubs' invitations with --last-good or --keep; see `ginnel audit`"});
  doc::KeyRemoval out{
      .kept = plan->kept.size(),
      .lose_access = lost_members(node.registry().members(), {after, node.self().identity_key}),
      .synced = knows_all_records(node, request.name)};
  const std::set voided(plan->voided.begin(), plan->voided.end());
  for (const records::AuditEntry& entry : records::audit_log(node.authority(), io::wall())) {
    if (voided.contains(entry.record)) out.voided.push_back(audit_row(entry));
  }
  out.done = request.yes || (out.voided.empty() && out.synced);
  if (out.done) {
    if (auto done = node.admin_keys().remove(io::now(), *root, *plan); !done)
      return Fail(done.error());
  }
  out.key = admin_key_row(node, plan->admin);
  return out;
}

}  // namespace ginnel::admin
