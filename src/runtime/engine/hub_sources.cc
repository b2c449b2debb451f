#include "runtime/engine/hub_sources.h"

#include <algorithm>

#include "base/host_port.h"
#include "config/values.h"

namespace ginnel::runtime {
namespace {

std::string host_port(const config::HubAddress& hub) {
  return config::format_hub_address({.host = hub.host, .port = hub.port});
}

std::string name_by_key(const std::vector<wire::HubEntry>& hubs,
                        const std::optional<crypto::SessionPublic>& key) {
  const auto found =
      std::ranges::find_if(hubs, [&](const wire::HubEntry& hub) { return key == hub.session; });
  return found == hubs.end() ? "" : found->name;
}

}  // namespace

std::vector<HubSource> hub_sources(const config::Config& config,
                                   const store::Enrollment& enrollment) {
  std::vector<HubSource> out;
  for (const config::HubAddress& hub : config.network.hubs) {
    out.push_back({hub.key, name_by_key(enrollment.hubs, hub.key), {host_port(hub)}});
  }
  if (!out.empty()) return out;
  for (const wire::HubEntry& hub : enrollment.hubs) {
    out.push_back({hub.session, hub.name, hub.endpoints});
  }
  return out;
}

std::vector<HubSource> standing_addresses(std::vector<HubSource> hubs,
                                          const records::Authority& authority) {
  const auto host_of = [](const std::string& address) {
    const auto parsed = HostPort::parse(address);
    return parsed ? parsed->host : address;
  };
  std::set<std::string> advertised;
  for (const records::RecordPtr& record : authority.all<records::HubInfo>()) {
    for (const std::string& address : record->as<records::HubInfo>().hosts)
      advertised.insert(host_of(address));
  }
  for (HubSource& hub : hubs) {
    if (!hub.key) continue;
    std::erase_if(hub.addresses, [&](const std::string& address) {
      return !advertised.contains(host_of(address));
    });
  }
  return hubs;
}

std::optional<std::vector<std::string>> hubs_after_join(
    const std::vector<config::HubAddress>& configured, const std::vector<wire::HubEntry>& joined) {
  const auto is_configured = [&](const std::string& endpoint) {
    return std::ranges::any_of(configured,
                               [&](const auto& hub) { return host_port(hub) == endpoint; });
  };
  const auto is_name = [](const config::HubAddress& hub) {
    return !Endpoint::parse(host_port(hub));
  };
  std::vector<std::string> out;
  bool has_new_address = false;
  for (const wire::HubEntry& hub : joined) {
    for (const std::string& endpoint : hub.endpoints) {
      out.push_back(hub.session.base64() + "@" + endpoint);
      has_new_address = has_new_address || !is_configured(endpoint);
    }
  }
  if (!has_new_address || std::ranges::any_of(configured, is_name)) return std::nullopt;
  for (const config::HubAddress& hub : configured) {
    const bool has_moved = std::ranges::any_of(
        joined, [&](const wire::HubEntry& entry) { return hub.key == entry.session; });
    if (!has_moved) out.push_back(config::format_hub_address(hub));
  }
  return out;
}

}  // namespace ginnel::runtime
