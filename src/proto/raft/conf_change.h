// An operator's membership change: `hub promote` or `hub demote`. A hub forwards
// it, and the Master applies it.
#pragma once
#include "proto/raft/configuration.h"

namespace ginnel::raft {

struct ConfChangeRequest {
  Id id;  // a hub, or a peer as witness
  bool participates = false;
  static auto fields(auto& x) { return std::tie(x.participates, x.id); }
  friend bool operator==(const ConfChangeRequest&, const ConfChangeRequest&) = default;
};

bool is_applied(const ConfChangeRequest& request, const Members& members);
// Returns the updated member list; voters are adjusted separately (voters.h). `key` is the node's
// identity key. Does not add beyond kMembersMax.
Members apply_conf_change(const ConfChangeRequest& request, Members members,
                          const crypto::IdentityPublic& key);

}  // namespace ginnel::raft
