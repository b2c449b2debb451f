#include "proto/access/policy.h"

#include <functional>

#include "base/printable.h"

namespace ginnel::access {
namespace {

// Further words of a list are left out of an explanation.
constexpr std::size_t kWordsShown = 8;

template <class Word>
std::string list_text(const std::vector<Word>& words) {
  std::string out;
  for (std::size_t i = 0; i < words.size(); ++i) {
    if (i == kWordsShown) return out + ", …";
    if (i > 0) out += ", ";
    out += std::invoke(&Word::text, words[i]);
  }
  return out;
}

// Describes a rule in which two of the three lists fit. Empty: there is none.
std::string closest_rule(const Rules& rules, const Party& from, const Party& to, const What& use) {
  const auto rule = [](std::size_t i) { return ": rule " + std::to_string(i + 1) + " allows "; };
  for (std::size_t i = 0; i < rules.size(); ++i) {
    if (!rules[i].covers(use) || !any_matches(rules[i].to, to)) continue;
    return rule(i) + "it only from " + list_text(rules[i].from);
  }
  for (std::size_t i = 0; i < rules.size(); ++i) {
    if (rules[i].connects(from, to)) return rule(i) + "only " + list_text(rules[i].what);
  }
  for (std::size_t i = 0; i < rules.size(); ++i) {
    if (!rules[i].covers(use) || !any_matches(rules[i].from, from)) continue;
    return rule(i) + "it only to " + list_text(rules[i].to);
  }
  return "";
}

}  // namespace

std::optional<std::size_t> allowing_rule(const Rules& rules, const Party& from, const Party& to,
                                         const What& use) {
  for (std::size_t i = 0; i < rules.size(); ++i) {
    if (rules[i].allows(from, to, use)) return i + 1;
  }
  return std::nullopt;
}

std::optional<Set> Policy::refuser(const Party& from, const Party& to, const What& use) const {
  for (const Set set : {Set::kNetwork, Set::kOwn}) {
    if (!rules(set).empty() && !allowing_rule(rules(set), from, to, use)) return set;
  }
  return std::nullopt;
}

std::string Policy::explain(Set set, const Party& from, const Party& to, const What& use) const {
  const std::string where = set == Set::kNetwork ? "of the network" : "in this node's ginnel.toml";
  // A peer chooses the name of a channel.
  return printable("no rule " + where + " allows " + use.text() + " from " + from.text() + " to " +
                   to.text() + closest_rule(rules(set), from, to, use));
}

}  // namespace ginnel::access
