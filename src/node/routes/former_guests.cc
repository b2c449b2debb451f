#include "node/routes/former_guests.h"

namespace ginnel::node {

void FormerGuests::note(Instant now, const GuestList& before, const GuestList& after) {
  for (const auto& [name, guest] : before.all()) {
    const KnownGuest* present = after.find(name);
    if (!present || present->addresses != guest.addresses) gone_[guest.via].push_back({guest, now});
  }
  names_.clear();
  addresses_.clear();
  for (auto& [node, list] : gone_) {
    std::erase_if(list, [&](const Gone& gone) { return now - gone.at > kKeptFor; });
    while (list.size() > control::kGuestsMax) list.pop_front();
    for (const Gone& gone : list) reserve(gone.guest);
  }
  std::erase_if(gone_, [](const auto& entry) { return entry.second.empty(); });
  for (const auto& [name, guest] : after.all()) reserve(guest);
}

void FormerGuests::reserve(const KnownGuest& guest) {
  names_[guest.name] = guest.via;
  for (const Address& address : guest.addresses) addresses_[address] = guest.via;
}

bool FormerGuests::exclude(const KnownGuest& guest) const {
  const auto is_anothers = [&](const auto& holders, const auto& key) {
    const auto found = holders.find(key);
    return found != holders.end() && found->second != guest.via;
  };
  const auto is_reserved = [&](const Address& address) { return is_anothers(addresses_, address); };
  return !guest.via.is_hub() &&
         (is_anothers(names_, guest.name) || std::ranges::any_of(guest.addresses, is_reserved));
}

}  // namespace ginnel::node
