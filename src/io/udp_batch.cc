#include "io/udp_batch.h"

#include "base/assert.h"

namespace ginnel::io {

ReceiveBatch::ReceiveBatch(std::size_t slots, std::size_t slot_bytes)
    : slots_(slots),
      slot_bytes_(slot_bytes),
      memory_(std::make_unique_for_overwrite<std::byte[]>(slots * slot_bytes)),
      native_(make_native_batch(slots)) {
  GINNEL_ASSERT(slots > 0);
  received_.reserve(slots);
}

SendBatch::SendBatch(std::size_t messages_max)
    : messages_max_(messages_max), native_(make_native_batch(messages_max)) {
  GINNEL_ASSERT(messages_max > 0);
  messages_.reserve(messages_max);
  failures_.reserve(messages_max);
}

bool SendBatch::add(const Outgoing& message) {
  if (full()) return false;
  GINNEL_ASSERT(message.segment_size == 0 ||
                message.bytes.size() <= message.segment_size * kSegmentsMax);
  messages_.push_back(message);
  return true;
}

void SendBatch::clear() {
  messages_.clear();
  first_ = 0;
  offset_ = 0;
}

}  // namespace ginnel::io
