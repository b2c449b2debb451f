// Encrypted datagrams queued for the socket, in one buffer. Each message is a single UDP_SEGMENT
// send: equal-sized datagrams to one destination, of which the last may be shorter.
//
// Allocates only in the constructor.
#pragma once
#include <vector>

#include "base/address.h"
#include "base/bytes.h"
#include "base/core.h"

namespace ginnel::dataplane {

// UDP_MAX_SEGMENTS of linux/udp.h before Linux 6.9.
inline constexpr std::size_t kSegmentsMax = 64;
// Keeps a message below 65536 bytes including IPv6, UDP and Ethernet headers. The kernel accepts up
// to 65507 bytes but would segment those in software (gso_features_check in net/core/dev.c), as it
// would for a full 64 KiB GSO packet from TUN.
inline constexpr std::size_t kMessageBytesMax = 65'400;

struct SealedMessage {
  Endpoint to;
  Address source;  // if unspecified, the kernel chooses
  Bytes bytes;
  std::size_t segment_size = 0;  // of each datagram except the last
  std::size_t segments = 0;
  PathId path = kSocket;

  // Adds a datagram that follows `bytes` in memory. Returns false if it needs a message of its own.
  bool try_append(PathId via, const Endpoint& destination, ConstBytes next) {
    if (next.data() != bytes.data() + bytes.size() || next.size() > segment_size) return false;
    if (bytes.size() != segments * segment_size || segments == kSegmentsMax) return false;
    if (bytes.size() + next.size() > kMessageBytesMax || via != path || destination != to)
      return false;
    bytes = Bytes(bytes.data(), bytes.size() + next.size());
    ++segments;
    return true;
  }
};

class SealedBatch {
 public:
  static constexpr std::size_t kBytes = 4 * kMessageBytesMax;
  static constexpr std::size_t kMessages = 64;

  explicit SealedBatch(std::size_t bytes = kBytes, std::size_t messages = kMessages)
      : buffer_(bytes), messages_max_(messages) {
    messages_.reserve(messages);
  }

  // Reserves space for a datagram of 1 to kMessageBytesMax bytes, appended to the last message if
  // possible. Returns an empty span if the batch is full.
  Bytes allocate(PathId path, const Endpoint& to, const Address& source, std::size_t size) {
    if (size > buffer_.size() - used_) return {};
    const Bytes slot = Bytes(buffer_).subspan(used_, size);
    if (messages_.empty() || messages_.back().source != source ||
        !messages_.back().try_append(path, to, slot)) {
      if (messages_.size() == messages_max_) return {};
      messages_.push_back({to, source, slot, size, 1, path});
    }
    used_ += size;
    return slot;
  }
  // Returns how many datagrams of `size` bytes are guaranteed to fit.
  std::size_t capacity_for(std::size_t size) const {
    const std::size_t per_message = std::min(kSegmentsMax, kMessageBytesMax / size);
    const std::size_t by_messages = (messages_max_ - messages_.size()) * per_message;
    return std::min(by_messages, (buffer_.size() - used_) / size);
  }

  std::span<const SealedMessage> messages() const { return messages_; }
  std::size_t bytes() const { return used_; }
  bool empty() const { return messages_.empty(); }
  // The whole buffer. Its contents do not matter while the batch is empty.
  Bytes memory() { return buffer_; }
  void clear() {
    messages_.clear();
    used_ = 0;
  }

 private:
  ByteVector buffer_;
  std::size_t messages_max_;
  std::size_t used_ = 0;  // of buffer_
  std::vector<SealedMessage> messages_;
};

}  // namespace ginnel::dataplane
