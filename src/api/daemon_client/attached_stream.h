// A stream of an attached node. It is a connection to the daemon's stream socket
// (runtime/streams/packet.h).
//
// Any thread may use it. Up to kHeldBytesMax of what the daemon sends wait here; the rest waits in
// the socket.
#pragma once
#include <deque>
#include <mutex>

#include "api/daemon_client/guest_loop.h"
#include "api/stream_backend.h"
#include "io/fd.h"
#include "runtime/streams/packet.h"

namespace ginnel::runtime {

class AttachedStream final : public api::StreamBackend {
 public:
  // Bytes that were received and that the program has not read. At the limit the socket is not
  // read.
  static constexpr std::size_t kHeldBytesMax = std::size_t{256} << 10;

  struct Name {
    Id peer;
    std::string channel;
  };
  // Errors: kNotRunning (the daemon has no stream socket, or has stopped), kInternal.
  static Result<std::shared_ptr<AttachedStream>, Error> fetch(
      std::shared_ptr<GuestLoop> loop, const std::filesystem::path& control_socket,
      const std::string& ticket, Name name);
  ~AttachedStream() override;

  Id peer() const override { return name_.peer; }
  std::string channel() const override { return name_.channel; }
  Result<std::size_t, Error> write(ConstBytes data) override;
  Result<std::size_t, Error> read(Bytes room) override;
  Result<void, Error> finish() override;
  void reset() override;
  void on_readable(std::function<void()> handler) override;
  void on_writable(std::function<void()> handler) override;
  std::size_t unacknowledged() const override;
  bool in_handler() const override { return loop_->in_handler(); }

 private:
  using Handler = std::shared_ptr<std::function<void()>>;
  // The loop and the handles share this. The loop may hold it longer than the last handle does.
  struct Pipe {
    std::mutex mutex;  // guards the members below; only the loop closes the descriptor
    io::Fd fd;
    std::deque<ByteVector> held;  // the data of received packets
    std::size_t held_bytes = 0;   // bytes in `held` that are not read yet
    std::size_t head_used = 0;    // bytes of held.front() that are read
    bool peer_ended = false;
    bool finished = false;
    bool end_owed = false;  // the program finished, but the socket had no room for the end
    std::optional<Error> error;
    bool reader_waits = true;
    bool writer_waits = false;
    bool paused = false;  // the socket is not read, because too much is held
    bool watched = false;
    bool closed = false;  // no handle is left
    std::uint64_t written = 0;
    std::uint64_t arrived = 0;
    Handler readable;
    Handler writable;

    bool has_news() const { return held_bytes > 0 || peer_ended || error; }
    bool is_over() const { return error || (peer_ended && held_bytes == 0 && finished); }
  };
  AttachedStream(std::shared_ptr<GuestLoop> loop, std::shared_ptr<Pipe> pipe, Name name)
      : loop_(std::move(loop)), pipe_(std::move(pipe)), name_(std::move(name)) {}

  // Runs on the loop's thread.
  static void serve(GuestLoop::Inner& loop, const std::shared_ptr<Pipe>& pipe);
  static void move(GuestLoop::Inner& loop, const std::shared_ptr<Pipe>& pipe);
  static void receive(Pipe& pipe);
  static void take(Pipe& pipe, const stream_socket::Packet& packet);
  static void call_handlers(GuestLoop::Inner& loop, const std::shared_ptr<Pipe>& pipe);
  static void set_interest(GuestLoop::Inner& loop, const std::shared_ptr<Pipe>& pipe);
  static void fail(Pipe& pipe, Error error);
  static void send_end(Pipe& pipe);
  void look() const;

  const std::shared_ptr<GuestLoop> loop_;
  const std::shared_ptr<Pipe> pipe_;
  const Name name_;
};

}  // namespace ginnel::runtime
