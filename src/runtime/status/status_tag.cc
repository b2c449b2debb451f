#include "runtime/status/status_tag.h"

#include "io/clock.h"

namespace ginnel {

// Compares against the node's actual tags, because the tag may be left over from before a restart.
void StatusTag::publish(node::Node& node, const std::string& value) {
  if (published_ == value) return;
  const auto self = node.cluster().member(node.self().id);
  if (!self) return;  // not a member yet
  published_ = value;
  const std::string current = value_of(*self, key_);
  if (current == value || (value.empty() && !is_ours_(current))) return;
  if (value.empty()) {
    (void)node.cluster().change_tags(io::now(), {}, {key_});
  } else {
    (void)node.cluster().change_tags(io::now(), {{key_, value}}, {});
  }
}

std::string StatusTag::value_of(const MemberInfo& member, const std::string& key) {
  const auto tag = member.tags.find(key);
  return tag == member.tags.end() ? "" : tag->second;
}

}  // namespace ginnel
