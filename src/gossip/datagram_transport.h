// Interface for a member's datagram I/O, over UDP (udp_datagrams.h) or TCP (tcp_datagrams.h).
// Models ginnel::DatagramSink. Loop thread only.
#pragma once
#include <functional>

#include "base/drain.h"
#include "io/tcp.h"

namespace ginnel::gossip {

enum class TransportKind : std::uint8_t { kUdp, kTcp };

class DatagramTransport {
 public:
  struct Handlers {
    std::function<void(const Endpoint& from, Bytes datagram)> on_datagram;
    // Called for an accepted memberlist stream, with the bytes already read from it.
    std::function<void(io::TcpStream, ConstBytes)> on_stream;
  };
  struct Stats {
    std::uint64_t sent = 0;
    std::uint64_t sent_bytes = 0;
    std::uint64_t failed = 0;  // send error or full queue
    std::uint64_t received = 0;
    std::uint64_t received_bytes = 0;
  };

  virtual ~DatagramTransport() = default;
  virtual std::span<std::byte> slot() = 0;
  virtual void commit(const Transmit& transmit) = 0;
  // Sends queued datagrams, now or when the socket is writable.
  virtual void flush() = 0;
  virtual void accepted(io::TcpStream stream) = 0;
  virtual std::size_t connection_count() const = 0;
  const Stats& stats() const { return stats_; }

 protected:
  Stats stats_;
};

static_assert(ginnel::DatagramSink<DatagramTransport>);

}  // namespace ginnel::gossip
