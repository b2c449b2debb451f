#include "node/routes/route_policy.h"

namespace ginnel::node {

bool RoutePolicy::accepts(const Prefix& offered, std::string_view router,
                          const NodeTags& tags) const {
  std::pair<int, bool> best{0, false};  // the length of a rule's range, and if it names the router
  for (const AcceptRule& rule : accept) {
    if (!rule.applies_to(offered)) continue;
    const int length = rule.range && !rule.is_for_exit() ? rule.range->length : 0;
    best = std::max(best, std::pair(length, selects(rule.via, router, tags)));
  }
  return best.second;
}

const LocalRange* RoutePolicy::clash_of(const Prefix& offered) const {
  const auto found = std::ranges::find_if(local, [&](const LocalRange& ours) {
    return is_exit(ours.range) == is_exit(offered) && covers(ours.range, offered);
  });
  return found == local.end() ? nullptr : &*found;
}

}  // namespace ginnel::node
