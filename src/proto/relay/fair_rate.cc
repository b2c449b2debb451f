#include "proto/relay/fair_rate.h"

#include <algorithm>

namespace ginnel::relay {
namespace {

// Who sends this much of its limit would send more.
constexpr double kWantsMore = 0.8;

double seconds_of(Nanoseconds time) { return std::chrono::duration<double>(time).count(); }

}  // namespace

FairRate::FairRate(std::uint64_t bytes_per_second, std::size_t senders_max) {
  sent_.reserve(senders_max);
  set_rate(bytes_per_second);
}

void FairRate::set_rate(std::uint64_t bytes_per_second) {
  each_ = all_ = static_cast<double>(usable(bytes_per_second));
}

std::optional<std::uint64_t> FairRate::count(Instant now, Sender& sender, std::size_t bytes) {
  if (now - began_ >= kPeriod) end_period(now);
  if (sender.period_ != period_) {
    if (sent_.size() == sent_.capacity()) return std::nullopt;
    sender.period_ = period_;
    sender.slot_ = sent_.size() & INT32_MAX;
    sender.is_told_ = 0;
    sent_.push_back(0);
  }
  std::uint32_t& sent = sent_[sender.slot_];
  sent = static_cast<std::uint32_t>(std::min<std::size_t>(sent + bytes, UINT32_MAX));
  if (sender.is_told_ || sent < each_ * seconds_of(kPeriod) / 2) return std::nullopt;
  sender.is_told_ = 1;
  return each();
}

// From the smallest sender up, each gets what it has sent, until one wants more than an equal part
// of the rest. The largest one gets all that is left.
void FairRate::end_period(Instant now) {
  std::ranges::sort(sent_);
  double left = all_;
  std::size_t others = sent_.size();
  for (const std::uint32_t bytes : sent_) {
    const double rate = bytes / seconds_of(now - began_);
    if (others == 1 || rate >= std::min(each_ * kWantsMore, left / static_cast<double>(others)))
      break;
    left -= rate;
    --others;
  }
  each_ = left / static_cast<double>(std::max<std::size_t>(others, 1));
  sent_.clear();
  began_ = now;
  ++period_;
}

}  // namespace ginnel::relay
