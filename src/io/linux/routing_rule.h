// A policy routing rule; see ip-rule(8).
#pragma once
#include "io/network_state.h"

namespace ginnel::io {

class NetlinkRequest;

struct RoutingRule {
  enum class Mark : std::uint8_t { kAny, kUnderlay, kNotUnderlay };

  std::uint32_t priority = 0;  // lowest value first
  bool is_v4 = true;
  std::uint32_t table = kMainTable;
  Mark mark = Mark::kAny;
  std::optional<Address> from{};  // incompatible with kNotUnderlay
  // The first routing table of the node that created the rule, or 0 for another program's rule.
  std::uint32_t owner = 0;
  friend auto operator<=>(const RoutingRule&, const RoutingRule&) = default;
};

NetlinkRequest rule_request(std::uint16_t type, std::uint16_t flags, const RoutingRule& rule);
// For another program's rule, only the priority, family and table are meaningful.
std::optional<RoutingRule> parse_rule(ConstBytes payload);

}  // namespace ginnel::io
