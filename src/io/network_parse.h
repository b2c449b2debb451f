// Turns the kernel's messages about links, addresses and routes into values (rtnetlink(7)).
//
// `payload` is a message without its nlmsghdr. nullopt: it is too short, or not about IPv4 or IPv6.
#pragma once
#include <optional>

#include "base/bytes.h"
#include "io/network_state.h"

namespace ginnel::io {

std::optional<Interface> parse_interface(ConstBytes payload);  // RTM_NEWLINK, RTM_DELLINK
std::optional<InterfaceAddress> parse_interface_address(ConstBytes payload);  // RTM_{NEW,DEL}ADDR
std::optional<Route> parse_route(ConstBytes payload);  // RTM_NEWROUTE, RTM_DELROUTE

}  // namespace ginnel::io
