#include "runtime/engine/search_sockets.h"

#include "io/underlay.h"

namespace ginnel::runtime {

void SearchSockets::execute(const node::SocketCommand& command) {
  std::visit([this](const auto& alternative) { this->apply(alternative); }, command);
}

void SearchSockets::apply(const port_search::Datagram& datagram) {
  io::UdpSocket* const socket = find_or_open(datagram.flow.socket);
  if (!socket) return;
  io::SendBatch batch(1);
  batch.add({.to = datagram.flow.remote,
             .source = datagram.source,
             .bytes = datagram.bytes,
             .ttl = datagram.ttl});
  socket->send(batch);
}

void SearchSockets::apply(const node::KeepSocket& command) {
  auto kept = sockets_.extract(command.flow.socket);
  if (!kept) return;
  loop_.unwatch(kept.mapped()->fd());
  punched_.add(command.flow.remote, std::move(kept.mapped()));
}

void SearchSockets::apply(const node::CloseSearchSockets&) {
  for (const auto& [index, socket] : sockets_) loop_.unwatch(socket->fd());
  sockets_.clear();
}

void SearchSockets::apply(const node::OpenTrialSocket&) {
  if (auto socket = open()) punched_.add(node::kTrialSocketKey, std::move(socket));
}

void SearchSockets::apply(const node::KeepTrialSocket& command) {
  auto socket = punched_.find(node::kTrialSocketKey);
  punched_.remove(node::kTrialSocketKey);
  if (socket) punched_.add(command.remote, std::move(socket));
}

std::unique_ptr<io::UdpSocket> SearchSockets::open() const {
  auto socket = io::UdpSocket::open(options_);
  if (!socket || io::is_near_descriptor_limit((*socket)->fd())) return nullptr;
  io::mark_as_underlay((*socket)->fd());
  return *std::move(socket);
}

io::UdpSocket* SearchSockets::find_or_open(std::size_t index) {
  if (const auto found = sockets_.find(index); found != sockets_.end()) return found->second.get();
  auto socket = open();
  if (!socket) return nullptr;
  const int fd = socket->fd();
  if (!loop_.watch(fd, {.read = true}, [this, index](io::Ready) { receive(index); }))
    return nullptr;
  return (sockets_[index] = std::move(socket)).get();
}

void SearchSockets::receive(std::size_t index) {
  for (const io::Received& received : sockets_.at(index)->receive(batch_)) {
    received.for_each_datagram([&](Bytes bytes) { handler_({index, received.from}, bytes); });
  }
}

}  // namespace ginnel::runtime
