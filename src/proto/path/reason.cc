#include "proto/path/reason.h"

#include <array>

#include "base/assert.h"
#include "base/problem_ids.h"

namespace ginnel::path {
namespace {

struct ReasonInfo {
  std::string_view code;
  std::string_view text;
  std::string_view hint;
  Remedy remedy{};
};
// In the order of the enum.
constexpr std::array<ReasonInfo, static_cast<std::size_t>(Reason::kCount)> kReasons = {{
    {"R_OK", "using a direct path", ""},
    {"R_IDLE", "no recent traffic, so no direct path is maintained", "", hints::kSendTraffic},
    {"R_PROBING", "probing direct addresses", "wait a moment"},
    {"R_NO_CANDIDATES", "the peer advertised no usable addresses", "", hints::kCheckPeerStatus},
    {"R_NO_ANSWER", "no response to direct probes",
     "allow UDP between the two networks, or forward the peer's port on its router"},
    {"R_PEER_SILENT", "the peer did not respond to the hole punching request",
     "check that the peer is online"},
    {"R_SYMMETRIC_BOTH", "both nodes are behind symmetric NATs",
     "forward a UDP port on either router (UPnP or node.public), or use IPv6"},
    {"R_SYMMETRIC_NAT",
     "one node is behind a symmetric NAT and the other behind a port-restricted NAT or firewall",
     "keep traffic flowing with punch.search on at both ends, or forward a UDP port (node.public)"},
    {"R_UDP_BLOCKED", "outbound UDP is blocked on this network",
     "allow outgoing UDP to the hub's port"},
    {"R_PUNCH_DISABLED", "hole punching is disabled", "set [punch] enable = true"},
    {"R_PEER_PUNCH_DISABLED", "the peer has disabled hole punching",
     "set [punch] enable = true on the peer"},
    {"R_DROPS_DATA", "the path passes small probes but not data",
     "look for a firewall that drops large UDP packets"},
    {"R_PATH_DIED", "the direct path stopped responding",
     "check for network changes; the path is retried every two seconds"},
    {"R_BUDGET", "probe rate limit reached", "wait a minute, or raise [punch] probes_per_second"},
    {"R_RELAY_BETTER", "the relay has lower latency or loss than the direct path",
     "to use the direct path anyway, set paths.prefer = \"direct\""},
    {"R_RELAY_OFF", "the hub does not relay traffic",
     "the hub has hub.relay_rate = \"off\": change that, or set relay.enable on a peer that both "
     "ends can reach"},
    {"R_NO_PATH", "no direct or relayed path to the peer", "", hints::kCheckHubsForPath},
    {"R_PROBE_PORT_CLOSED", "the hub's second UDP port, for NAT type detection, does not respond",
     "allow UDP to that port (hub.probe_port, by default 7701) through all firewalls"},
    {"R_UDP_SLOW", "UDP is throttled or lossy, and TCP is faster",
     "remove the network's UDP rate limit; UDP is retested periodically"},
    {"R_TCP_OFF", "the session with the peer is not ready yet",
     "wait for the handshake to complete"},
    {"R_TCP_NOT_NEEDED", "UDP works, so TCP is not used", ""},
    {"R_TCP_NO_BETTER", "TCP was tested and is no faster than UDP", ""},
    {"R_TCP_CLOSED", "the TCP connection was closed", "it is reopened automatically when needed"},
    {"R_TCP_NO_ANSWER", "the TCP connection timed out",
     "allow inbound TCP on either node, on the same port as UDP"},
    {"R_TCP_REFUSED", "the TCP connection was refused",
     "allow inbound TCP on either node, on the same port as UDP"},
    {"R_TCP_FOREIGN", "the TCP server is not a Ginnel node",
     "log in to the captive portal, if any; a reverse proxy in front of the hub must forward "
     "/ginnel"},
    {"R_PROXY_UNREACHABLE", "the proxy is unreachable", "correct HTTPS_PROXY or network.proxy"},
    {"R_PROXY_REFUSED", "the proxy refused to connect to the hub",
     "most proxies allow only port 443: set hub.tcp = 443 on the hub and create a new token"},
    {"R_PROXY_LOGIN", "proxy authentication failed",
     "set HTTPS_PROXY or network.proxy to http://USER:PASSWORD@HOST:PORT"},
}};

const ReasonInfo& reason_info(Reason reason) {
  GINNEL_ASSERT(reason < Reason::kCount);
  return kReasons[static_cast<std::size_t>(reason)];
}

}  // namespace

std::string_view reason_code(Reason reason) { return reason_info(reason).code; }
std::string_view reason_text(Reason reason) { return reason_info(reason).text; }
std::string_view reason_hint(Reason reason) { return reason_info(reason).hint; }
Remedy reason_remedy(Reason reason) { return reason_info(reason).remedy; }

}  // namespace ginnel::path
