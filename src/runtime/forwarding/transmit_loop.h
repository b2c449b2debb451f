// A transmit thread: TUN to socket. Reads, segments and encrypts packets until the device is
// drained or the batch is full, then sends. Slow-path packets go to the control queue.
#pragma once
#include <atomic>

#include "dataplane/rcu_publisher.h"
#include "dataplane/transmitter.h"
#include "io/linux/tun.h"
#include "runtime/forwarding/packet_diverter.h"
#include "runtime/forwarding/sender.h"
#include "runtime/forwarding/trim_timer.h"

namespace ginnel::forwarding {

using Tables = dataplane::RcuPublisher<dataplane::ForwardingTable>;

class TransmitLoop {
 public:
  // Large enough to amortize the system call, small enough to stay in cache.
  static constexpr std::size_t kSendBytes = 64 * 1024;
  static constexpr int kReadsMax = 64;

  struct Dependencies {
    io::UdpSocket& socket;
    tcp_transport::TcpConnectionPool* tcp;  // may be null
    io::PunchedSockets* punched;            // may be null
    const io::Tun& tun;
    Tables::Reader& tables;
    ControlQueue::Producer& control;
    const io::Wakeup& wakeup;  // signals `stop`
    const std::atomic<bool>& stop;
    std::size_t queue;
    PacketDiverter* diverter;  // may be null
  };
  explicit TransmitLoop(const Dependencies& deps);
  TransmitLoop(const TransmitLoop&) = delete;

  void run();
  const dataplane::DropCounters& drops() const { return transmitter_.drops(); }
  std::uint64_t send_drops() const { return sender_.dropped(); }

 private:
  bool process_batch();
  void push(Instant now, const dataplane::ForwardingTable& table, ConstBytes read);
  void punt_to_control(const ControlItem& item, ConstBytes read, std::size_t first_segment);
  void send();
  void report_device_gone();
  void wait();

  Dependencies deps_;
  dataplane::Transmitter transmitter_;
  dataplane::SealedBatch batch_;
  Sender sender_;
  ByteVector buffer_;             // holds one read
  std::size_t punted_bytes_ = 0;  // in this batch
  TrimTimer trim_timer_;
  bool device_gone_ = false;
};

}  // namespace ginnel::forwarding
