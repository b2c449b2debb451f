"""Random traffic and faults. A fault is a generator that yields until its next step is due."""
import random
import signal

from support.invariant.checker import CONFIRMED, QUEUED
from support.invariant.cluster import SUBSCRIBE_VERBS
from support.invariant.history import Fault

TICK_SECONDS = 0.05
VERB_WEIGHTS = {"send": 30, "publish": 12, "send_acked": 12, "request": 15, "request_waiting": 4, "send_master": 1,
                "stream": 4, "flush": 2}
SIZE_WEIGHTS = {32: 80, 3000: 18, 70_000: 2}
STREAM_SIZE_WEIGHTS = {32: 45, 100_000: 50, 2_500_000: 5}
# A program that is blocked in a call gets no further traffic beyond this many commands.
QUEUED_COMMANDS_MAX = 20


class Schedule:
    """The cluster's last node eventually disappears permanently."""

    def __init__(self, cluster, seed, fault_interval):
        self.cluster, self.random, self.fault_interval = cluster, random.Random(seed), fault_interval
        self.faults = {}  # the running ones, by (resource, node)
        self.deck = []  # faults are drawn without replacement, so that a short run has every kind
        self.members = list(cluster.nodes)

    def run(self, seconds):
        cluster = self.cluster
        for node in cluster.nodes:
            self.faults["program", node] = self.start(node)
        end = cluster.now() + seconds
        removal_time = end - self.random.uniform(0.1, 0.4) * seconds
        while cluster.now() < end or self.faults:
            for key, fault in list(self.faults.items()):
                if next(fault, "ended") == "ended":
                    del self.faults[key]
            assert cluster.now() < end + cluster.limits.recovery, f"these never ended: {list(self.faults)}"
            if cluster.now() > removal_time and self.members == cluster.nodes:
                self.faults["membership", cluster.nodes[-1]] = self.remove(self.members.pop())
            if cluster.now() < end and self.random.random() < TICK_SECONDS / self.fault_interval:
                self.add_fault()
            for node in cluster.nodes:
                if self.random.random() < 0.25:
                    self.add_traffic(node)
            cluster.sleep(TICK_SECONDS)
        cluster.check(self.probe())

    def choose(self, weights):
        return self.random.choices(list(weights), weights.values())[0]

    def add_traffic(self, node):
        program = self.cluster.programs[node]
        queued = sum(not command.events for command in program.commands[-QUEUED_COMMANDS_MAX:])
        if not program.is_running or queued == QUEUED_COMMANDS_MAX:
            return
        verb = self.choose(VERB_WEIGHTS | {"send_durable": 8 if node in self.cluster.outboxes else 0})
        target = self.random.choice([peer for peer in self.cluster.nodes if peer != node or verb != "stream"])
        if verb in (*CONFIRMED, "send_durable") and self.random.random() < 0.3:
            target = "@any"
        target = {"publish": "-", "flush": "-", "send_master": "@master"}.get(verb, target)
        blocks = verb in ("flush", "send_master")
        timeouts = (0.05,) if verb in QUEUED else (0.05, 1) if blocks else (0.05, 1, 5, 2 * self.cluster.limits.retain)
        if verb == "send_durable":
            timeouts = (0, 0, 2)
        for _ in range(1 if blocks or verb == "stream" else self.choose({1: 90, 5: 8, 30: 2})):
            size = self.choose(STREAM_SIZE_WEIGHTS if verb == "stream" else SIZE_WEIGHTS)
            command = self.cluster.command(node, verb, target, size=size, seconds=self.random.choice(timeouts))
        if verb in (*CONFIRMED, "stream") and self.random.random() < 0.1:
            self.faults[command.id, node] = self.cancel(command)

    def add_fault(self):
        if not self.deck:
            peers = self.cluster.nodes[1:]
            self.deck = [("program", self.restart, [node]) for node in self.cluster.nodes]
            self.deck += [("program", self.restart_daemon, [node]) for node in self.cluster.daemons]
            self.deck += [("program", self.resubscribe, self.cluster.nodes)] * 5
            self.deck += [("link", self.drop_packets, nodes) for nodes in (["hub"], peers, peers)]
            self.deck += [("rate", self.slow_down, peers)] * (2 if self.cluster.has_slow_links else 0)
            self.deck += [("clock", self.skew_clock, peers), ("program", self.deny, ["hub"])]
            self.random.shuffle(self.deck)
        resource, fault, nodes = card = self.deck.pop()
        node = self.random.choice(nodes)
        if (resource, node) in self.faults:
            self.deck.insert(0, card)
        elif node in self.members:
            self.faults[resource, node] = fault(node)

    def pause(self, seconds=None):
        """By default, lasts for a moment, for a few seconds, or for longer than network.retain."""
        if seconds is None:
            seconds = self.choose({0: 2, 0.3: 2, 2: 3, 1.5 * self.cluster.limits.retain: 2})
        end = self.cluster.now() + seconds
        while self.cluster.now() < end:
            yield

    def subscribe(self, node, channel):
        delay = self.choose({0: 2, 0.002: 1, 0.02: 1})
        self.cluster.subscribe(node, channel, delay, self.random.choice(("inline", "deferred")))

    def start(self, node):
        self.cluster.start(node)
        self.add_traffic(node)
        for channel in SUBSCRIBE_VERBS:
            self.subscribe(node, channel)
        while not self.cluster.programs[node].is_started:
            yield

    def load(self, node, channel):
        """Ensures that the node has unhandled work when a fault hits it."""
        sender = self.random.choice(self.members)
        verbs = {"data": ("send", "send", "send_acked"), "news": ("publish",), "work": ("request",), "pipe": ("stream",)}
        if self.cluster.programs[sender].is_running:
            for verb in self.random.choices(verbs[channel], k=2 if channel == "pipe" else 15):
                self.cluster.command(sender, verb, "-" if verb == "publish" else node,
                                     size=300_000 if verb == "stream" else 32, seconds=0.05 if verb in QUEUED else 5)
        yield from self.pause(self.random.choice((0, TICK_SECONDS)))

    def restart(self, node):
        yield from self.load(node, self.random.choice(list(SUBSCRIBE_VERBS)))
        with self.cluster.fault("down", node):
            if self.random.random() < 0.3:
                self.cluster.kill(node)
            else:
                self.add_traffic(node)
                self.cluster.close(node, linger=self.random.choice((0, 0.1, 3)))
            while not self.cluster.has_exited(node):
                yield
            yield from self.pause()
            yield from self.start(node)

    def restart_daemon(self, node):
        yield from self.load(node, self.random.choice(list(SUBSCRIBE_VERBS)))
        daemon, signum = self.cluster.daemons[node], self.random.choice((signal.SIGTERM, signal.SIGKILL))
        with self.cluster.fault("daemon", node):
            daemon.process.send_signal(signum)
            while (status := daemon.process.poll()) is None:
                yield
            assert status in (0, -signal.SIGKILL), f"the daemon of {node} exited with status {status}"
            yield from self.pause()
            daemon.up()

    def resubscribe(self, node):
        channel = self.random.choice(list(SUBSCRIBE_VERBS))
        yield from self.load(node, channel)
        with self.cluster.fault(f"unsubscribed from {channel}", node):
            self.cluster.command(node, "unsubscribe", channel=channel)
            yield from self.pause()
            self.subscribe(node, channel)

    def cancel(self, command):
        yield from self.pause(self.random.choice((0, 0.1)))
        if command.program.is_running:
            self.cluster.command(command.program.node, "cancel", command.id)

    def drop_packets(self, node):
        kind, ratio = self.choose({("outage", 1): 3, ("loss", 0.2): 1})
        with self.cluster.fault(kind, node):
            self.cluster.set_loss(node, ratio)
            yield from self.pause(0.5)
            yield from self.pause()
            self.cluster.set_loss(node, 0)

    def slow_down(self, node):
        """The checker allows nothing more during this fault, because a slow peer is not a dead one."""
        with self.cluster.fault("slow", node):
            self.cluster.set_rate(node, self.random.choice((128_000, 256_000)))
            yield from self.pause(self.random.choice((5, 1.5 * self.cluster.limits.retain)))
            self.cluster.set_rate(node, 0)

    def skew_clock(self, node):
        with self.cluster.fault("clock", node):
            self.cluster.set_clock(node, self.random.choice((-600, 600)))
            yield from self.pause(2 * self.cluster.limits.retain)
            self.cluster.set_clock(node, 0)

    def deny(self, _hub):
        node = self.random.choice(self.members)
        yield from self.load(node, self.random.choice(list(SUBSCRIBE_VERBS)))
        with self.cluster.fault("denied", node):
            self.cluster.allow([other for other in self.cluster.nodes if other != node])
            yield from self.pause()
            self.cluster.allow(["*"])

    def remove(self, node):
        """Revokes the node, which keeps running, or stops it."""
        yield from self.load(node, "pipe")
        while ("program", node) in self.faults or ("program", "hub") in self.faults:
            yield
        kind, action = self.choose({("revoked", self.cluster.revoke): 2, ("down", self.cluster.kill): 1,
                                    ("down", self.cluster.close): 1})
        self.cluster.history.faults.append(Fault(kind, node, self.cluster.now()))
        action(node)

    def probe(self):
        """Retries every operation between all members until it works, and returns the rest as violations."""
        pairs = [(node, peer) for node in self.members for peer in self.members if node != peer]
        flows = [(node, verb, peer) for node, peer in pairs for verb in ("send", "send_acked", "request", "stream")]
        flows += [(node, *call) for node in self.members
                  for call in (("publish", "-"), ("request", "@any"), ("send_acked", "@any"), ("send_master", "@master"))]
        attempts = {flow: [] for flow in flows}

        def worked(command):
            receivers = len(self.members) if command.verb == "publish" else 0 if command.verb == "stream" else 1
            return command.result == "OK" and len(command.all("handled")) >= receivers

        def retry():
            for flow, commands in list(attempts.items()):
                if any(map(worked, commands)):
                    del attempts[flow]
                elif not commands or commands[-1].result:
                    commands.append(self.cluster.command(*flow, seconds=5))
            return not attempts

        self.cluster.wait_until(retry, interval=1)
        return [(f"{verb} does not work after the faults", commands[-1]) for (_, verb, _), commands in attempts.items()]


class ProducerFaults(Schedule):
    """The first peer sends long jobs, and keeps restarting or losing its link. The other peers only work."""

    def run(self, seconds):
        cluster, (hub, producer, *workers) = self.cluster, self.cluster.nodes
        for node in (hub, *workers, producer):
            cluster.start(node)
        for node in workers:
            cluster.subscribe(node, "data", self.random.choice((0.01, 3, 10, 50)), "deferred", self.random.choice((1, 4)))
        cluster.sleep(10)
        end = cluster.now() + seconds
        while cluster.now() < end:
            for _ in range(self.random.randrange(4)):
                cluster.command(producer, "send_durable", self.random.choice(("@any", "@any", self.random.choice(workers))))
            cluster.sleep(self.random.choice((0.01, 0.05, 1, 6)))
            for _ in self.random.choice((self.restart, self.restart, self.drop_packets))(producer):
                cluster.sleep(TICK_SECONDS)
        jobs = [command for command in cluster.history.commands if command.verb == "send_durable" and command.result]
        # The slowest worker may have got all of them.
        for _ in jobs:
            cluster.wait_until(lambda: all(job.first("handled") for job in jobs), interval=1)
        cluster.sleep(30)  # for any repetition to arrive
        cluster.check(counts_bytes=False)  # that limit allows for a few starts, not for dozens
        return jobs

    def load(self, node, channel):
        yield from ()

    def start(self, node):
        self.cluster.start(node)
        while not self.cluster.programs[node].is_started:
            yield

    def add_traffic(self, node):
        pass
