#include "node/messaging/channels/send_lane.h"

#include "base/assert.h"

namespace ginnel::node {

SendLane::SendLane(std::uint32_t number, LaneKey key, ConstBytes opening, PeerBudget& budget)
    : number_(number),
      key_(std::move(key)),
      budget_(budget),
      kcp_(number),
      given_(opening.size()),
      accepted_(opening.size()) {
  if (opening.empty()) return;
  const auto taken = kcp_.wake().send(opening);
  GINNEL_ASSERT(taken && *taken == opening.size());  // an empty KCP has room for it
}

void SendLane::set_path(std::size_t path_bytes, bool is_lossy) {
  const std::size_t round_trips = is_lossy ? 6 : 2;
  const std::size_t most = is_lossy ? kLossyWindowMax : kChannelWindowMax;
  needed_ = static_cast<std::uint32_t>(std::min(round_trips * path_bytes, most));
}

std::size_t SendLane::window() const {
  const bool is_tight = budget_.send_room() + charged_ < kPeerBytesMax / 2;
  const std::size_t usual = std::max<std::size_t>(needed_, kChannelWindowBytes);
  if (!is_tight) return usual;
  const std::size_t sent = kcp_.live() ? kcp_.bytes() - kcp_.live()->sender().unsent_bytes() : 0;
  return std::min(usual, sent + kLaneBacklogBytes);
}

std::size_t SendLane::free_bytes() const {
  return kLaneFreeBytes - std::min(charged_, kLaneFreeBytes);
}

std::size_t SendLane::budget_room() const {
  return std::max({budget_.send_room(), free_bytes(), kQueuedBytes}) - kQueuedBytes;
}

bool SendLane::has_room(std::size_t bytes) const {
  return outstanding_ == 0 || outstanding_ + bytes <= window();
}

std::size_t SendLane::room() const {
  const std::size_t free = std::min(window() - std::min(outstanding_, window()), budget_room());
  return free - std::min(free, control::kMessageHeaderBytes);
}

std::size_t SendLane::outstanding_data() const {
  const std::uint64_t arrived = accepted_ - outstanding_;
  std::size_t out = 0;
  for (const Queued& message : queued_) {
    const std::uint64_t begin = std::max(message.begin + message.header_bytes, arrived);
    if (message.end() > begin) out += static_cast<std::size_t>(message.end() - begin);
  }
  return out;
}

bool SendLane::push(std::uint64_t id, ConstBytes header, ConstBytes data) {
  const std::size_t size = header.size() + data.size();
  // Control messages are never given back, so small ones share an entry.
  constexpr std::size_t kSharedBytes = 2048;
  const bool joins = number_ == control::kControlLane && !queued_.empty() &&
                     queued_.back().bytes.size() + size <= kSharedBytes;
  const std::size_t cost = size + (joins ? 0 : kQueuedBytes);
  if (!budget_.try_charge_send(cost, free_bytes())) return false;
  charged_ += cost;
  outstanding_ += size;
  if (!joins) queued_.push_back({id, header.size(), accepted_, {}});
  if (next_ == queued_.end()) --next_;
  ByteVector& bytes = queued_.back().bytes;
  bytes.insert(bytes.end(), header.begin(), header.end());
  bytes.insert(bytes.end(), data.begin(), data.end());
  accepted_ += size;
  pump();
  return true;
}

void SendLane::feed_kcp() {
  for (; next_ != queued_.end(); ++next_) {
    const Queued& message = *next_;
    const auto rest =
        ConstBytes(message.bytes).subspan(static_cast<std::size_t>(given_ - message.begin));
    kcp::Kcp& kcp = kcp_.wake();
    kcp.set_mtu(is_bulk() ? bulk_packet_bytes_ : kLanePacketBytes);
    const auto taken = kcp.send(rest);
    given_ += taken ? *taken : 0;
    if (given_ < message.end()) return;
  }
}

void SendLane::pump() {
  feed_kcp();
  const std::uint64_t arrived = given_ - kcp_.bytes();
  while (!queued_.empty() && queued_.front().end() <= arrived) {
    const std::size_t cost = queued_.front().bytes.size() + kQueuedBytes;
    budget_.release_send(cost);
    charged_ -= cost;
    queued_.pop_front();
  }
  // The opening arrives before everything else, and does not count.
  outstanding_ = std::min(outstanding_, static_cast<std::size_t>(accepted_ - arrived));
}

std::vector<Unarrived> SendLane::give_back() {
  const kcp::Kcp* live = kcp_.live();
  const std::uint64_t sent = given_ - (live ? live->sender().unsent_bytes() : 0);
  std::vector<Unarrived> out;
  for (Queued& message : queued_) {
    message.bytes.erase(message.bytes.begin(),
                        message.bytes.begin() + static_cast<std::ptrdiff_t>(message.header_bytes));
    out.push_back({message.id, std::move(message.bytes), message.begin < sent});
  }
  queued_.clear();
  next_ = queued_.end();
  return out;
}

bool SendLane::take_writable() {
  // Waits until half of the smallest window is free. A writer that is woken for every segment would
  // spend its time on waking up.
  if (!blocked_ || !has_room(*blocked_)) return false;
  if (outstanding_ > window() - std::min(window(), kChannelWindowBytes) / 2) return false;
  if (*blocked_ > budget_room()) {
    budget_.note_refused();
    return false;
  }
  blocked_.reset();
  return true;
}

}  // namespace ginnel::node
