#include "proto/tcp_fallback/send_queue.h"

#include <algorithm>

#include "base/reader.h"
#include "proto/tcp_fallback/stream.h"

namespace ginnel::tcp_fallback {

SendQueue::SendQueue(Nanoseconds rtt) : age_max_(std::clamp(2 * rtt, kExpiryMin, kSmallExpiry)) {}

// The first 8 bytes identify the flow: a relay header's source and destination, or a WireGuard
// receiver index.
void SendQueue::push(Instant now, ConstBytes batch, std::size_t segment_size,
                     std::size_t capacity) {
  Flow& flow = flows_[static_cast<std::size_t>(Reader(batch).u64le() % kFlowsMax)];
  flow.sent = std::max(flow.sent, virtual_time_);
  const Nanoseconds age = batch.size() <= kSmallBytes ? kSmallExpiry : age_max_;
  flow.batches.push_back({now + age, to_vector(batch), segment_size});
  flow.bytes += flow.batches.back().memory();
  bytes_ += flow.batches.back().memory();
  while (bytes_ > capacity) {
    const auto largest =
        std::ranges::max_element(flows_, {}, [](auto& entry) { return entry.second.bytes; });
    drops_ += largest->second.batches.front().datagrams();
    remove_first(largest);
  }
}

bool SendQueue::pop(Instant now, ByteVector& out) {
  while (!flows_.empty()) {
    const auto next =
        std::ranges::min_element(flows_, {}, [](auto& entry) { return entry.second.sent; });
    Flow& flow = next->second;
    const Batch& batch = flow.batches.front();
    const bool is_fresh = now < batch.expires;
    if (is_fresh) {
      write_record(batch.bytes, batch.segment_size, out);
      // Prevent a flow that repeatedly empties from always going first.
      virtual_time_ = flow.sent + (flow.batches.size() == 1 ? batch.bytes.size() : 0);
      flow.sent += batch.bytes.size();
    } else {
      drops_ += batch.datagrams();
    }
    remove_first(next);
    if (is_fresh) return true;
  }
  return false;
}

void SendQueue::remove_first(Flows::iterator flow) {
  const std::size_t memory = flow->second.batches.front().memory();
  bytes_ -= memory;
  flow->second.bytes -= memory;
  flow->second.batches.pop_front();
  if (flow->second.batches.empty()) flows_.erase(flow);
}

}  // namespace ginnel::tcp_fallback
