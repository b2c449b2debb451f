// The documents of GET /v1/level and POST /v1/level/raise.
#pragma once
#include "local_api/doc/status.h"

namespace ginnel::doc {

struct UnreadyNode {
  std::string name;
  std::string id;
  std::string state;  // "too old" or "not seen"
  std::string version;
  GINNEL_FIELDS(name, id, state, (version, or_null))
};

struct BoundHub {
  std::string name;
  std::string address;
  std::string id;
  GINNEL_FIELDS(name, address, id)
};

// A fixed address that is not reserved, because a hub has leased it to another peer.
struct SkippedAddress {
  std::string address;
  std::string holder;
  GINNEL_FIELDS(address, holder)
};

struct NetworkLevel {
  std::uint32_t level = 0;
  std::uint32_t newest = 0;
  // Those that are not known to be ready for `newest`. Only hubs and admins can tell.
  std::optional<std::vector<UnreadyNode>> nodes;
  std::vector<BoundHub> hubs;           // whose names and addresses a raise signs
  std::vector<SkippedAddress> skipped;  // only after a raise
  GINNEL_FIELDS(level, newest, (nodes, omit_null), (hubs, omit_empty), (skipped, omit_empty))
};

struct RaiseLevelRequest {
  bool force = false;
  GINNEL_FIELDS(force)
};

}  // namespace ginnel::doc
