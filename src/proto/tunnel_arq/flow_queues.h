// Per-flow queues for bulk traffic, served by deficit round robin with priority for new flows (RFC
// 8290). Non-TCP flows are weighted to get as much in total as all TCP flows, since a call cannot
// back off for downloads.
#pragma once
#include <array>
#include <optional>

#include "base/instant.h"
#include "proto/tunnel_arq/fifo.h"
#include "proto/tunnel_arq/frame.h"
#include "proto/tunnel_arq/packet_store.h"

namespace ginnel::tunnel_arq {

class FlowQueues {
 public:
  struct Item {
    Slot slot = kNoSlot;
    std::uint32_t bytes = 0;
  };

  void push(std::uint16_t flow, Item item, bool is_tcp);
  // Returns the flow to pop() next, or nullopt if all are empty.
  std::optional<std::uint16_t> next();
  const Item& front(std::uint16_t flow) const { return queues_[flow].items.front(); }
  Item pop(std::uint16_t flow);
  // Restores the deficit for a packet that was popped but not sent.
  void refund(std::uint16_t flow, std::uint32_t bytes) { queues_[flow].deficit += bytes; }

  bool empty() const { return packets_ == 0; }
  std::size_t active_flows() const { return new_flows_.size() + old_flows_.size(); }
  std::size_t bytes(std::uint16_t flow) const { return queues_[flow].bytes; }

 private:
  struct Queue {
    Fifo<Item> items;
    std::size_t bytes = 0;
    std::int64_t deficit = 0;
    bool is_active = false;
    bool is_tcp = false;
  };
  std::int64_t quantum_for(const Queue& queue) const;

  std::array<Queue, Frame::kFlows> queues_;
  Fifo<std::uint16_t> new_flows_;
  Fifo<std::uint16_t> old_flows_;
  std::size_t packets_ = 0;
  std::size_t tcp_flows_ = 0;  // active ones
};

}  // namespace ginnel::tunnel_arq
