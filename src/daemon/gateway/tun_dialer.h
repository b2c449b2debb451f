// Connects to this host on behalf of a peer, by writing to the TUN device the packets that the peer
// would have sent. The host's firewall, its NAT rules and the service therefore see the peer's
// address on the usual interface. The host's replies are diverted before they enter the tunnel.
//
// Event loop thread only, except for divert().
#pragma once
#include "daemon/gateway/tcp_stack.h"
#include "io/event_loop.h"
#include "runtime/forwarding/packet_diverter.h"
#include "runtime/forwarding/tun_batch.h"

namespace ginnel::gateway {

class TunDialer final : public forwarding::PacketDiverter {
 public:
  TunDialer(io::EventLoop& loop, const io::Tun& tun, DropCounters& drops)
      : loop_(loop), drops_(drops), batch_(tun) {}
  ~TunDialer() { loop_.remove(tick_); }

  DialResult dial(const Address& source, const Endpoint& to);
  /// Sends the stack's packets. Call at the end of each loop iteration.
  void flush();
  bool divert(ConstBytes read) override;

 private:
  void tick();
  void publish_flows();

  io::EventLoop& loop_;
  DropCounters& drops_;
  forwarding::TunBatch batch_;
  std::optional<TcpStack> stack_;  // most nodes never need it
  io::Alarm tick_ = loop_.add_alarm([this] { tick(); });

  std::atomic<bool> has_flows_{false};
  std::mutex mutex_;
  std::set<TcpStack::Endpoints> flows_;  // guarded by mutex_
};

}  // namespace ginnel::gateway
