// Streams that stand in for a TCP connection through the tunnel (docs/protocol.md section 13.1).
#pragma once
#include "base/address.h"

namespace ginnel::wire {

// A subscription to the prefix itself covers all destinations.
inline constexpr std::string_view kProxyChannelPrefix = "ginnel.tcp:";

// The first byte from the accepting side.
enum class ProxyStatus : std::uint8_t { kConnected, kRefused, kProhibited, kFailed, kUsePackets };

inline std::string proxy_channel(const Endpoint& destination) {
  return std::string(kProxyChannelPrefix) + destination.text();
}

// Returns the destination, or nullopt for any other channel.
inline std::optional<Endpoint> parse_proxy_channel(std::string_view channel) {
  if (!channel.starts_with(kProxyChannelPrefix)) return std::nullopt;
  return Endpoint::parse(channel.substr(kProxyChannelPrefix.size()));
}

}  // namespace ginnel::wire
