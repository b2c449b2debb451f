// Copies data between two connections, with backpressure and half-close. If one fails, the data
// received from it is delivered before the other is reset. A splice lasts until its data has been
// acknowledged, so that a limit on splices also bounds the kernel's memory. Not thread-safe.
#pragma once
#include "bridge/connection.h"

namespace ginnel::bridge {

class Splice {
 public:
  static constexpr std::size_t kBufferBytes = 64 << 10;  ///< Per direction, and only while blocked.
  static constexpr std::size_t kSmallBufferBytes = 16 << 10;
  /// The time allowed without progress after a failure that has truncated the data.
  static constexpr Nanoseconds kDrainTimeout = 10s;
  /// The time allowed without progress after one direction has ended.
  static constexpr Nanoseconds kHalfClosedTimeout = 1h;

  /// A Unix socket cannot be reset. With kLengthPrefix, each piece of data for the client follows
  /// its length as a 32-bit big-endian number, and a length of zero marks an orderly end.
  enum class Framing : std::uint8_t { kNone, kLengthPrefix };

  /// `early_data`, at most twice kBufferBytes, has already been read from `client`.
  Splice(std::unique_ptr<Connection> client, std::unique_ptr<Connection> server,
         ConstBytes early_data = {}, Framing framing = Framing::kNone);

  /// Trades speed for a lower bound on memory, for a process with many connections.
  void use_small_buffers();
  /// Call when a connection wakes and at next_timeout(). Returns false when the splice has ended.
  bool advance(Instant now);
  std::optional<Instant> next_timeout() const { return next_timeout_; }
  /// Whether all that the client has sent so far was passed on.
  bool is_upload_idle() const { return upload_.is_idle(); }

 private:
  enum class Step : std::uint8_t { kBlocked, kDiscarded, kCopied };
  class Direction {
   public:
    Direction(Connection& source, Connection& target, ConstBytes pending, Framing framing);
    Step copy(Bytes buffer);
    bool is_idle() const { return has_ended_ || (pending_.empty() && !source_.has_input()); }
    bool has_ended() const { return has_ended_; }
    // Returns true if nothing more can reach the target.
    bool is_drained() const;

   private:
    Connection::IoResult fill(Bytes buffer);

    Connection& source_;
    Connection& target_;
    const Framing framing_;
    ByteVector kept_;     // what the target has not accepted at once
    ConstBytes pending_;  // the rest of kept_
    bool has_last_frame_ = false;
    bool has_ended_ = false;
  };

  bool drain(Instant now, Nanoseconds timeout);
  bool check_ending(Instant now);

  std::unique_ptr<Connection> client_, server_;
  Direction upload_, download_;
  std::size_t buffer_bytes_ = kBufferBytes;
  bool has_failed_ = false;
  std::size_t unacknowledged_ = 0;  // as of the last drain()
  Instant last_progress_;
  std::optional<Instant> next_timeout_;
};

}  // namespace ginnel::bridge
