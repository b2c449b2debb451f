#include "proto/tunnel_arq/flow_queues.h"

#include <algorithm>

#include "proto/recovery/tunables.h"

namespace ginnel::tunnel_arq {

void FlowQueues::push(std::uint16_t flow, Item item, bool is_tcp) {
  Queue& queue = queues_[flow];
  queue.items.push(item);
  queue.bytes += item.bytes;
  ++packets_;
  if (queue.is_active) return;
  queue.is_active = true;
  queue.is_tcp = is_tcp;
  tcp_flows_ += is_tcp;
  queue.deficit = kTunables.queue.quantum_bytes;
  new_flows_.push(flow);
}

// `queue` must not be in either list.
std::int64_t FlowQueues::quantum_for(const Queue& queue) const {
  if (queue.is_tcp) return kTunables.queue.quantum_bytes;
  const std::size_t weight = tcp_flows_ / (active_flows() + 1 - tcp_flows_);
  return kTunables.queue.quantum_bytes *
         static_cast<std::int64_t>(std::clamp<std::size_t>(weight, 1, kTunables.queue.weight_max));
}

std::optional<std::uint16_t> FlowQueues::next() {
  for (;;) {
    const bool is_new = !new_flows_.empty();
    if (!is_new && old_flows_.empty()) return std::nullopt;
    Fifo<std::uint16_t>& list = is_new ? new_flows_ : old_flows_;
    const std::uint16_t flow = list.front();
    Queue& queue = queues_[flow];
    if (queue.deficit > 0 && !queue.items.empty()) return flow;
    list.pop();
    if (queue.items.empty() && !is_new) {
      queue.is_active = false;
      tcp_flows_ -= queue.is_tcp;
      continue;
    }
    // An empty new flow moves to the old list, so that it cannot regain priority with every packet.
    if (queue.deficit <= 0) queue.deficit += quantum_for(queue);
    old_flows_.push(flow);
  }
}

FlowQueues::Item FlowQueues::pop(std::uint16_t flow) {
  Queue& queue = queues_[flow];
  const Item item = queue.items.pop();
  queue.items.shrink();  // otherwise every queue could retain its peak size
  queue.bytes -= item.bytes;
  queue.deficit -= item.bytes;
  --packets_;
  return item;
}

}  // namespace ginnel::tunnel_arq
