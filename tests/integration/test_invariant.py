"""The messaging invariant with real processes, in every mode of the library. See docs/design/testing.md."""
import json
import subprocess

import pytest

from support import SANITIZED
from support.invariant import scenarios
from support.invariant.checker import BYTES_PER_SENT_BYTE
from support.invariant.process_cluster import ProcessCluster
from support.invariant.schedule import Schedule

MODES = ["embedded", "external", "attached-external", "asyncio", "attached-asyncio", "python"]


@pytest.fixture
def schedule(private_network, artifact, workdir, exit_stack, seed):
    """The hub's worker covers the mode `attached`."""
    modes = {mode: mode for mode in MODES} | {"removed": MODES[seed % len(MODES)]}
    cluster = ProcessCluster(artifact, exit_stack, workdir, modes, retain=5, on_demand=list(modes)[seed % 2::2])
    return Schedule(cluster, seed, fault_interval=1)


@pytest.mark.netns
def test_random_schedule(schedule):
    schedule.run(40)


@pytest.mark.netns
@pytest.mark.soak
def test_long_random_schedule(schedule, soak_seconds):
    schedule.run(soak_seconds)


@pytest.mark.netns
@pytest.mark.nightly
def test_durable_message_on_a_slow_link_is_sent_once(private_network, artifact, workdir, exit_stack):
    """Only real processes have an outbox. The message takes well over a minute, and all nodes share the link."""
    def traffic_control(*arguments):
        return subprocess.run(["tc", *arguments], check=True, capture_output=True).stdout

    size, rate = 2_500_000, 256_000
    cluster = ProcessCluster(artifact, exit_stack, workdir, {"a": "embedded", "b": "embedded"})
    for node in "ab":
        cluster.start(node)
    cluster.subscribe("b", "data")
    scenarios.connect(cluster, "a", "send_acked", "b")
    traffic_control("qdisc", "add", "dev", "lo", "root", "tbf", "rate", f"{rate}bit", "burst", "4k", "limit", "32k")

    def is_within_bound():
        return json.loads(traffic_control("-s", "-j", "qdisc", "show", "dev", "lo"))[0]["bytes"] < BYTES_PER_SENT_BYTE * size

    message = cluster.command("a", "send_durable", "b", size=size)
    deadline = cluster.now() + 8 * size / rate + 2 * cluster.limits.recovery
    while not message.first("handled") and is_within_bound() and cluster.now() < deadline:
        cluster.sleep(1)
    # This waits behind any further copy, because they share a KCP stream.
    last = cluster.command("a", "send_acked", "b", seconds=600)
    while not last.result and is_within_bound():
        cluster.sleep(1)
    assert is_within_bound() and last.result == "OK" and len(message.all("received")) == 1
    cluster.check()


def test_a_wait_does_not_depend_on_the_wall_clock(artifact, workdir, exit_stack):
    """The workers' wall clock is an hour ahead of the kernel's, as if it had been set back during each wait."""
    cluster = ProcessCluster(artifact, exit_stack, workdir, {"a": "embedded", "b": "embedded"})
    for node in "ab":
        cluster.start(node)
    cluster.subscribe("b", "data", delay=600, style="deferred")
    message = cluster.command("a", "send", "b", seconds=5)
    assert cluster.wait_until(lambda: message.first("received"))
    cluster.close("a", linger=1)
    assert cluster.wait_until(lambda: cluster.has_exited("a"))


@pytest.fixture
def cluster(artifact, workdir, exit_stack, mode):
    cluster = ProcessCluster(artifact, exit_stack, workdir, {"a": "embedded", "b": mode, "c": mode})
    for node in "abc":
        cluster.start(node)
    return cluster


@pytest.mark.parametrize("mode, style", [("external", "inline"), ("attached", "inline"), ("python", "inline"),
                                         ("asyncio", "inline"), ("asyncio", "deferred")])
class TestHandlers:
    """These count operations instead of measuring rates, which depend on the host's load."""

    def test_orderly_restart_loses_no_message(self, cluster, style):
        scenarios.orderly_restart(cluster, style, restarts=1)

    def test_rolling_restart_fails_no_request(self, cluster, style):
        scenarios.rolling_restart(cluster, style)

    def test_overloaded_handler_works_on_requests_that_succeed(self, cluster, style):
        # The handler must be the bottleneck, and a sanitized transport is slow.
        for size in (32, 10_000 if SANITIZED else 100_000):
            requests = scenarios.overload(cluster, style, size, seconds=5)
            handled = [command for command in requests if command.first("handled")]
            assert sum(command.result == "OK" for command in handled) > 0.75 * len(handled)
        cluster.check()

    def test_backlog_does_not_delay_another_sender(self, cluster, style):
        for verb in ("send", "request"):
            assert scenarios.delay_behind_backlog(cluster, verb, style, size=32) <= 30, verb
        cluster.check()
