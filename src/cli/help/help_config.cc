// Descriptions of the ginnel.toml keys, for `ginnel help config` and `ginnel help KEY`.
#include <algorithm>
#include <array>

#include "cli/help/help.h"
#include "config/schema.h"

namespace ginnel::cli {
namespace {

struct KeyDescription {
  std::string_view path;
  std::string_view text;
};

constexpr std::array kKeyDescriptions = {
    KeyDescription{"node.name", "Node name, using a-z, 0-9 and -. Defaults to the hostname."},
    KeyDescription{
        "node.listen",
        "UDP port or ADDR:PORT to listen on. A hub defaults to the port of hub.public, or 7700. A "
        "peer defaults to the port of node.public, or picks a free port and reuses it."},
    KeyDescription{"node.public",
                   "HOST:PORT of a manual UDP port forward to this node, so that others can "
                   "connect directly. HOST may be a dynamic DNS name."},
    KeyDescription{"ports.serve",
                   "TCP ports to expose, like `ginnel serve`: \"PORT\" (on 127.0.0.1) or \"PORT to "
                   "[ADDR:]PORT\". With a TUN device, the daemon binds each on the overlay "
                   "addresses once its target listens."},
    KeyDescription{"ports.forward",
                   "Local TCP ports to forward, like `ginnel forward`: \"[ADDR:]PORT to "
                   "PEER:PORT\"."},
    KeyDescription{"proxy.listen",
                   "Loopback port or ADDR:PORT of a SOCKS5 and HTTP CONNECT proxy that reaches "
                   "members and accepted routes, or off. Every local user can use it."},
    KeyDescription{"portmap.enable",
                   "Whether a peer requests a port mapping from its router using PCP, NAT-PMP or "
                   "UPnP: true or false."},
    KeyDescription{"portmap.lease",
                   "Lifetime of the port mapping between renewals, from 4s to 24h."},
    KeyDescription{"network.hubs",
                   "Hubs to connect to, as a list of HOST:PORT or KEY@HOST:PORT. `ginnel join` "
                   "tries them, and adds its own."},
    KeyDescription{"network.cidr",
                   "IPv4 range of the overlay, such as 10.66.0.0/16. Only used by `ginnel init`."},
    KeyDescription{"network.secret_file",
                   "File containing the shared secret, for networks that do not use tokens. Create "
                   "one with `ginnel key new -o FILE`."},
    KeyDescription{"network.allow",
                   "List of node Ids that may connect to this node. If unset, all members may."},
    KeyDescription{
        "network.connect",
        "When to establish sessions: on-demand (at the first packet) or eager (with every node)."},
    KeyDescription{
        "network.when_hubs_lost",
        "Whether to exchange traffic with peers while no hub is online: continue or stop."},
    KeyDescription{
        "network.heartbeat",
        "On a hub, the heartbeat interval of active nodes, from 500ms to 60s. auto means 2s."},
    KeyDescription{
        "network.lan_discovery",
        "Find members on the LAN by broadcast (UDP port 7699) while no hub is reachable."},
    KeyDescription{"network.metered", "Treats every uplink as metered; see uplinks.metered."},
    KeyDescription{"network.resolve_timeout",
                   "How long a message waits for an unknown peer name to appear, up to 10m."},
    KeyDescription{"network.retain",
                   "How long messages wait for an unresponsive peer, from 1s to 10m."},
    KeyDescription{
        "network.ignore_unreadable",
        "For emergencies: the override code of E_UNREADABLE. Needs local [[allow]] rules."},
    KeyDescription{"network.watch_limit",
                   "In a network with more nodes than this, a peer receives only the nodes that it "
                   "uses, and looks up the others on demand."},
    KeyDescription{
        "tun.enable",
        "Whether to carry IP traffic: yes, no, or auto (if a TUN device can be created)."},
    KeyDescription{"tun.address", "Overlay address. With auto, the hub assigns one at enrollment."},
    KeyDescription{"tun.mtu", "MTU of the TUN device, from 1280 to 1420 bytes, or auto."},
    KeyDescription{"tun.queues",
                   "Number of TUN queues and UDP sockets, from 1 to 4, each with its own thread. "
                   "With auto, one per two CPU cores."},
    KeyDescription{"tun.require_firewall",
                   "Use a TUN device only if the nftables rules are loaded. Without them, hosts on "
                   "the LAN can reach the overlay address and bypass access rules."},
    KeyDescription{"tun.open_firewall",
                   "Whether to keep iptables rules that let clients' DNS queries, advertised "
                   "routes and ports.serve through a firewall such as ufw or Docker's: yes, no, or "
                   "auto (unless the node is ephemeral, or was created before release 0.5)."},
    KeyDescription{"tun.trusted_interfaces",
                   "Interfaces, such as br0 or vmbr*, whose hosts count as local processes: they "
                   "reach this node's overlay address regardless of access rules, and use it as a "
                   "resolver. Their subnets never enter the tunnel. The usual container and VM "
                   "bridges are trusted without being listed."},
    KeyDescription{
        "dns.names",
        "Whether peer names and the network's DNS settings apply on this host: auto or off."},
    KeyDescription{"routes.advertise",
                   "Subnets to advertise, each as RANGE or RANGE no-masquerade. 0.0.0.0/0 and ::/0 "
                   "make this an exit node. Written by `ginnel route add`."},
    KeyDescription{"routes.accept",
                   "Routes to accept, each as RANGE via NODE. RANGE may be any. NODE is a name, an "
                   "Id or a tag such as role=router. Written by `ginnel route accept`."},
    KeyDescription{"routes.refuse",
                   "Ranges for which this node ignores the policy's routes: a subnet, any for all "
                   "subnets, or 0.0.0.0/0 for exit nodes. Written by `ginnel route rm`."},
    KeyDescription{"routes.kill_switch",
                   "With an exit node, keep the internet blocked even after `ginnel down`, until "
                   "`ginnel down --unblock`. Also never send traffic for the overlay or an "
                   "accepted subnet to a subnet "
                   "that DHCP assigned."},
    KeyDescription{
        "routes.native_ipv6",
        "Let IPv6 internet traffic bypass the exit node and the kill switch, for an exit "
        "node that has only IPv4. Servers then see this host's own IPv6 address. DNS "
        "still goes through the exit node."},
    KeyDescription{"routes.udp_servers",
                   "UDP ports, such as \"51820\" or \"60000-61000\", whose replies the kill switch "
                   "lets bypass the exit node."},
    KeyDescription{"routes.local",
                   "Addresses and subnets that bypass accepted routes, the exit node and the kill "
                   "switch, also for DNS, on any network. Does not apply to the overlay."},
    KeyDescription{"link.repair",
                   "Whether to retransmit lost packets on lossy paths: auto or off."},
    KeyDescription{"network.proxy",
                   "HTTP proxy for reaching hubs: \"http://[USER:PASSWORD@]HOST:PORT\" or "
                   "\"none\". Defaults to HTTPS_PROXY and NO_PROXY."},
    KeyDescription{"link.tcp",
                   "Whether to fall back to TCP when UDP is blocked or throttled: auto or off."},
    KeyDescription{"link.overhead_max",
                   "Redundancy that link repair may add to reduce latency, from 0% to 100% of the "
                   "data. Does not limit retransmissions."},
    KeyDescription{"punch.enable", "Whether to attempt NAT hole punching: true or false."},
    KeyDescription{"punch.search",
                   "Whether to search for a symmetric NAT's ports when hole punching fails: true "
                   "or false. A firewall may report the search as a port scan."},
    KeyDescription{"punch.probes_per_second",
                   "Rate limit for path discovery probes, from 150 to 10000. A port search has "
                   "its own limit, which is the same but at most 500."},
    KeyDescription{"uplinks.exclude",
                   "Interfaces that carry no traffic to hubs or peers, such as eth1 or wwan*."},
    KeyDescription{"uplinks.metered",
                   "Interfaces that are billed by volume, such as wwan*. As a backup, one is used "
                   "only while it is needed. While it is in use, a peer minimizes idle traffic, "
                   "and notices outages later."},
    KeyDescription{"uplinks.bypass_vpn",
                   "Allows failover to other uplinks while another VPN has a default route."},
    KeyDescription{"uplinks.copies",
                   "Whether calls, video and control packets also use a standby uplink, in both "
                   "directions: true or false. TCP and other transfers never do."},
    KeyDescription{"uplinks.copy_rate",
                   "Limits the copies that this node sends over its standby uplink, and those that "
                   "it exchanges with any one peer: a rate such as 5mbit, or unlimited."},
    KeyDescription{"paths.prefer",
                   "When a relay replaces a working direct path: auto (if its latency and loss are "
                   "much better), fastest (if they are measurably better) or direct (never). If "
                   "two nodes disagree, direct overrides fastest, which overrides auto."},
    KeyDescription{"relay.enable",
                   "Whether this peer relays encrypted traffic between other nodes: true or false. "
                   "They must be able to reach it directly. Hubs use hub.relay_rate instead."},
    KeyDescription{"relay.rate",
                   "Total bandwidth that this peer relays, such as 200mbit, or unlimited. Hubs use "
                   "hub.relay_rate instead."},
    KeyDescription{"gossip.preset",
                   "Failure detector timing, as in memberlist: lan, wan or local."},
    KeyDescription{"hub.public",
                   "Public HOST:PORT of this hub, or a list of up to 6 (IPv4, IPv6, LAN, names), "
                   "which nodes try in order. A DNS name is re-resolved when the hub stops "
                   "responding, so the hub can move."},
    KeyDescription{
        "hub.probe_port",
        "Second UDP port of a hub, used for NAT detection. Defaults to the listen port plus one."},
    KeyDescription{
        "hub.election_timeout",
        "Minimum election timeout, from 100ms to 5s. Raised to ten round trips on slow links."},
    KeyDescription{"hub.etcd",
                   "Client URLs of an etcd cluster, such as https://10.0.0.5:2379. If set, "
                   "etcd elects the Master and confirms locks. Must be the same on all hubs."},
    KeyDescription{"hub.etcd_ttl",
                   "TTL of the Master's etcd lease, from 2s to 60s. With a TTL above the "
                   "default, holders can lose their locks when the Master fails."},
    KeyDescription{
        "hub.etcd_ca_file",
        "PEM file with the CA certificates for etcd. Defaults to the system's trust store."},
    KeyDescription{"hub.etcd_cert_file", "PEM file with the client certificate for etcd."},
    KeyDescription{"hub.etcd_key_file", "PEM file with the private key of hub.etcd_cert_file."},
    KeyDescription{"hub.etcd_user", "User name for etcd's password authentication."},
    KeyDescription{"hub.etcd_password_file",
                   "File whose first line is the password of hub.etcd_user."},
    KeyDescription{"hub.tcp",
                   "Additional TCP ports for nodes without UDP: 443 or [\"ADDR:PORT\", ...]. The "
                   "hub's main port always accepts TCP. Included in new tokens."},
    KeyDescription{"hub.tcp_front",
                   "A reverse proxy, such as \"www.example.net:443\", that forwards /ginnel to "
                   "this hub with the Upgrade header. Included in new tokens."},
    KeyDescription{
        "hub.relay_rate",
        "Total relay bandwidth, such as 200mbit, or unlimited. When saturated, it is divided "
        "equally among senders, which pace themselves to match. Each relayed packet counts once. "
        "Exit node, subnet router and WireGuard client traffic is not counted. "
        "With off, the hub introduces nodes but does not relay their traffic."},
    KeyDescription{"control.read_group",
                   "Unix group allowed to read the node's status, members and routes."},
    KeyDescription{
        "control.app_group",
        "Unix group also allowed to use messages, streams, events, the key-value store and locks."},
    KeyDescription{"control.admin_group",
                   "Unix group with full control of the node and use of its admin key, in addition "
                   "to the daemon's user and root."},
    KeyDescription{"control.enroll_group",
                   "Unix group allowed only to enroll and extend people's devices, within the "
                   "limits of [enroll]. The login page runs in this group."},
    KeyDescription{"enroll.owner_suffix",
                   "How the owners that control.enroll_group may act for must end, such as "
                   "\"@example.org\". Without it, the group can do nothing."},
    KeyDescription{"enroll.tags",
                   "ACL tags of the devices that control.enroll_group enrolls. It sees and extends "
                   "only devices that have exactly these."},
    KeyDescription{
        "enroll.duration",
        "How long a device has access after control.enroll_group enrolls or extends it."},
    KeyDescription{"enroll.gateway",
                   "Gateway of the WireGuard clients that control.enroll_group adds. The default "
                   "is this node."},
    KeyDescription{"enroll.fallback_dns",
                   "Up to two resolvers that those clients use while their gateway is down."},
    KeyDescription{
        "http.listen",
        "Address of the web UI and /metrics: ADDR:PORT, a port on 127.0.0.1, off, or auto (first "
        "free port from 7780)."},
    KeyDescription{"http.public",
                   "Let anyone who reaches http.listen read the web UI and /metrics. The policy "
                   "and the audit log still need the URL from `ginnel status --ui`."},
    KeyDescription{"http.public_metrics", "Let anyone who reaches http.listen read /metrics."},
    KeyDescription{
        "http.names",
        "Hostnames allowed in the web UI's URL, in addition to localhost and the node's own."},
    KeyDescription{"log.level", "Log level: trace, debug, info, warn or error."},
    KeyDescription{
        "log.format",
        "Log format: text, json, journald, or auto (journald under systemd, otherwise text)."},
    KeyDescription{"wireguard.peer.name", "Name of the client, using a-z, 0-9 and -."},
    KeyDescription{"wireguard.peer.public_key", "The client's WireGuard public key."},
    KeyDescription{"wireguard.peer.endpoint",
                   "HOST:PORT of the client. If unset, the client must initiate."},
    KeyDescription{"wireguard.peer.allowed_ips",
                   "Address ranges that belong to the client. In the overlay, only single "
                   "addresses, such as 10.66.9.1/32."},
    KeyDescription{"wireguard.peer.psk_file", "File containing an optional preshared key."},
    KeyDescription{"wireguard.peer.tags", "The client's ACL tags, such as role=ops."},
    KeyDescription{"wireguard.peer.keepalive",
                   "Keepalive interval in seconds. 0 disables keepalives."},
};

constexpr std::string_view kAllowHelp =
    "\n"
    "[[allow]] defines an ACL rule. Once any rule exists, only matching traffic and\n"
    "its replies may pass to or from this node. The rules of the network's policy\n"
    "use the same format, and traffic must be allowed by both. Each key is a list:\n"
    "  from, to\n"
    "      A tag such as role=db, a name, an Id, a range such as 192.168.7.0/24,\n"
    "      internet for public addresses outside the routed subnets, or * for all.\n"
    "  what\n"
    "      tcp/22, udp/6000-6100, tcp/*, icmp, ip/47, channel/jobs, channel/jobs.*,\n"
    "      kv/db/*, kv-read/db/*, metadata/db/*, lock/backup\n"
    "      (these four only in network rules to *),\n"
    "      event/deploy, query/load.*, files, or * for all.\n";

std::string key_lines(const config::Key& key) {
  const auto entry = std::ranges::find(kKeyDescriptions, key.path, &KeyDescription::path);
  std::string text(entry == kKeyDescriptions.end() ? "" : entry->text);
  if (!key.default_value.empty()) text += " Default: " + key.default_value;
  return "  " + std::string(key.path) + "\n" + wrapped(text, "      ") + "\n";
}

}  // namespace

std::string config_help() {
  std::string out =
      "ginnel.toml is strict TOML, and every key is optional. Precedence, highest\n"
      "first: flags, environment, this file, settings from the network, and the\n"
      "defaults shown below.\n\n";
  for (const config::Key& key : config::keys()) out += key_lines(key);
  out +=
      "\n[[wireguard.peer]] adds a WireGuard client that reaches only this node.\nFor one that "
      "reaches the network, use `ginnel wg export --public-key`.\n";
  for (const config::Key& key : config::wireguard_peer_keys()) out += key_lines(key);
  return out + std::string(kAllowHelp);
}

std::string key_help(std::string_view path) {
  for (const config::Key& key : config::wireguard_peer_keys()) {
    if (key.path == path)
      return key_lines(key) + "\nThis key belongs in a [[wireguard.peer]] section.\n";
  }
  const config::Key* key = config::find_key(path);
  if (key == nullptr) return "";
  const std::string name(path);
  return key_lines(*key) + "\n  $ ginnel config get " + name + "\n  $ ginnel config set " + name +
         " VALUE\n";
}

}  // namespace ginnel::cli
