// A node's network and local rule sets. Traffic must be allowed by both.
#pragma once
#include "proto/acl/rule.h"

namespace ginnel::acl {

enum class RuleSource : std::uint8_t {
  kNetwork = 1,
  kLocal = 2,
};

// Returns the 1-based index of the first matching rule.
std::optional<std::size_t> find_allowing_rule(const Rules& rules, const Principal& from,
                                              const Principal& to, const Service& service);

// Explains why the policy's name does not select `node`, and how to change that.
std::string unapproved_name_text(const Principal& node);

struct Policy {
  Rules network;  // signed by an admin key
  Rules local;    // from ginnel.toml

  const Rules& rules(RuleSource set) const { return set == RuleSource::kNetwork ? network : local; }
  // Returns the rule set that denies the access, or nullopt if it is allowed.
  std::optional<RuleSource> denied_by(const Principal& from, const Principal& to,
                                      const Service& service) const;
  // Describes a denial. There are no deny rules, so it cites the closest allow rule.
  std::string explain(RuleSource set, const Principal& from, const Principal& to,
                      const Service& service) const;
  friend bool operator==(const Policy&, const Policy&) = default;
};

}  // namespace ginnel::acl
