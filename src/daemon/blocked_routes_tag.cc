#include "daemon/blocked_routes_tag.h"

#include "base/host_port.h"

namespace ginnel::daemon {
namespace {

// Further ranges are omitted, to leave space for the application's tags.
constexpr std::size_t kBlockedRoutesBytesMax = 128;

}  // namespace

void BlockedRoutesTag::update(node::Node& node, const std::map<Prefix, Error>& blocked) {
  std::string value;
  for (const auto& [range, error] : blocked) {
    const std::string item = (value.empty() ? "" : ",") + range.text();
    if (value.size() + item.size() <= kBlockedRoutesBytesMax) value += item;
  }
  tag_.publish(node, value);
}

std::set<std::pair<Id, Prefix>> BlockedRoutesTag::read(const node::Node& node) {
  std::set<std::pair<Id, Prefix>> out;
  for (const MemberInfo& member : node.cluster().members()) {
    for (const std::string& text : split_commas(StatusTag::value_of(member, kKey))) {
      if (const auto range = Prefix::parse(text)) out.emplace(member.id, *range);
    }
  }
  return out;
}

}  // namespace ginnel::daemon
