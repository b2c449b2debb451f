#include "node/core/events.h"

#include "node/core/reserved_channels.h"

namespace ginnel::node {

Event::Event(Event&& other) noexcept = default;
Event& Event::operator=(Event&& other) noexcept = default;
Event::~Event() = default;

bool Event::is_for_kv() const {
  if (const auto* ready = std::get_if<RequestReady>(this))
    return wire::is_kv_channel(ready->channel);
  if (const auto* result = std::get_if<RequestCompleted>(this))
    return result->call >= kKvRequestCalls;
  const auto* settled = std::get_if<BatchSettled>(this);
  return settled && settled->call >= kKvReplyCalls;
}

}  // namespace ginnel::node
