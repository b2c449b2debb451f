#include "io/egress.h"

namespace ginnel::io {

void EgressPolicy::set(EgressRules rules) {
  const std::lock_guard lock(mutex_);
  rules_ = std::move(rules);
  has_rules_ = !rules_.by_source.empty();
}

std::optional<Egress> EgressPolicy::resolve(const Address& to, const Address& source) const {
  if (!has_rules_) return Egress{source};
  const std::lock_guard lock(mutex_);
  const Address any = to.is_v4() ? Address::v4(0) : Address{};
  const auto rule = rules_.by_source.find(source.is_unspecified() ? any : source);
  if (rule == rules_.by_source.end() || rules_.exempt.contains(to)) return Egress{source};
  return rule->second;
}

}  // namespace ginnel::io
