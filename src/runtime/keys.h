// Key management: generating shared secrets, inspecting keys, and node backup and restore. Only
// fingerprints are printed; secrets go to private files.
//
// All functions block on disk I/O and may be called from any thread.
#pragma once
#include "runtime/setup.h"

namespace ginnel::runtime {

// Returns 256 random bits in base64. Errors: kInternal (no entropy).
Result<std::string, Error> new_shared_secret();
// Creates a file with mode 0600; never overwrites. Errors: kExists, kFile, kPermission.
Result<void, Error> write_private_file(const std::filesystem::path& path, std::string_view text);

struct KeyInfo {
  Id id;
  std::string name;
  std::string network_name;
  std::string network;  // the network id, hexadecimal
  bool uses_shared_secret = false;
  // Fingerprints: the first 8 bytes of hash("ginnel key v1", public key), as in a certificate's
  // issuer field.
  std::string identity, session;
  std::string issuer;  // fingerprint of the network key or a hub's identity key
  bool signed_by_network_key = false;
  std::uint64_t serial = 0;
  Wall not_before, not_after;
  std::filesystem::path directory;
};
// Errors: kNotJoined, kKeyUnreadable, kKeyFileMode, kPermission.
Result<KeyInfo, Error> key_info(const store::StatePaths& paths);
bool has_identity(const store::StatePaths& paths);

// Serializes the node, which may be running: keys, certificate, ginnel.toml and a snapshot of the
// database. Excludes the shared secret file. Errors: kFile (corrupt state) and those of key_info.
Result<std::string, Error> export_node(const store::StatePaths& paths);
// Writes an export atomically. Overwrites only a previous export. Errors: kExists, kFile,
// kPermission.
Result<void, Error> write_backup(const std::filesystem::path& path, std::string_view text);
// Creates a state directory from an export, keeping any existing ginnel.toml. Errors: kExists
// (already has an identity), kKeyUnreadable (invalid export), kFile, kPermission.
Result<NodeSummary, Error> restore_node(const store::StatePaths& paths, std::string_view text);
// Like restore_node, but overwrites the state of the same, stopped node. With `force`, also
// replaces a different or unreadable node, including its ginnel.toml. May also fail with
// kAlreadyRunning.
Result<NodeSummary, Error> replace_node(const store::StatePaths& paths, std::string_view text,
                                        bool force);

}  // namespace ginnel::runtime
