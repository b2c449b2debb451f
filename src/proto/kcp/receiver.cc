#include "proto/kcp/receiver.h"

#include <algorithm>
#include <utility>

namespace ginnel::kcp {
namespace {

// The ACK list holds a full window plus as many duplicates between flushes.
constexpr std::size_t kAcksMin = 256;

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

bool Receiver::has_received(Sn sn) const { return sn < nxt_ || segments_.contains(sn.value()); }

bool Receiver::has_space_for(const Segment& segment) const {
  if (segment.sn == nxt_) return in_order_bytes_ < bytes_max_;
  return buffered_bytes() + segment.payload.size() <= bytes_max_;
}

void Receiver::store(const Segment& segment) {
  segments_[segment.sn.value()] = {segment.frg, to_vector(segment.payload)};
  buffered_bytes_ += segment.payload.size();
  segment_bytes_max_ = std::max(segment_bytes_max_, segment.payload.size());
}

void Receiver::advance_nxt() {
  for (; readable_segments() < window_max_ && segments_.contains(nxt_.value()); ++nxt_)
    in_order_bytes_ += at(nxt_).payload.size();
}

// Skips empty segments, which read() would never consume in stream mode.
void Receiver::skip_empty() {
  if (!stream_) return;
  while (head_ != nxt_ && at(head_).payload.size() == 0) {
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
    size += at(sn).payload.size();
    if (at(sn).frg == 0) break;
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

std::size_t Receiver::read_stream(Bytes out) {
  std::size_t copied = 0;
  while (head_ != nxt_ && copied < out.size()) {
    const ConstBytes rest = ConstBytes(at(head_).payload).subspan(head_read_);
    const std::size_t count = std::min(rest.size(), out.size() - copied);
    std::ranges::copy(rest.first(count), out.subspan(copied).begin());
    copied += count;
    head_read_ += count;
    if (count == rest.size()) release_head();
  }
  return copied;
}

std::size_t Receiver::read_message(Bytes out) {
  std::size_t copied = 0;
  for (bool last = false; !last && head_ != nxt_;) {
    const InSegment& segment = at(head_);
    std::ranges::copy(segment.payload, out.subspan(copied).begin());
    copied += segment.payload.size();
    last = segment.frg == 0;
    release_head();
  }
  return copied;
}

void Receiver::release_head() {
  in_order_bytes_ -= at(head_).payload.size();
  buffered_bytes_ -= at(head_).payload.size();
  segments_.erase(head_.value());
  head_read_ = 0;
  ++head_;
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

bool Receiver::take_reopened() { return std::exchange(reopened_, false); }

}  // namespace ginnel::kcp
