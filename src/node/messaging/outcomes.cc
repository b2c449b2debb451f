// How an outgoing record ends. It is sent again only if no application can have received it.
#include <ginnel/remedy.h>

#include "base/peer_spec.h"
#include "base/printable.h"
#include "node/messaging/message_sender.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

constexpr Nanoseconds kCallBackoffMax = 500ms;

Error overloaded_error(const std::string& peer) {
  return {Errc::kRefused, peer + " is overloaded and did not run the handler",
          "send less, or add receivers"};
}

// The node's own services, such as the key-value store, have their own rules for failing over.
bool is_application_call(const OutgoingRecord* record) {
  return record->is_call() && !is_reserved_channel(record->channel);
}

}  // namespace

Error no_listener_error(const std::string& peer, const KcpStreamKey& key) {
  if (key.kind == KcpStreamKind::kRequests) {
    return {Errc::kNotServed,
            "no program on " + peer + " handles requests on channel " + key.channel,
            Remedy::kHandleRequests,
            {key.channel}};
  }
  return {Errc::kNoSubscriber,
          "no program on " + peer + " is subscribed to channel " + key.channel,
          Remedy::kSubscribe,
          {key.channel}};
}

std::string MessageSender::destination_name(const Record& record) const {
  if (!record.is_to_any() && record.kind != Kind::kPublished) return record.peer_text;
  const Peer* peer = directory_.find(record.peer);
  if (peer) return peer->record.name;
  return record.peer == self_.id ? self_.name : record.peer_text;
}

// --- Acknowledgments and replies

// Any deliberate answer shows that the listener works, even an application's error.
void MessageSender::count_answer(Instant now, const Record& record) {
  if (record.is_to_any()) subscriptions_.selector().handle_answer(now, record.key(), record.peer);
}

// Fails a record through the fault of its listener, which counts toward ejecting that listener.
void MessageSender::fail_listener(Instant now, Record& record, const Error& reason) {
  // A durable message that has failed before is more likely at fault than its listener. If it
  // counted, one bad job could eject the healthy consumers that it visits.
  if (record.is_to_any() && record.durable.deliveries == 0)
    subscriptions_.report_failure(now, record.peer_text, record.key(), record.peer, reason.code);
  fail(record, reason);
}

// Only the addressee may respond, since IDs are guessable.
OutgoingRecord* MessageSender::find_sent(const Id& peer, std::uint64_t id) {
  Record* record = table_.find(id);
  return record && record->state == State::kSent && record->peer == peer ? record : nullptr;
}

void MessageSender::handle_ack(Instant now, const Id& from, std::uint64_t id) {
  Record* record = find_sent(from, id);
  if (!record || record->kind == Kind::kRequest) return;
  if (record->is_call()) emit(AckCompleted{record->call, from, record->peer_text, {}});
  count_answer(now, *record);
  if (!record->durable) return erase(*record);
  const Flow flow{from, record->key()};
  erase(*record);
  handle_credit_change(now, flow);
}

void MessageSender::handle_nack(Instant now, const Id& from, const wire::MessageNack& nack) {
  using Code = wire::MessageNack::Code;
  Record* record = find_sent(from, nack.message_id);
  if (!record) return;
  // The application has handled the first messages of the batch. Only the rest may be reported or
  // sent again.
  if (nack.handled > 0 && !record->is_call()) {
    const ConstBytes rest = wire::skip_messages(*record->payload, nack.handled);
    if (rest.empty()) return erase(*record);
    record->payload = std::make_shared<ByteVector>(to_vector(rest));
  }
  const std::string name = destination_name(*record);
  switch (nack.code) {
    case Code::kNoSubscriber:
      return handle_rejection(now, *record, no_listener_error(name, record->key()));
    case Code::kDenied:
      return handle_rejection(now, *record,
                              {Errc::kDenied,
                               "the access rules on " + name + " deny channel/" + record->channel,
                               Remedy::kDiagnosePeer,
                               {name}});
    case Code::kOverloaded: return handle_rejection(now, *record, overloaded_error(name));
    case Code::kStopping: return handle_stopping(now, *record);
    case Code::kStarted: record->was_delivered = true; return;
    case Code::kInProgress: return handle_report(now, *record);
    case Code::kReturned:
      // A consumer may return a job only after our RECALL. Otherwise a faulty one could return each
      // job at once, and make us send it again without pause.
      if (!record->is_recalled) return handle_rejection(now, *record, overloaded_error(name));
      record->was_delivered = false;
      // The consumer's last grant still allows prefetching, so the job could go straight back into
      // the same queue. Use only its free slots until it grants again.
      if (auto& credit = durable_flows_.at({from, record->key()}).credit)
        credit->limit = credit->slots;
      return reroute(*record);
    case Code::kTimedOut:
      record->was_delivered = true;
      return fail(*record, {Errc::kTimeout,
                            "the handler on " + name + " exceeded its longest running time", ""});
    case Code::kRejected:
      record->was_delivered = record->is_rejected = true;
      count_answer(now, *record);
      return fail(*record,
                  {Errc::kReplyFailed, "the handler on " + name + " rejected the message", ""});
    case Code::kHandlerFailed:
      record->was_delivered = true;
      return fail_listener(now, *record,
                           {Errc::kReplyFailed, "the message handler on " + name + " failed", ""});
    case Code::kAborted:
      return fail_listener(now, *record,
                           {Errc::kReplyFailed,
                            "the program on " + name + " stopped; delivery status is unknown", ""});
  }
}

void MessageSender::handle_reply(Instant now, const Id& from, std::uint64_t id, ConstBytes body) {
  using Code = wire::ReplyCode;
  Record* record = find_sent(from, id);
  if (!record || record->kind != Kind::kRequest) return;  // late or unsolicited
  const wire::Reply reply = wire::parse_reply(body);
  const std::string name = destination_name(*record);
  switch (reply.code) {
    case Code::kOk:
      emit(RequestCompleted{record->call, from, record->peer_text, to_vector(reply.data),
                            std::string(reply.headers)});
      count_answer(now, *record);
      return erase(*record);
    case Code::kNotServed:
      return handle_rejection(now, *record, no_listener_error(name, record->key()));
    case Code::kOverloaded: return handle_rejection(now, *record, overloaded_error(name));
    case Code::kDenied: return fail(*record, {Errc::kDenied, name + " denied the request", ""});
    case Code::kFailed: {
      const Error error{Errc::kReplyFailed,
                        reply.data.empty() ? "the request handler on " + name + " failed"
                                           : printable(as_string_view(reply.data)),
                        "", reply.application_code};
      if (reply.is_handler_failure()) return fail_listener(now, *record, error);
      count_answer(now, *record);
      return fail(*record, error);
    }
  }
}

// --- Records that were not handled

// Handles a record that no handler has had. A call may therefore be tried again, and one to
// kAnyAlias goes to the next listener.
void MessageSender::handle_rejection(Instant now, Record& record, const Error& reason) {
  if (!record.is_call()) return fail(record, reason, Fate::kNotHandled);
  if (record.durable && reason.code != Errc::kVersion) pause_consumer(now, record);
  record.rejection = reason;
  record.was_delivered = false;
  // An overloaded listener has kept the call for more than half of its time. The next one would
  // probably take as long, which would turn a definite failure into a timeout, whose outcome is
  // unknown.
  const bool is_too_late =
      reason.code == Errc::kRefused && record.deadline - now < now - record.started_at;
  if (!record.is_to_any() || is_too_late) return back_off(now, record);
  record.rejected_by.insert(record.peer);
  reroute(record);
}

// Retries a call that found no listener, or fails it with its last rejection.
void MessageSender::back_off(Instant now, Record& record) {
  const Errc code = record.rejection->code;
  // If the rules deny all current listeners, one that they allow may only be restarting.
  const bool is_denied = code == Errc::kDenied && record.rejection->remedy != Remedy::kAllowService;
  // A listener that can receive headers may be restarting too. An outbox waits for that itself.
  const bool is_too_old = code == Errc::kVersion && (!record.is_to_any() || record.durable);
  const bool is_final = is_denied || code == Errc::kRefused || is_too_old;
  if (now >= record.retry_until || is_final) return fail(record, *record.rejection);
  table_.set_state(record, State::kDetached);
  record.rejected_by.clear();
  // An attempt just before the deadline would turn a definite failure into a timeout.
  const bool has_time = now + record.backoff * 3 / 2 < record.deadline;
  timers_.set(record.id, has_time ? now + record.backoff : record.deadline);
  record.backoff = std::min(2 * record.backoff, kCallBackoffMax);
}

// Deferred, since routing may open a session while one is being closed.
void MessageSender::reroute(Record& record) {
  table_.set_state(record, State::kDetached);
  to_reroute_.insert(record.id);
  should_resume_ = true;
}

// The peer is shutting down, and no application there has taken a record after `last_id`. The
// earlier ones still get their own responses.
void MessageSender::handle_go_away(Instant now, Session& session, std::uint64_t last_id) {
  if (std::exchange(session.messages.is_peer_stopping, true)) return;
  for (Record* record : table_.of_peer(*session.id)) {
    if (record->kind != Kind::kReply && (record->state == State::kQueued || record->id > last_id))
      handle_stopping(now, *record);
  }
}

// Messages wait for the peer to restart, like those that are sent after it has left.
void MessageSender::handle_stopping(Instant now, Record& record) {
  record.was_delivered = false;
  const Session* session = find(record.peer);
  if (session && session->messages.is_peer_stopping && !record.is_transient())
    return table_.set_state(record, State::kQueued);
  handle_rejection(now, record, no_listener_error(destination_name(record), record.key()));
}

// --- Lost peers

void MessageSender::handle_peer_loss(Session& session, PeerLoss loss, const Error& reason) {
  if (!session.id) return;
  // The peer has moved to another session, which now carries its records.
  if (const Session* current = find(*session.id); current && current != &session) return;
  for (auto it = durable_flows_.lower_bound({*session.id, {}});
       it != durable_flows_.end() && it->first.peer == *session.id; ++it)
    it->second.credit.reset();
  if (session.has_streams()) {
    // A record counts as sent once its KCP stream has it. If none of its bytes has left this node,
    // the peer cannot have it.
    for (const std::uint64_t id : session.messages.channels->abandon_unacked()) {
      if (Record* unsent = find_sent(*session.id, id)) table_.set_state(*unsent, State::kQueued);
    }
  }
  const bool has_left = loss == PeerLoss::kSessionClosed && session.messages.is_peer_stopping;
  bool has_failed = false;
  // An early record was addressed to the epoch that we knew before the peer's HELLO, and a
  // restarted peer drops such frames. Whether it is safe to send again depends on who could decrypt
  // it. If the current keys are older than the first early frame, only the new incarnation could.
  // Otherwise the previous one may have handled the record, and crashed before its HELLO reached
  // us.
  const auto first_early = session.messages.first_early_frame;
  const bool ignored_early =
      loss == PeerLoss::kRestarted && (!first_early || session.key_pair_created <= *first_early);
  for (Record* record : table_.of_peer(*session.id)) {
    const bool is_unsent = record->kind != Kind::kReply &&
                           (record->state == State::kQueued || (ignored_early && record->is_early));
    const bool may_wait = record->is_to_any() || record->unserved == WhenUnserved::kWait ||
                          (has_left && !record->is_transient());
    // A durable message may refer to the one before it (wire::Durable::after). If that one has just
    // failed, the receiver would refuse this one, so it goes back to its outbox too.
    const bool may_keep = is_unsent && !(has_failed && record->durable);
    if (may_keep && loss == PeerLoss::kRestarted) {
      table_.set_state(*record, State::kQueued);
    } else if (may_keep && may_wait) {
      reroute(*record);
    } else {
      has_failed = true;
      fail(*record, reason);
    }
  }
}

bool MessageSender::has_calls_to(const Id& peer) {
  return std::ranges::any_of(table_.of_peer(peer), is_application_call);
}

// The KCP streams are left as they are, since they may also hold messages. If the peer is alive
// after all, it skips the withdrawn calls.
void MessageSender::handle_peer_gone(const Session& session, const Error& reason) {
  for (Record* record : table_.of_peer(*session.id)) {
    if (!is_application_call(record)) continue;
    if (record->state == State::kQueued) {
      const bool awaits_restart = session.messages.is_peer_stopping && !record->is_transient();
      if (record->is_to_any()) {
        reroute(*record);
        continue;
      }
      if (awaits_restart || record->unserved == WhenUnserved::kWait) continue;
    }
    withdraw(*record);
    fail(*record, reason);
  }
}

void MessageSender::handle_master_change() {
  for (const Id& peer : table_.peers()) {
    for (Record* record : table_.of_peer(peer)) {
      if (record->peer_text != kMasterAlias) continue;
      // While there is no Master, the same hub may be reelected.
      if (names_->resolve(kMasterAlias).value_or(peer) == peer) continue;
      if (record->state == State::kQueued) {
        reroute(*record);
      } else if (record->is_call()) {
        withdraw(*record);
        fail(*record, {Errc::kNotMaster,
                       "the Master changed; the previous one may have received the message",
                       "resend it if duplicates are acceptable"});
      }
    }
  }
}

// --- Cancellation and timeouts

void MessageSender::cancel(std::uint64_t call, const std::optional<Error>& reason) {
  for (Record* record : table_.of_call(call)) {
    withdraw(*record);
    if (reason) {
      fail(*record, *reason);
    } else {
      erase(*record);
    }
  }
}

// Asks the receiver to drop the record if no application has taken it yet, and otherwise to tell
// the handler of a request.
void MessageSender::withdraw(const Record& record) {
  if (record.state != State::kSent) return;
  if (record.peer == self_.id) return receiver_.handle_cancel(self_.id, record.id);
  const wire::Cancel cancel{record.id};
  if (Session* session = find(record.peer))
    sessions_.send_control(*session, cancel.kControlType, wire::to_bytes(cancel));
}

void MessageSender::handle_timeout(Instant now) {
  if (check_at_ && *check_at_ <= now) {
    check_at_.reset();
    resume(now);
    for (auto it = subscribers_.begin(); it != subscribers_.end();)
      it = check_subscriber(now, it->first, it->second) ? std::next(it) : subscribers_.erase(it);
    for (auto it = durable_flows_.begin(); it != durable_flows_.end();)
      it =
          check_durable_flow(now, it->first, it->second) ? std::next(it) : durable_flows_.erase(it);
    if (!durable_flows_.empty()) recall_at_ = now;  // a consumer may have joined
    const bool has_durable = !durable_flows_.empty() || !waiting_jobs_.empty();
    if (table_.has_unrouted() || !subscribers_.empty() || has_durable) check_later(now);
  }
  if (recall_at_ && *recall_at_ <= now) recall_jobs(now);
  while (const auto id = timers_.take_expired(now)) handle_timer(now, *table_.find(*id));
}

void MessageSender::handle_timer(Instant now, Record& record) {
  if (!record.is_call() || record.deadline <= now || record.state == State::kUnrouted) {
    if (record.peer == self_.id) withdraw(record);  // other receivers know the deadline
    return time_out(now, record);
  }
  if (record.state == State::kSent) return timers_.set(record.id, record.deadline);
  // A call gets here before its deadline in two ways: its backoff has ended (kDetached), or it is
  // to kAnyAlias and could not be sent to the chosen listener (kQueued). In the second case, the
  // next choice prefers a listener that is already connected.
  record.needs_ready_peer = record.state == State::kQueued;
  if (const Session* session = find(record.peer);
      record.needs_ready_peer && !(session && session->is_ready()))
    subscriptions_.report_silence(now, record.peer, record.started_at);
  reroute(record);
}

void MessageSender::time_out(Instant now, Record& record) {
  if (record.state == State::kSent || record.state == State::kQueued)
    subscriptions_.report_silence(now, record.peer, record.started_at);
  if (record.state == State::kSent) return fail_listener(now, record, timeout_error(record));
  fail(record, timeout_error(record));
}

// One large message can take minutes on a slow path, without any record ending. Bytes that the
// transport has acknowledged therefore count as progress too.
void MessageSender::update_progress(Instant now, const Record& oldest,
                                    SubscriberProgress& progress) {
  const Session* session = find(oldest.peer);
  const std::size_t unacknowledged =
      session && session->has_streams() ? session->messages.channels->outstanding_data(oldest.key())
                                        : 0;
  if (oldest.id != progress.oldest || unacknowledged < progress.unacknowledged_bytes)
    progress.last_progress = now;
  progress.oldest = oldest.id;
  progress.unacknowledged_bytes = unacknowledged;
}

Error MessageSender::timeout_error(const Record& record) const {
  if (record.rejection) return *record.rejection;
  const std::string name = destination_name(record);
  if (record.state == State::kUnrouted) {
    if (record.is_to_any() || record.is_to_subscribers())
      return unknown_listeners_error(record.channel);
    if (const auto peer = names_->resolve(name); !peer) return peer.error();
    if (!record.is_call()) return {Errc::kUnreachable, "no path to " + name, ""};
  }
  const Session* session = find(record.peer);
  if (record.peer != self_.id && (!session || !session->has_key_pair)) {
    return {Errc::kTimeout, name + " did not respond in time", Remedy::kDiagnoseTimeout, {name}};
  }
  if (session && sessions_.is_signaling_only(*session)) {
    return {Errc::kTimeout,
            name + " has no direct path, and the hub does not relay traffic",
            Remedy::kDiagnoseTimeout,
            {name}};
  }
  if (record.kind == Kind::kRequest) return {Errc::kTimeout, name + " did not reply in time", ""};
  return {Errc::kTimeout,
          "no program on " + name + " consumed the message in time",
          Remedy::kSubscribe,
          {record.channel}};
}

// --- Reports

void MessageSender::fail(Record& record, const Error& reason) {
  fail(record, reason, record.state == State::kSent ? Fate::kUnknown : Fate::kNotHandled);
}

void MessageSender::fail(Record& record, const Error& reason, Fate fate) {
  if (record.kind == Kind::kAcked) {
    // Compatibility with 0.3: tells the outbox that the message, not its destination, is at fault.
    record.is_rejected |= reason.code == Errc::kVersion && !record.headers.empty();
    emit(AckCompleted{record.call, record.peer, record.peer_text, reason, record.was_delivered,
                      record.is_rejected});
  } else if (record.kind == Kind::kRequest) {
    emit(RequestCompleted{record.call, record.peer, record.peer_text, Fail(reason)});
  } else if (record.kind != Kind::kReply && !record.is_reported) {
    report(record, reason, fate);
  }
  erase(record);
}

void MessageSender::report(const Outgoing& batch, const Error& reason, Fate fate) {
  const Id peer = batch.peer.is_nil() && !batch.is_to_subscribers()
                      ? names_->resolve(batch.peer_text).value_or(Id())
                      : batch.peer;
  const bool may_arrive = fate == Fate::kUnknown;
  const std::size_t count = wire::count_messages(*batch.payload);
  Losses& losses = sessions_.losses_of(peer);
  (may_arrive ? losses.messages_unknown : losses.messages_not_sent) += count;
  emit(Undelivered{peer, batch.peer_text, batch.channel, batch.payload, may_arrive, reason,
                   batch.call, count});
}

void MessageSender::erase(Record& record) {
  should_resume_ |= record.state == State::kQueued;  // the next record may fit
  if (record.durable) {
    stop_waiting(record);
    should_dispatch_ |= !waiting_jobs_.empty();  // its credit is free again
  }
  timers_.stop(record.id);
  table_.erase(record);
}

}  // namespace ginnel::node
