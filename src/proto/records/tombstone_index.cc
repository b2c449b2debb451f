#include "proto/records/tombstone_index.h"

namespace ginnel::records {

std::optional<Id> replaceable_subject(const Record& record) {
  if (const auto* revocation = record.get_if<Revocation>()) return revocation->id;
  if (const auto* tagging = record.get_if<Tagging>()) return tagging->id;
  if (const auto* naming = record.get_if<Naming>()) return naming->id;
  if (const auto* ownership = record.get_if<Ownership>()) return ownership->id;
  if (const auto* rebinding = record.get_if<Rebinding>()) return rebinding->id;
  if (const auto* profile = record.get_if<WgProfile>()) return profile->id;
  return std::nullopt;
}

std::vector<Field> fields_of(const Record& record) {
  const std::size_t kind = record.body.index();
  if (const auto* naming = record.get_if<Naming>()) return {{kind, naming->id}};
  if (const auto* rebinding = record.get_if<Rebinding>()) return {{kind, rebinding->id}};
  if (const auto* profile = record.get_if<WgProfile>()) return {{kind, profile->id}};
  if (const auto* vote = record.get_if<Vote>()) return {{kind, vote->id}};
  if (record.get_if<PendingPolicy>()) return {{kind}};
  if (record.get_if<Policy>()) return {{kind}, {kind_of<PendingPolicy>()}};
  std::vector<Field> out;
  if (const auto* tagging = record.get_if<Tagging>()) {
    for (const auto& [key, value] : tagging->set) out.push_back({kind, tagging->id, key});
    for (const std::string& key : tagging->removed) out.push_back({kind, tagging->id, key});
  } else if (const auto* ownership = record.get_if<Ownership>()) {
    if (ownership->owner) out.push_back({kind, ownership->id, "owner"});
    if (ownership->end) out.push_back({kind, ownership->id, "end"});
  } else if (const auto* confirmation = record.get_if<Confirmation>()) {
    for (const Hash& enrollment : confirmation->enrollments) out.push_back({kind, enrollment});
  }
  return out;
}

// In this order, no version has to wait for a successor.
TombstoneIndex::TombstoneIndex(std::vector<RecordPtr> list) {
  const auto tombstones = std::partition(list.begin(), list.end(), [](const RecordPtr& record) {
    return !record->get_if<Tombstones>();
  });
  std::ranges::sort(tombstones, list.end(), std::greater(), &Record::version);
  for (const RecordPtr& record : list) add(*record);
}

bool TombstoneIndex::add(const Record& record) {
  if (const auto* tombstones = record.get_if<Tombstones>()) {
    ids_.insert(tombstones->ids.begin(), tombstones->ids.end());
    names_.insert(tombstones->names.begin(), tombstones->names.end());
    Signer& signer = signers_[record.signer];
    for (const auto& [version, successors] : tombstones->replaced)
      signer.waiting.emplace(version, successors);
    signer.list_waiting();
    return true;
  }
  const std::vector<Field> fields = fields_of(record);
  if (fields.empty()) return false;
  Signer& signer = signers_[record.signer];
  for (const Field& field : fields) {
    std::uint64_t& newest = signer.newest[field];
    newest = std::max(newest, record.version);
  }
  signer.changes.insert(record.version);
  return signer.list_waiting();
}

// A successor has a higher version, and may have been replaced in turn.
bool TombstoneIndex::Signer::list_waiting() {
  std::set<std::uint64_t> ready;
  const auto is_accounted_for = [&](std::uint64_t version) {
    return changes.contains(version) || ready.contains(version) ||
           std::ranges::binary_search(listed, version);
  };
  for (auto it = waiting.begin(); it != waiting.end();) {
    if (std::ranges::all_of(it->second, is_accounted_for)) {
      ready.insert(it->first);
      it = waiting.erase(it);
    } else {
      ++it;
    }
  }
  if (ready.empty()) return false;
  const auto added = listed.insert(listed.end(), ready.begin(), ready.end());
  std::inplace_merge(listed.begin(), added, listed.end());
  listed.erase(std::unique(listed.begin(), listed.end()), listed.end());
  return true;
}

std::optional<std::uint64_t> TombstoneIndex::successor_of(const Record& record,
                                                          const Field& field) const {
  const auto signer = signers_.find(record.signer);
  if (signer == signers_.end()) return std::nullopt;
  const auto newest = signer->second.newest.find(field);
  if (newest == signer->second.newest.end() || newest->second <= record.version)
    return std::nullopt;
  return newest->second;
}

bool TombstoneIndex::supersedes(const Record& record) const {
  const std::vector<Field> fields = fields_of(record);
  return !fields.empty() && std::ranges::all_of(fields, [&](const Field& field) {
    return successor_of(record, field).has_value();
  });
}

bool TombstoneIndex::lists(const Record& record) const {
  const auto signer = signers_.find(record.signer);
  return signer != signers_.end() &&
         std::ranges::binary_search(signer->second.listed, record.version);
}

bool TombstoneIndex::replaces(const Record& record) const {
  if (!lists(record)) return false;
  // The token has expired by now.
  if (const auto* cancellation = record.get_if<Cancellation>()) return !cancellation->revokes_nodes;
  // Peers cannot tell whose enrollments these are.
  if (record.get_if<Confirmation>()) return true;
  const std::optional<Id> id = replaceable_subject(record);
  return id && (contains(*id) || supersedes(record));
}

std::uint32_t TombstoneIndex::count_listed(const Watermark& mark) const {
  for (const auto& [key, signer] : signers_) {
    if (wire::key_hash(key) != mark.signer) continue;
    return static_cast<std::uint32_t>(std::ranges::upper_bound(signer.listed, mark.version) -
                                      signer.listed.begin());
  }
  return 0;
}

}  // namespace ginnel::records
