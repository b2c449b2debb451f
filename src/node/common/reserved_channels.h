// Channels that the daemon uses with its own authority, and that applications may not.
#pragma once
#include <string_view>

namespace ginnel::node {

// Request channel for adding or revoking a WireGuard client on another node.
inline constexpr std::string_view kWgClientChannel = "ginnel.wg";

}  // namespace ginnel::node
