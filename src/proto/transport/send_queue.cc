#include "proto/transport/send_queue.h"

#include <algorithm>

#include "base/reader.h"
#include "proto/transport/stream.h"

namespace ginnel::transport {

SendQueue::SendQueue(Nanoseconds round_trip)
    : age_max_(std::clamp(2 * round_trip, kAgeLeast, kAgeOfSmall)) {}

// The first 8 bytes name the flow: a relay header has source and destination there, and a WireGuard
// message its receiver.
void SendQueue::push(Instant now, ConstBytes run, std::size_t segment_size, std::size_t room) {
  Flow& flow = flows_[static_cast<std::size_t>(Reader(run).u64le() % kFlowsMax)];
  flow.sent = std::max(flow.sent, turn_);
  const Nanoseconds age = run.size() <= kSmallBytes ? kAgeOfSmall : age_max_;
  flow.runs.push_back({now + age, to_vector(run), segment_size});
  flow.bytes += flow.runs.back().memory();
  bytes_ += flow.runs.back().memory();
  while (bytes_ > room) {
    remove_first(std::ranges::max_element(flows_, {}, [](auto& one) { return one.second.bytes; }));
  }
}

bool SendQueue::pop(Instant now, ByteVector& out) {
  while (!flows_.empty()) {
    const auto next =
        std::ranges::min_element(flows_, {}, [](auto& one) { return one.second.sent; });
    Flow& flow = next->second;
    const Run& run = flow.runs.front();
    const bool is_fresh = now < run.expires;
    if (is_fresh) {
      write_record(run.bytes, run.segment_size, out);
      // A flow that ends and begins again and again must not be first each time.
      turn_ = flow.sent + (flow.runs.size() == 1 ? run.bytes.size() : 0);
      flow.sent += run.bytes.size();
    }
    remove_first(next);
    if (is_fresh) return true;
  }
  return false;
}

void SendQueue::remove_first(Flows::iterator flow) {
  const std::size_t memory = flow->second.runs.front().memory();
  bytes_ -= memory;
  flow->second.bytes -= memory;
  flow->second.runs.pop_front();
  if (flow->second.runs.empty()) flows_.erase(flow);
}

}  // namespace ginnel::transport
