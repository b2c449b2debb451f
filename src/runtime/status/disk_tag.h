// Publishes the member tag "disk=full" while this hub cannot write to disk and has therefore
// stopped voting. Event loop thread only.
#pragma once
#include <ginnel/error.h>

#include <vector>

#include "runtime/status/status_tag.h"

namespace ginnel {

class DiskFullTag {
 public:
  // Sets or clears this node's tag. Call periodically.
  void update(node::Node& node, bool is_full);
  static std::vector<Error> problems(const node::Node& node);

 private:
  static constexpr const char* kKey = "disk";
  static constexpr const char* kFull = "full";

  StatusTag tag_{kKey, [](std::string_view value) { return value == kFull; }};
};

}  // namespace ginnel
