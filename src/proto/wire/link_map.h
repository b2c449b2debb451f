// Queries the network's links and their path kinds.
//
//   LINKS_REQUEST  no body
//   LINKS          0  flags u8 (bit 0: truncated)
//                  1  per node: id 17, count u8 (1..32), 24-byte links as in REGISTER
#pragma once
#include <vector>

#include "proto/wire/control_message.h"
#include "proto/wire/registration.h"

namespace ginnel::wire {

struct LinksRequest {
  static constexpr ControlType kControlType = ControlType::kLinksRequest;
  static constexpr std::size_t kBytesMax = 1;

  static void layout(auto&, auto&) {}
  friend bool operator==(const LinksRequest&, const LinksRequest&) = default;
};

struct NodeLinks {
  Id node;
  std::vector<LinkReport> links;
  std::size_t bytes() const { return 17 + 1 + links.size() * LinkReport::kBytes; }

  static void layout(auto& codec, auto& x) {
    codec(x.node);
    codec.list(x.links, kLinksMax);
    codec.limit(!x.links.empty());
  }
  friend bool operator==(const NodeLinks&, const NodeLinks&) = default;
};

struct Links {
  static constexpr ControlType kControlType = ControlType::kLinks;
  static constexpr std::size_t kBytesMax = std::size_t{128} << 10;  // about 5000 links

  bool truncated = false;
  std::vector<NodeLinks> nodes;

  static void layout(auto& codec, auto& x) {
    codec.require(codec.size() <= kBytesMax, Drop::kTooLong);
    codec(x.truncated, x.nodes);
  }
  friend bool operator==(const Links&, const Links&) = default;
};

}  // namespace ginnel::wire
