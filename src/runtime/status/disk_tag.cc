#include "runtime/status/disk_tag.h"

namespace ginnel {

void DiskFullTag::update(node::Node& node, bool is_full) {
  if (node.is_hub()) tag_.publish(node, is_full ? kFull : "");
}

std::vector<Error> DiskFullTag::problems(const node::Node& node) {
  std::vector<Error> out;
  for (const node::HubStatus& hub : node.status().hubs()) {
    const auto member = hub.id == node.self().id ? std::nullopt : node.cluster().member(hub.id);
    if (!member || member->state != MemberState::kAlive ||
        StatusTag::value_of(*member, kKey) != kFull)
      continue;
    out.push_back(
        {Errc::kFile,
         "hub " + member->name + " cannot write to its disk, so it cannot enroll nodes or vote",
         "free up space on that hub; run `ginnel doctor` there to see which disk is full"});
  }
  return out;
}

}  // namespace ginnel
