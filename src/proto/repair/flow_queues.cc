#include "proto/repair/flow_queues.h"

#include <algorithm>

namespace ginnel::repair {

void FlowQueues::push(std::uint16_t flow, Item item, bool is_tcp) {
  Queue& queue = queues_[flow];
  queue.items.push(item);
  queue.bytes += item.bytes;
  ++packets_;
  if (queue.is_listed) return;
  queue.is_listed = true;
  queue.is_tcp = is_tcp;
  tcp_flows_ += is_tcp;
  queue.credit = kTurnBytes;
  fresh_.push(flow);
}

// While `queue` is in no list.
std::int64_t FlowQueues::turn_of(const Queue& queue) const {
  if (queue.is_tcp) return kTurnBytes;
  const std::size_t turns = tcp_flows_ / (flows() + 1 - tcp_flows_);
  return kTurnBytes * static_cast<std::int64_t>(std::clamp<std::size_t>(turns, 1, kTurnsMax));
}

std::optional<std::uint16_t> FlowQueues::next() {
  for (;;) {
    const bool is_fresh = !fresh_.empty();
    if (!is_fresh && others_.empty()) return std::nullopt;
    Fifo<std::uint16_t>& list = is_fresh ? fresh_ : others_;
    const std::uint16_t flow = list.front();
    Queue& queue = queues_[flow];
    if (queue.credit > 0 && !queue.items.empty()) return flow;
    list.pop();
    if (queue.items.empty() && !is_fresh) {
      queue.is_listed = false;
      tcp_flows_ -= queue.is_tcp;
      continue;
    }
    // An empty one stays for a turn, so that it does not come first again with each packet.
    if (queue.credit <= 0) queue.credit += turn_of(queue);
    others_.push(flow);
  }
}

FlowQueues::Item FlowQueues::pop(std::uint16_t flow) {
  Queue& queue = queues_[flow];
  const Item item = queue.items.pop();
  queue.items.shrink();  // else each flow in turn could take the room of all
  queue.bytes -= item.bytes;
  queue.credit -= item.bytes;
  --packets_;
  return item;
}

}  // namespace ginnel::repair
