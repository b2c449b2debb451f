// The sending end of a KCP stream.
//
// Messages are queued until their last byte is acknowledged. A segment is a range of that queue,
// chosen at its first transmission and copied straight into the packet. There are no ACK segments
// or retransmission timers: the path reports the outcome of each packet. An idle stream holds no
// heap memory, because a hub has thousands of them.
#pragma once
#include <algorithm>
#include <list>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "node/channels/budget.h"
#include "proto/kcp/sn_ring.h"
#include "proto/kcp/window_probe.h"
#include "proto/wire/kcp_stream.h"
#include "proto/wire/kv_channels.h"

namespace ginnel::node {

// A stream with more outstanding bytes is bulk. Sparse streams have priority and may exceed cwnd,
// so small messages do not wait behind large ones.
inline constexpr std::size_t kSparseBytesMax = std::size_t{64} << 10;

using KcpStreamKind = wire::KcpStreamOpen::Kind;
// Identifies a KCP stream by its purpose.
struct KcpStreamKey {
  KcpStreamKind kind = KcpStreamKind::kMessages;
  std::string channel;
  std::uint64_t stream = 0;  // byte streams only
  bool is_stream() const { return wire::KcpStreamOpen::is_stream(kind); }
  bool is_kv() const {
    return (kind == KcpStreamKind::kRequests || kind == KcpStreamKind::kReplies) &&
           wire::is_kv_channel(channel);
  }
  // Like control messages, such traffic does not count as use. A watch would otherwise keep its
  // node from ever becoming idle.
  bool is_background() const { return is_kv() && channel == wire::kKvPageChannel; }
  // A stalled application may be waiting for such traffic, so it has streams and quota of its own.
  bool uses_reserve() const { return kind == KcpStreamKind::kReplies || is_kv(); }
  friend auto operator<=>(const KcpStreamKey&, const KcpStreamKey&) = default;
};

// Shared with the application's thread, and among the subscribers of a published message.
using Payload = std::shared_ptr<const ByteVector>;

// How to protect short flights; see TailFec.
struct TailFecPolicy {
  double loss = 0;          // the rate to expect, or 0 for no FEC
  double overhead_max = 0;  // repairs per segment
};

class KcpSendStream {
 public:
  // `preamble` is sent before any message and is not charged to the budget.
  KcpSendStream(std::uint32_t number, KcpStreamKey key, ConstBytes preamble, PeerBudget& budget);
  ~KcpSendStream() { budget_.release_send(charged_); }
  KcpSendStream(const KcpSendStream&) = delete;
  KcpSendStream& operator=(const KcpSendStream&) = delete;

  std::uint32_t number() const { return number_; }
  const KcpStreamKey& key() const { return key_; }

  // Call before the first segment. Has no effect while other streams buffer much.
  void set_first_window(std::uint16_t segments);
  // Sizes the window as a multiple of the BDP, since each loss costs another RTT.
  void set_bdp(Instant now, std::size_t bdp_bytes, bool is_lossy);
  bool is_bulk() const { return outstanding_ > kSparseBytesMax; }
  // An empty stream accepts a message of any valid size; otherwise it must fit the window.
  bool can_accept(std::size_t bytes) const;
  // Returns false if the budget is exhausted.
  bool push(ConstBytes header, ConstBytes data, const Payload& payload = nullptr);

  // Handles a WINS segment. Returns false for anything else, or if it acknowledges unsent data.
  bool handle_segment(const kcp::Segment& segment);
  void handle_outcome(kcp::Sn sn, bool is_lost);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const { return probe_.next_timeout(); }
  // Writes the next segment if it fits, and returns its header. A new segment has at most
  // `packet_bytes`, including the header. A retransmitted one keeps its size.
  std::optional<kcp::Segment> poll_segment(Instant now, std::size_t packet_bytes, Writer& out);
  bool has_data_to_send() const;
  // Whether poll_segment() has a segment to write, or must start or stop the window probes.
  bool needs_poll() const {
    return has_data_to_send() || owes_probe_ || is_window_closed() != next_timeout().has_value();
  }

  // A flight lasts until everything that was queued is acknowledged.
  std::uint32_t flight_segments() const { return next_.value() - flight_start_.value(); }
  bool is_newest(kcp::Sn sn) const { return sn.value() + 1 == next_.value(); }
  std::uint64_t unsent_bytes() const { return write_offset_ - unsent_.offset; }
  // Unacknowledged bytes, including message headers.
  std::size_t outstanding() const { return outstanding_; }
  // Unacknowledged bytes, excluding message headers. Not for control streams.
  std::size_t outstanding_data() const;
  // The largest message that fits the window. An empty stream accepts larger ones.
  std::size_t capacity() const;
  // No further message will be pushed.
  void close() { closed_ = true; }
  bool is_drained() const { return closed_ && outstanding_ == 0; }
  // Records a failed send. take_writable() returns true once when `bytes` would fit.
  void mark_blocked(std::size_t bytes) { blocked_ = std::min(blocked_.value_or(bytes), bytes); }
  bool take_writable();
  // Returns true once for each 64 KiB that is acknowledged, and once when everything is.
  bool take_progress();
  // Call after an acknowledgment. See Channels::last_progress().
  void record_progress(Instant now) {
    if (outstanding_ > 0) progressed_at_ = now;
  }
  Instant progressed_at() const { return progressed_at_; }
  bool is_blocked() const { return blocked_.has_value(); }
  bool is_idle() const { return outstanding_ == 0 && !is_blocked(); }
  // Appends the IDs of the messages of which no byte was transmitted.
  void append_unsent_ids(std::vector<std::uint64_t>& ids) const;

 private:
  struct QueuedMessage {
    std::size_t header_bytes = 0;
    std::uint64_t begin = 0;  // stream offset
    ByteVector bytes;
    Payload payload;  // follows `bytes`; may be null
    std::size_t size() const { return bytes.size() + (payload ? payload->size() : 0); }
    std::uint64_t end() const { return begin + size(); }
  };
  using Queue = std::list<QueuedMessage>;
  struct Position {
    Queue::const_iterator message;  // contains `offset`, or is the end of the queue
    std::uint64_t offset = 0;
  };
  struct Segment {
    Position begin;
    std::uint32_t size = 0;
    std::uint32_t transmissions = 0;
  };

  bool is_window_closed() const { return window_end_ <= una_ && !queued_.empty(); }
  bool is_under_pressure() const;
  std::size_t window() const;  // the limit of outstanding_
  std::size_t guaranteed_bytes() const;
  std::size_t extra_quota() const { return key_.uses_reserve() ? kReplyReserveBytes : 0; }
  std::size_t budget_available() const;  // for one more message
  bool charge(std::size_t cost);
  bool is_preamble(const QueuedMessage& message) const { return message.header_bytes == 0; }
  std::uint32_t segments_in_flight() const { return next_.value() - una_.value(); }
  void acknowledge(kcp::Sn sn);
  void release_acknowledged();
  static Position copy(const Segment& segment, Writer& out);

  const std::uint32_t number_;
  kcp::Sn flight_start_;
  const KcpStreamKey key_;
  PeerBudget& budget_;
  Queue queued_;                   // not fully acknowledged
  Position unsent_;                // the first byte that was never transmitted
  std::uint64_t write_offset_;     // the end of queued_
  kcp::SnRing<Segment> segments_;  // [una_, next_); marked until acknowledged
  std::set<kcp::Sn> lost_;         // within [una_, next_), so the order is total
  kcp::Sn una_;
  kcp::Sn next_;
  kcp::Sn peer_una_;  // of the latest WINS
  kcp::Sn window_end_{kcp::kRemoteWindowInitial};
  kcp::WindowProbe probe_{kcp::Config{.probe_limit = 2s}};
  std::size_t outstanding_ = 0;
  std::size_t charged_ = 0;                        // budget held by queued_
  std::optional<std::size_t> blocked_;             // size of the smallest blocked message
  std::uint64_t reported_offset_ = write_offset_;  // see take_progress()
  Instant progressed_at_;
  std::uint32_t path_window_ = 0;  // from set_bdp()
  bool owes_probe_ = false;
  bool closed_ = false;
};

}  // namespace ginnel::node
