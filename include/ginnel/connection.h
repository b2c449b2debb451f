/// @file
/// The state that Node::on_connection() reports.
#pragma once
#include <ginnel/require_cxx20.h>

#include <cstdint>
#include <string_view>

namespace ginnel {

/// The state of a node's connection to its network.
enum class ConnectionState : std::uint8_t {
  kOnline,   ///< The node is registered with a hub, or is a hub itself.
  kOffline,  ///< No hub is reachable, or an attached node has lost its daemon.
  kRevoked,  ///< A hub has rejected the node as revoked, and no other hub accepts it.
};

/// Returns "online", "offline" or "revoked".
constexpr std::string_view connection_state_name(ConnectionState state) {
  if (state == ConnectionState::kOnline) return "online";
  return state == ConnectionState::kOffline ? "offline" : "revoked";
}

}  // namespace ginnel
