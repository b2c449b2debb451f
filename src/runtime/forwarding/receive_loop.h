// The receiving thread: from the socket to TUN, and at a hub also from the socket to the socket.
//
//   1. take what control has sent: changes of the relay, and datagrams to handle again
//   2. receive, decrypt, check, and join packets
//   3. one write per super packet, one send per relayed run, one wake-up for control
#pragma once
#include <atomic>

#include "io/tun.h"
#include "node/forward/publication.h"
#include "node/forward/receiver.h"
#include "runtime/forwarding/sender.h"
#include "runtime/forwarding/transmit_loop.h"

namespace ginnel::forwarding {

class ReceiveLoop {
 public:
  // Each slot has 64 KiB. If the network card does not join datagrams, each slot holds only one.
  static constexpr std::size_t kReceiveSlots = 32;
  // After this many received bytes the packets are written and sent on. A super packet is never
  // longer.
  static constexpr std::size_t kFlushBytes = 128 * 1024;
  static constexpr std::size_t kRelayChangesMax = 4096;
  static constexpr std::size_t kInjectedMax = 64;

  struct Parts {
    io::UdpSocket& socket;
    carrier::Bundles* tcp;         // may be null
    const io::Tun* tun = nullptr;  // null: IP packets are dropped
    Tables::Reader& tables;
    ControlQueue& control;
    const io::Wakeup& wakeup;  // woken: check the stop flag and what control has sent
    const std::atomic<bool>& stop;
    std::size_t relay_places = 0;
    std::uint64_t relay_rate = relay::kUnlimited;
    forward::Families families = {};
  };
  explicit ReceiveLoop(const Parts& parts);
  ReceiveLoop(const ReceiveLoop&) = delete;

  void run();
  // Only for the control thread. False: the queue is full, and nothing has changed.
  bool change_relay(const forward::RelayChange& change);
  bool inject(const forward::ToControl& early);

  const forward::DropCounters& drops() const { return receiver_.drops(); }
  std::uint64_t unsent() const { return sender_.dropped(); }
  std::uint64_t unwritten() const { return unwritten_.load(std::memory_order_relaxed); }

 private:
  bool move_batch();
  std::size_t move(Instant now, PathId path, std::span<const io::Received> received);
  void take_from_control(Instant now);
  void handle(Instant now, const forward::ForwardingTable& table, const forward::ReceivedRun& run);
  void flush(Instant now);
  void write_tun();
  void wait();

  Parts parts_;
  forward::Receiver receiver_;
  forward::ReceiveOutput out_;
  io::ReceiveBatch batch_;
  Sender sender_;
  SpscRing<forward::RelayChange> relay_changes_;
  SpscRing<ControlItem> injected_;
  std::atomic<std::uint64_t> unwritten_{0};  // packets that the device did not accept
};

}  // namespace ginnel::forwarding
