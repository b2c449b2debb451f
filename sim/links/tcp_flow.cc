#include "sim/links/tcp_flow.h"

#include <algorithm>
#include <array>
#include <cmath>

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
constexpr std::size_t kSelections = 3;

// An IPv4 packet with TCP and a time in its options. `total` bytes.
void write_headers(Writer& w, std::size_t total, std::uint16_t port, bool is_answer,
                   std::uint32_t sequence, std::uint32_t acknowledged, std::size_t tcp_bytes,
                   Instant time) {
  w.u8(0x45).u8(0).u16be(static_cast<std::uint16_t>(total)).u32be(0).u8(64).u8(6).u16be(0);
  w.u32be(is_answer ? 0x0a000002 : 0x0a000001).u32be(is_answer ? 0x0a000001 : 0x0a000002);
  w.u16be(is_answer ? port : 40000)
      .u16be(is_answer ? 40000 : port)
      .u32be(sequence)
      .u32be(acknowledged);
  w.u8(static_cast<std::uint8_t>(tcp_bytes / 4 << 4)).u8(0x10).u16be(65535).u32be(0);
  w.u8(1).u8(1).u8(253).u8(10).u64be(static_cast<std::uint64_t>(time.ns));  // RFC 6994
}

}  // namespace

TcpFlow::TcpFlow(Agenda& agenda, Config config, Send to_receiver, Send to_sender)
    : agenda_(agenda),
      config_(config),
      to_receiver_(std::move(to_receiver)),
      to_sender_(std::move(to_sender)),
      timer_(agenda, [this] { time_out(); }),
      delayed_(agenda, [this] {
        if (unanswered_ > 0) answer();
      }) {}

void TcpFlow::send() {
  const double most = std::min(window_, config_.window_max / config_.segment_bytes);
  while (under_way_ < most) {
    if (lost_ > 0) {
      std::uint32_t i = 0;
      while (segments_[i].state != State::kLost) ++i;
      --lost_;
      segments_[i].is_repeated = true;
      ++counts.repeated;
      transmit(first_ + i);
      continue;
    }
    const std::uint32_t next = first_ + static_cast<std::uint32_t>(segments_.size());
    if (static_cast<double>(segments_.size()) * config_.segment_bytes >= config_.window_max) break;
    if (config_.bytes > 0 && std::uint64_t{next} * config_.segment_bytes >= config_.bytes) break;
    segments_.push_back({});
    transmit(next);
  }
}

void TcpFlow::transmit(std::uint32_t index) {
  Segment& segment = segments_[index - first_];
  segment.state = State::kUnderWay;
  segment.sent = agenda_.now();
  if (under_way_++ == 0) restart_timer();
  std::array<std::byte, 1600> packet{};
  const std::size_t total = kHeaders + config_.segment_bytes;
  Writer w(packet);
  write_headers(w, total, config_.port, false, index, 0, 32, segment.sent);
  to_receiver_(ConstBytes(packet).first(total));
}

void TcpFlow::restart_timer() {
  const Nanoseconds rto =
      usual_ == 0ns ? Nanoseconds(1s) : usual_ + std::max(4 * variation_, Nanoseconds(kRtoMin));
  deadline_ = agenda_.now() + std::min<Nanoseconds>(rto * (1 << std::min(backoff_, 8)), 120s);
  timer_.set(deadline_);
}

void TcpFlow::time_out() {
  if (under_way_ == 0 && lost_ == 0) return;
  if (agenda_.now() < deadline_) return timer_.set(deadline_);
  ++counts.timeouts;
  if (backoff_ == 0) {
    window_undo_ = window_;
    threshold_undo_ = threshold_;
    timed_out_at_ = agenda_.now();
    threshold_ = std::max(window_ * kCubicBeta, 2.0);
    window_before_ = window_;
  }
  ++backoff_;
  window_ = 1;
  under_way_ = lost_ = 0;
  for (Segment& segment : segments_) {
    if (segment.state == State::kSelected) continue;
    segment.state = State::kLost;
    ++lost_;
  }
  in_recovery_ = true;
  recovery_ends_ = first_ + static_cast<std::uint32_t>(segments_.size());
  restart_timer();
  send();
}

void TcpFlow::arrive_at_sender(ConstBytes packet) {
  Reader r(packet);
  r.take(28);
  const std::uint32_t upto = r.u32be();
  const unsigned tcp_bytes = (r.u8() >> 4) * 4u;
  r.take(11);
  const Instant echo{static_cast<std::int64_t>(r.u64be())};
  const std::uint32_t before = first_;
  measure(agenda_.now() - echo);
  // Eifel (RFC 3522): an answer to the first transmission says that nothing was lost.
  if (window_undo_ > 0 && upto > first_) {
    if (echo < timed_out_at_) {
      ++counts.spurious;
      window_ = window_undo_;
      threshold_ = threshold_undo_;
      in_recovery_ = false;
      for (Segment& segment : segments_) {
        if (segment.state != State::kLost) continue;
        segment.state = State::kUnderWay;
        ++under_way_;
        --lost_;
      }
    }
    window_undo_ = 0;
  }
  acknowledge(upto);
  if (tcp_bytes > 32) {
    r.take(4);
    for (std::size_t i = 0; i < (tcp_bytes - 36) / 8; ++i) {
      const std::uint32_t first = r.u32be();
      const std::uint32_t last = r.u32be();
      if (last > first) select(first, last);
    }
  }
  if (first_ > before) {
    backoff_ = 0;
    restart_timer();
  }
  if (in_recovery_ && first_ >= recovery_ends_) in_recovery_ = false;
  find_lost();
  if (!in_recovery_ || window_ < threshold_) grow(first_ - before);
  send();
}

void TcpFlow::note_delivered(const Segment& segment) {
  if (segment.state == State::kUnderWay) --under_way_;
  if (segment.state == State::kLost) --lost_;
  newest_delivered_ = std::max(newest_delivered_, segment.sent);
}

void TcpFlow::acknowledge(std::uint32_t upto) {
  while (first_ < upto && !segments_.empty()) {
    if (segments_.front().state == State::kSelected) {
      --selected_;
    } else {
      note_delivered(segments_.front());
    }
    segments_.pop_front();
    ++first_;
  }
}

void TcpFlow::select(std::uint32_t first, std::uint32_t last) {
  for (std::uint32_t i = std::max(first, first_); i < last && i - first_ < segments_.size(); ++i) {
    Segment& segment = segments_[i - first_];
    if (segment.state == State::kSelected) continue;
    note_delivered(segment);
    segment.state = State::kSelected;
    ++selected_;
  }
}

void TcpFlow::measure(Nanoseconds sample) {
  const bool is_first = usual_ == 0ns;
  const Nanoseconds off = sample > usual_ ? sample - usual_ : usual_ - sample;
  variation_ = is_first ? sample / 2 : variation_ + (off - variation_) / 4;
  usual_ = is_first ? sample : usual_ + (sample - usual_) / 8;
  shortest_ = std::min(shortest_, sample);
  if (!config_.has_hystart || window_ >= threshold_ || window_ < 16) return;
  if (first_ >= round_ends_) {
    round_ends_ = first_ + static_cast<std::uint32_t>(segments_.size());
    round_shortest_ = Nanoseconds::max();
    round_samples_ = 0;
    round_began_ = last_of_train_ = agenda_.now();
  }
  // Answers that come without a pause for half a round trip: the link is half full.
  if (agenda_.now() - last_of_train_ <= kTrainGap) {
    last_of_train_ = agenda_.now();
    if (agenda_.now() - round_began_ > (shortest_ + kTrainSlack) / 2) return end_slow_start();
  }
  round_shortest_ = std::min(round_shortest_, sample);
  const Nanoseconds more = std::clamp<Nanoseconds>(shortest_ / 8, 4ms, 16ms);
  if (++round_samples_ > 8 && round_shortest_ > shortest_ + more) end_slow_start();
}

void TcpFlow::end_slow_start() {
  threshold_ = window_;
  window_before_ = 0;
  cut_at_ = {};
}

void TcpFlow::find_lost() {
  if (selected_ < 3) return;
  bool is_new = false;
  std::uint32_t seen = 0;
  for (Segment& segment : segments_) {
    if (segment.state == State::kSelected && ++seen == selected_) break;
    if (segment.state != State::kUnderWay || segment.sent >= newest_delivered_) continue;
    segment.state = State::kLost;
    --under_way_;
    ++lost_;
    is_new = true;
  }
  if (is_new && !in_recovery_) cut();
}

void TcpFlow::cut() {
  ++counts.cuts;
  in_recovery_ = true;
  recovery_ends_ = first_ + static_cast<std::uint32_t>(segments_.size());
  window_before_ = window_ < window_before_ ? window_ * (1 + kCubicBeta) / 2 : window_;
  window_ = std::max(window_ * kCubicBeta, 2.0);
  threshold_ = window_;
  cut_at_ = {};
}

void TcpFlow::grow(std::uint32_t acknowledged) {
  if (acknowledged == 0) return;
  if (under_way_ + acknowledged + 1 < window_ * 0.5) return;  // not limited by the window
  if (window_ < threshold_) {
    window_ = std::min(window_ + acknowledged, std::max(threshold_, window_));
    return;
  }
  const Instant now = agenda_.now();
  if (cut_at_ == Instant{}) {
    cut_at_ = now;
    friendly_ = window_;
    window_before_ = std::max(window_before_, window_);
    plateau_ = std::cbrt((window_before_ - window_) / kCubicC);
  }
  const double t = seconds(now - cut_at_ + usual_) - plateau_;
  const double target = std::min(kCubicC * t * t * t + window_before_, window_ * 1.5);
  friendly_ += acknowledged * 3 * (1 - kCubicBeta) / (1 + kCubicBeta) / window_;
  if (target > window_) window_ += (target - window_) / window_ * acknowledged;
  window_ = std::max(window_, std::min(friendly_, window_ + acknowledged));
}

void TcpFlow::arrive_at_receiver(ConstBytes packet) {
  Reader r(packet);
  r.take(24);
  const std::uint32_t index = r.u32be();
  r.take(16);
  const Instant sent{static_cast<std::int64_t>(r.u64be())};
  const bool had_hole = !early_.empty();
  if (index < next_in_) {
    ++counts.twice;
  } else if (index == next_in_) {
    ++next_in_;
    if (unanswered_ == 0 || !had_hole) echo_ = unanswered_ == 0 ? sent : echo_;
    if (!early_.empty() && early_.begin()->first == next_in_) {
      next_in_ = early_.begin()->second;
      early_.erase(early_.begin());
    }
  } else {
    auto it = early_.upper_bound(index);
    if (it != early_.begin() && std::prev(it)->second > index) {
      ++counts.twice;
    } else {
      std::uint32_t first = index;
      std::uint32_t last = index + 1;
      if (it != early_.end() && it->first == last) {
        last = it->second;
        it = early_.erase(it);
      }
      if (it != early_.begin() && std::prev(it)->second == index) {
        first = std::prev(it)->first;
        early_.erase(std::prev(it));
      }
      early_[first] = last;
    }
    last_early_ = index;
    if (unanswered_ == 0) echo_ = sent;
  }
  ++unanswered_;
  if (unanswered_ >= 2 || had_hole || !early_.empty()) {
    answer();
  } else {
    delayed_.set(agenda_.now() + kDelayedAck);
  }
}

void TcpFlow::answer() {
  unanswered_ = 0;
  std::array<std::byte, 80> packet{};
  const std::size_t selections = std::min(early_.size(), kSelections);
  const std::size_t tcp_bytes = 32 + (selections > 0 ? 4 + 8 * selections : 0);
  Writer w(packet);
  write_headers(w, 20 + tcp_bytes, config_.port, true, 0, next_in_, tcp_bytes, echo_);
  if (!early_.empty()) {
    w.u8(1).u8(1).u8(5).u8(static_cast<std::uint8_t>(2 + 8 * selections));
    auto newest = std::prev(early_.upper_bound(last_early_) == early_.begin()
                                ? std::next(early_.begin())
                                : early_.upper_bound(last_early_));
    w.u32be(newest->first).u32be(newest->second);
    std::size_t blocks = 1;
    for (auto it = early_.rbegin(); it != early_.rend() && blocks < selections; ++it) {
      if (it->first == newest->first) continue;
      w.u32be(it->first).u32be(it->second);
      ++blocks;
    }
  }
  to_sender_(ConstBytes(packet).first(20 + tcp_bytes));
}

}  // namespace ginnel::sim::links
