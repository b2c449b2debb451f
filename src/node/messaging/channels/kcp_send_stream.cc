#include "node/messaging/channels/kcp_send_stream.h"

#include "base/assert.h"

namespace ginnel::node {

KcpSendStream::KcpSendStream(std::uint32_t number, KcpStreamKey key, ConstBytes preamble,
                             PeerBudget& budget)
    : number_(number),
      key_(std::move(key)),
      budget_(budget),
      kcp_(number),
      kcp_offset_(preamble.size()),
      write_offset_(preamble.size()) {
  if (preamble.empty()) return;
  const auto written = kcp_.activate().send(preamble);
  GINNEL_ASSERT(written && *written == preamble.size());  // always fits an empty KCP
}

void KcpSendStream::set_bdp(std::size_t bdp_bytes, bool is_lossy) {
  const std::uint64_t round_trips = is_lossy ? 6 : 4;
  const std::uint64_t max_bytes = is_lossy ? kLossyWindowMax : kChannelWindowMax;
  path_window_ = static_cast<std::uint32_t>(std::min(round_trips * bdp_bytes, max_bytes));
}

std::size_t KcpSendStream::window() const {
  const bool under_pressure = budget_.send_available() + charged_ < kPeerBytesMax / 2;
  const std::size_t base = std::max<std::size_t>(path_window_, kChannelWindowBytes);
  if (!under_pressure) return base;
  const std::size_t sent =
      kcp_.active() ? kcp_.bytes() - kcp_.active()->sender().unsent_bytes() : 0;
  return std::min(base, sent + kStreamBacklogBytes);
}

std::size_t KcpSendStream::guaranteed_bytes() const {
  return kStreamGuaranteedBytes - std::min(charged_, kStreamGuaranteedBytes);
}

std::size_t KcpSendStream::budget_available() const {
  return std::max({budget_.send_available(), guaranteed_bytes(), kQueueEntryOverheadBytes}) -
         kQueueEntryOverheadBytes;
}

bool KcpSendStream::can_accept(std::size_t bytes) const {
  return outstanding_ == 0 || outstanding_ + bytes <= window();
}

std::size_t KcpSendStream::capacity() const {
  const std::size_t available =
      std::min(window() - std::min(outstanding_, window()), budget_available());
  return available - std::min(available, wire::kMessageHeaderBytes);
}

std::size_t KcpSendStream::outstanding_data() const {
  const std::uint64_t acked = write_offset_ - outstanding_;
  std::size_t out = 0;
  for (const QueuedMessage& message : queued_) {
    const std::uint64_t begin = std::max(message.begin + message.header_bytes, acked);
    if (message.end() > begin) out += static_cast<std::size_t>(message.end() - begin);
  }
  return out;
}

bool KcpSendStream::push(ConstBytes header, ConstBytes data) {
  const std::size_t size = header.size() + data.size();
  // Control messages are never reported as undelivered, so small ones can share an entry.
  constexpr std::size_t kCoalesceBytesMax = 2048;
  const bool coalesce = number_ == wire::kControlKcpStream && !queued_.empty() &&
                        queued_.back().bytes.size() + size <= kCoalesceBytesMax;
  if (!charge(size + (coalesce ? 0 : kQueueEntryOverheadBytes))) return false;
  if (!coalesce) queued_.push_back({header.size(), write_offset_, {}});
  ByteVector& bytes = queued_.back().bytes;
  bytes.insert(bytes.end(), header.begin(), header.end());
  bytes.insert(bytes.end(), data.begin(), data.end());
  commit(size);
  return true;
}

bool KcpSendStream::push(const BatchPtr& batch) {
  if (!charge(batch->bytes->size() + kQueueEntryOverheadBytes)) return false;
  queued_.push_back({0, write_offset_, {}, batch});
  commit(batch->bytes->size());
  return true;
}

bool KcpSendStream::charge(std::size_t cost) {
  if (!budget_.try_charge_send(cost, guaranteed_bytes())) return false;
  charged_ += cost;
  return true;
}

// Starts sending the `size` bytes that were added to the last entry.
void KcpSendStream::commit(std::size_t size) {
  if (next_ == queued_.end()) --next_;
  outstanding_ += size;
  write_offset_ += size;
  pump();
}

void KcpSendStream::feed_kcp() {
  for (; next_ != queued_.end(); ++next_) {
    const QueuedMessage& message = *next_;
    const auto rest = message.view().subspan(static_cast<std::size_t>(kcp_offset_ - message.begin));
    kcp::Kcp& kcp = kcp_.activate();
    kcp.set_mtu(is_bulk() ? bulk_packet_bytes_ : kBaseKcpPacketBytes);
    const auto written = kcp.send(rest);
    kcp_offset_ += written ? *written : 0;
    if (kcp_offset_ < message.end()) return;
  }
}

void KcpSendStream::pump() {
  feed_kcp();
  const std::uint64_t acked = kcp_offset_ - kcp_.bytes();
  while (!queued_.empty() && queued_.front().end() <= acked) {
    const std::size_t cost = queued_.front().view().size() + kQueueEntryOverheadBytes;
    budget_.release_send(cost);
    charged_ -= cost;
    queued_.pop_front();
  }
  // The preamble is acknowledged first and is not counted.
  outstanding_ = std::min(outstanding_, static_cast<std::size_t>(write_offset_ - acked));
}

std::vector<UnackedMessage> KcpSendStream::take_unacked() {
  const kcp::Kcp* live = kcp_.active();
  const std::uint64_t sent = kcp_offset_ - (live ? live->sender().unsent_bytes() : 0);
  std::vector<UnackedMessage> out;
  const std::uint64_t acked = write_offset_ - outstanding_;
  for (const QueuedMessage& entry : queued_) {
    if (entry.batch && entry.batch->is_reported) continue;
    ConstBytes rest = entry.view();
    std::uint64_t begin = entry.begin;
    while (const auto message = wire::pop_message(rest)) {
      const bool was_sent = begin < sent;
      begin = entry.end() - rest.size();
      if (begin <= acked) continue;
      if (!entry.batch) {
        out.push_back({message->id, to_vector(message->data), was_sent, 0});
        continue;
      }
      if (out.empty() || out.back().call != entry.batch->call || out.back().sent != was_sent)
        out.push_back({0, {}, was_sent, entry.batch->call});
      wire::append_message(out.back().data, 0, message->data);
    }
  }
  queued_.clear();
  next_ = queued_.end();
  return out;
}

bool KcpSendStream::take_writable() {
  // Wait until half of the minimum window is free, to avoid waking the writer for every segment.
  if (!blocked_ || !can_accept(*blocked_)) return false;
  if (outstanding_ > window() - std::min(window(), kChannelWindowBytes) / 2) return false;
  if (*blocked_ > budget_available()) {
    budget_.mark_exhausted();
    return false;
  }
  blocked_.reset();
  return true;
}

}  // namespace ginnel::node
