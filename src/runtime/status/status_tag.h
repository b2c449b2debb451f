// A member tag through which a node reports a condition to the others. Event loop thread only.
#pragma once
#include <optional>
#include <string>

#include "node/node.h"

namespace ginnel {

class StatusTag {
 public:
  // `is_ours` tells our values from one that the user set under the same key, which is not cleared.
  using Predicate = bool (*)(std::string_view value);
  StatusTag(std::string key, Predicate is_ours) : key_(std::move(key)), is_ours_(is_ours) {}

  // Sets this node's tag, or clears it if `value` is empty. Call periodically.
  void publish(node::Node& node, const std::string& value);
  // Empty if the member lacks the tag.
  static std::string value_of(const MemberInfo& member, const std::string& key);

 private:
  std::string key_;
  Predicate is_ours_;
  std::optional<std::string> published_;
};

}  // namespace ginnel
