// 1. route() finds the parcel's destination, or makes it wait for one.
// 2. enqueue() adds it to its flow.
// 3. transmit() passes it to the flow's KCP stream.
#include "node/messaging/message_sender.h"

#include <ginnel/remedy.h>

#include "proto/kcp/clock.h"
#include "proto/wire/datagram.h"

namespace ginnel::node {
namespace {

// A call to kAnyAlias waits this long for a listener, since a restarted one must first be
// discovered.
constexpr Nanoseconds kDiscoveryGrace = 3s;
// A call to kAnyAlias chooses its listener again if it is still unsent after this time.
constexpr Nanoseconds kListenerConnectTimeout = 500ms;
// Keeps a deadline within the range of KCP's timestamps.
constexpr Nanoseconds kWireTimeoutMax = std::chrono::days(20);

Payload copy_payload(ConstBytes data) { return std::make_shared<ByteVector>(to_vector(data)); }

// If the path is the bottleneck, the queue grows until each request leaves just before its
// deadline, and none is answered in time. A request that has spent half of its time in the queue
// therefore fails, so that the newer ones behind it can succeed. A KCP stream that is nearly empty
// shows that the path is not the cause.
bool should_shed(Instant now, const OutgoingParcel& parcel, const Session* session,
                 const ParcelTable::FlowParcels& flow) {
  return parcel.kind == Outgoing::Kind::kRequest && flow.queued.size() > 1 &&
         parcel.deadline - now < now - parcel.started_at && session && session->has_streams() &&
         session->messages.channels->outstanding_data(parcel.key()) >= kStreamGuaranteedBytes;
}

}  // namespace

void MessageSender::submit(Instant now, Outgoing outgoing) {
  std::shared_ptr<void> settlement;
  if (!outgoing.is_call() && outgoing.call != 0) {
    // A batch can become several parcels, one per subscriber. They share this pointer, whose
    // deleter causes BatchSettled when the last one has ended. A reply's parcel ends as soon as its
    // KCP stream has the payload, so there the payload's pointer keeps the settlement alive.
    settlement = {nullptr, [settled = settled_, call = outgoing.call,
                            owned = outgoing.payload](void*) { settled->push_back(call); }};
    if (outgoing.kind == Kind::kReply) outgoing.payload = {settlement, outgoing.payload.get()};
  }
  route_detached(now);  // older parcels go first
  start(now, std::move(outgoing), std::move(settlement));
}

Result<void, Error> MessageSender::send(Instant now, std::string_view peer,
                                        std::string_view channel, ConstBytes data) {
  const auto batch = std::make_shared<ByteVector>();
  Outgoing outgoing{Kind::kBatch, 0, std::string(peer), std::string(channel), batch};
  const auto id = names_->resolve(peer);
  if (!id && names_->is_unresolvable(peer)) return Fail(id.error());
  const auto* flow = table_.find_flow(id.value_or(Id()), outgoing.key());
  if (flow && !flow->queued.empty())
    return Fail(Error{Errc::kWouldBlock, "the channel's send window is full", ""});
  wire::append_message(*batch, data);
  submit(now, std::move(outgoing));
  return {};
}

void MessageSender::send_acked(Instant now, std::uint64_t call, std::string_view peer,
                               std::string_view channel, ConstBytes data, Nanoseconds timeout) {
  submit(now, {Kind::kAcked, call, std::string(peer), std::string(channel), copy_payload(data),
               now + timeout});
}

void MessageSender::request(Instant now, std::uint64_t call, std::string_view peer,
                            std::string_view channel, ConstBytes data, Nanoseconds timeout,
                            WhenUnserved unserved) {
  submit(now, {Kind::kRequest, call, std::string(peer), std::string(channel), copy_payload(data),
               now + timeout, unserved});
}

void MessageSender::reply(Instant now, const IncomingParcel& request, const wire::Reply& reply) {
  submit(now, Outgoing::reply(request, std::make_shared<ByteVector>(wire::encode_reply(reply))));
}

Result<void, Error> MessageSender::send_datagram(Instant now, std::string_view peer,
                                                 std::string_view channel, ConstBytes data) {
  if (!wire::is_valid_channel(channel)) return Fail(bad_channel_error());
  if (data.size() > kDatagramBytesMax) {
    return Fail(
        Error{Errc::kTooLarge, "datagram exceeds 1024 bytes", "send it as a message instead"});
  }
  const auto id = names_->resolve(peer);
  if (!id) return Fail(id.error());
  const KcpStreamKey key{KcpStreamKind::kMessages, std::string(channel)};
  if (auto denial = acl_->check_stream(self_.id, *id, key)) return Fail(*std::move(denial));
  Session* session = opener_->ensure_session(now, *id);
  if (session && sessions_.push_frame(*session, wire::Datagram{channel, data})) return {};
  return Fail(Error{Errc::kUnreachable, "send queue is full or there is no path to the peer", ""});
}

std::size_t MessageSender::outstanding() const {
  std::size_t out = 0;
  for (const auto& [id, parcel] : table_.all()) {
    if (parcel.state != State::kSent) out += parcel.payload->size();
  }
  for (const auto& [handle, session] : sessions_.all()) {
    if (session->has_streams()) out += session->messages.channels->outstanding();
  }
  return out;
}

bool MessageSender::has_parcels_for(const Id& peer) const {
  const auto* parcels = table_.find_peer(peer);
  return parcels && !std::ranges::all_of(parcels->flows, [](const auto& flow) {
           return flow.first.is_background();
         });
}

// --- Routing

void MessageSender::start(Instant now, Outgoing outgoing, std::shared_ptr<void> settlement) {
  Parcel& parcel = table_.add({std::move(outgoing), ids_.allocate()});
  parcel.settlement = std::move(settlement);
  parcel.started_at = now;
  if (parcel.is_call() && parcel.deadline <= now)
    return fail(parcel, {Errc::kTimeout, "the timeout is zero, so nothing was sent", ""});
  if (parcel.is_to_any()) parcel.retry_until = now + kDiscoveryGrace;
  if (parcel.unserved == WhenUnserved::kWait) parcel.retry_until = parcel.deadline;
  if (parcel.kind == Kind::kReply) return queue_reply(now, parcel);
  if (!parcel.peer.is_nil()) return enqueue(now, parcel, parcel.peer);
  route(now, parcel);
}

void MessageSender::route_detached(Instant now) {
  for (const std::uint64_t id : std::exchange(to_reroute_, {})) {
    Parcel* parcel = table_.find(id);
    if (parcel && parcel->state == State::kDetached) route(now, *parcel);
  }
}

void MessageSender::route(Instant now, Parcel& parcel) {
  if (parcel.is_found) {
    if (parcel.peer != self_.id) opener_->ensure_session(now, parcel.peer);
    return enqueue(now, parcel, parcel.peer);
  }
  if (parcel.durable && !parcel.history.may_be_held && has_older_waiting_job(parcel))
    return wait_for_credit(now, parcel);
  // If an earlier parcel with the same target and channel still waits for its destination, this one
  // must not overtake it.
  const bool is_next =
      !table_.has_unrouted() || !table_.first_unrouted(parcel.peer_text, parcel.key());
  if (is_next && try_route(now, parcel)) return;
  table_.set_state(parcel, State::kUnrouted);
  const Nanoseconds timeout = parcel.is_to_subscribers() ? config_.retain : config_.resolve_timeout;
  Instant end = parcel.is_call() ? parcel.deadline : now + timeout;
  if (parcel.durable) end = std::min(end, now + timeout);  // it may have no deadline
  timers_.set(parcel.id, end);
  check_later(now);
}

// Returns false, leaving the parcel unchanged, if it must wait.
bool MessageSender::try_route(Instant now, Parcel& parcel) {
  if (parcel.is_to_subscribers()) return try_publish(now, parcel);
  // Decided only now, since the call may have started before the policy arrived.
  parcel.is_to_service = parcel.is_call() && !names_->service_tag(parcel.peer_text).empty();
  if (parcel.is_to_service) {
    parcel.retry_until = std::max(parcel.retry_until, parcel.started_at + kDiscoveryGrace);
    // An outbox takes the name for one node's, but no member gets the message before this one.
    parcel.durable.after = 0;
  }
  if (parcel.is_to_any()) return try_route_to_any(now, parcel);
  const auto peer = names_->resolve(parcel.peer_text);
  // An unknown peer may register in time, but an ambiguous name stays ambiguous.
  if (!peer && !names_->is_unresolvable(parcel.peer_text)) return false;
  if (const auto error = peer ? acl_->check_stream(self_.id, *peer, parcel.key()) : peer.error()) {
    fail(parcel, *error);
    return true;
  }
  if (*peer != self_.id && !opener_->ensure_session(now, *peer)) return false;
  enqueue(now, parcel, *peer);
  return true;
}

// Chooses a listener for a call to kAnyAlias. Returns false only while no listener is known and the
// hubs have yet to confirm that there is none.
//
// The outcome of each call is visible, so the node with the fewest unanswered ones is preferred.
// Streams::best_listener() cannot do that.
bool MessageSender::try_route_to_any(Instant now, Parcel& parcel) {
  const KcpStreamKey key = parcel.key();
  const auto coverage = subscriptions_.coverage(now, key);
  // A search of only the consumers that are known so far could miss the one that has the job.
  if (parcel.history.may_be_held && coverage == ChannelDirectory::Coverage::kUnknown) return false;
  auto candidates = subscriptions_.candidates(now, parcel.peer_text, key);
  if (candidates.empty() && coverage != ChannelDirectory::Coverage::kCurrent) return false;
  std::erase_if(candidates, [&](const auto& node) {
    if (node.has_clock_conflict && !parcel.rejection)
      parcel.rejection = clock_conflict_error(node.id);
    return node.has_clock_conflict || parcel.rejected_by.contains(node.id);
  });
  if (candidates.empty()) {
    // While the call waits, the listeners and the rules may change, so judge them each time.
    if (auto denial = subscriptions_.denial(parcel.peer_text, key)) {
      parcel.rejection = std::move(denial);
    } else if (!parcel.rejection || parcel.rejection->remedy == Remedy::kAllowService) {
      parcel.rejection = no_listener_error(
          "any reachable node" + subscriptions_.with_tag_of(parcel.peer_text), key);
      if (parcel.peer_text != kAnyAlias)
        parcel.rejection->set_hint("check the tag, and that a node with it listens on the channel");
    }
    back_off(now, parcel);
    return true;
  }
  if (parcel.history.may_be_held) {
    table_.set_state(parcel, State::kDetached);
    timers_.set(parcel.id, parcel.deadline);
    unsearched_jobs_[{parcel.peer_text, parcel.channel}].push_back(parcel.id);
    return true;
  }
  if (parcel.durable && !apply_credit(now, parcel, candidates)) return true;
  const Id best = subscriptions_.choose(now, key, candidates, [&](Selector<Id>::Candidate& node) {
    const Session* session = find(node.member);
    node.penalty =
        parcel.needs_ready_peer && node.member != self_.id && !(session && session->is_ready());
    if (const auto* flow = table_.find_flow(node.member, key))
      node.load = flow->queued.size() + flow->sent.size();
  });
  if (best != self_.id) opener_->ensure_session(now, best);
  enqueue(now, parcel, best);
  return true;
}

// A reply that is dropped here makes its request fail or time out.
void MessageSender::queue_reply(Instant now, Parcel& parcel) {
  const Id peer = parcel.peer;
  if (peer == self_.id) handle_reply(now, peer, parcel.reply_to, *parcel.payload);
  const Session* session = find(peer);
  const auto* queued = table_.find_peer(peer);
  if (!session || !session->has_streams()) return erase(parcel);
  if (queued && queued->replies >= kQueuedRepliesMax) {
    out_.count_drop(DropReason::kControlBacklog);
    return erase(parcel);
  }
  if (!parcel.key().is_background()) opener_->ensure_session(now, peer);
  enqueue(now, parcel, peer);
}

// --- Transmission

void MessageSender::enqueue(Instant now, Parcel& parcel, const Id& peer) {
  parcel.peer = peer;
  if (parcel.is_call()) {
    timers_.set(parcel.id, parcel.deadline);
  } else {
    timers_.stop(parcel.id);
  }
  if (parcel.durable) track_durable(now, parcel);
  const auto* flow = table_.find_flow(peer, parcel.key());
  if ((!flow || flow->queued.empty()) && transmit(now, parcel)) return;
  table_.set_state(parcel, State::kQueued);
  // The chosen listener may be unreachable or blocked. Nothing has been sent, so handle_timer() can
  // still move the call to another one.
  if (!parcel.is_to_any() || parcel.is_found) return;
  const Nanoseconds wait = std::max((parcel.deadline - now) / 4, parcel.backoff);
  timers_.set(parcel.id, std::min(parcel.deadline, now + std::min(wait, kListenerConnectTimeout)));
}

Result<void, Channels::SendError> MessageSender::transmit(Instant now, Parcel& parcel) {
  if (parcel.peer == self_.id) {
    send_to_self(now, parcel);
    return {};
  }
  Session* session = find(parcel.peer);
  Channels* channels = session ? channels_for(*session, parcel) : nullptr;
  if (!channels) return Fail(Channels::SendError::kWouldBlock);
  if (parcel.kind == Kind::kReply) {
    const auto sent = channels->send(parcel.key(), parcel.reply_to, {}, parcel.payload);
    if (sent) erase(parcel);
    return sent;
  }
  // A request that is sent before the peer's epoch is confirmed can fail, and a search would take
  // that for the answer that the consumer lacks the job.
  if (parcel.is_job_search() && !session->is_ready()) return Fail(Channels::SendError::kWouldBlock);
  wire::ParcelHeader header{.is_transient = parcel.is_transient(),
                            .durable = parcel.durable,
                            .has_headers = !parcel.headers.empty()};
  if (parcel.is_call()) {
    // The receiver's view of our clock lags by one network delay, and its response takes another.
    // The deadline on the wire is one RTT earlier, so that a response that meets it arrives here in
    // time.
    const Nanoseconds timeout = std::min(parcel.deadline - now, kWireTimeoutMax);
    const Nanoseconds rtt = session->link() ? session->link()->path().smoothed_rtt() : 0ns;
    header.deadline_ms =
        kcp::to_timestamp(now + timeout - std::min(rtt, timeout / 2) + 1ms).value();
  }
  std::array<std::byte, wire::ParcelHeader::kBytesMax> prefix;
  Writer w(prefix);
  encode(header, w);
  ByteVector long_prefix;
  if (header.has_headers)
    wire::append_headers(long_prefix = to_vector(w.written()), parcel.headers);
  const auto sent = channels->send(
      parcel.key(), parcel.id,
      header.has_headers ? ConstBytes(long_prefix) : ConstBytes(w.written()), parcel.payload);
  if (!sent) return sent;
  parcel.is_early = !session->is_ready();
  parcel.rejection.reset();
  table_.set_state(parcel, State::kSent);
  return {};
}

void MessageSender::send_to_self(Instant now, Parcel& parcel) {
  parcel.rejection.reset();
  table_.set_state(parcel, State::kSent);
  receiver_.put_back(now,
                     {.flow = {self_.id, parcel.key()},
                      .id = parcel.id,
                      .is_transient = parcel.is_transient(),
                      .deadline = parcel.is_call() ? std::optional(parcel.deadline) : std::nullopt,
                      .durable = parcel.durable,
                      .buffer = parcel.payload,
                      .data = *parcel.payload,
                      .arrival = parcel.id,
                      .headers = parcel.headers});
}

// Returns null if the parcel must wait. Uses the epoch from the hubs' entries to open KCP streams
// before the peer's HELLO, so that the first message goes out in the first packet.
Channels* MessageSender::channels_for(Session& session, const Parcel& parcel) {
  session.messages.awaits_peer = true;
  wake(session);
  // After GOAWAY, the peer accepts no new parcels, but may still wait for replies.
  if (session.messages.is_peer_stopping && parcel.kind != Kind::kReply) return nullptr;
  if (parcel.is_to_any() && !session.is_ready()) return nullptr;  // it can still go elsewhere
  if (session.has_streams()) return session.messages.channels.get();
  const Peer* peer = directory_.find(parcel.peer);
  if (!peer) return nullptr;
  std::uint64_t epoch = session.hello.peer_epoch();
  for (const auto& [hub, entry] : peer->hubs)
    epoch = std::max(epoch, directory_.network_info(*peer, hub).epoch);
  // A peer with suspended channels may still hold its half of their state. Only its HELLO shows
  // whether they must be resumed or replaced.
  if (epoch == 0 || suspended_.find(parcel.peer)) return nullptr;
  // So may a replaced incarnation, whose HELLO will change our epoch.
  if (sessions_.epoch_history(parcel.peer).may_be_replaced(epoch)) return nullptr;
  session.messages.channels =
      std::make_unique<Channels>(Channels::Options{session.hello.own_epoch(), epoch}, budget_);
  return session.messages.channels.get();
}

// Offers the first parcel of each flow, longest-waiting first.
void MessageSender::resume(Instant now, const Id& peer) {
  std::uint64_t id = 0;
  while (const auto* parcels = table_.find_peer(peer)) {
    const auto head = parcels->heads.upper_bound(id);
    if (head == parcels->heads.end()) return;
    id = *head;
    Parcel& parcel = *table_.find(id);
    if (const auto denial = acl_->check_stream(self_.id, peer, parcel.key())) {
      fail(parcel, *denial);
    } else if (should_shed(now, parcel, find(peer), *table_.find_flow(peer, parcel.key()))) {
      fail(parcel, {Errc::kRefused, "the path to " + destination_name(parcel) + " is overloaded",
                    "send fewer or smaller requests"});
    } else if (const auto sent = transmit(now, parcel);
               !sent && sent.error() == Channels::SendError::kTooManyStreams) {
      // All KCP streams for ordinary channels are busy, so the remaining flows would fail in the
      // same way. Go on only if replies or the key-value store are waiting, which have KCP streams
      // of their own.
      const auto has_requests = [&](std::string_view channel) {
        return table_.find_flow(peer, {KcpStreamKind::kRequests, std::string(channel)}) != nullptr;
      };
      if (parcels->replies == 0 && !has_requests(wire::kKvChannel) &&
          !has_requests(wire::kKvPageChannel))
        return;
    }
  }
}

void MessageSender::resume(Instant now) {
  route_detached(now);
  dispatch_jobs(now);
  for (Parcel* parcel : table_.unrouted_heads()) {
    const std::string peer_text = parcel->peer_text;
    const KcpStreamKey key = parcel->key();
    while (parcel && try_route(now, *parcel)) parcel = table_.first_unrouted(peer_text, key);
  }
  for (const Id& peer : table_.peers()) resume(now, peer);
}

void MessageSender::handle_epoch_confirmed(Instant now, const Id& peer) {
  for (Parcel* parcel : table_.of_peer(peer)) parcel->is_early = false;
  route_detached(now);
  resume(now, peer);
  should_resume_ |= table_.has_unrouted();
  should_dispatch_ |= !waiting_jobs_.empty();
}

void MessageSender::pump(Instant now) {
  if (should_dispatch_) dispatch_jobs(now);
  do {
    while (std::exchange(should_resume_, false)) resume(now);
    start_searches(now);
  } while (should_resume_ || !answered_searches_.empty());
  for (const std::uint64_t call : *settled_) emit(BatchSettled{call});
  settled_->clear();
}

}  // namespace ginnel::node
