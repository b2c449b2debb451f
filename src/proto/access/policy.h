// The two sets of rules that a node obeys. Traffic passes if both allow it.
//
//   if (const auto set = policy.refuser(alice, db, use)) print(policy.explain(*set, alice, db,
//   use));
#pragma once
#include "proto/access/rule.h"

namespace ginnel::access {

enum class Set : std::uint8_t { kNetwork = 1, kOwn = 2 };

// The number of the first rule that allows the use, counted from 1.
std::optional<std::size_t> allowing_rule(const Rules& rules, const Party& from, const Party& to,
                                         const What& use);

struct Policy {
  Rules network;  // signed by the network key
  Rules own;      // from ginnel.toml

  bool is_open() const { return network.empty() && own.empty(); }
  const Rules& rules(Set set) const { return set == Set::kNetwork ? network : own; }
  // nullopt: the use is allowed.
  std::optional<Set> refuser(const Party& from, const Party& to, const What& use) const;
  // A sentence for people. Rules only allow, so it names the set and the rule that comes closest.
  std::string explain(Set set, const Party& from, const Party& to, const What& use) const;
  friend bool operator==(const Policy&, const Policy&) = default;
};

}  // namespace ginnel::access
