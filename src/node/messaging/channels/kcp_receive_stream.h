// The receiving end of a KCP stream; reassembles segments into messages. An unconsumed message
// fills the KCP window, which applies backpressure.
//
// `Decoder` frames the byte stream: KcpStreamReader for channels, ControlReader for the control
// stream.
//
// The budget is charged for a whole message as soon as its header is read. Charging incrementally
// could deadlock, with partial messages filling the budget. A stalled message gives up the
// reservation for its missing bytes until more arrive. The most recently charged message can always
// complete.
#pragma once
#include "node/messaging/channels/budget.h"
#include "node/messaging/channels/kcp_send_stream.h"
#include "node/messaging/channels/lazy_kcp.h"
#include "proto/wire/control_message.h"
#include "proto/wire/kcp_stream.h"

namespace ginnel::node {

template <class Decoder>
class KcpReceiveStream {
 public:
  // `window_max` caps the window if the sender is known to have a lower limit.
  KcpReceiveStream(std::uint32_t number, PeerBudget& budget,
                   std::uint32_t window_max = kLossyWindowMax)
      : number_(number),
        window_max_(window_max),
        budget_(budget),
        kcp_(number, LazyKcp::Direction::kReceiving) {}
  ~KcpReceiveStream() {
    budget_.release_receive(charged_);
    budget_.release_window(window_bytes_);
  }
  KcpReceiveStream(const KcpReceiveStream&) = delete;
  KcpReceiveStream& operator=(const KcpReceiveStream&) = delete;

  std::uint32_t number() const { return number_; }
  LazyKcp& kcp() { return kcp_; }
  const LazyKcp& kcp() const { return kcp_; }
  Decoder& decoder() { return decoder_; }
  const Decoder& decoder() const { return decoder_; }

  bool is_ready() const { return decoder_.ready(); }
  bool is_failed() const { return decoder_.failed(); }
  // Requires is_ready().
  auto take() {
    budget_.release_receive(std::exchange(charged_, 0));
    notified_ = false;
    auto out = decoder_.take();
    pull();
    return out;
  }

  // Moves the leading messages that need no acknowledgment to `batch`, until it has `limit` bytes.
  // Unlike take(), it neither allocates nor updates the window for each one.
  void take_plain(ByteVector& batch, std::size_t limit) {
    while (is_ready() && batch.size() < limit) {
      const std::uint64_t id = decoder_.peek_header().message_id;
      if (id != 0 && id != wire::kPublishedMessageId) break;
      budget_.release_receive(std::exchange(charged_, 0));
      notified_ = false;
      auto message = decoder_.take();
      if (batch.empty()) {
        batch.reserve(wire::kMessageHeaderBytes + message.body.size() +
                      std::min(readable(), limit));
      }
      wire::append_message(batch, 0, message.body);
      if (!read_more() || !reserve_message()) break;
      // The buffer must not be larger than what was charged for.
      if (message.body.capacity() <= charged_) decoder_.reuse(std::move(message.body));
      read_message();
    }
  }

  // Returns true if a complete message is buffered, even if it is waiting for budget.
  bool has_complete_message() const {
    if (is_ready()) return true;
    const bool reading = decoder_.message_size() > 0 && !is_failed();
    return reading && readable() >= decoder_.bytes_needed();
  }

  bool has_partial_message() const {
    return decoder_.message_size() > 0 && decoder_.bytes_needed() > 0;
  }
  // Call periodically. Releases the reservation for the missing bytes if there was no progress
  // since the last call. They are charged again before reading resumes.
  void release_stalled() {
    const std::size_t missing = decoder_.bytes_needed();
    if (std::exchange(missing_before_, missing) != missing || !has_partial_message()) return;
    const std::size_t received = decoder_.message_size() - missing;
    if (charged_ > received) budget_.release_receive(std::exchange(charged_, received) - received);
  }

  // Reads from KCP until the next message is complete or the node's budget is used up.
  void pull() {
    read_message();
    if (decoder_.failed()) discard();
    update_window();
  }
  // Charges for buffered segments and resizes the window to the peer's remaining quota. Also call
  // it before handling segments, since other streams share the quota. A closed window always has
  // unread bytes, so pull() reopens it.
  void update_window() {
    kcp::Kcp* kcp = kcp_.active();
    if (kcp && kcp->receiver().memory_bytes() > kStreamGuaranteedBytes) kcp->release();  // if empty
    const std::size_t window_bytes = kcp ? kcp->receiver().memory_bytes() : 0;
    if (window_bytes > window_bytes_) budget_.charge_window(window_bytes - window_bytes_);
    if (window_bytes < window_bytes_) budget_.release_window(window_bytes_ - window_bytes);
    window_bytes_ = window_bytes;
    if (kcp) kcp->set_receive_bytes_max(window_for(kcp->receiver()));
  }
  // Returns true once for each message that became ready.
  bool take_ready_event() {
    if (!decoder_.ready() || notified_) return false;
    return notified_ = true;
  }

 private:
  static constexpr std::size_t kReadBytes = 16 * 1024;

  std::size_t window_for(const kcp::Receiver& receiver) const {
    const std::size_t available = budget_.window_available();
    if (available < kStreamGuaranteedBytes) return kStreamGuaranteedBytes;
    const bool under_pressure = available + window_bytes_ < kPeerWindowBytes / 2;
    if (under_pressure && readable() >= kStreamBacklogBytes) return kStreamBacklogBytes;
    const std::size_t max_bytes = receiver.has_holes() ? kLossyWindowMax : kChannelWindowMax;
    return std::min({receiver.buffered_bytes() + available, max_bytes, std::size_t{window_max_}});
  }
  std::size_t readable() const {
    return kcp_.active() ? kcp_.active()->next_size().value_or(0) : 0;
  }
  void read_message() {
    while (!decoder_.ready() && !decoder_.failed() && reserve_message() && read_more()) {
    }
  }
  bool reserve_message() {
    const std::size_t total = decoder_.message_size();
    if (total <= charged_) return true;
    if (!budget_.try_charge_receive(total - charged_)) return false;
    charged_ = total;
    return true;
  }
  // Never reads past the current header or message, since the next one is not charged yet.
  bool read_more() {
    if (readable() == 0) return false;
    std::array<std::byte, kReadBytes> bytes;
    const auto got =
        kcp_.active()->read(Bytes(bytes).first(std::min(decoder_.bytes_needed(), kReadBytes)));
    if (!got) return false;
    decoder_.feed(ConstBytes(bytes).first(*got));
    return *got > 0;
  }
  // After a framing error, data is still acknowledged but discarded.
  void discard() {
    std::array<std::byte, 4096> sink{};
    while (readable() > 0 && kcp_.active()->read(sink)) {
    }
    budget_.release_receive(std::exchange(charged_, 0));
  }

  const std::uint32_t number_;
  const std::uint32_t window_max_;  // bytes
  PeerBudget& budget_;
  LazyKcp kcp_;
  Decoder decoder_;
  std::size_t charged_ = 0;         // for the current message
  std::size_t window_bytes_ = 0;    // charged for KCP's window
  std::size_t missing_before_ = 0;  // as of the last release_stalled()
  bool notified_ = false;
};

}  // namespace ginnel::node
