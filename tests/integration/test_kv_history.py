"""Histories of the key-value store from real processes must be linearizable, with SQLite and with etcd."""
import collections
import contextlib
import dataclasses
import itertools
import os
import random
import signal
import subprocess
import sys
import time

import pytest

from support import TESTS_DIR
from support.etcd import EtcdCluster
from support.hub_cluster import HubCluster, drop_packets_from
from support.kv.checker import Violation, check
from support.kv.history import OK, REFUSALS, UNKNOWN, History, Operation
from support.polling import TIMEOUT, wait_for


class Client:
    """A process of support/kv/client.py."""

    def __init__(self, node, mode, arguments, python_path):
        self.name, self.log = node.name, f"{node.dir}-client.log"
        self.command = node.ns.command(sys.executable, "-m", "support.kv.client", mode, node.dir, *arguments)
        self.environment = os.environ | {"PYTHONPATH": python_path}
        self.start()

    def start(self):
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(self.command, cwd=TESTS_DIR, env=self.environment, stderr=log)

    def kill(self):
        self.process.kill()
        assert self.process.wait() == -signal.SIGKILL, f"the client on {self.name} failed"


class Network:
    """Clients attach to the first hub and to a peer. Two more peers are embedded in their clients."""

    def __init__(self, cluster, backend, workdir, python_path):
        self.workdir, self.python_path, self.runs = workdir, python_path, itertools.count()
        self.etcd = EtcdCluster(cluster, workdir) if backend == "etcd" else None
        cluster.settings = self.etcd.settings if self.etcd else {}
        cluster.bootstrap()
        self.hubs, self.peers = cluster.hubs, cluster.peers
        self.hosts = self.hubs + self.peers + (self.etcd.members if self.etcd else [])
        if self.etcd:
            self.hubs[0].run("kv", "move", "etcd")
        for peer in self.peers[1:]:
            peer.stop()

    def start_client(self, node, *arguments):
        return Client(node, "embedded" if node in self.peers[1:] else "attached", arguments, self.python_path)


class Run:
    """One history, on keys of its own."""

    def __init__(self, network, seed):
        name = f"run{next(network.runs)}"
        self.network, self.seed, self.prefix, self.clients = network, seed, name + "/", []
        self.history = History(f"{network.workdir}/{name}.history")

    def start(self, nodes, workload):
        self.clients = [self.network.start_client(node, self.history.path, self.prefix, str(self.seed), workload)
                        for node in nodes]

    def complete(self, nodes, workload):
        self.start(nodes, workload)
        assert not any([client.process.wait(3 * TIMEOUT) for client in self.clients])

    def close(self):
        for client in self.clients:
            client.process.kill()
            client.process.wait()

    def wait_for_progress(self, description, without=None):
        """Waits until each client has made a new write, and its watch has reported one."""
        since, names = time.monotonic(), {client.name for client in self.clients} - {without}

        def has_progressed():
            assert all(client.process.poll() is None for client in self.clients)
            recent = [op for op in self.history.read() if op.outcome == OK and op.end > since]
            writes = [op for op in recent if op.is_write and op.start > since and not op.request_id]
            return names <= {op.client for op in writes} and names <= {
                op.client for op in recent if op.kind == "watch" and op.revision >= writes[0].revision}

        wait_for(description, has_progressed, TIMEOUT)
        print(f"{description}: {time.monotonic() - since:.1f} s")


@pytest.fixture(scope="module", params=["sqlite", pytest.param("etcd", marks=pytest.mark.requires("etcd"))])
def network(request, ginnel, artifact, module_workdir):
    workdir = f"{module_workdir}/{request.param}"
    os.mkdir(workdir)
    with HubCluster(ginnel, workdir, 2, peers=3) as cluster:
        yield Network(cluster, request.param, workdir, artifact("python"))


@contextlib.contextmanager
def killed(victims, restart):
    for victim in victims:
        victim.kill()
    yield
    for victim in victims:
        restart(victim)


@contextlib.contextmanager
def paused(victim):
    victim.process.send_signal(signal.SIGSTOP)
    yield
    victim.process.send_signal(signal.SIGCONT)


@contextlib.contextmanager
def partitioned(victim, others, one_way=False):
    """With `one_way`, the victim still receives requests, and only its replies are lost."""
    others = [other for other in others if other is not victim]
    for other in others:
        drop_packets_from(other.ns, [victim.address])
    if not one_way:
        drop_packets_from(victim.ns, [other.address for other in others])
    yield
    for host in (victim, *others):
        drop_packets_from(host.ns, [])


@contextlib.contextmanager
def crashed_before_replying(hub, others):
    with partitioned(hub, others, one_way=True):
        yield
        hub.kill()
    HubCluster.start(hub)


def faults(network, clients, rng):
    etcd, hub = network.etcd, rng.choice(network.hubs) if network.etcd else network.hubs[0]
    yield "kill all hubs", lambda: killed(network.hubs, HubCluster.start)
    yield "pause a hub", lambda: paused(hub)
    yield "isolate a hub", lambda: partitioned(hub, network.hosts)
    yield "lose a hub's replies", lambda: partitioned(hub, network.hubs + network.peers, one_way=True)
    yield "kill a hub before it replies", lambda: crashed_before_replying(hub, network.hubs + network.peers)
    yield "kill a client's daemon", lambda: killed(network.peers[:1], HubCluster.start)
    yield "kill a client", lambda: killed([rng.choice(clients)], Client.start)
    yield "pause a client", lambda: paused(rng.choice(clients))
    if etcd:
        yield "kill etcd", lambda: killed(etcd.members, lambda member: member.start())
        yield "pause etcd's leader", lambda: paused(etcd.leader())
        yield "cut etcd's leader off from its followers", lambda: partitioned(etcd.leader(), etcd.members)


def with_stale_read(history, writes):
    """Makes the last get of the key of `writes` return the value before the last one that preceded it."""
    read = max((op for op in history if op.kind == "get" and writes[0].key in op.entries), key=lambda op: op.start)
    stale = [write for write in writes if write.end < read.start][-2]
    return [dataclasses.replace(op, entries={op.key: [stale.value, stale.revision]}) if op is read else op for op in history]


def run_faults(network, seed, fault_seconds):
    rng = random.Random(seed)
    with contextlib.closing(Run(network, seed)) as run:
        run.start([network.hubs[0], *network.peers], "random")
        run.wait_for_progress(f"start with seed {seed}")
        schedule = list(faults(network, run.clients, rng))
        for name, fault in rng.sample(schedule, len(schedule)):
            with fault():
                time.sleep(rng.uniform(*fault_seconds))
            run.wait_for_progress(f"recovery from '{name}'")
        for hub in network.hubs if network.etcd else network.hubs[1:]:
            with killed([hub], HubCluster.start):
                run.wait_for_progress(f"service without {hub.name}", without=hub.name)
        run.wait_for_progress("recovery")
        for client in run.clients:
            client.kill()
        run.complete(network.hubs[1:], "audit")

    history = run.history.read()
    outcomes = collections.Counter(operation.outcome for operation in history if operation.is_write)
    print(f"{len(history)} operations; writes: {dict(outcomes)}")
    increments = check(history)[run.prefix + "counter"]
    assert [int(write.value.split()[0]) for write in increments] == list(range(1, len(increments) + 1))
    assert {OK, UNKNOWN, *REFUSALS} <= set(outcomes)
    with pytest.raises(Violation, match="real-time order"):
        check(with_stale_read(history, increments))


@pytest.mark.netns
def test_counter_under_a_lock_is_exact(network, seed):
    with contextlib.closing(Run(network, seed)) as run:
        run.complete(network.peers, "count")
    check(run.history.read())
    assert network.hubs[1].run("kv", "get", run.prefix + "counter").strip() == "300"


@pytest.mark.netns
def test_faults(network, seed):
    run_faults(network, seed, (1, 3))


@pytest.mark.netns
@pytest.mark.soak
def test_soak(network, seed, soak_seconds):
    deadline, seeds = time.monotonic() + soak_seconds / 2, itertools.count(seed)
    while time.monotonic() < deadline:
        run_faults(network, next(seeds), (0.1, 15))


def put(start, value, revision=0, outcome=OK, **fields):
    return Operation("put", "k", start, start + 1, outcome, revision, value=value, **fields)


def delete(start, revision):
    return Operation("delete", "k", start, start + 1, OK, revision)


def get(start, *entry):
    return Operation("get", "k", start, start + 1, OK, entries={"k": list(entry)} if entry else {})


def snapshot(kind, start, revision, *entry):
    return dataclasses.replace(get(start, *entry), kind=kind, revision=revision)


# Each follows put(0, "a", 1, fence=5), and is valid without its last operation.
ANOMALIES = {
    "stale get": [put(2, "b", 2), get(2.5, "a", 1), get(4, "a", 1)],
    "stale list": [put(2, "b", 2), snapshot("list", 4, 1, "a", 1)],
    "lost write": [get(2)],
    "read from the future": [put(4, "b", 2), get(2, "b", 2)],
    "reads go backward": [put(2, "b", outcome=UNKNOWN), get(4, "a", 1), get(6, "b", 2), get(8, "a", 1)],
    "revisions go backward": [put(2, "b", 3), put(4, "c", 2)],
    "shared revision": [put(0, "b", 1)],
    "applied twice": [put(2, "b", outcome=UNKNOWN), get(4, "b", 2), get(6, "b", 3)],
    "retry applied again": [put(2, "b", 2, request_id="x"), put(4, "b", 3, request_id="x")],
    "failed write applied": [put(2, "b", outcome="UNAVAILABLE"), get(4, "b", 2)],
    "two swaps win": [put(2, "b", 2, expected_revision=1), put(2, "c", 3, expected_revision=1)],
    "spurious conflict": [put(2, "b", outcome="CONFLICT", expected_revision=1)],
    "old token accepted": [put(2, "b", 2, fence=4)],
    "watch misses a delete": [delete(2, 2), snapshot("watch", 2, 2, "a", 1)],
    "hidden put applied twice": [put(2, "b", outcome=UNKNOWN), delete(4, 2), delete(6, 4), delete(8, 6)],
}


@pytest.mark.parametrize("name", ANOMALIES)
def test_checker_detects(name):
    history = [put(0, "a", 1, fence=5), *ANOMALIES[name]]
    check(history[:-1])
    with pytest.raises(Violation):
        check(history)
