// The receiving end of a KCP stream; reassembles segments into messages. Unread messages fill the
// window, which applies backpressure.
//
// `Decoder` frames the byte stream: KcpStreamReader for channels, ControlReader for the control
// stream. Data is copied from the packet into the message's final buffer. A segment is stored only
// if it is out of order or its message has no buffer yet.
//
// The budget is charged for a whole message as soon as its header is read. Charging incrementally
// could deadlock, with partial messages filling the budget. A stalled message gives up the
// reservation for its missing bytes until more arrive. The most recently charged message can always
// complete. Messages behind an unread one are charged to the window instead, and so are the
// chunks of byte streams: a few hundred paused ones would otherwise hold the peer's whole quota.
#pragma once
#include <list>
#include <map>

#include "node/channels/budget.h"
#include "proto/kcp/config.h"
#include "proto/wire/control_message.h"

namespace ginnel::node {

template <class Decoder>
class KcpReceiveStream {
 public:
  using Message = decltype(std::declval<Decoder>().take());

  // `window_max` caps the window if the sender is known to have a lower limit.
  KcpReceiveStream(std::uint32_t number, PeerBudget& budget,
                   std::uint32_t window_max = kGrownWindowMax)
      : number_(number), window_max_(window_max), budget_(budget) {}
  ~KcpReceiveStream();
  KcpReceiveStream(const KcpReceiveStream&) = delete;
  KcpReceiveStream& operator=(const KcpReceiveStream&) = delete;

  // Handles PUSH or WASK. Returns false if the segment was dropped and must not be acknowledged.
  bool handle_segment(const kcp::Segment& segment);
  // Decodes stored segments as far as the budget allows, and updates the window.
  void pull();
  // Call periodically. Releases the reservation for the missing bytes if there was no progress
  // since the last call. They are charged again before reading resumes.
  void release_stalled();
  void use_reply_reserve() { extra_quota_ = kReplyReserveBytes; }
  void mark_byte_stream() { is_byte_stream_ = true; }
  // Adds to the base window, as far as the peer's grant allows.
  void set_growth(std::size_t bytes) { growth_ = static_cast<std::uint32_t>(bytes); }

  void request_window_update() { owes_window_update_ = true; }
  bool owes_window_update() const { return owes_window_update_; }
  // Writes a WINS segment if one is due and fits, and returns its header.
  std::optional<kcp::Segment> poll_segment(Writer& out);

  bool is_ready() const { return !ready_.empty(); }
  // Both require is_ready().
  const Message& peek() const { return ready_.front().message; }
  Message take();
  // Returns true once for each message that became the next to take().
  bool take_ready_event() { return is_ready() && !std::exchange(notified_, true); }

  std::uint32_t number() const { return number_; }
  kcp::Sn una() const { return kcp::Sn(static_cast<std::uint32_t>(next_)); }
  Decoder& decoder() { return decoder_; }
  // Returns true if a complete message is buffered, even if it is waiting for budget.
  bool has_complete_message() const {
    return is_ready() ||
           (decoder_.message_size() > 0 && undecoded_bytes_ >= decoder_.bytes_needed());
  }
  bool has_partial_message() const {
    return decoder_.message_size() > 0 && decoder_.bytes_needed() > 0;
  }

 private:
  struct Charge {
    std::uint32_t bytes = 0;
    bool is_window = false;
  };
  struct ReadyMessage {
    Message message;
    Charge charge;
  };

  bool handle_push(const kcp::Segment& segment);
  void store(std::uint64_t index, ConstBytes bytes);
  ConstBytes decode(ConstBytes bytes);
  bool charge_message();
  void release(Charge charge);
  std::size_t decoded_bytes() const;
  std::size_t backlog_bytes() const;
  std::size_t path_window() const;
  std::size_t buffer_limit() const;
  void update_throttle();
  std::uint16_t window() const;

  const std::uint32_t number_;
  const std::uint32_t window_max_;  // bytes
  PeerBudget& budget_;
  std::list<ReadyMessage> ready_;
  Decoder decoder_;
  Charge charge_;  // for the message in decoder_
  // Keyed by index, which is a sequence number that does not wrap.
  std::map<std::uint64_t, ByteVector> stored_;
  std::uint64_t next_ = 0;  // index of the first missing segment
  std::uint64_t advertised_end_ = kcp::kRemoteWindowInitial;
  std::size_t ready_bytes_ = 0;      // charged for ready_
  std::size_t stored_cost_ = 0;      // charged for stored_
  std::size_t in_order_cost_ = 0;    // the part of stored_cost_ before next_
  std::size_t undecoded_bytes_ = 0;  // data in stored_ before next_
  std::size_t front_offset_ = 0;     // decoded bytes of the first stored segment
  std::size_t missing_before_ = 0;   // as of the last release_stalled()
  std::uint32_t segment_bytes_max_ = kBaseKcpPacketBytes - kcp::kHeaderBytes;  // largest so far
  std::uint32_t growth_ = 0;
  std::uint32_t extra_quota_ = 0;
  bool owes_window_update_ = false;
  bool notified_ = false;
  bool is_byte_stream_ = false;
  bool is_throttled_ = false;  // the advertised window is at most kStreamBacklogBytes
};

extern template class KcpReceiveStream<wire::KcpStreamReader>;
extern template class KcpReceiveStream<wire::ControlReader>;

}  // namespace ginnel::node
