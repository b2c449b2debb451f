// Batches and coalesces the control thread's TUN writes, to reduce kernel work and wakeups. Call
// flush() before blocking.
#pragma once
#include "dataplane/coalescer.h"
#include "io/linux/tun.h"

namespace ginnel::forwarding {

class TunBatch {
 public:
  // `tun` outlives the batch.
  explicit TunBatch(const io::Tun& tun) : tun_(tun), coalescer_({.udp = tun.offloads().udp}) {}

  void add(ByteVector packet);
  void flush();
  // Counts non-IP packets and failed writes.
  std::uint64_t tun_write_drops() const { return tun_write_drops_; }

 private:
  const io::Tun& tun_;
  std::vector<ByteVector> packets_;
  dataplane::Coalescer coalescer_;  // points into packets_
  std::uint64_t tun_write_drops_ = 0;
};

}  // namespace ginnel::forwarding
