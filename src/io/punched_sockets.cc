#include "io/punched_sockets.h"

#include <sys/epoll.h>

#include <cerrno>

#include "io/system_error.h"

namespace ginnel::io {
namespace {

std::uint64_t port_bit(const Endpoint& remote) { return std::uint64_t{1} << (remote.port % 64); }

}  // namespace

Result<std::unique_ptr<PunchedSockets>, Error> PunchedSockets::make() {
  Fd epoll(::epoll_create1(EPOLL_CLOEXEC));
  if (!epoll) return Fail(system_error(errno, Errc::kInternal, "create an epoll instance"));
  return std::unique_ptr<PunchedSockets>(new PunchedSockets(std::move(epoll)));
}

void PunchedSockets::add(const Endpoint& remote, std::unique_ptr<UdpSocket> socket) {
  remove(remote);
  const std::lock_guard lock(mutex_);
  epoll_event event{.events = EPOLLIN, .data = {.fd = socket->fd()}};
  if (::epoll_ctl(fd(), EPOLL_CTL_ADD, socket->fd(), &event) != 0) return;
  sockets_[remote] = std::move(socket);
  port_mask_ |= port_bit(remote);
}

void PunchedSockets::remove(const Endpoint& remote) {
  const std::lock_guard lock(mutex_);
  const auto removed = sockets_.extract(remote);
  if (!removed) return;
  ::epoll_ctl(fd(), EPOLL_CTL_DEL, removed.mapped()->fd(), nullptr);
  removed_drops_ += removed.mapped()->drops();
  std::uint64_t mask = 0;
  for (const auto& entry : sockets_) mask |= port_bit(entry.first);
  port_mask_ = mask;
}

std::shared_ptr<UdpSocket> PunchedSockets::find(const Endpoint& remote) const {
  if ((port_mask_ & port_bit(remote)) == 0) return nullptr;
  const std::lock_guard lock(mutex_);
  const auto found = sockets_.find(remote);
  return found == sockets_.end() ? nullptr : found->second;
}

std::shared_ptr<UdpSocket> PunchedSockets::next_readable() const {
  epoll_event event{};
  if (port_mask_ == 0 || ::epoll_wait(fd(), &event, 1, 0) != 1) return nullptr;
  const std::lock_guard lock(mutex_);
  for (const auto& [remote, socket] : sockets_) {
    if (socket->fd() == event.data.fd) return socket;
  }
  return nullptr;
}

std::span<const Received> PunchedSockets::receive(ReceiveBatch& batch) {
  const auto socket = next_readable();
  return socket ? socket->receive(batch) : std::span<const Received>();
}

std::uint32_t PunchedSockets::drops() const {
  const std::lock_guard lock(mutex_);
  std::uint32_t total = removed_drops_;
  for (const auto& [remote, socket] : sockets_) total += socket->drops();
  return total;
}

}  // namespace ginnel::io
