#include "proto/kcp/sender.h"

#include <algorithm>
#include <utility>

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
      rtt_(config),
      probe_(config),
      una_(config.initial_state.snd_nxt),
      unsent_(config.initial_state.snd_nxt),
      nxt_(config.initial_state.snd_nxt) {}

// --- send ---

// Returns false if the buffer is full.
bool Sender::append_message(ConstBytes bytes) {
  const std::size_t count = segments_for(bytes.size(), mss_);
  if (bytes.size() > free_space() || !has_free_slots(count)) {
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

std::size_t Sender::append_stream(ConstBytes bytes) {
  ConstBytes rest = bytes.first(std::min(bytes.size(), free_space()));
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
  if (end() == nxt_) return;
  ByteVector& last = segments_.back().payload;
  if (last.size() >= mss_) return;
  const ConstBytes more = bytes.first(std::min(bytes.size(), mss_ - last.size()));
  last.insert(last.end(), more.begin(), more.end());
  bytes_ += more.size();
  bytes = bytes.subspan(more.size());
}

void Sender::append_segment(ConstBytes bytes, std::size_t frg) {
  segments_.push_back({to_vector(bytes), static_cast<std::uint8_t>(frg)});
  bytes_ += bytes.size();
}

bool Sender::has_free_slots(std::size_t count) const {
  return segments_.size() + count <= segments_max_;
}

// Waits until a quarter of the buffer is free, since a wakeup per segment is too expensive.
void Sender::set_writable_threshold(std::size_t bytes, std::size_t segments) {
  writable_threshold_ =
      Space{std::max(bytes, config_.send_bytes_max / 4), std::max(segments, segments_max_ / 4)};
}

bool Sender::take_writable() {
  if (!writable_threshold_ || free_space() < writable_threshold_->bytes) return false;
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
  for (Sn sn = una_; sn != una; ++sn) at(sn).is_acked = true;
  release_acknowledged();
  return true;
}

bool Sender::on_ack(Instant now, Sn sn, Timestamp ts) {
  if (sn >= unsent_) return false;
  const Milliseconds rtt{to_timestamp(now) - ts};
  if (rtt >= Milliseconds(0) && rtt <= kRttMax) rtt_.add_sample(rtt);
  if (sn.value() - una_.value() < unsent_.value() - una_.value()) at(sn).is_acked = true;
  release_acknowledged();
  // ikcp_input, FASTACK_CONSERVE: a later ACK of the datagram counts only with a larger ts too.
  if (!newest_ack_ || (sn > newest_ack_->sn && ts > newest_ack_->ts)) newest_ack_ = {sn, ts};
  return true;
}

void Sender::finish_input() {
  // ikcp_parse_fastack
  for (Sn sn = una_; newest_ack_ && sn != unsent_ && sn < newest_ack_->sn; ++sn) {
    if (at(sn).ts <= newest_ack_->ts) ++at(sn).fastack;
  }
  if (una_ == una_before_) return;
  congestion_.on_una_advanced(remote_window_, static_cast<std::uint32_t>(mss_));
}

// Advances una past selectively acknowledged segments (ikcp_shrink_buf).
void Sender::release_acknowledged() {
  for (; !segments_.empty() && segments_.front().is_acked; ++una_) {
    bytes_ -= segments_.front().payload.size();
    segments_.pop_front();
  }
}

// --- flush ---

bool Sender::flush(Instant now) {
  const bool probe = probe_.flush(now, remote_window_ == 0);
  const Sn limit = una_ + window();
  const Sn first_new = nxt_;
  if (nxt_ < limit) nxt_ = end() < limit ? end() : limit;
  detect_losses(now);
  for (Sn sn = first_new; sn != nxt_; ++sn) queue(sn);
  // ikcp.c initializes cwnd at the end of the first flush, which therefore sends nothing.
  congestion_.open(static_cast<std::uint32_t>(mss_));
  return probe;
}

std::uint32_t Sender::window() const {
  const std::uint32_t window = std::min(config_.send_window_segments, remote_window_);
  return config_.congestion_window ? std::min(window, congestion_.cwnd()) : window;
}

void Sender::detect_losses(Instant now) {
  const SenderCounters before = counters_;
  for (Sn sn = una_; sn != unsent_; ++sn) {
    OutSegment& segment = at(sn);
    if (segment.is_acked || segment.is_due) continue;
    const bool is_skipped = config_.fast_resend > 0 && segment.fastack >= config_.fast_resend;
    const bool is_limited =
        config_.fast_resend_limit > 0 && segment.xmit > config_.fast_resend_limit;
    if (now >= segment.resend_at) {
      back_off(segment);
      queue(sn);
      ++counters_.timeouts;
    } else if (is_skipped && !is_limited) {
      segment.fastack = 0;
      queue(sn);
      ++counters_.fast_resends;
    }
  }
  const auto mss = static_cast<std::uint32_t>(mss_);
  if (counters_.fast_resends != before.fast_resends) {
    congestion_.on_fast_resend(static_cast<std::uint32_t>(nxt_ - una_), config_.fast_resend, mss);
  }
  if (counters_.timeouts != before.timeouts) congestion_.on_timeout(mss);
}

void Sender::queue(Sn sn) {
  at(sn).is_due = true;
  due_.push_back(sn);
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

std::optional<Sn> Sender::next_to_send() {
  while (!due_.empty() && (due_.front() < una_ || at(due_.front()).is_acked)) due_.pop_front();
  if (due_.empty()) return std::nullopt;
  return due_.front();
}

void Sender::on_sent(Instant now, Sn sn) {
  due_.pop_front();
  OutSegment& segment = at(sn);
  Milliseconds slack{0};
  if (++segment.xmit == 1) {
    ++unsent_;
    segment.rto = rtt_.rto();
    if (config_.backoff == Backoff::kDouble) slack = segment.rto / 8;
  }
  ++counters_.sent;
  segment.is_due = false;
  segment.ts = to_timestamp(now);
  segment.resend_at = now + (segment.rto + slack);
  if (segment.xmit < config_.dead_link || dead_link_reported_) return;
  dead_link_ = dead_link_reported_ = true;
}

}  // namespace ginnel::kcp
