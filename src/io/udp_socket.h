// A node's UDP socket. Hub traffic, STUN, probes and data share one socket so that they share a NAT
// mapping.
//
// SO_REUSEPORT is set only for a socket with several queues, and only after bind(), so that open()
// never shares a port that another program is using.
//
// One thread per queue may receive while others send, each with its own batch. Neither call
// allocates. Windows has one queue, one sending thread and one system call per datagram.
#pragma once
#include <ginnel/error.h>

#include <atomic>
#include <functional>
#include <memory>
#include <span>

#include "io/egress.h"
#include "io/fd.h"
#include "io/udp_batch.h"

namespace ginnel::io {

// Enough for a burst of one second at 64 Mbit/s.
inline constexpr int kSocketBufferBytes = 8 << 20;

struct UdpOptions {
  // "[::]" is dual-stack and "0.0.0.0" is IPv4 only. Port 0 selects an ephemeral port.
  Endpoint bind{};
  int buffer_bytes = kSocketBufferBytes;  // per direction; capped without CAP_NET_ADMIN
  bool gro = true;
  // Enforce the kernel's path MTU estimate rather than only the interface MTU.
  bool obey_path_mtu = false;
  bool fragment = false;                 // allow IP fragmentation
  std::size_t receive_buffer_bytes = 0;  // overrides buffer_bytes unless 0
  std::size_t queues = 1;                // fewer are opened if the kernel rejects them
  // May send broadcasts, and shares the port with other such sockets, which all receive them.
  bool broadcast = false;
  const EgressPolicy* egress = nullptr;  // must outlive the socket
  // Queues ICMP errors; Linux only. A queue then polls as broken until read_errors() empties it.
  bool icmp_errors = false;
};

struct SendReport {
  std::size_t messages = 0;               // sent or failed
  bool would_block = false;               // the rest stays in the batch; send again when writable
  std::span<const SendFailure> failures;  // valid until the batch's next send
};

class UdpSocket {
 public:
  // Errors: kPortBusy, kPermission (privileged port), kConfigValue (not a local address),
  // kInternal.
  static Result<std::unique_ptr<UdpSocket>, Error> open(const UdpOptions& options);
  UdpSocket(const UdpSocket&) = delete;

  // Returns pending datagrams without blocking. More may remain if the batch is full.
  std::span<const Received> receive(ReceiveBatch& batch);
  // Reads some of the queued ICMP errors, and reports each "port unreachable" with the destination
  // and the first bytes of the datagram that it quotes. Anyone can forge them. Thread-safe.
  using PortUnreachable = std::function<void(const Endpoint& to, ConstBytes quote)>;
  void read_errors(const PortUnreachable& report) const;
  // Sends until the batch is empty or the socket would block. Failed messages are reported and
  // skipped.
  SendReport send(SendBatch& batch);

  // Each queue is a socket on the same port, and queue 0 is this object. The kernel assigns each
  // remote endpoint to one queue by hash, so every queue needs a reader.
  std::size_t queues() const { return 1 + other_queues_.size(); }
  UdpSocket& queue(std::size_t i) { return i == 0 ? *this : *other_queues_[i - 1]; }

  int fd() const { return fd_.get(); }
  const Endpoint& local() const { return local_; }
  bool gso() const { return gso_.load(std::memory_order_relaxed); }
  bool gro() const { return gro_; }
  // Falls back to segmenting in user space.
  void disable_gso() { gso_.store(false, std::memory_order_relaxed); }
  // Number of datagrams that exceeded their slot. Receiving thread only.
  std::uint64_t truncated() const { return truncated_; }
  // Datagrams that the kernel dropped on all queues, mostly because a buffer was full. Wraps.
  // Windows does not count them.
  std::uint32_t drops() const;

 private:
  UdpSocket(Fd fd, std::uint16_t family) : fd_(std::move(fd)), family_(family) {}
  Result<void, Error> bind_to(const Endpoint& local);
  bool steer(Outgoing& message) const;
  bool send_by_segment(SendBatch& batch);
  // Per platform:
  void set_options(const UdpOptions& options);
  void add_queues(const UdpOptions& options);
  // Sends or fails at least the first message. Returns false if the socket would block.
  bool send_some(SendBatch& batch);
  // Returns 0 or an errno value.
  int send_one(Outgoing message) const;

  Fd fd_;
  std::uint16_t family_;  // AF_INET only when bound to IPv4, or on a kernel without IPv6
  Endpoint local_;
  const EgressPolicy* egress_ = nullptr;
  bool gro_ = false;
  bool has_icmp_errors_ = false;
  std::atomic<bool> gso_{false};  // only ever goes from true to false after open
  std::uint64_t truncated_ = 0;
  std::vector<std::unique_ptr<UdpSocket>> other_queues_;
};

}  // namespace ginnel::io
