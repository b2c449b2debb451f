#include "runtime/status/disk_tag.h"

namespace ginnel {

void DiskFullTag::update(node::Node& node, bool is_full) {
  if (node.is_hub()) tag_.publish(node, is_full ? kFull : "");
}

std::vector<Error> DiskFullTag::problems(const node::Node& node) {
  std::vector<Error> out;
  std::set<Id> hubs;
  for (const node::HubStatus& hub : node.hub_client().statuses()) hubs.insert(hub.id);
  hubs.erase(node.self().id);
  for (const Id& hub : hubs) {
    const auto member = node.cluster().member(hub);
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
