// Takes packets on their way between the TUN device and the tunnel.
#pragma once
#include "base/bytes.h"

namespace ginnel::forwarding {

class PacketDiverter {
 public:
  // Called by the transmit threads for each read, which starts with the virtio header. Returns true
  // if it has consumed the packet.
  virtual bool divert(ConstBytes read) = 0;
  // Likewise before each write of a packet from the tunnel, on any thread. `parts` are the virtio
  // header, a valid packet, and the payloads that were coalesced with it.
  virtual bool divert_received(std::span<const ConstBytes> parts) = 0;

 protected:
  ~PacketDiverter() = default;
};

}  // namespace ginnel::forwarding
