// A DatagramSink that sends a core's datagrams on the appropriate socket, grouping equal-sized
// datagrams to one destination with UDP_SEGMENT. Datagrams for a null `probe` or `tcp` are dropped.
//
//   SocketSink sink(main, probe);
//   drain(node, now, sink, deliver);
//   sink.flush();
#pragma once
#include "base/core.h"
#include "io/punched_sockets.h"
#include "io/udp_socket.h"
#include "runtime/tcp_transport/connection_pool.h"

namespace ginnel::runtime {

class SocketSink {
 public:
  // Maximum sends per flush().
  static constexpr std::size_t kGroupsMax = 64;
  static constexpr std::size_t kMemoryBytes = std::size_t{128} << 10;
  // Fits the control thread's largest datagram: a WireGuard message with a 2048-byte payload.
  static constexpr std::size_t kSlotBytes = 2112;

  SocketSink(io::UdpSocket& main, io::UdpSocket* probe,
             tcp_transport::TcpConnectionPool* tcp = nullptr,
             const io::PunchedSockets* punched = nullptr);

  std::span<std::byte> slot();
  void commit(const Transmit& transmit);
  // Returns false if a socket is full. Call again once it is writable.
  bool flush();
  // Messages that a full punched socket did not take.
  std::uint64_t dropped() const { return dropped_; }

 private:
  struct SocketQueue {
    io::UdpSocket* socket;
    io::SendBatch batch{kGroupsMax};
  };
  // The send currently being built.
  struct GsoGroup {
    SocketQueue* queue = nullptr;  // null if none is open
    io::Outgoing message;          // contiguous in memory_
    std::optional<Endpoint> punched_key;
  };

  bool can_append(const SocketQueue& queue, const Transmit& transmit) const;
  void close_group();
  static bool flush(SocketQueue& queue);

  ByteVector memory_;
  std::size_t used_ = 0;  // bytes
  std::size_t group_count_ = 0;
  GsoGroup group_;
  SocketQueue main_;
  SocketQueue probe_;
  SocketQueue tcp_queue_{nullptr};
  tcp_transport::TcpConnectionPool* tcp_;
  const io::PunchedSockets* punched_;
  io::SendBatch punched_batch_{1};
  std::uint64_t dropped_ = 0;
};

}  // namespace ginnel::runtime
