// The messages and requests on their way from the I/O thread to their handlers or inboxes.
//
// Subscriptions take turns, and so do the senders of each subscription. The Broker bounds the
// queue: it delivers more only when deliveries have been settled. Thread-safe.
#pragma once
#include <ginnel/inbox.h>
#include <ginnel/message.h>

#include <list>
#include <set>

#include "api/client/caller.h"
#include "api/client/load_shedder.h"
#include "api/client/send_queue.h"

namespace ginnel::api {

class ReceiveQueue : public std::enable_shared_from_this<ReceiveQueue> {
 public:
  ReceiveQueue(std::shared_ptr<Executor> executor, std::shared_ptr<SendQueue> out)
      : executor_(std::move(executor)), out_(std::move(out)) {}

  // For a topic of requests, the handler's argument is a Request.
  Subscription subscribe(const broker::Topic& topic, Listener<Message>::Handler handler);
  Result<std::unique_ptr<Inbox>, Error> open_inbox(const broker::Topic& topic,
                                                   Inbox::ReadyFn ready);
  // Repeats all subscriptions on a new connection.
  void resubscribe();
  void handle(broker::Deliver delivery);
  void handle(const broker::Retract& retract);
  void handle(const broker::Recall& recall);
  void handle(const broker::Missed& missed);
  void handle(broker::Abandoned abandoned) { callers_->cancel(abandoned.delivery); }
  // No reply can reach the callers of the requests that have arrived so far.
  void handle_disconnect() { callers_->cancel_all(); }

  // Asks the node for no further deliveries of this kind. Those on their way are still handled.
  void withdraw(broker::Topic::Kind kind);
  // Starts no more handlers, and returns the queued deliveries to the node.
  void close();
  // Returns true if every delivery has been handled, including deferred messages and requests.
  bool is_settled() const { return totals_->unsettled == 0; }
  // Counts the messages in batches that were returned after close().
  std::size_t unhandled() const { return totals_->unhandled; }

 private:
  struct Totals {
    std::atomic<bool> is_closed{false};
    std::atomic<std::size_t> unsettled{0};
    std::atomic<std::size_t> unhandled{0};
  };
  class Incoming;
  class RunningRequest;
  struct Slots;
  class InboxImpl;
  // Beyond this, one is forgotten, and the message after it goes back to its outbox.
  static constexpr std::size_t kLabelsMax = 4096;
  using Queue = std::list<std::shared_ptr<Incoming>>;
  using Queues = std::map<Id, Queue>;  // by sender
  struct Subscriber {
    broker::Topic topic;
    std::shared_ptr<Listener<Message>> listener = {};  // null for an inbox
    std::shared_ptr<Listener<>> ready = {};            // only for an inbox
    std::shared_ptr<Subscription::Count> missed = {};
    Queues queues = {};  // none is empty
    Queues::key_type last_served = {};
    bool is_scheduled = false;  // an inbox stays scheduled until it finds nothing to take
    LoadShedder shedder = {};
    std::optional<LoadShedder::Admission> running = {};  // an acknowledged message
    // The durable messages that have not failed here, and whose successors have yet to arrive.
    // Each label has a serial number, by which the oldest of a sender is found.
    std::map<std::pair<Id, std::uint64_t>, std::uint64_t> serials = {};  // by label
    std::map<std::pair<Id, std::uint64_t>, std::uint64_t> labels = {};   // by serial
    std::uint64_t last_serial = 0;
    std::shared_ptr<Slots> slots = {};  // null for an observer

    Queue& next_queue();
    // Removes the first delivery of the last served queue, unless the queues have been cleared.
    void pop();
    Queue* admit_messages(Instant now);
    void forget_label(const Id& from, std::uint64_t label);
    void finish_messages(Instant now, Incoming& incoming);
  };
  struct Admitted {
    std::shared_ptr<Incoming> incoming;
    LoadShedder::Admission admission;
  };
  using Guard = std::unique_lock<std::mutex>;

  Subscription add(const std::shared_ptr<Subscriber>& subscriber, const auto& listener);
  void unsubscribe(std::uint64_t id);
  void schedule(Guard& lock, const std::shared_ptr<Subscriber>& subscriber);
  void run(const std::shared_ptr<Subscriber>& subscriber);
  bool deliver_messages(Subscriber& subscriber, const std::shared_ptr<Incoming>& incoming);
  void deliver_request(const std::shared_ptr<Subscriber>& subscriber);
  std::optional<Admitted> admit_request(Subscriber& subscriber);
  std::optional<Request> take_request(const std::shared_ptr<Subscriber>& subscriber);

  const std::shared_ptr<Executor> executor_;
  const std::shared_ptr<SendQueue> out_;
  const std::shared_ptr<Totals> totals_ = std::make_shared<Totals>();  // deliveries may outlive us
  const std::shared_ptr<CallerTable> callers_ = std::make_shared<CallerTable>(executor_);

  std::mutex mutex_;  // guards the members below; may be held while calling out_
  std::map<std::uint64_t, std::shared_ptr<Subscriber>> subscribers_;
  std::uint64_t last_id_ = 0;
  std::set<broker::Topic::Kind> withdrawn_;
};

}  // namespace ginnel::api
