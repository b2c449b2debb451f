#include "api/client/receive_queue.h"

namespace ginnel::api {
namespace {

using TopicKind = broker::Topic::Kind;

wire::ReplyCode to_reply_code(std::optional<Errc> error) {
  if (!error) return wire::ReplyCode::kOk;
  if (*error == Errc::kNotServed) return wire::ReplyCode::kNotServed;
  return *error == Errc::kDenied ? wire::ReplyCode::kDenied : wire::ReplyCode::kFailed;
}

}  // namespace

// Occupies the receive window until neither the queue nor a Delivery refers to it.
struct ReceiveQueue::Batch {
  Batch(std::shared_ptr<SendQueue> queue, broker::Deliver contents)
      : out(std::move(queue)), delivery(std::move(contents)) {}
  ~Batch() { out->push_consumed({delivery.topic, delivery.cost()}, connection); }

  const std::shared_ptr<SendQueue> out;
  const broker::Deliver delivery;
  const std::uint64_t connection = out->connection();
  ConstBytes rest = *delivery.batch;  // not yet handled
};

// Acknowledges a message once all handlers and their Delivery objects are done with it.
struct ReceiveQueue::PendingAck {
  PendingAck(std::shared_ptr<Batch> owner, std::uint64_t message)
      : batch(std::move(owner)), id(message) {}
  ~PendingAck() {
    if (id != 0) batch->out->push(broker::Acknowledge{batch->delivery.from, id, failed});
  }

  const std::shared_ptr<Batch> batch;
  const std::uint64_t id;
  std::atomic<bool> failed{false};
};

Subscription ReceiveQueue::subscribe(const broker::Topic& topic,
                                     Listener<Message>::Handler handler) {
  if (closed_ || executor_->is_muted()) return Subscription(node_closed_error());
  const auto listener = Listener<Message>::make(executor_, std::move(handler));
  Guard lock(mutex_);
  const auto channel = channels_.try_emplace(topic).first;
  if (channel->second.listeners.empty()) {
    if (subscribed_ == broker::kTopicsMax) {
      schedule(lock, channel);
      return Subscription(Error{Errc::kLimit, "too many subscribed channels (limit 16384)",
                                "cancel those that are no longer needed"});
    }
    ++subscribed_;
    parked_bytes_ -= std::exchange(channel->second.parked_bytes, 0);
    out_->push(broker::Subscribe{topic});
  }
  channel->second.listeners.push_back(listener);
  schedule(lock, channel);
  return Subscription(
      [weak = weak_from_this(), topic, listener] {
        if (const auto self = weak.lock()) self->unsubscribe(topic, listener);
        listener->close();
      },
      listener->missed());
}

void ReceiveQueue::unsubscribe(const broker::Topic& topic,
                               const std::shared_ptr<Listener<Message>>& listener) {
  if (executor_->is_forked()) return;
  Guard lock(mutex_);
  const auto channel = channels_.find(topic);
  std::erase(channel->second.listeners, listener);
  if (!channel->second.listeners.empty()) return;
  --subscribed_;
  out_->push(broker::Subscribe{topic, false});
  schedule(lock, channel);
}

void ReceiveQueue::resubscribe() {
  const Guard lock(mutex_);
  for (const auto& [topic, channel] : channels_) {
    if (!channel.listeners.empty()) out_->push(broker::Subscribe{topic});
  }
}

void ReceiveQueue::handle(broker::Deliver delivery) {
  broker::Topic topic = delivery.topic;
  if (topic.kind == TopicKind::kDatagrams) topic.kind = TopicKind::kMessages;
  auto batch = std::make_shared<Batch>(out_, std::move(delivery));
  Guard lock(mutex_);
  const auto channel = channels_.try_emplace(std::move(topic)).first;
  channel->second.batches.push_back(std::move(batch));
  schedule(lock, channel);
}

void ReceiveQueue::handle(const broker::Missed& missed) {
  const Guard lock(mutex_);
  const auto channel = channels_.find({TopicKind::kMessages, missed.channel});
  if (channel == channels_.end()) return;
  for (const auto& listener : channel->second.listeners) *listener->missed() += missed.count;
}

std::size_t ReceiveQueue::count_unhandled() {
  const Guard lock(mutex_);
  std::size_t count = 0;
  for (const auto& [topic, channel] : channels_) {
    for (const auto& batch : channel.batches) {
      if (batch->delivery.topic.kind != TopicKind::kMessages) continue;
      for (ConstBytes rest = batch->rest; const auto message = wire::pop_message(rest);) {
        if (message->id == 0) ++count;
      }
    }
  }
  return count;
}

// Gives the channel a turn if it has batches, or erases it if it is unused. May unlock.
void ReceiveQueue::schedule(Guard& lock, Channels::iterator channel) {
  Channel& state = channel->second;
  if (state.is_scheduled) return;
  if (state.batches.empty()) {
    if (state.listeners.empty()) channels_.erase(channel);
    return;
  }
  state.is_scheduled = true;
  lock.unlock();
  executor_->dispatch(&state, [self = shared_from_this(), channel] { self->run(channel); });
}

// --- Handler thread

void ReceiveQueue::run(Channels::iterator channel) {
  Channel& state = channel->second;
  const bool is_request = channel->first.kind == TopicKind::kRequests;
  Guard lock(mutex_);
  const Listeners listeners =
      closed_ || (is_request && declines_requests_) ? Listeners() : state.listeners;
  if (listeners.empty() && !is_request) return park(lock, channel);
  const auto batch = state.batches.front();
  lock.unlock();
  if (is_request) {
    deliver_request(*batch, listeners);
  } else {
    deliver_messages(batch, listeners);
  }
  if (executor_->is_forked()) return;
  lock.lock();
  if (batch->rest.empty()) state.batches.pop_front();
  state.is_scheduled = false;
  schedule(lock, channel);
}

void ReceiveQueue::park(Guard& lock, Channels::iterator channel) {
  Channel& state = channel->second;
  state.is_scheduled = false;
  if (closed_) return;
  parked_bytes_ -= std::exchange(state.parked_bytes, 0);
  for (const auto& batch : state.batches) state.parked_bytes += batch->delivery.cost();
  if (parked_bytes_ + state.parked_bytes <= kParkedBytesMax) {
    parked_bytes_ += state.parked_bytes;
    return;
  }
  const auto dropped = channels_.extract(channel);
  lock.unlock();
  executor_->warn(
      "E_LIMIT: canceled subscriptions have left 32 MiB of messages unread; dropping those on "
      "channel " +
      dropped.key().channel);
}

void ReceiveQueue::deliver_messages(const std::shared_ptr<Batch>& batch,
                                    const Listeners& listeners) {
  const broker::Deliver& delivery = batch->delivery;
  std::optional<wire::MessageView> view;
  std::shared_ptr<PendingAck> pending_ack;  // created only if needed
  const std::function<Delivery()> defer = [&] {
    if (!pending_ack) pending_ack = std::make_shared<PendingAck>(batch, view->id);
    return Delivery(std::shared_ptr<std::atomic<bool>>(pending_ack, &pending_ack->failed));
  };
  const Instant end = executor_->now() + kHandlerSlice;
  for (ConstBytes rest = batch->rest; (view = wire::pop_message(rest));) {
    const Message message(delivery.from, delivery.from_name, delivery.topic.channel, view->data,
                          &defer, view->id != 0);
    auto result = HandlerResult::kCanceled;
    for (const auto& listener : listeners) result = std::max(result, listener->call(message));
    if (result == HandlerResult::kCanceled) return;
    batch->rest = rest;
    if (result == HandlerResult::kThrew) defer().fail();
    if (message.wants_ack()) defer().complete();
    pending_ack.reset();
    if (closed_ || executor_->now() >= end) return;
  }
  batch->rest = {};
}

// Only the first handler gets a request, because it can be answered only once.
void ReceiveQueue::deliver_request(Batch& batch, const Listeners& listeners) {
  const broker::Deliver& delivery = batch.delivery;
  const auto view = wire::pop_message(batch.rest);
  batch.rest = {};
  if (!view) return;
  const Request request(Message::owning(delivery.from, delivery.from_name, delivery.topic.channel,
                                        to_vector(view->data)),
                        [out = out_, to = delivery.from, channel = delivery.topic.channel,
                         id = view->id](std::optional<Errc> error, ConstBytes data) {
                          return out->reply(to, channel, id, to_reply_code(error), data);
                        });
  for (const auto& listener : listeners) {
    const HandlerResult result = listener->call(request);
    if (result == HandlerResult::kThrew) (void)request.fail();
    if (result != HandlerResult::kCanceled) return;
  }
  (void)request.fail(Errc::kNotServed);
}

}  // namespace ginnel::api
