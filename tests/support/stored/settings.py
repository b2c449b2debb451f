"""Configuration files with nearly every setting, and a first hub's identity that is still on its way to that hub."""
from support.daemon import Daemon, disable_tun
from support.stored.build import HUB_ADDRESS, Build, Facts, report

# The others name groups and files of the host, or are in the files of the other parts.
PEER = {
    "node.public": "203.0.113.7:7701", "network.hubs": "hub.example.net:7700",
    "network.proxy": "http://proxy.example.net:3128", "network.connect": "eager", "network.when_hubs_lost": "stop",
    "network.allow": "C00000000-0000-4000-8000-000000000001", "network.lan_discovery": "false",
    "network.metered": "true", "network.resolve_timeout": "20s", "network.retain": "2m",
    "network.ignore_unreadable": "0123456789abcdef", "network.watch_limit": "100",
    "tun.address": "auto", "tun.mtu": "1300", "tun.queues": "2", "tun.require_firewall": "false",
    "tun.open_firewall": "no", "tun.trusted_interfaces": "br0", "dns.names": "off",
    "routes.advertise": "192.168.7.0/24 no-masquerade", "routes.accept": "0.0.0.0/0 via role=exit",
    "routes.refuse": "192.168.8.0/24", "routes.kill_switch": "true", "routes.native_ipv6": "true",
    "routes.udp_servers": "60000-61000", "routes.local": "192.168.9.0/24",
    "ports.serve": "80 to 8080", "ports.forward": "2222 to db:22", "proxy.listen": "1080",
    "portmap.enable": "false", "portmap.lease": "1h", "punch.enable": "false", "punch.search": "false",
    "punch.probes_per_second": "200", "link.tcp": "off", "link.repair": "off", "link.overhead_max": "10%",
    "paths.prefer": "direct", "uplinks.exclude": "eth9", "uplinks.metered": "wwan0", "uplinks.bypass_vpn": "true",
    "uplinks.copies": "true", "uplinks.copy_rate": "2mbit", "relay.enable": "true", "relay.rate": "5mbit",
    "gossip.preset": "wan", "enroll.owner_suffix": "@example.org", "enroll.tags": "role=dev", "enroll.duration": "48h",
    "enroll.gateway": "hub", "enroll.fallback_dns": "192.0.2.53", "http.listen": "127.0.0.1:7780",
    "http.public": "true", "http.public_metrics": "true", "http.names": "status.example.net",
    "log.level": "warn", "log.format": "json",
}
HUB = {
    "network.cidr": "10.77.0.0/16", "network.heartbeat": "5s", "hub.public": "203.0.113.2:7700",
    "hub.probe_port": "7702", "hub.tcp": "127.0.0.1:8443", "hub.tcp_front": "hub.example.net:443",
    "hub.election_timeout": "2s", "hub.relay_rate": "50mbit", "hub.etcd": "http://etcd.example.net:2379",
    "hub.etcd_ttl": "20s",
}
OWN_RULE = '[[allow]]\nfrom = ["role=ops"]\nto = ["*"]\nwhat = ["tcp/22"]\n'


def values_in_file(node: Daemon) -> Facts:
    values = report(node, "config", "get")["values"]
    return {key: entry["value"] for key, entry in values.items() if entry["origin"].startswith("file")}


def write(build: Build) -> Facts:
    facts: Facts = {"files": {}}
    for name, settings in (("peer", PEER), ("hub", HUB)):
        node = build.node(name)
        (build.workdir / name).mkdir(0o700)
        (build.workdir / name / "ginnel.toml").write_text(OWN_RULE)
        known = node.run("help", "config").split()
        for key, value in settings.items():
            if key in known:
                node.run("config", "set", key, value)
        node.run("config", "check")
        facts["files"][name] = values_in_file(node)
    desk = build.node("desk")
    desk.run("init", "--first-hub", build.workdir / "vps.node", "--name", "desk", "--hub-name", "vps", "--public",
             HUB_ADDRESS)
    disable_tun(desk)
    return facts
