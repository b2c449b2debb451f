// A stream of a daemon client, carried over a connection to the daemon's stream socket
// (runtime/streams/packet.h). Thread-safe.
#pragma once
#include <deque>
#include <mutex>

#include "api/daemon_client/client_loop.h"
#include "api/stream_backend.h"
#include "io/fd.h"
#include "runtime/streams/packet.h"

namespace ginnel::api {

class ClientStream final : public api::StreamBackend {
 public:
  // Limit on unread data. Reading from the socket pauses when it is reached.
  static constexpr std::size_t kBufferedBytesMax = std::size_t{256} << 10;

  struct Info {
    Id peer;
    std::string channel;
  };
  // Errors: kNotRunning (no stream socket), kInternal.
  static Result<std::shared_ptr<ClientStream>, Error> claim(
      std::shared_ptr<ClientLoop> loop, const std::filesystem::path& control_socket,
      const std::string& ticket, Info info);
  ~ClientStream() override;

  Id peer() const override { return info_.peer; }
  std::string channel() const override { return info_.channel; }
  Result<std::size_t, Error> write(ConstBytes data) override;
  Result<std::size_t, Error> read(Bytes buffer) override;
  Result<void, Error> finish() override;
  void reset() override;
  void on_readable(std::function<void()> handler) override;
  void on_writable(std::function<void()> handler) override;
  std::size_t unacknowledged() const override;
  std::shared_ptr<Executor> executor() const override { return loop_->executor(); }

 private:
  using Handler = std::shared_ptr<std::function<void()>>;
  // State shared with the loop, which may outlive the last handle.
  struct Pipe {
    std::mutex mutex;  // guards all members; only the loop closes `fd`
    io::Fd fd;
    std::deque<ByteVector> chunks;   // received data
    std::size_t buffered_bytes = 0;  // unread bytes in `chunks`
    std::size_t read_offset = 0;     // into chunks.front()
    bool fin_received = false;
    bool finished = false;
    bool fin_pending = false;  // finish() found the socket full
    std::optional<Error> error;
    bool notify_reader = true;
    bool notify_writer = false;
    bool paused = false;  // the receive buffer is full
    bool watched = false;
    bool closed = false;  // the last handle was destroyed
    std::uint64_t written = 0;
    std::uint64_t acked = 0;
    Handler readable;
    Handler writable;

    bool is_readable() const { return buffered_bytes > 0 || fin_received || error; }
    bool is_terminated() const {
      return error || (fin_received && buffered_bytes == 0 && finished);
    }
  };
  ClientStream(std::shared_ptr<ClientLoop> loop, std::shared_ptr<Pipe> pipe, Info info)
      : loop_(std::move(loop)), pipe_(std::move(pipe)), info_(std::move(info)) {}

  // Runs on the loop's thread.
  static void service(ClientLoop::Inner& loop, const std::shared_ptr<Pipe>& pipe);
  static void do_io(ClientLoop::Inner& loop, const std::shared_ptr<Pipe>& pipe);
  static void receive(Pipe& pipe);
  static void handle_packet(Pipe& pipe, const runtime::stream_socket::Packet& packet);
  static void call_handlers(ClientLoop::Inner& loop, const std::shared_ptr<Pipe>& pipe);
  static void set_interest(ClientLoop::Inner& loop, const std::shared_ptr<Pipe>& pipe);
  static void fail(Pipe& pipe, Error error);
  static void send_fin(Pipe& pipe);
  void schedule_service() const;

  const std::shared_ptr<ClientLoop> loop_;
  const std::shared_ptr<Pipe> pipe_;
  const Info info_;
};

}  // namespace ginnel::api
