// The dataplane threads: one reads each queue of the TUN device, and one each queue of the socket.
//
// While they run, the control thread must follow these rules:
// - Do not read from the socket. Sending with a separate batch is fine.
// - Do not decrypt data messages. Pass a kUnknownIndex item to inject() after publishing a table
//   with its index.
// - Publish a new key pair before sending the message that lets the peer use it. Retire a key pair
//   only after publishing a table without it.
//
// Any thread may call Tun::write. All methods here are for the control thread. The socket and TUN
// device must outlive this object.
#pragma once
#include <algorithm>
#include <atomic>
#include <deque>
#include <memory>
#include <optional>
#include <thread>

#include "dataplane/forwarding_counters.h"
#include "runtime/forwarding/receive_loop.h"
#include "runtime/forwarding/transmit_loop.h"

namespace ginnel::forwarding {

struct ForwardingOptions {
  std::size_t relay_capacity = 0;                // 0 unless this node is a hub
  std::uint64_t relay_rate = relay::kUnlimited;  // bytes per second
  dataplane::Families families = {};
  tcp_transport::TcpConnectionPool* tcp = nullptr;  // must outlive the threads
  io::PunchedSockets* punched = nullptr;            // likewise
  PacketDiverter* diverter = nullptr;               // likewise
};

using dataplane::ForwardingCounters;

// The default number of queues: one on up to two cores, and otherwise one per two cores, rounded
// up.
inline std::size_t queues_for_cores(std::size_t cores) {
  return std::clamp<std::size_t>((cores + 1) / 2, 1, wireguard::kQueuesMax);
}

class ForwardingThreads {
 public:
  // If `tun` is null, no transmit thread is started. Errors: kInternal (eventfd failed).
  static Result<std::unique_ptr<ForwardingThreads>, Error> start(io::UdpSocket& socket,
                                                                 const io::Tun* tun,
                                                                 const ForwardingOptions& options);
  ForwardingThreads(const ForwardingThreads&) = delete;
  // Stops and joins the threads.
  ~ForwardingThreads();
  // Stops and joins the threads. Items that wait in the control queue can still be taken.
  void stop();

  // Replaces the table, retires the old one and calls collect().
  void publish(std::unique_ptr<const dataplane::ForwardingTable> table);
  // Defers freeing `pair`. Call after publishing a table without it.
  void retire(std::unique_ptr<wireguard::KeyPair> pair);
  // Frees unused retired objects and returns how many remain. Call periodically.
  std::size_t collect();

  // The packets and reports for the control thread.
  ControlQueue& control_queue() { return to_control_; }

  void change_relay(const dataplane::RelayChange& change) { relay_.apply(change); }
  // Returns a kUnknownIndex item to a receive thread, after the table with its index was
  // published. Returns false if its queue is full.
  bool inject(const dataplane::RxEvent& packet);

  ForwardingCounters counters() const;

 private:
  template <class Loop>
  struct Worker {
    io::Wakeup wakeup;
    std::unique_ptr<Loop> loop{};
    std::thread thread{};
  };

  ForwardingThreads(const ForwardingOptions& options, io::Wakeup control_wakeup);
  Result<void, Error> add_receiver(io::UdpSocket& socket, const io::Tun* tun);
  Result<void, Error> add_transmitter(io::UdpSocket& socket, const io::Tun& tun);

  ForwardingOptions options_;
  ControlQueue to_control_;
  std::atomic<bool> stop_{false};
  Tables tables_;
  dataplane::SharedRelay relay_;
  // Deques, because running threads refer to their elements.
  std::deque<Worker<ReceiveLoop>> receivers_;
  std::deque<Worker<TransmitLoop>> transmitters_;
};

}  // namespace ginnel::forwarding
