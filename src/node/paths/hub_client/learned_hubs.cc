#include "node/paths/hub_client/learned_hubs.h"

#include "base/timers.h"

namespace ginnel::node {

std::vector<Endpoint> LearnedHubs::endpoints_of(const crypto::SessionPublic& key) const {
  std::vector<Endpoint> out;
  const auto is_new = [&](const Endpoint& at) { return std::ranges::count(out, at) == 0; };
  for (const auto& [id, hub] : hubs_) {
    if (hub.info.session != key) continue;
    std::ranges::copy_if(hub.info.endpoints, std::back_inserter(out), is_new);
    std::ranges::copy_if(hub.resolved, std::back_inserter(out), is_new);
  }
  return out;
}

std::string LearnedHubs::name_of(const crypto::SessionPublic& key) const {
  for (const auto& [id, hub] : hubs_) {
    if (hub.info.session == key) return hub.name;
  }
  return {};
}

bool LearnedHubs::is_validated(const Endpoint& endpoint) const {
  return std::ranges::any_of(hubs_,
                             [&](const auto& hub) { return hub.second.validated == endpoint; });
}

void LearnedHubs::mark_validated(const Id& id, const Endpoint& from) {
  if (const auto hub = hubs_.find(id); hub != hubs_.end()) hub->second.validated = from;
}

std::vector<crypto::SessionPublic> LearnedHubs::take_dormant(
    Instant now, const std::function<bool(const crypto::SessionPublic&)>& is_missing) {
  std::vector<crypto::SessionPublic> out;
  for (auto& [id, hub] : hubs_) {
    if (hub.is_dormant || !is_missing(hub.info.session)) {
      hub.missing_since.reset();
    } else if (!hub.missing_since) {
      hub.missing_since = now;
    } else if (now - *hub.missing_since >= kSilenceMax) {
      hub.missing_since.reset();
      hub.is_dormant = true;
      out.push_back(hub.info.session);
    }
  }
  return out;
}

std::optional<Instant> LearnedHubs::next_expiry() const {
  std::optional<Instant> out;
  for (const auto& [id, hub] : hubs_) {
    if (hub.missing_since) out = earlier(out, *hub.missing_since + kSilenceMax);
  }
  return out;
}

}  // namespace ginnel::node
