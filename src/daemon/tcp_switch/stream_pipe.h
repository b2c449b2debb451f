// Passes the data of one Ginnel stream between the control thread, which owns the stream, and the
// TCP switch's thread, which uses it as a Connection. Shared, because either can finish first.
#pragma once
#include <deque>

#include "daemon/tcp_switch/connection.h"
#include "io/event_loop.h"

namespace ginnel::tcp_switch {

class StreamPipe : public std::enable_shared_from_this<StreamPipe> {
 public:
  /// One direction.
  class Queue {
   public:
    /// The last chunk may exceed this.
    static constexpr std::size_t kBytesMax = 128 << 10;

    std::size_t size() const { return bytes_; }
    bool is_empty() const { return bytes_ == 0; }
    bool is_full() const { return bytes_ >= kBytesMax; }
    void push(ConstBytes data);
    ConstBytes front() const { return ConstBytes(chunks_.front()).subspan(offset_); }
    /// Returns a copy of all but the first `offset` bytes.
    ByteVector copy_from(std::size_t offset) const;
    /// Removes the first `bytes`, which must exist.
    void pop(std::size_t bytes);
    /// Moves the start of front() to `out`.
    Connection::IoResult read(Bytes out);

    /// What a reader gets once the queue is empty.
    Connection::Status end = Connection::Status::kWouldBlock;
    bool has_ended() const { return end != Connection::Status::kWouldBlock; }

   private:
    std::deque<ByteVector> chunks_;
    std::size_t offset_ = 0, bytes_ = 0;
  };

  struct State {
    Queue from_peer, to_peer;
    bool is_connecting = false;
    std::size_t in_flight = 0;  ///< The stream's unacknowledged bytes.
    bool is_abandoned = false;  ///< The Connection has been destroyed.
    int error = 0;              ///< An errno value.

    void finish_connecting(int outcome) {
      is_connecting = false;
      error = outcome;
      if (error != 0) from_peer.end = Connection::Status::kFailed;
    }
  };

  struct End {
    io::EventLoop& loop;
    Waker waker{};  ///< Only for the thread of `loop`.
    std::atomic<bool> is_woken{false};
  };

  StreamPipe(io::EventLoop& control_loop, io::EventLoop& tcp_switch_loop)
      : control{control_loop}, tcp_switch{tcp_switch_loop} {}

  /// Returns the TCP switch's end. Call once, on its thread.
  std::unique_ptr<Connection> make_connection();
  /// Reports that connecting has failed with the errno value `error`. Thread-safe.
  void fail(int error);
  /// Schedules the waker of `end`. Thread-safe.
  void wake(End& end);
  /// Calls `function` with the locked state. Thread-safe.
  auto with_state(const auto& function) {
    const std::lock_guard lock(mutex_);
    return function(state_);
  }

  End control, tcp_switch;

 private:
  std::mutex mutex_;
  State state_;
};

}  // namespace ginnel::tcp_switch
