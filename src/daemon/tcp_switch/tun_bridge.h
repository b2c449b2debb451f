// Connects the transparent stack to the kernel's TUN device, so that a stream can be one half of a
// TCP connection of this host. There are two kinds of flows (docs/design/ports.md):
//
//  - The stack connects to this host on behalf of a peer, by writing the packets that the peer
//    would have sent. The host's firewall, its NAT rules and the service therefore see the peer's
//    address on the usual interface.
//  - This host connects to a node without a TUN device, which has responded to the SYN with
//    dataplane::kUseStreamMarker. The stack accepts the connection in that node's place.
//
// The stack's packets never enter the tunnel. Event loop thread only, except for the methods of
// PacketDiverter.
#pragma once
#include "daemon/tcp_switch/stack_process.h"
#include "runtime/forwarding/packet_diverter.h"

namespace ginnel::tcp_switch {

/// Gets an IP packet with a SYN, on any thread.
using SynHandler = std::function<void(ByteVector syn)>;

class TunBridge final : public forwarding::PacketDiverter {
 public:
  /// `on_use_stream` gets the SYN that a marker quotes, whose addresses it must validate.
  TunBridge(const StackProcess& stack, const io::Tun& tun, DropCounters& drops,
            SynHandler on_use_stream);

  /// Passes on the segments of open flows. Call when the stack's device is readable.
  void forward_from_stack();
  bool divert(ConstBytes read) override;
  bool divert_received(std::span<const ConstBytes> parts) override;

 private:
  bool forward(ConstBytes read);

  const StackProcess& stack_;
  const io::Tun& tun_;
  DropCounters& drops_;
  const SynHandler on_use_stream_;
  ByteVector buffer_;
};

/// Takes the place of the bridge without a TUN device. It keeps SYNs from the stack, because only
/// clients that cannot use a stream are to reach it.
class SynDiverter final : public forwarding::PacketDiverter {
 public:
  explicit SynDiverter(SynHandler on_syn) : on_syn_(std::move(on_syn)) {}

  bool divert(ConstBytes) override { return false; }
  bool divert_received(std::span<const ConstBytes> parts) override;

 private:
  const SynHandler on_syn_;
};

}  // namespace ginnel::tcp_switch
