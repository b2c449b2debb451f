#include "node/members/directory/entry_cache.h"

#include "proto/records/codec.h"

namespace ginnel::node {
namespace {

struct CachedEntry {
  SharedBytes certificate;
  ByteVector profile;
  static auto fields(auto& x) { return std::tie(x.certificate, x.profile); }
};

std::string entry_row(const Id& id) { return std::string(kDirectoryRowPrefix) + id.text(); }
std::string covered_row() { return std::string(kDirectoryRowPrefix) + "covered"; }

}  // namespace

void EntryCache::load(const StoredRecords& rows) {
  for (const auto& [name, value] : rows) {
    if (name == covered_row()) {
      covered_ = records::decode<std::vector<directory::Key>>(value).value_or(covered_);
      continue;
    }
    const auto id = Id::parse(name.substr(kDirectoryRowPrefix.size()));
    const auto row = records::decode<CachedEntry>(value);
    if (!id || !row) {
      if (!value.empty()) out_.store(name, {});
      continue;
    }
    const auto profile = directory::parse_profile(row->profile);
    entries_[*id] = {directory::hash_of(row->certificate), directory::hash_of(row->profile),
                     row->certificate,
                     profile ? std::make_shared<directory::Profile>(*profile) : nullptr};
  }
}

const EntryParts* EntryCache::find(const Id& id) const {
  const auto found = entries_.find(id);
  return found == entries_.end() ? nullptr : &found->second;
}

void EntryCache::put(const Id& id, const SharedBytes& certificate, const ProfilePtr& profile) {
  const CachedEntry row{certificate, profile ? encode(*profile) : ByteVector()};
  const EntryParts next{directory::hash_of(certificate), directory::hash_of(row.profile),
                        certificate, profile};
  const EntryParts before = std::exchange(entries_[id], next);
  if (before.certificate_hash != next.certificate_hash || before.profile_hash != next.profile_hash)
    out_.store(entry_row(id), records::encode(row));
}

void EntryCache::erase(const Id& id) {
  if (entries_.erase(id) > 0) out_.store(entry_row(id), {});
}

void EntryCache::set_covered(std::vector<directory::Key> keys) {
  if (keys == covered_) return;
  covered_ = std::move(keys);
  out_.store(covered_row(), records::encode(covered_));
}

}  // namespace ginnel::node
