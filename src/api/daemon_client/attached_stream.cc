#include "api/daemon_client/attached_stream.h"

#include <poll.h>
#include <sys/socket.h>

#include <algorithm>

#include "api/daemon_client/open_query.h"
#include "runtime/control/error_document.h"

namespace ginnel::runtime {
namespace {

using stream_socket::Kind;
using stream_socket::Sent;

// Smaller packets are joined, or they would take many times the memory that is counted.
constexpr std::size_t kPieceBytesMin = 1024;

Error daemon_gone() { return {Errc::kUnreachable, "the daemon ended the stream", "ginnel status"}; }
Error reset_here() { return {Errc::kClosed, "the stream was reset", ""}; }
Error not_ready() { return {Errc::kWouldBlock, "the stream is not ready", ""}; }

bool has_socket_room(int fd) {
  pollfd look{fd, POLLOUT, 0};
  return ::poll(&look, 1, 0) > 0;
}

bool has_hung_up(int fd) {
  pollfd look{fd, 0, 0};
  return ::poll(&look, 1, 0) > 0;
}

Error node_closed() { return {Errc::kClosed, "the node was closed", ""}; }

}  // namespace

Result<std::shared_ptr<AttachedStream>, Error> AttachedStream::fetch(
    std::shared_ptr<GuestLoop> loop, const std::filesystem::path& control_socket,
    const std::string& ticket, Name name) {
  auto fd =
      control_api::connect_to_daemon(stream_socket::path_beside(control_socket), SOCK_SEQPACKET);
  if (!fd) return Fail(fd.error());
  setsockopt(fd->get(), SOL_SOCKET, SO_SNDBUF, &stream_socket::kSocketBytes,
             sizeof stream_socket::kSocketBytes);
  if (stream_socket::send_packet(fd->get(), Kind::kTicket, bytes_of(ticket)) != Sent::kYes) {
    return Fail(daemon_gone());
  }
  const auto pipe = std::make_shared<Pipe>();
  pipe->fd = *std::move(fd);
  const bool posted = loop->post([pipe](GuestLoop::Inner& inner) { serve(inner, pipe); });
  if (!posted) return Fail(Error{Errc::kInternal, "too many streams at once", ""});
  return std::shared_ptr<AttachedStream>(
      new AttachedStream(std::move(loop), pipe, std::move(name)));
}

// If the program has finished the stream, the daemon must be told before the connection ends.
// Otherwise the daemon takes the end of the connection for a reset.
AttachedStream::~AttachedStream() {
  if (loop_->is_forked()) return;
  Handler gone[2];
  {
    const std::lock_guard lock(pipe_->mutex);
    pipe_->closed = true;
    gone[0] = std::exchange(pipe_->readable, nullptr);
    gone[1] = std::exchange(pipe_->writable, nullptr);
  }
  look();
}

void AttachedStream::look() const {
  // If the loop has no room for the task, it does the work when it next serves this stream.
  (void)loop_->post([pipe = pipe_](GuestLoop::Inner& inner) { serve(inner, pipe); });
}

// ---- the loop's side ----

void AttachedStream::serve(GuestLoop::Inner& loop, const std::shared_ptr<Pipe>& pipe) {
  move(loop, pipe);
  call_handlers(loop, pipe);
}

void AttachedStream::move(GuestLoop::Inner& loop, const std::shared_ptr<Pipe>& pipe) {
  const std::lock_guard lock(pipe->mutex);
  if (!pipe->fd) return;
  if (pipe->end_owed) send_end(*pipe);
  if (!pipe->closed) receive(*pipe);
  if (!pipe->error && (!pipe->closed || pipe->end_owed)) return set_interest(loop, pipe);
  loop.events->unwatch(pipe->fd.get());
  pipe->fd.close();
}

void AttachedStream::receive(Pipe& pipe) {
  std::array<std::byte, stream_socket::kPacketBytesMax> room;
  // Once the daemon has hung up no more can come, and the reason is behind what waits.
  while (!pipe.error && (pipe.held_bytes < kHeldBytesMax || has_hung_up(pipe.fd.get()))) {
    bool gone = false;
    const auto packet = stream_socket::receive_packet(pipe.fd.get(), room, gone);
    if (gone) fail(pipe, daemon_gone());
    if (!packet) break;
    take(pipe, *packet);
  }
  pipe.paused = pipe.held_bytes >= kHeldBytesMax;
}

void AttachedStream::take(Pipe& pipe, const stream_socket::Packet& packet) {
  switch (packet.kind) {
    case Kind::kData:
      if (pipe.held.empty() || pipe.held.back().size() >= kPieceBytesMin) pipe.held.emplace_back();
      pipe.held.back().insert(pipe.held.back().end(), packet.body.begin(), packet.body.end());
      pipe.held_bytes += packet.body.size();
      return;
    case Kind::kEnd: pipe.peer_ended = pipe.reader_waits = true; return;
    case Kind::kArrived:
      if (packet.body.size() != sizeof pipe.arrived) break;
      std::memcpy(&pipe.arrived, packet.body.data(), sizeof pipe.arrived);
      return;
    case Kind::kError:
      return fail(pipe,
                  control_api::parse_error_document(text_of(packet.body)).value_or(daemon_gone()));
    default: break;
  }
  fail(pipe, daemon_gone());
}

// Handlers are called without the lock, because they read and write the stream.
void AttachedStream::call_handlers(GuestLoop::Inner& loop, const std::shared_ptr<Pipe>& pipe) {
  Handler readable;
  Handler writable;
  {
    const std::lock_guard lock(pipe->mutex);
    if (pipe->readable && pipe->has_news() && std::exchange(pipe->reader_waits, false)) {
      readable = pipe->readable;
    }
    const bool room = pipe->error || !pipe->fd || has_socket_room(pipe->fd.get());
    if (pipe->writable && room && std::exchange(pipe->writer_waits, false)) {
      writable = pipe->writable;
    }
  }
  if (readable) loop.handle([&] { (*readable)(); });
  if (writable) loop.handle([&] { (*writable)(); });
  // A handler that holds its own stream would keep the stream alive without an end. So the handlers
  // are released when the stream is over, and also without the lock.
  const std::lock_guard lock(pipe->mutex);
  if (!pipe->is_over() || pipe->reader_waits) return;
  readable = std::exchange(pipe->readable, nullptr);
  writable = std::exchange(pipe->writable, nullptr);
}

// At the end and after an error, both handlers are called.
void AttachedStream::fail(Pipe& pipe, Error error) {
  pipe.error = std::move(error);
  pipe.reader_waits = pipe.writer_waits = true;
}

// If we want neither to read nor to write, the descriptor is not watched. Otherwise the loop would
// report its end again and again.
void AttachedStream::set_interest(GuestLoop::Inner& loop, const std::shared_ptr<Pipe>& pipe) {
  const io::Interest wanted{.read = !pipe->paused && !pipe->closed,
                            .write = pipe->writer_waits || pipe->end_owed};
  const bool watched = std::exchange(pipe->watched, wanted.read || wanted.write);
  const int fd = pipe->fd.get();
  if (!pipe->watched) return loop.events->unwatch(fd);
  if (watched) return loop.events->set_interest(fd, wanted);
  (void)loop.events->watch(fd, wanted, [&loop, pipe](io::Ready) { serve(loop, pipe); });
}

void AttachedStream::send_end(Pipe& pipe) {
  pipe.end_owed = stream_socket::send_packet(pipe.fd.get(), Kind::kEnd, {}) == Sent::kFull;
}

// ---- the program's side ----

Result<std::size_t, Error> AttachedStream::write(ConstBytes data) {
  if (loop_->link().is_closed()) return Fail(node_closed());
  std::unique_lock lock(pipe_->mutex);
  Pipe& pipe = *pipe_;
  if (pipe.error) return Fail(*pipe.error);
  if (data.empty() && pipe.paused) look();  // nobody watches the socket for a reset
  if (pipe.finished) return Fail(Error{Errc::kClosed, "the stream was finished", ""});
  const std::size_t whole = data.size();
  while (!data.empty()) {
    const ConstBytes part = data.first(std::min(data.size(), stream_socket::kDataBytesMax));
    // If the connection is gone, the loop notices it and finds the reason.
    if (stream_socket::send_packet(pipe.fd.get(), Kind::kData, part) != Sent::kYes) break;
    data = data.subspan(part.size());
  }
  pipe.written += whole - data.size();
  if (whole == 0 || data.size() < whole) return whole - data.size();
  pipe.writer_waits = true;
  lock.unlock();
  look();
  return Fail(not_ready());
}

Result<std::size_t, Error> AttachedStream::read(Bytes room) {
  if (loop_->link().is_closed()) return Fail(node_closed());
  std::unique_lock lock(pipe_->mutex);
  Pipe& pipe = *pipe_;
  std::size_t read = 0;
  while (read < room.size() && !pipe.held.empty()) {
    const ConstBytes rest = ConstBytes(pipe.held.front()).subspan(pipe.head_used);
    const std::size_t n = std::min(rest.size(), room.size() - read);
    std::copy_n(rest.begin(), n, room.subspan(read).begin());
    read += n;
    pipe.head_used += n;
    if (pipe.head_used < pipe.held.front().size()) break;
    pipe.held.pop_front();
    pipe.head_used = 0;
  }
  pipe.held_bytes -= read;
  const bool resume = pipe.paused && pipe.held_bytes < kHeldBytesMax / 2;
  if (resume) pipe.paused = false;
  const bool blocked = read == 0 && !room.empty() && !pipe.error && !pipe.peer_ended;
  if (blocked) pipe.reader_waits = true;
  const auto error = pipe.error;
  const bool ended = pipe.peer_ended;
  lock.unlock();
  if (resume || blocked) look();
  if (read > 0 || room.empty()) return read;
  if (ended) return std::size_t{0};
  if (error) return Fail(*error);
  return Fail(not_ready());
}

Result<void, Error> AttachedStream::finish() {
  if (loop_->link().is_closed()) return Fail(node_closed());
  const std::lock_guard lock(pipe_->mutex);
  Pipe& pipe = *pipe_;
  if (pipe.error) return Fail(*pipe.error);
  if (std::exchange(pipe.finished, true)) return {};
  send_end(pipe);
  if (pipe.end_owed) look();
  return {};
}

void AttachedStream::reset() {
  if (loop_->is_forked()) return;
  {
    const std::lock_guard lock(pipe_->mutex);
    if (pipe_->is_over()) return;
    fail(*pipe_, reset_here());
    pipe_->end_owed = false;
    pipe_->held.clear();
    pipe_->held_bytes = pipe_->head_used = 0;
  }
  look();
}

void AttachedStream::on_readable(std::function<void()> handler) {
  if (loop_->is_forked()) return;
  {
    const std::lock_guard lock(pipe_->mutex);
    pipe_->readable =
        handler ? std::make_shared<std::function<void()>>(std::move(handler)) : nullptr;
    pipe_->reader_waits = true;
  }
  look();
}

void AttachedStream::on_writable(std::function<void()> handler) {
  if (loop_->is_forked()) return;
  {
    const std::lock_guard lock(pipe_->mutex);
    pipe_->writable =
        handler ? std::make_shared<std::function<void()>>(std::move(handler)) : nullptr;
    pipe_->writer_waits = true;
  }
  look();
}

std::size_t AttachedStream::unacknowledged() const {
  if (loop_->is_forked()) return 0;
  const std::lock_guard lock(pipe_->mutex);
  return static_cast<std::size_t>(pipe_->written - std::min(pipe_->arrived, pipe_->written));
}

}  // namespace ginnel::runtime
