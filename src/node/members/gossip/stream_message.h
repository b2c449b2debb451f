// Framing that multiplexes memberlist's streams over one KCP stream.
#pragma once
#include <optional>

#include "base/reader.h"
#include "base/writer.h"

namespace ginnel::node {

// Longer writes are split.
inline constexpr std::size_t kStreamChunkBytesMax = std::size_t{64} << 10;

// kFlood carries a datagram reliably, and belongs to no stream.
enum class StreamOp : std::uint8_t { kOpen = 0, kData = 1, kClose = 2, kFlood = 3 };

struct StreamMessage {
  StreamOp op = StreamOp::kOpen;
  bool opened_by_receiver = false;
  std::uint32_t number = 0;
  ConstBytes data;
};

inline constexpr std::uint8_t kOpenedByReceiverFlag = 0x80;
inline constexpr std::size_t kStreamHeaderBytes = 5;

inline ByteVector write(const StreamMessage& message) {
  ByteVector out(kStreamHeaderBytes + message.data.size());
  const auto op = static_cast<std::uint8_t>(message.op);
  Writer(out)
      .u8(static_cast<std::uint8_t>(op | (message.opened_by_receiver ? kOpenedByReceiverFlag : 0)))
      .u32le(message.number)
      .put(message.data);
  return out;
}

// Returns nullopt if truncated or the operation is unknown. `data` borrows from `bytes`.
inline std::optional<StreamMessage> parse_stream_message(ConstBytes bytes) {
  Reader r(bytes);
  const std::uint8_t first = r.u8();
  StreamMessage out;
  const std::uint8_t op = first & static_cast<std::uint8_t>(~kOpenedByReceiverFlag);
  if (op > static_cast<std::uint8_t>(StreamOp::kFlood)) return std::nullopt;
  out.op = static_cast<StreamOp>(op);
  out.opened_by_receiver = (first & kOpenedByReceiverFlag) != 0;
  out.number = r.u32le();
  if (!r.ok()) return std::nullopt;
  out.data = r.rest();
  return out;
}

}  // namespace ginnel::node
