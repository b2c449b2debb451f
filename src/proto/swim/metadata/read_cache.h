// A peer's saved copy of the store, which answers reads until its first sync.
//
// The copy may hold keys that were deleted long ago, so it is kept apart from the replica, and no
// other member ever sees it. Not thread-safe.
#pragma once
#include <utility>

#include "proto/swim/metadata/store.h"

namespace ginnel::swim::metadata {

class ReadCache {
 public:
  // `rows` include those that take_unsaved() has returned in earlier runs.
  ReadCache(const Rows& rows, const Store& replica);

  // The saved entries, with the changes since the start. Null after the first sync.
  const Store* entries() const { return entries_ ? &*entries_ : nullptr; }
  // For a change that the replica has accepted.
  void apply(const Change& change) {
    if (entries_) entries_->overwrite(change);
  }
  void handle_synced() { entries_.reset(); }

  // To spare the flash, this saves a changing store only every half hour.
  void save_lazily(Instant now, const Store& replica);
  void save(const Store& replica);
  Rows take_unsaved() { return std::exchange(unsaved_, {}); }

 private:
  struct Saved {
    std::uint64_t entry_hash = 0;
    std::uint64_t value_hash = 0;
  };

  std::optional<Store> entries_;
  std::map<std::uint64_t, Saved> saved_;  // by the key's hash
  std::optional<std::uint64_t> saved_root_;
  Instant bucket_full_at_;
  Rows unsaved_;
};

}  // namespace ginnel::swim::metadata
