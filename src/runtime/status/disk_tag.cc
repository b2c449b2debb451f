#include "runtime/status/disk_tag.h"

#include <algorithm>

#include "io/clock.h"

namespace ginnel {
namespace {

constexpr const char* kKey = "disk";
constexpr const char* kFull = "full";

bool has_tag(const MemberInfo& member) {
  const auto tag = member.tags.find(kKey);
  return tag != member.tags.end() && tag->second == kFull;
}

}  // namespace

// Compares against the node's actual tags, because the tag may be left over from before a restart.
void DiskFullTag::update(node::Node& node, bool is_full) {
  if (!node.is_hub() || published_ == is_full) return;
  const std::vector<MemberInfo> members = node.cluster().members();
  const auto self = std::ranges::find(members, node.self().id, &MemberInfo::id);
  if (self == members.end()) return;  // not a member yet
  published_ = is_full;
  if (has_tag(*self) == is_full) return;
  if (is_full) {
    (void)node.cluster().change_tags(io::now(), {{kKey, kFull}}, {});
  } else {
    (void)node.cluster().change_tags(io::now(), {}, {kKey});
  }
}

std::vector<Error> DiskFullTag::problems(const node::Node& node) {
  std::vector<Error> out;
  for (const MemberInfo& member : node.cluster().members()) {
    const bool is_other_hub = member.id.is_hub() && member.id != node.self().id;
    if (!is_other_hub || member.state != MemberState::kAlive || !has_tag(member)) continue;
    out.push_back(
        {Errc::kFile,
         "hub " + member.name + " cannot write to its disk, so it cannot enroll nodes or vote",
         "free up space on that hub; run `ginnel doctor` there to see which disk is full"});
  }
  return out;
}

}  // namespace ginnel
