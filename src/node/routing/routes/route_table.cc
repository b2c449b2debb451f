#include "node/routing/routes/route_table.h"

#include <algorithm>
#include <utility>

#include "base/internet.h"

namespace ginnel::node {

// --- Changes

// Returns the router's former entries.
std::vector<RouteEntry> RouteTable::replace(Entries& all, const Id& router,
                                            const std::vector<RouteEntry>& entries) {
  const auto [first, last] = all.equal_range(router);
  std::vector<RouteEntry> before(first, last);
  if (before == entries) return before;
  all.erase(first, last);
  for (const RouteEntry& entry : entries) all.insert(entry);
  return before;
}

void RouteTable::set_entries(const Id& router, const std::vector<RouteEntry>& entries) {
  const std::vector<RouteEntry> before = replace(entries_, router, entries);
  if (before == entries) return;
  changes_.has_any = true;
  for (const RouteEntry& old : before) {
    const auto found = candidates_.find(old.range);
    if (found == candidates_.end() || found->second.erase(router) == 0) continue;
    if (found->second.empty()) candidates_.erase(found);
    mark_stale(old.range);
  }
  std::vector<RouteEntry> public_entries;
  for (const RouteEntry& entry : entries) {
    if (!entry.is_accepted) continue;
    if (is_public(entry.range)) public_entries.push_back(entry);
    if (entry.conflict) continue;
    candidates_[entry.range].insert(router);
    mark_stale(entry.range);
  }
  changes_.has_public_entries |= replace(public_entries_, router, public_entries) != public_entries;
}

// A local range is in the table only while a route covers it, so it comes and goes with the route.
void RouteTable::mark_stale(const Prefix& route) {
  stale_.insert(route);
  for (const Prefix& local : local_) {
    if (covers(route, local)) stale_.insert(local);
  }
}

void RouteTable::set_pending_subnets(const Id& router, std::vector<Prefix> subnets) {
  const auto before = pending_.extract(router);
  changes_.has_any |= before ? before.mapped() != subnets : !subnets.empty();
  if (!subnets.empty()) pending_[router] = std::move(subnets);
}

void RouteTable::set_local_ranges(std::set<Prefix> ranges) {
  std::ranges::set_symmetric_difference(local_, ranges, std::inserter(stale_, stale_.end()));
  local_ = std::move(ranges);
}

void RouteTable::set_gateways(std::map<Prefix, Id> gateways) {
  if (gateways == gateways_) return;
  for (const auto& [address, gateway] : gateways_) stale_.insert(address);
  gateways_ = std::move(gateways);
  for (const auto& [address, gateway] : gateways_) stale_.insert(address);
}

RouteTable::Changes RouteTable::commit(const std::function<bool(const Id&)>& is_online) {
  for (const Prefix& range : std::exchange(stale_, {})) {
    if (set_range(range, compute(range, is_online))) changes_.ranges.insert(range);
  }
  changes_.has_any |= !changes_.ranges.empty();
  return std::exchange(changes_, {});
}

bool RouteTable::is_routed(const Prefix& range) const {
  for (int length = range.length; length >= 0; --length) {
    const Prefix route = Prefix::make(range.address, static_cast<std::uint8_t>(length));
    if (candidates_.contains(route) && covers(route, range)) return true;
  }
  return false;
}

std::optional<Routers> RouteTable::compute(const Prefix& range,
                                           const std::function<bool(const Id&)>& is_online) const {
  if (const auto client = gateways_.find(range); client != gateways_.end())
    return Routers{{client->second}, client->second};
  if (local_.contains(range) && is_routed(range)) return Routers();
  const auto found = candidates_.find(range);
  if (found == candidates_.end()) return std::nullopt;

  const std::set<Id>& routers = found->second;
  // Switching breaks masqueraded connections, so the current router stays while it can.
  const auto before = ranges_.find(range);
  const bool can_stay = before != ranges_.end() && routers.contains(before->second.current);
  return Routers{
      {routers.begin(), routers.end()},
      can_stay ? before->second.current : *std::ranges::max_element(routers, {}, is_online)};
}

// Returns false if nothing changes.
bool RouteTable::set_range(const Prefix& range, std::optional<Routers> routers) {
  const auto before = ranges_.find(range);
  if (before == ranges_.end() ? !routers : routers == before->second) return false;
  if (before != ranges_.end()) {
    ranges_.erase(before);
    redundant_.erase(range);
    if (--lengths_.at(range.length) == 0) lengths_.erase(range.length);
  }
  if (routers) {
    if (routers->all.size() > 1) redundant_.insert(range);
    ranges_.emplace(range, *std::move(routers));
    ++lengths_[range.length];
  }
  return true;
}

// --- State

std::set<Prefix> RouteTable::pending_subnets() const {
  std::set<Prefix> out;
  for (const auto& [router, subnets] : pending_) out.insert(subnets.begin(), subnets.end());
  return out;
}

std::optional<Prefix> RouteTable::find_pending(const Address& address) const {
  const std::set<Prefix> all = pending_subnets();
  return longest_match({all.begin(), all.end()}, address);
}

const RouteTable::Route* RouteTable::find(const Address& address) const {
  const Route* route = find_range(address);
  return route && !route->second.all.empty() ? route : nullptr;
}

const RouteTable::Route* RouteTable::find_range(const Address& address) const {
  for (const auto& [length, count] : lengths_) {
    if (address.is_v4() && length < kAllIpv4.length) break;
    const auto found = ranges_.find(Prefix::make(address, length));
    if (found != ranges_.end()) return &*found;
  }
  return nullptr;
}

}  // namespace ginnel::node
