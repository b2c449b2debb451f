// An operator's membership change: `hub promote` or `hub demote`. A hub forwards
// it, and the Master applies it.
//
//   0  participates u8 (0, 1)   1  id 17
#pragma once
#include <ginnel/result.h>

#include "proto/raft/configuration.h"
#include "proto/wire/control_message.h"
#include "proto/wire/drop.h"

namespace ginnel::raft {

struct ConfChangeRequest {
  static constexpr wire::ControlType kControlType = wire::ControlType::kConfChangeRequest;
  static constexpr std::size_t kBytesMax = 18;

  Id id;  // a hub, or a peer as witness
  bool participates = false;
  friend bool operator==(const ConfChangeRequest&, const ConfChangeRequest&) = default;
};

bool is_applied(const ConfChangeRequest& request, const Members& members);
// Returns the updated member list; voters are adjusted separately (voters.h). `key` is the node's
// identity key. Does not add beyond kMembersMax.
Members apply_conf_change(const ConfChangeRequest& request, Members members,
                          const crypto::IdentityPublic& key);

Result<ConfChangeRequest, wire::Drop> parse_conf_change_request(ConstBytes body);
void encode(const ConfChangeRequest& request, Writer& w);

}  // namespace ginnel::raft
