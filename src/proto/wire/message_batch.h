// A batch is a sequence of messages in the framing of a KCP stream (kcp_stream.h). It passes
// between threads, processes and KCP as one buffer, so the cost of each step is shared by its
// messages.
#pragma once
#include "base/reader.h"
#include "proto/wire/kcp_stream.h"

namespace ginnel::wire {

struct MessageView {
  std::uint64_t id = 0;
  ConstBytes data;
};

inline void append_message_header(ByteVector& batch, std::uint64_t id, std::size_t size) {
  std::array<std::byte, kMessageHeaderBytes> header;
  Writer(header).u32le(static_cast<std::uint32_t>(size)).u64le(id);
  batch.insert(batch.end(), header.begin(), header.end());
}

inline void append_message(ByteVector& batch, std::uint64_t id, ConstBytes data) {
  append_message_header(batch, id, data.size());
  batch.insert(batch.end(), data.begin(), data.end());
}

// Removes the first message. Returns nullopt, leaving `batch` unchanged, if there is no valid one.
inline std::optional<MessageView> pop_message(ConstBytes& batch) {
  Reader r(batch);
  const std::uint32_t size = r.u32le();
  const std::uint64_t id = r.u64le();
  const ConstBytes data = r.take(size);
  if (!r.ok() || size > kMessageBytesMax) return std::nullopt;
  batch = r.rest();
  return MessageView{id, data};
}

inline std::size_t count_messages(ConstBytes batch) {
  std::size_t count = 0;
  while (pop_message(batch)) ++count;
  return count;
}

}  // namespace ginnel::wire
