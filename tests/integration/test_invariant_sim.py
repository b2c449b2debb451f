"""The messaging invariant in virtual time. See docs/design/testing.md."""
import contextlib
import itertools
import time

import pytest

from support.invariant import scenarios
from support.invariant.schedule import ProducerFaults, Schedule
from support.invariant.sim_cluster import SimCluster


def run_schedule(artifact, seed, seconds=90):
    print(f"replay: pytest 'tests/integration/test_invariant_sim.py::test_random_schedule[0]' --seed={seed}")
    with contextlib.ExitStack() as stack:
        cluster = SimCluster(artifact, stack, "abcd", seed, retain=30 if seed % 3 == 0 else 5,
                             watch_limit=0 if seed % 4 < 2 else 256)
        Schedule(cluster, seed, fault_interval=1 if seed % 2 else 4).run(seconds)
    return cluster.history


@pytest.mark.parametrize("offset", range(12))
def test_random_schedule(artifact, seed, offset):
    run_schedule(artifact, seed + offset)


@pytest.mark.soak
def test_many_random_schedules(artifact, seed, soak_seconds):
    end = time.monotonic() + soak_seconds
    for next_seed in itertools.takewhile(lambda _: time.monotonic() < end, itertools.count(seed)):
        run_schedule(artifact, next_seed)


@pytest.mark.parametrize("offset", range(6))
def test_producer_faults_repeat_no_job(artifact, exit_stack, seed, offset):
    cluster = SimCluster(artifact, exit_stack, "pabc", seed + offset, retain=30 if offset % 2 else 5)
    jobs = ProducerFaults(cluster, seed + offset, fault_interval=None).run(180)
    assert jobs and all(len(job.all("received")) == 1 for job in jobs)


def test_seed_determines_the_history(artifact, seed):
    first, second = (run_schedule(artifact, seed, seconds=15) for _ in range(2))
    assert list(map(repr, first.commands)) == list(map(repr, second.commands))


@pytest.fixture
def cluster(artifact, exit_stack, seed):
    """The peer named "new" has enrolled, but has never run."""
    cluster = SimCluster(artifact, exit_stack, ["a", "b", "c", "new"], seed)
    for node in cluster.nodes[:-1]:
        cluster.start(node)
    cluster.sleep(10)
    return cluster


def test_orderly_restart_loses_no_message(cluster):
    scenarios.orderly_restart(cluster, "inline", restarts=3)


def test_backlog_is_reported_if_the_receiver_never_returns(cluster):
    cluster.subscribe("b", "data", delay=0.5)
    messages = scenarios.offer(cluster, 20, lambda: cluster.command("a", "send", "b"), seconds=1)
    cluster.close("b", linger=2)
    cluster.check()
    assert messages[-1].first("undelivered").details[1] == "not_sent"


@pytest.mark.parametrize("peer", ["hub", "b"])
def test_waits_end_if_the_peer_responds_only_with_rejections(cluster, peer):
    cluster.subscribe(peer, "data")
    scenarios.offer(cluster, 1, lambda: cluster.command("a", "send", peer), seconds=10)
    cluster.revoke("a")
    cluster.sleep(1)
    messages = scenarios.offer(cluster, 1, lambda: cluster.command("a", "send", peer), seconds=90)
    cluster.sleep(cluster.limits.retain + 5)
    assert all(message.first("undelivered") for message in messages)
    cluster.check()


@pytest.mark.parametrize("verb, channel", [("send", "data"), ("request", "work")])
def test_first_packet_is_not_repeated_to_a_restarted_peer(cluster, verb, channel):
    """The peer handles it and crashes, and its HELLO is lost."""
    cluster.subscribe("b", channel)
    cluster.start("new")
    command = cluster.command("new", verb, "b", seconds=60)
    assert cluster.wait_until(lambda: command.first("handled"), interval=0.001)
    cluster.set_loss("new", 1)
    cluster.kill("b")
    cluster.sleep(0.5)
    cluster.start("b")
    cluster.subscribe("b", channel)
    cluster.set_loss("new", 0)
    cluster.sleep(40)
    cluster.check()


def test_node_reconnects_after_a_crash_with_a_fast_clock(cluster):
    """The crash loses the timestamp of the second handshake, and the clock has gone back since."""
    cluster.subscribe("hub", "data")
    cluster.set_clock("new", 600)
    cluster.start("new")
    cluster.sleep(2)
    cluster.set_loss("hub", 1)
    cluster.sleep(5)
    cluster.set_loss("hub", 0)
    cluster.sleep(2)
    cluster.kill("new")
    cluster.set_clock("new", 0)
    cluster.start("new")
    assert cluster.results([cluster.command("new", "send_acked", "hub", seconds=5)]) == {"OK"}
    cluster.check()


def test_no_subscriber_is_reported_only_if_none_got_the_message(cluster):
    assert cluster.results([cluster.command("a", "send_acked", "b", seconds=2)]) == {"E_NO_SUBSCRIBER"}
    message = cluster.command("a", "send_acked", "b", seconds=2)
    cluster.sleep(1)
    cluster.subscribe("b", "data", delay=2)
    assert cluster.results([message]) == {"E_TIMEOUT"}
    cluster.check()


@pytest.mark.parametrize("slow_clock", [None, "new", "b"])
def test_first_publication_reaches_an_established_subscriber(cluster, slow_clock):
    if slow_clock:
        cluster.set_clock(slow_clock, -600)
        cluster.sleep(5)
    cluster.subscribe("b", "news")
    cluster.sleep(60)
    cluster.start("new")
    calls = [cluster.command("new", "publish"), cluster.command("new", "flush", seconds=10), cluster.close("new")]
    assert cluster.results(calls) == {"OK"}
    cluster.check()


@pytest.mark.parametrize("loss, error", [(1, "E_HUB_UNREACHABLE"), (0, "E_NO_SUBSCRIBER")])
def test_publication_to_nobody_is_reported(cluster, loss, error):
    cluster.set_loss("new", loss)
    cluster.start("new")
    cluster.command("new", "publish")
    assert cluster.results([cluster.command("new", "flush", seconds=60)]) == {error}
    cluster.check()


def test_publishing_works_without_hubs(cluster):
    cluster.subscribe("b", "news")
    cluster.sleep(30)
    publications = scenarios.offer(cluster, 1, lambda: cluster.command("a", "publish"), seconds=10)
    cluster.kill("hub")
    publications += scenarios.offer(cluster, 1, lambda: cluster.command("a", "publish"), seconds=110)
    cluster.check()
    assert not [command for command in publications if not command.first("handled")]


@pytest.mark.parametrize("ending", ["close", "flush and crash"])
def test_slow_reader_gets_a_finished_stream(cluster, ending):
    cluster.subscribe("b", "pipe", delay=0.4)
    stream = cluster.command("a", "stream", "b", size=900_000, seconds=5)
    assert cluster.wait_until(lambda: stream.first("finished"))
    if ending == "close":
        assert cluster.results([cluster.close("a")]) == {"OK"}
    else:
        assert cluster.results([cluster.command("a", "flush", seconds=10)]) == {"OK"}
        cluster.kill("a")
    cluster.check()
    assert stream.first("read").details == ["OK", str(stream.size)]


@pytest.mark.parametrize("victim", ["a", "b"], ids=["writer", "reader"])
def test_stream_fails_when_its_peer_is_killed(cluster, victim):
    cluster.subscribe("b", "pipe", delay=0.1)
    stream = cluster.command("a", "stream", "b", size=20_000_000, seconds=5)
    cluster.sleep(2)
    cluster.kill(victim)
    cluster.check()
    assert stream.first("read" if victim == "a" else "done").details[0] == "E_UNREACHABLE"


@pytest.mark.parametrize("peer", ["hub", "b"])
def test_stream_of_a_revoked_node_fails_without_the_long_silence(cluster, peer):
    cluster.subscribe(peer, "pipe", delay=0.1)
    stream = cluster.command("a", "stream", peer, size=20_000_000, seconds=5)
    cluster.sleep(2)
    cluster.revoke("a")
    assert cluster.results([stream]) == {"E_UNREACHABLE"}
    cluster.check()


@pytest.mark.parametrize("rate", [128_000, 256_000])
@pytest.mark.parametrize("verb, channel", [("send", "data"), ("send_acked", "data"), ("request", "work"), ("stream", "pipe")])
def test_long_transfer_on_a_slow_link_is_sent_once(cluster, verb, channel, rate):
    cluster.subscribe("b", channel)
    cluster.set_rate("a", rate)
    command = cluster.command("a", verb, "b", size=700_000, seconds=120)
    cluster.check()
    assert command.result == "OK" and not command.first("undelivered")


@pytest.mark.parametrize("style", ["inline", "deferred"])
def test_rolling_restart_fails_no_request(cluster, style):
    scenarios.rolling_restart(cluster, style)


@pytest.mark.parametrize("size", [32, 200_000])
def test_goodput_stays_near_capacity_at_twice_the_load(cluster, size):
    requests = scenarios.overload(cluster, "inline", size, seconds=16)
    assert sum(command.result == "OK" for command in requests) >= 0.9 * len(requests) / 2
    cluster.check()


@pytest.mark.parametrize("size", [32, 30_000])
@pytest.mark.parametrize("verb", ["send", "send_acked", "request"])
def test_backlog_does_not_delay_another_sender(cluster, verb, size):
    assert scenarios.delay_behind_backlog(cluster, verb, "inline", size) <= 3
    cluster.check()
