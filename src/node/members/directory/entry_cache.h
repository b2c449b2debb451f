// The directory entries on disk, one row each. They save a restarted node from fetching their parts
// again, and stand in for the hubs if none responds.
#pragma once
#include "node/core/outputs.h"
#include "node/core/persistent_state.h"
#include "node/members/directory/hub_view.h"

namespace ginnel::node {

class EntryCache {
 public:
  explicit EntryCache(Outputs& out) : out_(out) {}

  // Deletes malformed rows.
  void load(const StoredRecords& rows);
  const std::map<Id, EntryParts>& entries() const { return entries_; }
  const EntryParts* find(const Id& id) const;
  // The keys, such as directory::kAll, for which the entries include every subscriber.
  const std::vector<directory::Key>& covered() const { return covered_; }

  // These write to disk only if something has changed.
  void put(const Id& id, const SharedBytes& certificate, const ProfilePtr& profile);
  void erase(const Id& id);
  void set_covered(std::vector<directory::Key> keys);

 private:
  Outputs& out_;
  std::map<Id, EntryParts> entries_;
  std::vector<directory::Key> covered_;
};

}  // namespace ginnel::node
