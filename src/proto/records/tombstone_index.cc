#include "proto/records/tombstone_index.h"

namespace ginnel::records {

std::optional<Id> replaceable_subject(const Record& record) {
  if (const auto* revocation = record.get_if<Revocation>()) return revocation->id;
  if (const auto* tagging = record.get_if<Tagging>()) return tagging->id;
  if (const auto* naming = record.get_if<Naming>()) return naming->id;
  if (const auto* ownership = record.get_if<Ownership>()) return ownership->id;
  if (const auto* rebinding = record.get_if<Rebinding>()) return rebinding->id;
  return std::nullopt;
}

void TombstoneIndex::add(const Record& tombstones) {
  const auto& [ids, names, versions] = tombstones.as<Tombstones>();
  ids_.insert(ids.begin(), ids.end());
  names_.insert(names.begin(), names.end());
  std::vector<std::uint64_t>& all = versions_[tombstones.signer];
  const auto added = all.insert(all.end(), versions.begin(), versions.end());
  std::sort(added, all.end());
  std::inplace_merge(all.begin(), added, all.end());
  all.erase(std::unique(all.begin(), all.end()), all.end());
}

bool TombstoneIndex::replaces(const Record& record) const {
  const auto listed = versions_.find(record.signer);
  if (listed == versions_.end() || !std::ranges::binary_search(listed->second, record.version))
    return false;
  // The token has expired by now.
  if (const auto* cancellation = record.get_if<Cancellation>()) return !cancellation->revokes_nodes;
  const std::optional<Id> id = replaceable_subject(record);
  return id && contains(*id);
}

std::uint32_t TombstoneIndex::count_replaced(const Watermark& mark) const {
  for (const auto& [signer, versions] : versions_) {
    if (wire::key_hash(signer) != mark.signer) continue;
    return static_cast<std::uint32_t>(std::ranges::upper_bound(versions, mark.version) -
                                      versions.begin());
  }
  return 0;
}

}  // namespace ginnel::records
