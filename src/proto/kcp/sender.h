// KCP send side: segments outgoing data and buffers it until acknowledged.
//
//   [una ... unsent)      sent at least once
//   [unsent ... snd_nxt)  admitted to the window by a flush, not yet polled
//   [snd_nxt ... end)     waiting for the window
//
// flush() and on_sent() are separate steps, so that a segment delayed by a full socket gets its ts,
// deadline and xmit when it is actually sent.
#pragma once
#include <deque>
#include <optional>

#include "base/timers.h"
#include "proto/kcp/congestion.h"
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

struct OutSegment {
  ByteVector payload;
  std::uint8_t frg = 0;
  bool is_acked = false;
  bool is_due = false;  // queued for transmission
  Timestamp ts = {};    // of the last transmission
  Instant resend_at = {};
  Milliseconds rto{0};
  std::uint32_t xmit = 0;  // transmissions
  std::uint32_t fastack = 0;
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
    return std::min(kFragmentsMax * mss_, config_.send_bytes_max);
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
  std::optional<Sn> next_to_send();
  const OutSegment& segment(Sn sn) const { return segments_[sn.value() - una_.value()]; }
  // Records the transmission of next_to_send().
  void on_sent(Instant now, Sn sn);

  // Whether flush() is a no-op until the next send or input.
  bool is_idle() const { return segments_.empty() && remote_window_ > 0; }
  bool take_writable();   // true once when space becomes available
  bool take_dead_link();  // true once after `dead_link` sends of a segment

  Sn una() const { return una_; }
  Sn nxt() const { return nxt_; }
  std::uint32_t remote_window() const { return remote_window_; }
  std::size_t bytes() const { return bytes_; }  // buffered until acknowledged
  std::size_t free_space() const { return config_.send_bytes_max - bytes_; }
  const RttEstimator& rtt() const { return rtt_; }
  const CongestionWindow& congestion() const { return congestion_; }
  const SenderCounters& counters() const { return counters_; }

 private:
  bool append_message(ConstBytes bytes);
  std::size_t append_stream(ConstBytes bytes);
  void fill_last_segment(ConstBytes& bytes);
  void append_segment(ConstBytes bytes, std::size_t frg);
  bool has_free_slots(std::size_t count) const;
  void set_writable_threshold(std::size_t bytes, std::size_t segments);
  void release_acknowledged();
  std::uint32_t window() const;
  void detect_losses(Instant now);
  void queue(Sn sn);
  OutSegment& at(Sn sn) { return segments_[sn.value() - una_.value()]; }
  Sn end() const { return una_ + static_cast<std::uint32_t>(segments_.size()); }
  void back_off(OutSegment& segment) const;

  const Config& config_;
  std::size_t mss_;
  std::size_t segments_max_;
  std::deque<OutSegment> segments_;  // from una_ on
  std::size_t bytes_ = 0;
  RttEstimator rtt_;
  CongestionWindow congestion_;
  WindowProbe probe_;

  Sn una_;
  Sn unsent_;
  Sn nxt_;
  std::deque<Sn> due_;  // the transmit queue; acknowledged entries are skipped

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
};

}  // namespace ginnel::kcp
