#include "api/broker/broker.h"

namespace ginnel::broker {
namespace {

// Unconsumed bytes on all channels of a client.
constexpr std::size_t kUnconsumedBytesMax = std::size_t{64} << 20;
// How far a client may fall behind a faster subscriber before it misses messages.
constexpr std::size_t kLagBytesMax = std::size_t{32} << 20;
constexpr std::size_t kDatagramWindowBytes = std::size_t{4} << 20;
// Unsettled bytes of disconnected clients.
constexpr std::size_t kOrphanedBytesMax = std::size_t{96} << 20;

}  // namespace

bool Broker::Session::has_capacity(const Topic& topic) const {
  return unconsumed.usage(topic) < kReceiveWindowBytes &&
         unconsumed.total_usage() < kUnconsumedBytesMax;
}

void Broker::Session::deliver(const Deliver& delivery) {
  const Topic& topic = delivery.topic;
  ConstBytes batch = *delivery.batch;
  const std::size_t limit =
      topic.kind == Topic::Kind::kDatagrams ? kDatagramWindowBytes : kLagBytesMax;
  if (unconsumed.usage(topic) >= limit || unconsumed.total_usage() >= kUnconsumedBytesMax) {
    missed[topic.channel] += wire::count_messages(batch);
    return;
  }
  if (topic.kind == Topic::Kind::kRequests)
    requests.emplace(delivery.from, wire::pop_message(batch)->id);
  unconsumed.add(topic, delivery.cost());
  sink(delivery);
}

Broker::ClientId Broker::connect(Sink sink) {
  Session& session = sessions_[++next_id_];
  session.sink = std::move(sink);
  return session.id = next_id_;
}

void Broker::disconnect(Instant now, ClientId id) {
  Session& session = sessions_.at(id);
  for (const Topic& topic : session.topics) distributor_.remove(topic, session);
  for (const auto& [call, core_call] : session.locks) core_.locks().abandon(now, core_call);
  for (const auto& [from, request] : session.requests) {
    ByteVector reply;
    wire::append_message(reply, request,
                         std::array{static_cast<std::byte>(wire::ReplyCode::kFailed)});
    core_.requests().reply(now, from,
                           core_.messages().make_batch(0, make_payload(std::move(reply))));
  }
  std::erase_if(calls_, [&](const auto& entry) {
    if (entry.second.client == id) core_.cancel(entry.first);
    return entry.second.client == id;
  });
  sessions_.erase(id);
  trim_orphaned_batches();
}

// A receiver that never reads would otherwise let successive runs of one program use up
// kUnsettledBytesMax permanently. Keeps the newest batches.
void Broker::trim_orphaned_batches() {
  std::set<std::uint64_t> excess;
  std::size_t bytes = 0;
  for (auto it = batches_.rbegin(); it != batches_.rend(); ++it) {
    if (sessions_.contains(it->second.origin.client)) continue;
    bytes += it->second.cost;
    if (bytes > kOrphanedBytesMax) excess.insert(it->first);
  }
  if (excess.empty()) return;
  core_.messages().cancel_batches(
      excess, {Errc::kLimit, "programs that have exited left 96 MiB of messages queued",
               "check for receivers that have stopped reading"});
}

// --- Commands

bool Broker::execute(Instant now, ClientId id, const Command& command) {
  return std::visit([&](const auto& value) { return apply(now, sessions_.at(id), value); },
                    command);
}

bool Broker::apply(Instant now, Session& session, const Send& send) {
  const std::size_t cost = send.batch->size() + kBatchOverheadBytes;
  const bool is_reply = send.kind == Send::Kind::kReply;
  // Replies cannot be rejected, so they have headroom that only a misbehaving client exhausts.
  if (unsettled_bytes_ + cost > (is_reply ? 2 : 1) * kUnsettledBytesMax) {
    if (!is_reply) reject_batch(session, send);
    return !is_reply;
  }
  unsettled_bytes_ += cost;
  batches_.emplace(++next_id_, Batch{{session.id, send.call}, cost, send.peer});
  node::Messages& messages = core_.messages();
  const node::BatchPtr batch = messages.make_batch(next_id_, send.batch);
  const node::KcpStreamKey key{node::KcpStreamKind::kMessages, send.channel};
  if (is_reply) {
    ConstBytes bytes = *send.batch;
    const Id to = Id::parse(send.peer).value_or(Id());
    if (session.requests.erase({to, wire::pop_message(bytes)->id}) != 0)
      core_.requests().reply(now, to, batch);
  } else if (send.kind == Send::Kind::kPublish) {
    messages.publish(now, key, batch);
  } else {
    messages.send_batch(now, send.peer, key, batch);
  }
  return true;
}

void Broker::reject_batch(Session& session, const Send& send) {
  const Error error{Errc::kLimit, "the programs on this node have queued 256 MiB of messages",
                    "check for receivers that have stopped reading"};
  session.sink(Undelivered{{}, send.peer, send.channel, false, error, send.batch});
  session.sink(Settled{send.call, {}});
}

bool Broker::apply(Instant now, Session& session, const Call& call) {
  using Kind = Call::Kind;
  if (call.channel == node::kWgClientChannel) return false;  // needs administrator rights
  switch (call.kind) {
    case Kind::kSync: session.sink(Completed{call.call}); break;
    case Kind::kAcked:
      core_.messages().send_acked(now, track(session, call), {call.peer}, call.channel, *call.data,
                                  call.timeout);
      break;
    case Kind::kRequest:
    case Kind::kWaitingRequest:
      core_.requests().send(
          now, track(session, call), call.peer, call.channel, *call.data, call.timeout,
          call.kind == Kind::kRequest ? node::WhenUnserved::kFail : node::WhenUnserved::kWait);
      break;
    case Kind::kDatagram: {
      const auto sent = core_.messages().send_datagram(now, call.peer, call.channel, *call.data);
      session.sink(Completed{call.call, sent ? std::nullopt : std::optional(sent.error())});
      break;
    }
    case Kind::kSubscribers:
    case Kind::kResponders: session.sink(list_listeners(call)); break;
    case Kind::kLock:
    case Kind::kTryLock:
    case Kind::kProvisionalLock:
    case Kind::kProvisionalTryLock: {
      if (session.locks.contains(call.call)) return false;
      node::LockOptions options{
          .name = call.channel,
          .try_only = call.kind == Kind::kTryLock || call.kind == Kind::kProvisionalTryLock,
          .allow_provisional =
              call.kind == Kind::kProvisionalLock || call.kind == Kind::kProvisionalTryLock};
      if (!options.try_only) options.timeout = call.timeout;
      session.locks[call.call] = track(session, call);
      core_.locks().acquire(now, session.locks[call.call], std::move(options));
      break;
    }
    case Kind::kCount: return false;
  }
  return true;
}

std::uint64_t Broker::track(const Session& session, const Call& call) {
  calls_.emplace(++next_id_, Origin{session.id, call.call});
  return next_id_;
}

Completed Broker::list_listeners(const Call& call) const {
  const auto kind = call.kind == Call::Kind::kResponders ? node::KcpStreamKind::kRequests
                                                         : node::KcpStreamKind::kMessages;
  std::string ids;
  for (const Id& id : core_.messages().listeners({kind, call.channel})) ids += id.text();
  return {.call = call.call, .data = to_vector(bytes_of(ids))};
}

bool Broker::apply(Instant, Session& session, const Subscribe& subscribe) {
  const Topic& topic = subscribe.topic;
  if (topic.channel == node::kWgClientChannel) return false;
  if (subscribe.is_active) {
    if (session.topics.insert(topic).second) distributor_.add(topic, session);
  } else if (session.topics.erase(topic) != 0) {
    distributor_.remove(topic, session);
    if (topic.kind == Topic::Kind::kMessages) session.missed.erase(topic.channel);
  }
  return session.topics.size() <= kTopicsMax;
}

bool Broker::apply(Instant now, Session& session, const Consumed& consumed) {
  if (consumed.cost > session.unconsumed.usage(consumed.topic)) return false;
  const bool was_full = session.unconsumed.total_usage() >= kUnconsumedBytesMax;
  session.unconsumed.remove(consumed.topic, static_cast<std::size_t>(consumed.cost));
  for (const auto& [channel, count] : std::exchange(session.missed, {}))
    session.sink(Missed{channel, count});
  if (was_full) distributor_.resume_all(now);
  distributor_.resume(now, consumed.topic);
  return true;
}

bool Broker::apply(Instant, Session&, const Acknowledge& acknowledge) {
  if (acknowledge.failed) {
    core_.messages().reject(acknowledge.from, acknowledge.message,
                            wire::MessageNack::Code::kHandlerFailed);
  } else {
    core_.messages().acknowledge(acknowledge.from, acknowledge.message);
  }
  return true;
}

bool Broker::apply(Instant now, Session& session, const Unlock& unlock) {
  const auto lock = session.locks.extract(unlock.call);
  if (lock.empty()) return true;
  calls_.erase(lock.mapped());
  if (unlock.let_expire) {
    core_.locks().abandon(now, lock.mapped());
  } else {
    core_.locks().release(now, lock.mapped());
  }
  return true;
}

// --- Events

void Broker::handle(Instant now, const node::Event& event) {
  if (const auto* settled = std::get_if<node::BatchSettled>(&event)) {
    settle(settled->call);
  } else if (const auto* lost = std::get_if<node::Undelivered>(&event)) {
    const auto it = batches_.find(lost->call);
    if (it == batches_.end()) return;
    const Batch& batch = it->second;
    notify(batch.origin.client,
           Undelivered{lost->peer, batch.peer_text.empty() ? lost->peer_text : batch.peer_text,
                       lost->channel, lost->sent, lost->error, make_payload(lost->data)});
  } else if (const auto* acked = std::get_if<node::AckCompleted>(&event)) {
    complete({acked->call, acked->error});
  } else if (const auto* request = std::get_if<node::RequestCompleted>(&event)) {
    if (!request->reply) return complete({request->call, request->reply.error()});
    complete(
        {request->call, {}, request->peer, peer_name(core_, now, request->peer), *request->reply});
  } else if (const auto* granted = std::get_if<node::LockGranted>(&event)) {
    const auto it = calls_.find(granted->call);
    if (it != calls_.end())
      notify(it->second.client, Granted{it->second.call, granted->fence, granted->until});
  } else if (const auto* ended = std::get_if<node::LockEnded>(&event)) {
    complete({ended->call, ended->reason});
  } else {
    distributor_.handle(now, event);
  }
}

void Broker::settle(std::uint64_t call) {
  const auto entry = batches_.extract(call);
  if (entry.empty()) return;
  const Batch& batch = entry.mapped();
  unsettled_bytes_ -= batch.cost;
  const Id peer = batch.peer_text.empty() ? Id() : core_.resolve(batch.peer_text).value_or(Id());
  notify(batch.origin.client, Settled{batch.origin.call, peer});
}

// `result.call` is the core's call.
void Broker::complete(Completed result) {
  const auto entry = calls_.extract(result.call);
  if (entry.empty()) return;
  Session& session = sessions_.at(entry.mapped().client);
  result.call = entry.mapped().call;
  const auto lock = session.locks.find(result.call);
  if (lock != session.locks.end() && lock->second == entry.key()) session.locks.erase(lock);
  session.sink(std::move(result));
}

void Broker::notify(ClientId id, Notification notification) {
  if (const auto it = sessions_.find(id); it != sessions_.end())
    it->second.sink(std::move(notification));
}

}  // namespace ginnel::broker
