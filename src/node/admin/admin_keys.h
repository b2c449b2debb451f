// What the root key does: appointing and removing admin keys.
#pragma once
#include "node/admin/admin_signer.h"

namespace ginnel::node {

// Which records of an admin key stand after its removal. Records are named by their short ids.
struct RemovalOptions {
  bool keep_all = false;                 // all that this node knows, for a key that was not stolen
  std::vector<std::string> last_good{};  // these, and those that their machine signed before them
  std::vector<std::string> keep{};       // these alone
};

struct RemovalPlan {
  records::Key admin;
  std::vector<records::RecordPtr> kept;
  std::vector<records::RecordPtr> voided;
};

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
  // The administrative records that this node holds, including void ones, by version.
  std::vector<records::RecordPtr> history() const;

  // Appoints a key that this node holds. Fails like AdminSigner::sign_as_root(), or with kUsage
  // (too many keys, or an ephemeral node).
  Result<void, Error> appoint(Instant now, const crypto::NetworkSecret& root,
                              const records::Key& admin, const std::string& name);
  // Changes nothing. A later removal of the same key corrects an earlier one. Errors: kUnknownPeer,
  // kUsage (no such record), kDenied (this node has no history), kHubUnreachable (`keep_all` only).
  Result<RemovalPlan, Error> plan_removal(std::string_view admin,
                                          const RemovalOptions& options) const;
  // Works even if the thief has revoked every hub. Fails like AdminSigner::sign_as_root().
  Result<void, Error> remove(Instant now, const crypto::NetworkSecret& root,
                             const RemovalPlan& plan);

 private:
  const records::Authority& authority_;
  const RecordService& records_;
  AdminSigner& signer_;
};

}  // namespace ginnel::node
