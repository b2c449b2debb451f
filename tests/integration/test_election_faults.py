"""Master election while hubs are randomly killed, paused and partitioned.

Each hub that considers itself Master keeps incrementing a fenced counter, sometimes stalling for seconds
between the read and the write. The test prints how long a healthy majority had no Master, and checks that:

- no two hubs use the same fencing token, and no increment is lost
- all hubs agree on one Master once the faults stop
- a peer revoked on one hub loses all its sessions
- messages around a ring of peers, half of them relay-only, arrive exactly once and in order
"""
import random
import threading
import time

import pytest

from support.hub_cluster import POLL_INTERVAL, FaultInjector, HubCluster
from support.polling import wait_until

pytestmark = pytest.mark.netns

GAPS_TO_PRINT = 12


class FencedCounter:
    """A counter that rejects reads and writes with a fencing token below the highest one seen."""

    def __init__(self):
        self.lock, self.max_fence, self.writers = threading.Lock(), 0, {}
        self.numbers, self.rejected = [0], 0

    def check_fence(self, fence):
        self.rejected += fence < self.max_fence
        self.max_fence = max(self.max_fence, fence)
        return fence == self.max_fence

    def read(self, fence):
        with self.lock:
            return self.numbers[-1] if self.check_fence(fence) else None

    def write(self, fence, number, hub):
        with self.lock:
            if self.check_fence(fence):
                self.numbers.append(number)
                self.writers.setdefault(fence, set()).add(hub)

    def lost_updates(self):
        """Returns the pairs of consecutive values that do not differ by one."""
        return [(a, b) for a, b in zip(self.numbers, self.numbers[1:]) if b != a + 1]

    def shared_fences(self):
        return {fence: hubs for fence, hubs in self.writers.items() if len(hubs) > 1}


def time_revocation(cluster):
    """Revokes the last peer. Returns the seconds until all its sessions are closed, or None on timeout."""
    *others, revoked = cluster.peers
    started_at = time.monotonic()
    cluster.hubs[0].run("revoke", "--yes", revoked.name)
    evicted = wait_until(lambda: all(node.peer_status(revoked).get("state", "down") != "online"
                                     for node in others + cluster.hubs))
    return time.monotonic() - started_at if evicted else None


def measure_leaderless_gaps(cluster, voters, gaps, injector, stop):
    """Appends (duration, preceding fault) to `gaps` for each period in which a healthy majority has no Master."""
    since, cause = None, ""
    while not stop.wait(POLL_INTERVAL):
        group = cluster.majority(voters)
        if group and not any(hub.is_master() for hub in group):
            if not since:
                since, cause = time.monotonic(), injector.last
            continue
        if since and group:
            gaps.append((time.monotonic() - since, cause))
        since = None


def run_with_faults(cluster, exit_stack, seconds, seed):
    cluster.bootstrap()
    store, stop, gaps = FencedCounter(), threading.Event(), []
    exit_stack.callback(stop.set)
    threads = [threading.Thread(target=hub.listen, args=(stop,), daemon=True) for hub in cluster.hubs]
    threads += [threading.Thread(target=hub.write, args=(store, stop), daemon=True) for hub in cluster.hubs]
    for thread in threads:
        thread.start()
    cluster.start_ring_traffic(stop)
    voter_count = len(cluster.hubs) - (len(cluster.hubs) + 1) % 2
    assert wait_until(lambda: len(cluster.voters()) == voter_count), f"expected {voter_count} voters"
    voters = cluster.voters()
    injector, deadline = FaultInjector(cluster, random.Random(seed)), time.monotonic() + seconds
    monitor = threading.Thread(target=measure_leaderless_gaps, args=(cluster, voters, gaps, injector, stop),
                               daemon=True)
    monitor.start()
    while time.monotonic() < deadline:
        injector.inject()
        injector.pause(0, 2)
    assert (wait_until(lambda: len({hub.master_info.get("id") for hub in cluster.hubs}) == 1
            and sum(hub.is_master() for hub in cluster.hubs) == 1)), "the hubs disagree on the Master"
    stop.set()
    monitor.join()
    assert wait_until(lambda: not cluster.missing_messages()), \
        f"messages lost, duplicated or reordered: {cluster.missing_messages()}"
    if cluster.peers:
        elapsed = time_revocation(cluster)
        assert elapsed is not None, "the revoked peer still has a session"
    print(f"        faults: {injector.counts}; seed {seed}")
    print(f"        {len(store.writers)} fences, counted to {store.numbers[-1]}, {store.rejected} reads and "
          "writes rejected as stale")
    assert store.writers and not store.shared_fences(), store.shared_fences() or ""
    assert not store.lost_updates(), store.lost_updates() or ""
    gaps.sort()
    if gaps:
        print(f"        {len(gaps)} periods with a healthy majority but no Master: "
              f"median {gaps[len(gaps) // 2][0]:.2f} s, p99 {gaps[len(gaps) * 99 // 100][0]:.2f} s; "
              "the longest:")
        for seconds, cause in reversed(gaps[-GAPS_TO_PRINT:]):
            print(f"        {seconds:5.2f} s, after: {cause}")


def test_three_hubs(ginnel, workdir, exit_stack, seed):
    cluster = exit_stack.enter_context(HubCluster(ginnel, workdir, 3, peers=4))
    run_with_faults(cluster, exit_stack, 25, seed)


@pytest.mark.soak
def test_five_hubs(ginnel, workdir, exit_stack, soak_seconds, seed):
    cluster = exit_stack.enter_context(HubCluster(ginnel, workdir, 5, peers=20))
    cluster.settings["hub.election_timeout"] = "150ms"
    run_with_faults(cluster, exit_stack, soak_seconds, seed)
