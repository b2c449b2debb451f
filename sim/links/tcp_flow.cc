#include "sim/links/tcp_flow.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <utility>

#include "base/reader.h"
#include "base/writer.h"

namespace ginnel::sim::links {
namespace {

constexpr double kCubicC = 0.4;
constexpr double kCubicBeta = 0.7;
constexpr Nanoseconds kRtoMin = 200ms;
constexpr Nanoseconds kDelayedAck = 40ms;
constexpr Nanoseconds kTrainGap = 2ms;
constexpr Nanoseconds kTrainSlack = 1ms;
constexpr std::size_t kHeaders = 52;
constexpr std::size_t kSackBlocksMax = 3;

// Writes the IPv4 and TCP headers, with a timestamp option, for a packet of `total` bytes.
void write_headers(Writer& w, std::size_t total, std::uint16_t port, bool is_ack,
                   std::uint32_t sequence, std::uint32_t acknowledged, std::size_t tcp_bytes,
                   Instant time) {
  w.u8(0x45).u8(0).u16be(static_cast<std::uint16_t>(total)).u32be(0).u8(64).u8(6).u16be(0);
  w.u32be(is_ack ? 0x0a000002 : 0x0a000001).u32be(is_ack ? 0x0a000001 : 0x0a000002);
  w.u16be(is_ack ? port : 40000).u16be(is_ack ? 40000 : port).u32be(sequence).u32be(acknowledged);
  w.u8(static_cast<std::uint8_t>(tcp_bytes / 4 << 4)).u8(0x10).u16be(65535).u32be(0);
  w.u8(1).u8(1).u8(253).u8(10).u64be(static_cast<std::uint64_t>(time.ns));  // RFC 6994
}

}  // namespace

TcpFlow::TcpFlow(Scheduler& scheduler, Config config, Send to_receiver, Send to_sender)
    : scheduler_(scheduler),
      config_(config),
      to_receiver_(std::move(to_receiver)),
      to_sender_(std::move(to_sender)),
      timer_(scheduler, [this] { handle_rto(); }),
      delayed_ack_timer_(scheduler,
                         [this] {
                           if (unacked_ > 0) send_ack();
                         }),
      pacing_timer_(scheduler, [this] { send(); }) {}

void TcpFlow::send(double quota) {
  const double limit =
      std::min({cwnd_, config_.window_max / config_.segment_bytes, in_flight_ + quota});
  while (in_flight_ < limit) {
    if (bbr_.next_send() > scheduler_.now()) return pacing_timer_.set(bbr_.next_send());
    if (lost_ > 0) {
      std::uint32_t i = 0;
      while (segments_[i].state != State::kLost) ++i;
      --lost_;
      segments_[i].is_retransmitted = true;
      ++counts.retransmits;
      transmit(snd_una_ + i);
      continue;
    }
    const std::uint32_t next = snd_una_ + static_cast<std::uint32_t>(segments_.size());
    if (static_cast<double>(segments_.size()) * config_.segment_bytes >= config_.window_max) break;
    if (config_.bytes > 0 && std::uint64_t{next} * config_.segment_bytes >= config_.bytes) break;
    segments_.push_back({});
    transmit(next);
  }
}

void TcpFlow::transmit(std::uint32_t index) {
  Segment& segment = segments_[index - snd_una_];
  segment.state = State::kInFlight;
  segment.sent = scheduler_.now();
  if (config_.uses_bbr) segment.snapshot = bbr_.on_sent(segment.sent, in_flight_ == 0);
  transmissions_.emplace_back(segment.sent, index);
  if (in_flight_++ == 0) restart_timer();
  std::array<std::byte, 1600> packet{};
  const std::size_t total = kHeaders + config_.segment_bytes;
  Writer w(packet);
  write_headers(w, total, config_.port, false, index, 0, 32, segment.sent);
  to_receiver_(ConstBytes(packet).first(total));
}

void TcpFlow::restart_timer() {
  const Nanoseconds rto =
      srtt_ == 0ns ? Nanoseconds(1s) : srtt_ + std::max(4 * rttvar_, Nanoseconds(kRtoMin));
  deadline_ = scheduler_.now() + std::min<Nanoseconds>(rto * (1 << std::min(backoff_, 8)), 120s);
  timer_.set(deadline_);
}

void TcpFlow::handle_rto() {
  if (in_flight_ == 0 && lost_ == 0) return;
  if (scheduler_.now() < deadline_) return timer_.set(deadline_);
  ++counts.timeouts;
  if (backoff_ == 0) {
    prior_cwnd_ = cwnd_;
    prior_ssthresh_ = ssthresh_;
    timed_out_at_ = scheduler_.now();
    ssthresh_ = std::max(cwnd_ * kCubicBeta, 2.0);
    w_max_ = cwnd_;
  }
  epoch_start_ = {};  // RFC 9438 section 4.8
  ++backoff_;
  cwnd_ = 1;
  in_flight_ = lost_ = 0;
  for (Segment& segment : segments_) {
    if (segment.state == State::kSacked) continue;
    segment.state = State::kLost;
    ++lost_;
  }
  in_recovery_ = true;
  recovery_point_ = snd_una_ + static_cast<std::uint32_t>(segments_.size());
  restart_timer();
  send();
}

void TcpFlow::handle_ack(ConstBytes packet) {
  Reader r(packet);
  r.take(28);
  const std::uint32_t cumulative_ack = r.u32be();
  const unsigned tcp_bytes = (r.u8() >> 4) * 4u;
  r.take(11);
  const Instant echo{static_cast<std::int64_t>(r.u64be())};
  const std::uint32_t before = snd_una_;
  update_rtt(scheduler_.now() - echo);
  // Eifel detection (RFC 3522): an ACK of the original transmission proves the timeout spurious.
  if (prior_cwnd_ > 0 && cumulative_ack > snd_una_) {
    if (echo < timed_out_at_) {
      ++counts.spurious;
      cwnd_ = prior_cwnd_;
      ssthresh_ = prior_ssthresh_;
      in_recovery_ = false;
      for (Segment& segment : segments_) {
        // Segments that later ones have overtaken are lost regardless of the timeout.
        if (segment.state != State::kLost || segment.sent < newest_delivered_) continue;
        segment.state = State::kInFlight;
        ++in_flight_;
        --lost_;
      }
    }
    prior_cwnd_ = 0;
  }
  acknowledge(cumulative_ack);
  if (tcp_bytes > 32) {
    r.take(4);
    for (std::size_t i = 0; i < (tcp_bytes - 36) / 8; ++i) {
      const std::uint32_t first = r.u32be();
      const std::uint32_t last = r.u32be();
      if (last > first) handle_sack(first, last);
    }
  }
  if (snd_una_ > before) {
    backoff_ = 0;
    restart_timer();
  }
  if (in_recovery_ && snd_una_ >= recovery_point_) in_recovery_ = false;
  detect_losses();
  if (!config_.uses_bbr) {
    if (!in_recovery_ || cwnd_ < ssthresh_) grow_cwnd(snd_una_ - before);
  } else if (acked_ > 0) {
    cwnd_ = bbr_.on_ack(scheduler_.now(), newest_acked_.snapshot, newest_acked_.is_retransmitted,
                        acked_, in_flight_);
  }
  // RFC 6937: in fast recovery, only delivered segments and progress earn new ones.
  const bool conserves = !config_.uses_bbr && in_recovery_ && cwnd_ >= ssthresh_;
  const double earned = std::exchange(acked_, 0) + (snd_una_ > before || in_flight_ == 0);
  send(conserves ? earned : cwnd_);
}

void TcpFlow::mark_delivered(const Segment& segment) {
  if (segment.state == State::kInFlight) --in_flight_;
  if (segment.state == State::kLost) --lost_;
  // RFC 8985 section 6.2: such an early ACK is for the original transmission.
  if (!segment.is_retransmitted || scheduler_.now() - segment.sent >= min_rtt_)
    newest_delivered_ = std::max(newest_delivered_, segment.sent);
  if (acked_++ == 0 || segment.sent > newest_acked_.sent) newest_acked_ = segment;
}

void TcpFlow::acknowledge(std::uint32_t cumulative_ack) {
  while (snd_una_ < cumulative_ack && !segments_.empty()) {
    if (segments_.front().state == State::kSacked) {
      --sacked_;
    } else {
      mark_delivered(segments_.front());
    }
    segments_.pop_front();
    ++snd_una_;
  }
}

void TcpFlow::handle_sack(std::uint32_t first, std::uint32_t last) {
  for (std::uint32_t i = std::max(first, snd_una_); i < last && i - snd_una_ < segments_.size();
       ++i) {
    Segment& segment = segments_[i - snd_una_];
    i = std::max(i + 1, std::exchange(segment.sacked_until, last)) - 1;
    if (segment.state == State::kSacked) continue;
    mark_delivered(segment);
    segment.state = State::kSacked;
    ++sacked_;
  }
}

void TcpFlow::update_rtt(Nanoseconds sample) {
  const bool is_first = srtt_ == 0ns;
  const Nanoseconds deviation = sample > srtt_ ? sample - srtt_ : srtt_ - sample;
  rttvar_ = is_first ? sample / 2 : rttvar_ + (deviation - rttvar_) / 4;
  srtt_ = is_first ? sample : srtt_ + (sample - srtt_) / 8;
  min_rtt_ = std::min(min_rtt_, sample);
  if (config_.uses_bbr || cwnd_ >= ssthresh_ || cwnd_ < 16) return;
  if (snd_una_ >= round_end_) {
    round_end_ = snd_una_ + static_cast<std::uint32_t>(segments_.size());
    round_min_rtt_ = Nanoseconds::max();
    round_samples_ = 0;
    round_start_ = last_train_ack_ = scheduler_.now();
  }
  // HyStart: leave slow start once an ACK train lasts half an RTT.
  if (scheduler_.now() - last_train_ack_ <= kTrainGap) {
    last_train_ack_ = scheduler_.now();
    if (scheduler_.now() - round_start_ > (min_rtt_ + kTrainSlack) / 2) return end_slow_start();
  }
  round_min_rtt_ = std::min(round_min_rtt_, sample);
  const Nanoseconds delay_threshold = std::clamp<Nanoseconds>(min_rtt_ / 8, 4ms, 16ms);
  if (++round_samples_ > 8 && round_min_rtt_ > min_rtt_ + delay_threshold) end_slow_start();
}

void TcpFlow::end_slow_start() {
  ssthresh_ = cwnd_;
  w_max_ = 0;
  epoch_start_ = {};
}

void TcpFlow::detect_losses() {
  bool new_loss = false;
  for (; !transmissions_.empty(); transmissions_.pop_front()) {
    const auto [sent, index] = transmissions_.front();
    if (index < snd_una_) continue;
    if ((sacked_ < 3 && !in_recovery_) || sacked_ == 0 || sent >= newest_delivered_) break;
    Segment& segment = segments_[index - snd_una_];
    if (segment.state != State::kInFlight || segment.sent != sent) continue;
    segment.state = State::kLost;
    --in_flight_;
    ++lost_;
    new_loss = true;
  }
  if (new_loss && !in_recovery_) enter_recovery();
}

void TcpFlow::enter_recovery() {
  ++counts.cwnd_reductions;
  in_recovery_ = true;
  recovery_point_ = snd_una_ + static_cast<std::uint32_t>(segments_.size());
  w_max_ = cwnd_ < w_max_ ? cwnd_ * (1 + kCubicBeta) / 2 : cwnd_;
  cwnd_ = std::max(cwnd_ * kCubicBeta, 2.0);
  ssthresh_ = cwnd_;
  epoch_start_ = {};
}

void TcpFlow::grow_cwnd(std::uint32_t acknowledged) {
  if (acknowledged == 0) return;
  if (in_flight_ + acknowledged + 1 < cwnd_ * 0.5) return;  // not limited by the window
  if (cwnd_ < ssthresh_) {
    cwnd_ = std::min(cwnd_ + acknowledged, std::max(ssthresh_, cwnd_));
    return;
  }
  const Instant now = scheduler_.now();
  if (epoch_start_ == Instant{}) {
    epoch_start_ = now;
    w_est_ = cwnd_;
    w_max_ = std::max(w_max_, cwnd_);
    cubic_k_ = std::cbrt((w_max_ - cwnd_) / kCubicC);
  }
  const double t = seconds(now - epoch_start_ + srtt_) - cubic_k_;
  const double target = std::min(kCubicC * t * t * t + w_max_, cwnd_ * 1.5);
  w_est_ += acknowledged * 3 * (1 - kCubicBeta) / (1 + kCubicBeta) / cwnd_;
  if (target > cwnd_) cwnd_ += (target - cwnd_) / cwnd_ * acknowledged;
  cwnd_ = std::max(cwnd_, std::min(w_est_, cwnd_ + acknowledged));
}

void TcpFlow::handle_data(ConstBytes packet) {
  Reader r(packet);
  r.take(24);
  const std::uint32_t index = r.u32be();
  r.take(16);
  const Instant sent{static_cast<std::int64_t>(r.u64be())};
  const bool had_hole = !out_of_order_.empty();
  if (index < rcv_nxt_) {
    ++counts.duplicates;
  } else if (index == rcv_nxt_) {
    ++rcv_nxt_;
    if (unacked_ == 0 || !had_hole) echo_ = unacked_ == 0 ? sent : echo_;
    if (!out_of_order_.empty() && out_of_order_.begin()->first == rcv_nxt_) {
      rcv_nxt_ = out_of_order_.begin()->second;
      out_of_order_.erase(out_of_order_.begin());
    }
  } else {
    auto it = out_of_order_.upper_bound(index);
    if (it != out_of_order_.begin() && std::prev(it)->second > index) {
      ++counts.duplicates;
    } else {
      std::uint32_t first = index;
      std::uint32_t last = index + 1;
      if (it != out_of_order_.end() && it->first == last) {
        last = it->second;
        it = out_of_order_.erase(it);
      }
      if (it != out_of_order_.begin() && std::prev(it)->second == index) {
        first = std::prev(it)->first;
        out_of_order_.erase(std::prev(it));
      }
      out_of_order_[first] = last;
    }
    last_out_of_order_ = index;
    if (unacked_ == 0) echo_ = sent;
  }
  ++unacked_;
  if (unacked_ >= 2 || had_hole || !out_of_order_.empty()) {
    send_ack();
  } else {
    delayed_ack_timer_.set(scheduler_.now() + kDelayedAck);
  }
}

void TcpFlow::send_ack() {
  unacked_ = 0;
  std::array<std::byte, 80> packet{};
  const std::size_t sack_blocks = std::min(out_of_order_.size(), kSackBlocksMax);
  const std::size_t tcp_bytes = 32 + (sack_blocks > 0 ? 4 + 8 * sack_blocks : 0);
  Writer w(packet);
  write_headers(w, 20 + tcp_bytes, config_.port, true, 0, rcv_nxt_, tcp_bytes, echo_);
  if (!out_of_order_.empty()) {
    w.u8(1).u8(1).u8(5).u8(static_cast<std::uint8_t>(2 + 8 * sack_blocks));
    auto newest = std::prev(out_of_order_.upper_bound(last_out_of_order_) == out_of_order_.begin()
                                ? std::next(out_of_order_.begin())
                                : out_of_order_.upper_bound(last_out_of_order_));
    w.u32be(newest->first).u32be(newest->second);
    std::size_t blocks = 1;
    for (auto it = out_of_order_.rbegin(); it != out_of_order_.rend() && blocks < sack_blocks;
         ++it) {
      if (it->first == newest->first) continue;
      w.u32be(it->first).u32be(it->second);
      ++blocks;
    }
  }
  to_sender_(ConstBytes(packet).first(20 + tcp_bytes));
}

}  // namespace ginnel::sim::links
