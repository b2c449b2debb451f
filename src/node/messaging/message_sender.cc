// 1. route() finds the record's destination, or makes it wait for one.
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

Error headers_unsupported_error(const std::string& peer) {
  return {Errc::kVersion, peer + " runs release 0.3, which cannot receive headers",
          "upgrade that node, or send without headers"};
}

bool carries_headers(const Outgoing& record) {
  if (record.is_call()) return !record.headers.empty();
  if (record.kind != Outgoing::Kind::kReply) return wire::has_headers(*record.payload);
  return !wire::parse_reply(*record.payload).headers.empty();
}

// If the path is the bottleneck, the queue grows until each request leaves just before its
// deadline, and none is answered in time. A request that has spent half of its time in the queue
// therefore fails, so that the newer ones behind it can succeed. A KCP stream that is nearly empty
// shows that the path is not the cause.
bool should_shed(Instant now, const OutgoingRecord& record, const Session* session,
                 const RecordTable::FlowRecords& flow) {
  return record.kind == Outgoing::Kind::kRequest && flow.queued.size() > 1 &&
         record.deadline - now < now - record.started_at && session && session->has_streams() &&
         session->messages.channels->outstanding_data(record.key()) >= kStreamGuaranteedBytes;
}

}  // namespace

void MessageSender::submit(Instant now, Outgoing outgoing) {
  std::shared_ptr<void> settlement;
  if (!outgoing.is_call() && outgoing.call != 0) {
    // A batch can become several records, one per subscriber. They share this pointer, whose
    // deleter causes BatchSettled when the last one has ended. A reply's record ends as soon as its
    // KCP stream has the payload, so there the payload's pointer keeps the settlement alive.
    settlement = {nullptr, [settled = settled_, call = outgoing.call,
                            owned = outgoing.payload](void*) { settled->push_back(call); }};
    if (outgoing.kind == Kind::kReply) outgoing.payload = {settlement, outgoing.payload.get()};
  }
  route_detached(now);  // older records go first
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

void MessageSender::reply(Instant now, const IncomingRecord& request, const wire::Reply& reply) {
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
  for (const auto& [id, record] : table_.all()) {
    if (record.state != State::kSent) out += record.payload->size();
  }
  for (const auto& [handle, session] : sessions_.all()) {
    if (session->has_streams()) out += session->messages.channels->outstanding();
  }
  return out;
}

bool MessageSender::has_records_for(const Id& peer) const {
  const auto* records = table_.find_peer(peer);
  return records && !std::ranges::all_of(records->flows, [](const auto& flow) {
           return flow.first.is_background();
         });
}

// --- Routing

void MessageSender::start(Instant now, Outgoing outgoing, std::shared_ptr<void> settlement) {
  Record& record = table_.add({std::move(outgoing), ids_.allocate()});
  record.settlement = std::move(settlement);
  record.started_at = now;
  if (record.is_call() && record.deadline <= now)
    return fail(record, {Errc::kTimeout, "the timeout is zero, so nothing was sent", ""});
  if (record.is_to_any()) record.retry_until = now + kDiscoveryGrace;
  if (record.unserved == WhenUnserved::kWait) record.retry_until = record.deadline;
  if (record.kind == Kind::kReply) return queue_reply(now, record);
  if (!record.peer.is_nil()) return enqueue(now, record, record.peer);
  route(now, record);
}

void MessageSender::route_detached(Instant now) {
  for (const std::uint64_t id : std::exchange(to_reroute_, {})) {
    Record* record = table_.find(id);
    if (record && record->state == State::kDetached) route(now, *record);
  }
}

void MessageSender::route(Instant now, Record& record) {
  if (record.durable && has_older_waiting_job(record)) return wait_for_credit(now, record);
  // If an earlier record with the same target and channel still waits for its destination, this one
  // must not overtake it.
  const bool is_next =
      !table_.has_unrouted() || !table_.first_unrouted(record.peer_text, record.key());
  if (is_next && try_route(now, record)) return;
  table_.set_state(record, State::kUnrouted);
  const Nanoseconds timeout = record.is_to_subscribers() ? config_.retain : config_.resolve_timeout;
  Instant end = record.is_call() ? record.deadline : now + timeout;
  if (record.durable) end = std::min(end, now + timeout);  // it may have no deadline
  timers_.set(record.id, end);
  check_later(now);
}

// Returns false, leaving the record unchanged, if it must wait.
bool MessageSender::try_route(Instant now, Record& record) {
  if (record.is_to_subscribers()) return try_publish(now, record);
  if (record.is_to_any()) return try_route_to_any(now, record);
  const auto peer = names_->resolve(record.peer_text);
  // An unknown peer may register in time, but an ambiguous name stays ambiguous.
  if (!peer && !names_->is_unresolvable(record.peer_text)) return false;
  if (const auto error = peer ? acl_->check_stream(self_.id, *peer, record.key()) : peer.error()) {
    fail(record, *error);
    return true;
  }
  if (*peer != self_.id && !opener_->ensure_session(now, *peer)) return false;
  enqueue(now, record, *peer);
  return true;
}

// Chooses a listener for a call to kAnyAlias. Returns false only while no listener is known and the
// hubs have yet to confirm that there is none.
//
// The outcome of each call is visible, so the node with the fewest unanswered ones is preferred.
// Streams::best_listener() cannot do that.
bool MessageSender::try_route_to_any(Instant now, Record& record) {
  const KcpStreamKey key = record.key();
  const auto coverage = subscriptions_.coverage(now, key);
  auto candidates = subscriptions_.candidates(now, record.peer_text, key);
  if (candidates.empty() && coverage != ChannelDirectory::Coverage::kCurrent) return false;
  std::erase_if(candidates, [&](const auto& node) {
    if (node.has_clock_conflict && !record.rejection)
      record.rejection = clock_conflict_error(node.id);
    return node.has_clock_conflict || record.rejected_by.contains(node.id);
  });
  // Compatibility with 0.3: such a node never gets a job with headers, so its credit is never used
  // up. While the other consumers are busy, it would be chosen for that job and ruled out again,
  // over and over.
  const auto too_old =
      record.headers.empty() ? 0 : std::erase_if(candidates, [&](const auto& node) {
        return runs_previous_release(node.id);
      });
  if (candidates.empty() && too_old > 0 && record.rejected_by.empty())
    record.rejection = headers_unsupported_error("every listener");
  if (candidates.empty()) {
    // While the call waits, the listeners and the rules may change, so judge them each time.
    if (auto denial = subscriptions_.denial(record.peer_text, key)) {
      record.rejection = std::move(denial);
    } else if (!record.rejection || record.rejection->remedy == Remedy::kAllowService) {
      record.rejection =
          no_listener_error("any reachable node" + with_tag_of(record.peer_text), key);
      if (record.peer_text != kAnyAlias)
        record.rejection->set_hint("check the tag, and that a node with it listens on the channel");
    }
    back_off(now, record);
    return true;
  }
  if (record.durable && !apply_credit(now, record, candidates)) return true;
  const Id best = subscriptions_.choose(now, key, candidates, [&](Selector<Id>::Candidate& node) {
    const Session* session = find(node.member);
    node.penalty =
        record.needs_ready_peer && node.member != self_.id && !(session && session->is_ready());
    if (const auto* flow = table_.find_flow(node.member, key))
      node.load = flow->queued.size() + flow->sent.size();
  });
  if (best != self_.id) opener_->ensure_session(now, best);
  enqueue(now, record, best);
  return true;
}

// A reply that is dropped here makes its request fail or time out.
void MessageSender::queue_reply(Instant now, Record& record) {
  const Id peer = record.peer;
  if (peer == self_.id) handle_reply(now, peer, record.reply_to, *record.payload);
  const Session* session = find(peer);
  const auto* queued = table_.find_peer(peer);
  if (!session || !session->has_streams()) return erase(record);
  if (queued && queued->replies >= kQueuedRepliesMax) {
    out_.count_drop(DropReason::kControlBacklog);
    return erase(record);
  }
  if (!record.key().is_background()) opener_->ensure_session(now, peer);
  enqueue(now, record, peer);
}

// --- Transmission

void MessageSender::enqueue(Instant now, Record& record, const Id& peer) {
  record.peer = peer;
  if (record.is_call()) {
    timers_.set(record.id, record.deadline);
  } else {
    timers_.stop(record.id);
  }
  if (record.durable) track_durable(now, record);
  const auto* flow = table_.find_flow(peer, record.key());
  if ((!flow || flow->queued.empty()) && transmit(now, record)) return;
  table_.set_state(record, State::kQueued);
  // The chosen listener may be unreachable or blocked. Nothing has been sent, so handle_timer() can
  // still move the call to another one.
  if (!record.is_to_any()) return;
  const Nanoseconds wait = std::max((record.deadline - now) / 4, record.backoff);
  timers_.set(record.id, std::min(record.deadline, now + std::min(wait, kListenerConnectTimeout)));
}

Result<void, Channels::SendError> MessageSender::transmit(Instant now, Record& record) {
  if (record.peer == self_.id) {
    send_to_self(now, record);
    return {};
  }
  Session* session = find(record.peer);
  Channels* channels = session ? channels_for(*session, record) : nullptr;
  if (!channels) return Fail(Channels::SendError::kWouldBlock);
  // Compatibility with 0.3: it would drop a record with headers without a response. The KCP streams
  // belong to one incarnation of the peer, so its version cannot change once they have the record.
  const bool is_current = session->is_ready() && session->hello.negotiated().is_current();
  if (!is_current && carries_headers(record)) {
    // Until the peer's HELLO arrives, its version is unknown.
    if (!session->is_ready()) return Fail(Channels::SendError::kWouldBlock);
    if (remove_unsupported(now, record)) return {};
  }
  if (record.kind == Kind::kReply) {
    const auto sent = channels->send(record.key(), record.reply_to, {}, record.payload);
    if (sent) erase(record);
    return sent;
  }
  wire::RecordHeader header{.is_transient = record.is_transient(),
                            .durable = record.durable,
                            .has_headers = !record.headers.empty()};
  if (record.is_call()) {
    // The receiver's view of our clock lags by one network delay, and its response takes another.
    // The deadline on the wire is one RTT earlier, so that a response that meets it arrives here in
    // time.
    const Nanoseconds timeout = std::min(record.deadline - now, kWireTimeoutMax);
    const Nanoseconds rtt = session->link() ? session->link()->path().smoothed_rtt() : 0ns;
    header.deadline_ms =
        kcp::to_timestamp(now + timeout - std::min(rtt, timeout / 2) + 1ms).value();
  }
  std::array<std::byte, wire::RecordHeader::kBytesMax> prefix;
  Writer w(prefix);
  encode(header, w);
  ByteVector long_prefix;
  if (header.has_headers)
    wire::append_headers(long_prefix = to_vector(w.written()), record.headers);
  const auto sent = channels->send(
      record.key(), record.id,
      header.has_headers ? ConstBytes(long_prefix) : ConstBytes(w.written()), record.payload);
  if (!sent) return sent;
  record.is_early = !session->is_ready();
  record.rejection.reset();
  table_.set_state(record, State::kSent);
  return {};
}

// Compatibility with 0.3: such a peer cannot receive headers, and neither grants credit nor reports
// on its jobs. Returns false until the peer's HELLO has shown its version.
bool MessageSender::runs_previous_release(const Id& peer) const {
  const Session* session = find(peer);
  return session && session->is_ready() && !session->hello.negotiated().is_current();
}

// Compatibility with 0.3: fails the messages that have headers. Returns false if others remain.
bool MessageSender::remove_unsupported(Instant now, Record& record) {
  const Error reason = headers_unsupported_error(destination_name(record));
  if (record.kind == Kind::kReply) {
    erase(record);  // the requester was rolled back, and has forgotten the request
    return true;
  }
  if (record.is_call()) {
    should_resume_ = true;  // the next record may be waiting behind this one
    handle_rejection(now, record, reason);
    return true;
  }
  auto [refused, rest] = wire::partition_by_headers(*record.payload);
  record.payload = std::make_shared<ByteVector>(std::move(refused));
  if (rest.empty()) {
    fail(record, reason, Fate::kNotHandled);
    return true;
  }
  if (!record.is_reported) report(record, reason, Fate::kNotHandled);
  record.payload = std::make_shared<ByteVector>(std::move(rest));
  return false;
}

void MessageSender::send_to_self(Instant now, Record& record) {
  record.rejection.reset();
  table_.set_state(record, State::kSent);
  receiver_.put_back(now,
                     {.flow = {self_.id, record.key()},
                      .id = record.id,
                      .is_transient = record.is_transient(),
                      .deadline = record.is_call() ? std::optional(record.deadline) : std::nullopt,
                      .durable = record.durable,
                      .buffer = record.payload,
                      .data = *record.payload,
                      .arrival = record.id,
                      .headers = record.headers});
}

// Returns null if the record must wait. Uses the epoch from the hubs' records to open KCP streams
// before the peer's HELLO, so that the first message goes out in the first packet.
Channels* MessageSender::channels_for(Session& session, const Record& record) {
  session.messages.awaits_peer = true;
  wake(session);
  // After GOAWAY, the peer accepts no new records, but may still wait for replies.
  if (session.messages.is_peer_stopping && record.kind != Kind::kReply) return nullptr;
  if (record.is_to_any() && !session.is_ready()) return nullptr;  // it can still go elsewhere
  if (session.has_streams()) return session.messages.channels.get();
  const Peer* peer = directory_.find(record.peer);
  if (!peer) return nullptr;
  std::uint64_t epoch = session.hello.peer_epoch();
  for (const auto& [hub, entry] : peer->hubs)
    epoch = std::max(epoch, directory_.network_info(*peer, hub).epoch);
  // A peer with suspended channels may still hold its half of their state. Only its HELLO shows
  // whether they must be resumed or replaced.
  if (epoch == 0 || suspended_.find(record.peer)) return nullptr;
  session.messages.channels =
      std::make_unique<Channels>(Channels::Options{session.hello.own_epoch(), epoch}, budget_);
  return session.messages.channels.get();
}

// Offers the first record of each flow, longest-waiting first.
void MessageSender::resume(Instant now, const Id& peer) {
  std::uint64_t id = 0;
  while (const auto* records = table_.find_peer(peer)) {
    const auto head = records->heads.upper_bound(id);
    if (head == records->heads.end()) return;
    id = *head;
    Record& record = *table_.find(id);
    if (const auto denial = acl_->check_stream(self_.id, peer, record.key())) {
      fail(record, *denial);
    } else if (should_shed(now, record, find(peer), *table_.find_flow(peer, record.key()))) {
      fail(record, {Errc::kRefused, "the path to " + destination_name(record) + " is overloaded",
                    "send fewer or smaller requests"});
    } else if (const auto sent = transmit(now, record);
               !sent && sent.error() == Channels::SendError::kTooManyStreams) {
      // All KCP streams for ordinary channels are busy, so the remaining flows would fail in the
      // same way. Go on only if replies or the key-value store are waiting, which have KCP streams
      // of their own.
      const auto has_requests = [&](std::string_view channel) {
        return table_.find_flow(peer, {KcpStreamKind::kRequests, std::string(channel)}) != nullptr;
      };
      if (records->replies == 0 && !has_requests(wire::kKvChannel) &&
          !has_requests(wire::kKvPageChannel))
        return;
    }
  }
}

void MessageSender::resume(Instant now) {
  route_detached(now);
  dispatch_jobs(now);
  for (Record* record : table_.unrouted_heads()) {
    const std::string peer_text = record->peer_text;
    const KcpStreamKey key = record->key();
    while (record && try_route(now, *record)) record = table_.first_unrouted(peer_text, key);
  }
  for (const Id& peer : table_.peers()) resume(now, peer);
}

void MessageSender::handle_epoch_confirmed(Instant now, const Id& peer) {
  for (Record* record : table_.of_peer(peer)) record->is_early = false;
  route_detached(now);
  resume(now, peer);
  should_resume_ |= table_.has_unrouted();
  should_dispatch_ |= !waiting_jobs_.empty();
}

void MessageSender::pump(Instant now) {
  if (should_dispatch_) dispatch_jobs(now);
  while (std::exchange(should_resume_, false)) resume(now);
  for (const std::uint64_t call : *settled_) emit(BatchSettled{call});
  settled_->clear();
}

}  // namespace ginnel::node
