#include "runtime/portmap/router_link.h"

#include "io/clock.h"

namespace ginnel::portmap {
namespace {

using StreamStatus = io::TcpStream::Status;
// Longer datagrams are truncated.
constexpr std::size_t kReadBytes = 4096;

// A datagram that cannot be sent counts as lost.
void send_datagram(io::UdpSocket& socket, const Request& request) {
  io::SendBatch batch(1);
  batch.add({.to = request.to, .bytes = request.bytes});
  socket.send(batch);
}

}  // namespace

RouterLink::RouterLink(io::EventLoop& loop, Mapper& mapper, std::function<void()> on_change)
    : loop_(loop),
      mapper_(mapper),
      on_change_(std::move(on_change)),
      last_status_(mapper.status()) {
  socket_ = listen({mapper.lan().host.address, 0}, &Mapper::handle_datagram);
  announcements_ = listen(kAnnouncements, &Mapper::handle_announcement);
  alarm_ = loop_.add_alarm([this] {
    close_http();
    mapper_.handle_timeout(io::now());
    pump();
  });
  pump();
}

RouterLink::~RouterLink() {
  close_http();
  if (socket_) loop_.unwatch(socket_->fd());
  if (announcements_) loop_.unwatch(announcements_->fd());
  loop_.remove(alarm_);
}

// The announcement port is shared with other programs. Returns null on failure.
std::unique_ptr<io::UdpSocket> RouterLink::listen(const Endpoint& endpoint, Handler handler) {
  auto opened = io::UdpSocket::open({.bind = endpoint,
                                     .buffer_bytes = 128 << 10,
                                     .gro = false,
                                     .fragment = true,
                                     .broadcast = endpoint == kAnnouncements});
  if (!opened) return nullptr;
  const auto ready = [this, socket = opened->get(), handler](io::Ready) {
    receive(*socket, handler);
  };
  if (!loop_.watch((*opened)->fd(), {.read = true}, ready)) return nullptr;
  return *std::move(opened);
}

void RouterLink::receive(io::UdpSocket& socket, Handler handler) {
  for (const io::Received& datagram : socket.receive(batch_)) {
    const std::size_t size = std::min(datagram.bytes.size(), kReadBytes);
    if (size > 0) (mapper_.*handler)(io::now(), datagram.from, datagram.bytes.first(size));
  }
  pump();
}

void RouterLink::pump() {
  while (auto request = mapper_.poll_request()) {
    if (request->is_http) {
      dial(*std::move(request));
    } else if (socket_) {
      send_datagram(*socket_, *request);
    }
  }
  loop_.set(alarm_, mapper_.next_timeout());
  if (std::exchange(last_status_, mapper_.status()) != mapper_.status()) on_change_();
}

void RouterLink::dial(Request request) {
  close_http();
  unsent_ = std::move(request.bytes);
  stream_ = io::TcpStream::dial(request.to);
  const auto ready = [this](io::Ready) {
    if (unsent_.empty()) {
      read_http();
    } else {
      write_http();
    }
    pump();
  };
  if (!stream_ || !loop_.watch(stream_->fd(), {.write = true}, ready)) finish_http(std::nullopt);
}

void RouterLink::write_http() {
  const auto wrote = stream_->write(unsent_);
  if (wrote.status == StreamStatus::kWouldBlock) return;
  if (wrote.status != StreamStatus::kOk) return finish_http(std::nullopt);
  unsent_ = to_vector(ConstBytes(unsent_).subspan(wrote.size));
  if (unsent_.empty()) loop_.set_interest(stream_->fd(), {.read = true});
}

void RouterLink::read_http() {
  std::array<std::byte, kReadBytes> buffer;
  const auto result = stream_->read(buffer);
  if (result.status == StreamStatus::kWouldBlock) return;
  received_ += as_string_view(ConstBytes(buffer).first(result.size));
  if (received_.size() > kHttpBytesMax) return finish_http(std::nullopt);
  const bool is_closed = result.status != StreamStatus::kOk;
  const auto response = parse_http_response(received_, is_closed);
  if (response || is_closed) finish_http(response);
}

void RouterLink::finish_http(const std::optional<HttpResponse>& response) {
  close_http();
  mapper_.handle_http(io::now(), response);
}

void RouterLink::close_http() {
  if (stream_) loop_.unwatch(stream_->fd());
  stream_.reset();
  received_.clear();
}

void run_to_completion(Mapper& mapper, Nanoseconds timeout) {
  if (!mapper.next_timeout()) return;
  const auto loop = io::EventLoop::make();
  if (!loop) return;
  RouterLink link(**loop, mapper, [] {});
  const Instant deadline = io::now() + timeout;
  for (Instant now = io::now(); mapper.next_timeout() && now < deadline; now = io::now()) {
    (*loop)->run_once(deadline - now);
  }
}

}  // namespace ginnel::portmap
