// Tracks which entries a watcher has yet to see, starting with all current ones.
//
//   watch.mark(changed.key);  // for each Changed; rescan() for each Resynced
//   while (auto update = watch.peek(store)) if (deliver(*update)) watch.pop(*update); else break;
//
// It queues keys rather than values, so a slow watcher sees coalesced changes but never a gap, and
// memory is bounded by the number of keys. Not thread-safe.
#pragma once
#include "proto/swim/metadata/store.h"

namespace ginnel::swim::metadata {

struct WatchUpdate {
  Key key;
  Version version;  // empty if the entry disappeared without a tombstone
  ByteVector value;
  bool deleted = false;
};

class Watch {
 public:
  enum class Match { kExact, kPrefix };
  Watch(const Key& key, Match match) : pattern_(key.wire()), match_(match) {}

  void mark(const Key& changed);
  // Compares the whole store with what the watcher has seen, in the next peek().
  void rescan() { needs_scan_ = true; }

  std::optional<WatchUpdate> peek(const Store& store);
  // Records that the result of peek() was delivered.
  void pop(const WatchUpdate& update);

 private:
  bool matches(const std::string& wire_key) const;
  void scan(const Store& store);

  std::string pattern_;
  Match match_;
  bool needs_scan_ = true;
  // All keys are in wire encoding.
  std::set<std::string> dirty_;
  std::map<std::string, Version> seen_;  // excludes deleted keys
  std::string cursor_;  // the last key delivered; round robin keeps a busy key from starving others
};

}  // namespace ginnel::swim::metadata
