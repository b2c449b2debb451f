// A member tag through which a node reports a condition to the others. Event loop thread only.
#pragma once
#include <ginnel/types.h>

#include <optional>
#include <string>

namespace ginnel::node {
class Node;
}

namespace ginnel {

class StatusTag {
 public:
  // A hub that cannot write to its disk, and has therefore stopped voting.
  static StatusTag disk_full() { return {"disk", "full"}; }
  // A node that uses the userspace stack.
  static StatusTag no_tun() { return {"tun", "no"}; }

  // Sets or clears this node's tag. Another value, which the user has set under the same key, is
  // not cleared. Call periodically.
  void publish(node::Node& node, bool is_set);
  bool is_set_on(const MemberInfo& member) const;

 private:
  StatusTag(std::string key, std::string value) : key_(std::move(key)), value_(std::move(value)) {}

  std::string key_;
  std::string value_;
  std::optional<bool> published_;
};

}  // namespace ginnel
