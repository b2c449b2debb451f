// The guests of the whole network, by name and by address. No two have the same of either.
#pragma once
#include <map>

#include "proto/control/offer.h"

namespace ginnel::node {

// Requests on this channel let a guest in at another node, or revoke it.
inline constexpr std::string_view kGuestChannel = "ginnel.wg";

struct KnownGuest : control::Guest {
  Id via;  // the node that lets it in
  friend bool operator==(const KnownGuest&, const KnownGuest&) = default;
};

class GuestList {
 public:
  // False: another guest has its name or one of its addresses; nothing changed.
  bool add(const KnownGuest& guest) {
    const auto is_taken = [&](const Address& address) { return via_.contains(address); };
    if (find(guest.name) || std::ranges::any_of(guest.addresses, is_taken)) return false;
    for (const Address& address : guest.addresses) via_[address] = guest.via;
    return all_.emplace(guest.name, guest).second;
  }
  const KnownGuest* find(std::string_view name) const {
    const auto found = all_.find(name);
    return found == all_.end() ? nullptr : &found->second;
  }
  std::optional<Id> via(const Address& address) const {
    const auto found = via_.find(address);
    return found == via_.end() ? std::nullopt : std::optional(found->second);
  }
  const std::map<std::string, KnownGuest, std::less<>>& all() const { return all_; }
  // `others`, and the addresses of all guests.
  std::vector<Prefix> addresses_and(std::vector<Prefix> others) const {
    for (const auto& [address, node] : via_) others.push_back(Prefix::host(address));
    return others;
  }

 private:
  std::map<std::string, KnownGuest, std::less<>> all_;
  std::map<Address, Id> via_;
};

}  // namespace ginnel::node
