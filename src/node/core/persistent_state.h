// The rows that a node loads at startup. A field is empty if its row is missing or corrupt.
#pragma once
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "crypto/keys.h"
#include "proto/records/record.h"

namespace ginnel::node {

// The last value that was stored under each name (see StoreRequest).
using StoredRecords = std::map<std::string, ByteVector>;

// What corruption has destroyed of the record set. The node denies all traffic until it is
// replaced.
enum class PolicyLoss : std::uint8_t {
  kNone,
  kUnknown,  // anything, although the network may have no rules
  kRules,    // the network has rules, and this node lost them
};
// Written at enrollment, so its absence shows that the database was deleted, even if a running node
// has since created another.
inline constexpr const char* kPolicyLossRecord = "policy-loss";
inline ByteVector write_policy_loss(PolicyLoss loss) { return {static_cast<std::byte>(loss)}; }
inline PolicyLoss read_policy_loss(ConstBytes stored) {
  return stored.empty() ? PolicyLoss::kNone : static_cast<PolicyLoss>(stored.front());
}

// Holds the RecordStatus of "election". The driver clears it when that row is stored again.
inline constexpr const char* kElectionStatusRecord = "election-status";

// When the state was restored from a backup, as a record version. See EnrollmentServer.
inline constexpr const char* kRestoredRecord = "restored";

// Where this node last reached its WireGuard clients.
inline constexpr const char* kClientEndpointsRecord = "client-endpoints";
// When the hubs last changed their addresses and keys.
inline constexpr const char* kHubMovesRecord = "hub-moves";

// Whether a stored row can be trusted to be the last one that this node wrote.
enum class RecordStatus : std::uint8_t { kIntact, kCorrupt, kRestored };

// Each signed record has a row of its own, "record/KIND/HASH". Storing an empty value deletes it.
inline constexpr std::string_view kRecordRowPrefix = "record/";
std::string row_name(const records::Record& record);
bool is_policy_row(std::string_view name);

// What a node stores about each other node has a row of its own, so that a change writes only that.
inline constexpr std::string_view kDirectoryRowPrefix = "directory/";
inline constexpr const char* kSightingRowPrefix = "sighting/";
inline constexpr const char* kRegistrationRowPrefix = "registration/";

struct PersistentState {
  static PersistentState from_records(StoredRecords rows);
  // Whether the node has no records, apart from the level that a new network is created with.
  bool is_new() const;

  std::vector<records::RecordPtr> records{};
  ByteVector admin_head{};        // AdminSigner
  ByteVector held_since{};        // records::Collector
  StoredRecords sightings{};      // hubs only
  StoredRecords registrations{};  // hubs: StoredPeer
  StoredRecords pins{};
  ByteVector peers{};          // PeerCache
  StoredRecords handshakes{};  // HandshakeHistory
  ByteVector tags{};           // member tags set by the user
  ByteVector hubs{};           // HubClient
  ByteVector election{};       // hubs and witnesses
  ByteVector master{};         // quorum certificate of the last Master
  ByteVector reserved_term{};  // hubs: upper bound on etcd's fencing tokens
  StoredRecords metadata{};    // hubs: swim::metadata::Rows
  StoredRecords directory{};   // EntryCache
  ByteVector policy_loss{};    // PolicyLoss
  ByteVector restored{};
  ByteVector client_endpoints{};  // ClientEndpointCache
  ByteVector hub_moves{};         // HubMoves
  RecordStatus election_status = RecordStatus::kIntact;
};

// Removes the non-empty rows that fail to parse, and returns their names.
std::vector<std::string> remove_invalid_records(StoredRecords& rows);
// Whether ignoring this row could give back access that an administrator took away.
bool withdraws_access(std::string_view name);
// Adds what survives of the `current` state to a backup that is about to replace it, so that a
// restore does not undo later revocations, tag changes, rules or recoveries.
void merge_into_backup(const StoredRecords& current, StoredRecords& backup);
// Marks `rows` as possibly outdated.
void mark_restored(StoredRecords& rows, Wall wall);

}  // namespace ginnel::node
