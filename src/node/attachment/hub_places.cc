#include "node/attachment/hub_places.h"

#include <algorithm>

namespace ginnel::node {

HubPlaces HubPlaces::parse(ConstBytes stored) {
  HubPlaces out;
  std::string_view rest = text_of(stored);
  while (!rest.empty()) {
    const std::string_view line = rest.substr(0, rest.find('\n'));
    rest.remove_prefix(std::min(line.size() + 1, rest.size()));
    const std::size_t space = line.find(' ');
    if (space == std::string_view::npos) continue;
    const auto at = Endpoint::parse(line.substr(space + 1));
    if (at) out.note(std::string(line.substr(0, space)), at);
  }
  return out;
}

std::string HubPlaces::write() const {
  std::string out;
  for (const auto& [configured, at] : places_) out += configured + " " + at.text() + "\n";
  return out;
}

std::optional<Endpoint> HubPlaces::find(const std::string& configured) const {
  const auto found = places_.find(configured);
  return found == places_.end() ? std::nullopt : std::optional(found->second);
}

bool HubPlaces::note(const std::string& configured, const std::optional<Endpoint>& at) {
  if (!at) return places_.erase(configured) > 0;
  const bool is_one_word = configured.find_first_of(" \n") == std::string::npos;
  if (!is_one_word || find(configured) == at) return false;
  if (!places_.contains(configured) && places_.size() >= kHubsMax) return false;
  places_[configured] = *at;
  return true;
}

}  // namespace ginnel::node
