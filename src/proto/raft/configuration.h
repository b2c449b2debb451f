// The Raft configuration: members in join order, and which of them vote. A witness is a peer that
// votes but never leads. Non-voters are standbys.
#pragma once
#include <ginnel/id.h>

#include <algorithm>
#include <optional>
#include <tuple>
#include <vector>

#include "crypto/keys.h"

namespace ginnel::raft {

inline constexpr std::size_t kMembersMax = 32;
inline constexpr std::size_t kVotersMax = 7;
// Allows one extra vote while a voter is being replaced.
inline constexpr std::size_t kVotesMax = kVotersMax + 1;

struct Member {
  Id id;
  crypto::IdentityPublic key;
  bool is_voter = false;
  // Set by `hub demote`. The hub is not made a voter until it is promoted again.
  bool is_demoted = false;
  std::uint8_t slot = 0;  // unique among the members; see Generation

  bool is_witness() const { return !id.is_hub(); }
  bool promotable() const { return is_voter && id.is_hub(); }
  static auto fields(auto& x) { return std::tie(x.id, x.key, x.is_voter, x.is_demoted, x.slot); }
  friend bool operator==(const Member&, const Member&) = default;
};
using Members = std::vector<Member>;

struct Configuration {
  std::uint64_t version = 0;  // incremented by each reconfiguration
  Members members;

  const Member* find(const Id& id) const;
  // Returns true if `holds` is true for the Ids of a majority of the voters.
  bool has_quorum(const auto& holds) const {
    const auto counts = [&](const Member& member) { return member.is_voter && holds(member.id); };
    return 2 * std::ranges::count_if(members, counts) >
           std::ranges::count_if(members, &Member::is_voter);
  }
  static auto fields(auto& x) { return std::tie(x.version, x.members); }
  friend bool operator==(const Configuration&, const Configuration&) = default;
};

// Appends a non-voter in a free slot, unless it is a member already or there are kMembersMax.
void add_member(Members& members, const Id& id, const crypto::IdentityPublic& key);
std::size_t count_voters(const Members& members);
constexpr std::size_t quorum_size(std::size_t voters) { return voters / 2 + 1; }

// Returns false if it has a duplicate member, or exceeds a limit.
bool is_well_formed(const Configuration& config);

}  // namespace ginnel::raft
