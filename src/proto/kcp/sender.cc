#include "proto/kcp/sender.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "proto/kcp/clock.h"

namespace ginnel::kcp {
namespace {

// The queue is limited in segments as well as bytes, or tiny writes could create a million
// segments.
constexpr std::size_t kQueuedSegmentsMin = 256;
// Larger samples are bogus, since a segment is retransmitted within kRtoMax.
constexpr Milliseconds kRttMax = kRtoMax;

std::size_t segments_for(std::size_t bytes, std::size_t mss) {
  return bytes <= mss ? 1 : (bytes + mss - 1) / mss;
}

}  // namespace

Sender::Sender(const Config& config)
    : config_(config),
      mss_(config.mtu_bytes - kHeaderBytes),
      segments_max_(config.send_window_segments +
                    std::max<std::size_t>(config.send_window_segments, kQueuedSegmentsMin)),
      bytes_(config.send_bytes_max),
      fast_ack_(segments_, config),
      rtt_(config),
      probe_(config),
      una_(config.initial_state.snd_nxt),
      unsent_(config.initial_state.snd_nxt),
      nxt_(config.initial_state.snd_nxt),
      end_(config.initial_state.snd_nxt) {}

// --- send ---

// Returns false if the buffer is full.
[[gnu::flatten]] bool Sender::append_message(ConstBytes bytes) {
  const std::size_t count = segments_for(bytes.size(), mss_);
  if (bytes.size() > bytes_.free_space() || !has_free_slots(count)) {
    set_writable_threshold(bytes.size(), count);
    return false;
  }
  for (std::size_t i = 0; i < count; ++i) {
    const ConstBytes fragment =
        bytes.subspan(i * mss_).first(std::min(mss_, bytes.size() - i * mss_));
    append_segment(fragment, count - i - 1);
  }
  return true;
}

[[gnu::flatten]] std::size_t Sender::append_stream(ConstBytes bytes) {
  ConstBytes rest = bytes.first(std::min(bytes.size(), bytes_.free_space()));
  const std::size_t fitting = rest.size();
  fill_last_segment(rest);
  while (!rest.empty() && has_free_slots(1)) {
    const ConstBytes chunk = rest.first(std::min(mss_, rest.size()));
    append_segment(chunk, 0);
    rest = rest.subspan(chunk.size());
  }
  const std::size_t accepted = fitting - rest.size();
  if (accepted < bytes.size()) set_writable_threshold(0, 1);
  return accepted;
}

// ikcp_send: in stream mode the last queued segment is filled up first.
void Sender::fill_last_segment(ConstBytes& bytes) {
  if (end_ == nxt_) return;
  OutSegment& last = segments_.at(minus(end_, 1));
  if (last.size >= mss_) return;
  const ConstBytes more = bytes.first(std::min(bytes.size(), mss_ - last.size));
  bytes_.append(more);
  last.size += static_cast<std::uint32_t>(more.size());
  bytes = bytes.subspan(more.size());
}

void Sender::append_segment(ConstBytes bytes, std::size_t frg) {
  segments_.reserve(una_, static_cast<std::size_t>(end_ - una_) + 1);
  OutSegment& segment = segments_.at(end_);
  // Copy from a constant, because a temporary would stall the CPU's store forwarding.
  static constexpr OutSegment kEmptySegment;
  segment = kEmptySegment;
  segment.offset = bytes_.end();
  segment.size = static_cast<std::uint32_t>(bytes.size());
  segment.frg = static_cast<std::uint8_t>(frg);
  bytes_.append(bytes);
  ++end_;
}

bool Sender::release() {
  if (una_ != end_ || bytes_.size() > 0 || segments_.capacity() == 0) return false;
  due_ = {};
  due_next_ = 0;
  heap_.release();
  segments_.release();
  bytes_.release();
  return true;
}

bool Sender::has_free_slots(std::size_t count) const {
  return static_cast<std::size_t>(end_ - una_) + count <= segments_max_;
}

// Waits until a quarter of the buffer is free, since a wakeup per segment is too expensive.
void Sender::set_writable_threshold(std::size_t bytes, std::size_t segments) {
  writable_threshold_ =
      Space{std::max(bytes, bytes_.bytes_max() / 4), std::max(segments, segments_max_ / 4)};
}

bool Sender::take_writable() {
  if (!writable_threshold_ || bytes_.free_space() < writable_threshold_->bytes) return false;
  if (!has_free_slots(writable_threshold_->segments)) return false;
  writable_threshold_.reset();
  return true;
}

bool Sender::take_dead_link() { return std::exchange(dead_link_, false); }

// --- input ---

void Sender::begin_input() {
  una_before_ = una_;
  newest_ack_.reset();
}

bool Sender::on_header(Sn una, std::uint16_t wnd) {
  // Compare distances from una_. Serial numbers half the range apart are unordered (RFC 1982
  // section 3.2), and such a value must not trigger a long scan.
  const bool already_acked = una_ - una > 0;
  const bool in_flight = una.value() - una_.value() <= unsent_.value() - una_.value();
  if (!already_acked && !in_flight) return false;
  remote_window_ = wnd;  // even from a reordered segment, as in ikcp.c
  if (already_acked || una == una_) return true;
  for (Sn sn = una; sn > una_; sn = minus(sn, kSnBits)) acknowledge_before(sn, ~SnBits{0});
  release_acknowledged();
  return true;
}

bool Sender::on_ack(Instant now, Sn sn, Timestamp ts) {
  if (sn >= unsent_) return false;
  const Milliseconds rtt{to_timestamp(now) - ts};
  if (rtt >= Milliseconds(0) && rtt <= kRttMax) rtt_.add_sample(rtt);
  if (sn >= una_ && segments_.is_marked(sn)) acknowledge(sn);
  release_acknowledged();
  // ikcp_input, FASTACK_CONSERVE: a later ACK of the datagram counts only with a larger ts too.
  if (!newest_ack_ || (sn > newest_ack_->sn && ts > newest_ack_->ts)) newest_ack_ = {sn, ts};
  return true;
}

void Sender::finish_input() {
  if (newest_ack_) fast_ack_.on_ack(newest_ack_->sn, newest_ack_->ts);
  if (una_ == una_before_) return;
  congestion_.on_una_advanced(remote_window_, static_cast<std::uint32_t>(mss_));
}

void Sender::acknowledge(Sn sn) {
  OutSegment& segment = segments_.at(sn);
  segments_.unmark(sn);
  segment.due = false;
  heap_.remove(sn);
  fast_ack_.remove(sn);
}

// All segments before `sn` must have been sent.
void Sender::acknowledge_before(Sn sn, SnBits bits) {
  for (bits &= segments_.marks_before(sn) & bits_from(una_, sn); bits != 0; bits &= bits - 1)
    acknowledge(minus(sn, 1 + static_cast<std::uint32_t>(std::countr_zero(bits))));
}

// Advances una past selectively acknowledged segments (ikcp_shrink_buf).
void Sender::release_acknowledged() {
  if (una_ == unsent_ || segments_.is_marked(una_)) return;
  const Sn una = segments_.first_marked(una_, unsent_);
  const OutSegment& last = segments_.at(minus(una, 1));
  steps_ += una.value() - una_.value();
  bytes_.drop_until(last.offset + last.size);
  una_ = una;
}

// --- flush ---

bool Sender::flush(Instant now) {
  const bool probe = probe_.flush(now, remote_window_ == 0);
  const Sn limit = una_ + window();
  if (nxt_ < limit) nxt_ = end_ < limit ? end_ : limit;
  detect_losses(now);
  // ikcp.c initializes cwnd at the end of the first flush, which therefore sends nothing.
  congestion_.open(static_cast<std::uint32_t>(mss_));
  return probe;
}

std::uint32_t Sender::window() const {
  const std::uint32_t window = std::min(config_.send_window_segments, remote_window_);
  return config_.congestion_window ? std::min(window, congestion_.cwnd()) : window;
}

void Sender::detect_losses(Instant now) {
  due_.erase(due_.begin(), due_.begin() + static_cast<std::ptrdiff_t>(due_next_));
  due_next_ = 0;
  const SenderCounters before = counters_;
  queue_lost_segments(now);
  if (std::exchange(is_due_unsorted_, false)) sort_due();
  const auto mss = static_cast<std::uint32_t>(mss_);
  if (counters_.fast_resends != before.fast_resends) {
    congestion_.on_fast_resend(static_cast<std::uint32_t>(nxt_ - una_), config_.fast_resend, mss);
  }
  if (counters_.timeouts != before.timeouts) congestion_.on_timeout(mss);
}

void Sender::sort_due() {
  std::sort(due_.begin() + static_cast<std::ptrdiff_t>(due_next_), due_.end(),
            [](Sn a, Sn b) { return a < b; });
}

void Sender::queue_retransmit(Sn sn) {
  segments_.at(sn).due = true;
  due_.push_back(sn);
  is_due_unsorted_ = true;
}

// Like ikcp.c, check timeouts before fast retransmits.
void Sender::queue_lost_segments(Instant now) {
  while (const auto sn = heap_.take_expired(now)) {
    back_off(segments_.at(*sn));
    queue_retransmit(*sn);
    ++counters_.timeouts;
  }
  fast_ack_.take_pending([this](Sn sn) {
    heap_.remove(sn);
    queue_retransmit(sn);
    ++counters_.fast_resends;
  });
}

void Sender::back_off(OutSegment& segment) const {
  const Milliseconds base = rtt_.rto();
  switch (config_.backoff) {
    case Backoff::kDouble: segment.rto += std::max(segment.rto, base); break;
    case Backoff::kHalf: segment.rto += segment.rto / 2; break;
    case Backoff::kHalfOfBase: segment.rto += base / 2; break;
  }
  // Cap the RTO. ikcp.c does not, and can therefore stall for minutes after an outage.
  segment.rto = std::min(segment.rto, kRtoMax);
}

// --- transmit ---

void Sender::on_sent(Instant now, Sn sn) {
  OutSegment& segment = segments_.at(sn);
  const bool is_first = sn == unsent_;
  if (is_first) {
    ++unsent_;
    segments_.mark(sn);
  }
  ++counters_.sent;
  segment.due = false;
  segment.sent_at = now;
  ++segment.xmit;
  arm_rto(sn, is_first);
  if (segment.xmit < config_.dead_link || dead_link_reported_) return;
  dead_link_ = dead_link_reported_ = true;
}

void Sender::arm_rto(Sn sn, bool is_first) {
  OutSegment& segment = segments_.at(sn);
  Milliseconds slack{0};
  if (is_first) {
    segment.rto = rtt_.rto();
    if (config_.backoff == Backoff::kDouble) slack = segment.rto / 8;
  }
  heap_.push(sn, segment.sent_at + (segment.rto + slack));
  fast_ack_.on_sent(sn);
}

}  // namespace ginnel::kcp
