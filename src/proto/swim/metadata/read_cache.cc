#include "proto/swim/metadata/read_cache.h"

#include "base/token_bucket.h"
#include "proto/swim/metadata/wire.h"

namespace ginnel::swim::metadata {
namespace {

constexpr TokenBucket kCacheSaveLimit(8, 30min);
// The replica, also that of an earlier release, loads every row that it can parse. This first byte
// hides a row from it.
constexpr std::byte kCacheRowMarker{0};
static_assert(kCacheRowMarker != kEnvelope);

std::uint64_t hash_of_value(const Entry& entry) { return key_hash(as_string_view(entry.value)); }

std::string cache_row_name(std::uint64_t hash) {
  return std::string(kRowPrefix) + "cache/" + std::to_string(hash);
}

ByteVector cache_row(const Entry& entry) {
  ByteVector out = encode(Row{to_change(entry), false, ""});
  out.insert(out.begin(), kCacheRowMarker);
  return out;
}

}  // namespace

ReadCache::ReadCache(const Rows& rows, const Store& replica) : entries_(Store()) {
  for (const auto& [name, bytes] : rows) {
    if (bytes.empty() || bytes.front() != kCacheRowMarker) continue;
    if (const auto row = parse_row(ConstBytes(bytes).subspan(1))) apply(row->change);
  }
  entries_->for_each([&](const Entry& entry) {
    saved_[key_hash(entry.key)] = {entry.hash, hash_of_value(entry)};
  });
  replica.for_each([&](const Entry& entry) { apply(to_change(entry)); });
}

void ReadCache::save_lazily(Instant now, const Store& replica) {
  if (entries_ || saved_root_ == replica.root() ||
      !kCacheSaveLimit.try_consume(now, bucket_full_at_))
    return;
  save(replica);
}

void ReadCache::save(const Store& replica) {
  if (entries_) return;
  saved_root_ = replica.root();
  auto absent = std::exchange(saved_, {});
  replica.for_each([&](const Entry& entry) {
    if (entry.deleted || entry.transient) return;
    const std::uint64_t hash = key_hash(entry.key);
    const auto before = absent.extract(hash);
    const bool is_same = before && before.mapped().entry_hash == entry.hash;
    const Saved current = is_same ? before.mapped() : Saved{entry.hash, hash_of_value(entry)};
    saved_[hash] = current;
    // Members renew their own keys daily, which changes nothing for a reader.
    if (!before || before.mapped().value_hash != current.value_hash)
      unsaved_[cache_row_name(hash)] = cache_row(entry);
  });
  for (const auto& [hash, saved] : absent) unsaved_[cache_row_name(hash)] = {};
}

}  // namespace ginnel::swim::metadata
