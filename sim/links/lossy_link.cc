#include "sim/links/lossy_link.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace ginnel::sim::links {
namespace {

constexpr Nanoseconds kBurstMax = 100ms;

}  // namespace

std::optional<Instant> LossyLink::enter(Instant now, std::size_t size) {
  const auto bytes = static_cast<double>(size);
  ++counts.packets;
  counts.bytes += size;
  if (config_.is_down) {
    ++counts.lost;
    return std::nullopt;
  }
  if (!passes_policer(now, bytes)) {
    ++counts.policer_drops;
    return std::nullopt;
  }
  if (!enqueue(now, size)) {
    ++counts.queue_drops;
    return std::nullopt;
  }
  if (is_lost(now, bytes)) {
    ++counts.lost;
    return std::nullopt;
  }
  Instant out = free_at_ + config_.delay;
  if (config_.trace) out = out + config_.trace->delay(free_at_ - Instant{} + config_.trace_offset);
  if (config_.jitter > 0ns) out = out + rng_.between(0ns, config_.jitter);
  out = out + std::max(config_.pause - (out - Instant{}) % config_.pause_period, 0ns);
  if (config_.preserves_order || config_.trace) out = last_out_ = std::max(out, last_out_);
  return out;
}

bool LossyLink::enqueue(Instant now, std::size_t bytes) {
  if (config_.trace) {
    const auto wait =
        trace_queue_.enter(*config_.trace, now - Instant{} + config_.trace_offset, bytes,
                           config_.trace->mean_rate() * seconds(config_.queue));
    if (wait) free_at_ = now + *wait;
    return wait.has_value();
  }
  if (now >= lossless_until_ && queue_delay(now) > config_.queue) return false;
  if (config_.has_codel && !passes_codel(now)) return false;
  free_at_ =
      std::max(free_at_, now) +
      Nanoseconds(static_cast<std::int64_t>(static_cast<double>(bytes) / config_.rate * 1e9));
  return true;
}

// RFC 8289 section 5. CoDel decides when a packet leaves the queue, and in a FIFO with a constant
// rate, that time is known when it enters.
bool LossyLink::passes_codel(Instant now) {
  constexpr Nanoseconds kTarget = 5ms, kInterval = 100ms;
  constexpr double kMtu = 1500;
  const Nanoseconds sojourn = queue_delay(now);
  const Instant leaves = now + sojourn;
  if (sojourn < kTarget || seconds(sojourn) * config_.rate <= kMtu) {
    codel_.above_target_since.reset();
    codel_.is_dropping = false;
    return true;
  }
  if (!codel_.above_target_since) codel_.above_target_since = leaves;
  if (leaves < (codel_.is_dropping ? codel_.drop_next : *codel_.above_target_since + kInterval))
    return true;
  if (std::exchange(codel_.is_dropping, true)) {
    ++codel_.count;
  } else {
    const bool is_recent = leaves - codel_.drop_next < 16 * kInterval;
    codel_.last_count = codel_.count =
        is_recent ? std::max(codel_.count - codel_.last_count, 1) : 1;
    codel_.drop_next = leaves;
  }
  codel_.drop_next =
      codel_.drop_next + std::chrono::round<Nanoseconds>(kInterval / std::sqrt(codel_.count));
  return false;
}

bool LossyLink::passes_policer(Instant now, double bytes) {
  if (config_.policer <= 0) return true;
  tokens_ = std::min(tokens_ + seconds(now - policed_at_) * config_.policer, config_.policer_burst);
  policed_at_ = now;
  if (tokens_ < bytes) return false;
  tokens_ -= bytes;
  return true;
}

bool LossyLink::is_lost(Instant now, double bytes) {
  if (!config_.loss_at_rate.empty()) {
    constexpr double kTimeConstant = 0.1;
    load_ = load_ * std::exp(-seconds(now - load_at_) / kTimeConstant) + bytes / kTimeConstant;
    load_at_ = now;
    if (rng_.chance(loss_at(load_))) return true;
  }
  if (config_.burst_enter > 0) {
    if (now - burst_at_ > kBurstMax) in_burst_ = false;  // an idle period ends the burst
    burst_at_ = now;
    in_burst_ = in_burst_ ? !rng_.chance(config_.burst_leave) : rng_.chance(config_.burst_enter);
    if (in_burst_) return true;
  }
  return config_.loss > 0 && rng_.chance(config_.loss);
}

double LossyLink::loss_at(double rate) const {
  const auto& points = config_.loss_at_rate;
  if (rate <= points.front().first) return points.front().second;
  for (std::size_t i = 1; i < points.size(); ++i) {
    const auto& [from, low] = points[i - 1];
    const auto& [to, high] = points[i];
    if (rate <= to) return low + (high - low) * (rate - from) / (to - from);
  }
  return points.back().second;
}

}  // namespace ginnel::sim::links
