#include "api/client/receive_queue.h"

#include "proto/wire/acknowledgement.h"

namespace ginnel::api {
namespace {

// An inbox batch ends at either limit, which bounds the cost of copying what is put back.
constexpr std::size_t kInboxBatchBytes = 64 << 10;
constexpr std::size_t kInboxBatchMessages = 512;
// A sender may keep this many labels even if others have used up kLabelsMax.
constexpr std::ptrdiff_t kGuaranteedLabels = 64;

wire::Reply to_reply(const std::optional<Error>& error, ConstBytes data, std::string_view headers) {
  if (!error) return {.data = data, .headers = headers};
  switch (error->code) {
    case Errc::kNotServed: return {wire::ReplyCode::kNotServed};
    case Errc::kRefused: return {wire::ReplyCode::kOverloaded};
    case Errc::kDenied: return {wire::ReplyCode::kDenied};
    default: return {wire::ReplyCode::kFailed, bytes_of(error->text), error->application_code};
  }
}

}  // namespace

// Counts the durable messages that a subscription is running. They end on any thread, with or
// without the queue's mutex.
struct ReceiveQueue::Slots {
  // With the mutex held. After a failure, the next release() calls `wake`.
  bool acquire() {
    if (running >= limit) {
      is_awaited = true;
      if (running >= limit) return false;
    }
    ++running;
    return true;
  }
  void release() {
    --running;
    if (is_awaited.exchange(false)) executor->post(wake);
  }

  const std::shared_ptr<Executor> executor;
  const std::uint32_t limit;
  const bool has_time_limit;
  const Executor::Task wake;
  std::atomic<std::uint32_t> running{0};
  std::atomic<bool> is_awaited{false};
};

// One delivery. Unless a reply settles it, that happens when its last owner lets go, so there is no
// way to drop a message without telling the node.
class ReceiveQueue::Incoming final : public Delivery::Batch {
 public:
  Incoming(const ReceiveQueue& queue, broker::Deliver contents)
      : delivery(std::move(contents)),
        arrived_at(queue.executor_->now()),
        executor_(*queue.executor_),
        out_(queue.out_),
        totals_(queue.totals_) {
    ++totals_->unsettled;
  }
  ~Incoming() {
    if (caller) callers_->remove(delivery.delivery, *caller);
    if (is_answered_) return;
    if (totals_->is_closed && !delivery.is_call)
      totals_->unhandled += wire::count_messages(rest_) + declined_;
    if (!failed_.empty() && !(delivery.is_call && reason_.empty()))
      out_->push(broker::HandlerFailed{delivery.delivery, reason_, failed_}, connection_);
    const Nanoseconds running_time = slots_ ? slots_->executor->now() - started_at_ : 0ns;
    out_->push(broker::Settle{delivery.delivery, outcome(), std::min(handled_, first_declined_),
                              running_time},
               connection_);
    if (slots_) slots_->release();
    count_as_settled();
  }

  void watch_caller(std::shared_ptr<CallerTable> callers) {
    callers_ = std::move(callers);
    caller = callers_->add(delivery.delivery, delivery.deadline);
  }

  // --- Handler thread, or an inbox that holds the queue's mutex

  // These two need the mutex on the handler thread too. Returns false if all slots are occupied.
  bool occupy(const std::shared_ptr<Slots>& slots, Instant now) {
    if (slots_ || !slots || !delivery.durable) return true;
    if (!slots->acquire()) return false;
    slots_ = slots;
    started_at_ = now;
    return true;
  }
  bool has_slot() const { return slots_ != nullptr; }

  ConstBytes rest() const { return rest_; }
  bool has_next() const { return delivery.is_call ? handled_ == 0 : !rest_.empty(); }
  ConstBytes next() const { return delivery.is_call ? rest_ : wire::first_message(rest_); }
  std::string_view next_headers() const {
    return delivery.is_call ? delivery.headers : wire::first_headers(rest_);
  }
  std::uint32_t next_index() const { return handled_; }
  void shed() { forced_outcome_ = broker::Settle::Outcome::kShed; }
  void abort_last() {
    --handled_;
    forced_outcome_ = broker::Settle::Outcome::kAborted;
  }
  bool has_failed() {
    const std::lock_guard lock(mutex_);
    return outcome() != broker::Settle::Outcome::kHandled && !is_rejected_;
  }
  void advance() {
    ++handled_;
    if (!delivery.is_call) wire::pop_message(rest_);
  }

  // --- Any thread

  // The notice must leave this process before the handler can crash it. Call it without locks.
  void announce(Executor& executor) {
    const bool is_tracked = delivery.durable.is_tracked;
    if (is_tracked || (slots_ && slots_->has_time_limit))
      out_->push(broker::Begin{delivery.delivery}, connection_);
    if (!is_tracked) return;
    out_->transmit_now();
    // An embedded node transmits at the end of its loop's iteration.
    executor.run_posted();
    executor.call([] {});
  }
  void settle(std::uint32_t index, Delivery::Outcome outcome, std::string_view reason) override {
    if (outcome == Delivery::Outcome::kCompleted) return;
    const std::lock_guard lock(mutex_);
    is_rejected_ |= outcome == Delivery::Outcome::kRejected;
    if (outcome == Delivery::Outcome::kFailed || outcome == Delivery::Outcome::kRejected) {
      if (reason_.empty()) reason_ = reason.substr(0, wire::MessageFailed::kReasonBytesMax);
      return failed_.push_back(index);
    }
    first_declined_ = std::min(first_declined_, index);
    has_aborted_ |= outcome == Delivery::Outcome::kAborted;
    if (outcome == Delivery::Outcome::kDeclined) ++declined_;
  }
  Result<void, Error> reply(const wire::Reply& reply) {
    auto queued = out_->reply(delivery, connection_, reply);
    is_answered_ = queued.has_value();
    if (queued) count_as_settled();
    return queued;
  }

  const broker::Deliver delivery;
  const Instant arrived_at;
  bool is_retracted = false;             // guarded by the queue's mutex
  std::shared_ptr<RemoteCaller> caller;  // of a request

 private:
  // The turn that sends the outcome is not enough, since it may end before the count falls.
  void count_as_settled() {
    if (--totals_->unsettled == 0) executor_.recheck();
  }
  broker::Settle::Outcome outcome() const {
    using Outcome = broker::Settle::Outcome;
    if (forced_outcome_) return *forced_outcome_;
    if (has_aborted_) return Outcome::kAborted;
    // Only the end of a batch can be returned.
    if (declined_ > 0 && first_declined_ + declined_ != handled_) return Outcome::kAborted;
    if (declined_ > 0 || has_next()) return Outcome::kDeclined;
    if (delivery.is_call && is_rejected_) return Outcome::kRejected;
    return delivery.is_call && !failed_.empty() ? Outcome::kFailed : Outcome::kHandled;
  }

  Executor& executor_;  // kept alive by out_
  const std::shared_ptr<SendQueue> out_;
  const std::shared_ptr<Totals> totals_;
  std::shared_ptr<CallerTable> callers_;
  const std::uint64_t connection_ = out_->connection();
  ConstBytes rest_ = delivery.data();
  std::uint32_t handled_ = 0;
  bool is_answered_ = false;
  std::shared_ptr<Slots> slots_;  // set while it occupies one
  Instant started_at_;
  std::optional<broker::Settle::Outcome> forced_outcome_;
  std::mutex mutex_;  // guards the members below
  std::uint32_t first_declined_ = UINT32_MAX;
  std::uint32_t declined_ = 0;
  std::vector<std::uint32_t> failed_;  // or rejected
  std::string reason_;
  bool has_aborted_ = false;
  bool is_rejected_ = false;
};

// Lives until its request is answered.
class ReceiveQueue::RunningRequest {
 public:
  RunningRequest(std::shared_ptr<ReceiveQueue> queue, std::shared_ptr<Subscriber> subscriber,
                 Admitted request)
      : queue_(std::move(queue)),
        subscriber_(std::move(subscriber)),
        request_(std::move(request)) {}
  RunningRequest(const RunningRequest&) = delete;
  ~RunningRequest() {
    if (queue_->executor_->is_forked()) return;
    Guard lock(queue_->mutex_);
    subscriber_->shedder.finish(queue_->executor_->now(), request_.admission);
    queue_->schedule(lock, subscriber_);
  }
  Result<void, Error> reply(const std::optional<Error>& error, ConstBytes data,
                            const Headers& headers) {
    RemoteCaller& caller = *request_.incoming->caller;
    // A handler that gives up with its caller has not failed. To the requester, that is a timeout.
    if (error && caller.has_given_up()) return {};
    const auto block = to_header_block(headers, data.size());
    if (!block) return Fail(block.error());
    auto queued = request_.incoming->reply(to_reply(error, data, *block));
    if (queued) caller.finish();
    return queued;
  }

 private:
  const std::shared_ptr<ReceiveQueue> queue_;
  const std::shared_ptr<Subscriber> subscriber_;
  const Admitted request_;
};

// --- Subscriptions

Subscription ReceiveQueue::subscribe(const broker::Topic& topic,
                                     Listener<Message>::Handler handler) {
  const auto listener = Listener<Message>::make(executor_, std::move(handler));
  return add(std::make_shared<Subscriber>(Subscriber{topic, listener}), listener);
}

Subscription ReceiveQueue::add(const std::shared_ptr<Subscriber>& subscriber,
                               const auto& listener) {
  if (executor_->is_muted()) return Subscription(node_closed_error());
  const broker::Topic& topic = subscriber->topic;
  subscriber->missed = listener->missed();
  if (!topic.is_observer) {
    const auto wake = [weak_self = weak_from_this(), weak = std::weak_ptr(subscriber)] {
      const auto self = weak_self.lock();
      const auto waiting = weak.lock();
      if (!self || !waiting) return;
      Guard lock(self->mutex_);
      self->schedule(lock, waiting);
    };
    subscriber->slots.reset(
        new Slots{executor_, topic.concurrency, topic.max_running_time > 0ns, wake});
  }
  const Guard lock(mutex_);
  if (withdrawn_.contains(topic.kind)) return Subscription(node_closed_error());
  if (subscribers_.size() == broker::kSubscriptionsMax) {
    return Subscription(Error{Errc::kLimit, "too many subscriptions (limit 16384)",
                              "cancel those that are no longer needed, or use a prefix"});
  }
  const std::uint64_t id = ++last_id_;
  subscribers_.emplace(id, subscriber);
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
  if (subscriber->topic.is_requests()) incoming->watch_caller(callers_);
  subscriber->queues[incoming->delivery.from].push_back(incoming);
  schedule(lock, subscriber);
}

void ReceiveQueue::handle(const broker::Retract& retract) {
  const Guard lock(mutex_);
  const auto it = subscribers_.find(retract.subscription);
  if (it == subscribers_.end() || !it->second->queues.contains(retract.from)) return;
  for (const auto& incoming : it->second->queues.at(retract.from))
    incoming->is_retracted |= incoming->delivery.channel == retract.channel;
}

void ReceiveQueue::handle(const broker::Recall& recall) {
  Guard lock(mutex_);
  const auto it = subscribers_.find(recall.subscription);
  const auto subscriber = it == subscribers_.end() ? nullptr : it->second;
  if (subscriber && subscriber->queues.contains(recall.from)) {
    Queue& queue = subscriber->queues.at(recall.from);
    const auto job = std::find_if(queue.rbegin(), queue.rend(), [&](const auto& incoming) {
      return incoming->delivery.delivery == recall.delivery;
    });
    if (job != queue.rend() && !(*job)->has_slot()) {
      queue.erase(std::next(job).base());
      if (queue.empty()) subscriber->queues.erase(recall.from);
      return schedule(lock, subscriber);  // it may have held back other messages
    }
  }
  out_->push(broker::Begin{recall.delivery});
}

void ReceiveQueue::handle(const broker::Missed& missed) {
  const Guard lock(mutex_);
  if (const auto it = subscribers_.find(missed.subscription); it != subscribers_.end())
    *it->second->missed += missed.count;
}

// Gives the subscriber a turn if it has deliveries. May unlock.
void ReceiveQueue::schedule(Guard& lock, const std::shared_ptr<Subscriber>& subscriber) {
  if (subscriber->queues.empty() || std::exchange(subscriber->is_scheduled, true)) return;
  lock.unlock();
  executor_->dispatch(subscriber.get(),
                      [self = shared_from_this(), subscriber] { self->run(subscriber); });
}

// --- Choosing the next delivery, with the mutex held

ReceiveQueue::Queue& ReceiveQueue::Subscriber::next_queue() {
  auto queue = queues.upper_bound(last_served);
  if (queue == queues.end()) queue = queues.begin();
  last_served = queue->first;
  return queue->second;
}

void ReceiveQueue::Subscriber::pop() {
  const auto queue = queues.find(last_served);
  if (queue == queues.end()) return;
  queue->second.pop_front();
  if (queue->second.empty()) queues.erase(queue);
}

// A refused request does not use up its sender's turn.
std::optional<ReceiveQueue::Admitted> ReceiveQueue::admit_request(Subscriber& subscriber) {
  const Instant now = executor_->now();
  const auto last_served = subscriber.last_served;
  while (!subscriber.queues.empty() && subscriber.shedder.has_capacity(now)) {
    const auto incoming = subscriber.next_queue().front();
    subscriber.pop();
    if (incoming->is_retracted || incoming->caller->is_withdrawn()) continue;
    const auto admission = subscriber.shedder.admit(
        now, {incoming->arrived_at, incoming->delivery.deadline, !subscriber.queues.empty(),
              out_->reply_delay(now, incoming->delivery)});
    if (admission) return Admitted{incoming, *admission};
    (void)incoming->reply({wire::ReplyCode::kOverloaded});
    subscriber.last_served = last_served;
  }
  return std::nullopt;
}

// Returns the queue whose first delivery is next, or null. finish_messages() must follow.
ReceiveQueue::Queue* ReceiveQueue::Subscriber::admit_messages(Instant now) {
  const auto previous = last_served;
  for (std::size_t blocked = 0; blocked < queues.size();) {
    Queue& queue = next_queue();
    Incoming& incoming = *queue.front();
    const broker::Deliver& delivery = incoming.delivery;
    const std::uint64_t after = delivery.durable.after;
    const bool would_overtake = after != 0 && !serials.contains({delivery.from, after});
    if (incoming.is_retracted || would_overtake) {
      pop();
      blocked = 0;
      continue;
    }
    if (!delivery.is_call) return &queue;
    if (!incoming.occupy(slots, now)) {
      ++blocked;
      continue;
    }
    // A durable message would come back, out of order, so it is dropped only once it has expired.
    const bool may_yield = !delivery.durable && (queues.size() > 1 || queue.size() > 1);
    running = shedder.admit(now, {incoming.arrived_at, delivery.deadline, may_yield});
    if (running) return &queue;
    if (now < delivery.deadline) incoming.shed();
    pop();
    last_served = previous;
    blocked = 0;
  }
  last_served = previous;
  return nullptr;
}

void ReceiveQueue::Subscriber::forget_label(const Id& from, std::uint64_t label) {
  if (const auto serial = serials.extract({from, label})) labels.erase({from, serial.mapped()});
}

void ReceiveQueue::Subscriber::finish_messages(Instant now, Incoming& incoming) {
  if (const auto admission = std::exchange(running, std::nullopt)) shedder.finish(now, *admission);
  const broker::Deliver& delivery = incoming.delivery;
  if (!delivery.durable || incoming.has_next()) return;
  forget_label(delivery.from, delivery.durable.after);
  forget_label(delivery.from, delivery.durable.label);  // of an earlier attempt
  if (delivery.durable.label == 0 || incoming.has_failed()) return;
  if (labels.size() >= kLabelsMax) {
    const auto oldest = labels.lower_bound({delivery.from, 0});
    const auto end = labels.upper_bound({delivery.from, UINT64_MAX});
    if (std::ranges::next(oldest, kGuaranteedLabels, end) != end)
      forget_label(delivery.from, oldest->second);
  }
  if (serials.emplace(std::pair(delivery.from, delivery.durable.label), ++last_serial).second)
    labels.emplace(std::pair(delivery.from, last_serial), delivery.durable.label);
}

// --- Handler thread

void ReceiveQueue::run(const std::shared_ptr<Subscriber>& subscriber) {
  if (subscriber->ready) {
    subscriber->ready->call();
    return;
  }
  if (subscriber->topic.is_requests()) return deliver_request(subscriber);
  Guard lock(mutex_);
  const Queue* const queue = subscriber->admit_messages(executor_->now());
  if (queue) {
    const auto incoming = queue->front();
    lock.unlock();
    incoming->announce(*executor_);
    const bool is_done = deliver_messages(*subscriber, incoming);
    if (executor_->is_forked()) return;
    lock.lock();
    subscriber->finish_messages(executor_->now(), *incoming);
    if (is_done) subscriber->pop();
  }
  subscriber->is_scheduled = false;
  if (queue) schedule(lock, subscriber);  // otherwise, an arrival or a free slot does that
}

// Returns false if the turn has ended before the delivery.
bool ReceiveQueue::deliver_messages(Subscriber& subscriber,
                                    const std::shared_ptr<Incoming>& incoming) {
  const broker::Deliver& delivery = incoming->delivery;
  const Instant start = executor_->now();
  const std::function<Delivery()> defer = [&] {
    return Delivery(incoming, incoming->next_index());
  };
  do {
    const HandlerResult result = subscriber.listener->call(
        Message(delivery.from, delivery.from_name, delivery.channel, incoming->next(), &defer,
                delivery.is_call, delivery.durable.id, delivery.durable.deliveries + 1,
                incoming->next_headers()));
    if (result == HandlerResult::kCanceled) return true;
    if (result == HandlerResult::kThrew) defer().fail(subscriber.listener->exception_text());
    incoming->advance();
  } while (incoming->has_next() && !totals_->is_closed && executor_->now() < start + kHandlerSlice);
  return !incoming->has_next();
}

void ReceiveQueue::deliver_request(const std::shared_ptr<Subscriber>& subscriber) {
  const auto request = take_request(subscriber);
  if (!request) return;
  const HandlerResult result = subscriber->listener->call(*request);
  if (result == HandlerResult::kThrew) (void)request->fail();
  if (result == HandlerResult::kCanceled) (void)request->fail(Errc::kNotServed);
  if (executor_->is_forked()) return;
  Guard lock(mutex_);
  subscriber->is_scheduled = false;
  schedule(lock, subscriber);
}

// If there is none, the next arrival or reply schedules the subscriber again.
std::optional<Request> ReceiveQueue::take_request(const std::shared_ptr<Subscriber>& subscriber) {
  Guard lock(mutex_);
  const auto admitted = admit_request(*subscriber);
  if (!admitted) {
    subscriber->is_scheduled = false;
    return std::nullopt;
  }
  lock.unlock();
  const broker::Deliver& delivery = admitted->incoming->delivery;
  const auto running = std::make_shared<RunningRequest>(shared_from_this(), subscriber, *admitted);
  return Request(Message::owning(delivery.from, delivery.from_name, delivery.channel,
                                 to_vector(delivery.data()), delivery.headers),
                 std::bind_front(&RunningRequest::reply, running), admitted->incoming->caller);
}

// --- Inboxes

// Has no queue of its own. A batch is a copy of messages that stay queued until they are settled.
class ReceiveQueue::InboxImpl final : public Inbox {
 public:
  InboxImpl(std::shared_ptr<ReceiveQueue> queue, std::shared_ptr<Subscriber> subscriber,
            Subscription subscription)
      : queue_(std::move(queue)),
        subscriber_(std::move(subscriber)),
        subscription_(std::move(subscription)) {}
  ~InboxImpl() override {
    cancel();
    finish(SIZE_MAX, SIZE_MAX, Outcome::kFailed, {});
  }

  std::optional<Batch> take() override {
    if (queue_->executor_->is_forked() || subscriber_->topic.is_requests()) return std::nullopt;
    Guard lock(queue_->mutex_);
    const Queue* next =
        taken_.empty() ? subscriber_->admit_messages(queue_->executor_->now()) : nullptr;
    if (!next) {
      subscriber_->is_scheduled = false;
      return std::nullopt;
    }
    Batch batch = copy_batch(*next);
    const auto first = next->front();
    lock.unlock();
    first->announce(*queue_->executor_);
    return batch;
  }

  void settle(std::size_t seen, Outcome outcome, std::string_view reason) override {
    finish(seen, 1, outcome, reason);
  }

  Delivery defer() override {
    if (queue_->executor_->is_forked() || taken_.empty()) return {};
    has_deferred_ = true;
    Delivery first(taken_.front(), taken_.front()->next_index());
    settle(1, Outcome::kCompleted, {});
    return first;
  }

  std::optional<Request> take_request() override {
    if (queue_->executor_->is_forked() || !subscriber_->topic.is_requests()) return std::nullopt;
    return queue_->take_request(subscriber_);
  }

  void cancel() override {
    if (!is_canceled_.exchange(true)) subscription_.cancel();
  }
  std::uint64_t missed() const override { return *subscriber_->missed; }

 private:
  // A failure applies to the last `affected` of the seen messages.
  void finish(std::size_t seen, std::size_t affected, Outcome outcome, std::string_view reason) {
    if (queue_->executor_->is_forked()) return;
    Guard lock(queue_->mutex_);
    seen = std::min(seen, taken_messages_);
    const auto result = outcome == Outcome::kFailed     ? Delivery::Outcome::kFailed
                        : outcome == Outcome::kRejected ? Delivery::Outcome::kRejected
                                                        : Delivery::Outcome::kCompleted;
    for (const auto& incoming : taken_) {
      if (seen == 0) break;
      for (; seen > 0 && incoming->has_next(); --seen) {
        if (seen <= affected) incoming->settle(incoming->next_index(), result, reason);
        incoming->advance();
      }
      const bool is_aborted = seen == 0 && outcome == Outcome::kAborted;
      if (is_aborted) incoming->abort_last();
      if (is_aborted || !incoming->has_next()) subscriber_->pop();
    }
    if (!taken_.empty()) subscriber_->finish_messages(queue_->executor_->now(), *taken_.front());
    taken_.clear();
    queue_->schedule(lock, subscriber_);
  }

  Batch copy_batch(const Queue& deliveries) {
    const broker::Deliver& first = deliveries.front()->delivery;
    Batch batch{first.from,
                first.from_name,
                first.channel,
                first.durable.id,
                {},
                {},
                first.durable.deliveries + 1};
    batch.wants_ack = first.is_call;
    std::size_t header_bytes = 0;
    const auto append = [&](ConstBytes message, std::string_view headers) {
      if (!headers.empty()) {
        header_bytes += headers.size();
        batch.headers.resize(batch.ends.size());
        batch.headers.push_back(wire::decode_headers(headers));
      }
      batch.data.insert(batch.data.end(), message.begin(), message.end());
      batch.ends.push_back(static_cast<std::uint32_t>(batch.data.size()));
    };
    const auto fits = [&](ConstBytes rest) {
      return batch.ends.empty() ||
             (!has_deferred_ && batch.ends.size() < kInboxBatchMessages &&
              header_bytes + batch.data.size() + wire::first_message(rest).size() <=
                  kInboxBatchBytes);
    };
    if (first.is_call) {
      taken_.push_back(deliveries.front());
      append(first.data(), first.headers);
    }
    for (const auto& incoming : deliveries) {
      ConstBytes rest = incoming->rest();
      if (incoming->delivery.is_call || incoming->delivery.channel != first.channel ||
          incoming->is_retracted || !fits(rest))
        break;
      taken_.push_back(incoming);
      for (; !rest.empty() && fits(rest); wire::pop_message(rest))
        append(wire::first_message(rest), wire::first_headers(rest));
      if (!rest.empty()) break;
    }
    taken_messages_ = batch.ends.size();
    if (!batch.headers.empty()) batch.headers.resize(taken_messages_);
    return batch;
  }

  const std::shared_ptr<ReceiveQueue> queue_;
  const std::shared_ptr<Subscriber> subscriber_;
  Subscription subscription_;
  std::atomic<bool> is_canceled_{false};
  std::atomic<bool> has_deferred_{false};  // its reader would put back all but one message
  // The current batch, guarded by the queue's mutex.
  std::vector<std::shared_ptr<Incoming>> taken_;
  std::size_t taken_messages_ = 0;
};

Result<std::unique_ptr<Inbox>, Error> ReceiveQueue::open_inbox(const broker::Topic& topic,
                                                               Inbox::ReadyFn ready) {
  const auto subscriber = std::make_shared<Subscriber>(Subscriber{topic});
  subscriber->ready =
      Listener<>::make(executor_, [weak = std::weak_ptr(subscriber), ready = std::move(ready)] {
        const auto self = weak.lock();
        if (self && ready()) self->ready->post(1);
      });
  Subscription subscription = add(subscriber, subscriber->ready);
  if (!subscription.status()) return Fail(subscription.status().error());
  return std::unique_ptr<Inbox>(
      std::make_unique<InboxImpl>(shared_from_this(), subscriber, std::move(subscription)));
}

}  // namespace ginnel::api
