// Connects the transparent stack to the kernel's TUN device and to the tunnel. It carries three
// kinds of flows (docs/design/ports.md):
//
//  - The stack connects to this host on behalf of a peer, by writing the packets that the peer
//    would have sent. The host's firewall, its NAT rules and the service therefore see the peer's
//    address on the usual interface.
//  - This host connects to a node without an IP stack, which has responded to the SYN with
//    dataplane::kUseStreamMarker. The stack accepts the connection in that node's place.
//  - A peer connects to a published port, on which this host's kernel has no listener. The stack
//    accepts the connection in the kernel's place.
//
// Event loop thread only, except for the methods of PacketDiverter.
#pragma once
#include "daemon/tcp_switch/stack_process.h"
#include "runtime/forwarding/packet_diverter.h"

namespace ginnel::tcp_switch {

class TunBridge final : public forwarding::PacketDiverter {
 public:
  /// SYNs to published ports that the host has not answered. Beyond this, one is forgotten.
  static constexpr std::size_t kOfferedMax = 4096;

  /// All arguments are IP packets. The first two are called on the forwarding threads.
  struct Handlers {
    std::function<void(ByteVector syn)> on_use_stream{};
    /// The reset has been withheld from the peer.
    std::function<void(ByteVector syn, ByteVector reset)> on_no_listener{};
    std::function<void(std::vector<ByteVector>)> send_to_peer{};
  };

  TunBridge(const StackProcess& stack, const io::Tun& tun, DropCounters& drops, Handlers handlers);

  /// Sets this node's addresses and published ports.
  void configure(std::vector<Address> addresses, std::set<std::uint16_t> ports);
  /// Passes the SYNs that the host repeats to this node to on_use_stream. Beyond kOfferedMax nodes,
  /// one is forgotten. Thread-safe.
  void remember_embedded(const Address& node);
  /// Passes on the segments of open flows. Call when the stack's device is readable.
  void forward_from_stack();
  bool divert(ConstBytes read) override;
  bool divert_received(std::span<const ConstBytes> parts) override;

 private:
  bool forward(ConstBytes read);
  bool is_own(const Address& address) const;
  bool take_received(std::span<const ConstBytes> parts);
  bool write_without_mark(std::span<const ConstBytes> parts);
  bool offer_to_host(ConstBytes syn);
  ByteVector take_offered(const BoundFlow& reply);
  bool handle_host_reset(const dataplane::TunPacket& reset, const BoundFlow& flow, ByteVector syn);
  bool take_unanswered(const dataplane::TunPacket& syn, const TcpSegment& segment);
  bool handle_icmp(ConstBytes packet);
  void write_to_stack(std::span<const ConstBytes> parts);

  const StackProcess& stack_;
  const io::Tun& tun_;
  DropCounters& drops_;
  const Handlers handlers_;
  ByteVector buffer_;

  std::atomic<bool> has_ports_{false};
  std::atomic<bool> has_embedded_{false};
  mutable std::mutex mutex_;  // guards the following
  std::vector<Address> addresses_;
  std::set<std::uint16_t> ports_;
  std::map<BoundFlow, ByteVector> offered_;  // by the flow at the sender of the SYN
  std::set<Address> embedded_;  // those that have asked for a stream; at most kOfferedMax
  std::map<BoundFlow, std::uint32_t> sent_syns_;  // their sequence numbers; likewise
};

}  // namespace ginnel::tcp_switch
