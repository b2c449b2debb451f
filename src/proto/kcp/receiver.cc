#include "proto/kcp/receiver.h"

#include <algorithm>
#include <utility>

#include "proto/kcp/copy.h"

namespace ginnel::kcp {
namespace {

// Limits on spare blocks. Filling a gap frees many blocks at once, which are soon needed again.
constexpr std::size_t kSpareDivisor = 3;
constexpr std::size_t kSpareBytesMax = std::size_t{1} << 20;
// The ACK list holds a full window plus as many duplicates between flushes.
constexpr std::size_t kAcksMin = 256;
// The segment table may grow only in proportion to the segments received. A table for the full
// window takes 0.2 ms to allocate, which a single empty segment must not trigger.
constexpr std::size_t kBaseSlots = 1024;
constexpr std::size_t kSlotsPerSegment = 64;
// Heap footprint of a one-byte block.
constexpr std::size_t kBlockCost = 96;

std::size_t acks_max(const Config& config) {
  return std::max<std::size_t>(kAcksMin, 2 * config.receive_window_segments);
}

}  // namespace

Receiver::Receiver(const Config& config)
    : stream_(config.framing == Framing::kStream),
      window_max_(config.receive_window_segments),
      bytes_max_(config.receive_bytes_max),
      acks_(acks_max(config)),
      head_(config.initial_state.rcv_nxt),
      nxt_(config.initial_state.rcv_nxt),
      segment_bytes_max_(config.mtu_bytes - kHeaderBytes) {}

Result<bool, Drop> Receiver::on_push(const Segment& segment) {
  if (segment.sn >= nxt_ + window_max_) return Fail(Drop::kOutOfWindow);
  // Reject a message with more fragments than the window holds. It could never be read, because
  // ikcp_recv waits for all frg + 1 segments.
  if (!stream_ && segment.frg >= window_max_) return Fail(Drop::kTooManyFragments);
  const bool is_duplicate = has_received(segment.sn);
  if (!is_duplicate && !has_space_for(segment)) return Fail(Drop::kBufferFull);
  acks_.push({segment.sn, segment.ts});
  if (is_duplicate) return false;
  store(segment);
  if (segment.sn != nxt_) return true;
  advance_nxt();
  skip_empty();
  return true;
}

bool Receiver::has_received(Sn sn) const {
  return sn < nxt_ ||
         (sn.value() - head_.value() < segments_.capacity() && segments_.is_marked(sn));
}

bool Receiver::has_space_for(const Segment& segment) const {
  const auto slots = static_cast<std::size_t>(segment.sn - head_) + 1;
  const std::size_t slots_max =
      std::min(bytes_max_ / sizeof(InSegment), kBaseSlots + kSlotsPerSegment * stored_);
  if (slots > std::max(segments_.capacity(), slots_max)) return false;
  const bool unblocks_reader = segment.sn == nxt_ && !has_next();
  if (!unblocks_reader && payloads_.blocks() * kBlockCost > bytes_max_) return false;
  if (segment.sn == nxt_) return in_order_bytes_ < bytes_max_;
  return buffered_bytes() + segment.payload.size() <= bytes_max_;
}

void Receiver::store(const Segment& segment) {
  segments_.reserve(head_, static_cast<std::size_t>(segment.sn - head_) + 1);
  segments_.at(segment.sn) = {segment.frg, payloads_.add(segment.payload)};
  segments_.mark(segment.sn);
  ++buffered_segments_;
  stored_ += stored_ < window_max_;
  segment_bytes_max_ = std::max(segment_bytes_max_, segment.payload.size());
}

void Receiver::advance_nxt() {
  const Sn end = head_ + std::min(window_max_, static_cast<std::uint32_t>(segments_.capacity()));
  Sn next = nxt_;
  std::size_t bytes = 0;
  for (; next != end && segments_.is_marked(next); ++next)
    bytes += segments_.at(next).payload.bytes.size();
  in_order_bytes_ += bytes;
  nxt_ = next;
}

// Skips empty segments, which read() would never consume in stream mode.
void Receiver::skip_empty() {
  if (!stream_) return;
  while (head_ != nxt_ && segments_.at(head_).payload.bytes.size() == 0) {
    release_head();
    advance_nxt();
  }
}

std::optional<std::size_t> Receiver::next_size() const {
  return has_next() ? std::optional(peek_size()) : std::nullopt;
}

std::size_t Receiver::peek_size() const {
  if (stream_) return in_order_bytes_ - head_read_;
  std::size_t size = 0;
  for (Sn sn = head_; sn != nxt_; ++sn) {  // like ikcp_peeksize, stop at frg 0
    size += segments_.at(sn).payload.bytes.size();
    if (segments_.at(sn).frg == 0) break;
  }
  return size;
}

std::size_t Receiver::read(Bytes out) {
  const bool was_closed = is_window_closed();
  const std::size_t copied = stream_ ? read_stream(out) : read_message(out);
  advance_nxt();
  skip_empty();
  if (was_closed && !is_window_closed()) reopened_ = true;
  return copied;
}

ConstBytes Receiver::prefetch_hint() const {
  return segments_.at(head_ + kPrefetchDistance).payload.bytes;
}

std::size_t Receiver::read_stream(Bytes out) {
  std::size_t copied = 0;
  while (head_ != nxt_ && copied < out.size()) {
    const ConstBytes rest = segments_.at(head_).payload.bytes.subspan(head_read_);
    const std::size_t count = std::min(rest.size(), out.size() - copied);
    copy_and_prefetch(rest.first(count), out.subspan(copied), prefetch_hint());
    copied += count;
    head_read_ += count;
    if (count == rest.size()) release_head();
  }
  return copied;
}

std::size_t Receiver::read_message(Bytes out) {
  std::size_t copied = 0;
  for (bool last = false; !last && head_ != nxt_;) {
    const InSegment& segment = segments_.at(head_);
    copy_and_prefetch(segment.payload.bytes, out.subspan(copied), prefetch_hint());
    copied += segment.payload.bytes.size();
    last = segment.frg == 0;
    release_head();
  }
  return copied;
}

void Receiver::release_head() {
  InSegment& slot = segments_.at(head_);
  in_order_bytes_ -= slot.payload.bytes.size();
  segments_.unmark(head_);
  --buffered_segments_;
  payloads_.remove(slot.payload, std::min(bytes_max_ / kSpareDivisor, kSpareBytesMax));
  slot.payload = {};
  head_read_ = 0;
  ++head_;
}

bool Receiver::release() {
  if (segments_.capacity() == 0 || !empty()) return false;
  segments_.release();
  payloads_ = {};
  return true;
}

bool Receiver::is_stuck() const {
  return !stream_ && !has_holes() && is_window_closed() && !has_next();
}

// Equivalent to window() == 0, but avoids the division.
bool Receiver::is_window_closed() const {
  return readable_segments() == window_max_ || in_order_bytes_ + segment_bytes_max_ > bytes_max_;
}

// The window starts at una, so out-of-order segments do not reduce it.
std::uint16_t Receiver::window() const {
  const std::size_t segments = window_max_ - readable_segments();
  const std::size_t bytes = in_order_bytes_ < bytes_max_ ? bytes_max_ - in_order_bytes_ : 0;
  const bool all_fit = segments * segment_bytes_max_ <= bytes;
  return static_cast<std::uint16_t>(all_fit ? segments : bytes / segment_bytes_max_);
}

void Receiver::set_bytes_max(std::size_t bytes) {
  const bool was_closed = is_window_closed();
  bytes_max_ = bytes;
  if (was_closed && !is_window_closed()) reopened_ = true;
}

bool Receiver::take_reopened() { return std::exchange(reopened_, false); }

}  // namespace ginnel::kcp
