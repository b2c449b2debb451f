// KCP receive side: the reassembly buffer and the pending ACKs.
//
//   [head ... rcv_nxt)               in order, readable; at most one window
//   [rcv_nxt ... rcv_nxt + window)   out of order
//
// An out-of-order segment is accepted if the whole buffer fits in `receive_bytes_max`; the next
// in-order segment is accepted if the readable part does. This bounds the buffer at 2 *
// receive_bytes_max plus one segment, and ensures that a gap can always be filled. Acknowledged
// segments are never discarded.
#pragma once
#include <map>
#include <optional>

#include "proto/kcp/ack_list.h"
#include "proto/kcp/config.h"

namespace ginnel::kcp {

class Receiver {
 public:
  // `config` must be clamped.
  explicit Receiver(const Config& config);

  // Returns true for new data and false for a duplicate. Both are acknowledged.
  Result<bool, Drop> on_push(const Segment& segment);

  // Size of the next complete message or of the readable stream data, if any.
  std::optional<std::size_t> next_size() const;
  bool has_next() const {
    return head_ != nxt_ && (stream_ || readable_segments() > at(head_).frg);
  }
  // In message mode, the next message must also fit in `capacity`.
  bool can_read(std::size_t capacity) const {
    return has_next() && (stream_ || peek_size() <= capacity);
  }
  // Reads one message, or as much stream data as fits. Requires can_read().
  std::size_t read(Bytes out);
  // True if the message at the head can never be read: the buffer is full and the message is still
  // incomplete.
  bool is_stuck() const;

  Sn nxt() const { return nxt_; }
  std::uint16_t window() const;  // advertised window, in segments
  AckList& acks() { return acks_; }
  const AckList& acks() const { return acks_; }
  bool has_received(Sn sn) const;
  bool has_holes() const { return buffered_bytes() != in_order_bytes_; }
  std::size_t buffered_bytes() const { return buffered_bytes_; }
  std::uint32_t readable_segments() const { return static_cast<std::uint32_t>(nxt_ - head_); }
  // Returns true once after a zero window reopens (IKCP_ASK_TELL).
  bool take_reopened();

 private:
  struct InSegment {
    std::uint8_t frg = 0;
    ByteVector payload;
  };
  const InSegment& at(Sn sn) const { return segments_.at(sn.value()); }
  bool is_window_closed() const;
  bool has_space_for(const Segment& segment) const;
  void store(const Segment& segment);
  void advance_nxt();
  void skip_empty();
  void release_head();
  std::size_t peek_size() const;
  std::size_t read_stream(Bytes out);
  std::size_t read_message(Bytes out);

  const bool stream_;
  const std::uint32_t window_max_;
  std::size_t bytes_max_;
  std::map<std::uint32_t, InSegment> segments_;  // by sn
  AckList acks_;
  Sn head_;
  Sn nxt_;                     // head_ <= nxt_ <= head_ + window_max_
  std::size_t head_read_ = 0;  // bytes of the head segment that were read (stream)
  std::size_t buffered_bytes_ = 0;
  std::size_t in_order_bytes_ = 0;  // payload bytes before nxt_
  std::size_t segment_bytes_max_;   // largest payload seen; converts bytes to wnd
  bool reopened_ = false;
};

}  // namespace ginnel::kcp
