#include "daemon/blocked_routes_tag.h"

#include "base/host_port.h"
#include "io/clock.h"

namespace ginnel::daemon {
namespace {

constexpr const char* kBlockedRoutesKey = "blocked-routes";
// Further ranges are omitted, to leave space for the application's tags.
constexpr std::size_t kBlockedRoutesBytesMax = 128;

std::string blocked_routes_of(const MemberInfo& member) {
  const auto tag = member.tags.find(kBlockedRoutesKey);
  return tag == member.tags.end() ? "" : tag->second;
}

}  // namespace

// Compares against the node's actual tags, because the tag may be left over from before a restart.
void BlockedRoutesTag::update(node::Node& node, const std::map<Prefix, Error>& blocked) {
  std::string value;
  for (const auto& [range, error] : blocked) {
    const std::string item = (value.empty() ? "" : ",") + range.text();
    if (value.size() + item.size() <= kBlockedRoutesBytesMax) value += item;
  }
  if (published_ == value) return;
  const std::vector<MemberInfo> members = node.cluster().members();
  const auto self = std::ranges::find(members, node.self().id, &MemberInfo::id);
  if (self == members.end()) return;  // not a member yet
  published_ = value;
  if (blocked_routes_of(*self) == value) return;
  if (value.empty()) {
    (void)node.cluster().change_tags(io::now(), {}, {kBlockedRoutesKey});
  } else {
    (void)node.cluster().change_tags(io::now(), {{kBlockedRoutesKey, value}}, {});
  }
}

std::set<std::pair<Id, Prefix>> BlockedRoutesTag::read(const node::Node& node) {
  std::set<std::pair<Id, Prefix>> out;
  for (const MemberInfo& member : node.cluster().members()) {
    for (const std::string& text : split_commas(blocked_routes_of(member))) {
      if (const auto range = Prefix::parse(text)) out.emplace(member.id, *range);
    }
  }
  return out;
}

}  // namespace ginnel::daemon
