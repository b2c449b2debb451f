// Moves a core's datagrams to a sink and its events to `deliver`. Shared by the event loop, the
// simulator and the fuzzers.
#pragma once
#include <optional>
#include <utility>

#include "base/core.h"

namespace ginnel {

// slot() returns the buffer for the next datagram, or an empty span if the socket
// is full.
template <class O>
concept DatagramSink = requires(O& sink, const Transmit& transmit) {
  { sink.slot() } -> std::convertible_to<std::span<std::byte>>;
  sink.commit(transmit);
};

// Stops polling for datagrams when the sink is full, leaving the rest in the core's bounded
// queue.
template <TimedCore C, DatagramSink O, class OnEvent>
void drain_output(C& core, Instant now, O& sink, OnEvent&& deliver) {
  for (std::span<std::byte> slot = sink.slot(); !slot.empty(); slot = sink.slot()) {
    const auto transmit = core.poll_transmit(now, slot);
    if (!transmit) break;
    sink.commit(*transmit);
  }
  while (auto event = core.poll_event()) deliver(*std::move(event));
}

// Like drain_output(), but also returns the core's next timeout.
template <TimedCore C, DatagramSink O, class OnEvent>
std::optional<Instant> drain(C& core, Instant now, O& sink, OnEvent&& deliver) {
  drain_output(core, now, sink, std::forward<OnEvent>(deliver));
  return core.next_timeout();
}

}  // namespace ginnel
