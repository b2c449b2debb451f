// A node's persistent identity and network membership, written by `init` and `join`. Each key has
// its own file; the rest is in enrollment.json.
#pragma once
#include <ginnel/id.h>

#include "base/address.h"
#include "crypto/keys.h"
#include "proto/records/certificate.h"
#include "proto/wire/join.h"
#include "store/state_store.h"

namespace ginnel::store {

struct Enrollment {
  Role role = Role::kPeer;
  std::string name;  // at enrollment; matches ginnel.toml
  std::string network_name;
  crypto::NetworkPublic network;
  Prefix cidr;                       // the overlay's IPv4 range
  ByteVector chain;                  // the encoded certificate
  std::vector<wire::HubEntry> hubs;  // from the last JOINED message
  bool uses_shared_secret = false;

  // Requires that `chain` parses, which load_identity() checks.
  records::Certificate certificate() const { return records::parse_certificate(chain).value(); }
  // The name in the certificate. It differs from `name` after `ginnel nodes set PEER --name NAME`.
  std::string current_name() const { return certificate().name; }
};

struct Identity {
  crypto::IdentitySecret identity;
  crypto::SessionSecret session;
  Enrollment enrollment;

  Id id() const;
  // IPv4 first, then IPv6.
  std::vector<std::string> addresses() const;
};

// Fails with kVersion if the directory holds a node in another format, and must not be modified.
Result<void, Error> check_state_version(const std::filesystem::path& directory);
// Returns nullopt if the node is not enrolled. Errors: kKeyUnreadable (missing or corrupt file),
// kKeyFileMode, kPermission, kVersion.
Result<std::optional<Identity>, Error> load_identity(const StateStore& store);
// The keys of an unfinished join. They use the regular key files, or separate ones while an
// existing identity is being replaced.
struct JoinKeys {
  crypto::IdentitySecret identity;
  crypto::SessionSecret session;
};
std::optional<JoinKeys> load_join_keys(const StateStore& store);
// Errors: kFile, kPermission.
Result<void, Error> save_join_keys(const StateStore& store, const Identity& identity);
void erase_join_keys(const StateStore& store);
// Erases all state except the join keys, so the join can be retried if the next step fails. Errors:
// kFile, kPermission.
Result<void, Error> erase_replaced_identity(const StateStore& store);

// Writes enrollment.json last, so a crash leaves the state of an unfinished join.
Result<void, Error> save_identity(const StateStore& store, const Identity& identity);
// Writes a new session key and its certificate. A crash leaves either the old or the new pair
// valid.
Result<void, Error> save_rotation(const StateStore& store, const Identity& identity);
// Call after the certificate or the hub list changes.
Result<void, Error> save_enrollment(const StateStore& store, const Enrollment& enrollment);

}  // namespace ginnel::store
