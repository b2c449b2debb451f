#include "runtime/forwarding/tun_batch.h"

namespace ginnel::forwarding {

void TunBatch::add(ByteVector packet) {
  const auto ip = dataplane::IpPacket::parse(packet);
  if (!ip) {
    ++tun_write_drops_;
    return;
  }
  coalescer_.add(Bytes(packets_.emplace_back(std::move(packet))).first(ip->size), *ip);
  if (coalescer_.full()) flush();
}

void TunBatch::flush() {
  if (coalescer_.empty()) return;
  const std::size_t writes = coalescer_.finish();
  for (std::size_t i = 0; i < writes; ++i) {
    const auto parts = coalescer_.parts(i);
    if (diverter_ && diverter_->divert_received(parts)) continue;
    tun_write_drops_ += tun_.write(parts).status != io::TunStatus::kOk;
  }
  coalescer_.clear();
  packets_.clear();
}

}  // namespace ginnel::forwarding
