// In-flight packets. The pool reuses buffers to avoid per-packet allocation.
#pragma once
#include <deque>
#include <optional>
#include <vector>

#include "base/address.h"
#include "base/bytes.h"
#include "sim/world/ids.h"

namespace ginnel::sim {

// A packet's position when its event fires.
enum class Stage : std::uint8_t {
  kMedium,    // past the sender's uplink, in the zone of `at`
  kDownlink,  // about to enter the downlink of `at`
  kDevice,    // past the downlink of `at`
};

struct Packet {
  Endpoint source;
  Endpoint target;
  std::uint8_t ttl = 64;
  std::uint8_t ecn = 0;
  Stage stage = Stage::kMedium;
  AttachmentId at;
  ByteVector bytes;  // the UDP payload

  std::size_t ip_bytes() const {
    constexpr std::size_t kUdpHeader = 8;
    return bytes.size() + kUdpHeader + (target.address.is_v4() ? 20 : 40);
  }
};

class PacketPool {
 public:
  // Packets beyond this limit are dropped and counted.
  static constexpr std::uint32_t kPacketsMax = 1 << 18;

  std::optional<std::uint32_t> acquire() {
    if (!free_.empty()) {
      const std::uint32_t index = free_.back();
      free_.pop_back();
      return index;
    }
    if (packets_.size() == kPacketsMax) return std::nullopt;
    packets_.emplace_back();
    return static_cast<std::uint32_t>(packets_.size() - 1);
  }
  void release(std::uint32_t index) { free_.push_back(index); }
  // The reference is valid until the packet is released.
  Packet& operator[](std::uint32_t index) { return packets_[index]; }
  std::size_t in_use() const { return packets_.size() - free_.size(); }

 private:
  std::deque<Packet> packets_;
  std::vector<std::uint32_t> free_;
};

}  // namespace ginnel::sim
