// ACL enforcement for incoming messages and streams, and for those in progress when the ACL
// changes.
#include "node/messaging/messaging.h"
#include "proto/wire/signing.h"

namespace ginnel::node {

bool Messages::drop_if_denied(Session& session, const KcpStreamKey& kcp_stream) {
  if (!acl_->check_stream(*session.id, self_.id, kcp_stream)) return false;
  bool dropped_plain = false;
  while (const auto message = session.messages.channels->take(kcp_stream)) {
    dropped_plain |= message->id == 0;
    if (message->id == 0) continue;
    const wire::MessageNack nack{message->id, wire::MessageNack::Code::kRejected};
    sessions_.send_control(session, nack.kControlType, wire::to_bytes(nack));
  }
  if (dropped_plain) session.messages.channels->deny(kcp_stream);
  wake(session);
  return true;
}

void Messages::handle_denied(const Id& from, std::uint64_t kcp_stream) {
  Session* session = find(from);
  if (!session || !session->has_streams()) return;
  Channels& channels = *session->messages.channels;
  std::vector<AbandonedMessage> abandoned = channels.abandon_unacked(kcp_stream);
  // A repeated NACK abandons nothing, so a peer cannot cause this scan at will.
  if (PeerLink* const link = session->link(); link && !abandoned.empty()) {
    for (const auto number : channels.packets_in_flight(kcp_stream))
      link->path().mark_rejected(number);
  }
  for (AbandonedMessage& lost : abandoned) {
    handle_nack(from, {lost.message.id, wire::MessageNack::Code::kRejected});
    const Error reason = denied_error(from.text(), lost.kcp_stream.channel);
    report_undelivered(*session, std::move(lost), reason);
  }
  wake(*session);
}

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
    const auto rejection =
        stream.is_terminated() ? std::nullopt : reset_if_denied(id, stream.channel);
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
  for (const auto& [handle, session] : sessions_.all()) {
    if (!session->id || !session->has_streams()) continue;
    for (const KcpStreamKey& kcp_stream : session->messages.channels->readable_streams()) {
      if (!kcp_stream.is_stream()) messages_.drop_if_denied(*session, kcp_stream);
    }
  }
}

}  // namespace ginnel::node
