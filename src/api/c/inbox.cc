// C API: batched, deferred delivery, for languages in which a callback per message is too slow.
#include <deque>
#include <mutex>

#include "api/c/handles.h"

namespace ginnel::c {

class InboxBatch : public ginnel_batch {
 public:
  // Well below the receive window, so that it reopens while other batches are being processed.
  static constexpr std::size_t kBytesMax = 64 << 10;
  static constexpr std::size_t kMessagesMax = 512;

  explicit InboxBatch(const Message& first)
      : ginnel_batch{},
        sender_(first.from()),
        sender_text_(sender_.text()),
        sender_name_(first.from_name()),
        wants_ack_(first.wants_ack()) {}

  bool accepts(const Message& message) const {
    return !wants_ack_ && !message.wants_ack() && message.from() == sender_ &&
           ends_.size() < kMessagesMax && bytes_.size() + message.data().size() <= kBytesMax;
  }
  void add(const Message& message) {
    bytes_.insert(bytes_.end(), message.data().begin(), message.data().end());
    ends_.push_back(static_cast<std::uint32_t>(bytes_.size()));
    deliveries_.push_back(message.defer());
  }
  // Fills in the public fields.
  ginnel_batch* seal() {
    ginnel_batch& view = *this;
    view = {sizeof view,   sender_text_.c_str(), sender_name_.c_str(), bytes_.data(),
            bytes_.size(), ends_.data(),         ends_.size()};
    return this;
  }
  void complete() {
    for (Delivery& delivery : deliveries_) delivery.complete();
  }

 private:
  Id sender_;
  std::string sender_text_;
  std::string sender_name_;
  bool wants_ack_;
  std::vector<std::byte> bytes_;
  std::vector<std::uint32_t> ends_;
  std::vector<Delivery> deliveries_;
};

// Shared with the task that calls `ready`. The channel's receive window bounds its size.
class BatchQueue : public std::enable_shared_from_this<BatchQueue> {
 public:
  BatchQueue(ginnel_node& node, ginnel_inbox_fn ready, void* user)
      : node_(node.node), node_closed_(node.closed), ready_(ready), user_(user) {}

  // Handler thread only.
  void add(const Message& message) {
    {
      const std::lock_guard lock(mutex_);
      if (batches_.empty() || !batches_.back()->accepts(message))
        batches_.push_back(std::make_unique<InboxBatch>(message));
      batches_.back()->add(message);
    }
    schedule();
  }
  std::unique_ptr<InboxBatch> take() {
    const std::lock_guard lock(mutex_);
    if (batches_.empty()) return nullptr;
    auto out = std::move(batches_.front());
    batches_.pop_front();
    return out;
  }
  void wake() {
    if (!*node_closed_) node_.post([self = shared_from_this()] { self->schedule(); });
  }
  // Waits for the callback to return, unless called from it.
  void close() {
    const std::lock_guard lock(callback_mutex_);
    ready_ = nullptr;
  }

 private:
  // The task runs after the messages that have already arrived, so batching adds no waiting.
  void schedule() {
    if (std::exchange(scheduled_, true) || *node_closed_) return;
    node_.post([self = shared_from_this()] { self->notify(); });
  }
  void notify() {
    scheduled_ = false;
    const std::lock_guard lock(callback_mutex_);
    if (ready_ && !*node_closed_ && ready_(user_) != 0) schedule();
  }

  Node& node_;
  const std::shared_ptr<std::atomic<bool>> node_closed_;
  bool scheduled_ = false;               // handler thread only
  std::recursive_mutex callback_mutex_;  // guards ready_
  ginnel_inbox_fn ready_;
  void* const user_;
  std::mutex mutex_;  // guards batches_
  std::deque<std::unique_ptr<InboxBatch>> batches_;
};

}  // namespace ginnel::c

struct ginnel_inbox {
  std::shared_ptr<ginnel::c::BatchQueue> queue;
  ginnel::Subscription subscription;
};

using namespace ginnel::c;

extern "C" {

ginnel_inbox* ginnel_inbox_open(ginnel_node* node, const char* channel, ginnel_inbox_fn ready,
                                void* user, ginnel_error* error) {
  ginnel_inbox* out = nullptr;
  call(node && channel && ready, error, [&] {
    const auto queue = std::make_shared<BatchQueue>(*node, ready, user);
    auto subscription = node->node.on_message(
        channel, [queue](const ginnel::Message& message) { queue->add(message); });
    auto status = subscription.status();
    if (status) out = new ginnel_inbox{queue, std::move(subscription)};
    return status;
  });
  return out;
}

ginnel_batch* ginnel_inbox_take(ginnel_inbox* inbox) {
  auto batch = inbox ? inbox->queue->take() : nullptr;
  return batch ? batch.release()->seal() : nullptr;
}

void ginnel_batch_free(ginnel_batch* batch, int failed) {
  const std::unique_ptr<InboxBatch> owned(static_cast<InboxBatch*>(batch));
  if (owned && failed == 0) owned->complete();
}

uint64_t ginnel_inbox_missed(const ginnel_inbox* inbox) {
  return inbox ? inbox->subscription.missed() : 0;
}

void ginnel_inbox_wake(ginnel_inbox* inbox) {
  if (inbox) inbox->queue->wake();
}

void ginnel_inbox_stop(ginnel_inbox* inbox) {
  if (!inbox) return;
  inbox->queue->close();
  inbox->subscription.cancel();
}

void ginnel_inbox_free(ginnel_inbox* inbox) {
  ginnel_inbox_stop(inbox);
  delete inbox;
}

}  // extern "C"
