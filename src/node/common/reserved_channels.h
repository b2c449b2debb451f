// Channels that the node serves itself, and to which applications may not subscribe.
#pragma once
#include <string_view>

namespace ginnel::node {

// Request channel on which an admin's daemon asks a gateway for its clients' settings. Access rules
// do not apply to it, so applications may not send on it either.
inline constexpr std::string_view kWgClientChannel = "ginnel.wg";
// Request channel for Node::endpoints().
inline constexpr std::string_view kEndpointsChannel = "ginnel.endpoints";

constexpr bool is_reserved_channel(std::string_view name) {
  return name == kWgClientChannel || name == kEndpointsChannel;
}

}  // namespace ginnel::node
