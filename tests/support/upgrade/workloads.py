"""Workloads that keep running while the nodes change their versions."""
import abc
import collections
import contextlib
import itertools
import re
import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from support import lock_history, tcp_flow
from support.invariant.cluster import SUBSCRIBE_VERBS
from support.invariant.process_cluster import WorkerProcesses
from support.upgrade.network import eventually
from support.wireguard_go import WireGuardGo


class Activity(NamedTuple):
    kind: str
    nodes: tuple  # the names of those without which it cannot work

    def __repr__(self):
        return f"{self.kind} ({', '.join(self.nodes)})"


class Workload(abc.ABC):
    @abc.abstractmethod
    def progress(self):
        """Returns a value for each Activity, such as a count of successes. In a working network, all of them keep changing."""

    def frequent_progress(self):
        """Like progress(), for the activities that succeed so often that a gap between two successes is a pause."""
        return self.progress()

    @contextlib.contextmanager
    def during(self, step):
        """Surrounds a Step and the recovery from it. Checks what must survive it, and adds the rest to its incidents."""
        yield

    @abc.abstractmethod
    def finish(self):
        """Stops the workload, and checks that nothing acknowledged was lost."""


class Repeater:
    """Calls `step(*arguments)` on a thread of its own. check() and stop() raise its exception."""

    def __init__(self, exit_stack, pause, step, *arguments):
        def repeat():
            while not self._stopping.wait(pause):
                step(*arguments)

        self._stopping = threading.Event()
        self._future = exit_stack.enter_context(ThreadPoolExecutor(1)).submit(repeat)
        exit_stack.callback(self._stopping.set)

    def check(self):
        if self._future.done():
            self._future.result()

    def stop(self):
        self._stopping.set()
        self._future.result()


class Failures:
    """The commands that have failed, and which a user would have to repeat."""

    def __init__(self):
        self.descriptions = []

    def add(self, what, result):
        if result.returncode:
            code = re.search(r"E_[A-Z_]+", result.stderr)
            self.descriptions.append(f"{what} failed with {code[0] if code else result.returncode}")

    @contextlib.contextmanager
    def during(self, step):
        known = len(self.descriptions)
        yield
        step.incidents += sorted(set(self.descriptions[known:]))


class Tcp(Workload):
    """One connection over the overlay, which must last for the whole test."""

    def __init__(self, client, server, exit_stack, kind="TCP", via=()):
        eventually(f"{client.name} reaches {server.name}",
                   lambda: " 1 received" in client.ns.run("ping", "-c1", "-W1", server.addresses[0], check=False))
        near, far = map(exit_stack.enter_context, tcp_flow.connect(client, server))
        self.ns = client.ns
        for end in (near, far):
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, b"cubic")
        self.flows = {Activity(kind, (client.name, server.name, *via)): tcp_flow.Flow(near, far, period=0.2),
                      Activity(kind, (server.name, client.name, *via)): tcp_flow.Flow(far, near, period=0.2)}

    def progress(self):
        for name, flow in self.flows.items():
            assert not flow.error, f"{name}: {flow.error}"
        return {name: flow.received for name, flow in self.flows.items()}

    def finish(self):
        for flow in self.flows.values():
            flow.finish(self.ns)


def start_phone(network, exit_stack):
    """Returns a WireGuard client that uses a file exported by the first hub."""
    config = network.hub.cli("wg", "export", "phone")
    fields = dict(re.findall(r"^(\w+) = (.*)$", config, re.M))
    phone = exit_stack.enter_context(WireGuardGo(network.phone_ns, network.workdir, "phone"))
    phone.load(re.sub(r"^(Address|DNS|MTU) .*\n", "", config, flags=re.M))
    phone.up(fields["Address"].split(", "), fields["AllowedIPs"].split(", "), int(fields["MTU"]))
    return phone


class Lock(Workload):
    """The nodes compete for one lock. An attempt may fail during a restart, but holders must never overlap."""

    def __init__(self, nodes, exit_stack, workdir):
        self.nodes, self.history = nodes, lock_history.LockHistory(workdir, "lock")
        self.failures = Failures()
        self.repeaters = [Repeater(exit_stack, 0.3, self._hold, node) for node in nodes]

    def _hold(self, node):
        self.failures.add(f"lock on {node.name}", node.call(*self.history.job(node.name, 1)))

    def during(self, step):
        return self.failures.during(step)

    def frequent_progress(self):
        """The holder keeps appending to the history, whichever node it is."""
        return {Activity("lock", tuple(node.name for node in self.nodes)): self.history.path.stat().st_size}

    def progress(self):
        for repeater in self.repeaters:
            repeater.check()
        grants = collections.Counter(event.host for event in set(self.history.events()))
        return {Activity("lock", (node.name,)): grants[node.name] for node in self.nodes}

    def finish(self):
        for repeater in self.repeaters:
            repeater.stop()
        assert not lock_history.violations(self.history.events())


class Kv(Workload):
    """Each write has a key of its own, so that a later write cannot hide its loss."""

    def __init__(self, nodes, store, exit_stack):
        self.acknowledged = {node: [] for node in nodes}  # (key, value, revision)
        self.store, self.failures = store, Failures()
        self.repeaters = [Repeater(exit_stack, 0.5, self._put, node, itertools.count()) for node in nodes]

    def _put(self, node, numbers):
        number = next(numbers)
        key, value = f"{node.name}/{number}", f"{number} from the {node.build.name} version"
        result = node.call("kv", "put", key, value)
        self.failures.add(f"kv put on {node.name}", result)
        if result.returncode == 0:
            self.acknowledged[node].append((key, value, int(result.stdout)))

    def during(self, step):
        return self.failures.during(step)

    def progress(self):
        for repeater in self.repeaters:
            repeater.check()
        return {Activity("kv", (node.name, self.store.name)): len(writes) for node, writes in self.acknowledged.items()}

    def finish(self):
        for repeater in self.repeaters:
            repeater.stop()
        for node, writes in self.acknowledged.items():
            stored = {(row["key"], row["data"], row["revision"]) for row in node.json("kv", "ls")["keys"]}
            assert not set(writes) - stored, "acknowledged writes were lost"
            revisions = [revision for _, _, revision in writes]
            assert revisions == sorted(set(revisions))


def worker_command(build, name, mode, node):
    """The worker must load the library of its own build, even if that build has been moved."""
    return node.ns.command("env", f"LD_LIBRARY_PATH={build.dir}/lib", build.dir / "invariant_worker", name, mode, node.dir)


class Messaging(WorkerProcesses, Workload):
    """Every kind of message between all workers, checked against the messaging invariant.

    A worker runs the version of its node. Before it stops, it adds messages to its outbox that nobody accepts until
    finish(), so each version inherits a filled outbox from the other.
    """
    VERBS = ("send", "send_acked", "send_durable", "request", "stream", "publish")
    PARKED_MESSAGES = 50

    def __init__(self, network, rng, exit_stack):
        self.members = {node.name: node for node in (network.hub, network.alice, network.bob, network.app)}
        super().__init__(self.members, exit_stack, network.workdir)
        self.daemons = {node.name: node for node in network.daemons}
        self.outboxes = {name: f"{node.dir}.outbox" for name, node in self.members.items()}
        self.rng, self.mutex = rng, threading.Lock()  # the mutex guards the history and the workers
        self.flows = [(verb, *pair) for verb in self.VERBS for pair in itertools.permutations(self.nodes, 2)]
        rng.shuffle(self.flows)
        for name in self.nodes:
            self._start_worker(name)
        self.repeater = Repeater(exit_stack, 0.04, self._step, itertools.cycle(self.flows))
        # Each of those flows has its turn only every few seconds, which would hide a shorter pause.
        self.frequent_flows = [("request", *pair) for pair in itertools.pairwise([*self.nodes, self.nodes[0]])]
        self.frequent_repeater = Repeater(exit_stack, 0.1, self._step, itertools.cycle(self.frequent_flows))

    def _launch(self, program):
        node = self.members[program.node]
        mode = "attached" if node.name in self.daemons else "embedded"
        self._spawn(program, worker_command(node.build, program.name, mode, node), {})

    def _start_worker(self, name):
        self.start(name)
        for channel in SUBSCRIBE_VERBS:
            self.subscribe(name, channel)

    def _step(self, flows):
        verb, sender, receiver = next(flows)
        with self.mutex:
            self.sleep(0)
            if self.programs[sender].is_running:
                seconds = {"send": 0.05, "publish": 0.05, "send_durable": 0}.get(verb, 10)
                size = self.rng.choice((32, 30_000 if verb == "stream" else 3000))
                self.command(sender, verb, "-" if verb == "publish" else receiver, size=size, seconds=seconds)

    @contextlib.contextmanager
    def stopped(self, name):
        """Stops the node's worker, if it has one, for the duration of the block. The others keep sending to it."""
        if name not in self.members:
            yield
            return
        with self.mutex:
            receivers = self.rng.choices([other for other in self.nodes if other != name], k=self.PARKED_MESSAGES)
            parked = [self.command(name, "send_durable", receiver, channel="parked") for receiver in receivers]
            assert self.results(parked) == {"OK"}
        with self.fault("down", name):
            with self.mutex:
                self.close(name, linger=1)
            eventually(f"the worker on {name} exits", lambda: self.has_exited(name))
            yield
            with self.mutex:
                self._start_worker(name)
            eventually(f"the worker on {name} starts", lambda: self.programs[name].is_started)

    def progress(self):
        return self._latest_successes(self.flows)

    def frequent_progress(self):
        return self._latest_successes(self.frequent_flows)

    def _latest_successes(self, flows):
        """Counts by command ID, which lets the search stop at the latest success of each flow."""
        self.repeater.check()
        self.frequent_repeater.check()
        latest = {}
        with self.mutex:
            for command in reversed(self.history.commands):
                if len(latest) == len(flows):
                    break
                if command.result != "OK":
                    continue
                for event in command.all("handled") + command.all("read"):
                    if (flow := (command.verb, command.program.node, event.program.node)) in flows:
                        latest.setdefault(flow, command.id)
        return {Activity(flow[0], flow[1:]): latest.get(flow, 0) for flow in flows}

    def finish(self):
        self.repeater.stop()
        self.frequent_repeater.stop()
        for name in self.nodes:
            self.command(name, "on_message", "inline", channel="parked")
        self.check()
