// The pending queue and acknowledged sends.
//
// A message waits in `pending_` if its peer is unresolved, or if it is a batch or an acknowledged
// send and the window is full. Order is preserved per peer and channel. Once dispatched, an
// acknowledged send stays in `acked_` until its ACK or deadline.
#include <algorithm>

#include "base/assert.h"
#include "base/peer_spec.h"
#include "node/messaging/messages.h"
#include "node/messaging/requests.h"
#include "proto/wire/signing.h"

namespace ginnel::node {

// --- Queueing

// Maps all names of a known peer to the same key.
std::string Messages::canonical_peer(std::string_view peer_text) const {
  if (peer_text == kMasterAlias) return std::string(peer_text);  // may change while queued
  const auto id = names_->resolve(peer_text);
  return id ? id->text() : std::string(peer_text);
}

bool Messages::has_pending_for(std::string_view peer_text, const KcpStreamKey& kcp_stream) const {
  if (pending_.empty()) return false;
  return pending_.contains(peer_text, kcp_stream) ||
         pending_.contains(canonical_peer(peer_text), kcp_stream);
}

// Names the peer only if its own quota is the cause.
Error Messages::queue_full_error(std::string_view peer_text, std::size_t bytes) const {
  const bool is_global_limit = acked_.is_within_peer_quota(peer_text) &&
                               pending_.bytes().within_owner_limit(peer_text, bytes);
  const std::string target = is_global_limit ? "" : " for " + std::string(peer_text);
  return {Errc::kWouldBlock, "too many messages queued" + target, "wait for some to be delivered"};
}

void Messages::enqueue(std::uint64_t sequence, PendingMessage message) {
  message.peer_key = canonical_peer(message.peer_text);
  pending_.push(sequence, std::move(message));
}

Result<void, Error> Messages::queue_unresolved(Instant now, std::string_view peer,
                                               std::string_view channel, ConstBytes data) {
  if (!pending_.bytes().has_capacity(peer, data.size()))
    return Fail(queue_full_error(peer, data.size()));
  std::size_t unresolved = 0;
  std::size_t bytes = 0;
  for (const auto& [sequence, message] : pending_.messages()) {
    if (!message.deadline || message.batch) continue;
    ++unresolved;
    if (message.peer_text == peer && message.kcp_stream.channel == channel)
      bytes += message.data.size();
  }
  // The channel window also applies before the peer is resolved.
  const bool fits = bytes == 0 || bytes + data.size() <= kChannelWindowBytes;
  if (unresolved >= kUnresolvedMax || !fits) return Fail(queue_full_error(peer, data.size()));
  enqueue(ids_.allocate(), {std::string(peer),
                            {KcpStreamKind::kMessages, std::string(channel)},
                            to_vector(data),
                            now + config_.resolve_timeout});
  return {};
}

// --- Replies

bool Messages::can_queue_reply(const PendingMessage& reply) const {
  // A well-behaved peer never awaits more replies than this.
  return pending_.replies_to(reply.peer_text) <
             (reply.batch ? kAckedSendsMax : kOpenRequestsPerPeerMax) &&
         pending_.bytes().has_capacity(reply.peer_text, reply.data.size());
}

bool Messages::send_reply(Instant now, PendingMessage reply) {
  const std::uint64_t sequence = ids_.allocate();
  if (try_dispatch(now, sequence, reply)) return true;
  if (!can_queue_reply(reply)) return false;
  enqueue(sequence, std::move(reply));
  return true;
}

void Messages::drop_replies_to(const Id& peer) {
  for (const std::uint64_t sequence : pending_.sequences_of(peer.text())) {
    if (pending_.messages().at(sequence).kcp_stream.kind == KcpStreamKind::kReplies)
      pending_.take(sequence);
  }
}

// --- Acknowledged sends

void Messages::send_acked(Instant now, std::uint64_t call, const std::vector<std::string>& peers,
                          std::string_view channel, ConstBytes data, Nanoseconds timeout) {
  for (const std::string& peer : peers) {
    start_send(now,
               {.call = call,
                .peer_text = peer,
                .peer = {},
                .kcp_stream = {KcpStreamKind::kMessages, std::string(channel)},
                .deadline = now + timeout},
               data);
  }
}

void Messages::start_send(Instant now, AckedSend send, ConstBytes data) {
  const std::string& peer = send.peer_text;
  if (!wire::is_valid_channel(send.kcp_stream.channel)) {
    return emit_completion(send, to_error(Channels::SendError::kBadChannel));
  }
  if (data.size() > wire::kMessageBytesMax) {
    return emit_completion(send, to_error(Channels::SendError::kTooLarge));
  }
  if (!acked_.has_capacity(peer) || !pending_.bytes().has_capacity(peer, data.size())) {
    return emit_completion(send, queue_full_error(peer, data.size()));
  }
  const std::uint64_t id = ids_.allocate();
  PendingMessage message{send.peer_text, send.kcp_stream, to_vector(data), {}};
  acked_.add(id, std::move(send));
  if (try_dispatch(now, id, message)) return;
  enqueue(id, std::move(message));
}

// --- Dispatch

// Returns false if a new message must be queued.
bool Messages::try_dispatch(Instant now, std::uint64_t sequence, const PendingMessage& message) {
  return !has_pending_for(message.peer_text, message.kcp_stream) &&
         dispatch(now, sequence, message) == PendingQueue::Outcome::kDone;
}

// Passes the message to its channel or fails it, unless it must wait.
PendingQueue::Outcome Messages::dispatch(Instant now, std::uint64_t sequence,
                                         const PendingMessage& message) {
  using Outcome = PendingQueue::Outcome;
  const KcpStreamKey& kcp_stream = message.kcp_stream;
  const auto id = names_->resolve(message.peer_text);
  // An unknown peer may register in time, but an ambiguous name stays ambiguous.
  if (!id && !names_->is_unresolvable(message.peer_text)) return Outcome::kPeerBlocked;
  if (const auto error =
          id ? acl_->check_stream(self_.id, *id, kcp_stream) : std::optional(id.error())) {
    fail_pending(sequence, message, *error);
    return Outcome::kDone;
  }
  const bool is_local = *id == self_.id;
  Session* session = is_local ? nullptr : opener_->ensure_session(now, *id);
  if (!session && !is_local) return Outcome::kPeerBlocked;
  AckedSend* acked = acked_.find(sequence);
  const std::uint64_t message_id = acked ? sequence : message.reply_to;
  const auto sent = session ? send_to(*session, kcp_stream, message_id, message.data, message.batch)
                            : send_to_self(kcp_stream, message_id, message.data, message.batch);
  if (!sent) {
    return sent.error() == Channels::SendError::kTooManyStreams ? Outcome::kPeerBlocked
                                                                : Outcome::kChannelBlocked;
  }
  if (acked) acked->peer = *id;
  if (is_local && !subscriptions_.contains(kcp_stream)) handle_no_listener(*id, kcp_stream);
  return Outcome::kDone;
}

void Messages::resume(Instant now) {
  pending_.regroup([&](const std::string& peer) { return canonical_peer(peer); });
  pending_.drain([&](std::uint64_t sequence, const PendingMessage& message) {
    return dispatch(now, sequence, message);
  });
  notify_writable();
}

// When the set is full, wake everyone; a spurious wakeup is cheap.
void Messages::mark_blocked(const Id& peer, const KcpStreamKey& kcp_stream) {
  if (kcp_stream.kind != KcpStreamKind::kMessages) return;  // only messages have writable events
  if (blocked_.size() >= kUnresolvedMax) {
    for (const auto& [id, name] : blocked_) emit(ChannelWritable{id, name});
    blocked_.clear();
  }
  blocked_.emplace(peer, kcp_stream.channel);
}

void Messages::notify_writable() {
  for (auto it = blocked_.begin(); it != blocked_.end();) {
    const auto& [id, channel] = *it;
    const Session* session = find(id);
    const KcpStreamKey kcp_stream{KcpStreamKind::kMessages, channel};
    if ((session && !session->messages.early.empty()) || has_pending_for(id.text(), kcp_stream)) {
      ++it;
      continue;
    }
    emit(ChannelWritable{id, channel});
    it = blocked_.erase(it);
  }
}

// --- Completion

void Messages::complete(std::uint64_t message_id, std::optional<Error> error, bool was_rejected) {
  if (const auto send = acked_.take(message_id))
    emit_completion(*send, std::move(error), was_rejected);
}

void Messages::emit_completion(const AckedSend& send, std::optional<Error> error,
                               bool was_rejected) {
  const Id peer = send.peer.value_or(Id{});
  if (!send.is_request()) {
    return emit(AckCompleted{send.call, peer, send.peer_text, std::move(error)});
  }
  GINNEL_ASSERT(error);  // the Requests class reports successful replies
  request_observer_->handle_outcome({send.call, peer, send.peer_text, Fail(*std::move(error))},
                                    was_rejected);
}

// Only the addressee may respond, since IDs are guessable.
AckedSend* Messages::find_send_to(const Id& peer, std::uint64_t message_id) {
  AckedSend* send = acked_.find(message_id);
  return send && send->peer == peer ? send : nullptr;
}

std::optional<AckedSend> Messages::take_request(const Id& from, std::uint64_t id) {
  const AckedSend* request = acked_.find(id);
  if (!request || !request->is_request() || request->peer != from) return std::nullopt;
  return acked_.take(id);
}

// A request completes with its reply, not with the ACK.
void Messages::handle_ack(const Id& from, std::uint64_t message_id) {
  const AckedSend* send = find_send_to(from, message_id);
  if (send && !send->is_request()) complete(message_id, {});
}

void Messages::handle_nack(const Id& from, const wire::MessageNack& message) {
  if (message.code == wire::MessageNack::Code::kKcpStreamDenied)
    return handle_denied(from, message.message_id);
  AckedSend* send = find_send_to(from, message.message_id);
  if (!send) return;
  if (message.code == wire::MessageNack::Code::kHandlerFailed) {
    return complete(
        message.message_id,
        Error{Errc::kReplyFailed, "the message handler on " + send->peer_text + " failed", ""});
  }
  if (message.code == wire::MessageNack::Code::kNoSubscriber) {
    if (send->is_request()) {
      return complete(message.message_id,
                      not_served_error(send->peer_text, send->kcp_stream.channel), true);
    }
    if (std::exchange(send->no_subscriber, true)) return;  // a subscriber may still appear
    return emit(AwaitingListener{send->call, send->peer_text, send->kcp_stream.channel});
  }
  if (message.code == wire::MessageNack::Code::kRejected) {
    return complete(message.message_id, denied_error(send->peer_text, send->kcp_stream.channel),
                    true);
  }
  complete(message.message_id, Error{Errc::kDenied, "the receiver rejected the message", ""});
}

void Messages::fail_unanswered(const Session& session, const Error& reason) {
  const auto is_lost = [&](std::uint64_t message_id, const AckedSend& send) {
    return send.peer && send.peer == session.id &&
           std::ranges::count(session.messages.early, message_id, &EarlyMessage::id) == 0;
  };
  for (const std::uint64_t message_id : acked_.ids_where(is_lost)) complete(message_id, reason);
}

// Asks the receiver to drop the message, so that a message that was reported as failed is not
// delivered later.
void Messages::cancel_delivery(std::uint64_t message_id) {
  const AckedSend& send = *acked_.find(message_id);
  pending_.take(message_id);
  should_resume_ = true;  // the next message may fit
  if (send.peer == self_.id) (void)loopback_.take(send.kcp_stream, message_id);
  Session* session = send.peer ? find(*send.peer) : nullptr;
  if (!session || !session->messages.channels) return;
  session->messages.channels->send_control(wire::ControlType::kCancel,
                                           wire::to_bytes(wire::Cancel{message_id}));
  wake(*session);
}

void Messages::cancel(std::uint64_t call) {
  for (const std::uint64_t message_id : acked_.ids_of(call)) {
    cancel_delivery(message_id);
    acked_.take(message_id);
  }
}

void Messages::handle_master_change() {
  if (acked_.count_to(kMasterAlias) == 0) return;
  const auto master = names_->resolve(kMasterAlias);
  if (!master) return;  // the same hub may be reelected
  const auto is_former = [&](std::uint64_t, const AckedSend& send) {
    return send.peer_text == kMasterAlias && send.peer && *send.peer != *master;
  };
  for (const std::uint64_t message_id : acked_.ids_where(is_former)) {
    cancel_delivery(message_id);
    complete(message_id, Error{Errc::kNotMaster,
                               "the Master changed; the previous one may have received the message",
                               "resend it if duplicates are acceptable"});
  }
}

// --- Timeouts

void Messages::handle_timeout(Instant now) {
  while (const auto message_id = acked_.take_expired(now)) {
    cancel_delivery(*message_id);
    complete(*message_id, timeout_error(*acked_.find(*message_id)));
  }
  expire_pending(now);
  if (backlog_check_at_ && *backlog_check_at_ <= now) check_subscribers(now);
  notify_writable();
}

std::optional<Instant> Messages::next_timeout() const {
  return earlier(backlog_check_at_, earlier(acked_.next_timeout(), pending_.next_timeout()));
}

void Messages::expire_pending(Instant now) {
  while (const auto sequence = pending_.take_expired(now)) {
    PendingMessage message = *pending_.take(*sequence);
    const auto id = names_->resolve(message.peer_text);
    if (id && (*id == self_.id || find(*id))) {
      // It only waits for window space, which is not an error while the peer is alive.
      message.deadline = now + std::max<Nanoseconds>(config_.resolve_timeout, 1s);
      pending_.push(*sequence, std::move(message));
      continue;
    }
    fail_pending(
        *sequence, message,
        id ? Error{Errc::kUnreachable, "no path to " + message.peer_text, ""} : id.error());
  }
}

Error Messages::timeout_error(const AckedSend& send) const {
  const std::string& name = send.peer_text;
  const std::string& channel = send.kcp_stream.channel;
  if (send.no_subscriber) {
    return {Errc::kNoSubscriber, "no program on " + name + " is subscribed to channel " + channel,
            "on that node, run: ginnel sub " + channel};
  }
  const auto id = names_->resolve(name);
  if (!id) return id.error();
  const Session* session = find(*id);
  if (*id != self_.id && (!session || !session->has_key_pair)) {
    return {Errc::kTimeout, name + " did not respond in time",
            "for details, run: ginnel why " + name};
  }
  if (send.is_request()) return {Errc::kTimeout, name + " did not reply in time", ""};
  // The message may be queued behind others that are not being consumed.
  return {Errc::kTimeout, "no program on " + name + " consumed the message in time",
          "on that node, run: ginnel sub " + channel};
}

}  // namespace ginnel::node
