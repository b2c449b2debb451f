// Multiplexes KCP streams over the session with one peer, for one pair of epochs (see
// docs/protocol.md).
//
//   Channels channels({.own_epoch = ..., .peer_epoch = ...}, budget);
//   channels.send("chat", 0, bytes);                // output through poll_frame()
//   channels.handle_kcp(now, FrameType::kKcp, body);
//   channels.handle_outcome(now, outcome);          // from the path's loss detector
//   while (auto event = channels.poll_event()) ...  // on MessageArrived, take("chat")
//
// Guarantees: the messages of a channel arrive whole, in order and at most once, and all of them
// arrive unless the sender resets the stream or cancels them. An unread channel blocks no other,
// as long as the peer's quota lasts. Frames of another incarnation of either node are dropped.
//
// Each (sender, kind, channel) has a unidirectional KCP stream owned by the sender. The two
// control streams are exempt from the budget, since their ACKs are what frees it.
// Sans-I/O; memory is bounded by the channel windows and the MemoryBudget.
//
// Two nodes can have thousands of byte streams, so handling a packet never visits all of them.
//
// A sender may reset a stream (abandon_unacked). The receiver keeps complete messages, and the
// channel's next message opens a new stream.
#pragma once
#include <array>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <variant>

#include "base/flat_set.h"
#include "base/pop_front.h"
#include "node/channels/kcp_receive_stream.h"
#include "node/channels/kcp_send_stream.h"
#include "node/channels/seen_kcp_streams.h"
#include "node/channels/sent_segments.h"
#include "proto/congestion/send_permit.h"
#include "proto/recovery/packet_number.h"
#include "proto/wire/frame.h"

namespace ginnel::node {

// KCP streams for channels, per direction. A further channel replaces an idle one, or waits for
// one. Replies and `kv` have as many again, so that stalled channels cannot block them.
inline constexpr std::size_t kChannelsMax = 64;
// Further incoming KCP streams are not acknowledged until another one ends. Replies and `kv` have
// kChannelsMax more. A byte stream counts only until admit_stream().
inline constexpr std::size_t kIncomingMax = kChannelsMax + 256;
// Cancellations remembered for messages not yet at the head of their channel. Beyond this the
// lowest ID is evicted, and its message is delivered after all. A program's window holds this many
// calls, and it may cancel them all before the first one has arrived.
inline constexpr std::size_t kCancelledMax = 16'384;
// Window of the control stream. A hub that would exceed it sends a snapshot later instead.
inline constexpr std::size_t kControlWindowBytes = std::size_t{1} << 20;
// Extra control window for cancellations and resets, so that a large table transfer cannot displace
// them.
inline constexpr std::size_t kAckReserveBytes = std::size_t{256} << 10;
// Window of the lease stream. The lock service holds back retries long before it is full.
inline constexpr std::size_t kLeaseWindowBytes = std::size_t{128} << 10;

// Sending pauses while this many segments await their outcome. The congestion window is no bound,
// since a peer can inflate it and then elicit window updates, which the budget does not cover.
inline constexpr std::size_t kSegmentsInFlightMax = 1 << 15;

// A longer RTT does not enlarge a receive window further.
inline constexpr Nanoseconds kWindowRttMax = 1s;

// Bulk streams get at least one frame in this many, so they are never starved.
inline constexpr std::uint32_t kBulkFrameInterval = 8;

// A partial message that makes no progress for one to two such intervals loses the reservation for
// its missing bytes.
inline constexpr Nanoseconds kStallTimeout = 10s;

// One or more messages are ready to take().
struct MessageArrived {
  KcpStreamKey kcp_stream;
};
// A blocked send may now succeed, or more of a byte stream was acknowledged.
struct KcpStreamWritable {
  KcpStreamKey kcp_stream;
};
// The peer opened its direction of a byte stream.
struct KcpStreamOpened {
  KcpStreamKey kcp_stream;
};
struct ControlArrived {
  wire::ControlType type{};
  ByteVector body;
};

struct ReceivedMessage {
  std::uint64_t id = 0;
  ByteVector data;
};

class TailFec;

class Channels {
 public:
  using Event = std::variant<MessageArrived, KcpStreamWritable, KcpStreamOpened, ControlArrived>;
  struct Options {
    std::uint64_t own_epoch = 0;
    std::uint64_t peer_epoch = 0;
  };
  // The bytes before a KCP packet: frame header, sender epoch u16le, receiver epoch u16le.
  static constexpr std::size_t kEpochBytes = 4;
  static constexpr std::size_t kFramePrefixBytes = wire::kFrameHeaderBytes + kEpochBytes;
  static constexpr std::size_t kSmallFrameBytes = kFramePrefixBytes + kBaseKcpPacketBytes;
  // The packet that poll_frame() adds to.
  struct Packet {
    recovery::PacketNumber number = 0;
    congestion::SendPermit permit{.allows_bulk = true, .allows_urgent = true};
    std::size_t frame_bytes = kSmallFrameBytes;  // frame size for bulk streams
    bool is_probe = false;                       // repeat the latest data if there is nothing new
    bool is_control_only = false;                // application data must wait, except `kv`
    TailFecPolicy tail_fec{};
    // Set by poll_frame().
    bool needs_number = false;  // the caller must number it and report its outcome
    bool has_more = false;      // data is still waiting
  };
  enum class SendError : std::uint8_t {
    kWouldBlock,      // wait for KcpStreamWritable
    kTooLarge,        // exceeds wire::kParcelBytesMax
    kBadChannel,      // the name is empty or longer than 64 bytes
    kTooManyStreams,  // all are busy; wait for any KcpStreamWritable
  };
  enum class Drop : std::uint8_t {
    kMalformed,      // not a KCP packet
    kEpochMismatch,  // from another incarnation of either side
    kTooManyStreams,
    kUnknownStream,  // window update for a stream we do not own
    kStreamReset,    // the sender has reset the stream
    kRejected,       // a segment is invalid or does not fit the window
  };

  // `budget` must outlive the channels.
  Channels(const Options& options, MemoryBudget& budget);
  ~Channels();

  // Accepts the whole message or nothing. `id` must be unique or 0.
  Result<void, SendError> send(const KcpStreamKey& key, std::uint64_t id, ConstBytes data) {
    return send(key, id, data, nullptr);
  }
  Result<void, SendError> send(std::string_view channel, std::uint64_t id, ConstBytes data) {
    return send({KcpStreamKind::kMessages, std::string(channel)}, id, data);
  }
  // The body is a copy of `prefix` followed by `payload`, which may be null. The payload is
  // referenced until the message is acknowledged or abandoned.
  Result<void, SendError> send(const KcpStreamKey& key, std::uint64_t id, ConstBytes prefix,
                               const Payload& payload);
  // Opens our direction of a byte stream. The caller limits their number.
  void open_stream(const KcpStreamKey& key);
  // Exempts the peer's direction of a byte stream from kIncomingMax, since the caller now counts
  // it.
  void admit_stream(const KcpStreamKey& key);
  // Removes the stream once all data is acknowledged.
  void close_stream(const KcpStreamKey& key);
  // Returns false once an outgoing stream was drained or reset.
  bool has_outgoing(const KcpStreamKey& key) const { return find_stream(key) != nullptr; }
  // Resets an outgoing stream, dropping in-flight data.
  void abort_stream(const KcpStreamKey& key);
  // Drops all further data of an incoming stream. The caller must notify the peer, or it
  // retransmits forever.
  void discard_stream(const KcpStreamKey& key);
  // The largest message, in bytes, that send() would accept now.
  std::size_t send_capacity(const KcpStreamKey& key) const;
  // Unacknowledged payload bytes of an outgoing stream.
  std::size_t outstanding_data(const KcpStreamKey& key) const;
  // Returns false if the control window is full. kMessageAck and kMessageNack are always accepted:
  // the caller bounds them by not taking messages while the window is full.
  bool send_control(wire::ControlType type, ConstBytes body);
  // Unacknowledged bytes on one of the control streams.
  std::size_t control_outstanding(std::uint32_t number = wire::kControlKcpStream) const {
    const auto& control = controls_[control_index(number)];
    return control ? control->out.outstanding() : 0;
  }

  // Handles the body of a KCP or KCP_WINDOW frame. If a KCP frame is dropped, its packet must not
  // be acknowledged.
  Result<void, Drop> handle_kcp(Instant now, wire::FrameType type, ConstBytes body);
  // Whether the body of a KCP frame belongs to a control stream.
  static bool is_control_frame(ConstBytes body);
  void handle_timeout(Instant now);
  // Releases or retransmits what the packet carried. Returns false if that was nothing.
  bool handle_outcome(Instant now, const recovery::PacketOutcome& outcome);
  // Call when the outcomes of the packets in flight will never be reported.
  void declare_all_lost(Instant now);
  // Resumes streams that were blocked on the budget.
  void handle_budget_freed();
  std::optional<Instant> next_timeout() const;
  // Writes one frame and returns its size, or 0 if there is nothing to send or it does not fit.
  std::size_t poll_frame(Instant now, Packet& packet, Bytes buffer);
  // A control message that `accepts` refuses stays in its stream, whose window then closes.
  using ControlFilter = std::function<bool(wire::ControlType)>;
  std::optional<Event> poll_event(const ControlFilter& accepts = {});
  // The type of the next unread message on one of the control streams.
  std::optional<wire::ControlType> waiting_control(std::uint32_t number) const {
    const auto& control = controls_[control_index(number)];
    if (!control || !control->in.is_ready()) return std::nullopt;
    return control->in.peek().header.type;
  }

  // Returns true if a complete message is ready to take().
  bool has_message(const KcpStreamKey& key) const;
  std::optional<ReceivedMessage> take(const KcpStreamKey& key);
  std::optional<ReceivedMessage> take(std::string_view channel) {
    return take({KcpStreamKind::kMessages, std::string(channel)});
  }
  // Excludes byte streams.
  std::set<KcpStreamKey> readable_streams() const;
  // Handles a sender's cancellation: the message is dropped when it reaches the head of its
  // channel.
  void cancel(std::uint64_t id);

  // Resets the channels with unacknowledged messages. If the peer recovers, it delivers only the
  // ones it had already received. Returns the IDs of the messages and requests of which no byte was
  // transmitted.
  std::vector<std::uint64_t> abandon_unacked();
  // Handles the reset of an incoming stream.
  void handle_reset(std::uint32_t number);

  // When data on `channel` last advanced while more was outstanding, in either direction. The empty
  // name stands for the control stream, and byte streams do not count. Timeouts of transfers are
  // measured from this.
  Instant last_progress(std::string_view channel) const;

  // Converts a kcp::to_timestamp() of the peer's clock, within 24 days of its latest data segment,
  // to our clock. The result is late by that segment's transit time.
  Instant to_local(std::uint32_t peer_ms) const;

  // The greatest ID of a message or request that take() has returned.
  std::uint64_t last_taken() const { return last_taken_; }
  std::uint64_t own_epoch() const { return options_.own_epoch; }
  std::uint64_t peer_epoch() const { return options_.peer_epoch; }
  // Unacknowledged bytes, with and without control messages. Neither counts background streams.
  std::size_t outstanding() const {
    return control_outstanding() + control_outstanding(wire::kLeaseKcpStream) +
           outstanding_messages();
  }
  std::size_t outstanding_messages() const { return outstanding_; }

 private:
  using DataReceiveStream = KcpReceiveStream<wire::KcpStreamReader>;
  using ControlReceiveStream = KcpReceiveStream<wire::ControlReader>;
  static std::uint16_t low16(std::uint64_t epoch) { return static_cast<std::uint16_t>(epoch); }

  struct Incoming : DataReceiveStream {
    using DataReceiveStream::DataReceiveStream;

    std::optional<KcpStreamKey> key{};  // set after OPEN has arrived
    bool is_reset = false;              // complete messages remain readable
    bool is_admitted = false;
    Instant progressed_at{};
    ReadRateEstimator read_rate{};
  };
  using IncomingMap = std::map<std::uint32_t, std::unique_ptr<Incoming>>;

  // Both directions of a control stream.
  struct Control {
    Control(std::uint32_t number, std::uint32_t window_bytes)
        : out(number, {}, {}, budget), in(number, budget, window_bytes) {}

    // Never exhausted: sending is exempt, and the limit on the message size applies first.
    MemoryBudget parent_budget{2 * kControlWindowBytes, 0};
    PeerBudget budget{parent_budget};
    KcpSendStream out;
    ControlReceiveStream in;
    Instant progressed_at;  // of `in`
  };
  // Outgoing streams that share a limit on their number.
  struct Pool {
    std::uint16_t size = 0;
    bool awaits_idle = false;  // a channel is waiting for a stream
  };

  // What must be dropped when it arrives.
  struct Tombstones {
    std::vector<std::uint64_t> messages;  // canceled, ascending; at most kCancelledMax
    // The first missing segment of each discarded stream. It is never acknowledged, so the sender
    // cannot take further data for delivered before it learns of the reset.
    std::map<std::uint32_t, kcp::Sn> streams;
    std::size_t streams_max = kIncomingMax;  // grows, since all streams may be discarded at once
  };

  Tombstones& tombstones() {
    if (!tombstones_) tombstones_ = std::make_unique<Tombstones>();
    return *tombstones_;
  }
  static std::size_t control_index(std::uint32_t number) {
    return number == wire::kLeaseKcpStream ? 0 : 1;
  }
  Control& control(std::uint32_t number);
  Pool& pool_of(const KcpStreamKey& key);
  bool close_idle_channel(Pool& pool);
  void emit_writable(const KcpSendStream& kcp_stream);
  KcpSendStream* find_or_open_stream(const KcpStreamKey& key);
  KcpSendStream* find_stream(const KcpStreamKey& key) const;
  void reset_stream(std::uint32_t number);
  bool has_room_for(const kcp::Segment& first) const;
  Incoming* oldest_incoming(const KcpStreamKey& key) const;
  void erase_incoming(std::uint32_t number);
  // The streams that are not byte streams, of which there are few.
  std::span<Incoming* const> incoming_channels() const;
  std::span<KcpSendStream* const> outgoing_channels() const;
  // Call after each change of a stream, to keep the indexes and totals current.
  void track(const Incoming& kcp_stream);
  void track(const KcpSendStream& kcp_stream, std::size_t outstanding_before);
  void handle_probe_timeout(Instant now);
  void handle_open(Incoming& kcp_stream, const wire::KcpStreamOpen& open);
  bool should_discard(const Incoming& kcp_stream);
  void update_readable(KcpStreamKey key);
  void emit_arrived(const KcpStreamKey& key);
  Result<void, Drop> handle_window_segment(const kcp::Segment& segment);
  Result<void, Drop> handle_data_segment(Instant now, const kcp::Segment& segment);
  bool receive_segment(Instant now, Incoming& kcp_stream, const kcp::Segment& segment);
  TailFec* use_tail_fec();
  void protect(Instant now, const TailFecPolicy& policy, kcp::Segment segment, Bytes encoded);
  bool poll_repair(const Packet& packet, Writer& out);
  void release_stalled(Instant now);
  void tune_window(Incoming& kcp_stream);
  void after_receive(Incoming& kcp_stream);
  KcpSendStream* find_outgoing(std::uint32_t number);
  void handle_segment_outcome(Instant now, const SentSegment& segment, bool is_lost);
  void after_ack(KcpSendStream& kcp_stream);
  bool has_unsent() const;
  void repeat_latest(Instant now);
  std::optional<kcp::Segment> poll_segment(Instant now, const Packet& packet, Writer& out);
  std::optional<kcp::Segment> poll_streams(Instant now, const Packet& packet, Writer& out,
                                           bool bulk);
  void invalidate_caches() { nothing_to_send_ = false; }

  const Options options_;
  PeerBudget budget_;                                 // must outlive the streams
  std::array<std::unique_ptr<Control>, 2> controls_;  // by priority; created lazily
  std::map<std::uint32_t, std::unique_ptr<KcpSendStream>> out_;
  std::vector<KcpSendStream*> out_by_key_;  // sorted, so byte streams come last
  FlatSet<std::uint32_t> sendable_;         // those of out_ that need polling
  std::optional<Instant> probe_at_;         // when to look for window probes that are due
  Pool channel_pool_;
  Pool reply_pool_;
  Pool byte_stream_pool_;
  std::uint32_t next_stream_number_ = 1;  // never reused
  kcp::Timestamp peer_time_;              // of the latest data segment
  Instant peer_time_at_;                  // its arrival
  IncomingMap in_;
  std::vector<Incoming*> in_by_key_;    // those that have a key, sorted by it and then by number
  FlatSet<std::uint32_t> owes_window_;  // those of in_ that have a window update to send
  SeenKcpStreams seen_;
  std::unique_ptr<Tombstones> tombstones_;  // created lazily
  std::unique_ptr<TailFec> tail_fec_;       // likewise, and only on a lossy path
  SentSegments in_flight_;                  // see kSegmentsInFlightMax
  // Round-robin positions in out_, for sparse and bulk streams.
  std::array<std::uint32_t, 2> last_served_{};
  std::uint32_t frames_sent_ = 0;          // excluding control frames
  std::uint32_t admitted_ = 0;             // among in_
  std::optional<Instant> stall_check_at_;  // set while a message may be partial
  std::list<Event> events_;                // an empty deque would use more memory
  std::uint64_t last_taken_ = 0;
  std::size_t outstanding_ = 0;  // see outstanding_messages()
  // Lets poll_frame() return at once. Whatever can produce a segment must call invalidate_caches().
  bool nothing_to_send_ = false;
  std::uint16_t frame_bytes_max_ = kSmallFrameBytes;  // existing segments keep their size
  std::uint16_t rtt_ms_ = 0;  // the path's minimum, as of the latest poll_frame()
};

}  // namespace ginnel::node
