// `ginnel help config` and `ginnel help node.name`: what each key of ginnel.toml means and takes.
#include <algorithm>
#include <array>

#include "cli/help.h"
#include "runtime/config/schema.h"

namespace ginnel::cli {
namespace {

struct Meaning {
  std::string_view path;
  std::string_view text;
};

constexpr std::array kMeanings = {
    Meaning{"node.name", "The node's name: a-z, 0-9 and -. Without it, the name of the host."},
    Meaning{
        "node.listen",
        "The UDP port to listen on, or ADDR:PORT. Without it a hub takes the port of hub.public, "
        "else 7700; a peer takes that of node.public, else a free one, which it keeps."},
    Meaning{"node.public",
            "HOST:PORT of a router that you have set to forward this UDP port to the node. Others "
            "then reach it directly. HOST may be a name whose address changes."},
    Meaning{"portmap.enable",
            "Whether a peer asks its router to forward its UDP port, by PCP, NAT-PMP or UPnP: true "
            "or false."},
    Meaning{"portmap.lease",
            "How long the router keeps the port if the node does not renew it, from 4s to 24h."},
    Meaning{"network.hubs",
            "The hubs to go to: a list of HOST:PORT or KEY@HOST:PORT. `ginnel join` writes it."},
    Meaning{"network.cidr",
            "The overlay's IPv4 range, such as 10.66.0.0/16. Only `ginnel init` takes it."},
    Meaning{"network.secret_file",
            "The file with the shared secret that makes the network, for networks without tokens: "
            "`ginnel key new -o F`."},
    Meaning{
        "network.allow",
        "A list of Ids: the node has sessions with these alone. Without it, with every member."},
    Meaning{
        "network.connect",
        "on-demand: a session begins with the first packet. eager: there is one to every node."},
    Meaning{"network.when_hubs_lost",
            "while no hub is online: continue, or stop exchanging anything with peers."},
    Meaning{"network.heartbeat",
            "At a hub: how often its nodes report, from 500ms to 60s. auto: each 2s."},
    Meaning{"network.resolve_timeout",
            "How long a message waits for a name that nobody has yet, up to 10m."},
    Meaning{"network.retain",
            "How long messages and streams wait for a silent peer, from 1s to 10m."},
    Meaning{"tun.enable",
            "Whether IP packets go through the network: yes, no, or auto: where this host lets the "
            "node make a TUN device."},
    Meaning{"tun.address", "auto: the hub that lets the node in chooses its address."},
    Meaning{"tun.mtu", "The largest IP packet, from 1280 to 1420 bytes, or auto."},
    Meaning{"dns.names",
            "auto: programs of this host find the other nodes by name. off: they do not."},
    Meaning{"routes.advertise",
            "The subnets that this node offers, each as RANGE or as RANGE no-masquerade. 0.0.0.0/0 "
            "and ::/0 make it an exit. `ginnel route add` writes it."},
    Meaning{"routes.accept",
            "The routes that this node uses, each as RANGE via NODE. RANGE may be any, and NODE a "
            "name, an Id or a tag such as role=router. `ginnel route accept` writes it."},
    Meaning{"link.repair",
            "auto: packets to a peer are sent again when the path loses some; off: never."},
    Meaning{
        "network.proxy",
        "The way to hubs where only a proxy leads out: \"http://[USER:PASSWORD@]HOST:PORT\", or "
        "\"none\". By default that of HTTPS_PROXY and NO_PROXY."},
    Meaning{"link.tcp", "\"auto\": TCP where UDP is blocked or throttled. \"off\": only UDP."},
    Meaning{"link.overhead_max",
            "How many bytes repair may add to save time, from 0% to 100% of the data. What is lost "
            "is sent again in any case."},
    Meaning{"punch.enable", "Whether holes through NATs are tried: true or false."},
    Meaning{"punch.probes_per_second", "At most so many packets look for ways, from 1 to 10000."},
    Meaning{"gossip.preset",
            "How soon members are probed and given up: lan, wan or local, as memberlist has them."},
    Meaning{"hub.public",
            "HOST:PORT where others reach this hub. A DNS name is resolved again when the hub "
            "falls silent, so the hub may move."},
    Meaning{
        "hub.probe_port",
        "A hub's second UDP port, by which nodes learn of their NAT. Without it, the port after "
        "the first."},
    Meaning{
        "hub.election_timeout",
        "How long the hubs wait for a silent Master at least, from 100ms to 5s. On slow links they "
        "wait longer: ten round trips."},
    Meaning{
        "hub.etcd",
        "The addresses of an etcd cluster (v3, without TLS), such as 10.0.0.5:2379. It then says "
        "which hub is Master. All hubs need the same."},
    Meaning{"hub.etcd_ttl",
            "How long etcd waits for a silent Master, from 2s to 60s. Without it, 5s."},
    Meaning{
        "hub.tcp",
        "More TCP ports, for nodes without UDP: 443, or [\"ADDR:PORT\", ...]. The hub's own port "
        "always takes TCP. New tokens name them."},
    Meaning{"hub.tcp_front",
            "A web server that passes /ginnel on to this hub's port, with the Upgrade header: "
            "\"www.example.net:443\". New tokens name it."},
    Meaning{
        "hub.relay_rate",
        "What the hub relays for all nodes together, such as 200mbit, or unlimited. When it is "
        "used up, each node that sends has an equal part. Nodes are told it, and keep to it. "
        "It counts each relayed packet once, and not what the hub sends as an exit, a router or "
        "for its phones."},
    Meaning{"control.group",
            "A group of this host whose members may use the node. Without it, its user and root."},
    Meaning{"control.wg_admins",
            "The nodes, by name or tag, that may let WireGuard peers in at this node (`ginnel wg "
            "export --via`) and revoke them."},
    Meaning{"http.listen",
            "Where the page and /metrics are served: ADDR:PORT, a port of 127.0.0.1, off, or auto: "
            "the first free one from 7780. Beyond loopback, everybody who reaches it may look."},
    Meaning{"http.users",
            "Users of this host who may look at the page and /metrics on loopback, besides the "
            "node's user and root. * means all."},
    Meaning{"http.names",
            "Host names that may stand in the page's URL, besides localhost and the node's own."},
    Meaning{"log.level", "What is logged: trace, debug, info, warn or error."},
    Meaning{"log.format", "text, json, journald, or auto: the journal under systemd, else text."},
    Meaning{"wireguard.peer.name", "What the peer is called here: a-z, 0-9 and -."},
    Meaning{"wireguard.peer.public_key", "The peer's WireGuard public key."},
    Meaning{"wireguard.peer.endpoint", "HOST:PORT of the peer. Without it, the peer calls first."},
    Meaning{"wireguard.peer.allowed_ips",
            "A list of the addresses that are the peer's, such as 10.66.9.1/32."},
    Meaning{"wireguard.peer.psk_file",
            "The file with the preshared key. Without it, there is none."},
    Meaning{"wireguard.peer.reach",
            "node: the peer reaches only this host. network: also the other nodes and the routes."},
    Meaning{"wireguard.peer.tags", "The peer's tags for access rules, such as role=ops."},
    Meaning{"wireguard.peer.keepalive", "Seconds between two keepalives. 0: none are sent."},
};

constexpr std::string_view kAllowHelp = R"(
[[allow]] is an access rule. With a first one, only what a rule lists passes,
to this node and from it; replies always pass. The network's rules (`ginnel acl
set`) have the same form, and both must allow. Each key is a list:
  from, to
      A tag such as role=db, a name, an Id, a range such as 192.168.7.0/24, or
      * for all. 0.0.0.0/0 and ::/0 mean all addresses that are no node's.
  what
      tcp/22, udp/6000-6100, tcp/*, icmp, ip/47, channel/jobs, channel/jobs.*,
      files, or * for all.
)";

std::string key_lines(const config::Key& key) {
  const auto row = std::ranges::find(kMeanings, key.path, &Meaning::path);
  std::string text(row == kMeanings.end() ? "" : row->text);
  if (!key.fallback.empty()) text += " [" + std::string(key.fallback) + "]";
  return "  " + std::string(key.path) + "\n" + wrapped(text, "      ") + "\n";
}

std::string lacking_lines() {
  std::string out = "\nRefused, since this version lacks the feature:\n";
  for (const config::Lacking& row : config::lacking()) {
    std::string line = "  " + std::string(row.path);
    if (!row.value.empty()) line += " = \"" + std::string(row.value) + "\"";
    line.resize(40, ' ');
    out += line + std::string(row.feature) + "\n";
  }
  return out;
}

}  // namespace

std::string config_help() {
  std::string out =
      "ginnel.toml: strict TOML, every key optional. A flag goes before the\n"
      "environment, that before the file, that before what the network says,\n"
      "that before the built-in value, which stands here in brackets.\n\n";
  for (const config::Key& key : config::keys()) out += key_lines(key);
  out += "\n[[wireguard.peer]] lets a stock WireGuard peer in:\n";
  for (const config::Key& key : config::wireguard_peer_keys()) out += key_lines(key);
  return out + std::string(kAllowHelp) + lacking_lines();
}

std::string key_help(std::string_view path) {
  for (const config::Key& key : config::wireguard_peer_keys()) {
    if (key.path == path) return key_lines(key) + "\nIt stands in a section [[wireguard.peer]].\n";
  }
  const config::Key* key = config::find_key(path);
  if (key == nullptr) return "";
  const std::string name(path);
  return key_lines(*key) + "\n  $ ginnel config get " + name + "\n  $ ginnel config set " + name +
         " VALUE\n";
}

}  // namespace ginnel::cli
