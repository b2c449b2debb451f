// Copies data between two connections, with backpressure and half-close. If one fails, the data
// received from it is delivered before the other is reset. Not thread-safe.
#pragma once
#include "daemon/gateway/connection.h"

namespace ginnel::gateway {

class Splice {
 public:
  static constexpr std::size_t kBufferBytes = 64 << 10;  ///< Per direction.
  /// The time allowed without progress after a failure.
  static constexpr Nanoseconds kDrainTimeout = 10s;
  /// The time allowed without progress after one direction has ended, when keepalives stop.
  static constexpr Nanoseconds kHalfClosedTimeout = 1h;

  /// A Unix socket cannot be reset. With kLengthPrefix, each piece of data for the client follows
  /// its length as a 32-bit big-endian number, and a length of zero marks an orderly end.
  enum class Framing : std::uint8_t { kNone, kLengthPrefix };

  /// `early_data`, at most kBufferBytes, has already been read from `client`.
  Splice(std::unique_ptr<Connection> client, std::unique_ptr<Connection> server,
         ConstBytes early_data = {}, Framing framing = Framing::kNone);

  /// Call when a connection wakes and at next_timeout(). Returns false when the splice has ended.
  bool advance(Instant now);
  std::optional<Instant> next_timeout() const { return next_timeout_; }

 private:
  class Direction {
   public:
    Direction(Connection& source, Connection& target, ConstBytes pending, Framing framing);
    // Returns true if it made progress.
    bool copy();
    bool has_ended() const { return has_ended_; }
    // Returns true if nothing more can reach the target.
    bool is_drained() const;

   private:
    Connection::IoResult fill_buffer();

    Connection& source_;
    Connection& target_;
    const Framing framing_;
    // Left uninitialized, so that pages are committed only when used.
    std::unique_ptr<std::byte[]> buffer_ =
        std::make_unique_for_overwrite<std::byte[]>(kBufferBytes);
    ConstBytes pending_;  // within buffer_
    bool has_last_frame_ = false;
    bool has_ended_ = false;
  };

  std::unique_ptr<Connection> client_, server_;
  Direction upload_, download_;
  bool has_failed_ = false;
  Instant last_progress_;
  std::optional<Instant> next_timeout_;
};

}  // namespace ginnel::gateway
