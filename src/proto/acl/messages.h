// ACL distribution and denial notices.
//
//   rule set  count u16le; per rule: from, to and what, each a count u16le and text8 selectors
//   DENIED    rule source u8, service text8
#pragma once
#include "crypto/keys.h"
#include "proto/acl/policy.h"
#include "proto/wire/control_message.h"

namespace ginnel::acl {

// Maximum encoded size of a rule set.
inline constexpr std::size_t kRulesBytesMax = std::size_t{32} << 10;
inline constexpr std::uint32_t kRollbackSecondsMax = 3600;

// Checks kRulesMax and kRulesBytesMax.
bool within_size_limits(const Rules& rules);

struct NetworkPolicy {
  static constexpr std::size_t kBytesMax = kRulesBytesMax;
  Rules rules{};
  friend bool operator==(const NetworkPolicy&, const NetworkPolicy&) = default;
};
// Errors: kBadField (invalid selector or set size).
Result<NetworkPolicy, wire::Drop> parse_network_policy(ConstBytes body);
void encode(const NetworkPolicy& message, Writer& w);

// Notifies a peer that the sender's ACL denied its traffic.
struct Denied {
  static constexpr auto kControlType = wire::ControlType::kDenied;
  static constexpr std::size_t kBytesMax = 2 + kSelectorBytesMax;

  RuleSource set = RuleSource::kNetwork;
  Service service;
  friend bool operator==(const Denied&, const Denied&) = default;
};
Result<Denied, wire::Drop> parse_denied(ConstBytes body);
void encode(const Denied& message, Writer& w);

}  // namespace ginnel::acl
