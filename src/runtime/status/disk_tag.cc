#include "runtime/status/disk_tag.h"

namespace ginnel {

void DiskFullTag::update(node::Node& node, bool is_full) {
  if (node.is_hub()) tag_.publish(node, is_full ? kFull : "");
}

std::vector<Error> DiskFullTag::problems(const node::Node& node) {
  std::vector<Error> out;
  for (const MemberInfo& member : node.cluster().members()) {
    const bool is_other_hub = member.id.is_hub() && member.id != node.self().id;
    if (!is_other_hub || member.state != MemberState::kAlive ||
        StatusTag::value_of(member, kKey) != kFull)
      continue;
    out.push_back(
        {Errc::kFile,
         "hub " + member.name + " cannot write to its disk, so it cannot enroll nodes or vote",
         "free up space on that hub; run `ginnel doctor` there to see which disk is full"});
  }
  return out;
}

}  // namespace ginnel
