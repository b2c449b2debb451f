// PathAgent's bounded transmit queue.
#pragma once
#include <deque>
#include <variant>

#include "base/core.h"
#include "proto/path/wire.h"

namespace ginnel::path {

struct Outgoing {
  PathId path;
  Endpoint to;
  std::uint8_t ttl = 0;  // 0 for the default
  std::variant<CallMeMaybe, Probe, ProbeResponse, Measure, MeasureAck> body;
  Address source{};  // set for a response, which must come from the probed address
};

class OutgoingQueue {
 public:
  // At the limit a new frame is dropped, as if the network had lost it.
  static constexpr std::size_t kMax = 64;

  void push(Outgoing frame) {
    if (queue_.size() < kMax) queue_.push_back(std::move(frame));
  }
  bool empty() const { return queue_.empty(); }

  // Encodes the next frame into `slot`. Frames that do not fit, such as large MTU probes, are
  // dropped.
  std::optional<Transmit> poll(Bytes slot) {
    while (!queue_.empty()) {
      const Outgoing frame = std::move(queue_.front());
      queue_.pop_front();
      const auto write = [&](const auto& body) { return wire::write_frame(body, slot); };
      const std::size_t size = std::visit(write, frame.body);
      if (size == 0) continue;
      return Transmit{.path = frame.path,
                      .to = frame.to,
                      .source = frame.source,
                      .size = size,
                      .ttl = frame.ttl};
    }
    return std::nullopt;
  }

 private:
  std::deque<Outgoing> queue_;
};

}  // namespace ginnel::path
