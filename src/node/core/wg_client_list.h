// The WireGuard clients that hold names and addresses in the network.
#pragma once
#include <map>

#include "proto/records/wg_client.h"

namespace ginnel::node {

// Per gateway. An admin cannot add more.
inline constexpr std::size_t kWgClientsMax = 1000;

class WgClientList {
 public:
  using Client = records::WgClientState;

  // The first client with a name keeps it, and later ones are ignored. The first with an address
  // keeps that, and later ones have only their other address.
  void add(Client client, bool is_suspended) {
    if (!names_.emplace(client.name, client.id).second) return;
    std::erase_if(client.addresses, [&](const Address& address) {
      return !addresses_.emplace(address, client.id).second;
    });
    if (!is_suspended) all_.emplace(client.name, client);
  }

  // The clients that have access.
  const std::map<std::string, Client, std::less<>>& all() const { return all_; }
  const Client* find(std::string_view name) const {
    const auto found = all_.find(name);
    return found == all_.end() ? nullptr : &found->second;
  }
  // These include clients that have ended or lost their gateway, because an admin can restore them.
  std::optional<Id> holder_of_name(std::string_view name) const {
    const auto found = names_.find(name);
    return found == names_.end() ? std::nullopt : std::optional(found->second);
  }
  bool holds(const Address& address) const { return addresses_.contains(address); }

  friend bool operator==(const WgClientList&, const WgClientList&) = default;

 private:
  std::map<std::string, Client, std::less<>> all_;
  std::map<std::string, Id, std::less<>> names_;
  std::map<Address, Id> addresses_;
};

}  // namespace ginnel::node
