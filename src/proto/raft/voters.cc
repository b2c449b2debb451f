#include "proto/raft/voters.h"

#include <algorithm>
#include <set>

namespace ginnel::raft {
namespace {

std::set<Id> voters_of(const Members& members) {
  std::set<Id> out;
  for (const Member& member : members) {
    if (member.is_voter) out.insert(member.id);
  }
  return out;
}

std::set<Id> target_voters(const Members& members) {
  std::vector<Id> in_order;
  for (const Member& member : members) {
    if (!member.is_witness() && !member.is_demoted) in_order.push_back(member.id);
  }
  const auto witness = std::ranges::find_if(members, &Member::is_witness);
  if (in_order.size() % 2 == 0 && !in_order.empty() && witness != members.end()) {
    in_order.push_back(witness->id);
  }
  const std::size_t odd = in_order.size() - (in_order.size() % 2 == 0 ? 1 : 0);
  const std::size_t count = in_order.empty() ? 0 : std::min(odd, kVotersMax);
  // The witness is last, and only included to make the count odd.
  return {in_order.begin(), in_order.begin() + static_cast<std::ptrdiff_t>(count)};
}

Members with_vote(Members members, const Id& id, bool votes) {
  std::ranges::find(members, id, &Member::id)->is_voter = votes;
  return members;
}

}  // namespace

bool is_safe_conf_change(const Members& from, const Members& to) {
  const std::set<Id> before = voters_of(from);
  const std::set<Id> after = voters_of(to);
  if (before.empty() || std::ranges::none_of(to, &Member::promotable)) return false;
  std::set<Id> all = before;
  all.insert(after.begin(), after.end());
  return quorum_size(before.size()) + quorum_size(after.size()) > all.size();
}

std::optional<Members> next_conf_change(const Members& members,
                                        const std::function<bool(const Id&)>& is_online) {
  const std::set<Id> target = target_voters(members);
  const std::set<Id> current = voters_of(members);
  std::vector<Id> missing;
  std::ranges::set_difference(target, current, std::back_inserter(missing));
  if (!missing.empty()) {
    // Wait until all new voters are online, because stopping at an even number of voters would
    // reduce fault tolerance.
    if (!std::ranges::all_of(missing, is_online)) return std::nullopt;
    return with_vote(members, missing.front(), true);
  }
  // Remove offline voters first, since each step needs a quorum of the remainder.
  const auto is_surplus = [&](const Id& id) { return !target.contains(id); };
  const auto offline =
      std::ranges::find_if(current, [&](const Id& id) { return is_surplus(id) && !is_online(id); });
  const auto any = offline != current.end() ? offline : std::ranges::find_if(current, is_surplus);
  if (any == current.end()) return std::nullopt;
  return with_vote(members, *any, false);
}

std::optional<Id> provisional_leader(const Members& members) {
  std::vector<Member> hubs;
  for (const Member& member : members) {
    if (member.is_witness()) return std::nullopt;
    if (!member.is_demoted) hubs.push_back(member);
  }
  if (hubs.size() != 2 || hubs[0].is_voter == hubs[1].is_voter) return std::nullopt;
  return hubs[hubs[0].is_voter ? 1 : 0].id;
}

}  // namespace ginnel::raft
