// Holds records, indexes them by kind and subject, and tracks their changes. Authority decides what
// belongs in the set.
#pragma once
#include <map>
#include <ranges>
#include <set>
#include "proto/records/certificate.h"

namespace ginnel::records {

// Who receives a record. Each audience also gets the records of those before it.
enum class Audience : std::uint8_t {
  kEveryone,  // exchanged between any two nodes
  kViaHubs,   // every node, but only through hubs
  kHistory,   // hubs and the holders of admin keys
  kNobody,    // void
};

// What a record is about: an Id, a hash or the hash of a key, zero-padded.
struct Subject {
  Subject() = default;
  Subject(const Id& id);
  Subject(const Key& key);
  Subject(const Hash& hash);
  std::array<std::byte, std::max(sizeof(Hash), wire::kIdBytes)> bytes{};
  friend auto operator<=>(const Subject&, const Subject&) = default;
};

using SetDigest = std::array<std::uint8_t, 16>;

class RecordSet {
 public:
  // What the certificate in a node's record says, so that it need not be parsed again.
  struct Author {
    Provenance provenance;
    Wall not_after;
  };
  struct Entry {
    RecordPtr record;
    Subject subject;
    Subject account;  // whose quota it uses
    Audience audience = Audience::kNobody;
    std::optional<Instant> signed_at;        // estimated; unset if it was loaded from disk
    std::shared_ptr<const Author> author{};  // null unless the record has its signer's certificate
  };
  struct Usage {
    std::size_t count = 0;
    std::size_t bytes = 0;
  };
  struct Change {
    enum class Type : std::uint8_t { kAdded, kErased, kAudienceWidened };
    Type type{};
    RecordPtr record;
  };

  void add(Entry entry);
  void erase(Hash hash);
  void set_audience(const Hash& hash, Audience audience);
  bool has_changes() const { return !changes_.empty(); }
  std::vector<Change> take_changes() { return std::exchange(changes_, {}); }

  const Entry* find(const Hash& hash) const;
  RecordPtr get(const Hash& hash) const;
  const std::map<Hash, Entry>& entries() const { return entries_; }
  // Both include void records, and are ordered by subject and then by hash.
  std::vector<RecordPtr> select(std::size_t kind) const;
  std::vector<RecordPtr> select(std::size_t kind, const Subject& subject) const;
  // These include void records too.
  std::vector<RecordPtr> leases_under(const Hash& invitation) const;
  std::size_t nodes_under(const Hash& invitation) const;
  std::vector<RecordPtr> leases_enrolled_as(std::string_view name) const;
  std::vector<RecordPtr> invitations_bound_to(std::string_view name) const;
  std::vector<RecordPtr> bindings_with(const Key& key) const;
  // The leases, invitations and WireGuard clients that assign an address, and its reservations.
  std::vector<RecordPtr> assignments_of(const Address& address) const;
  Usage usage(const Subject& account) const;
  // Counts the calls to add().
  std::uint64_t additions() const { return additions_; }

  // The records for `scope`, with those that others depend on first.
  const std::vector<Hash>& inventory(Audience scope) const;
  // Equal for two sets exactly if their inventories are. `scope` must not be kNobody.
  const SetDigest& digest(Audience scope) const;

 private:
  // A hub has four for each node, so the hash that orders them is not copied.
  struct IndexKey {
    IndexKey(std::size_t index, const Subject& about, RecordPtr target)
        : kind(static_cast<std::uint32_t>(index)), subject(about), record(std::move(target)) {}

    std::uint32_t kind;
    Subject subject;
    RecordPtr record;  // null sorts first
    bool operator<(const IndexKey& other) const;
  };

  static std::vector<IndexKey> index_keys(const Entry& entry);
  void count_node(const Entry& entry, int change);
  void invalidate_caches(Audience changed);

  std::map<Hash, Entry> entries_;
  std::set<IndexKey> index_;
  std::map<Subject, Usage> usage_;
  std::map<Hash, int> node_counts_;  // by invitation
  std::uint64_t additions_ = 0;
  std::vector<Change> changes_;
  mutable std::map<Audience, SetDigest> digests_;
  mutable std::map<Audience, std::vector<Hash>> inventories_;
};

}  // namespace ginnel::records
