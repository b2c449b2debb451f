#include "runtime/hub_sources.h"

#include <algorithm>

#include "runtime/config/values.h"

namespace ginnel::runtime {
namespace {

std::string host_port(const config::HubName& hub) {
  const bool v6 = hub.host.find(':') != std::string::npos;
  return (v6 ? "[" + hub.host + "]" : hub.host) + ":" + std::to_string(hub.port);
}

std::string name_by_key(const std::vector<control::HubEntry>& hubs,
                        const std::optional<crypto::SessionPublic>& key) {
  const auto found =
      std::ranges::find_if(hubs, [&](const control::HubEntry& hub) { return key == hub.session; });
  return found == hubs.end() ? "" : found->name;
}

}  // namespace

std::vector<HubSource> hub_sources(const config::Config& config,
                                   const identity::Enrolment& enrolment) {
  std::vector<HubSource> out;
  for (const config::HubName& hub : config.network.hubs) {
    out.push_back({hub.key, name_by_key(enrolment.hubs, hub.key), {host_port(hub)}});
  }
  if (!out.empty()) return out;
  for (const control::HubEntry& hub : enrolment.hubs) {
    out.push_back({hub.session, hub.name, hub.endpoints});
  }
  return out;
}

std::optional<std::vector<std::string>> hubs_after_join(
    const std::vector<config::HubName>& configured, const std::vector<control::HubEntry>& joined) {
  const auto is_there = [&](const std::string& endpoint) {
    return std::ranges::any_of(configured,
                               [&](const auto& hub) { return host_port(hub) == endpoint; });
  };
  const auto is_name = [](const config::HubName& hub) { return !Endpoint::parse(host_port(hub)); };
  std::vector<std::string> out;
  bool is_news = false;
  for (const control::HubEntry& hub : joined) {
    for (const std::string& endpoint : hub.endpoints) {
      out.push_back(hub.session.base64() + "@" + endpoint);
      is_news = is_news || !is_there(endpoint);
    }
  }
  if (!is_news || std::ranges::any_of(configured, is_name)) return std::nullopt;
  for (const config::HubName& hub : configured) {
    const bool has_moved = std::ranges::any_of(
        joined, [&](const control::HubEntry& entry) { return hub.key == entry.session; });
    if (!has_moved) out.push_back(config::hub_name_text(hub));
  }
  return out;
}

}  // namespace ginnel::runtime
