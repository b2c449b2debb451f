#include "proto/swim/member_table.h"

#include "base/assert.h"

namespace ginnel::swim {

MemberInfo Member::info() const {
  MemberInfo out = *this;
  if (suspicion) out.suspected_by = suspicion->accusers();
  return out;
}

Member* MemberTable::find(std::string_view name) const {
  const auto it = by_hash_.find(name);
  return it == by_hash_.end() ? nullptr : it->second;
}

Member& MemberTable::insert(std::string_view name) {
  auto member = std::make_unique<Member>();
  member->name = name;
  member->state = State::kDead;
  Member& out = *member;
  const bool inserted = by_name_.emplace(out.name, std::move(member)).second;
  GINNEL_ASSERT(inserted);
  by_hash_.emplace(out.name, &out);
  insert_in_order(out);
  return out;
}

// As in memberlist, a random position keeps a new member from being probed last by everyone.
void MemberTable::insert_in_order(Member& member) {
  probe_order_.push_back(&member);
  std::swap(probe_order_.back(), probe_order_[rng_.index(probe_order_.size())]);
}

void MemberTable::retire(Member& member) {
  if (member.retired) return;
  member.retired = true;
  std::erase(probe_order_, &member);
}

void MemberTable::revive(Member& member) {
  if (!member.retired) return;
  member.retired = false;
  insert_in_order(member);
}

void MemberTable::erase(Member& member) {
  if (!member.retired) std::erase(probe_order_, &member);
  by_hash_.erase(member.name);
  by_name_.erase(by_name_.find(member.name));
}

void MemberTable::shuffle() {
  for (std::size_t i = probe_order_.size(); i > 1; --i)
    std::swap(probe_order_[i - 1], probe_order_[rng_.index(i)]);
}

}  // namespace ginnel::swim
