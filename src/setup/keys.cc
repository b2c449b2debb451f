#include "setup/keys.h"

#include <ginnel/remedy.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <nlohmann/json.hpp>

#include "base/problem_ids.h"
#include "base/reader.h"
#include "base/writer.h"
#include "config/config_file.h"
#include "crypto/hash.h"
#include "crypto/sign.h"
#include "io/as_invoker.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "io/file.h"
#include "io/system_error.h"
#include "node/core/persistent_state.h"
#include "proto/kv/store.h"
#include "runtime/engine/startup_state.h"
#include "runtime/kv/sqlite_storage.h"
#include "store/metadata_file.h"
#include "store/signing_key_file.h"

namespace ginnel::setup {
namespace {

using nlohmann::json;

constexpr std::string_view kKind = "ginnel node";
// In write order: enrollment.json is last, so its presence implies the rest.
constexpr std::array<std::string_view, 6> kExported = {"identity.key",       "session.key",
                                                       "session-next.key",   store::kRootKeyFile,
                                                       store::kAdminKeyFile, "enrollment.json"};

Error invalid_export_error(const std::string& reason) {
  return {Errc::kKeyUnreadable, "not a valid node backup or export: " + reason,
          hints::kUseHubBackup};
}

std::string fingerprint(const wire::KeyHash& hash) { return to_hex(bytes_of(hash)); }

// Throws json::exception on a missing or mistyped field.
Result<store::Records, Error> decode_values(const json& object) {
  store::Records out;
  for (const auto& item : object.items()) {
    const auto bytes = crypto::from_base64(item.value().get_ref<const std::string&>());
    if (!bytes) return Fail(invalid_export_error("a file or record is not valid base64"));
    out.emplace(item.key(), *bytes);
  }
  return out;
}

Result<json, Error> export_files(const store::StateStore& store) {
  json out = json::object();
  for (const std::string_view name : kExported) {
    auto bytes = store.read_file(name);
    if (!bytes) return Fail(bytes.error());
    if (!*bytes) continue;
    out[std::string(name)] = crypto::to_base64(**bytes);
    crypto::wipe(**bytes);
  }
  return out;
}

json encode_values(const store::Records& values) {
  json out = json::object();
  for (const auto& [name, value] : values) out[name] = crypto::to_base64(value);
  return out;
}

// Rejects corrupt state, which would otherwise replace a good backup.
Result<store::Records, Error> read_intact(const store::Database& database, const char* remedy) {
  auto snapshot = database.snapshot();
  if (!snapshot) return Fail(snapshot.error());
  if (!snapshot->is_malformed && snapshot->corrupt.empty()) return std::move(snapshot->records);
  return Fail(Error{Errc::kFile, database.path().string() + " is corrupt", remedy});
}

Result<json, Error> export_records(const store::Database& database) {
  auto records = read_intact(
      database, "restore an earlier backup, or restart the node to see what is damaged");
  if (!records) return Fail(records.error());
  if (!records->contains(node::kPolicyLossRecord)) {
    return Fail(Error{Errc::kFile, database.path().string() + " was deleted",
                      "restore an earlier backup, or restart the node"});
  }
  records->erase("epoch");  // the next one derives from the clock
  return encode_values(*records);
}

// Exists if the hub was restored without this generation of the store, from a backup that had
// nothing in it either. There is then no data that later backups could lack.
std::string empty_store_marker(const kv::StoreAddress& address) {
  return kv::storage_name(address) + ".empty";
}

Result<void, Error> mark_empty_store(const store::StateStore& state, const store::Identity& own) {
  const auto location = read_authority(state, own).store_location();
  if (!own.id().is_hub() || (location && location->current.hub != own.id())) return {};
  // A founder that has never run has no records yet, and only the first generation.
  const kv::StoreAddress address = location ? location->current : kv::StoreAddress();
  kv::SqliteStorage storage(state.directory(), address);
  if (kv::Store(storage, address.generation).execute(kv::Inspect()).status != kv::Status::kMissing)
    return {};
  return state.write_file(empty_store_marker(address), {});
}

// Returns JSON null unless the node serves the store. A backup without its data must not replace
// one that has it.
Result<json, Error> export_store(const store::StateStore& state, const store::Identity& own,
                                 const EtcdOpener& open_etcd) {
  const auto location = read_authority(state, own).store_location();
  if (!location || !own.id().is_hub() || !location->current.is_served_by(own.id())) return json();
  const kv::StoreAddress& address = location->current;
  std::unique_ptr<kv::Storage> storage;
  if (address.hub) {
    auto file = std::make_unique<kv::SqliteStorage>(state.directory(), address);
    file->set_read_only();
    storage = std::move(file);
  }
  if (!address.hub && open_etcd) storage = open_etcd(own.enrollment.network, address);
  if (!storage)
    return Fail(Error{Errc::kUnavailable, "the key-value store is in etcd, but hub.etcd is not set",
                      hints::kCheckConfig});
  auto rows = kv::Store(*storage, address.generation).dump_all();
  const bool is_missing = !rows && rows.error().status == kv::Status::kMissing;
  if (std::error_code ignored;
      is_missing &&
      std::filesystem::exists(state.directory() / empty_store_marker(address), ignored))
    return json();
  if (!rows) return Fail(kv::to_error(rows.error()));
  return json(crypto::to_base64(kv::encode(kv::Response{.entries = *std::move(rows)})));
}

Result<void, Error> restore_records(const store::Database& database, store::Records records) {
  if (const auto current = database.snapshot()) node::merge_into_backup(current->records, records);
  node::mark_restored(records, io::wall());
  return database.replace(records);
}

// A readable replica on disk is newer than the backup's, so it stays.
Result<void, Error> restore_metadata(const store::StatePaths& paths, const store::Records& rows) {
  const store::Database database(paths.state / store::kMetadataFile);
  const auto current = database.snapshot();
  if (rows.empty() || (current && !current->records.empty())) return {};
  return database.replace(rows);
}

std::string export_checksum(const json& document) {
  const std::string text = document.dump();
  return to_hex(crypto::blake2s_256({bytes_of(text)}));
}

Result<json, Error> read_export(std::string_view text) {
  json document = json::parse(text, nullptr, false);
  if (!document.is_object() || document["kind"] != kKind) {
    return Fail(invalid_export_error("unrecognized format or truncated file"));
  }
  if (document["v"] != store::Database::kSchemaVersion &&
      document["v"] != store::Database::kSchemaVersionMin)
    return Fail(Error{Errc::kVersion, "the backup was created by an incompatible version",
                      "restore it with the version of ginnel that wrote it"});
  const json checksum = document["checksum"];
  document.erase("checksum");
  if (checksum != export_checksum(document)) {
    return Fail(invalid_export_error("checksum mismatch"));
  }
  return document;
}

struct NodeExport {
  std::string config;
  store::Records files;
  store::Records records;
  store::Records metadata;
  bool has_store_rows = false;
};

Result<kv::Entries, Error> decode_store(const std::string& encoded) {
  auto rows = kv::parse_response(crypto::from_base64(encoded).value_or(ByteVector()));
  if (!rows) return Fail(invalid_export_error("the key-value store is malformed"));
  return std::move(rows->entries);
}

// A malformed store counts as data, but does not prevent restoring the node.
bool has_store_rows(const json& document) {
  if (!document.contains("kv") || !document.at("kv").is_string()) return false;
  const auto rows = decode_store(document.at("kv").get_ref<const std::string&>());
  return !rows || !rows->empty();
}

// Decodes everything, so that an invalid export is rejected before any state is erased.
Result<NodeExport, Error> decode_export(std::string_view text) {
  try {
    const auto document = read_export(text);
    if (!document) return Fail(document.error());
    auto files = decode_values(document->at("files"));
    if (!files) return Fail(files.error());
    auto records = decode_values(document->at("records"));
    if (!records) return Fail(records.error());
    auto metadata = decode_values(document->value("metadata", json::object()));
    if (!metadata) return Fail(metadata.error());
    if (!files->contains("enrollment.json"))
      return Fail(invalid_export_error("enrollment.json is missing"));
    return NodeExport{document->at("config").get<std::string>(), *std::move(files),
                      *std::move(records), *std::move(metadata), has_store_rows(*document)};
  } catch (const json::exception&) {
    return Fail(invalid_export_error("a required field is missing"));
  }
}

bool is_same_node(const store::StateStore& store, const store::Records& files) {
  const auto local_key = store.read_file("identity.key");
  return local_key && files.contains("identity.key") && *local_key == files.at("identity.key");
}

Result<NodeSummary, Error> write_node(const store::StatePaths& paths, NodeExport exported) {
  auto& [config_text, files, records, metadata, had_rows] = exported;
  const auto created = io::make_directory(paths.config_file.parent_path(), 0700);
  if (!created) return Fail(created.error());
  std::error_code ignored;
  if (!std::filesystem::exists(paths.config_file, ignored)) {
    auto written = config::write_config_text(paths.config_file, config_text);
    if (!written) return Fail(written.error());
  }
  const auto store = store::StateStore::open(paths.state);
  if (!store) return Fail(store.error());
  if (auto restored = restore_metadata(paths, metadata); !restored) return Fail(restored.error());
  if (auto restored = restore_records(store->database(), std::move(records)); !restored)
    return Fail(restored.error());
  for (const std::string_view name : kExported) {
    const auto file = files.find(std::string(name));
    if (file == files.end()) continue;
    // The key may have been rotated or given a passphrase since the backup.
    const bool is_signing_key = name == store::kRootKeyFile || name == store::kAdminKeyFile;
    if (is_signing_key && store::SigningKeyFile::read(paths.state / name)) continue;
    const auto put = store->write_file(name, file->second);
    crypto::wipe(file->second);
    if (!put) return Fail(put.error());
  }
  const auto identity = store::load_identity(*store);
  if (!identity) return Fail(identity.error());
  const auto& own = **identity;
  if (!had_rows) {
    if (auto marked = mark_empty_store(*store, own); !marked) return Fail(marked.error());
  }
  return NodeSummary{own.id(), own.enrollment.current_name(), own.enrollment.network_name,
                     own.addresses()};
}

Result<store::Identity, Error> require_identity(const store::StatePaths& paths) {
  if (!has_identity(paths)) return Fail(runtime::not_joined_error(paths));
  const auto store = store::StateStore::open(paths.state);
  if (!store) return Fail(store.error());
  auto identity = store::load_identity(*store);
  if (!identity) return Fail(identity.error());
  if (!*identity) return Fail(runtime::not_joined_error(paths));
  return std::move(**identity);
}

}  // namespace

Result<std::string, Error> new_shared_secret() {
  auto key = io::entropy();
  if (!key) return Fail(key.error());
  Rng rng(*key);
  const auto secret = crypto::SymmetricKey::generate(rng);
  return crypto::to_base64(secret.bytes());
}

Result<void, Error> write_private_file(const std::filesystem::path& path, std::string_view text) {
  const io::AsInvoker invoker(path);
  const int error_number = io::create_private_file(path, bytes_of(text));
  if (error_number == 0) return {};
  if (error_number == EEXIST) {
    return Fail(Error{Errc::kExists, path.string() + " already exists",
                      "choose another name, or remove the file first"});
  }
  const bool denied = error_number == EACCES || error_number == EPERM || error_number == EROFS;
  return Fail(Error{denied ? Errc::kPermission : Errc::kFile,
                    path.string() + ": " + io::errno_text(error_number), "choose another path"});
}

bool has_identity(const store::StatePaths& paths) {
  std::error_code ignored;
  return std::filesystem::exists(paths.state / "enrollment.json", ignored);
}

Error existing_node_error(const store::StatePaths& paths) {
  return {Errc::kExists, paths.state.string() + " already contains a node",
          Remedy::kChangeDirectory};
}

Result<KeyInfo, Error> key_info(const store::StatePaths& paths) {
  const auto own = require_identity(paths);
  if (!own) return Fail(own.error());
  const records::Certificate certificate = own->enrollment.certificate();
  KeyInfo out;
  out.id = own->id();
  out.name = own->enrollment.current_name();
  out.network_name = own->enrollment.network_name;
  out.network = own->enrollment.network.hex();
  out.uses_shared_secret = own->enrollment.uses_shared_secret;
  out.identity = fingerprint(wire::key_hash(certificate.grant().enrollment.identity));
  out.session = fingerprint(wire::key_hash(crypto::IdentityPublic(certificate.session.bytes())));
  out.admin = fingerprint(wire::key_hash(certificate.invitation->signer));
  out.issuer = fingerprint(wire::key_hash(certificate.lease->signer));
  out.session_key = certificate.session.base64();
  out.serial = certificate.sequence;
  out.not_before = certificate.not_before();
  out.not_after = certificate.not_after();
  return out;
}

records::Authority read_authority(const store::StateStore& store, const store::Identity& own) {
  records::Authority out(own.enrollment.network, own.id(), own.enrollment.uses_shared_secret);
  if (auto snapshot = store.database().snapshot())
    out.load(node::PersistentState::from_records(std::move(snapshot->records)).records);
  return out;
}

std::string HeldKeys::text() const {
  return std::string(root ? "the root key" : "") + (root && admin ? " and " : "") +
         (admin ? "an admin key" : "");
}

HeldKeys held_keys(const store::StatePaths& paths) {
  std::error_code ignored;
  return {std::filesystem::exists(paths.state / store::kRootKeyFile, ignored),
          std::filesystem::exists(paths.state / store::kAdminKeyFile, ignored)};
}

Result<void, Error> move_root_key(const store::StatePaths& paths, const std::filesystem::path& to) {
  if (const auto own = require_identity(paths); !own) return Fail(own.error());
  const auto store = store::StateStore::open(paths.state);
  auto text = store ? store->read_file(store::kRootKeyFile) : Fail(store.error());
  if (!text) return Fail(text.error());
  if (!*text)
    return Fail(Error{Errc::kDenied, "this node does not hold the root key",
                      "it is on the hub that created the network, unless it was moved"});
  if (std::error_code ignored;
      std::filesystem::equivalent(to.parent_path() / ".", paths.state, ignored))
    return Fail(
        Error{Errc::kUsage, to.string() + " is in the state directory", "choose another path"});
  const auto written = write_private_file(to, as_string_view(**text));
  crypto::wipe(**text);
  return written ? store->erase(store::kRootKeyFile) : written;
}

Result<std::string, Error> export_node(const store::StatePaths& paths,
                                       const EtcdOpener& open_etcd) {
  const auto own = require_identity(paths);
  if (!own) return Fail(own.error());
  const auto store = store::StateStore::open(paths.state);
  if (!store) return Fail(store.error());
  const auto config = config::read_config_text(paths.config_file);
  if (!config) return Fail(config.error());
  const auto files = export_files(*store);
  if (!files) return Fail(files.error());
  const auto records = export_records(store->database());
  if (!records) return Fail(records.error());
  if (export_files(*store).value_or(json()) != *files)
    return Fail(
        Error{Errc::kFile, "the node's certificate changed during the export", "try again"});
  const auto metadata = read_intact(store::Database(paths.state / store::kMetadataFile),
                                    "restart the hub, which then recovers it from the other nodes");
  if (!metadata) return Fail(metadata.error());
  json document{{"v", store::Database::kSchemaVersion},
                {"kind", kKind},
                {"config", *config},
                {"files", *files},
                {"metadata", encode_values(*metadata)},
                {"records", *records}};
  auto rows = export_store(*store, *own, open_etcd);
  if (!rows) return Fail(rows.error());
  document["kv"] = *std::move(rows);
  document["checksum"] = export_checksum(document);
  std::string text = document.dump(1) + "\n";
  if (text.size() > kExportBytesMax)
    return Fail(Error{Errc::kTooLarge, "the backup would exceed 1 GiB",
                      "delete keys from the key-value store"});
  return text;
}

Result<void, Error> check_no_root_key(const store::StatePaths& paths) {
  const auto path = paths.state / store::kRootKeyFile;
  if (std::error_code ignored; !std::filesystem::exists(path, ignored)) return {};
  return Fail(Error{Errc::kConflict,
                    "this would erase the network's root key, which cannot be replaced",
                    hints::kMoveRootKey,
                    {path.string()}});
}

bool holds_store_data(const store::StatePaths& paths) {
  const auto own = require_identity(paths);
  const auto state = own ? store::StateStore::open(paths.state) : Fail(own.error());
  if (!state) return !kv::list_store_files(paths.state).empty();
  const records::Authority authority = read_authority(*state, *own);
  const auto location = authority.store_location();
  if (location && (location->current.hub != own->id() || !authority.is_hub(own->id())))
    return false;
  // A founder that has never run has no records yet, and only the first generation.
  const kv::StoreAddress address = location ? location->current : kv::StoreAddress();
  kv::SqliteStorage storage(paths.state, address);
  const kv::Response found = kv::Store(storage, address.generation).execute(kv::Inspect());
  const auto is_other = [&](const auto& file) { return file.stem() != kv::storage_name(address); };
  if (!location && std::ranges::any_of(kv::list_store_files(paths.state), is_other)) return true;
  return found.ok() ? found.has_more : found.status != kv::Status::kMissing;
}

Result<kv::Entries, Error> read_exported_store(std::string_view text) {
  auto document = read_export(text);
  if (!document) return Fail(document.error());
  const auto* encoded = (*document)["kv"].get_ptr<const std::string*>();
  if (!encoded)
    return Fail(Error{Errc::kUsage,
                      "the backup is of a node that did not serve the key-value store",
                      hints::kUseStoreBackup});
  return decode_store(*encoded);
}

Result<NodeSummary, Error> restore_node(const store::StatePaths& paths, std::string_view text) {
  if (has_identity(paths)) return Fail(existing_node_error(paths));
  // A database without an identity may be another node's, so it must not be merged.
  auto document = decode_export(text);
  if (!document) return Fail(document.error());
  std::error_code ignored;
  if (auto kept = kv::set_store_files_aside(paths.state); !kept) return Fail(kept.error());
  std::filesystem::remove(paths.state / store::kDatabaseFile, ignored);
  std::filesystem::remove(paths.state / store::kMetadataFile, ignored);
  return write_node(paths, *std::move(document));
}

Result<void, Error> write_backup(const std::filesystem::path& path, std::string_view text) {
  const io::AsInvoker invoker(path);
  std::error_code ignored;
  if (std::filesystem::exists(path, ignored)) {
    const auto previous = io::read_file(path, {.bytes_max = kExportBytesMax});
    if (!previous) return Fail(previous.error());
    if (!read_export(as_string_view(*previous))) {
      return Fail(Error{Errc::kExists, path.string() + " already exists and is not a backup",
                        "choose another name, or remove the file first"});
    }
    if (!read_exported_store(text) &&
        !read_exported_store(as_string_view(*previous)).value_or(kv::Entries()).empty())
      return Fail(
          Error{Errc::kExists,
                path.string() + " contains the key-value store, which this hub no longer serves",
                "back up the hub that does, then remove this file or choose another name"});
  }
  return io::write_file(path, bytes_of(text), {.mode = 0600});
}

Result<NodeSummary, Error> replace_node(const store::StatePaths& paths, std::string_view text,
                                        bool force) {
  if (!has_identity(paths)) return restore_node(paths, text);
  if (auto checked = store::check_state_version(paths.state); !checked)
    return Fail(checked.error());
  const auto lock = io::LockFile::acquire(paths.state / "lock");
  if (!lock && lock.error().code == Errc::kAlreadyRunning) {
    return Fail(Error{Errc::kAlreadyRunning, paths.state.string() + " is in use by a running node",
                      hints::kStopDaemon});
  }
  if (!lock) return Fail(lock.error());
  auto document = decode_export(text);
  if (!document) return Fail(document.error());
  const auto store = store::StateStore::open(paths.state);
  if (!store) return Fail(store.error());
  if (is_same_node(*store, document->files)) return write_node(paths, *std::move(document));
  if (!force) {
    return Fail(Error{Errc::kExists,
                      paths.state.string() + " contains a different or unreadable node",
                      hints::kReplaceOrChangeDirectory});
  }
  if (auto kept = kv::set_store_files_aside(paths.state); !kept) return Fail(kept.error());
  if (auto erased = store->erase("enrollment.json"); !erased) return Fail(erased.error());
  if (auto erased = store->erase_except({"lock", kv::kReplacedDirectory}); !erased)
    return Fail(erased.error());
  std::error_code ignored;
  std::filesystem::remove(paths.config_file, ignored);
  return write_node(paths, *std::move(document));
}

}  // namespace ginnel::setup
