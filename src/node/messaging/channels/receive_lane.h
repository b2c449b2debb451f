// The receiving end of a lane that the other node owns: KCP segments come in, whole messages go
// out. A message stays until it is taken. Until then KCP's window fills up, and so the sender has
// to wait.
//
// `Stream` splits the byte stream into messages: control::LaneReader for channels,
// control::ControlReader for lane 0. A message's header contains its size, and the budget is
// charged for the whole message before the first byte of its data is read. If it were charged piece
// by piece, parts of several large messages could fill the budget, and none would ever be complete.
// If the rest of a message does not come, its charge is released until more arrives. At least one
// message can always continue: the last one that was charged found room for all its data beside the
// parts of the others.
#pragma once
#include "node/messaging/channels/budget.h"
#include "node/messaging/channels/lane_kcp.h"
#include "node/messaging/channels/send_lane.h"
#include "proto/control/control_message.h"
#include "proto/control/lane.h"

namespace ginnel::node {

template <class Stream>
class ReceiveLane {
 public:
  // `window_max`: for a lane whose sender never has more under way.
  ReceiveLane(std::uint32_t number, PeerBudget& budget, std::uint32_t window_max = kLossyWindowMax)
      : number_(number),
        window_max_(window_max),
        budget_(budget),
        kcp_(number, LaneKcp::End::kReceiving) {}
  ~ReceiveLane() {
    budget_.release_receive(charged_);
    budget_.release_window(held_);
  }
  ReceiveLane(const ReceiveLane&) = delete;
  ReceiveLane& operator=(const ReceiveLane&) = delete;

  std::uint32_t number() const { return number_; }
  LaneKcp& kcp() { return kcp_; }
  const LaneKcp& kcp() const { return kcp_; }
  Stream& stream() { return stream_; }
  const Stream& stream() const { return stream_; }

  bool is_ready() const { return stream_.ready(); }
  bool is_failed() const { return stream_.failed(); }
  // Call it only if is_ready().
  auto take() {
    budget_.release_receive(std::exchange(charged_, 0));
    announced_ = false;
    auto out = stream_.take();
    pull();
    return out;
  }

  // True: a whole message has arrived, even if the budget has no room for it yet.
  bool holds_whole() const {
    if (is_ready()) return true;
    const bool reading = stream_.whole_bytes() > 0 && !is_failed();
    return reading && readable() >= stream_.missing();
  }

  // True: a message has begun, but a part of it is missing.
  bool is_unfinished() const { return stream_.whole_bytes() > 0 && stream_.missing() > 0; }
  // Called regularly. If nothing has arrived since the last call, it releases the budget for the
  // missing part. That part is charged again before the next byte is read.
  void release_stalled() {
    const std::size_t missing = stream_.missing();
    if (std::exchange(missing_before_, missing) != missing || !is_unfinished()) return;
    const std::size_t came = stream_.whole_bytes() - missing;
    if (charged_ > came) budget_.release_receive(std::exchange(charged_, came) - came);
  }

  // Reads from KCP until the next message is complete or the node's budget is used up.
  void pull() {
    while (!stream_.ready() && !stream_.failed() && charge_whole() && read_more()) {
    }
    if (stream_.failed()) discard();
    settle_window();
  }
  // Charges the segments that KCP holds, and closes or opens its window as the peer's share has
  // room. Call it before segments are handled too, since other lanes use the same share. A closed
  // window holds unread bytes, so the pull() that reads them opens it.
  void settle_window() {
    kcp::Kcp* kcp = kcp_.live();
    if (kcp && kcp->receiver().memory_bytes() > kLaneFreeBytes) kcp->release();  // if it is empty
    const std::size_t held = kcp ? kcp->receiver().memory_bytes() : 0;
    if (held > held_) budget_.charge_window(held - held_);
    if (held < held_) budget_.release_window(held_ - held);
    held_ = held;
    if (kcp) kcp->set_receive_bytes_max(window_for(kcp->receiver()));
  }
  // Returns true once for each message that became ready.
  bool take_news() {
    if (!stream_.ready() || announced_) return false;
    return announced_ = true;
  }

 private:
  static constexpr std::size_t kReadBytes = 16 * 1024;

  std::size_t window_for(const kcp::Receiver& receiver) const {
    const std::size_t room = budget_.window_room();
    if (room < kLaneFreeBytes) return kLaneFreeBytes;
    const bool is_tight = room + held_ < kPeerWindowBytes / 2;
    if (is_tight && readable() >= kLaneBacklogBytes) return kLaneBacklogBytes;
    const std::size_t most = receiver.has_holes() ? kLossyWindowMax : kChannelWindowMax;
    return std::min({receiver.held_bytes() + room, most, std::size_t{window_max_}});
  }
  std::size_t readable() const { return kcp_.live() ? kcp_.live()->next_size().value_or(0) : 0; }
  bool charge_whole() {
    const std::size_t whole = stream_.whole_bytes();
    if (whole <= charged_) return true;
    if (!budget_.try_charge_receive(whole - charged_)) return false;
    charged_ = whole;
    return true;
  }
  // Never reads past the current header or message, since the next one is not charged yet.
  bool read_more() {
    if (readable() == 0) return false;
    std::array<std::byte, kReadBytes> bytes;
    const auto got = kcp_.live()->read(Bytes(bytes).first(std::min(stream_.missing(), kReadBytes)));
    if (!got) return false;
    stream_.feed(ConstBytes(bytes).first(*got));
    return *got > 0;
  }
  // For a lane that broke the format: KCP still acknowledges its data, but nothing is kept.
  void discard() {
    std::array<std::byte, 4096> sink{};
    while (readable() > 0 && kcp_.live()->read(sink)) {
    }
    budget_.release_receive(std::exchange(charged_, 0));
  }

  const std::uint32_t number_;
  const std::uint32_t window_max_;  // bytes
  PeerBudget& budget_;
  LaneKcp kcp_;
  Stream stream_;
  std::size_t charged_ = 0;  // for the current message: all of it, the part that came, or nothing
  std::size_t held_ = 0;     // in KCP's window
  std::size_t missing_before_ = 0;  // as of the last release_stalled()
  bool announced_ = false;
};

}  // namespace ginnel::node
