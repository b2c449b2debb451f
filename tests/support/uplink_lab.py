"""A host with two uplinks, each behind its own NAT.

    alice -- eth0, metric 100 -- NAT --+-- hub
          `- eth1, metric 200 -- NAT --+-- bob's site
"""
import contextlib
import json

from support.lab import World
from support.mesh import Mesh
from support.polling import wait_for

SWITCH_SECONDS = 120


class UplinkLab:
    def __init__(self, world):
        self.world, self.ns = world, world.peers[0].ns
        self.sites = dict(zip(("eth0", "eth1"), world.sites))
        self.mesh = self.alice = self.bob = None
        backup = self.sites["eth1"]
        world.peers.remove(backup.peers[0])
        backup.edge.ip([f"link add l9 type veth peer name eth1 netns {self.ns.name}", "link set l9 master lan up"])
        self.ns.ip([f"address add {self.address('eth1')}/24 dev eth1", "link set eth1 up", "route del default",
                    f"route add default via {self.gateway('eth0')} metric 100",
                    f"route add default via {self.gateway('eth1')} metric 200"])
        if backup.spec.v6:
            self.ns.ip([f"address add {backup.v6(1, 9)}/64 dev eth1 nodad",
                        f"route add ::/0 via {backup.v6(1, 1)} metric 2000"])
        for site in self.sites.values():
            # As at a real provider, packets with another uplink's source address are dropped.
            site.edge.run("nft", "-f", "-", text=f"""table inet uplink {{
                counter carried {{}}
                counter spoofed {{}}
                chain fault {{ type filter hook forward priority -20; }}
                chain tally {{
                    type filter hook forward priority -10;
                    # The kernel answers a packet for a closed socket by the routing table.
                    iifname lan ip saddr != {site.routers[0].lan} icmp type destination-unreachable drop
                    iifname lan ip saddr != {site.routers[0].lan} tcp flags rst drop
                    iifname lan ip saddr != {site.routers[0].lan} counter name spoofed drop
                    iifname lan ip6 saddr != {site.v6(1, '')}/64 counter name spoofed drop
                    udp dport 53 accept  # the system resolver follows the routing table
                    counter name carried
                }}
            }}""")

    def gateway(self, uplink):
        return f"192.168.{self.sites[uplink].subnet}.1"

    def address(self, uplink):
        return f"192.168.{self.sites[uplink].subnet}.{2 if uplink == 'eth0' else 9}"

    def add_source_rules(self):
        for table, uplink in enumerate(self.sites, 10):
            self.ns.ip([f"route add default via {self.gateway(uplink)} table {table}",
                        f"rule add from {self.address(uplink)} table {table}"])

    def fail(self, uplink, match=""):
        """Makes the router drop packets silently."""
        self.sites[uplink].edge.run("nft", f"add rule inet uplink fault {match} drop")

    def repair(self, uplink):
        self.sites[uplink].edge.run("nft", "flush chain inet uplink fault")

    def take_bytes(self, uplink, counter="carried"):
        """Returns the IP bytes in both directions since the last call."""
        output = self.sites[uplink].edge.run("nft", "-j", "reset", "counter", "inet", "uplink", counter)
        return json.loads(output)["nftables"][-1]["counter"]["bytes"]

    def states(self):
        return {uplink["name"]: uplink["state"] for uplink in self.alice.status()["uplinks"]}

    def wait_for_states(self, **expected):
        wait_for(f"uplinks {expected}", lambda: expected.items() <= self.states().items(), SWITCH_SECONDS)


@contextlib.contextmanager
def uplink_lab(ginnel, near="portrestricted", far="portrestricted", prepare=None):
    """`prepare` receives the lab before the nodes start."""
    with World([near, near, far]) as world:
        lab = UplinkLab(world)
        if prepare:
            prepare(lab)
        with Mesh(ginnel, world) as lab.mesh:
            lab.alice, lab.bob = lab.mesh.peers
            assert not lab.alice.failure and not lab.bob.failure
            lab.alice.cli("wait", "--peer", lab.bob.name, "--timeout", "30")
            yield lab
