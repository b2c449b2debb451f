#include "proto/swim/metadata/manifest.h"

#include <utility>

#include "base/reader.h"
#include "base/writer.h"

namespace ginnel::swim::metadata {
namespace {

constexpr std::size_t kManifestPairBytes = 2 * sizeof(std::uint64_t);

}  // namespace

Manifest Manifest::parse(ConstBytes stored) {
  Manifest out;
  for (Reader r(stored); r.remaining() >= kManifestPairBytes;) {
    const std::uint64_t hash = r.u64le();
    out.times_[hash] = r.u64le();
  }
  return out;
}

ByteVector Manifest::write() const {
  ByteVector out(times_.size() * kManifestPairBytes);
  Writer w(out);
  for (const auto& [hash, time] : times_) w.u64le(hash).u64le(time);
  return out;
}

bool Manifest::update(const Store& store) {
  bool changed = false;
  store.for_each([&](const Entry& entry) {
    const std::uint64_t hash = key_hash(entry.key);
    if (has_ttl(entry.key, entry.deleted)) {
      changed |= times_.erase(hash) > 0;
    } else {
      changed |= std::exchange(times_[hash], entry.version.time) != entry.version.time;
    }
  });
  if (times_.size() > kEntriesMax)
    std::erase_if(times_, [&](const auto& listed) { return !store.find(listed.first); });
  return changed;
}

bool Manifest::contains(const Key& key, std::uint64_t time) const {
  const auto listed = times_.find(key_hash(key.wire()));
  return listed != times_.end() && listed->second == time;
}

}  // namespace ginnel::swim::metadata
