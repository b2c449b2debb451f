#include "node/messaging/message_receiver.h"

#include "proto/wire/datagram.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

std::size_t held_cost(const IncomingParcel& parcel) {
  return parcel.buffer->size() + parcel.headers.size() + wire::kParcelOverheadBytes;
}

// Returns how long a parcel waits for a subscriber. A call is rejected shortly before its deadline:
// the rejection tells its sender that it was not handled, whereas a timeout would leave that
// unknown.
Nanoseconds hold_time(Instant now, const IncomingParcel& parcel, Nanoseconds retain) {
  constexpr Nanoseconds kRejectionLeadMax = 500ms;
  constexpr Nanoseconds kDurableHoldTimePerByte = 60us;  // about 128 kbit/s
  if (parcel.is_transient) return 0ns;
  if (!parcel.is_call()) return retain;
  const Nanoseconds remaining = std::max(*parcel.deadline - now, 0ns);
  const Nanoseconds time = remaining - std::min(remaining / 4, kRejectionLeadMax);
  if (!parcel.durable) return time;
  // Its outbox sends it again after the rejection, so a large one is worth a longer wait.
  return std::min(time, retain + std::ssize(parcel.data) * kDurableHoldTimePerByte);
}

}  // namespace

void MessageReceiver::subscribe(std::string_view pattern, KcpStreamKind kind) {
  if (kind == KcpStreamKind::kMessages) add_observer(pattern);
  subscriptions_.add(consumer_key({kind, std::string(pattern)}));
  schedule_review();
}

void MessageReceiver::unsubscribe(std::string_view pattern, KcpStreamKind kind) {
  subscriptions_.remove(consumer_key({kind, std::string(pattern)}));
  schedule_review();
  if (kind == KcpStreamKind::kMessages) remove_observer(pattern);
}

void MessageReceiver::add_observer(std::string_view pattern) {
  subscriptions_.add({KcpStreamKind::kMessages, std::string(pattern)});
  schedule_review();
}

void MessageReceiver::remove_observer(std::string_view pattern) {
  subscriptions_.remove({KcpStreamKind::kMessages, std::string(pattern)});
  schedule_review();
}

bool MessageReceiver::has_taker(const IncomingParcel& parcel) const {
  if (parcel.is_observed) return subscriptions_.has_consumer(parcel.flow.key);
  return subscriptions_.contains(parcel.flow.key);
}

// --- Arrival

void MessageReceiver::handle_arrived(Instant now, const Flow& flow) {
  if (reject_if_blocked(now, flow)) return;
  if (!subscriptions_.contains(flow.key)) {
    // Nobody would read these parcels from the KCP stream. Held ones expire, so that their sender
    // learns that there is no subscriber.
    while (auto parcel = read(now, flow)) hold(now, *std::move(parcel));
  } else if (flow.key.kind == KcpStreamKind::kRequests) {
    emit(RequestReady{flow.peer, flow.key.channel});
  } else {
    emit(MessageReady{flow.peer, flow.key.channel});
  }
}

void MessageReceiver::put_back(Instant now, IncomingParcel parcel) {
  if (is_stopping_) return reject(parcel, Code::kStopping);
  const Flow flow = parcel.flow;
  hold(now, std::move(parcel));
  handle_arrived(now, flow);
}

void MessageReceiver::set_aside(Instant now, IncomingParcel parcel) {
  if (is_stopping_) return reject(parcel, Code::kStopping);
  parcel.is_observed = true;
  hold(now, std::move(parcel));
}

void MessageReceiver::handle_datagram(const Session& session, ConstBytes body) {
  const auto datagram = out_.parsed(wire::parse<wire::Datagram>(body));
  if (!datagram) return;
  const KcpStreamKey key{KcpStreamKind::kMessages, std::string(datagram->channel)};
  if (acl_->check_stream(*session.id, self_.id, key))
    return out_.count_drop(DropReason::kAclDenied);
  emit(DatagramReceived{*session.id, key.channel, to_vector(datagram->data)});
}

// Empties the flow and returns true if no application may receive from it.
bool MessageReceiver::reject_if_blocked(Instant now, const Flow& flow) {
  if (!is_stopping_ && is_allowed(flow)) return false;
  while (const auto parcel = next(now, flow, &HeldFlow::all))
    reject(*parcel, is_stopping_ ? Code::kStopping : Code::kDenied);
  return true;
}

// --- Taking

std::optional<IncomingParcel> MessageReceiver::take(Instant now, const Id& from,
                                                    std::string_view channel, KcpStreamKind kind) {
  const Flow flow{from, {kind, std::string(channel)}};
  if (reject_if_blocked(now, flow)) return std::nullopt;
  const auto queue = subscriptions_.has_consumer(flow.key) ? &HeldFlow::all : &HeldFlow::unobserved;
  while (auto parcel = next(now, flow, queue)) {
    if (parcel->is_call() && *parcel->deadline <= now) continue;  // its sender has timed out
    return parcel;
  }
  return std::nullopt;
}

std::optional<IncomingParcel> MessageReceiver::next(Instant now, const Flow& flow,
                                                    Queue HeldFlow::* queue) {
  const auto ids = held_ids_.find(flow);
  if (ids == held_ids_.end() || (ids->second.*queue).empty()) return read(now, flow);
  return release({flow.peer, (ids->second.*queue).begin()->second});
}

// Returns the next valid parcel of the flow's KCP stream.
std::optional<IncomingParcel> MessageReceiver::read(Instant now, const Flow& flow) {
  Session* session = find(flow.peer);
  if (!session || !session->has_streams()) return std::nullopt;
  Channels& channels = *session->messages.channels;
  // Each parcel causes an acknowledgment, and those are never dropped. A peer that kept sending
  // without reading its control stream could thus fill our memory, so its parcels wait.
  if (channels.control_outstanding() >= kControlWindowBytes) {
    review_later(now);
    return std::nullopt;
  }
  while (auto message = channels.take(flow.key)) {
    wake(*session);
    const Payload buffer = pool_.share(std::move(message->data));
    const auto parcel = out_.parsed(wire::parse_parcel(*buffer));
    if (!parcel || message->id == 0) continue;
    const wire::ParcelHeader& header = parcel->header;
    IncomingParcel out{.flow = flow,
                       .id = message->id,
                       .is_transient = header.is_transient,
                       .durable = header.durable,
                       .buffer = buffer,
                       .data = parcel->payload,
                       .arrival = ++arrivals_,
                       .headers = std::string(parcel->headers)};
    if (header.deadline_ms) out.deadline = channels.to_local(*header.deadline_ms);
    if (out.is_call() || !out.is_request()) return out;
  }
  return std::nullopt;
}

// --- Held parcels

void MessageReceiver::hold(Instant now, IncomingParcel parcel) {
  const HeldKey key{parcel.flow.peer, parcel.id};
  if (held_.contains(key)) return;
  // The send windows already bound this node's own parcels.
  const bool fits = key.first == self_.id ||
                    held_bytes_.usage(key.first) + held_cost(parcel) <= kPeerGuaranteedBytes ||
                    held_bytes_.has_capacity(key.first, held_cost(parcel));
  if (!fits || (parcel.is_transient && !has_taker(parcel)))
    return reject(parcel, Code::kNoSubscriber);
  held_bytes_.add(key.first, held_cost(parcel));
  HeldFlow& ids = held_ids_[parcel.flow];
  ids.all.emplace(parcel.arrival, parcel.id);
  if (!parcel.is_observed) ids.unobserved.emplace(parcel.arrival, parcel.id);
  const Instant expires_at = now + hold_time(now, parcel, config_.retain);
  expiries_.set(key, expires_at);
  held_.emplace(key, Held{std::move(parcel), expires_at});
  review_later(now);
}

std::optional<IncomingParcel> MessageReceiver::release(const HeldKey& key) {
  auto entry = held_.extract(key);
  if (entry.empty()) return std::nullopt;
  expiries_.stop(key);
  IncomingParcel& parcel = entry.mapped().parcel;
  held_bytes_.remove(key.first, held_cost(parcel));
  const auto ids = held_ids_.find(parcel.flow);
  ids->second.all.erase(parcel.arrival);
  ids->second.unobserved.erase(parcel.arrival);
  if (ids->second.all.empty()) held_ids_.erase(ids);
  return std::move(parcel);
}

void MessageReceiver::pump(Instant now) {
  if (alarm_ && *alarm_ <= now) {
    alarm_.reset();
    emit(ReceiverAlarm{});
  }
  if (std::exchange(needs_review_, false) || (review_at_ && *review_at_ <= now)) review(now);
  while (const auto key = expiries_.take_expired(now)) expire_if_unsubscribed(*key);
}

void MessageReceiver::expire_if_unsubscribed(const HeldKey& key) {
  if (!has_taker(held_.at(key).parcel)) reject(*release(key), Code::kNoSubscriber);
}

void MessageReceiver::review(Instant now) {
  review_at_.reset();
  std::set<Flow> flows;
  for (const auto& [flow, ids] : held_ids_) flows.insert(flow);
  for (const auto& [handle, session] : sessions_.all()) {
    if (!session->id || !session->has_streams()) continue;
    for (const KcpStreamKey& key : session->messages.channels->readable_streams()) {
      if (!key.is_stream() && key.kind != KcpStreamKind::kReplies)
        flows.insert({*session->id, key});
    }
  }
  // Starts at a different flow each time, since they may compete for an application's window.
  auto flow = flows.upper_bound(first_reviewed_);
  for (std::size_t i = 0; i < flows.size(); ++i, ++flow) {
    if (flow == flows.end()) flow = flows.begin();
    if (i == 0) first_reviewed_ = *flow;
    handle_arrived(now, *flow);
  }
  for (auto it = held_.begin(); it != held_.end();) {
    const auto& [key, held] = *it++;
    if (held.expires_at <= now) expire_if_unsubscribed(key);
  }
  if (!held_.empty()) review_later(now);
}

void MessageReceiver::handle_cancel(const Id& from, std::uint64_t id) {
  if (!release({from, id})) emit(RequestCanceled{from, id});
}

void MessageReceiver::handle_peer_gone(const Id& peer) {
  emit(RequestCanceled{peer, std::nullopt, arrivals_});
  for (auto it = held_.lower_bound({peer, 0}); it != held_.end() && it->first.first == peer;) {
    const auto& [key, held] = *it++;
    if (held.parcel.is_call()) (void)release(key);
  }
}

void MessageReceiver::handle_evicted(const Id& peer) {
  emit(AccessReduced{peer});
  for (auto it = held_.lower_bound({peer, 0}); it != held_.end() && it->first.first == peer;)
    reject(*release((it++)->first), Code::kDenied);
}

// --- Acknowledgments

void MessageReceiver::send_ack(const Id& to, const auto& ack) {
  ByteVector body = wire::to_bytes(ack);
  if (to == self_.id) {
    local_acks_.push_back({ack.kControlType, std::move(body)});
  } else if (Session* session = find(to); session && session->has_streams()) {
    sessions_.send_control(*session, ack.kControlType, body);
  } else if (Channels* channels = suspended_.find(to)) {
    channels->send_control(ack.kControlType, body);
  }
}

void MessageReceiver::acknowledge(const IncomingParcel& parcel) {
  send_ack(parcel.flow.peer, wire::MessageAck{parcel.id});
}

void MessageReceiver::reject(const IncomingParcel& parcel, Code code) {
  send_ack(parcel.flow.peer, wire::MessageNack{parcel.id, code, parcel.handled});
}

void MessageReceiver::report_failure(const IncomingParcel& parcel, std::string reason,
                                     std::vector<std::uint32_t> indexes) {
  indexes.resize(parcel.is_call() ? 0 : std::min(indexes.size(), wire::MessageFailed::kIndexesMax));
  for (std::uint32_t& index : indexes) index += parcel.handled;
  send_ack(parcel.flow.peer, wire::MessageFailed{parcel.id, std::move(reason), std::move(indexes)});
}

void MessageReceiver::announce(const IncomingParcel& parcel) {
  send_ack(parcel.flow.peer, wire::MessageNack{parcel.id, Code::kStarted});
}

// --- Credit

// Reports are repeated, so they need not pile up for a peer that does not acknowledge them.
bool MessageReceiver::may_report(const Id& peer) const {
  if (peer == self_.id) return true;
  const Session* session = find(peer);
  return session && session->has_streams() &&
         session->messages.channels->control_outstanding() < kControlWindowBytes;
}

void MessageReceiver::report_in_progress(const IncomingParcel& parcel) {
  if (may_report(parcel.flow.peer))
    send_ack(parcel.flow.peer, wire::MessageNack{parcel.id, Code::kInProgress});
}

void MessageReceiver::grant(const Flow& flow, JobCredit credit) {
  if (may_report(flow.peer))
    send_ack(flow.peer, wire::Credit{credit.slots, credit.limit, flow.key.channel});
}

void MessageReceiver::handle_recall(const Id& from, const wire::Recall& recall) {
  if (const auto parcel = release({from, recall.message_id}))
    return reject(*parcel, Code::kReturned);
  emit(JobRecalled{from, recall.channel, recall.message_id});
}

Nanoseconds MessageReceiver::rtt(const Id& peer) const {
  const Session* session = find(peer);
  return session && session->link() ? session->link()->path().smoothed_rtt() : 0ns;
}

// --- Shutdown

std::size_t MessageReceiver::stop(Instant now) {
  if (is_stopping_) return 0;
  review(now);
  std::size_t count = 0;
  for (const auto& [key, held] : held_) {
    if (!held.parcel.is_call() && !held.parcel.is_observed)
      count += wire::count_messages(held.parcel.data);
  }
  is_stopping_ = true;
  for (const auto& [handle, session] : sessions_.all()) handle_session_ready(*session);
  review(now);
  return count;
}

// A peer that connects while this node is shutting down needs GOAWAY too.
void MessageReceiver::handle_session_ready(const Session& session) {
  if (is_stopping_ && session.id && session.has_streams())
    send_ack(*session.id, wire::GoAway{session.messages.channels->last_taken()});
}

}  // namespace ginnel::node
