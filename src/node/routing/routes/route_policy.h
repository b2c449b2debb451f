// Decides which advertised routes this node accepts.
#pragma once
#include <functional>

#include "base/route_rule.h"

namespace ginnel::node {

// A prefix that this host reaches without a subnet router.
struct LocalRange {
  Prefix range;
  std::string description;  // e.g. "on eth0"
  friend bool operator==(const LocalRange&, const LocalRange&) = default;
};

struct RoutePolicy {
  std::vector<Prefix> advertised{};
  std::vector<AcceptRule> accept{};
  std::vector<LocalRange> local{};
  // The ranges that the host's firewall may still accept, even if they are no longer advertised.
  // The access rules must not take a public subnet among them for a part of the internet.
  std::vector<Prefix> forwarded{};

  // Only the most specific matching rules apply, so a router trusted with 10.0.0.0/8 cannot take
  // over a subnet assigned to another router.
  bool accepts(const Prefix& route,
               const std::function<bool(const AcceptRule&)>& selects_router) const;
  // Returns the local range that covers `route`, or null. A narrower local range is no conflict; it
  // stays local.
  const LocalRange* find_conflict(const Prefix& route) const;
  friend bool operator==(const RoutePolicy&, const RoutePolicy&) = default;
};

}  // namespace ginnel::node
