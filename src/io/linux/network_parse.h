// Parsers for rtnetlink link, address and route messages. `payload` excludes the nlmsghdr. They
// return nullopt for truncated input or a non-IP family.
#pragma once
#include <optional>

#include "base/bytes.h"
#include "io/network_state.h"

namespace ginnel::io {

std::optional<Interface> parse_interface(ConstBytes payload);  // RTM_NEWLINK, RTM_DELLINK
std::optional<InterfaceAddress> parse_interface_address(ConstBytes payload);  // RTM_{NEW,DEL}ADDR
std::optional<Route> parse_route(ConstBytes payload);  // RTM_NEWROUTE, RTM_DELROUTE
// Also accepts the result of a route lookup.
std::optional<Route> parse_resolved_route(ConstBytes payload);

}  // namespace ginnel::io
