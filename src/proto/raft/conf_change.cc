#include "proto/raft/conf_change.h"

#include <algorithm>

#include "proto/wire/fields.h"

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

Result<ConfChangeRequest, wire::Drop> parse_conf_change_request(ConstBytes body) {
  Reader r(body);
  const std::uint8_t participates = r.u8();
  const auto id = wire::read_id(r);
  if (!id || participates > 1) return wire::parse_error(r);
  return wire::finish(r, ConfChangeRequest{*id, participates == 1});
}

void encode(const ConfChangeRequest& request, Writer& w) {
  w.u8(request.participates ? 1 : 0);
  wire::write_id(w, request.id);
}

}  // namespace ginnel::raft
