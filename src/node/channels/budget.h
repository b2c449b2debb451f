// Memory accounting for all channels of a node (64 MiB by default). It covers unacknowledged
// outgoing messages and partial or unconsumed incoming ones. Segments in KCP receive windows are
// accounted separately, so they cannot starve messages. Control streams are exempt.
//
//   MemoryBudget budget(64 MiB);
//   PeerBudget peer(budget);
//   if (!peer.try_charge_receive(size)) ...  // retry after budget.take_freed()
//
// On a path with a large bandwidth-delay product, the node's WindowBudget grants a peer more (see
// window_growth.h). The peer's bytes count against that grant first, and only the rest is charged
// here.
//
// Each peer has a quota per direction, so one that declares large messages without sending them, or
// never acknowledges, stalls only its own traffic. Runs on the node thread.
#pragma once
#include <algorithm>
#include <cstddef>
#include <memory>
#include <optional>
#include <utility>

#include "base/message_pool.h"
#include "node/channels/window_growth.h"
#include "proto/wire/kcp_stream.h"

namespace ginnel::node {

// Default limit on unacknowledged bytes per channel.
inline constexpr std::size_t kChannelWindowBytes = std::size_t{1} << 20;
// Limit without a grant: 100 Mbit/s at 300 ms.
inline constexpr std::size_t kChannelWindowMax = std::size_t{4} << 20;
// The same on lossy paths, where each lost transmission blocks later data for another RTT: six RTTs
// at 100 Mbit/s and 200 ms.
inline constexpr std::size_t kLossyWindowMax = std::size_t{16} << 20;
// Limit with a grant. It fills kWindowSegmentsMax, which is 1 Gbit/s at about 170 ms.
inline constexpr std::size_t kGrownWindowMax = std::size_t{24} << 20;
// A window is this many BDPs, so that it never holds back a sender that doubles its rate each RTT.
inline constexpr std::size_t kWindowBdps = 4;
// Default KCP packet size. Fits the minimum MTU (1280 - IPv6 40 - UDP 8 - relay 16 - WireGuard 32 -
// frame header 3 - epochs 4 - NUMBERED 7) even with WireGuard's 16-byte padding.
inline constexpr std::size_t kBaseKcpPacketBytes = 1153;
// Limit on the span of unacknowledged sequence numbers. Segments beyond it are dropped.
inline constexpr std::uint16_t kWindowSegmentsMax = 16384;
// What a byte stream may send before the first window update, which takes an RTT. This covers
// kChannelWindowBytes. A receiver that has less space drops the excess.
inline constexpr std::uint16_t kFirstWindowSegments = 1024;
// Charged per queued message or stored segment in addition to its size.
inline constexpr std::size_t kQueueEntryOverheadBytes = 96;

inline constexpr std::size_t kLargestMessageBytes =
    wire::kParcelBytesMax + wire::kMessageHeaderBytes;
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

// What the KCP streams of applications share with the rest of the node.
struct SharedBuffers {
  WindowBudget& windows;  // for grants, and for the segments in receive windows
  const std::shared_ptr<MessagePool> messages = std::make_shared<MessagePool>();
};

class MemoryBudget {
 public:
  // `shared` must outlive the budget. Without it, windows keep their base size.
  explicit MemoryBudget(std::size_t limit_bytes,
                        std::size_t receive_reserve_bytes = kReceiveReserveBytes,
                        const SharedBuffers* shared = nullptr)
      : limit_(limit_bytes),
        shared_(shared),
        reserve_(static_cast<std::uint32_t>(std::min(receive_reserve_bytes, limit_bytes))) {}

  const SharedBuffers* shared() const { return shared_; }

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
  void charge_window(std::size_t bytes) {
    window_bytes_ += bytes;
    if (shared_) shared_->windows.charge(bytes);
  }
  void release_window(std::size_t bytes) {
    window_bytes_ -= bytes;
    if (shared_) shared_->windows.release(bytes);
  }
  // For a peer that has charged `held` bytes. Unread segments cannot be taken back, and on a small
  // server one peer's quota is half of the WindowBudget, so they get no more than a grant would.
  std::size_t window_available(std::size_t held = 0) const {
    const std::size_t available = kWindowBytesMax - std::min(window_bytes_, kWindowBytesMax);
    if (!shared_) return available;
    const std::size_t share = shared_->windows.fair_share(held);
    return std::min(available, share - std::min(held, share));
  }
  // Records that a caller is waiting for space.
  void mark_exhausted() { exhausted_ = true; }
  void mark_freed() { freed_ |= std::exchange(exhausted_, false); }
  // Returns true once when space is released after a failed charge.
  bool take_freed() { return std::exchange(freed_, false); }

 private:
  void release(std::size_t& account, std::size_t bytes) {
    account -= std::min(bytes, account);
    if (bytes > 0) mark_freed();
  }

  std::size_t limit_;
  const SharedBuffers* shared_;
  std::size_t send_bytes_ = 0;
  std::size_t receive_bytes_ = 0;
  std::size_t window_bytes_ = 0;
  std::uint32_t reserve_;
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
    const std::size_t before = send_charge();
    send_bytes_ += bytes;
    settle_send(before);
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
    const std::size_t before = send_charge();
    send_bytes_ -= bytes;
    settle_send(before);
    // Space within the grant also ends the wait of this peer's other streams.
    if (growth_) node_budget_.mark_freed();
  }
  void release_receive(std::size_t bytes) {
    receive_bytes_ -= bytes;
    node_budget_.release_receive(bytes);
  }
  std::size_t send_available(std::size_t extra_quota = 0) const {
    const std::size_t in_quota =
        available(excess(send_bytes_, send_granted()), kPeerBytesMax + extra_quota,
                  node_budget_.send_available());
    return excess(send_growth(), send_bytes_) + in_quota;
  }
  void charge_window(std::size_t bytes) {
    const std::size_t before = window_charge();
    window_bytes_ += bytes;
    settle_window(before);
  }
  void release_window(std::size_t bytes) {
    const std::size_t before = window_charge();
    window_bytes_ -= bytes;
    settle_window(before);
  }
  std::size_t window_available() const {
    const std::size_t in_quota =
        available(excess(window_bytes_, receive_granted()), kPeerWindowBytes,
                  node_budget_.window_available(window_charge()));
    return receive_growth(0) + in_quota;
  }
  // The peer's streams are under pressure while less than this is available. It is half of the
  // quota, which on a small server falls with what the others take from the WindowBudget.
  std::size_t window_pressure_threshold() const {
    const SharedBuffers* const shared = node_budget_.shared();
    if (!shared) return kPeerWindowBytes / 2;
    return std::min(kPeerWindowBytes, shared->windows.fair_share(window_charge())) / 2;
  }

  // Each asks for a window of `bytes` more than the base size, for the next one or two
  // kGrantReviewIntervals.
  void request_send_growth(Instant now, std::size_t bytes) {
    change_growth(now, [&](Growth& growth) { growth.send.request(bytes); });
  }
  void request_receive_growth(Instant now, std::size_t bytes) {
    change_growth(now, [&](Growth& growth) { growth.receive.request(bytes); });
  }
  // How many bytes a window may currently add to its base size.
  std::size_t send_growth() const { return growth_ ? growth_->send.allowed() : 0; }
  // The same for a stream that buffers `own` bytes. A reader may pause at any time, and its stream
  // must then take no more than its base size from the quota. So it gets only the part of the grant
  // that the peer's other streams have not filled.
  std::size_t receive_growth(std::size_t own) const {
    return growth_ ? excess(growth_->receive.allowed(), excess(window_bytes_, own)) : 0;
  }
  std::optional<Instant> next_timeout() const {
    return growth_ ? std::optional(growth_->review_at) : std::nullopt;
  }
  void handle_timeout(Instant now) {
    if (!growth_ || now < growth_->review_at) return;
    change_growth(now, [&](Growth& growth) {
      growth.send.review(send_bytes_);
      growth.receive.review(window_bytes_);
      growth.review_at = now + kGrantReviewInterval;
    });
    if (send_granted() == 0 && receive_granted() == 0) growth_.reset();
  }

  std::size_t send_bytes() const { return send_bytes_; }
  // What all streams of the node buffer, as far as it concerns this peer: its own grant counts, but
  // those of other peers do not. Paused streams would otherwise fill the grant unnoticed.
  std::size_t competing_send_bytes() const {
    return node_budget_.send_bytes() + std::min(send_bytes_, send_granted());
  }
  std::size_t competing_window_bytes() const {
    return node_budget_.window_bytes() + std::min(window_bytes_, receive_granted());
  }
  void mark_exhausted() { node_budget_.mark_exhausted(); }
  const MemoryBudget& node() const { return node_budget_; }

 private:
  static constexpr std::size_t kSendChargeMax = kPeerBytesMax + kReplyReserveBytes;
  static constexpr std::size_t kWindowChargeMax = kPeerWindowBytes + 2 * kByteStreamPressureBytes;

  struct Growth {
    Growth(Instant now, WindowBudget& budget)
        : send(&budget), receive(&budget), review_at(now + kGrantReviewInterval) {}
    WindowGrowth send;
    WindowGrowth receive;
    Instant review_at;
  };

  static std::size_t excess(std::size_t bytes, std::size_t limit) {
    return bytes - std::min(bytes, limit);
  }
  std::size_t send_granted() const { return growth_ ? growth_->send.granted() : 0; }
  std::size_t receive_granted() const { return growth_ ? growth_->receive.granted() : 0; }
  // What the node's budget holds for this peer.
  std::size_t send_charge() const {
    return std::min(excess(send_bytes_, send_granted()), kSendChargeMax);
  }
  std::size_t window_charge() const {
    return std::min(excess(window_bytes_, receive_granted()), kWindowChargeMax);
  }
  void settle_send(std::size_t charge_before) {
    node_budget_.charge_send(excess(send_charge(), charge_before));
    node_budget_.release_send(excess(charge_before, send_charge()));
  }
  void settle_window(std::size_t charge_before) {
    node_budget_.charge_window(excess(window_charge(), charge_before));
    node_budget_.release_window(excess(charge_before, window_charge()));
  }
  template <class Change>
  void change_growth(Instant now, Change change) {
    if (!node_budget_.shared()) return;
    if (!growth_) growth_ = std::make_unique<Growth>(now, node_budget_.shared()->windows);
    const std::size_t send_before = send_charge();
    const std::size_t window_before = window_charge();
    change(*growth_);
    settle_send(send_before);
    settle_window(window_before);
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
  std::unique_ptr<Growth> growth_;  // null while the windows have their base size
};

}  // namespace ginnel::node
