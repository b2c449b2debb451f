// A receive thread: socket to TUN and, on a relay, socket to socket.
//
// 1. Process reinjected datagrams from the control thread.
// 2. Receive, decrypt, validate and coalesce packets.
// 3. Flush, with one write per GSO packet, one send per relayed batch and one control wakeup.
#pragma once
#include <atomic>

#include "base/spsc_ring.h"
#include "dataplane/rcu_publisher.h"
#include "dataplane/receiver.h"
#include "io/linux/tun.h"
#include "runtime/forwarding/packet_diverter.h"
#include "runtime/forwarding/sender.h"
#include "runtime/forwarding/transmit_loop.h"
#include "runtime/forwarding/trim_timer.h"

namespace ginnel::forwarding {

class ReceiveLoop {
 public:
  // 64 KiB each. Without GRO, a slot holds a single datagram.
  static constexpr std::size_t kReceiveSlots = 32;
  // Flush after receiving this many bytes, which exceeds any GSO packet.
  static constexpr std::size_t kFlushBytes = 128 * 1024;
  static constexpr std::size_t kInjectedMax = 64;

  struct Dependencies {
    io::UdpSocket& socket;
    tcp_transport::TcpConnectionPool* tcp;  // may be null
    io::PunchedSockets* punched;            // may be null
    const io::Tun* tun = nullptr;           // if null, IP packets are dropped
    Tables::Reader& tables;
    ControlQueue::Producer& control;
    const io::Wakeup& wakeup;  // signals `stop` or injected datagrams
    const std::atomic<bool>& stop;
    std::size_t queue;  // only queue 0 reads from `tcp` and `punched`
    dataplane::SharedRelay& relay;
    dataplane::Families families = {};
    PacketDiverter* diverter = nullptr;
  };
  explicit ReceiveLoop(const Dependencies& deps);
  ReceiveLoop(const ReceiveLoop&) = delete;

  void run();
  // Control thread only. Returns false if the queue is full.
  bool inject(const dataplane::RxEvent& packet);

  const dataplane::DropCounters& drops() const { return receiver_.drops(); }
  std::uint64_t send_drops() const { return sender_.dropped(); }
  std::uint64_t tun_write_drops() const { return tun_write_drops_.load(std::memory_order_relaxed); }

 private:
  struct Injected {
    wireguard::Route from;
    Address local;
    ByteVector bytes;
  };

  bool reads_tcp() const { return deps_.queue == 0 && deps_.tcp != nullptr; }
  bool reads_punched() const { return deps_.queue == 0 && deps_.punched != nullptr; }
  bool process_batch();
  std::size_t process(Instant now, PathId path, std::span<const io::Received> received);
  void drain_injected(Instant now);
  void handle(Instant now, const dataplane::ForwardingTable& table,
              const dataplane::ReceivedBatch& batch);
  void flush(Instant now);
  void write_tun();
  void wait();
  void read_errors();

  Dependencies deps_;
  dataplane::Receiver receiver_;
  dataplane::ReceiveOutput out_;
  io::ReceiveBatch batch_;
  Sender sender_;
  SpscRing<Injected> injected_;
  TrimTimer trim_timer_;
  std::atomic<std::uint64_t> tun_write_drops_{0};
};

}  // namespace ginnel::forwarding
