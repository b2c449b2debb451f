// The ACL tags of the members that have chosen their own names. The access rules decide on their
// short names, but only the certificate of a member in the directory has its tags.
//
// Event loop thread only.
#pragma once
#include "runtime/engine/engine.h"

namespace ginnel::daemon {

class SavedTags {
 public:
  explicit SavedTags(runtime::Engine& engine) : engine_(engine) {}

  // Reads the database, so it must precede the event loop.
  void load();
  // Returns the tags that the member had when it was last in the directory.
  NodeTags of(const Id& member) const;
  // Call when a peer changes.
  void update(const Id& member);
  // Forgets former members, and adds the changes to the next commit.
  void save();

 private:
  runtime::Engine& engine_;
  std::map<Id, NodeTags> tags_;
  bool has_changes_ = false;
};

}  // namespace ginnel::daemon
