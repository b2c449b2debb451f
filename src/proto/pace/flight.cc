#include "proto/pace/flight.h"

#include "base/assert.h"

namespace ginnel::pace {
namespace {

constexpr std::size_t kRingMin = 64;
constexpr Nanoseconds kOvertakingMin = 2ms;
// So long after the last packet that came late, overtaking counts half.
constexpr Nanoseconds kOvertakingHalves = 10s;
// The other end holds its receipts back, and both ends sleep and wake.
constexpr Nanoseconds kReceiptSlack = 6ms;
// Nothing arrived for a round trip and so long: the path was cut, which says nothing of its rate.
constexpr Nanoseconds kSilenceMin = 100ms;
constexpr double kRateMax = 1e10;  // bytes per second; forged receipts can show any rate

}  // namespace

void Flight::add(Instant now, std::size_t bytes, bool is_app_limited, std::uint8_t mark) {
  GINNEL_ASSERT(!is_full() && bytes <= UINT16_MAX);
  if (next_ - oldest_ >= packets_.size()) grow();
  if (bytes_ == 0) first_sent_ = delivered_at_ = now;  // nothing was under way: a new interval
  // Until all that is under way now has arrived, rates say only how much there was to send.
  if (is_app_limited) app_limited_until_ = delivered_ + bytes_ + bytes;
  at(next_++) = {.sent = now,
                 .first_sent = first_sent_,
                 .delivered_at = delivered_at_,
                 .delivered = delivered_,
                 .lost = lost_,
                 .bytes = static_cast<std::uint16_t>(bytes),
                 .mark = mark,
                 .is_app_limited = delivered_ < app_limited_until_,
                 .is_open = true};
  bytes_ += bytes;
  last_sent_ = now;
}

void Flight::grow() {
  std::vector<Packet> larger(std::max(kRingMin, packets_.size() * 2));
  for (Number n = oldest_; n < next_; ++n)
    larger[static_cast<std::size_t>(n & (larger.size() - 1))] = at(n);
  packets_ = std::move(larger);
}

bool Flight::has_sent(const Receipt& receipt) const {
  const Number newest = expand(receipt.newest, next_ - 1);
  return newest > 0 && newest < next_;
}

Sample Flight::acknowledge(Instant now, const Receipt& receipt) {
  const Number newest = expand(receipt.newest, next_ - 1);
  GINNEL_ASSERT(has_sent(receipt));
  find_late(receipt, newest);
  Number last = newest;
  News news;
  for (std::size_t i = 0; i < receipt.runs_used && last >= oldest_; ++i) {
    const Receipt::Run& run = receipt.runs[i];
    const Number first = last >= run.arrived ? last - run.arrived + 1 : 1;
    deliver(now, std::max(first, oldest_), last, news);
    if (first <= run.missing) break;
    last = first - 1 - run.missing;
  }
  if (!news.newest) return Sample{};
  const bool is_newest = newest > newest_;
  newest_ = std::max(newest_, newest);
  detect_losses(now);
  Sample out =
      sample(now, *news.newest, is_newest ? receipt.held * Receipt::kHeldUnit : Nanoseconds(-1));
  out.longest_trip = now - news.oldest_sent;
  return out;
}

// Receipts say the same again and again, so what has an outcome is skipped.
void Flight::deliver(Instant now, Number first, Number last, News& news) {
  for (Number n = last; n >= first; ++steps_) {
    Packet& packet = at(n);
    if (packet.is_open) {
      if (!news.newest) news.newest = packet;
      news.oldest_sent = packet.sent;
      delivered_ += packet.bytes;
      delivered_at_ = now;
      close(n, false);
    }
    const std::uint16_t skipped = packet.closed_before;
    packet.closed_before = std::max(skipped, static_cast<std::uint16_t>(n - first));
    n -= skipped + Number{1};
  }
}

void Flight::close(Number number, bool is_lost) {
  Packet& packet = at(number);
  packet.is_open = false;
  bytes_ -= packet.bytes;
  if (is_lost) lost_ += packet.bytes;
  outcomes_.push_back({.number = number, .is_lost = is_lost, .mark = packet.mark});
}

// `held`: negative if the packet is not the newest one, so that nobody knows when it arrived.
Sample Flight::sample(Instant now, const Packet& newest, Nanoseconds held) {
  Sample out;
  out.is_round_start = newest.delivered >= round_ends_at_;
  if (out.is_round_start) round_ends_at_ = delivered_;
  first_sent_ = newest.sent;
  if (!newest.is_sample) return out;
  if (held >= 0ns) {
    out.round_trip = std::max(now - newest.sent - held, Nanoseconds(1us));
    round_trip_.add(*out.round_trip);
  }
  // The longer of the two: neither a burst that left at once nor answers that came at once count as
  // fast.
  const Nanoseconds interval = std::max(newest.sent - newest.first_sent, now - newest.delivered_at);
  out.is_app_limited = newest.is_app_limited;
  const bool spans_silence = newest.sent - newest.delivered_at > now - newest.sent + kSilenceMin;
  if (interval > 0ns && !spans_silence) {
    const auto arrived = static_cast<double>(delivered_ - newest.delivered);
    const auto lost = static_cast<double>(lost_ - newest.lost);
    out.rate = std::min(arrived / seconds(interval), kRateMax);
    out.loss = lost / std::max(arrived + lost, 1.);
  }
  return out;
}

// Packets that were taken for lost and arrived: others had overtaken them.
void Flight::find_late(const Receipt& receipt, Number newest) {
  for (Number& lost : last_lost_) {
    if (lost == 0 || lost > newest) continue;
    Number last = newest;
    for (std::size_t i = 0; i < receipt.runs_used && last >= lost; ++i) {
      const Receipt::Run& run = receipt.runs[i];
      if (last - lost < run.arrived) {
        lost = 0;
        ++packets_late_;
        overtaking_ = std::min(std::max(overtaking_ * 2, kOvertakingMin), round_trip_.usual());
        overtaking_since_ = last_sent_;
        break;
      }
      if (last <= run.arrived + run.missing) break;
      last -= run.arrived + run.missing;
    }
  }
}

Nanoseconds Flight::patience() const {
  const Nanoseconds trip = round_trip_.latest();
  return trip + std::max(trip / 8, kReceiptSlack) + overtaking_;
}

void Flight::detect_losses(Instant now) {
  if (overtaking_ > 0ns && now - overtaking_since_ > kOvertakingHalves) {
    overtaking_ = overtaking_ < kOvertakingMin ? 0ns : overtaking_ / 2;
    overtaking_since_ = now;
  }
  for (; oldest_ < newest_; ++oldest_) {
    const Packet& packet = at(oldest_);
    if (!packet.is_open) continue;
    const bool is_overtaken =
        newest_ - oldest_ >= kOvertakenMin && at(newest_).sent - packet.sent >= overtaking_;
    if (!is_overtaken && now - packet.sent < patience()) return;
    last_lost_[static_cast<std::size_t>(packets_lost_++ % last_lost_.size())] = oldest_;
    close(oldest_, true);
  }
  while (oldest_ < next_ && !at(oldest_).is_open) ++oldest_;
}

std::optional<Instant> Flight::next_loss() const {
  if (oldest_ >= newest_) return std::nullopt;
  return packet(oldest_).sent + patience();
}

void Flight::forget_times() {
  for (Number n = oldest_; n < next_; ++n) at(n).is_sample = false;
}

void Flight::abandon() {
  for (; oldest_ < next_; ++oldest_) {
    if (at(oldest_).is_open) close(oldest_, true);
  }
  last_lost_ = {};
  overtaking_ = 0ns;
  round_trip_ = {};
}

std::optional<Outcome> Flight::poll_outcome() {
  if (outcomes_read_ == outcomes_.size()) {
    outcomes_.clear();
    outcomes_read_ = outcomes_seen_ = 0;
    return std::nullopt;
  }
  return outcomes_[outcomes_read_++];
}

std::span<const Outcome> Flight::news() {
  const auto out = std::span<const Outcome>(outcomes_).subspan(outcomes_seen_);
  outcomes_seen_ = outcomes_.size();
  return out;
}

}  // namespace ginnel::pace
