#include "proto/raft/configuration.h"

#include <algorithm>

#include "proto/wire/fields.h"

namespace ginnel::raft {
namespace {

constexpr std::uint8_t kVoterFlag = 1;
constexpr std::uint8_t kDemotedFlag = 2;
constexpr int kSlotShift = 2;

}  // namespace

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

Configuration read_configuration(Reader& r) {
  Configuration out{r.u64le(), {}};
  for (std::size_t count = r.u8(); count > 0 && r.ok(); --count) {
    const std::uint8_t flags = r.u8();
    const auto slot = static_cast<std::uint8_t>(flags >> kSlotShift);
    const Id id = wire::read_id(r).value_or(Id());
    if (id.is_nil() || out.find(id) || slot >= kMembersMax) r.fail();
    out.members.push_back({id, wire::read_key<crypto::IdentityPublic>(r), (flags & kVoterFlag) != 0,
                           (flags & kDemotedFlag) != 0, slot});
  }
  if (out.members.size() > kMembersMax || count_voters(out.members) > kVotesMax) r.fail();
  return out;
}

void encode(const Configuration& config, Writer& w) {
  w.u64le(config.version).u8(static_cast<std::uint8_t>(config.members.size()));
  for (const Member& member : config.members) {
    w.u8(static_cast<std::uint8_t>((member.is_voter ? kVoterFlag : 0) |
                                   (member.is_demoted ? kDemotedFlag : 0) |
                                   member.slot << kSlotShift));
    wire::write_id(w, member.id);
    w.put(member.key.bytes());
  }
}

}  // namespace ginnel::raft
