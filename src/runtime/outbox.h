// Sends a core's datagrams through the right socket. Datagrams of one size to one destination are
// sent together with one system call (UDP_SEGMENT). It is a ginnel::Outbox.
//
//   SocketOutbox outbox(main, probe);
//   drain(node, now, outbox, deliver);
//   outbox.flush();                        // what a full socket refuses waits for the next call
#pragma once
#include "base/core.h"
#include "io/udp_socket.h"
#include "runtime/carrier/bundles.h"

namespace ginnel::runtime {

class SocketOutbox {
 public:
  // The most runs in one flush(). `probe` and `tcp` may be null: then their datagrams are dropped.
  static constexpr std::size_t kRunsMax = 64;
  static constexpr std::size_t kMemoryBytes = std::size_t{128} << 10;
  // The longest datagram of the control thread: a WireGuard message with 2048 bytes inside.
  static constexpr std::size_t kSlotBytes = 2112;

  SocketOutbox(io::UdpSocket& main, io::UdpSocket* probe, carrier::Bundles* tcp = nullptr);

  std::span<std::byte> slot();
  void commit(const Transmit& transmit);
  // True: everything is sent. False: the socket is full; call it again when the socket is writable.
  bool flush();

 private:
  struct Lane {
    io::UdpSocket* socket;
    io::SendBatch batch{kRunsMax};
  };
  // The last committed datagrams, to which more may still be added.
  struct Run {
    Lane* lane = nullptr;  // null: none
    io::Outgoing message;  // its segments follow one another in memory_
  };

  bool joins(const Lane& lane, const Transmit& transmit) const;
  void close_run();
  static bool flush(Lane& lane);

  ByteVector memory_;
  std::size_t used_ = 0;  // bytes
  std::size_t runs_ = 0;  // at most kRunsMax
  Run run_;
  Lane main_;
  Lane probe_;
  Lane by_tcp_{nullptr};
  carrier::Bundles* tcp_;
};

}  // namespace ginnel::runtime
