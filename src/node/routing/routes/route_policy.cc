#include "node/routing/routes/route_policy.h"

namespace ginnel::node {

bool RoutePolicy::accepts(const Prefix& route,
                          const std::function<bool(const AcceptRule&)>& selects_router) const {
  std::pair<int, bool> best{0, false};  // prefix length, router matches
  for (const AcceptRule& rule : accept) {
    if (!rule.applies_to(route)) continue;
    const int length = rule.range && !rule.is_for_exit() ? rule.range->length : 0;
    best = std::max(best, std::pair(length, selects_router(rule)));
  }
  return best.second;
}

const LocalRange* RoutePolicy::find_conflict(const Prefix& route) const {
  const auto found = std::ranges::find_if(local, [&](const LocalRange& candidate) {
    return is_exit(candidate.range) == is_exit(route) && covers(candidate.range, route);
  });
  return found == local.end() ? nullptr : &*found;
}

}  // namespace ginnel::node
