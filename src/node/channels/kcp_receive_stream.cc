#include "node/channels/kcp_receive_stream.h"

#include <cstdlib>

namespace ginnel::node {
namespace {

// A duplicate this far behind is not a deliberate copy of a small message.
constexpr int kStaleDuplicateSegments = 16;
// Smaller messages wait in their segments, where they need less memory than in separate buffers.
constexpr std::size_t kDecodeAheadBytesMin = 1024;

std::size_t segment_cost(std::size_t bytes) { return bytes + kQueueEntryOverheadBytes; }

}  // namespace

template <class Decoder>
KcpReceiveStream<Decoder>::~KcpReceiveStream() {
  for (const ReadyMessage& ready : ready_) release(ready.charge);
  release(charge_);
  budget_.release_window(stored_cost_);
}

template <class Decoder>
bool KcpReceiveStream<Decoder>::handle_segment(const kcp::Segment& segment) {
  if (segment.cmd == kcp::Cmd::kPush) return handle_push(segment);
  if (segment.cmd != kcp::Cmd::kWask) return false;
  request_window_update();
  return true;
}

template <class Decoder>
bool KcpReceiveStream<Decoder>::handle_push(const kcp::Segment& segment) {
  const std::int32_t distance = segment.sn - una();
  // The peer has missed our ACKs. Send una, or it would retransmit everything else that we have.
  if (distance <= -kStaleDuplicateSegments) request_window_update();
  if (distance < 0) return true;
  if (distance >= kWindowSegmentsMax) return false;
  const std::uint64_t index = next_ + static_cast<std::uint32_t>(distance);
  if (stored_.contains(index)) return true;

  // Out-of-order data does not count against the next segment, so a gap can always be filled.
  std::size_t needed = backlog_bytes();
  if (distance > 0) needed += stored_cost_ - in_order_cost_ + segment_cost(segment.payload.size());
  if (needed > buffer_limit()) {
    request_window_update();
    return false;
  }
  segment_bytes_max_ =
      std::max(segment_bytes_max_, static_cast<std::uint32_t>(segment.payload.size()));
  const bool is_next_to_decode = distance == 0 && in_order_cost_ == 0;
  const ConstBytes rest = is_next_to_decode ? decode(segment.payload) : segment.payload;
  if (is_next_to_decode && rest.empty()) {
    ++next_;
  } else {
    store(index, rest);
  }
  for (auto it = stored_.find(next_); it != stored_.end() && it->first == next_; ++it, ++next_) {
    in_order_cost_ += segment_cost(it->second.size());
    undecoded_bytes_ += it->second.size();
  }
  pull();
  return true;
}

template <class Decoder>
void KcpReceiveStream<Decoder>::store(std::uint64_t index, ConstBytes bytes) {
  stored_.emplace_hint(stored_.end(), index, to_vector(bytes));
  stored_cost_ += segment_cost(bytes.size());
  budget_.charge_window(segment_cost(bytes.size()));
}

template <class Decoder>
void KcpReceiveStream<Decoder>::pull() {
  if (decoder_.message_size() > charge_.bytes) decode({});  // retries the charge
  while (in_order_cost_ > 0) {
    const ConstBytes segment = stored_.begin()->second;
    const std::size_t end = segment.size() - decode(segment.subspan(front_offset_)).size();
    undecoded_bytes_ -= end - std::exchange(front_offset_, end);
    if (end < segment.size()) break;
    const std::size_t cost = segment_cost(segment.size());
    in_order_cost_ -= cost;
    stored_cost_ -= cost;
    budget_.release_window(cost);
    stored_.erase(stored_.begin());
    front_offset_ = 0;
  }
  if (is_byte_stream_) update_throttle();
  // The window is advertised whenever the peer's idea of it is off by a quarter.
  const int advertised = static_cast<int>(std::max(advertised_end_, next_) - next_);
  const int current = window();
  if (4 * std::abs(current - advertised) > current) request_window_update();
}

// Returns the bytes that must wait. After a framing error, data is acknowledged but discarded.
template <class Decoder>
ConstBytes KcpReceiveStream<Decoder>::decode(ConstBytes bytes) {
  while (!decoder_.failed()) {
    if (decoder_.message_size() > charge_.bytes && !charge_message()) return bytes;
    if (decoder_.ready()) {
      ready_bytes_ += charge_.bytes;
      ready_.push_back({decoder_.take(), std::exchange(charge_, {})});
      missing_before_ = 0;
    }
    if (bytes.empty()) break;
    // The chunks of byte streams are not shared, so they would never return to the pool.
    const SharedBuffers* shared = is_byte_stream_ ? nullptr : budget_.node().shared();
    decoder_.reserve_body(shared ? shared->messages.get() : nullptr);
    // Stop at the end of a header, since its message is not charged yet.
    const std::size_t size = std::min(bytes.size(), decoder_.bytes_needed());
    bytes = bytes.subspan(decoder_.feed(bytes.first(size)));
  }
  return {};
}

template <class Decoder>
bool KcpReceiveStream<Decoder>::charge_message() {
  const std::size_t size = decoder_.message_size();
  const bool is_chunk = is_byte_stream_ && size <= wire::kMessageHeaderBytes + kStreamChunkBytes;
  if (is_ready()) {
    const bool has_room = size + budget_.window_pressure_threshold() <= budget_.window_available();
    if (size < kDecodeAheadBytesMin || size > kChannelWindowMax || !has_room) return false;
    budget_.charge_window(size);
  } else if (is_chunk) {
    release(charge_);  // of a first chunk that stalled before the stream's kind was known
    budget_.charge_window(size);
  } else if (!budget_.try_charge_receive(size - charge_.bytes, extra_quota_)) {
    return false;
  }
  charge_ = {.bytes = static_cast<std::uint32_t>(size), .is_window = is_ready() || is_chunk};
  return true;
}

template <class Decoder>
void KcpReceiveStream<Decoder>::release(Charge charge) {
  if (charge.is_window) {
    budget_.release_window(charge.bytes);
  } else {
    budget_.release_receive(charge.bytes);
  }
}

template <class Decoder>
void KcpReceiveStream<Decoder>::release_stalled() {
  const std::size_t missing = decoder_.bytes_needed();
  if (std::exchange(missing_before_, missing) != missing || charge_.is_window) return;
  const auto received = static_cast<std::uint32_t>(decoded_bytes());
  if (charge_.bytes <= received) return;
  budget_.release_receive(std::exchange(charge_.bytes, received) - received);
  decoder_.shrink_body();
}

template <class Decoder>
auto KcpReceiveStream<Decoder>::take() -> Message {
  ReadyMessage out = std::move(ready_.front());
  ready_.pop_front();
  ready_bytes_ -= out.charge.bytes;
  release(out.charge);
  notified_ = false;
  pull();
  return std::move(out.message);
}

// The received part of the message in the decoder.
template <class Decoder>
std::size_t KcpReceiveStream<Decoder>::decoded_bytes() const {
  return decoder_.message_size() > 0 ? decoder_.message_size() - decoder_.bytes_needed() : 0;
}

// The in-order data that fills the window. The first message is exempt, since it may be larger.
template <class Decoder>
std::size_t KcpReceiveStream<Decoder>::backlog_bytes() const {
  if (!is_ready()) return in_order_cost_;
  return in_order_cost_ + ready_bytes_ - ready_.front().charge.bytes + decoded_bytes();
}

template <class Decoder>
std::size_t KcpReceiveStream<Decoder>::path_window() const {
  // Only the first message can be charged to something other than the window.
  const Charge& first = is_ready() ? ready_.front().charge : charge_;
  const std::size_t own =
      stored_cost_ + ready_bytes_ + charge_.bytes - (first.is_window ? 0 : first.bytes);
  return kChannelWindowMax + std::min<std::size_t>(growth_, budget_.receive_growth(own));
}

// Follows the peer's remaining quota. A closed window always has a backlog, so pull() reopens it.
template <class Decoder>
std::size_t KcpReceiveStream<Decoder>::buffer_limit() const {
  const std::size_t available = budget_.window_available();
  if (available < kStreamGuaranteedBytes) return kStreamGuaranteedBytes;
  const std::size_t backlog = backlog_bytes();
  const std::size_t out_of_order = stored_cost_ - in_order_cost_;
  const std::size_t share = available + backlog + out_of_order;
  if (backlog >= kStreamBacklogBytes && share < budget_.window_pressure_threshold())
    return kStreamBacklogBytes;
  const std::size_t max_bytes = std::max(path_window(), out_of_order > 0 ? kLossyWindowMax : 0);
  return std::min({share, max_bytes, std::size_t{window_max_}});
}

// A reader that falls behind under pressure is throttled until it has caught up. Segments in flight
// are still accepted, since dropping them would look like congestion.
template <class Decoder>
void KcpReceiveStream<Decoder>::update_throttle() {
  if (!is_ready()) {
    is_throttled_ = false;
  } else if (backlog_bytes() >= kStreamBacklogBytes) {
    is_throttled_ |=
        budget_.competing_window_bytes() > stored_cost_ + ready_bytes_ + kByteStreamPressureBytes;
  }
}

// The window starts at una, so out-of-order segments do not reduce it.
template <class Decoder>
std::uint16_t KcpReceiveStream<Decoder>::window() const {
  std::size_t limit = buffer_limit();
  if (is_throttled_) {
    limit = std::min(limit, kStreamBacklogBytes);
  } else if (is_byte_stream_ && backlog_bytes() >= kStreamBacklogBytes) {
    // The larger window of a lossy path would let one paused reader use up the peer's quota.
    limit = std::min(limit, path_window());
  }
  const std::size_t free_bytes = limit - std::min(limit, backlog_bytes());
  const std::size_t segments = free_bytes / segment_cost(segment_bytes_max_);
  return static_cast<std::uint16_t>(std::min<std::size_t>(segments, kWindowSegmentsMax));
}

template <class Decoder>
std::optional<kcp::Segment> KcpReceiveStream<Decoder>::poll_segment(Writer& out) {
  if (!owes_window_update_ || out.remaining() < kcp::kHeaderBytes) return std::nullopt;
  const kcp::Segment segment{
      .conv = kcp::Conv(number_), .cmd = kcp::Cmd::kWins, .wnd = window(), .una = una()};
  kcp::write_header(out, segment, 0);
  advertised_end_ = next_ + segment.wnd;
  owes_window_update_ = false;
  return segment;
}

template class KcpReceiveStream<wire::KcpStreamReader>;
template class KcpReceiveStream<wire::ControlReader>;

}  // namespace ginnel::node
