"""The messaging invariant with real processes, in every mode of the library. See docs/design/testing.md."""
import pytest

from support import SANITIZED
from support.invariant import scenarios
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
