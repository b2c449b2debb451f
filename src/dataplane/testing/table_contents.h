// Describes a forwarding table as plain lists.
#pragma once
#include "dataplane/table.h"

namespace ginnel::dataplane {

struct ForwardingRoute {
  Prefix prefix;
  std::size_t destination = 0;  // index into destinations
};

struct TableContents {
  ForwardingTable build() const {
    std::vector<Prefix> prefixes;
    for (const ForwardingRoute& route : routes) prefixes.push_back(route.prefix);
    ForwardingTable out(prefixes, relay_registrations);
    for (const auto& [prefix, index] : routes) out.set_route(prefix, destinations.at(index));
    for (const Address& own : own_addresses) out.set_route(Prefix::host(own), std::nullopt);
    for (const Origin& origin : origins) out.set_origin(origin);
    out.set_gate(gate);
    return out;
  }

  std::vector<Destination> destinations{};
  std::vector<ForwardingRoute> routes{};  // for equal prefixes, the last wins
  std::vector<Origin> origins{};
  std::vector<Address> own_addresses{};
  std::vector<RelayRegistration> relay_registrations{};
  std::shared_ptr<const AclGate> gate{};
};

}  // namespace ginnel::dataplane
