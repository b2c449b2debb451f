// Joins a TCP connection and a stream. Bytes go in both directions, and each direction ends by
// itself (half-close). A slow reader slows the sender down, because each direction holds at most
// kBufferBytes.
//
// If one end breaks, the other one gets what had come before, and is then reset: nobody must take a
// part of an answer for the whole (docs/decisions/0129).
//
//   auto bridge = std::make_shared<Bridge>(loop, tasks, std::move(tcp), std::move(stream));
//   bridge->start([&] { bridges.erase(bridge); });    // called once, when both ways have ended
//
// Runs on the loop's thread. The stream's handlers reach that thread through the TaskQueue.
#pragma once
#include <ginnel/stream.h>

#include <array>
#include <functional>
#include <memory>

#include "cli/forward/task_queue.h"
#include "io/event_loop.h"
#include "io/tcp.h"

namespace ginnel::cli {

class Bridge : public std::enable_shared_from_this<Bridge> {
 public:
  static constexpr std::size_t kBufferBytes = std::size_t{256} << 10;

  Bridge(io::EventLoop& loop, TaskQueue& tasks, io::TcpStream tcp, Stream stream)
      : loop_(loop), tasks_(tasks), tcp_(std::move(tcp)), stream_(std::move(stream)) {}
  ~Bridge();
  Bridge(const Bridge&) = delete;

  void start(std::function<void()> ended);
  Id peer() const { return stream_.peer(); }

 private:
  // The bytes of one direction that were read and not yet written.
  struct Way {
    // Not filled with zeros: the system gives memory only for what is written.
    using Buffer = std::array<std::byte, kBufferBytes>;
    std::unique_ptr<Buffer> bytes = std::make_unique_for_overwrite<Buffer>();
    std::size_t begin = 0;
    std::size_t end = 0;
    bool source_over = false;  // the source has ended
    bool over = false;         // the other side was told so
    bool is_cut = false;       // the source ends by a break, so no proper end is told
    std::uint64_t written = 0;

    bool empty() const { return begin == end; }
    Bytes room() { return Bytes(*bytes).subspan(end); }
    ConstBytes rest() const { return ConstBytes(*bytes).subspan(begin, end - begin); }
    void took(std::size_t size) {
      begin += size;
      written += size;
      if (empty()) begin = end = 0;
    }
  };
  enum class Step { kMoved, kWaits };

  void wait_for_stream();
  void pump();
  void watch();
  void pump_out();
  void pump_in();
  Step read_tcp();
  Step write_stream();
  Step read_stream();
  Step write_tcp();
  void break_tcp(int error);
  void look();
  bool is_broken() const { return tcp_broken_ || stream_broken_; }
  bool has_drained();
  void end(bool broken);

  io::EventLoop& loop_;
  TaskQueue& tasks_;
  io::TcpStream tcp_;
  Stream stream_;
  std::function<void()> ended_;  // null: it was called already
  Way out_;                      // from the connection to the stream
  Way in_;
  bool tcp_broken_ = false;
  bool stream_broken_ = false;
  io::Alarm alarm_ = loop_.add_alarm([this] { look(); });
  // After a break: what the other end has acknowledged, and when that grew last.
  std::optional<std::uint64_t> drained_;
  Instant drained_at_;
  bool watched_ = false;
  bool tcp_full_ = false;  // the connection cannot take more bytes now
};

}  // namespace ginnel::cli
