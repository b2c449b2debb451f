#include "proto/port_search/site_budget.h"

#include <algorithm>

#include "proto/port_search/search.h"

namespace ginnel::port_search {

bool SiteBudget::request(Instant now, const Id& opener, std::uint64_t id, const Sites& sites) {
  std::erase_if(grants_,
                [&](const auto& entry) { return now - entry.second.at > Search::kSetupTimeout; });
  std::erase_if(spent_until_, [&](const auto& entry) { return entry.second <= now; });
  const auto known = grants_.find(opener);
  if (known != grants_.end() && known->second.id == id && known->second.sites == sites) return true;
  finish(now, opener, id);  // the opener has turned to another peer
  for (const Address& site : sites) {
    if (spent_until_[site] > now + kScanCost) return false;
  }
  for (const Address& site : sites)
    spent_until_[site] = std::max(spent_until_[site], now) + kScanCost;
  grants_[opener] = {id, sites, now};
  return true;
}

void SiteBudget::finish(Instant now, const Id& opener, std::uint64_t id) {
  const auto found = grants_.find(opener);
  if (found == grants_.end() || found->second.id != id) return;
  // The hub does not see the probes, and cannot trust a count from the opener. It charges as many
  // as could have been sent since the grant.
  const auto probes_max = (now - found->second.at) / (Nanoseconds(1s) / kProbesPerSecondMax);
  const Nanoseconds refund = std::max(kScanCost - kSustainedProbeInterval * probes_max, 0ns);
  for (const Address& site : found->second.sites) spent_until_[site] = spent_until_[site] - refund;
  grants_.erase(found);
}

}  // namespace ginnel::port_search
