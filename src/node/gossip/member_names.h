// Maps member names to nodes. A pin decides if there is one. Otherwise the directory does, so that
// a member can be listed before its certificate has been verified.
#pragma once
#include "node/core/directory.h"
#include "node/identity/pins.h"

namespace ginnel::node {

class MemberNames {
 public:
  MemberNames(const Directory& directory, const Pins& pins) : directory_(directory), pins_(pins) {}

  std::optional<Id> holder_of_name(std::string_view name) const {
    if (const auto pinned = pins_.holder_of_name(name)) return pinned;
    const Peer* peer = directory_.find_name(name);
    return peer && peer->record.name == name ? if_unverified(peer) : std::nullopt;
  }
  std::optional<Id> holder_of(const Address& address) const {
    if (const auto pinned = pins_.holder_of(address)) return pinned;
    return if_unverified(directory_.find_address(address));
  }
  bool is_verified(const Id& id) const { return pins_.contains(id) && pins_.find(id)->is_verified; }

 private:
  std::optional<Id> if_unverified(const Peer* peer) const {
    return peer && !is_verified(peer->record.id) ? std::optional(peer->record.id) : std::nullopt;
  }

  const Directory& directory_;
  const Pins& pins_;
};

}  // namespace ginnel::node
