// What the root key does: appointing and removing admin keys. A node never has that key. It
// prepares a RootRequest, and publishes the records that the holder of the key has signed for it.
//
// The node may be compromised, so sign_as_root() signs only the action, and removes only the key,
// that the operator has named. It cannot check the list of records that a removal keeps.
#pragma once
#include "node/admin/admin_signer.h"

namespace ginnel::node {

// Which records of an admin key stand after its removal. Records are named by their short ids.
struct RemovalOptions {
  bool keep_all = false;                 // all that this node knows, for a key that was not stolen
  std::vector<std::string> last_good{};  // these, and those that their machine signed before them
  std::vector<std::string> keep{};       // these alone
};

// Omits the records that are only waiting to be collected.
struct RemovalPlan {
  records::Key admin;
  std::vector<records::RecordPtr> kept;
  std::vector<records::RecordPtr> voided;
};

// The holder of the root key must not trust the node that has prepared this.
struct RootRequest {
  crypto::NetworkPublic network;
  std::uint64_t last_version = 0;  // of the root key's records
  std::optional<records::Appointment> appointment{};
  std::optional<records::Removal> removal{};  // without its `kept`
  std::vector<records::Hash> kept{};
  ByteVector removed_appointment{};  // proves the name of the key that is removed
  static auto fields(auto& x) {
    return std::tie(x.network, x.last_version, x.appointment, x.removal, x.kept,
                    x.removed_appointment);
  }
};

// What the holder of the root key has asked for.
struct RootIntent {
  enum class Action : std::uint8_t { kAdd, kRotate, kRemove };
  Action action{};
  std::string
      name{};  // empty accepts any for a new key; a removed one may have its fingerprint here
};

// Errors: kWrongNetwork, kDenied (the request goes beyond `intent`), kUsage (a field is invalid).
Result<std::vector<records::RecordPtr>, Error> sign_as_root(const records::SigningKey& root,
                                                            const RootRequest& request,
                                                            const RootIntent& intent, Wall wall);

class AdminKeys : Component {
 public:
  AdminKeys(const NodeContext& context, const records::Authority& authority,
            const RecordService& records, AdminSigner& signer)
      : Component(context), authority_(authority), records_(records), signer_(signer) {}

  // 16 hex digits.
  static std::string fingerprint(const records::Key& key) {
    return to_hex(bytes_of(wire::key_hash(key)));
  }
  // Accepts a fingerprint or a name, preferring a key that is not removed. Fails with kUnknownPeer.
  Result<records::Key, Error> resolve(std::string_view admin) const;

  // For a key that this node holds. Errors: kSharedSecret, kUsage (too many keys, or a node that is
  // ephemeral or has an end date).
  Result<RootRequest, Error> request_appointment(const records::Key& admin,
                                                 const std::string& name) const;
  // Changes nothing. A later removal of the same key corrects an earlier one. Errors: kUnknownPeer,
  // kUsage (no such record), kDenied (this node has no history), kHubUnreachable (`keep_all` only).
  Result<RemovalPlan, Error> plan_removal(std::string_view admin,
                                          const RemovalOptions& options) const;
  // Adds the removal to `request`, if there is one. Errors: kSharedSecret, kUnknownPeer.
  Result<RootRequest, Error> request_removal(const RemovalPlan& plan,
                                             std::optional<RootRequest> request = {}) const;
  // Works even if the thief has revoked every hub. Errors: kUsage (not signed by the root key),
  // and those of AdminSigner::publish().
  Result<void, Error> publish(Instant now, std::span<const records::RecordPtr> list);

 private:
  Result<RootRequest, Error> new_request() const;

  const records::Authority& authority_;
  const RecordService& records_;
  AdminSigner& signer_;
};

}  // namespace ginnel::node
