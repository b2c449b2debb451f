#include "api/sockets/stream_bridge.h"

#include "io/clock.h"

namespace ginnel::api {
namespace {

// Further connections get the small buffers that node::streams_for_memory() assumes.
constexpr std::size_t kFullyBufferedStreamsMax = 256;

bridge::Connection::IoResult to_io_result(const Result<std::size_t, Error>& size) {
  using Status = bridge::Connection::Status;
  if (size) return {*size > 0 ? Status::kOk : Status::kEof, *size};
  return {size.error().code == Errc::kWouldBlock ? Status::kWouldBlock : Status::kFailed};
}

}  // namespace

StreamConnection::StreamConnection(io::EventLoop& loop, Stream stream)
    : stream_(std::move(stream)) {
  handle_.table->set_waker(*handle_.state, [this, &loop] {
    if (is_woken_->exchange(true)) return;
    loop.post_unbounded([this, weak = std::weak_ptr(is_woken_)] {
      if (weak.expired()) return;
      *is_woken_ = false;
      wake();
    });
  });
}

StreamConnection::~StreamConnection() { handle_.table->set_waker(*handle_.state, nullptr); }

bridge::Connection::IoResult StreamConnection::read(Bytes out) {
  const IoResult result = to_io_result(stream_.read(out));
  has_read_all_ |= result.status == Status::kEof;
  return result;
}

bridge::Connection::IoResult StreamConnection::write(ConstBytes bytes) {
  return to_io_result(stream_.write(bytes));
}

StreamBridge::StreamBridge(io::EventLoop& loop, std::unique_ptr<bridge::Connection> socket,
                           std::unique_ptr<StreamConnection> stream, OnClosed on_closed,
                           ConstBytes early_data)
    : loop_(loop),
      socket_(*socket),
      stream_(*stream),
      splice_(std::move(socket), std::move(stream), early_data),
      on_closed_(std::move(on_closed)) {
  if (stream_.stream_count() > kFullyBufferedStreamsMax) splice_.use_small_buffers();
  socket_.set_waker([this] { advance(); });
  stream_.set_waker([this] { advance(); });
  advance();
}

// The owner is notified from the alarm, because a connection may be the caller here.
void StreamBridge::advance() {
  if (has_ended_) return;
  const Instant now = io::now();
  has_ended_ = !splice_.advance(now);
  if (!stream_error_ && socket_.error() == 0) stream_error_ = stream_.status().error;
  loop_.set(alarm_, has_ended_ ? now : splice_.next_timeout());
}

void StreamBridge::handle_alarm() {
  if (!has_ended_) return advance();
  const OnClosed on_closed = on_closed_;
  on_closed(std::exchange(stream_error_, std::nullopt));
}

}  // namespace ginnel::api
