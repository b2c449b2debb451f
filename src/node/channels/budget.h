// Memory accounting for all channels of a node (64 MiB by default). It covers unacknowledged
// outgoing messages and partial or unconsumed incoming ones. Segments in KCP receive windows are
// accounted separately, so they cannot starve messages. Control streams are exempt.
//
//   MemoryBudget budget(64 MiB);
//   PeerBudget peer(budget);
//   if (!peer.try_charge_receive(size)) ...  // retry after budget.take_freed()
//
// Each peer has a quota per direction, so one that declares large messages without sending them, or
// never acknowledges, stalls only its own traffic. Runs on the node thread.
#pragma once
#include <algorithm>
#include <cstddef>
#include <utility>

#include "proto/wire/kcp_stream.h"

namespace ginnel::node {

// Default limit on unacknowledged bytes per channel.
inline constexpr std::size_t kChannelWindowBytes = std::size_t{1} << 20;
// Limit on high-BDP paths: 100 Mbit/s at 300 ms.
inline constexpr std::size_t kChannelWindowMax = std::size_t{4} << 20;
// Limit on lossy paths, where each lost transmission blocks later data for another RTT: six RTTs at
// 100 Mbit/s and 200 ms.
inline constexpr std::size_t kLossyWindowMax = std::size_t{16} << 20;
// Default KCP packet size. Fits the minimum MTU (1280 - IPv6 40 - UDP 8 - relay 16 - WireGuard 32 -
// frame header 3 - epochs 4 - NUMBERED 7) even with WireGuard's 16-byte padding.
inline constexpr std::size_t kBaseKcpPacketBytes = 1153;
// Limit on the span of unacknowledged sequence numbers. Segments beyond it are dropped.
inline constexpr std::uint16_t kWindowSegmentsMax = 16384;
// Charged per queued message or stored segment in addition to its size.
inline constexpr std::size_t kQueueEntryOverheadBytes = 96;

inline constexpr std::size_t kLargestMessageBytes =
    wire::kRecordBytesMax + wire::kMessageHeaderBytes;
// Available to each peer in each direction, even when the node's budget is exhausted.
inline constexpr std::size_t kPeerGuaranteedBytes = std::size_t{256} << 10;
// Per-peer limit in each direction. Fits the largest message alongside unconsumed small ones.
inline constexpr std::size_t kPeerBytesMax = kLargestMessageBytes + kPeerGuaranteedBytes;
// Replies may exceed kPeerBytesMax by this much. The quota may be full of messages for a handler
// that is waiting for a reply.
inline constexpr std::size_t kReplyReserveBytes = std::size_t{4} << 20;
// Limits on unread KCP segments per peer and per node, at which receive windows close.
// kPeerGuaranteedBytes applies here too.
inline constexpr std::size_t kPeerWindowBytes = std::size_t{16} << 20;
inline constexpr std::size_t kWindowBytesMax = 3 * kPeerWindowBytes;
// Always available to each KCP stream at both ends, so that an active reader makes progress.
inline constexpr std::size_t kStreamGuaranteedBytes = std::size_t{16} << 10;
// Cap on a stream's unsent or unread bytes while other streams use half the peer's quota. Keeps
// stalled streams from starving active ones.
inline constexpr std::size_t kStreamBacklogBytes = std::size_t{128} << 10;
// Stream data is sent in messages of at most this size. Only complete messages are readable.
inline constexpr std::size_t kStreamChunkBytes = std::size_t{32} << 10;
// Byte streams are often paused, as downloads are. Their backlog is therefore also capped while the
// node's other streams buffer this much in the same direction.
inline constexpr std::size_t kByteStreamPressureBytes = std::size_t{2} << 20;
// Reserved for receiving. Lets one peer's largest message arrive while another uses its full quota,
// and prevents deadlock between two nodes whose budgets are full of messages for each other.
inline constexpr std::size_t kReceiveReserveBytes = kPeerBytesMax + kLargestMessageBytes;

class MemoryBudget {
 public:
  explicit MemoryBudget(std::size_t limit_bytes,
                        std::size_t receive_reserve_bytes = kReceiveReserveBytes)
      : limit_(limit_bytes), reserve_(std::min(receive_reserve_bytes, limit_bytes)) {}

  // Does not check the limit: PeerBudget enforces it, and guaranteed bytes may exceed the total.
  void charge_send(std::size_t bytes) { send_bytes_ += bytes; }
  void charge_receive(std::size_t bytes) { receive_bytes_ += bytes; }
  void release_send(std::size_t bytes) { release(send_bytes_, bytes); }
  void release_receive(std::size_t bytes) { release(receive_bytes_, bytes); }

  std::size_t used() const { return send_bytes_ + receive_bytes_; }
  std::size_t send_bytes() const { return send_bytes_; }
  std::size_t window_bytes() const { return window_bytes_; }
  std::size_t receive_available() const { return limit_ - std::min(used(), limit_); }
  std::size_t send_available() const {
    const std::size_t max_bytes = limit_ - reserve_;
    return std::min(receive_available(), max_bytes - std::min(send_bytes_, max_bytes));
  }
  void charge_window(std::size_t bytes) { window_bytes_ += bytes; }
  void release_window(std::size_t bytes) { window_bytes_ -= bytes; }
  std::size_t window_available() const {
    return kWindowBytesMax - std::min(window_bytes_, kWindowBytesMax);
  }
  // Records that a caller is waiting for space.
  void mark_exhausted() { exhausted_ = true; }
  // Returns true once when space is released after a failed charge.
  bool take_freed() { return std::exchange(freed_, false); }

 private:
  void release(std::size_t& account, std::size_t bytes) {
    account -= std::min(bytes, account);
    if (bytes > 0 && std::exchange(exhausted_, false)) freed_ = true;
  }

  std::size_t limit_;
  std::size_t reserve_;
  std::size_t send_bytes_ = 0;
  std::size_t receive_bytes_ = 0;
  std::size_t window_bytes_ = 0;
  bool exhausted_ = false;
  bool freed_ = false;
};

// One peer's quota. All charges must be released before it is destroyed.
//
// The guaranteed bytes of a peer's streams can add up to more than the node's whole budget. The
// limit on streams covers that memory, so the node is not charged for it, and other peers are
// unaffected.
class PeerBudget {
 public:
  explicit PeerBudget(MemoryBudget& node_budget) : node_budget_(node_budget) {}

  // Returns false without charging if there is no space; see MemoryBudget::take_freed(). Up to
  // `guaranteed` bytes are always accepted. `extra_quota` raises the limit for this peer.
  bool try_charge_send(std::size_t bytes, std::size_t guaranteed = 0, std::size_t extra_quota = 0) {
    if (bytes > std::max(send_available(extra_quota), guaranteed)) return reject();
    node_budget_.charge_send(part_below(kSendChargeMax, send_bytes_, bytes));
    send_bytes_ += bytes;
    return true;
  }
  bool try_charge_receive(std::size_t bytes, std::size_t extra_quota = 0) {
    if (bytes >
        available(receive_bytes_, kPeerBytesMax + extra_quota, node_budget_.receive_available()))
      return reject();
    receive_bytes_ += bytes;
    node_budget_.charge_receive(bytes);
    return true;
  }
  void release_send(std::size_t bytes) {
    send_bytes_ -= bytes;
    node_budget_.release_send(part_below(kSendChargeMax, send_bytes_, bytes));
  }
  void release_receive(std::size_t bytes) {
    receive_bytes_ -= bytes;
    node_budget_.release_receive(bytes);
  }
  std::size_t send_available(std::size_t extra_quota = 0) const {
    return available(send_bytes_, kPeerBytesMax + extra_quota, node_budget_.send_available());
  }
  void charge_window(std::size_t bytes) {
    node_budget_.charge_window(part_below(kWindowChargeMax, window_bytes_, bytes));
    window_bytes_ += bytes;
  }
  void release_window(std::size_t bytes) {
    window_bytes_ -= bytes;
    node_budget_.release_window(part_below(kWindowChargeMax, window_bytes_, bytes));
  }
  std::size_t window_available() const {
    return available(window_bytes_, kPeerWindowBytes, node_budget_.window_available());
  }
  void mark_exhausted() { node_budget_.mark_exhausted(); }
  const MemoryBudget& node() const { return node_budget_; }

 private:
  static constexpr std::size_t kSendChargeMax = kPeerBytesMax + kReplyReserveBytes;
  static constexpr std::size_t kWindowChargeMax = kPeerWindowBytes + 2 * kByteStreamPressureBytes;

  // How many of the `bytes` on top of `base` lie below `limit`.
  static std::size_t part_below(std::size_t limit, std::size_t base, std::size_t bytes) {
    return std::min(bytes, limit - std::min(base, limit));
  }
  static std::size_t available(std::size_t used, std::size_t peer_limit,
                               std::size_t node_available) {
    const auto remaining = [used](std::size_t limit) { return limit - std::min(used, limit); };
    return std::max(remaining(kPeerGuaranteedBytes),
                    std::min(remaining(peer_limit), node_available));
  }
  bool reject() {
    mark_exhausted();
    return false;
  }

  MemoryBudget& node_budget_;
  std::size_t send_bytes_ = 0;     // at most the quota plus the per-stream guarantees
  std::size_t receive_bytes_ = 0;  // at most the quota
  std::size_t window_bytes_ = 0;
};

}  // namespace ginnel::node
