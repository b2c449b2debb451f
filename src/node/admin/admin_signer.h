// Signs records with this node's admin key, and chains each to the one before it. Now and then it
// also signs the tombstones and summaries that let nodes collect the history.
//
// The chain contains only what this machine has signed, because its head is kept on the local disk
// and never taken from the network. After a theft of the key, the head therefore identifies the
// owner's records, whatever dates the thief has used. The signer also keeps the chain short enough
// for a removal to list it, and leaves a quarter of that space to records other than invitations.
#pragma once
#include "node/trust/record_service.h"

namespace ginnel::node {

// Whether `version` is so far ahead that no honest key would sign it.
bool is_implausible_version(std::uint64_t version, Wall wall);
Error invalid_record_error();

class AdminSigner : Component {
 public:
  AdminSigner(const NodeContext& context, LocalIdentity& own, const records::Authority& authority,
              RecordService& records)
      : Component(context),
        observer_(context.services.observer),
        own_(own),
        authority_(authority),
        records_(records) {}
  void start(const PersistentState& stored);

  // The driver sets the key before a command and clears it afterward, since it may be encrypted.
  void set_key(std::optional<records::SigningKey> key) { own_.admin_key = std::move(key); }
  // The last record that this machine signed, which is what a removal of its key would keep.
  const std::optional<records::Hash>& head() const { return head_; }
  // Null unless the key is set and appointed.
  records::RecordPtr appointment() const;

  // `action` completes "cannot ...". Errors: kSharedSecret, kDenied (no admin key, or one that was
  // removed or belongs to another node), kHubUnreachable (not synced with a hub; may be retried),
  // kClock (the records would have a wrong date).
  Result<void, Error> check(const std::string& action) const;
  // Only checks that the network can be administered at all.
  Result<void, Error> check_network(const std::string& action) const;
  // Fails with kVersion if nodes at the current network level may be unable to read `body`.
  Result<void, Error> check_level(const records::Body& body) const;
  // Requires check(). The record supersedes `replaced`, which may be null, and takes effect here at
  // once. Errors: kUsage (a field is invalid), kDenied (see the text), and those of check_level().
  Result<records::RecordPtr, Error> sign(Instant now, records::Body body,
                                         const records::RecordPtr& replaced = nullptr);
  // The same for records that are signed already.
  Result<void, Error> publish(Instant now, std::span<const records::RecordPtr> list);
  // Requires check(). The largest fraction, from 0 to 1, that the key has used of any limit.
  double used_fraction() const;
  // Requires check(). sign() calls this whenever enough records have accumulated.
  void compact(Instant now);
  // Requires check(). For an approval that is not a record; `input` must have a label of its own.
  crypto::Signature sign_bytes(ConstBytes input) const {
    return crypto::sign(*own_.admin_key, input);
  }

 private:
  Error denial(std::string text) const;
  records::Key public_key() const { return crypto::derive_public_key(*own_.admin_key); }
  records::RecordPtr last_signed() const;
  void compact_chain(Instant now, const std::vector<records::Lapse>& former);
  Result<records::RecordPtr, Error> append(Instant now, records::Body body,
                                           std::uint64_t after_version);

  Service<ChangeObserver> observer_;
  LocalIdentity& own_;
  const records::Authority& authority_;
  RecordService& records_;
  std::optional<records::Hash> head_;
  std::uint64_t next_compaction_ = records::kCompactionBatch;  // see RecordSet::additions()
  std::size_t kept_estimate_ = 0;  // the records of this chain that a removal would have to list
  bool has_fork_ = false;          // the key has records outside this machine's chain
};

}  // namespace ginnel::node
