// The hubs to connect to: network.hubs if set, otherwise those from enrollment.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "config/config.h"
#include "proto/records/authority.h"
#include "store/enrollment.h"

namespace ginnel::runtime {

struct HubSource {
  std::optional<crypto::SessionPublic> key;
  std::string name;                    // empty if the key is unknown
  std::vector<std::string> addresses;  // "HOST:PORT"
};

std::vector<HubSource> hub_sources(const config::Config& config,
                                   const store::Enrollment& enrollment);

// Joining copies each hub's addresses from its own record, together with a key. This keeps those
// that a hub in good standing still advertises, and the operator's entries without a key.
std::vector<HubSource> standing_addresses(std::vector<HubSource> hubs,
                                          const records::Authority& authority);

// Returns the new value of network.hubs after a join: the addresses in `joined`, then the entries
// for other hubs. Returns nullopt if it already has those addresses or uses DNS names.
std::optional<std::vector<std::string>> hubs_after_join(
    const std::vector<config::HubAddress>& configured, const std::vector<wire::HubEntry>& joined);

}  // namespace ginnel::runtime
