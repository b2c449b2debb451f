#include "apps/allow_list.h"

#include "io/clock.h"

namespace ginnel::apps {

bool AllowedIds::contains(const Id& peer) {
  constexpr Nanoseconds kCacheTtl = 1s;
  PeerInfo by_id;
  by_id.id = peer;
  if (is_allowed(allow_, by_id)) return true;
  const std::lock_guard lock(mutex_);
  if (io::now() >= cache_expiry_) {
    cache_.clear();
    cache_expiry_ = io::now() + kCacheTtl;
  }
  if (!cache_.contains(peer)) {
    for (const PeerInfo& info : node_.diagnostics().peers().get().value_or(std::vector<PeerInfo>()))
      cache_[info.id] = is_allowed(allow_, info);
  }
  return cache_[peer];
}

}  // namespace ginnel::apps
