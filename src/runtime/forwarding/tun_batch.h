// Batches and coalesces the control thread's TUN writes, to reduce kernel work and wakeups. Call
// flush() before blocking.
#pragma once
#include "dataplane/coalescer.h"
#include "io/linux/tun.h"
#include "runtime/forwarding/packet_diverter.h"

namespace ginnel::forwarding {

class TunBatch {
 public:
  // `tun` and `diverter` outlive the batch.
  explicit TunBatch(const io::Tun& tun, PacketDiverter* diverter = nullptr)
      : tun_(tun), diverter_(diverter), coalescer_({.udp = tun.offloads().udp}) {}

  void add(ByteVector packet);
  void flush();
  // Counts non-IP packets and failed writes.
  std::uint64_t tun_write_drops() const { return tun_write_drops_; }

 private:
  const io::Tun& tun_;
  PacketDiverter* const diverter_;
  std::vector<ByteVector> packets_;
  dataplane::Coalescer coalescer_;  // points into packets_
  std::uint64_t tun_write_drops_ = 0;
};

}  // namespace ginnel::forwarding
