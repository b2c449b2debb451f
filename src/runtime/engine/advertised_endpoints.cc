#include "runtime/engine/advertised_endpoints.h"

#include <algorithm>

#include "config/values.h"

namespace ginnel::runtime {

AdvertisedEndpoints::AdvertisedEndpoints(const std::vector<config::HubAddress>& configured,
                                         const Endpoint& listen)
    : listen_(listen) {
  for (const config::HubAddress& address : configured) entries_.push_back({address, {}});
}

// Sorts the result, so that round-robin DNS does not look like a change.
void AdvertisedEndpoints::set_resolved(std::size_t index, std::vector<Endpoint> resolved) {
  std::ranges::sort(resolved, {},
                    [](const Endpoint& at) { return std::pair(!at.address.is_v4(), at); });
  if (!resolved.empty()) entries_.at(index).resolved = std::move(resolved);
}

void AdvertisedEndpoints::set_network(const HostNetwork& network,
                                      std::optional<io::InterfaceIndex> uplink) {
  host_addresses_ = reachable_addresses(network, uplink).addresses;
  const auto lan = std::ranges::find_if(network.addresses, [&](const io::InterfaceAddress& entry) {
    const bool is_served =
        listen_.address.is_unspecified() ? entry.index == uplink : entry.address == listen_.address;
    return is_served && entry.address.is_v4() && entry.address.is_private();
  });
  lan_address_ = lan == network.addresses.end() ? std::nullopt : std::optional(lan->address);
}

// /etc/hosts often maps the host's own name to 127.0.1.1. In that case use a public local address,
// if there is one.
std::vector<Endpoint> AdvertisedEndpoints::usable_endpoints(const Entry& entry) const {
  if (const auto literal = entry.configured.endpoint()) return {*literal};
  std::vector<Endpoint> out = entry.resolved;
  std::erase_if(out, [&](const Endpoint& at) {
    return at.address.is_loopback() != listen_.address.is_loopback();
  });
  if (!out.empty() || entry.resolved.empty()) return out;
  const auto own = std::ranges::find_if_not(host_addresses_, &Address::is_private);
  if (own != host_addresses_.end()) out.push_back({*own, entry.configured.port});
  return out;
}

// The hub is behind a NAT if it advertises IPv4 addresses and none of them is its own.
std::optional<Endpoint> AdvertisedEndpoints::lan_endpoint() const {
  std::optional<Endpoint> out;
  for (const Entry& entry : entries_) {
    for (const Endpoint& at : usable_endpoints(entry)) {
      if (!at.address.is_v4() || !lan_address_) continue;
      if (at.address.is_loopback() || std::ranges::count(host_addresses_, at.address) > 0)
        return std::nullopt;
      out = Endpoint{*lan_address_, listen_.port};
    }
  }
  return out;
}

std::vector<Endpoint> AdvertisedEndpoints::endpoints() const {
  std::vector<Endpoint> out;
  for (const Entry& entry : entries_)
    std::ranges::copy(usable_endpoints(entry), std::back_inserter(out));
  if (const auto lan = lan_endpoint()) out.push_back(*lan);
  return out;
}

std::vector<std::string> AdvertisedEndpoints::alternate_texts() const {
  std::vector<std::string> out;
  for (std::size_t i = 1; i < entries_.size(); ++i)
    out.push_back(config::format_hub_address(entries_[i].configured));
  if (const auto lan = lan_endpoint()) out.push_back(lan->text());
  return out;
}

}  // namespace ginnel::runtime
