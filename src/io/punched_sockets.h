// UDP sockets that each replace the main socket for one remote endpoint, because only they have a
// NAT mapping that reaches it. Thread-safe. Only add() allocates.
#pragma once
#include <map>
#include <mutex>

#include "io/poller.h"
#include "io/udp_socket.h"

namespace ginnel::io {

class PunchedSockets {
 public:
  // Errors: kInternal.
  static Result<std::unique_ptr<PunchedSockets>, Error> make();

  // Replaces any socket for `remote`. Drops `socket` if the kernel cannot watch it.
  void add(const Endpoint& remote, std::shared_ptr<UdpSocket> socket);
  void remove(const Endpoint& remote);

  // Returns null if the main socket serves `remote`. Ownership is shared, so that remove() cannot
  // close the descriptor during a send.
  std::shared_ptr<UdpSocket> find(const Endpoint& remote) const;
  // Readable when receive() has datagrams.
  int fd() const { return poller_->fd(); }
  // Reads from one socket without blocking. The sockets take turns. One thread at a time.
  std::span<const Received> receive(ReceiveBatch& batch);
  // The sum of UdpSocket::drops(), including sockets that have been removed.
  std::uint32_t drops() const;

 private:
  explicit PunchedSockets(std::unique_ptr<Poller> poller) : poller_(std::move(poller)) {}
  std::shared_ptr<UdpSocket> next_readable() const;

  std::unique_ptr<Poller> poller_;
  // One bit for each remote port modulo 64, which lets other traffic skip the lock.
  std::atomic<std::uint64_t> port_mask_{0};
  mutable std::mutex mutex_;
  std::map<Endpoint, std::shared_ptr<UdpSocket>> sockets_;  // guarded by mutex_
  std::uint32_t removed_drops_ = 0;                         // guarded by mutex_
};

}  // namespace ginnel::io
