// The published batches that one subscriber of a channel has not confirmed. They occupy the
// publisher's send window, so a subscriber that makes no progress must be cut off.
#pragma once
#include <list>

#include "base/instant.h"
#include "node/messaging/channels/outgoing_batch.h"

namespace ginnel::node {

class SubscriberBacklog {
 public:
  static constexpr Nanoseconds kCheckInterval = 1s;

  // Returns this subscriber's reference to `batch`, or null if the subscriber is cut off.
  BatchPtr add(Instant now, const BatchPtr& batch) {
    prune(now);
    if (is_cut_off()) return nullptr;
    if (empty()) progress_at_ = now;
    auto reference =
        std::make_shared<OutgoingBatch>(OutgoingBatch{batch->call, batch->bytes, batch});
    references_.push_back(reference);
    return reference;
  }
  // `in_flight` is in bytes, and reveals progress within a large batch.
  void update(Instant now, std::size_t in_flight) {
    prune(now);
    if (in_flight < in_flight_) progress_at_ = now;
    in_flight_ = in_flight;
  }
  bool should_cut_off(Instant now) const {
    if (empty() || is_cut_off() || now - progress_at_ < kLargeTimeout) return false;
    std::size_t bytes = 0;
    for (const auto& weak : references_) {
      if (const auto reference = weak.lock()) bytes += reference->bytes->size() + kOverheadBytes;
    }
    return bytes >= kLargeBytes || now - progress_at_ >= kSmallTimeout;
  }
  // Lets the batches settle. The subscriber stays cut off until they have left its queues.
  void cut_off(const auto& report) {
    for (const auto& weak : references_) {
      const auto reference = weak.lock();
      if (!reference) continue;
      report(*reference);
      reference->is_reported = true;
      reference->published.reset();
    }
  }
  bool empty() const { return references_.empty(); }
  BatchPtr oldest() const { return empty() ? nullptr : references_.front().lock(); }

 private:
  // A small backlog rarely blocks the publisher, so it may outlast a brief outage.
  static constexpr Nanoseconds kLargeTimeout = 3s, kSmallTimeout = 30s;
  static constexpr std::size_t kLargeBytes = std::size_t{1} << 20;
  static constexpr std::size_t kOverheadBytes = 512;

  bool is_cut_off() const { return !empty() && oldest()->is_reported; }
  void prune(Instant now) {
    for (; !empty() && references_.front().expired(); references_.pop_front()) progress_at_ = now;
  }

  std::list<std::weak_ptr<OutgoingBatch>> references_;
  std::size_t in_flight_ = 0;
  Instant progress_at_;
};

}  // namespace ginnel::node
