"""With either backend, locks are exclusive and their tokens increase while processes and links fail.

All hubs compete for two locks. One changes hands constantly. The other is held until a fault takes it away, by
a job that ignores SIGTERM.
"""
import contextlib
import os
import random
import signal
import subprocess
import threading
import time

import pytest

from support.etcd import ADDRESSES, EtcdCluster
from support.hub_cluster import FaultInjector, HubCluster
from support.lock_history import Event, LockHistory, violations
from support.polling import TIMEOUT, wait_for

HUBS = 3
LONGER_THAN_LEASE = 12  # seconds


class LockFaults(FaultInjector):
    def __init__(self, cluster, rng, etcd, history):
        super().__init__(cluster, rng)
        self.etcd, self.history = etcd, history

    def essential(self):
        etcd_faults = [self.kill_etcd_leader, self.partition_etcd_leader] if self.etcd else [self.inject]
        return [*etcd_faults, self.kill_master, self.freeze_holder]

    def all(self):
        etcd_faults = [self.stop_etcd_leader, self.etcd.revoke_master_lease] if self.etcd else []
        return [*self.essential(), *etcd_faults, self.isolate_holder, self.inject, self.inject]

    def holder(self):
        name = self.history.events()[-1].host
        return next(hub for hub in self.cluster.hubs if hub.name == name)

    def kill_master(self):
        self.kill(next((hub for hub in self.cluster.hubs if hub.is_master()), None))

    def isolate_holder(self):
        hub = self.holder()
        hub.cut(self.cluster.hubs + (self.etcd.members if self.etcd else []))
        time.sleep(LONGER_THAN_LEASE)
        hub.cut([])

    def freeze_holder(self):
        self.freeze(self.holder().ns.pids())

    def stop_etcd_leader(self):
        self.freeze([self.etcd.leader().process.pid])

    @staticmethod
    def freeze(pids):
        for signum, seconds in ((signal.SIGSTOP, LONGER_THAN_LEASE), (signal.SIGCONT, 0)):
            for pid in pids:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signum)
            time.sleep(seconds)

    def kill_etcd_leader(self):
        leader = self.etcd.leader()
        leader.kill()
        self.pause(2, 4)
        leader.start()

    def partition_etcd_leader(self):
        leader = self.etcd.leader()
        leader.cut([address for address in ADDRESSES if address != leader.address])
        self.pause(3, 5)
        leader.cut([])


def repeat_job(hub, arguments, stop):
    while not stop.wait(0.2):
        process = hub.start(*arguments, stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        while process.poll() is None:
            if stop.wait(0.1):
                process.kill()


class Workload:
    def __init__(self, cluster, workdir, etcd, seed):
        self.cluster, self.stop = cluster, threading.Event()
        self.short, self.long = LockHistory(workdir, "short"), LockHistory(workdir, "long")
        self.faults = LockFaults(cluster, random.Random(seed), etcd, self.long)

    def start(self):
        for hub in self.cluster.hubs:
            threading.Thread(target=hub.listen, args=(self.stop,), daemon=True).start()
            for job in (self.short.job(hub.name, 0.5), self.long.job(hub.name, 86400, ignore_sigterm=True)):
                threading.Thread(target=repeat_job, args=(hub, job, self.stop), daemon=True).start()
        if not self.faults.etcd:
            first = self.cluster.hubs[0]
            wait_for("all hubs vote", lambda: first.cli("master", "--json", check=False).count('"voter"') == HUBS)
        wait_for("the locks are granted", lambda: self.short.events() and self.long.events())

    def check(self):
        seen = len(self.short.events())
        wait_for("each host gets the lock again",
                 lambda: len({event.host for event in self.short.events()[seen:]}) == HUBS, TIMEOUT)
        for history in (self.short, self.long):
            assert not violations(history.events())


@pytest.fixture(params=["raft", pytest.param("etcd", marks=pytest.mark.requires("etcd"))])
def workload(request, ginnel, workdir, seed):
    with HubCluster(ginnel, workdir, HUBS) as cluster:
        etcd = EtcdCluster(cluster, workdir) if request.param == "etcd" else None
        cluster.settings = etcd.settings if etcd else {}
        cluster.bootstrap()
        workload = Workload(cluster, workdir, etcd, seed)
        try:
            workload.start()
            yield workload
        finally:
            workload.stop.set()


def test_checker_detects_violations():
    first, second = Event(1, "a", "1"), Event(2, "b", "2")
    assert not violations([first, first, second, second])
    assert "overlap" in violations([first, second, first])[0]
    assert "token" in violations([second, first])[0]
    assert "token" in violations([first, first._replace(job="3")])[0]


@pytest.mark.netns
def test_history(workload):
    for fault in workload.faults.essential():
        fault()
    wait_for("the faults move the lock", lambda: len(set(workload.long.events())) > 1)
    workload.check()


@pytest.mark.netns
@pytest.mark.soak
def test_long_history(workload, soak_seconds):
    faults, end = workload.faults, time.monotonic() + soak_seconds / 2
    while time.monotonic() < end:
        for fault in faults.rng.sample(faults.all(), 3):
            print(fault.__name__)
            fault()
            faults.pause(0, 2)
        workload.check()
    print(len(set(workload.short.events())), "short and", len(set(workload.long.events())), "long grants")
