// Channels that the node serves itself, and to which applications may not subscribe.
#pragma once
#include <cstdint>
#include <string_view>

#include "proto/wire/kv_channels.h"

namespace ginnel::node {

// Request channel on which an admin's daemon asks a gateway for its clients' settings.
inline constexpr std::string_view kWgClientChannel = "ginnel.wg";
// Request channel on which a gateway passes on its clients' DNS queries.
inline constexpr std::string_view kDnsRelayChannel = "ginnel.dns";
// Request channel for Diagnostics::endpoints().
inline constexpr std::string_view kEndpointsChannel = "ginnel.endpoints";
// Request channel for wire::JobSearch.
inline constexpr std::string_view kJobSearchChannel = "ginnel.job-search";
// The key-value store numbers its requests and replies from these. Drivers use lower numbers.
inline constexpr std::uint64_t kKvRequestCalls = std::uint64_t{2} << 62;
inline constexpr std::uint64_t kKvReplyCalls = std::uint64_t{3} << 62;

// The responder authorizes these requests in place of the rules for channels, so applications may
// not send them.
constexpr bool is_private_channel(std::string_view name) {
  return name == kWgClientChannel || name == kDnsRelayChannel || name == kJobSearchChannel ||
         wire::is_kv_channel(name);
}
constexpr bool is_reserved_channel(std::string_view name) {
  return is_private_channel(name) || name == kEndpointsChannel;
}

}  // namespace ginnel::node
