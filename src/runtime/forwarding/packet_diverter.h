// Takes packets from the TUN device before they enter the tunnel.
#pragma once
#include "base/bytes.h"

namespace ginnel::forwarding {

class PacketDiverter {
 public:
  // Called by the transmit threads for each read, which starts with the virtio header. Returns true
  // if it has consumed the packet.
  virtual bool divert(ConstBytes read) = 0;

 protected:
  ~PacketDiverter() = default;
};

}  // namespace ginnel::forwarding
