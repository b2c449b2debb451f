// Publishes the member tag "blocked-routes" while this router cannot forward some of its ranges, so
// that their users can report it. Event loop thread only.
#pragma once
#include "runtime/status/status_tag.h"

namespace ginnel::daemon {

class BlockedRoutesTag {
 public:
  // Sets or clears this node's tag. Call periodically.
  void update(node::Node& node, const std::map<Prefix, Error>& blocked);
  // Returns the (router, range) pairs that members have published.
  static std::set<std::pair<Id, Prefix>> read(const node::Node& node);

 private:
  static constexpr const char* kKey = "blocked-routes";

  StatusTag tag_{kKey, [](std::string_view) { return true; }};
};

}  // namespace ginnel::daemon
