#include "api/client/receive_queue.h"

namespace ginnel::api {
namespace {

wire::Reply to_reply(const std::optional<Error>& error, ConstBytes data) {
  if (!error) return {wire::ReplyCode::kOk, data};
  switch (error->code) {
    case Errc::kNotServed: return {wire::ReplyCode::kNotServed};
    case Errc::kRefused: return {wire::ReplyCode::kOverloaded};
    case Errc::kDenied: return {wire::ReplyCode::kDenied};
    default: return {wire::ReplyCode::kFailed, bytes_of(error->text), error->application_code};
  }
}

}  // namespace

// One delivery. Unless a reply settles it, that happens when its last owner lets go, so there is no
// way to drop a message without telling the node.
class ReceiveQueue::Incoming final : public Delivery::Batch {
 public:
  Incoming(const ReceiveQueue& queue, broker::Deliver contents)
      : delivery(std::move(contents)),
        arrived_at(queue.executor_->now()),
        out_(queue.out_),
        totals_(queue.totals_) {
    ++totals_->unsettled;
  }
  ~Incoming() {
    if (is_answered_) return;
    if (totals_->is_closed && !delivery.is_call)
      totals_->unhandled += wire::count_messages(rest_) + declined_;
    out_->push(broker::Settle{delivery.delivery, outcome(), std::min(handled_, first_declined_)},
               connection_);
    --totals_->unsettled;
  }

  // --- Handler thread

  bool has_next() const { return delivery.is_call ? handled_ == 0 : !rest_.empty(); }
  ConstBytes next() const { return delivery.is_call ? rest_ : wire::first_message(rest_); }
  std::uint32_t next_index() const { return handled_; }
  void advance() {
    ++handled_;
    if (!delivery.is_call) wire::pop_message(rest_);
  }

  // --- Any thread

  void settle(std::uint32_t index, Delivery::Outcome outcome) override {
    if (outcome == Delivery::Outcome::kCompleted) return;
    const std::lock_guard lock(mutex_);
    has_failed_ |= outcome == Delivery::Outcome::kFailed;
    if (outcome != Delivery::Outcome::kDeclined) return;
    first_declined_ = std::min(first_declined_, index);
    ++declined_;
  }
  Result<void, Error> reply(const wire::Reply& reply) {
    auto queued = out_->reply(delivery, connection_, reply);
    is_answered_ = queued.has_value();
    if (queued) --totals_->unsettled;
    return queued;
  }

  const broker::Deliver delivery;
  const Instant arrived_at;

 private:
  broker::Settle::Outcome outcome() const {
    using Outcome = broker::Settle::Outcome;
    // Only the end of a batch can be returned.
    if (declined_ > 0 && first_declined_ + declined_ != handled_) return Outcome::kAborted;
    if (declined_ > 0 || has_next()) return Outcome::kDeclined;
    return delivery.is_call && has_failed_ ? Outcome::kFailed : Outcome::kHandled;
  }

  const std::shared_ptr<SendQueue> out_;
  const std::shared_ptr<Totals> totals_;
  const std::uint64_t connection_ = out_->connection();
  ConstBytes rest_ = delivery.data();
  std::uint32_t handled_ = 0;
  bool is_answered_ = false;
  std::mutex mutex_;  // guards the members below
  std::uint32_t first_declined_ = UINT32_MAX;
  std::uint32_t declined_ = 0;
  bool has_failed_ = false;
};

// --- Subscriptions

Subscription ReceiveQueue::subscribe(const broker::Topic& topic,
                                     Listener<Message>::Handler handler) {
  if (executor_->is_muted()) return Subscription(node_closed_error());
  const auto listener = Listener<Message>::make(executor_, std::move(handler));
  const Guard lock(mutex_);
  if (withdrawn_.contains(topic.kind)) return Subscription(node_closed_error());
  if (subscribers_.size() == broker::kSubscriptionsMax) {
    return Subscription(Error{Errc::kLimit, "too many subscriptions (limit 16384)",
                              "cancel those that are no longer needed, or use a prefix"});
  }
  const std::uint64_t id = ++last_id_;
  subscribers_.emplace(id, std::make_shared<Subscriber>(Subscriber{topic, listener}));
  out_->push(broker::Subscribe{id, topic});
  return Subscription(
      [weak = weak_from_this(), id, listener] {
        if (const auto self = weak.lock()) self->unsubscribe(id);
        listener->close();
      },
      listener->missed());
}

void ReceiveQueue::unsubscribe(std::uint64_t id) {
  if (executor_->is_forked()) return;
  const Guard lock(mutex_);
  const auto entry = subscribers_.extract(id);
  out_->push(broker::Unsubscribe{id});
  entry.mapped()->queues.clear();
}

void ReceiveQueue::resubscribe() {
  const Guard lock(mutex_);
  for (const auto& [id, subscriber] : subscribers_) {
    if (!withdrawn_.contains(subscriber->topic.kind))
      out_->push(broker::Subscribe{id, subscriber->topic});
  }
}

void ReceiveQueue::withdraw(broker::Topic::Kind kind) {
  const Guard lock(mutex_);
  if (!withdrawn_.insert(kind).second) return;
  for (const auto& [id, subscriber] : subscribers_) {
    if (subscriber->topic.kind == kind) out_->push(broker::Unsubscribe{id});
  }
}

void ReceiveQueue::close() {
  withdraw(broker::Topic::Kind::kRequests);
  withdraw(broker::Topic::Kind::kMessages);
  const Guard lock(mutex_);
  totals_->is_closed = true;
  for (const auto& [id, subscriber] : subscribers_) subscriber->queues.clear();
}

// --- I/O thread

void ReceiveQueue::handle(broker::Deliver delivery) {
  const auto incoming = std::make_shared<Incoming>(*this, std::move(delivery));
  Guard lock(mutex_);
  const auto it = subscribers_.find(incoming->delivery.subscription);
  if (it == subscribers_.end() || totals_->is_closed) return;
  const auto subscriber = it->second;
  subscriber->queues[{incoming->delivery.from, incoming->delivery.channel}].push_back(incoming);
  schedule(lock, subscriber);
}

void ReceiveQueue::handle(const broker::Missed& missed) {
  const Guard lock(mutex_);
  if (const auto it = subscribers_.find(missed.subscription); it != subscribers_.end())
    *it->second->listener->missed() += missed.count;
}

// Gives the subscriber a turn if it has deliveries. May unlock.
void ReceiveQueue::schedule(Guard& lock, const std::shared_ptr<Subscriber>& subscriber) {
  if (subscriber->queues.empty() || std::exchange(subscriber->is_scheduled, true)) return;
  lock.unlock();
  executor_->dispatch(subscriber.get(),
                      [self = shared_from_this(), subscriber] { self->run(subscriber); });
}

// --- Handler thread

void ReceiveQueue::run(const std::shared_ptr<Subscriber>& subscriber) {
  Guard lock(mutex_);
  Queues& queues = subscriber->queues;
  if (queues.empty()) return;  // it was canceled or closed, and is never refilled
  auto queue = queues.upper_bound(subscriber->last_served);
  if (queue == queues.end()) queue = queues.begin();
  subscriber->last_served = queue->first;
  const auto incoming = queue->second.front();
  const bool has_backlog = queues.size() > 1 || queue->second.size() > 1;
  lock.unlock();

  bool is_done = true;
  if (subscriber->topic.is_requests()) {
    deliver_request(*subscriber, incoming, has_backlog);
  } else {
    is_done = deliver_messages(*subscriber, incoming);
  }
  if (executor_->is_forked()) return;

  lock.lock();
  if (queues.empty()) return;
  if (is_done) queue->second.pop_front();
  if (queue->second.empty()) queues.erase(queue);
  subscriber->is_scheduled = false;
  schedule(lock, subscriber);
}

// Returns false if the turn has ended before the delivery.
bool ReceiveQueue::deliver_messages(Subscriber& subscriber,
                                    const std::shared_ptr<Incoming>& incoming) {
  const broker::Deliver& delivery = incoming->delivery;
  const Instant start = executor_->now();
  if (delivery.deadline <= start) return true;
  const std::function<Delivery()> defer = [&] {
    return Delivery(incoming, incoming->next_index());
  };
  do {
    const HandlerResult result = subscriber.listener->call(
        Message(delivery.from, delivery.from_name, delivery.channel, incoming->next(), &defer,
                delivery.is_call, delivery.message_id));
    if (result == HandlerResult::kCanceled) return true;
    if (result == HandlerResult::kThrew) defer().fail();
    incoming->advance();
  } while (incoming->has_next() && !totals_->is_closed && executor_->now() < start + kHandlerSlice);
  return !incoming->has_next();
}

// Dropping only expired requests is not enough: under overload, each one would start just before
// its deadline and finish just after it. A request that is unlikely to finish in time therefore
// yields to the others that are waiting.
void ReceiveQueue::deliver_request(Subscriber& subscriber,
                                   const std::shared_ptr<Incoming>& incoming, bool has_backlog) {
  const broker::Deliver& delivery = incoming->delivery;
  const Instant start = executor_->now();
  const Nanoseconds waited = start - incoming->arrived_at;
  // The first term is capped so that one slow request does not make us shed fresh ones.
  const Nanoseconds needed = std::min(2 * subscriber.service_time, 8 * waited) + waited / 8;
  if (delivery.deadline <= start + (has_backlog ? needed : 0ns)) {
    (void)incoming->reply({wire::ReplyCode::kOverloaded});
    return;
  }
  const Request request(
      Message::owning(delivery.from, delivery.from_name, delivery.channel,
                      to_vector(delivery.data())),
      [incoming](const std::optional<Error>& error, ConstBytes data) {
        return incoming->reply(to_reply(error, data));
      },
      [executor = executor_, deadline = delivery.deadline] {
        return std::max(deadline - executor->now(), 0ns);
      });
  const HandlerResult result = subscriber.listener->call(request);
  if (result == HandlerResult::kThrew) (void)request.fail();
  if (result == HandlerResult::kCanceled) (void)request.fail(Errc::kNotServed);
  subscriber.service_time += (executor_->now() - start - subscriber.service_time) / 4;
}

}  // namespace ginnel::api
