// Splices a TCP connection and a stream, with half-close and backpressure (kBufferBytes per
// direction).
//
// If one side fails, buffered data is delivered to the other, which is then reset so that a
// truncated response cannot pass for a complete one.
//
// Must be owned by a shared_ptr. Runs on the event loop thread; stream callbacks reach it through
// the TaskQueue.
#pragma once
#include <ginnel/stream.h>

#include <array>
#include <functional>
#include <memory>

#include "apps/port_forward/task_queue.h"
#include "io/event_loop.h"
#include "io/tcp.h"

namespace ginnel::apps {

class Bridge : public std::enable_shared_from_this<Bridge> {
 public:
  static constexpr std::size_t kBufferBytes = std::size_t{256} << 10;

  Bridge(io::EventLoop& loop, TaskQueue& tasks, io::TcpStream tcp, Stream stream)
      : loop_(loop), tasks_(tasks), tcp_(std::move(tcp)), stream_(std::move(stream)) {}
  ~Bridge();
  Bridge(const Bridge&) = delete;

  // `on_closed` gets the stream's error, if it failed before the TCP connection did. It is not
  // called while the socket has unsent bytes, so that connection limits also bound the kernel's
  // memory.
  using OnClosed = std::function<void(const std::optional<Error>& stream_error)>;
  void start(OnClosed on_closed);
  Id peer() const { return stream_.peer(); }

 private:
  // Buffer and state for one direction.
  struct Direction {
    // Left uninitialized, so that pages are committed only when used.
    using Buffer = std::array<std::byte, kBufferBytes>;
    std::unique_ptr<Buffer> bytes = std::make_unique_for_overwrite<Buffer>();
    std::size_t begin = 0;
    std::size_t close = 0;
    bool source_closed = false;
    bool finished = false;    // the close was propagated
    bool is_aborted = false;  // the source failed; do not send EOF
    std::uint64_t written = 0;

    bool empty() const { return begin == close; }
    Bytes writable() { return Bytes(*bytes).subspan(close); }
    ConstBytes readable() const { return ConstBytes(*bytes).subspan(begin, close - begin); }
    void consume(std::size_t size) {
      begin += size;
      written += size;
      if (empty()) begin = close = 0;
    }
  };
  enum class Step { kProgress, kBlocked };

  void watch_stream();
  void pump();
  void update_interest();
  void pump_out();
  void pump_in();
  Step read_tcp();
  Step write_stream();
  Step read_stream();
  Step write_tcp();
  void fail_tcp(int error);
  void fail_stream(const Error& error);
  void linger();
  void poll_errors();
  bool is_broken() const { return tcp_broken_ || stream_broken_; }
  bool has_drained();
  void close(bool broken);

  io::EventLoop& loop_;
  TaskQueue& tasks_;
  io::TcpStream tcp_;
  Stream stream_;
  OnClosed on_closed_;  // null once called
  Direction out_;       // TCP to stream
  Direction in_;
  bool tcp_broken_ = false;
  bool stream_broken_ = false;
  std::optional<Error> stream_error_;
  Nanoseconds linger_interval_ = 1ms;
  io::Alarm alarm_ = loop_.add_alarm([this] { poll_errors(); });
  // After a failure: bytes acknowledged by the surviving side, and when that last increased.
  std::optional<std::uint64_t> drained_;
  Instant drained_at_;
  bool watched_ = false;
  bool tcp_full_ = false;  // waiting for writability
};

}  // namespace ginnel::apps
