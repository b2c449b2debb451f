// Lets a transparent stack connect to this host on behalf of a peer, by writing to the TUN device
// the packets that the peer would have sent. The host's firewall, its NAT rules and the service
// therefore see the peer's address on the usual interface. The host's replies are diverted before
// they enter the tunnel.
//
// Event loop thread only, except for divert().
#pragma once
#include "daemon/gateway/stack_process.h"
#include "runtime/forwarding/packet_diverter.h"

namespace ginnel::gateway {

class TunBridge final : public forwarding::PacketDiverter {
 public:
  TunBridge(const StackProcess& stack, const io::Tun& tun, DropCounters& drops);

  /// Passes the segments of open flows to the host. Call when the stack's device is readable.
  void forward_to_host();
  bool divert(ConstBytes read) override;

 private:
  bool may_reach_host(ConstBytes read) const;

  const StackProcess& stack_;
  const io::Tun& tun_;
  DropCounters& drops_;
  ByteVector buffer_;
};

}  // namespace ginnel::gateway
