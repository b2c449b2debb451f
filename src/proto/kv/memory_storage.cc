#include "proto/kv/memory_storage.h"

namespace ginnel::kv {

Entry MemoryStorage::find(const std::string& key) const {
  const auto it = rows_.find(key);
  return it == rows_.end() ? Entry{key} : it->second;
}

Result<Storage::View, Response> MemoryStorage::read(const Query& query) {
  View out{sequence_};
  for (const std::string& key : query.keys) out.found.push_back(find(key));
  if (!query.range) return out;
  auto it = rows_.lower_bound(query.range->begin);
  while (it != rows_.end() && it->first < query.range->end && out.append(it->second, query.limit))
    ++it;
  return out;
}

Result<std::uint64_t, Response> MemoryStorage::commit(const Transaction& transaction) {
  for (const auto& [key, revision] : transaction.unchanged) {
    if (find(key).revision != revision) return Fail(failure(Status::kConflict));
  }
  ++sequence_;
  for (const Range& range : transaction.erasures)
    rows_.erase(rows_.lower_bound(range.begin), rows_.lower_bound(range.end));
  for (const Entry& row : transaction.puts) rows_[row.key] = {row.key, row.value, sequence_};
  return sequence_;
}

}  // namespace ginnel::kv
