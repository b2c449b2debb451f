// KCP send side: segments outgoing data and buffers it until acknowledged.
//
//   [una ... unsent)      sent at least once
//   [unsent ... snd_nxt)  admitted to the window by a flush, not yet polled
//   [snd_nxt ... end)     waiting for the window
//
// flush() and on_sent() are separate steps, so that a segment delayed by a full socket gets its ts,
// deadline and xmit when it is actually sent.
#pragma once
#include <optional>
#include <vector>

#include "base/timers.h"
#include "proto/kcp/byte_ring.h"
#include "proto/kcp/congestion.h"
#include "proto/kcp/fast_ack.h"
#include "proto/kcp/rto_heap.h"
#include "proto/kcp/rtt_estimator.h"
#include "proto/kcp/window_probe.h"

namespace ginnel::kcp {

enum class SendError {
  kBufferFull,  // nothing was accepted; kWritable follows
  kTooLarge,    // exceeds message_bytes_max()
};

struct SenderCounters {
  std::uint64_t sent = 0;          // transmissions of PUSH segments
  std::uint64_t timeouts = 0;      // retransmissions after an RTO
  std::uint64_t fast_resends = 0;  // fast retransmissions
};

class Sender {
 public:
  // `config` must be clamped and must outlive the sender.
  explicit Sender(const Config& config);
  Sender(const Sender&) = delete;
  Sender& operator=(const Sender&) = delete;

  // See Kcp::send().
  Result<std::size_t, SendError> send(ConstBytes bytes) {
    if (config_.framing == Framing::kStream) return append_stream(bytes);
    if (bytes.size() > message_bytes_max()) return Fail(SendError::kTooLarge);
    if (!append_message(bytes)) return Fail(SendError::kBufferFull);
    return bytes.size();
  }
  std::size_t message_bytes_max() const {
    return std::min(kFragmentsMax * mss_, bytes_.bytes_max());
  }
  void set_mss(std::size_t mss) { mss_ = mss; }

  // For each datagram, call begin_input(), then on_header() and on_ack() per segment, then
  // finish_input().
  void begin_input();
  // Returns false if `una` acknowledges unsent data, in which case the segment must be dropped.
  bool on_header(Sn una, std::uint16_t wnd);
  bool on_ack(Instant now, Sn sn, Timestamp ts);
  void finish_input();

  // Selects the segments to send. Returns true if a window probe is due.
  bool flush(Instant now);
  // Whether next_to_send() is valid. Retransmissions precede new data, each in sn order. These are
  // two functions because returning an optional would dominate their cost.
  bool has_sendable() {
    for (; due_next_ < due_.size(); ++due_next_) {
      const Sn sn = due_[due_next_];
      if (sn >= una_ && segments_.at(sn).due) return true;
    }
    return unsent_ < nxt_;
  }
  Sn next_to_send() const { return due_next_ < due_.size() ? due_[due_next_] : unsent_; }
  const OutSegment& segment(Sn sn) const { return segments_.at(sn); }
  void copy_payload(Sn sn, Bytes out) const { bytes_.copy(segments_.at(sn).offset, out); }
  // Records the transmission of next_to_send().
  void on_sent(Instant now, Sn sn);

  // Whether flush() is a no-op until the next send or input.
  bool is_idle() const { return una_ == end_ && remote_window_ > 0; }
  bool take_writable();   // true once when space becomes available
  bool take_dead_link();  // true once after `dead_link` sends of a segment

  Sn una() const { return una_; }
  Sn nxt() const { return nxt_; }
  std::uint32_t remote_window() const { return remote_window_; }
  std::size_t bytes() const { return bytes_.size(); }  // buffered until acknowledged
  std::size_t free_space() const { return bytes_.free_space(); }
  // Frees the buffers if all data is acknowledged. Returns true if any memory was freed.
  bool release();
  const RttEstimator& rtt() const { return rtt_; }
  const CongestionWindow& congestion() const { return congestion_; }
  const SenderCounters& counters() const { return counters_; }
  std::uint64_t steps() const { return heap_.steps() + fast_ack_.steps() + steps_; }

 private:
  bool append_message(ConstBytes bytes);
  std::size_t append_stream(ConstBytes bytes);
  void fill_last_segment(ConstBytes& bytes);
  void append_segment(ConstBytes bytes, std::size_t frg);
  bool has_free_slots(std::size_t count) const;
  void set_writable_threshold(std::size_t bytes, std::size_t segments);
  void acknowledge(Sn sn);
  void acknowledge_before(Sn sn, SnBits bits);
  void release_acknowledged();
  std::uint32_t window() const;
  void detect_losses(Instant now);
  void queue_lost_segments(Instant now);
  void queue_retransmit(Sn sn);
  void sort_due();
  void arm_rto(Sn sn, bool is_first);
  void back_off(OutSegment& segment) const;

  const Config& config_;
  std::size_t mss_;
  std::size_t segments_max_;  // limit on end_ - una_
  OutSegments segments_;
  ByteRing bytes_;
  RtoHeap heap_{segments_};
  FastAck fast_ack_;
  RttEstimator rtt_;
  CongestionWindow congestion_;
  WindowProbe probe_;

  Sn una_;
  Sn unsent_;
  Sn nxt_;
  Sn end_;               // una_ <= unsent_ <= nxt_ <= end_ <= una_ + segments_max_
  std::vector<Sn> due_;  // retransmit queue, sorted; acked entries are skipped
  std::size_t due_next_ = 0;
  bool is_due_unsorted_ = false;

  std::uint32_t remote_window_ = kRemoteWindowInitial;

  // Per-datagram state.
  Sn una_before_;
  struct NewestAck {
    Sn sn;
    Timestamp ts;
  };
  std::optional<NewestAck> newest_ack_;

  struct Space {
    std::size_t bytes = 0;
    std::size_t segments = 0;
  };
  std::optional<Space> writable_threshold_;  // set after a short or failed send()
  bool dead_link_reported_ = false;
  bool dead_link_ = false;
  SenderCounters counters_;
  std::uint64_t steps_ = 0;
};

}  // namespace ginnel::kcp
