// At a hub: keeps the name and the addresses of a guest for its node after the guest has gone.
// Otherwise a member could wait for a phone to be revoked, and get the packets that still go to it.
#pragma once
#include <deque>

#include "base/instant.h"
#include "node/routes/guest_list.h"

namespace ginnel::node {

class FormerGuests {
 public:
  static constexpr Nanoseconds kKeptFor = std::chrono::days(7);

  // Call it with each new list.
  void note(Instant now, const GuestList& before, const GuestList& after);
  // True: a guest of another node has or had its name or an address. A hub may give them anew.
  bool exclude(const KnownGuest& guest) const;

 private:
  struct Gone {
    KnownGuest guest;
    Instant at;
  };
  void reserve(const KnownGuest& guest);

  std::map<Id, std::deque<Gone>> gone_;  // the last kGuestsMax of each node
  std::map<std::string, Id> names_;
  std::map<Address, Id> addresses_;
};

}  // namespace ginnel::node
