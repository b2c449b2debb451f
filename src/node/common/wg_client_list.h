// All WireGuard clients in the network, indexed by their unique names and addresses.
#pragma once
#include <map>

#include "base/instant.h"
#include "proto/wire/route_advertisement.h"

namespace ginnel::node {

struct KnownWgClient : wire::WgClient {
  Id via;                    // its gateway node
  bool is_approved = false;  // by an admin, so that rules can select it by name
  Wall end{};                // when it, its creator or its gateway loses access
  friend bool operator==(const KnownWgClient&, const KnownWgClient&) = default;
};

class WgClientList {
 public:
  // Returns false if the name or an address is taken.
  bool add(const KnownWgClient& client) {
    const auto is_taken = [&](const Address& address) { return via_.contains(address); };
    if (find(client.name) || std::ranges::any_of(client.addresses, is_taken)) return false;
    for (const Address& address : client.addresses) via_[address] = client.via;
    return all_.emplace(client.name, client).second;
  }
  const KnownWgClient* find(std::string_view name) const {
    const auto found = all_.find(name);
    return found == all_.end() ? nullptr : &found->second;
  }
  std::optional<Id> via(const Address& address) const {
    const auto found = via_.find(address);
    return found == via_.end() ? std::nullopt : std::optional(found->second);
  }
  const std::map<std::string, KnownWgClient, std::less<>>& all() const { return all_; }
  std::vector<Prefix> append_addresses(std::vector<Prefix> prefixes) const {
    for (const auto& [address, node] : via_) prefixes.push_back(Prefix::host(address));
    return prefixes;
  }

 private:
  std::map<std::string, KnownWgClient, std::less<>> all_;
  std::map<Address, Id> via_;
};

}  // namespace ginnel::node
