"""Hubs and peers on one Ethernet segment, with fault injection."""
import json
import os
import random
import signal
import subprocess
import threading
import time

from support.mesh import PORT, Node
from support.netns import Namespace, call, terminate_processes
from support.polling import wait_until

COMMAND_TIMEOUT = 60
WRITE_INTERVAL = 0.02
STALL_PROBABILITY = 0.01  # that a writer stalls between its read and its write
POLL_INTERVAL = 0.01


def drop_packets_from(ns, sources):
    rule = f"ip saddr {{ {', '.join(sources)} }} drop" if sources else ""
    ns.run("nft", "-f", "-", text=f"""table inet cuts
delete table inet cuts
table inet cuts {{
  chain in {{
    type filter hook input priority 0
    {rule}
  }}
}}
""")


class Hub(Node):
    def __init__(self, program, workdir, prefix, number):
        name = f"hub-{number}"
        super().__init__(program, Namespace(prefix + name), workdir, name)
        self.address = f"10.99.0.{number}"
        self.watcher, self.master_info = None, {}
        self.is_up, self.blocked = False, set()

    def run(self, *args, text=""):
        return self.cli(*args, text=text, timeout=COMMAND_TIMEOUT)

    def up(self):
        self.launch()
        self.is_up = True

    def listen(self, stop_event):
        """Tracks the latest output of `master --watch`, and clears it while the hub is down."""
        while not stop_event.is_set():
            self.watcher = self.start("master", "--watch", "--json", stdout=subprocess.PIPE,
                                      stderr=subprocess.DEVNULL, text=True)
            for line in self.watcher.stdout:
                self.master_info = json.loads(line)
            self.watcher.wait()
            if not self.is_up:
                self.master_info = {}
            time.sleep(POLL_INTERVAL)

    def write(self, store, stop_event):
        rng = random.Random(self.name)
        while not stop_event.wait(WRITE_INTERVAL):
            master_info = self.master_info
            if not master_info.get("here") or master_info["state"] != "online":
                continue
            number = store.read(master_info["fence"])
            if number is None:
                continue
            if rng.random() < STALL_PROBABILITY:
                stop_event.wait(rng.uniform(1, 10))
            store.write(master_info["fence"], number + 1, self.name)

    def is_master(self):
        return self.is_up and self.master_info.get("here", False) and self.master_info["state"] == "online"

    def cut(self, others):
        """Drops all packets from these hubs."""
        self.blocked = {other.name for other in others}
        drop_packets_from(self.ns, [other.address for other in others])


class Peer(Node):
    """Sends sequence numbers to another peer and records those that it receives."""

    def __init__(self, program, workdir, prefix, number):
        name = f"peer-{number}"
        super().__init__(program, Namespace(prefix + name), workdir, name)
        self.address = f"10.99.1.{number}"
        self.received, self.reader, self.writer, self.sent = [], None, None, 0

    def join(self, token, relay_only):
        self.cli("join", "--token-file", "-", "--name", self.name, "--no-tun", text=token,
                 timeout=COMMAND_TIMEOUT)
        if relay_only:
            drop_packets_from(self.ns, ["10.99.1.0/24"])
        self.launch()
        wait_until(lambda: self.start("wait", "--timeout", "30", stderr=subprocess.DEVNULL).wait() == 0)

    def listen(self):
        self.reader = self.start("sub", "--consume", "numbers", stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        for line in self.reader.stdout:
            self.received.append(int(line.split()[-1]))

    def write_to(self, other, stop_event):
        self.writer = self.start("msg", other.name, "-", "--channel", "numbers", "--timeout", "600",
                                 stdin=subprocess.PIPE, text=True)
        while not stop_event.wait(WRITE_INTERVAL * 5):
            self.sent += 1
            self.writer.stdin.write(f"{self.sent}\n")
            self.writer.stdin.flush()
        self.writer.stdin.close()


class HubCluster:
    """The hubs, and their peers, on one Ethernet segment."""

    def __init__(self, program, workdir, count, peers=0):
        self.prefix = f"gm{os.getpid()}-"
        self.switch = Namespace(self.prefix + "switch")
        self.settings = {}  # for `config set` on each hub
        self.namespaces = []
        self.hubs = [Hub(program, workdir, self.prefix, number + 1) for number in range(count)]
        self.peers = [Peer(program, workdir, self.prefix, number + 1) for number in range(peers)]

    def __enter__(self):
        call("ip", "netns", "add", self.switch.name)
        self.switch.ip(["link add name bridge type bridge", "link set bridge up"])
        for node in self.hubs + self.peers:
            self.add_host(node.name, node.address)
        return self

    def add_host(self, name, address):
        """Creates a namespace on the segment."""
        ns, port = Namespace(self.prefix + name), f"port{len(self.namespaces)}"
        call("ip", "netns", "add", ns.name)
        self.namespaces.append(ns)
        call("ip", "link", "add", port, "netns", self.switch.name, "type", "veth",
             "peer", "name", "eth0", "netns", ns.name)
        self.switch.ip([f"link set {port} master bridge", f"link set {port} up"])
        ns.ip(["link set lo up", f"address add {address}/16 dev eth0", "link set eth0 up"])
        return ns

    def __exit__(self, *_):
        for hub in self.hubs:
            if hub.process and hub.process.poll() is None:
                hub.process.send_signal(signal.SIGCONT)
        namespaces = self.namespaces + [self.switch]
        terminate_processes(namespaces)
        for ns in namespaces:
            call("ip", "netns", "del", ns.name, check=False)

    def bootstrap(self):
        for hub in self.hubs:
            self.enroll(hub)
        if self.peers:
            token = self.hubs[0].run("invite", "--uses", str(len(self.peers)))
            for number, peer in enumerate(self.peers):
                peer.join(token, relay_only=number % 2 == 0)

    def start_ring_traffic(self, stop_event):
        threads = [threading.Thread(target=peer.listen, daemon=True) for peer in self.peers]
        threads += [threading.Thread(target=peer.write_to, args=(other, stop_event), daemon=True)
                    for peer, other in zip(self.peers, self.peers[1:] + self.peers[:1])]
        for thread in threads:
            thread.start()

    def missing_messages(self):
        """Returns {receiver: (number sent, last few received)} for each incorrect sequence."""
        return {other.name: (peer.sent, other.received[-3:])
                for peer, other in zip(self.peers, self.peers[1:] + self.peers[:1])
                if other.received != list(range(1, peer.sent + 1))}

    def enroll(self, hub):
        """Creates the network on the first hub, or enrolls another hub, and starts it."""
        first = self.hubs[0]
        address_flags = ["--listen", f"{hub.address}:{PORT}", "--public", f"{hub.address}:{PORT}"]
        if hub is first:
            hub.run("init", "--hub", "--name", hub.name, *address_flags)
            hub.run("config", "set", "tun.enable", "no")
        else:
            hub.run("join", "--token-file", "-", "--name", hub.name, "--no-tun", "--hub", *address_flags,
                    text=first.run("invite", "--hub", "--name", hub.name))
        for key, value in self.settings.items():
            hub.run("config", "set", key, value)
        self.start(hub)

    @staticmethod
    def start(hub):
        hub.up()
        wait_until(lambda: hub.start("status", stdout=subprocess.DEVNULL,
                                     stderr=subprocess.DEVNULL).wait() == 0)

    def voters(self):
        members = next((hub.master_info["members"] for hub in self.hubs if hub.is_master()), [])
        return {member["name"] for member in members if member["role"] == "voter"}

    def majority(self, voters):
        """Returns a majority of voters that are up and fully connected, or []."""
        running = {hub.name: hub for hub in self.hubs if hub.is_up and hub.name in voters}
        for hub in running.values():
            group = [other for other in running.values()
                     if hub.name not in other.blocked and other.name not in hub.blocked]
            connected = all(b.name not in a.blocked for a in group for b in group)
            if connected and len(group) > len(voters) // 2:
                return group
        return []


class FaultInjector:
    """Injects one temporary fault at a time."""

    def __init__(self, cluster, rng):
        self.cluster, self.rng, self.counts = cluster, rng, {}
        self.last = ""  # description of the latest action

    def inject(self):
        kind = self.rng.choice((self.kill, self.stop, self.stop_master, self.partition, self.partition_one_way))
        self.counts[kind.__name__] = self.counts.get(kind.__name__, 0) + 1
        kind()

    def pause(self, low=0.5, high=4.0):
        time.sleep(self.rng.uniform(low, high))

    def kill(self, hub=None):
        hub = hub or self.rng.choice(self.cluster.hubs)
        hub.is_up = False
        self.last = f"{hub.name} was killed"
        hub.kill()
        self.pause()
        self.last = f"{hub.name} was restarted"
        hub.up()

    def stop(self, hub=None):
        hub = hub or self.rng.choice(self.cluster.hubs)
        hub.is_up = False
        self.last = f"{hub.name} was stopped"
        hub.process.send_signal(signal.SIGSTOP)
        self.pause(1, 10)
        self.last = f"{hub.name} was resumed"
        hub.process.send_signal(signal.SIGCONT)
        hub.is_up = True

    def stop_master(self):
        self.stop(next((hub for hub in self.cluster.hubs if hub.is_master()), None))

    def partition(self, directions=2):
        hubs = self.cluster.hubs
        isolated = set(self.rng.sample(hubs, self.rng.randrange(1, len(hubs))))
        self.last = f"{', '.join(sorted(hub.name for hub in isolated))} became isolated"
        for hub in hubs:
            if hub in isolated:
                hub.cut([other for other in hubs if other not in isolated])
            elif directions == 2:
                hub.cut(list(isolated))
        self.pause()
        self.last = "the partition healed"
        for hub in hubs:
            hub.cut([])

    def partition_one_way(self):
        self.partition(1)
