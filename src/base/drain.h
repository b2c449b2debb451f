// Moves a core's datagrams to an outbox and its events to `deliver`. Shared by the event loop, the
// simulator and the fuzzers.
#pragma once
#include <optional>
#include <utility>

#include "base/core.h"

namespace ginnel {

// slot() returns the buffer for the next datagram, or an empty span if the socket
// is full.
template <class O>
concept DatagramSink = requires(O& outbox, const Transmit& transmit) {
  { outbox.slot() } -> std::convertible_to<std::span<std::byte>>;
  outbox.commit(transmit);
};

// Stops polling for datagrams when the outbox is full, leaving the rest in the core's bounded
// queue.
template <TimedCore C, DatagramSink O, class OnEvent>
void drain_output(C& core, Instant now, O& outbox, OnEvent&& deliver) {
  for (std::span<std::byte> slot = outbox.slot(); !slot.empty(); slot = outbox.slot()) {
    const auto transmit = core.poll_transmit(now, slot);
    if (!transmit) break;
    outbox.commit(*transmit);
  }
  while (auto event = core.poll_event()) deliver(*std::move(event));
}

// Like drain_output(), but also returns the core's next timeout.
template <TimedCore C, DatagramSink O, class OnEvent>
std::optional<Instant> drain(C& core, Instant now, O& outbox, OnEvent&& deliver) {
  drain_output(core, now, outbox, std::forward<OnEvent>(deliver));
  return core.next_timeout();
}

}  // namespace ginnel
