// The batches of messages and requests on their way from the I/O thread to their handlers.
//
// The Broker bounds each channel's queue: it delivers more only when batches have been consumed.
// Thread-safe.
#pragma once
#include <ginnel/message.h>

#include "api/client/send_queue.h"

namespace ginnel::api {

class ReceiveQueue : public std::enable_shared_from_this<ReceiveQueue> {
 public:
  // Messages whose subscription was canceled are kept for the next one, up to this total.
  static constexpr std::size_t kParkedBytesMax = std::size_t{32} << 20;

  ReceiveQueue(std::shared_ptr<Executor> executor, std::shared_ptr<SendQueue> out)
      : executor_(std::move(executor)), out_(std::move(out)) {}

  // For a topic of requests, the handler's argument is a Request.
  Subscription subscribe(const broker::Topic& topic, Listener<Message>::Handler handler);
  // Repeats all subscriptions on a new connection.
  void resubscribe();
  void handle(broker::Deliver delivery);
  void handle(const broker::Missed& missed);
  // Starts no more handlers. Queued requests are returned to their senders as not served.
  void close() { closed_ = true; }
  // Like close(), for requests only.
  void decline_requests() { declines_requests_ = true; }
  // Counts the queued messages whose senders assume delivery. No handler may be running.
  std::size_t count_unhandled();

 private:
  struct Batch;
  struct PendingAck;
  using Listeners = std::vector<std::shared_ptr<Listener<Message>>>;
  struct Channel {
    Listeners listeners;
    std::list<std::shared_ptr<Batch>> batches;
    bool is_scheduled = false;  // if set, only the handler thread may erase the channel
    std::size_t parked_bytes = 0;
  };
  using Channels = std::map<broker::Topic, Channel>;
  using Guard = std::unique_lock<std::mutex>;

  void unsubscribe(const broker::Topic& topic, const std::shared_ptr<Listener<Message>>& listener);
  void schedule(Guard& lock, Channels::iterator channel);
  void run(Channels::iterator channel);
  void park(Guard& lock, Channels::iterator channel);
  void deliver_messages(const std::shared_ptr<Batch>& batch, const Listeners& listeners);
  void deliver_request(Batch& batch, const Listeners& listeners);

  const std::shared_ptr<Executor> executor_;
  const std::shared_ptr<SendQueue> out_;
  std::atomic<bool> closed_{false};
  std::atomic<bool> declines_requests_{false};
  std::mutex mutex_;  // guards the members below; may be held while calling out_
  Channels channels_;
  std::size_t subscribed_ = 0;  // channels with listeners
  std::size_t parked_bytes_ = 0;
};

}  // namespace ginnel::api
