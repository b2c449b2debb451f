#include "proto/path/probe_budget.h"

#include <algorithm>

namespace ginnel::path {
namespace {

constexpr Nanoseconds kBurst = 250ms;
constexpr Nanoseconds kSweepInterval = 100ms;

}  // namespace

bool ProbeBudget::allow(Instant now, const Address& to, bool is_fresh_port) {
  Entry* const state = find_or_insert(now, to);
  if (!state) return false;
  if (now - state->window_start >= kWindow) {
    state->window_start = now;
    state->sent = 0;
  }
  const bool validated = now < state->validated_until;
  const std::size_t limit = kPerUnvalidatedAddress + (is_fresh_port ? kFreshPortReserve : 0);
  if (!validated && state->sent >= limit) return false;
  if (!allow_rate(now)) return false;
  ++state->sent;
  return true;
}

bool ProbeBudget::allow_rate(Instant now) {
  if (options_.probes_per_second == 0) return false;
  const Nanoseconds cost = Nanoseconds(1s) / options_.probes_per_second;
  credit_ = std::min<Nanoseconds>(credit_ + (now - updated_), std::max(kBurst, cost));
  updated_ = now;
  if (credit_ < cost) return false;
  credit_ -= cost;
  return true;
}

void ProbeBudget::mark_validated(Instant now, const Address& address) {
  if (Entry* const state = find_or_insert(now, address))
    state->validated_until = now + kValidationLifetime;
}

ProbeBudget::Entry* ProbeBudget::find_or_insert(Instant now, const Address& address) {
  const auto it = table_.find(address);
  if (it != table_.end()) return &it->second;
  if (table_.size() >= kAddressesMax && !evict_expired(now)) return nullptr;
  return &table_.emplace(address, Entry{.window_start = now, .validated_until = now}).first->second;
}

bool ProbeBudget::evict_expired(Instant now) {
  if (now < next_sweep_) return false;
  next_sweep_ = now + kSweepInterval;
  std::erase_if(table_, [&](const auto& entry) {
    return now - entry.second.window_start >= kWindow && now >= entry.second.validated_until;
  });
  return table_.size() < kAddressesMax;
}

}  // namespace ginnel::path
