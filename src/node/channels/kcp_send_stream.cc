#include "node/channels/kcp_send_stream.h"

#include "proto/kcp/clock.h"

namespace ginnel::node {
namespace {

// A segment that is lost this often is probably being rejected. The sender then treats the window
// as closed, so that it retries only when the peer answers a probe.
constexpr std::uint32_t kRejectedAfterLosses = 8;

}  // namespace

KcpSendStream::KcpSendStream(std::uint32_t number, KcpStreamKey key, ConstBytes preamble,
                             PeerBudget& budget)
    : number_(number), key_(std::move(key)), budget_(budget), write_offset_(preamble.size()) {
  if (!preamble.empty()) queued_.push_back({.bytes = to_vector(preamble)});
  unsent_.message = queued_.begin();
}

// The reader may never read. Many such streams would each leave a whole first window at both ends.
void KcpSendStream::set_first_window(std::uint16_t segments) {
  if (!is_under_pressure()) window_end_ = kcp::Sn(segments);
}

void KcpSendStream::set_bdp(Instant now, std::size_t bdp_bytes, bool is_lossy) {
  const std::uint64_t bdps = is_lossy ? kWindowBdps + 2 : kWindowBdps;
  const std::size_t base = is_lossy ? kLossyWindowMax : kChannelWindowMax;
  const auto useful =
      static_cast<std::size_t>(std::min<std::uint64_t>(bdps * bdp_bytes, kGrownWindowMax));
  // The application or the receiver's window may be the limit, and then a grant would be wasted.
  const std::size_t wanted = std::min(useful, 2 * budget_.send_bytes());
  if (wanted > kChannelWindowMax) budget_.request_send_growth(now, wanted - kChannelWindowMax);
  const std::size_t allowed = std::max(base, kChannelWindowMax + budget_.send_growth());
  path_window_ = static_cast<std::uint32_t>(std::min(useful, allowed));
}

bool KcpSendStream::is_under_pressure() const {
  if (budget_.send_available() + charged_ < kPeerBytesMax / 2) return true;
  return key_.is_stream() && budget_.competing_send_bytes() > charged_ + kByteStreamPressureBytes;
}

std::size_t KcpSendStream::window() const {
  const std::size_t base = std::max<std::size_t>(path_window_, kChannelWindowBytes);
  const bool under_pressure = is_under_pressure();
  if (!under_pressure && !key_.is_stream()) return base;
  // Only data in flight needs the path's window. A paused byte stream would fill it with the rest.
  const auto unsent = static_cast<std::size_t>(unsent_bytes());
  const std::size_t sent = outstanding_ - std::min(outstanding_, unsent);
  return std::min(base, sent + (under_pressure ? kStreamBacklogBytes : kChannelWindowBytes));
}

std::size_t KcpSendStream::guaranteed_bytes() const {
  if (wire::is_control_stream(number_)) return SIZE_MAX;
  return kStreamGuaranteedBytes - std::min(charged_, kStreamGuaranteedBytes);
}

std::size_t KcpSendStream::budget_available() const {
  return std::max({budget_.send_available(extra_quota()), guaranteed_bytes(),
                   kQueueEntryOverheadBytes}) -
         kQueueEntryOverheadBytes;
}

bool KcpSendStream::can_accept(std::size_t bytes) const {
  // As with TCP_NOTSENT_LOWAT, a backlog of requests stays outside, where it can still be shed.
  const std::size_t unsent_max = std::max<std::size_t>(path_window_ / 2, kStreamGuaranteedBytes);
  if (key_.kind == KcpStreamKind::kRequests && unsent_bytes() >= unsent_max) return false;
  return outstanding_ == 0 || outstanding_ + bytes <= window();
}

std::size_t KcpSendStream::capacity() const {
  const std::size_t available =
      std::min(window() - std::min(outstanding_, window()), budget_available());
  return available - std::min(available, wire::kMessageHeaderBytes);
}

// Only the first entry can be the preamble, or have an acknowledged header.
std::size_t KcpSendStream::outstanding_data() const {
  if (queued_.empty()) return 0;
  const QueuedMessage& first = queued_.front();
  const std::uint64_t acked = write_offset_ - outstanding_;
  const std::uint64_t begin = std::max(first.begin + first.header_bytes, acked);
  return static_cast<std::size_t>(write_offset_ - begin) -
         (queued_.size() - 1) * wire::kMessageHeaderBytes;
}

bool KcpSendStream::push(ConstBytes header, ConstBytes data, const Payload& payload) {
  const std::size_t size = header.size() + data.size() + (payload ? payload->size() : 0);
  // Control messages are never reported as undelivered, so small ones can share an entry.
  constexpr std::size_t kCoalesceBytesMax = 2048;
  const bool coalesce = wire::is_control_stream(number_) && !queued_.empty() &&
                        queued_.back().bytes.size() + size <= kCoalesceBytesMax;
  if (!charge(size + (coalesce ? 0 : kQueueEntryOverheadBytes))) return false;
  if (!coalesce) queued_.push_back({header.size(), write_offset_, {}, payload});
  ByteVector& bytes = queued_.back().bytes;
  if (!coalesce) bytes.reserve(header.size() + data.size());
  bytes.insert(bytes.end(), header.begin(), header.end());
  bytes.insert(bytes.end(), data.begin(), data.end());
  if (unsent_.message == queued_.end()) --unsent_.message;
  outstanding_ += size;
  write_offset_ += size;
  return true;
}

bool KcpSendStream::charge(std::size_t cost) {
  if (!budget_.try_charge_send(cost, guaranteed_bytes(), extra_quota())) return false;
  charged_ += cost;
  return true;
}

bool KcpSendStream::has_data_to_send() const {
  if (!lost_.empty()) return *lost_.begin() < window_end_;
  return unsent_.offset < write_offset_ && next_ < window_end_;
}

void KcpSendStream::handle_timeout(Instant now) {
  if (probe_.flush(now, is_window_closed())) owes_probe_ = true;
}

std::optional<kcp::Segment> KcpSendStream::poll_segment(Instant now, std::size_t packet_bytes,
                                                        Writer& out) {
  handle_timeout(now);
  if (out.remaining() < kcp::kHeaderBytes) return std::nullopt;
  if (std::exchange(owes_probe_, false)) {
    const kcp::Segment probe{.conv = kcp::Conv(number_), .cmd = kcp::Cmd::kWask};
    kcp::write_header(out, probe, 0);
    return probe;
  }
  if (!has_data_to_send()) return std::nullopt;
  const bool is_new = lost_.empty();
  const kcp::Sn sn = is_new ? next_ : *lost_.begin();
  const auto new_bytes = static_cast<std::uint32_t>(
      std::min<std::uint64_t>(unsent_bytes(), packet_bytes - kcp::kHeaderBytes));
  Segment segment = is_new ? Segment{.begin = unsent_, .size = new_bytes} : segments_.at(sn);
  if (out.remaining() < kcp::kHeaderBytes + segment.size) return std::nullopt;

  const kcp::Segment header{.conv = kcp::Conv(number_), .ts = kcp::to_timestamp(now), .sn = sn};
  kcp::write_header(out, header, segment.size);
  const Position end = copy(segment, out);
  if (is_new) {
    unsent_ = end;
    ++next_;
    segments_.reserve(una_, segments_in_flight());
    segments_.mark(sn);
  } else {
    lost_.erase(lost_.begin());
  }
  ++segment.transmissions;
  segments_.at(sn) = segment;
  return header;
}

// Returns the position after the segment.
KcpSendStream::Position KcpSendStream::copy(const Segment& segment, Writer& out) {
  Position at = segment.begin;
  for (std::size_t left = segment.size; left > 0;) {
    const QueuedMessage& message = *at.message;
    const auto offset = static_cast<std::size_t>(at.offset - message.begin);
    const auto rest = offset < message.bytes.size()
                          ? ConstBytes(message.bytes).subspan(offset)
                          : ConstBytes(*message.payload).subspan(offset - message.bytes.size());
    const std::size_t size = std::min(left, rest.size());
    out.put(rest.first(size));
    left -= size;
    at.offset += size;
    if (at.offset == message.end()) ++at.message;
  }
  return at;
}

bool KcpSendStream::handle_segment(const kcp::Segment& segment) {
  if (segment.cmd != kcp::Cmd::kWins) return false;
  if (segment.una < peer_una_) return true;  // reordered
  if (segment.una - peer_una_ > next_ - peer_una_) return false;
  peer_una_ = segment.una;
  window_end_ = segment.una + std::min(segment.wnd, kWindowSegmentsMax);
  if (segment.una <= una_) return true;
  for (kcp::Sn sn = una_; sn != segment.una; ++sn) acknowledge(sn);
  release_acknowledged();
  return true;
}

void KcpSendStream::handle_outcome(kcp::Sn sn, bool is_lost) {
  if (sn.value() - una_.value() >= segments_in_flight() || !segments_.is_marked(sn)) return;
  if (!is_lost) {
    acknowledge(sn);
    if (sn == una_) release_acknowledged();
  } else if (lost_.insert(sn).second && segments_.at(sn).transmissions >= kRejectedAfterLosses) {
    window_end_ = peer_una_;
  }
}

void KcpSendStream::acknowledge(kcp::Sn sn) {
  segments_.unmark(sn);
  if (!lost_.empty()) lost_.erase(sn);
}

void KcpSendStream::release_acknowledged() {
  una_ = segments_.first_marked(una_, next_);
  const std::uint64_t acked = (una_ == next_ ? unsent_ : segments_.at(una_).begin).offset;
  while (!queued_.empty() && queued_.front().end() <= acked) {
    const QueuedMessage& message = queued_.front();
    const std::size_t cost = is_preamble(message) ? 0 : message.size() + kQueueEntryOverheadBytes;
    budget_.release_send(cost);
    charged_ -= cost;
    queued_.pop_front();
  }
  // The preamble is acknowledged first and is not counted.
  outstanding_ = std::min(outstanding_, static_cast<std::size_t>(write_offset_ - acked));
  // The table is not charged to the budget, so it must stay small compared with the data.
  if (queued_.empty()) {
    segments_.release();
    flight_start_ = next_;
  } else if (segments_.capacity() * sizeof(Segment) > outstanding_ / 4) {
    segments_.shrink(una_, segments_in_flight());
  }
}

void KcpSendStream::append_unsent_ids(std::vector<std::uint64_t>& ids) const {
  for (const QueuedMessage& message : queued_) {
    if (message.begin < unsent_.offset || is_preamble(message)) continue;
    const ConstBytes header = ConstBytes(message.bytes).first(wire::kMessageHeaderBytes);
    ids.push_back(wire::MessageHeader::parse(header)->message_id);
  }
}

bool KcpSendStream::take_progress() {
  constexpr std::uint64_t kStepBytes = 64 << 10;
  const std::uint64_t acked = write_offset_ - outstanding_;
  if (acked < reported_offset_ + (outstanding_ == 0 ? 1 : kStepBytes)) return false;
  reported_offset_ = acked;
  return true;
}

bool KcpSendStream::take_writable() {
  if (!blocked_ || !can_accept(*blocked_)) return false;
  // Wait until half of the buffer is free, to avoid waking the writer for every segment. Under
  // pressure, only the unsent bytes can ever be free.
  const std::size_t buffer = is_under_pressure() ? kStreamBacklogBytes : kChannelWindowBytes;
  if (outstanding_ + buffer / 2 > window()) return false;
  if (*blocked_ > budget_available()) {
    budget_.mark_exhausted();
    return false;
  }
  blocked_.reset();
  return true;
}

}  // namespace ginnel::node
