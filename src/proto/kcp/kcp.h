// KCP: a reliable byte stream or message sequence over lossy datagrams, wire-compatible with
// skywind3000/kcp and kcp-go.
//
//   Kcp kcp({.conv = Conv(7)});
//   kcp.send(bytes);                     // then handle_timeout() when due, and drain()
//   kcp.handle_segments(now, datagram);  // then drain(), and read() on kReadable
//   kcp.read(out);                       // then drain() to send a window update
//
// Each accepted byte is read at most once and in order, and is retransmitted until acknowledged.
// Nodes do not use this class: their KCP streams (node/channels) share its segment format, but
// leave acknowledgments and congestion control to the path's transport.
//
// Output waits for the periodic flush in handle_timeout(), as in ikcp.c.
//
// KCP has no handshake, teardown or authentication. The caller manages the lifetime of
// conversations, filters out stale ones, and runs them inside a session or on a trusted link.
//
// Not thread-safe. Buffers grow on demand within the limits of Config. As in ikcp.c, each segment
// is allocated, and each flush scans the window.
#pragma once
#include <array>
#include <optional>

#include "base/core.h"
#include "proto/kcp/receiver.h"
#include "proto/kcp/sender.h"

namespace ginnel::kcp {

class Kcp {
 public:
  enum class Event {
    kReadable,  // edge-triggered; re-armed once read() drains the buffer
    kWritable,  // space is available after a short or failed send()
    kDeadLink,  // a segment was sent `dead_link` times; emitted once, sending continues
    kStuck,     // an incoming message exceeds the receive window; emitted once
  };
  struct Counters {
    std::uint64_t datagrams = 0;
    std::uint64_t duplicates = 0;  // duplicate PUSH segments
    std::array<std::uint64_t, static_cast<std::size_t>(Drop::kCount)> drops{};
  };

  explicit Kcp(const Config& config);
  Kcp(const Kcp&) = delete;
  Kcp& operator=(const Kcp&) = delete;

  // Returns the number of bytes accepted. In stream mode the write may be short, and kWritable
  // follows. In message mode it is all or nothing.
  Result<std::size_t, SendError> send(ConstBytes bytes) { return sender_.send(bytes); }
  // Reads up to out.size() stream bytes, or one message of next_size() bytes. Returns nullopt if
  // nothing is readable or the message does not fit, in which case it stays queued.
  std::optional<std::size_t> read(Bytes out);
  std::optional<std::size_t> next_size() const { return receiver_.next_size(); }
  std::size_t message_bytes_max() const { return sender_.message_bytes_max(); }

  // Applies to new segments only. Existing segments keep their size, and are sent alone if they
  // exceed the MTU (see datagram_bytes_max()).
  void set_mtu(std::size_t mtu_bytes);

  // Processes one datagram and returns the first error, if any. Segments before the error take
  // effect. See Drop for whether later ones do.
  Result<void, Drop> handle_segments(Instant now, ConstBytes datagram);
  void handle_timeout(Instant now);

  // Writes one datagram. `slot` should hold datagram_bytes_max() bytes; a segment that does not fit
  // stays queued. Only Transmit::size is set, as the caller chooses the path.
  std::optional<Transmit> poll_transmit(Instant now, Bytes slot);
  std::optional<Event> poll_event();

  // Returns nullopt when idle, and Instant{0} until the first
  // handle_timeout().
  std::optional<Instant> next_timeout() const;

  Conv conv() const { return config_.conv; }
  std::size_t mtu_bytes() const { return mtu_bytes_; }
  std::size_t datagram_bytes_max() const { return datagram_bytes_max_; }
  const Sender& sender() const { return sender_; }
  const Receiver& receiver() const { return receiver_; }
  const Counters& counters() const { return counters_; }

 private:
  std::optional<Drop> handle_segment(Instant now, const Segment& segment);
  std::optional<Drop> handle_push(const Segment& segment);
  void finish_input();
  void flush(Instant now);
  bool is_idle() const;
  bool fits(const Writer& writer, std::size_t payload_bytes) const;
  Segment header(Cmd cmd) const;
  void write_acks(Writer& writer);
  void write_probes(Writer& writer);
  void write_data(Instant now, Writer& writer);
  void emit(Event event) { events_[static_cast<std::size_t>(event)] = true; }

  const Config config_;
  std::size_t mtu_bytes_;
  std::size_t datagram_bytes_max_;  // largest MTU so far; old segments may need it
  Sender sender_;
  Receiver receiver_;

  std::optional<Instant> flush_at_;  // set by the first timeout
  bool wins_pending_ = false;        // WINS is due at the next flush
  bool wask_ready_ = false;
  bool wins_ready_ = false;
  bool readable_emitted_ = false;  // cleared when read() drains the buffer
  bool stuck_emitted_ = false;
  std::array<bool, 4> events_{};  // indexed by Event
  Counters counters_;
};

static_assert(TimedCore<Kcp>);

}  // namespace ginnel::kcp
