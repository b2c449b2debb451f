// Key management: generating shared secrets, inspecting keys, and node backup and restore. Only
// fingerprints are printed; secrets go to private files.
//
// All functions block on disk I/O and may be called from any thread.
#pragma once
#include "proto/kv/storage.h"
#include "proto/records/authority.h"
#include "setup/setup.h"
#include "store/enrollment.h"

namespace ginnel::setup {

// Returns 256 random bits in base64. Errors: kInternal (no entropy).
Result<std::string, Error> new_shared_secret();
// Durably creates a file with mode 0600; never overwrites. Errors: kExists, kFile, kPermission.
Result<void, Error> write_private_file(const std::filesystem::path& path, std::string_view text);

struct KeyInfo {
  Id id;
  std::string name;
  std::string network_name;
  std::string network;  // the network id, hexadecimal
  bool uses_shared_secret = false;
  // Fingerprints: the first 8 bytes of hash("ginnel key v1", public key).
  std::string identity, session;
  std::string admin;        // the key that signed the invitation
  std::string issuer;       // the identity key that signed the lease
  std::string session_key;  // in base64, as WireGuard writes it
  std::uint64_t serial = 0;
  Wall not_before, not_after;
};
// Errors: kNotJoined, kKeyUnreadable, kKeyFileMode, kPermission.
Result<KeyInfo, Error> key_info(const store::StatePaths& paths);
bool has_identity(const store::StatePaths& paths);
Error existing_node_error(const store::StatePaths& paths);

// Reads the stored record set, skipping whatever is unreadable.
records::Authority read_authority(const store::StateStore& store, const store::Identity& own);

// The keys in a state directory that have authority over the network.
struct HeldKeys {
  bool root = false;
  bool admin = false;  // even a removed one counts, since a thief can withhold its removal

  // Such as "the root key and an admin key"; empty if there is none.
  std::string text() const;
};
HeldKeys held_keys(const store::StatePaths& paths);
// Writes the root key to a new file and erases it from the state directory. Errors: kDenied (it is
// not there), kUsage, and those of key_info and write_private_file.
Result<void, Error> move_root_key(const store::StatePaths& paths, const std::filesystem::path& to);

inline constexpr std::size_t kExportBytesMax = std::size_t{1} << 30;
// Opens a snapshot of a key-value store in etcd. Returns null if hub.etcd is not set.
using EtcdOpener = std::function<std::unique_ptr<kv::Storage>(const crypto::NetworkPublic& network,
                                                              const kv::StoreAddress& store)>;
// Serializes the node, which may be running: keys, certificate, ginnel.toml, and snapshots of the
// database and of the key-value store that it serves. Excludes the shared secret file. Errors:
// kFile (corrupt state), kUnavailable (the store), kTooLarge and those of key_info.
Result<std::string, Error> export_node(const store::StatePaths& paths,
                                       const EtcdOpener& open_etcd = {});
// Returns the rows of the key-value store in an export. Restoring the node does not restore them,
// since that takes a new generation. Errors: kUsage (it has none), kKeyUnreadable, kVersion.
Result<kv::Entries, Error> read_exported_store(std::string_view text);
// Call before erasing a state directory. Fails with kConflict if it has the root key.
Result<void, Error> check_no_root_key(const store::StatePaths& paths);
// Whether the state directory has the current key-value store of its network, with keys in it.
bool holds_store_data(const store::StatePaths& paths);
// Writes an export atomically. Overwrites only a previous export. Errors: kExists, kFile,
// kPermission.
Result<void, Error> write_backup(const std::filesystem::path& path, std::string_view text);
// Creates a state directory from an export, keeping any existing ginnel.toml. Errors: kExists
// (already has an identity), kKeyUnreadable (invalid export), kVersion, kFile, kPermission.
Result<NodeSummary, Error> restore_node(const store::StatePaths& paths, std::string_view text);
// Like restore_node, but overwrites the state of the same, stopped node. With `force`, also
// replaces a different or unreadable node, including its ginnel.toml. May also fail with
// kAlreadyRunning.
Result<NodeSummary, Error> replace_node(const store::StatePaths& paths, std::string_view text,
                                        bool force);

}  // namespace ginnel::setup
