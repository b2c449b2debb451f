#include "proto/raft/configuration.h"

#include <algorithm>

namespace ginnel::raft {

const Member* Configuration::find(const Id& id) const {
  const auto found = std::ranges::find(members, id, &Member::id);
  return found == members.end() ? nullptr : &*found;
}

std::size_t count_voters(const Members& members) {
  return static_cast<std::size_t>(std::ranges::count_if(members, &Member::is_voter));
}

// The preferred slot depends only on the key, so a hub that is added again usually keeps its slot.
void add_member(Members& members, const Id& id, const crypto::IdentityPublic& key) {
  if (members.size() >= kMembersMax || std::ranges::count(members, id, &Member::id) > 0) return;
  auto slot = std::to_integer<std::size_t>(key.bytes()[0]);
  while (std::ranges::count(members, slot % kMembersMax, &Member::slot) > 0) ++slot;
  members.push_back({.id = id, .key = key, .slot = static_cast<std::uint8_t>(slot % kMembersMax)});
}

bool is_well_formed(const Configuration& config) {
  if (config.members.size() > kMembersMax || count_voters(config.members) > kVotesMax) return false;
  return std::ranges::all_of(config.members, [&](const Member& member) {
    return !member.id.is_nil() && config.find(member.id) == &member && member.slot < kMembersMax;
  });
}

}  // namespace ginnel::raft
