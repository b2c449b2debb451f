#pragma once
#include "daemon/overlay_dns/overlay_dns.h"
#include "daemon/tcp_switch/dialer.h"

namespace ginnel::daemon {

// The node that must be known before look_up_proxy_name() is called. Empty if there is none.
std::string proxy_peer(const OverlayDns& overlay_dns, const std::string& host);

// Looks up a host name or Id for the proxy and `ginnel nc`. A name outside the network and its
// split domains goes to the exit node, if there is one, and never to the host's resolver.
tcp_switch::NameInfo look_up_proxy_name(node::Node& node, const OverlayDns& overlay_dns,
                                        const std::string& host);

}  // namespace ginnel::daemon
