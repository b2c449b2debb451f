#include "proto/raft/conf_change.h"

#include <algorithm>

namespace ginnel::raft {

bool is_applied(const ConfChangeRequest& request, const Members& members) {
  const auto member = std::ranges::find(members, request.id, &Member::id);
  if (member == members.end()) return !request.participates;
  return request.participates ? !member->is_demoted : member->is_demoted;
}

Members apply_conf_change(const ConfChangeRequest& request, Members members,
                          const crypto::IdentityPublic& key) {
  const auto member = std::ranges::find(members, request.id, &Member::id);
  if (member == members.end()) {
    if (request.participates) add_member(members, request.id, key);
  } else if (member->is_witness()) {
    if (!request.participates) members.erase(member);
  } else {
    member->is_demoted = !request.participates;
  }
  return members;
}

}  // namespace ginnel::raft
