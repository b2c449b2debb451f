#include "io/punched_sockets.h"

#include <utility>

namespace ginnel::io {
namespace {

std::uint64_t port_bit(const Endpoint& remote) { return std::uint64_t{1} << (remote.port % 64); }

}  // namespace

Result<std::unique_ptr<PunchedSockets>, Error> PunchedSockets::make() {
  auto poller = Poller::make();
  if (!poller) return Fail(poller.error());
  return std::unique_ptr<PunchedSockets>(new PunchedSockets(*std::move(poller)));
}

void PunchedSockets::add(const Endpoint& remote, std::shared_ptr<UdpSocket> socket) {
  remove(remote);
  const std::lock_guard lock(mutex_);
  if (!poller_->add(socket->fd(), {.read = true}, static_cast<std::uint64_t>(socket->fd()))) return;
  sockets_[remote] = std::move(socket);
  port_mask_ |= port_bit(remote);
}

void PunchedSockets::remove(const Endpoint& remote) {
  const std::lock_guard lock(mutex_);
  const auto removed = sockets_.extract(remote);
  if (!removed) return;
  poller_->remove(removed.mapped()->fd());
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
  Poller::Event event;
  if (port_mask_ == 0 || poller_->wait({&event, 1}, 0ns).empty()) return nullptr;
  const std::lock_guard lock(mutex_);
  for (const auto& [remote, socket] : sockets_) {
    if (std::cmp_equal(socket->fd(), event.tag)) return socket;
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
