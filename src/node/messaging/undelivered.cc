// Reports messages whose delivery can no longer be confirmed, so that none is lost silently. There
// are two cases:
//
// 1. The peer restarted, left or was revoked, which ends its KCP streams.
// 2. The peer was unresponsive for Config::retain. The KCP streams are reset, since the same
//    incarnation may come back.
//
// Plain messages are reported as Undelivered. Acknowledged sends and requests fail in case 1. In
// case 2 they are resent on a new KCP stream until their deadline, and the receiver deduplicates
// them by ID.
#include "node/messaging/messages.h"

namespace ginnel::node {
namespace {

// Returns true if the KCP streams hold only copies of messages in the `early` queue. Such messages
// must be reported only once. queue_early() ensures that they are not mixed with older ones.
bool streams_hold_only_early(const Session& session) {
  return !session.messages.early.empty() && session.messages.early.front().enqueued;
}

}  // namespace

void Messages::emit_undelivered(Undelivered message) {
  Losses& losses = sessions_.losses_of(message.peer);
  if (message.call != 0) message.count = wire::count_messages(message.data);
  (message.sent ? losses.messages_unknown : losses.messages_not_sent) += message.count;
  emit(std::move(message));
}

void Messages::emit_undelivered(Undelivered report, const OutgoingBatch& batch) {
  if (batch.is_reported) return;
  report.call = batch.call;
  report.data = *batch.bytes;
  emit_undelivered(std::move(report));
}

void Messages::fail_pending(std::uint64_t sequence, const PendingMessage& message,
                            const Error& reason) {
  if (acked_.find(sequence)) return complete(sequence, reason);
  if (message.kcp_stream.kind != KcpStreamKind::kMessages) return;
  Undelivered report{names_->resolve(message.peer_text).value_or(Id()),
                     message.peer_text,
                     message.kcp_stream.channel,
                     message.data,
                     false,
                     reason};
  if (message.batch) return emit_undelivered(std::move(report), *message.batch);
  emit_undelivered(std::move(report));
}

void Messages::cancel_batches(const std::set<std::uint64_t>& calls, const Error& reason) {
  std::vector<std::uint64_t> sequences;
  for (const auto& [sequence, message] : pending_.messages()) {
    if (message.batch && calls.contains(message.batch->call)) sequences.push_back(sequence);
  }
  for (const std::uint64_t sequence : sequences)
    fail_pending(sequence, *pending_.take(sequence), reason);
  should_resume_ = true;  // the next message may fit
}

// Otherwise a backlog would fail one window at a time, each after another Config::retain.
void Messages::fail_pending_batches(const Session& session, const Error& reason) {
  if (!session.id || find(*session.id) != &session) return;
  for (const std::uint64_t sequence : pending_.sequences_of(session.id->text())) {
    if (pending_.messages().at(sequence).batch)
      fail_pending(sequence, *pending_.take(sequence), reason);
  }
}

void Messages::report_undelivered(const Session& session, AbandonedMessage abandoned,
                                  const Error& reason) {
  if (abandoned.kcp_stream.kind != KcpStreamKind::kMessages || abandoned.message.id != 0) return;
  const Id peer = session.id.value_or(Id());
  emit_undelivered({peer, peer.text(), abandoned.kcp_stream.channel,
                    std::move(abandoned.message.data), abandoned.message.sent, reason,
                    abandoned.message.call});
}

void Messages::report_undelivered(const Session& session, const EarlyMessage& message,
                                  const Error& reason) {
  if (message.stream_key.kind == KcpStreamKind::kReplies) return;
  if (message.batch) {
    const Id peer = session.id.value_or(Id());
    return emit_undelivered(
        {peer, peer.text(), message.stream_key.channel, {}, message.enqueued, reason},
        *message.batch);
  }
  if (message.id != 0) return complete(message.id, reason);
  report_undelivered(session, {message.stream_key, {0, message.data, message.enqueued}}, reason);
}

// Blocked senders must still get a writable event, or they would wait forever.
void Messages::fail_in_flight(Session& session, const Error& reason) {
  for (const KcpStreamKey& kcp_stream : session.messages.channels->blocked()) {
    if (session.id) mark_blocked(*session.id, kcp_stream);
  }
  std::vector<AbandonedMessage> messages = session.messages.channels->abandon_unacked();
  if (streams_hold_only_early(session)) messages.clear();
  for (AbandonedMessage& abandoned : messages)
    report_undelivered(session, std::move(abandoned), reason);
}

void Messages::fail_early(Session& session, const Error& reason) {
  session.messages.early_bytes = 0;
  for (const EarlyMessage& message : std::exchange(session.messages.early, {})) {
    report_undelivered(session, message, reason);
  }
  fail_pending_batches(session, reason);
}

void Messages::handle_peer_timeout(Session& session, const Error& reason) {
  std::vector<AbandonedMessage> abandoned;
  if (session.messages.channels) abandoned = session.messages.channels->abandon_unacked();
  if (streams_hold_only_early(session)) abandoned.clear();
  const auto requeue = [&](std::uint64_t id, ByteVector data) {
    AckedSend* send = acked_.find(id);
    if (!send) return;
    send->peer.reset();
    enqueue(id, {send->peer_text, send->kcp_stream, std::move(data), {}});
  };
  for (AbandonedMessage& message : abandoned) {
    const bool should_retry =
        message.kcp_stream.kind != KcpStreamKind::kReplies && message.message.id != 0;
    if (should_retry) requeue(message.message.id, std::move(message.message.data));
    if (!should_retry) report_undelivered(session, std::move(message), reason);
  }
  for (EarlyMessage& message : std::exchange(session.messages.early, {})) {
    if (message.id != 0) requeue(message.id, std::move(message.data));
    if (message.id == 0) report_undelivered(session, message, reason);
  }
  session.messages.early_bytes = 0;
  fail_pending_batches(session, reason);
}

// --- Stalled subscribers

void Messages::check_subscribers(Instant now) {
  for (auto& [key, backlog] : backlogs_) {
    const auto& [peer, kcp_stream] = key;
    const Session* session = find(peer);
    const Channels* channels = session ? session->messages.channels.get() : nullptr;
    backlog.update(now, channels ? channels->outstanding_data(kcp_stream) : 0);
    // A sole subscriber delays no other, so ordinary flow control applies.
    if (backlog.should_cut_off(now) && listeners(kcp_stream) != std::vector<Id>{peer})
      cut_off(peer, kcp_stream, backlog);
  }
  std::erase_if(backlogs_, [](const auto& entry) { return entry.second.empty(); });
  backlog_check_at_.reset();
  if (!backlogs_.empty()) backlog_check_at_ = now + SubscriberBacklog::kCheckInterval;
}

// At least the oldest batch stays queued, because its delivery shows that the peer has recovered.
void Messages::cut_off(const Id& peer, const KcpStreamKey& kcp_stream, SubscriberBacklog& backlog) {
  for (const std::uint64_t sequence : pending_.sequences_of(peer.text())) {
    const PendingMessage& message = pending_.messages().at(sequence);
    const bool is_published = message.batch && message.batch->published;
    if (!is_published || message.kcp_stream != kcp_stream || message.batch == backlog.oldest())
      continue;
    report_cut_off(peer, kcp_stream.channel, *message.batch, false);
    pending_.take(sequence);
  }
  backlog.cut_off(
      [&](const OutgoingBatch& batch) { report_cut_off(peer, kcp_stream.channel, batch, true); });
  should_resume_ = true;  // the next message may fit
}

void Messages::report_cut_off(const Id& peer, const std::string& channel,
                              const OutgoingBatch& batch, bool may_arrive) {
  const Error reason{Errc::kLimit, "a subscriber has stopped receiving on channel " + channel,
                     "it is skipped until it catches up"};
  emit_undelivered({peer, peer.text(), channel, {}, may_arrive, reason}, batch);
}

}  // namespace ginnel::node
