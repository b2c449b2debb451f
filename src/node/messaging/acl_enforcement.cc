// ACL enforcement for incoming messages and streams, and for those in progress when the ACL
// changes.
#include "node/messaging/messaging.h"

namespace ginnel::node {

std::optional<Error> Streams::reset_if_denied(const StreamId& id, const std::string& channel) {
  const KcpStreamKey kcp_stream{KcpStreamKind::kStream, channel};
  auto rejection = id.locally_initiated ? acl_->check_stream(self_.id, id.peer, kcp_stream)
                                        : acl_->check_stream(id.peer, self_.id, kcp_stream);
  if (rejection && find(id.peer)) send_reset(id, channel, wire::StreamReset::Code::kDenied);
  return rejection;
}

void Streams::enforce_acl() {
  for (auto next = streams_.begin(); next != streams_.end();) {
    const StreamId id = next->first;
    Stream& stream = (next++)->second;
    const auto rejection = stream.is_open() ? reset_if_denied(id, stream.channel) : std::nullopt;
    if (!rejection) continue;
    if (const auto opening = find_pending_open(id); opening != pending_opens_.end()) {
      complete_open(opening->first, Fail(*rejection));
    } else {
      fail_stream(id, stream, *rejection);
    }
  }
}

void Messaging::enforce_acl() {
  streams_.enforce_acl();
  receiver_.schedule_review();
  emit(AccessReduced{});
}

}  // namespace ginnel::node
