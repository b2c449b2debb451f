#include "local_api/status/status_tag.h"

#include "io/clock.h"
#include "node/members/gossip/cluster.h"
#include "node/node.h"

namespace ginnel {

// Compares against the node's actual tags, because the tag may be left over from before a restart.
void StatusTag::publish(node::Node& node, bool is_set) {
  if (published_ == is_set) return;
  const auto self = node.cluster().member(node.self().id);
  if (!self) return;  // not a member yet
  published_ = is_set;
  if (is_set_on(*self) == is_set) return;
  if (is_set) {
    (void)node.cluster().change_tags(io::now(), {{key_, value_}}, {});
  } else {
    (void)node.cluster().change_tags(io::now(), {}, {key_});
  }
}

bool StatusTag::is_set_on(const MemberInfo& member) const {
  const auto tag = member.tags.find(key_);
  return tag != member.tags.end() && tag->second == value_;
}

}  // namespace ginnel
