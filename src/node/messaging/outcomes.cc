// How an outgoing parcel ends. It is sent again only if no application can have received it.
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

Error handler_error(std::string text, const OutgoingParcel& parcel) {
  if (!parcel.failure.empty()) text += ": " + printable(parcel.failure);
  return {Errc::kReplyFailed, std::move(text), ""};
}

// The node's own services, such as the key-value store, have their own rules for failing over.
bool is_application_call(const OutgoingParcel* parcel) {
  return parcel->is_call() && !is_reserved_channel(parcel->channel);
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
          "no program on " + peer + " consumes channel " + key.channel,
          Remedy::kSubscribe,
          {key.channel}};
}

std::string MessageSender::destination_name(const Parcel& parcel) const {
  if (!parcel.is_to_any() && parcel.kind != Kind::kPublished) return parcel.peer_text;
  const Peer* peer = directory_.find(parcel.peer);
  if (peer) return peer->record.name;
  return parcel.peer == self_.id ? self_.name : parcel.peer_text;
}

// --- Acknowledgments and replies

// Any deliberate answer shows that the listener works, even an application's error.
void MessageSender::count_answer(Instant now, const Parcel& parcel) {
  if (parcel.is_to_any()) subscriptions_.selector().handle_answer(now, parcel.key(), parcel.peer);
}

// Fails a parcel through the fault of its listener, which counts toward ejecting that listener.
void MessageSender::fail_listener(Instant now, Parcel& parcel, const Error& reason) {
  // A durable message that has failed before is more likely at fault than its listener. If it
  // counted, one bad job could eject the healthy consumers that it visits.
  if (parcel.is_to_any() && parcel.durable.deliveries == 0)
    subscriptions_.report_failure(now, parcel.peer_text, parcel.key(), parcel.peer, reason.code);
  fail(parcel, reason);
}

// Only the addressee may respond, since IDs are guessable.
OutgoingParcel* MessageSender::find_sent(const Id& peer, std::uint64_t id) {
  Parcel* parcel = table_.find(id);
  return parcel && parcel->state == State::kSent && parcel->peer == peer ? parcel : nullptr;
}

void MessageSender::handle_ack(Instant now, const Id& from, std::uint64_t id) {
  Parcel* parcel = find_sent(from, id);
  if (!parcel || parcel->kind == Kind::kRequest) return;
  if (parcel->is_call()) emit(AckCompleted{parcel->call, from, parcel->peer_text, {}});
  count_answer(now, *parcel);
  if (!parcel->durable) return erase(*parcel);
  const Flow flow{from, parcel->key()};
  erase(*parcel);
  handle_credit_change(now, flow);
}

void MessageSender::handle_failed(const Id& from, const wire::MessageFailed& failed) {
  Parcel* parcel = find_sent(from, failed.message_id);
  if (!parcel) return;
  parcel->failure = failed.reason;
  if (parcel->is_call() || parcel->kind == Kind::kReply || parcel->is_reported) return;
  const std::set<std::uint32_t> indexes(failed.indexes.begin(), failed.indexes.end());
  ByteVector messages;
  ConstBytes rest = *parcel->payload;
  std::uint32_t index = 0;
  for (ConstBytes start = rest; wire::pop_message(rest); start = rest, ++index) {
    // Several subscriptions may fail the same message.
    if (indexes.contains(index) && parcel->failed.insert(index).second)
      messages.append_range(start.first(start.size() - rest.size()));
  }
  if (messages.empty()) return;
  Outgoing part = *parcel;
  part.payload = std::make_shared<ByteVector>(std::move(messages));
  report(part,
         handler_error("the message handler on " + destination_name(*parcel) + " failed", *parcel),
         Fate::kUnknown);
}

void MessageSender::handle_nack(Instant now, const Id& from, const wire::MessageNack& nack) {
  using Code = wire::MessageNack::Code;
  Parcel* parcel = find_sent(from, nack.message_id);
  if (!parcel) return;
  // The application has handled the first messages of the batch. Only the rest may be reported or
  // sent again.
  if (nack.handled > 0 && !parcel->is_call()) {
    const ConstBytes rest = wire::skip_messages(*parcel->payload, nack.handled);
    if (rest.empty()) return erase(*parcel);
    parcel->payload = std::make_shared<ByteVector>(to_vector(rest));
    parcel->failed.clear();
  }
  const std::string name = destination_name(*parcel);
  switch (nack.code) {
    case Code::kNoSubscriber:
      return handle_rejection(now, *parcel, no_listener_error(name, parcel->key()));
    case Code::kDenied:
      return handle_rejection(now, *parcel,
                              {Errc::kDenied,
                               "the access rules on " + name + " deny channel/" + parcel->channel,
                               Remedy::kDiagnosePeer,
                               {name}});
    case Code::kOverloaded: return handle_rejection(now, *parcel, overloaded_error(name));
    case Code::kStopping: return handle_stopping(now, *parcel);
    case Code::kStarted: parcel->was_delivered = true; return;
    case Code::kInProgress: return handle_report(now, *parcel);
    case Code::kReturned:
      // A consumer may return a job only after our RECALL. Otherwise a faulty one could return each
      // job at once, and make us send it again without pause.
      if (!parcel->is_recalled) return handle_rejection(now, *parcel, overloaded_error(name));
      parcel->was_delivered = false;
      // The consumer's last grant still allows prefetching, so the job could go straight back into
      // the same queue. Use only its free slots until it grants again.
      if (auto& credit = durable_flows_.at({from, parcel->key()}).credit)
        credit->limit = credit->slots;
      return reroute(*parcel);
    case Code::kTimedOut:
      parcel->was_delivered = true;
      return fail(*parcel, {Errc::kTimeout,
                            "the handler on " + name + " exceeded its longest running time", ""});
    case Code::kRejected:
      parcel->was_delivered = parcel->is_rejected = true;
      count_answer(now, *parcel);
      return fail(*parcel,
                  handler_error("the handler on " + name + " rejected the message", *parcel));
    case Code::kHandlerFailed:
      parcel->was_delivered = true;
      return fail_listener(now, *parcel,
                           handler_error("the message handler on " + name + " failed", *parcel));
    case Code::kAborted:
      return fail_listener(now, *parcel,
                           {Errc::kReplyFailed,
                            "the program on " + name + " stopped; delivery status is unknown", ""});
  }
}

void MessageSender::handle_reply(Instant now, const Id& from, std::uint64_t id, ConstBytes body) {
  using Code = wire::ReplyCode;
  Parcel* parcel = find_sent(from, id);
  if (!parcel || parcel->kind != Kind::kRequest) return;  // late or unsolicited
  const wire::Reply reply = wire::parse_reply(body);
  const std::string name = destination_name(*parcel);
  switch (reply.code) {
    case Code::kOk:
      if (parcel->is_job_search()) return handle_search_result(*parcel, reply.data);
      emit(RequestCompleted{parcel->call, from, parcel->peer_text, to_vector(reply.data),
                            std::string(reply.headers)});
      count_answer(now, *parcel);
      return erase(*parcel);
    case Code::kNotServed:
      return handle_rejection(now, *parcel, no_listener_error(name, parcel->key()));
    case Code::kOverloaded: return handle_rejection(now, *parcel, overloaded_error(name));
    case Code::kDenied: return fail(*parcel, {Errc::kDenied, name + " denied the request", ""});
    case Code::kFailed: {
      const Error error{Errc::kReplyFailed,
                        reply.data.empty() ? "the request handler on " + name + " failed"
                                           : printable(as_string_view(reply.data)),
                        "", reply.application_code};
      if (reply.is_handler_failure()) return fail_listener(now, *parcel, error);
      count_answer(now, *parcel);
      return fail(*parcel, error);
    }
  }
}

// --- Parcels that were not handled

// Handles a parcel that no handler has had. A call may therefore be tried again, and one to
// kAnyAlias goes to the next listener.
void MessageSender::handle_rejection(Instant now, Parcel& parcel, const Error& reason) {
  if (!parcel.is_call()) return fail(parcel, reason, Fate::kNotHandled);
  if (parcel.durable) pause_consumer(now, parcel);
  // A retry must not wait forever for a consumer whose handlers hang, and which thus never fails
  // it.
  std::vector<Id>& failed_by = parcel.history.failed_by;
  if (reason.code == Errc::kRefused && !failed_by.empty() && failed_by.size() < 2 * kJobFailuresMax)
    failed_by.push_back(parcel.peer);
  parcel.rejection = reason;
  parcel.was_delivered = false;
  // An overloaded listener has kept the call for more than half of its time. The next one would
  // probably take as long, which would turn a definite failure into a timeout, whose outcome is
  // unknown.
  const bool is_too_late =
      reason.code == Errc::kRefused && parcel.deadline - now < now - parcel.started_at;
  if (!parcel.is_to_any() || is_too_late) return back_off(now, parcel);
  parcel.rejected_by.insert(parcel.peer);
  reroute(parcel);
}

// Retries a call that found no listener, or fails it with its last rejection.
void MessageSender::back_off(Instant now, Parcel& parcel) {
  const Errc code = parcel.rejection->code;
  // If the rules deny all current listeners, one that they allow may only be restarting.
  const bool is_denied = code == Errc::kDenied && parcel.rejection->remedy != Remedy::kAllowService;
  const bool is_final = is_denied || code == Errc::kRefused;
  if (now >= parcel.retry_until || is_final) return fail(parcel, *parcel.rejection);
  table_.set_state(parcel, State::kDetached);
  parcel.rejected_by.clear();
  // An attempt just before the deadline would turn a definite failure into a timeout.
  const bool has_time = now + parcel.backoff * 3 / 2 < parcel.deadline;
  timers_.set(parcel.id, has_time ? now + parcel.backoff : parcel.deadline);
  parcel.backoff = std::min(2 * parcel.backoff, kCallBackoffMax);
}

// Deferred, since routing may open a session while one is being closed.
void MessageSender::reroute(Parcel& parcel) {
  table_.set_state(parcel, State::kDetached);
  parcel.history.may_be_held |= std::exchange(parcel.is_found, false);
  to_reroute_.insert(parcel.id);
  should_resume_ = true;
}

// The peer is shutting down, and no application there has taken a parcel after `last_id`. The
// earlier ones still get their own responses.
void MessageSender::handle_go_away(Instant now, Session& session, std::uint64_t last_id) {
  if (std::exchange(session.messages.is_peer_stopping, true)) return;
  for (Parcel* parcel : table_.of_peer(*session.id)) {
    if (parcel->kind != Kind::kReply && (parcel->state == State::kQueued || parcel->id > last_id))
      handle_stopping(now, *parcel);
  }
}

// Messages wait for the peer to restart, like those that are sent after it has left.
void MessageSender::handle_stopping(Instant now, Parcel& parcel) {
  parcel.was_delivered = false;
  const Session* session = find(parcel.peer);
  if (session && session->messages.is_peer_stopping && !parcel.is_transient())
    return table_.set_state(parcel, State::kQueued);
  handle_rejection(now, parcel, no_listener_error(destination_name(parcel), parcel.key()));
}

// --- Lost peers

void MessageSender::handle_peer_loss(Session& session, PeerLoss loss, const Error& reason) {
  if (!session.id) return;
  // The peer has moved to another session, which now carries its parcels.
  if (const Session* current = find(*session.id); current && current != &session) return;
  for (auto it = durable_flows_.lower_bound({*session.id, {}});
       it != durable_flows_.end() && it->first.peer == *session.id; ++it)
    it->second.credit.reset();
  if (session.has_streams()) {
    // A parcel counts as sent once its KCP stream has it. If none of its bytes has left this node,
    // the peer cannot have it.
    for (const std::uint64_t id : session.messages.channels->abandon_unacked()) {
      if (Parcel* unsent = find_sent(*session.id, id)) table_.set_state(*unsent, State::kQueued);
    }
  }
  const bool has_left = loss == PeerLoss::kSessionClosed && session.messages.is_peer_stopping;
  bool has_failed = false;
  // An early parcel was addressed to the epoch that we knew before the peer's HELLO, and a
  // restarted peer drops such frames. Whether it is safe to send again depends on who could decrypt
  // it. If the current keys are older than the first early frame, only the new incarnation could.
  // Otherwise the previous one may have handled the parcel, and crashed before its HELLO reached
  // us.
  const auto first_early = session.messages.first_early_frame;
  const bool ignored_early =
      loss == PeerLoss::kRestarted && (!first_early || session.key_pair_created <= *first_early);
  for (Parcel* parcel : table_.of_peer(*session.id)) {
    const bool is_unsent = parcel->kind != Kind::kReply &&
                           (parcel->state == State::kQueued || (ignored_early && parcel->is_early));
    const bool may_wait = parcel->is_to_any() || parcel->unserved == WhenUnserved::kWait ||
                          (has_left && !parcel->is_transient());
    // A durable message may refer to the one before it (wire::Durable::after). If that one has just
    // failed, the receiver would refuse this one, so it goes back to its outbox too.
    const bool may_keep = is_unsent && !(has_failed && parcel->durable);
    if (may_keep && loss == PeerLoss::kRestarted) {
      table_.set_state(*parcel, State::kQueued);
    } else if (may_keep && may_wait) {
      reroute(*parcel);
    } else {
      has_failed = true;
      fail(*parcel, reason);
    }
  }
}

bool MessageSender::has_calls_to(const Id& peer) {
  return std::ranges::any_of(table_.of_peer(peer), is_application_call);
}

// The KCP streams are left as they are, since they may also hold messages. If the peer is alive
// after all, it skips the withdrawn calls.
void MessageSender::handle_peer_gone(const Session& session, const Error& reason) {
  for (Parcel* parcel : table_.of_peer(*session.id)) {
    if (!is_application_call(parcel)) continue;
    if (parcel->state == State::kQueued) {
      const bool awaits_restart = session.messages.is_peer_stopping && !parcel->is_transient();
      if (parcel->is_to_any()) {
        reroute(*parcel);
        continue;
      }
      if (awaits_restart || parcel->unserved == WhenUnserved::kWait) continue;
    }
    withdraw(*parcel);
    fail(*parcel, reason);
  }
}

void MessageSender::handle_master_change() {
  for (const Id& peer : table_.peers()) {
    for (Parcel* parcel : table_.of_peer(peer)) {
      if (parcel->peer_text != kMasterAlias) continue;
      // While there is no Master, the same hub may be reelected.
      if (names_->resolve(kMasterAlias).value_or(peer) == peer) continue;
      if (parcel->state == State::kQueued) {
        reroute(*parcel);
      } else if (parcel->is_call()) {
        withdraw(*parcel);
        fail(*parcel, {Errc::kNotMaster,
                       "the Master changed; the previous one may have received the message",
                       "resend it if duplicates are acceptable"});
      }
    }
  }
}

// --- Cancellation and timeouts

void MessageSender::cancel(std::uint64_t call, const std::optional<Error>& reason) {
  for (Parcel* parcel : table_.of_call(call)) {
    withdraw(*parcel);
    if (reason) {
      fail(*parcel, *reason);
    } else {
      erase(*parcel);
    }
  }
}

// Asks the receiver to drop the parcel if no application has taken it yet, and otherwise to tell
// the handler of a request.
void MessageSender::withdraw(const Parcel& parcel) {
  if (parcel.state != State::kSent) return;
  if (parcel.peer == self_.id) return receiver_.handle_cancel(self_.id, parcel.id);
  const wire::Cancel cancel{parcel.id};
  if (Session* session = find(parcel.peer))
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

void MessageSender::handle_timer(Instant now, Parcel& parcel) {
  if (!parcel.is_call() || parcel.deadline <= now || parcel.state == State::kUnrouted) {
    if (parcel.peer == self_.id) withdraw(parcel);  // other receivers know the deadline
    return time_out(now, parcel);
  }
  if (parcel.state == State::kSent) return timers_.set(parcel.id, parcel.deadline);
  // A call gets here before its deadline in two ways: its backoff has ended (kDetached), or it is
  // to kAnyAlias and could not be sent to the chosen listener (kQueued). In the second case, the
  // next choice prefers a listener that is already connected.
  parcel.needs_ready_peer = parcel.state == State::kQueued;
  if (const Session* session = find(parcel.peer);
      parcel.needs_ready_peer && !(session && session->is_ready()))
    subscriptions_.report_silence(now, parcel.peer, parcel.started_at);
  reroute(parcel);
}

void MessageSender::time_out(Instant now, Parcel& parcel) {
  if (parcel.state == State::kSent || parcel.state == State::kQueued)
    subscriptions_.report_silence(now, parcel.peer, parcel.started_at);
  if (parcel.state == State::kSent) return fail_listener(now, parcel, timeout_error(parcel));
  fail(parcel, timeout_error(parcel));
}

// One large message can take minutes on a slow path, without any parcel ending. Bytes that the
// transport has acknowledged therefore count as progress too.
void MessageSender::update_progress(Instant now, const Parcel& oldest,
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

Error MessageSender::timeout_error(const Parcel& parcel) const {
  if (parcel.rejection) return *parcel.rejection;
  const std::string name = destination_name(parcel);
  if (parcel.state == State::kUnrouted) {
    if (parcel.is_to_any() || parcel.is_to_subscribers())
      return unknown_listeners_error(parcel.channel);
    if (const auto peer = names_->resolve(name); !peer) return peer.error();
    if (!parcel.is_call()) return {Errc::kUnreachable, "no path to " + name, ""};
  }
  const Session* session = find(parcel.peer);
  if (parcel.peer != self_.id && (!session || !session->has_key_pair)) {
    return {Errc::kTimeout, name + " did not respond in time", Remedy::kDiagnoseTimeout, {name}};
  }
  if (session && sessions_.is_signaling_only(*session)) {
    return {Errc::kTimeout,
            name + " has no direct path, and the hub does not relay traffic",
            Remedy::kDiagnoseTimeout,
            {name}};
  }
  if (parcel.kind == Kind::kRequest) return {Errc::kTimeout, name + " did not reply in time", ""};
  return {Errc::kTimeout,
          "no program on " + name + " consumed the message in time",
          Remedy::kSubscribe,
          {parcel.channel}};
}

// --- Reports

void MessageSender::fail(Parcel& parcel, const Error& reason) {
  fail(parcel, reason, parcel.state == State::kSent ? Fate::kUnknown : Fate::kNotHandled);
}

void MessageSender::fail(Parcel& parcel, const Error& reason, Fate fate) {
  if (parcel.is_job_search()) return handle_search_result(parcel, Fail(reason));
  if (parcel.kind == Kind::kAcked) {
    emit(AckCompleted{parcel.call, parcel.peer, parcel.peer_text, reason, parcel.was_delivered,
                      parcel.is_rejected});
  } else if (parcel.kind == Kind::kRequest) {
    emit(RequestCompleted{parcel.call, parcel.peer, parcel.peer_text, Fail(reason)});
  } else if (parcel.kind != Kind::kReply && !parcel.is_reported) {
    report(parcel, reason, fate);
  }
  erase(parcel);
}

void MessageSender::report(const Outgoing& batch, const Error& reason, Fate fate) {
  if (batch.is_for_observers) return;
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

void MessageSender::erase(Parcel& parcel) {
  should_resume_ |= parcel.state == State::kQueued;  // the next parcel may fit
  if (parcel.durable) {
    stop_waiting(parcel);
    should_dispatch_ |= !waiting_jobs_.empty();  // its credit is free again
  }
  timers_.stop(parcel.id);
  table_.erase(parcel);
}

}  // namespace ginnel::node
