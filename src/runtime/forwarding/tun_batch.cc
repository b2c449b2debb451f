#include "runtime/forwarding/tun_batch.h"

namespace ginnel::forwarding {

void TunBatch::add(ByteVector packet) {
  const auto ip = forward::IpPacket::parse(packet);
  if (!ip) {
    ++unwritten_;
    return;
  }
  joined_.add(Bytes(packets_.emplace_back(std::move(packet))).first(ip->size), *ip);
  if (joined_.full()) flush();
}

void TunBatch::flush() {
  if (joined_.empty()) return;
  const std::size_t writes = joined_.finish();
  for (std::size_t i = 0; i < writes; ++i)
    unwritten_ += tun_.write(joined_.parts(i)).status != io::TunStatus::kDone;
  joined_.clear();
  packets_.clear();
}

}  // namespace ginnel::forwarding
