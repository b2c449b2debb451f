// The documents of the Master election and its locks. See docs/reference/local-api.md.
#pragma once
#include "local_api/doc/status.h"

namespace ginnel::doc {

struct Voter {
  NodeRef node;
  std::string role;  // empty after a witness is demoted
  std::optional<std::uint8_t> slot;
  GINNEL_FIELDS((node, flatten), (role, or_null), (slot, omit_null))
};

struct ProvisionalMaster {
  NodeRef node;
  bool here = false;
  GINNEL_FIELDS((node, flatten), here)
};

struct Master {
  std::string backend;
  std::string state = "unknown";  // or "online" or "down"
  std::vector<Voter> members;
  NodeRef node;
  bool here = false;
  std::optional<std::uint64_t> fence;
  std::optional<ProvisionalMaster> provisional;

  void describe(Coder& coder) {
    coder.field("backend", backend);
    coder.field("state", state);
    coder.field("members", members);
    if (state == "unknown") return;
    node.describe(coder);
    coder.field("here", here);
    coder.field("fence", fence);
    coder.field("provisional", omit_null(provisional));
  }
};

struct MasterWatchRequest {
  bool members = true;  // also report changes of the members alone
  GINNEL_FIELDS(members)
};

struct LockRow {
  std::string name;
  std::optional<NodeRef> holder;
  std::uint64_t fence = 0;
  std::size_t waiting = 0;
  GINNEL_FIELDS(name, holder, fence, waiting)
};

struct Locks {
  std::vector<LockRow> locks;
  GINNEL_FIELDS(locks)
};

}  // namespace ginnel::doc
