#include "sim/world/link.h"

#include <algorithm>

#include "base/assert.h"

namespace ginnel::sim {

Link::Link(const LinkConfig& config, Rng rng) : rng_(std::move(rng)) { set_config(config); }

void Link::set_config(const LinkConfig& config) {
  config_ = config;
  is_ideal_ = config.jitter == 0ns && config.loss <= 0 && config.burst.enter <= 0 &&
              config.reorder <= 0 && config.duplicate <= 0 && config.corrupt <= 0 &&
              config.rate_bits == 0;
}

void Link::impair(Instant now, const Impairment& impairment) {
  GINNEL_ASSERT(!impairment.clogged || impairment.until != kForever);
  remove_expired(now);
  if (impairments_.size() == kImpairmentsMax) {
    const auto by_end = [](const Impairment& a, const Impairment& b) { return a.until < b.until; };
    impairments_.erase(std::ranges::min_element(impairments_, by_end));
  }
  impairments_.push_back(impairment);
}

void Link::remove_expired(Instant now) {
  std::erase_if(impairments_, [now](const Impairment& d) { return d.until <= now; });
}

std::size_t Link::mtu_bytes(Instant now) const { return effective(now).mtu_bytes; }

bool Link::is_down(Instant now) const {
  return std::ranges::any_of(impairments_,
                             [now](const Impairment& d) { return d.down && now < d.until; });
}

LinkConfig Link::effective(Instant now) const {
  LinkConfig out = config_;
  for (const Impairment& d : impairments_) {
    if (d.until <= now) continue;
    out.loss = 1 - (1 - out.loss) * (1 - d.loss);
    out.duplicate = std::max(out.duplicate, d.duplicate);
    out.corrupt = std::max(out.corrupt, d.corrupt);
    out.reorder = std::max(out.reorder, d.reorder);
    out.delay += d.delay;
    if (d.mtu_bytes != 0) out.mtu_bytes = std::min(out.mtu_bytes, d.mtu_bytes);
  }
  return out;
}

bool Link::should_drop(const LinkConfig& config) {
  if (config.burst.enter > 0) {
    in_burst_ = in_burst_ ? !rng_.chance(config.burst.leave) : rng_.chance(config.burst.enter);
    if (in_burst_) return rng_.chance(config.burst.loss);
  }
  return config.loss > 0 && rng_.chance(config.loss);
}

// Returns when serialization completes, or nullopt if the queue is full. The backlog is derived
// from free_at_.
std::optional<Instant> Link::departure(Instant now, const LinkConfig& config,
                                       std::size_t ip_bytes) {
  Instant departs = now;
  if (config.rate_bits > 0) {
    constexpr double kNanosecondsPerSecond = 1e9;
    const double ns_per_byte = 8 * kNanosecondsPerSecond / static_cast<double>(config.rate_bits);
    const Instant starts = std::max(now, free_at_);
    const double queued_bytes = static_cast<double>((starts - now).count()) / ns_per_byte;
    if (queued_bytes + static_cast<double>(ip_bytes) > static_cast<double>(config.queue_bytes)) {
      return std::nullopt;
    }
    const double serialization_ns = static_cast<double>(ip_bytes) * ns_per_byte;
    departs = free_at_ = starts + Nanoseconds{static_cast<std::int64_t>(serialization_ns)};
  }
  for (const Impairment& d : impairments_) {
    if (d.clogged && now < d.until) departs = std::max(departs, d.until);
  }
  return departs;
}

Transit::Copy Link::arrival(Instant departs, const LinkConfig& config) {
  Instant at = departs + config.delay;
  if (config.jitter > 0ns) at = at + rng_.between(0ns, config.jitter);
  if (config.reorder > 0 && rng_.chance(config.reorder)) {
    at = at + config.reorder_delay;
  } else {
    at = last_arrival_ = std::max(at, last_arrival_);
  }
  return {at, config.corrupt > 0 && rng_.chance(config.corrupt)};
}

Transit Link::enter(Instant now, std::size_t ip_bytes) {
  Transit out;
  if (model_) {
    if (const auto at = model_(now, ip_bytes)) out.copies[out.count++].at = *at;
    return out;
  }
  if (!impairments_.empty()) remove_expired(now);
  if (is_ideal_ && impairments_.empty()) {
    if (ip_bytes > config_.mtu_bytes) {
      out.reason = DropReason::kTooBig;
      return out;
    }
    last_arrival_ = std::max(now + config_.delay, last_arrival_);
    out.copies[0].at = last_arrival_;
    out.count = 1;
    return out;
  }
  const LinkConfig config = effective(now);
  const auto drop = [&out](DropReason reason) {
    out.reason = reason;
    return out;
  };
  if (is_down(now)) return drop(DropReason::kLinkDown);
  if (ip_bytes > config.mtu_bytes) return drop(DropReason::kTooBig);
  if (should_drop(config)) return drop(DropReason::kLoss);
  const auto departs = departure(now, config, ip_bytes);
  if (!departs) return drop(DropReason::kQueueFull);
  out.copies[out.count++] = arrival(*departs, config);
  if (config.duplicate > 0 && rng_.chance(config.duplicate)) {
    out.copies[out.count++] = arrival(*departs, config);
  }
  return out;
}

}  // namespace ginnel::sim
