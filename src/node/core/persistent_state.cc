#include "node/core/persistent_state.h"

#include "base/reader.h"
#include "node/core/identity/handshake_history.h"
#include "node/core/identity/pins.h"
#include "proto/acl/messages.h"
#include "proto/raft/hard_state.h"
#include "proto/raft/quorum_certificate.h"
#include "proto/records/codec.h"
#include "proto/swim/metadata/store.h"

namespace ginnel::node {
namespace {

bool is_valid_row(const std::string& name, ConstBytes value) {
  if (name.starts_with(kPinRowPrefix)) return Pins::parse_row(value).has_value();
  if (name.starts_with(kHandshakeRowPrefix)) return HandshakeHistory().read(value);
  if (name == "election") return raft::HardState::read(value).has_value();
  if (name == "master") return raft::parse_quorum_certificate(value).has_value();
  if (!name.starts_with(kRecordRowPrefix)) return true;
  // The name ends with the hash, so a body that this release cannot read is newer, not corrupt.
  const records::RecordPtr record = records::parse_envelope(value);
  return record && row_name(*record) == name;
}

}  // namespace

// A row must have the same name in a release that does not know its kind, so the kinds after 0.3
// appear as numbers.
std::string row_name(const records::Record& record) {
  const std::string kind = record.kind() < records::kind_of<records::NetworkLevel>()
                               ? std::string(record.kind_name())
                               : std::to_string(record.kind());
  return std::string(kRecordRowPrefix) + kind + "/" + to_hex(bytes_of(record.hash));
}

bool is_policy_row(std::string_view name) { return name.starts_with("record/policy/"); }

PersistentState PersistentState::from_records(StoredRecords rows) {
  const auto take = [&](const char* name) { return std::move(rows[name]); };
  const auto take_all = [&](const char* prefix) {
    StoredRecords out;
    for (auto& [name, value] : rows) {
      if (name.starts_with(prefix) && !value.empty()) out.emplace(name, std::move(value));
    }
    return out;
  };
  PersistentState out{
      .admin_head = take("admin-head"),
      .held_since = take("held-since"),
      .sightings = take_all(kSightingRowPrefix),
      .registrations = take_all(kRegistrationRowPrefix),
      .pins = take_all(kPinRowPrefix),
      .peers = take("peers"),
      .handshakes = take_all(kHandshakeRowPrefix),
      .tags = take("tags"),
      .hubs = take("hubs"),
      .election = take("election"),
      .master = take("master"),
      .reserved_term = take("reserved-term"),
      .policy_loss = take(kPolicyLossRecord),
      .restored = take(kRestoredRecord),
      .client_endpoints = take(kClientEndpointsRecord),
      .hub_moves = take(kHubMovesRecord),
      .election_status = static_cast<RecordStatus>(Reader(rows[kElectionStatusRecord]).u8())};
  for (const auto& [name, value] : rows) {
    if (name.starts_with(swim::metadata::kRowPrefix)) out.metadata.emplace(name, value);
    if (name.starts_with(kDirectoryRowPrefix)) out.directory.emplace(name, value);
    auto record = name.starts_with(kRecordRowPrefix) ? records::parse_record(value) : nullptr;
    if (record) out.records.push_back(std::move(record));
  }
  return out;
}

bool PersistentState::is_new() const {
  return std::ranges::all_of(records, [](const auto& record) {
    return record->kind() == records::kind_of<records::NetworkLevel>();
  });
}

bool withdraws_access(std::string_view name) {
  if (!name.starts_with(kRecordRowPrefix)) return name == kPolicyLossRecord;
  name.remove_prefix(kRecordRowPrefix.size());
  return std::ranges::none_of(std::array{"pending/", "vote/", "hub/", "routes/"},
                              [&](const char* kind) { return name.starts_with(kind); });
}

void merge_into_backup(const StoredRecords& current, StoredRecords& backup) {
  for (const auto& [name, value] : current) {
    // A journal is meaningless without the snapshot that it continues.
    if (name.starts_with(kHandshakeRowPrefix) && name != kHandshakeRowPrefix) continue;
    const auto [entry, is_new] = backup.try_emplace(name, value);
    if (is_new) continue;
    ByteVector& restored = entry->second;
    if (name == "reserved-term") {
      if (Reader(value).u64le() > Reader(restored).u64le()) restored = value;
    } else if (name == "admin-head") {
      restored = value;  // the backup would fork the chain
    } else if (name == "master") {
      const auto ours = raft::parse_quorum_certificate(value);
      const auto theirs = raft::parse_quorum_certificate(restored);
      if (ours && (!theirs || theirs->id() < ours->id())) restored = value;
    } else if (name == kPolicyLossRecord) {
      // The backup may predate the rules that were lost.
      if (read_policy_loss(value) == PolicyLoss::kRules) restored = value;
    }
  }
}

void mark_restored(StoredRecords& rows, Wall wall) {
  rows[kRestoredRecord] = records::encode(records::next_version(wall, 0));
  if (rows.contains("election"))
    rows[kElectionStatusRecord] = {static_cast<std::byte>(RecordStatus::kRestored)};
}

std::vector<std::string> remove_invalid_records(StoredRecords& rows) {
  std::vector<std::string> out;
  std::erase_if(rows, [&](const auto& row) {
    if (row.second.empty() || is_valid_row(row.first, row.second)) return false;
    out.push_back(row.first);
    return true;
  });
  return out;
}

}  // namespace ginnel::node
