#include "proto/stun/source_limiter.h"

namespace ginnel::stun {
namespace {

constexpr Nanoseconds kSweepInterval = 100ms;

Address source_prefix(const Address& from) {
  return Prefix::make(from, from.is_v4() ? 96 + 24 : 56).address;
}

}  // namespace

bool SourceLimiter::allow(Instant now, const Address& from) {
  const Address network = source_prefix(from);
  auto it = sources_.find(network);
  if (it == sources_.end()) {
    if (sources_.size() >= kSourcesMax && !evict_idle(now)) return false;
    it = sources_.emplace(network, History{}).first;
  }
  History& history = it->second;
  if (!history.responses.has_capacity(now)) return false;
  history.responses.record(now);
  history.last = now;
  return true;
}

bool SourceLimiter::evict_idle(Instant now) {
  if (now < next_sweep_) return false;
  next_sweep_ = now + kSweepInterval;
  std::erase_if(sources_, [&](const auto& entry) { return now - entry.second.last >= kWindow; });
  return sources_.size() < kSourcesMax;
}

}  // namespace ginnel::stun
