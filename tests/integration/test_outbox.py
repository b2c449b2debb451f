"""Durable send through the Python module, and thus through the C and C++ APIs."""
import asyncio
import contextlib
import itertools
import os
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

import pytest

from support.daemon import join
from support.polling import TIMEOUT, wait_for
from support.program import Program

NAMES = (f"name{number}" for number in itertools.count())


@pytest.fixture(scope="module")
def sink(api, shared_hub):
    with api.Node.open(dir=join(shared_hub, "sink").dir) as node:
        yield node


@pytest.fixture(scope="module", params=["embedded", "embedded-external", "attached", "attached-external"])
def node(request, api, shared_hub, bob):
    external = request.param.endswith("external")
    with (api.Node.attach(bob.dir, external) if request.param.startswith("attached")
          else api.Node.open(dir=join(shared_hub, request.param).dir, external=external)) as opened:
        yield opened


@pytest.fixture
def path(workdir):
    return Path(workdir, "outbox.db")


@pytest.fixture
def channel():
    return next(NAMES)


@pytest.fixture
def start_script(artifact, exit_stack):
    def start(source, *arguments):
        program = Program([sys.executable, "-c", source, *arguments], dict(os.environ, PYTHONPATH=artifact("python")))
        exit_stack.callback(program.wait, 0)
        return program
    return start


@contextlib.contextmanager
def fails_with(name, text=None):
    with pytest.raises(Exception, match=text) as caught:
        yield
    assert getattr(caught.value, "name", None) == name, repr(caught.value)


def record_ids(receiver, channel):
    ids = []
    receiver.on_message(channel, lambda message: ids.append(message.id))
    return ids


def deduplicated(items):
    return list(dict.fromkeys(items))


@pytest.mark.parametrize("other", ["observe", "on_message"])
def test_other_program_does_not_hide_a_failed_handler(api, sink, bob, path, channel, other):
    attempts, observed = [], []

    def fail_once(message):
        attempts.append(message.id)
        wait_for("the other program to see it", lambda: observed)
        if len(attempts) == 1:
            raise RuntimeError("expected by the test")

    with api.Node.attach(bob.dir) as observer, api.Node.attach(bob.dir) as collector, sink.open_outbox(path) as outbox:
        getattr(observer, other)(channel, observed.append)
        collector.on_message(channel, fail_once)
        sent = outbox.send("bob", channel, "job")
        outbox.flush(TIMEOUT)
    assert attempts == [sent, sent]


def test_sub_takes_durable_messages_only_with_consume(alice, bob, sink, path, channel, exit_stack):
    def start(node, *flags):
        program = Program(node.command("sub", f"{channel}.*", *flags), os.environ)
        exit_stack.callback(program.wait, 0)
        return program

    observers = [start(alice), start(bob)]
    wait_for("both observers", lambda: len(sink.diagnostics().subscribers(f"{channel}.a")) == 2)
    with sink.open_outbox(path) as outbox:
        for peer in ["bob"] + 20 * ["@any"]:
            outbox.send(peer, f"{channel}.a", peer)
        wait_for("the observer to see the named one", lambda: observers[1].lines)
        assert outbox.pending == 21
        consumer = start(bob, "--consume", "-n", "21")
        outbox.flush(TIMEOUT)
    consumer.assert_success()
    assert len(consumer.lines) == 21 and observers[0].lines == []


def test_any_goes_to_one_program_of_a_node(api, sink, bob, path, channel):
    with api.Node.attach(bob.dir) as first, api.Node.attach(bob.dir) as second, sink.open_outbox(path) as outbox:
        received = record_ids(first, channel), record_ids(second, channel)
        ids = [outbox.send("@any", channel, "job") for _ in range(20)]
        outbox.flush(TIMEOUT)
    assert sorted(received[0] + received[1]) == sorted(ids)


def test_pipelined_sends_arrive_in_order(api, node, sink, path, channel):
    received, results = record_ids(sink, channel), []
    with node.open_outbox(path) as outbox:
        for _ in range(2000):
            api.start(outbox.send, "sink", channel, "x").then(results.append)
        last = outbox.send("sink", channel, "")
        outbox.flush(TIMEOUT)
        assert outbox.pending == 0 and len(set(received)) == 2001
    wait_for("all callbacks", lambda: node.fileno() >= 0 and node.poll(0.1) or len(results) == 2000)
    assert received == [*results, last]


@pytest.mark.parametrize("peer", ["sink", "@any"])
def test_reopening_resumes_delivery(node, sink, path, channel, peer):
    with node.open_outbox(path) as outbox:
        ids = {outbox.send(peer, channel, "x") for _ in range(5)}
        with fails_with("E_TIMEOUT"):
            outbox.flush(0.1)
    with node.open_outbox(path) as outbox:
        assert outbox.pending == 5
        received = record_ids(sink, channel)
        outbox.flush(TIMEOUT)
    assert set(received) == ids


def test_hung_subscriber_does_not_block_any(api, shared_hub, node, sink, path, channel):
    received, held, release = record_ids(sink, channel), [], threading.Event()

    def hang(message):
        held.append(message.id)
        release.wait()

    def polled(condition):
        if node.fileno() >= 0:
            node.poll(0.1)
        return condition

    with api.Node.open(dir=join(shared_hub, next(NAMES)).dir) as hung, node.open_outbox(path) as outbox:
        hung.on_message(channel, hang)
        wait_for("both subscribers", lambda: polled(len(node.diagnostics().subscribers(channel)) == 2))
        try:
            ids = set()
            while not held:
                ids.add(outbox.send("@any", channel, "x"))
                assert len(ids) < 10000
            later = {outbox.send("@any", channel, "x") for _ in range(100)}
            wait_for("the healthy subscriber", lambda: polled(len(later.intersection(received)) >= 50))
        finally:
            release.set()
        outbox.flush(TIMEOUT)
    assert {*received, *held} == ids | later


@pytest.mark.parametrize("peer", ["@any", "sink"])
def test_all_slots_are_used_at_once(node, sink, path, channel, peer):
    barrier, counts = threading.Barrier(32), []

    def work(message):
        barrier.wait(TIMEOUT)
        counts.append(message.delivery_count)

    with sink.on_message(channel, work, concurrency=32), node.open_outbox(path) as outbox:
        for _ in range(32):
            outbox.send(peer, channel, "x")
        outbox.flush(TIMEOUT)
    assert counts == [1] * 32


def test_job_goes_to_the_program_whose_window_has_space(api, bob, sink, workdir, channel):
    """Three outboxes fill the receive window of a program that still has free slots."""
    large, small, release = [], [], threading.Event()

    def hold(message):
        large.append(message.id)
        release.wait(2 * TIMEOUT)

    def work(message):
        small.append(message.id)
        time.sleep(0.02)  # so that the next job finds the only slot occupied

    with contextlib.ExitStack() as stack:
        first, second = (stack.enter_context(api.Node.attach(bob.dir)) for _ in range(2))
        stack.callback(release.set)
        first.on_message(channel, hold, concurrency=8)
        senders = [stack.enter_context(api.Node.attach(bob.dir)) for _ in range(4)]
        outboxes = [sender.open_outbox(Path(workdir, f"{number}.db")) for number, sender in enumerate(senders)]
        for outbox in outboxes[:3]:
            outbox.send("@any", channel, bytes(11 << 20))
        wait_for("the large jobs", lambda: len(large) == 3)
        second.on_message(channel, work)
        ids = {outboxes[3].send("@any", channel, "x") for _ in range(20)}
        outboxes[3].flush(TIMEOUT)
    assert sorted(small) == sorted(ids)


def test_hung_job_is_sent_again_after_the_longest_running_time(api, bob, sink, path, channel):
    async def main():
        counts, repeated = [], asyncio.Event()

        async def work(message):
            counts.append(message.delivery_count)
            if len(counts) > 1:
                repeated.set()
            await repeated.wait()

        async with await api.aio.Node.attach(bob.dir) as worker:
            worker.on_message(channel, work, concurrency=2, max_running_time=0.5)
            await asyncio.to_thread(outbox.flush, TIMEOUT)
        assert counts[:2] == [1, 2]

    with sink.open_outbox(path) as outbox:
        outbox.send("@any", channel, "x")
        asyncio.run(main())


FREEZING_WORKER = r"""
import os, signal, sys, ginnel
node = getattr(ginnel.Node, sys.argv[1])(dir=sys.argv[2])
def handle(message):
    print("started", flush=True)
    os.kill(os.getpid(), signal.SIGSTOP)
node.on_message(sys.argv[3], handle)
node.run()
"""


@pytest.mark.slow
@pytest.mark.parametrize("factory", ["open", "attach"])
def test_job_of_a_frozen_program_goes_elsewhere(api, shared_hub, bob, sink, start_script, path, channel, factory):
    target, counts = bob if factory == "attach" else join(shared_hub, next(NAMES)), []
    frozen = start_script(FREEZING_WORKER, factory, target.dir, channel)
    with sink.open_outbox(path) as outbox, api.Node.attach(bob.dir) as healthy:
        outbox.send("@any", channel, "x")
        frozen.wait_for("started")
        healthy.on_message(channel, lambda message: counts.append(message.delivery_count))
        outbox.flush(90)
    assert counts == [2]


def test_order_survives_a_failing_handler(api, node, sink, path, channel):
    handled = []

    def handle(message):
        if int(message.text) % 100 == 70 and message.delivery_count < 3:
            raise ValueError("expected by the test")
        handled.append((int(message.text), message.delivery_count))

    with node.open_outbox(path) as outbox:
        for number in range(300):
            api.start(outbox.send, "sink", channel, str(number))
        with sink.on_message(channel, handle):
            outbox.flush(TIMEOUT)
    assert handled == [(number, 3 if number % 100 == 70 else 1) for number in range(300)]


def test_backlog_shows_its_age_and_cause(api, sink, path, channel):
    def handle(_):
        raise OSError("database is locked")

    with sink.on_message(channel, handle), sink.open_outbox(path) as outbox:
        assert (outbox.oldest_age, outbox.last_error) == (0, None)
        outbox.send("sink", channel, "reading")
        wait_for("the failure", lambda: outbox.last_error and outbox.oldest_age > 0.3)
        assert "OSError: database is locked" in outbox.last_error.text
        with pytest.raises(api.GinnelError, match="the oldest for .* database is locked"):
            outbox.flush(0)
    with sink.open_outbox(path) as outbox:
        assert outbox.oldest_age > 0.29
        with sink.on_message(channel, lambda _: None):
            outbox.flush(TIMEOUT)
        assert (outbox.oldest_age, outbox.last_error) == (0, None)


@pytest.mark.parametrize("peer, concurrency", [("sink", 1), ("@any", 1), ("sink", 3)])
def test_dead_letters_can_be_listed_retried_and_removed(node, sink, path, channel, peer, concurrency):
    handled, broken = [], {"rejected", "failing"}

    def handle(message):
        if message.id not in broken:
            handled.append((message.id, message.delivery_count))
        elif message.id == "rejected":
            message.reject("unknown unit")
        else:
            raise ValueError("expected by the test")

    with sink.on_message(channel, handle, concurrency=concurrency):
        with node.open_outbox(path, max_deliveries=2) as outbox:
            for name in "rejected", "failing", "good":
                assert outbox.send(peer, channel, name, id=name) == name
            with fails_with("E_REPLY_FAILED"):
                outbox.flush(TIMEOUT)
            outbox.flush(TIMEOUT)  # each is reported once
            assert [letter.reason.split(": ", 2)[2] for letter in outbox.dead_letters()] == [
                "unknown unit", "ValueError: expected by the test"]
        with node.open_outbox(path) as outbox:
            assert [letter[:5] for letter in outbox.dead_letters()] == [
                ("rejected", peer, channel, b"rejected", 1), ("failing", peer, channel, b"failing", 2)]
            assert ["rejected the message" in letter.reason for letter in outbox.dead_letters(limit=1)] == [True]
            broken.clear()
            assert [outbox.remove_dead_letter(name) for name in ("rejected", "good")] == [1, 0]
            assert outbox.retry_dead_letter("failing") == 1
            outbox.flush(TIMEOUT)
            assert outbox.dead_letters() == []
    assert handled == [("good", 1), ("failing", 1)]
    with fails_with("E_CLOSED"):
        outbox.dead_letters()


def test_expired_message_stays_until_a_handler_succeeds(node, path):
    reports = []

    def fail(expired):
        reports.append(expired)
        raise ValueError("expected by the test")

    with node.open_outbox(path, on_expired=fail) as outbox:
        sent = outbox.send("nobody", "c", "late", ttl=0.05)
        while not reports:
            with fails_with("E_TIMEOUT"):
                outbox.flush(0.2)
    assert outbox.pending == 1
    with node.open_outbox(path, on_expired=reports.append) as outbox:
        outbox.flush(TIMEOUT)
    assert [report[:4] for report in reports] == 2 * [(sent, "nobody", "c", b"late")]


def test_errors(node, path):
    with node.open_outbox(path, max_bytes=1000) as outbox:
        outbox.send("nobody", "c", bytes(500))
        with fails_with("E_LIMIT", "outbox is full"):
            outbox.send("nobody", "c", bytes(500))
        with fails_with("E_TOO_LARGE"):
            outbox.send("nobody", "c", bytes(2**24 + 1))
        for peer, channel, ttl in ("", "c", None), ("sink", "c*", None), ("sink", "c", 0), ("sink", "c", 1):
            with fails_with("E_USAGE"):
                outbox.send(peer, channel, "", ttl)
        for invalid_id in "x" * 65, "a\nb":
            with fails_with("E_USAGE"):
                outbox.send("sink", "c", "", id=invalid_id)
        with fails_with("E_ALREADY_RUNNING"):
            node.open_outbox(path)
    with fails_with("E_CLOSED"):
        outbox.send("sink", "c", "")
    path.write_bytes(path.read_bytes().replace(b"nobody", b"nobodx"))
    with fails_with("E_FILE", "corrupt"):
        node.open_outbox(path)


def test_largest_message(sink, api, bob, path, channel):
    sizes = []
    with api.Node.attach(bob.dir) as sender, sink.on_message(channel, lambda message: sizes.append(len(message.data))):
        outbox = sender.open_outbox(path)
        outbox.send("sink", channel, bytes(2**24))
        outbox.flush(TIMEOUT)
    assert sizes == [2**24]


def test_closing_the_node_commits_and_releases_the_outbox(api, bob, sink, path):
    results = []
    with api.Node.attach(bob.dir, linger=TIMEOUT) as sender:
        with fails_with("E_USAGE"):
            sender.open_outbox()
        outbox = sender.open_outbox(path)
        outbox.send("nobody", "c", "x")
        for _ in range(99):
            api.start(outbox.send, "nobody", "c", "x").then(results.append)
        start = time.monotonic()
    assert time.monotonic() - start < TIMEOUT / 3, "stored messages need no linger"
    assert [type(result) for result in results] == 99 * [str]
    with fails_with("E_CLOSED"):
        outbox.flush()
    with sink.open_outbox(path) as reopened:
        assert reopened.pending == 100


@pytest.mark.root
def test_full_disk_rejects_messages_and_drains(sink, workdir, private_mounts, channel):
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=6m", "none", workdir], check=True)
    path, ids = f"{workdir}/outbox.db", []
    with sink.open_outbox(path) as outbox, fails_with("E_FILE", "disk is full"):
        while True:
            ids.append(outbox.send("sink", channel, bytes(3000 if ids else 2 << 20)))
    subprocess.run(["cp", "/dev/zero", f"{workdir}/filler"], stderr=subprocess.DEVNULL)
    assert os.statvfs(workdir).f_bavail == 0
    with sink.open_outbox(path) as outbox:
        assert outbox.pending == len(ids) > 500
        received = record_ids(sink, channel)
        outbox.flush(TIMEOUT)
        ids.append(outbox.send("sink", channel, bytes(3000)))
        outbox.flush(TIMEOUT)
    assert deduplicated(received) == ids


SENDER = r"""
import os, sys, threading, ginnel
outbox, slots = ginnel.Node.open(dir=sys.argv[1]).open_outbox(), threading.Semaphore(100)
def done(result):
    os.write(1, f"{result}\n".encode())
    slots.release()
while slots.acquire():
    ginnel.start(outbox.send, "sink", sys.argv[2], bytes(256)).then(done)
"""


def test_killed_sender_loses_nothing(api, shared_hub, sink, start_script, channel):
    directory, received, stored = join(shared_hub, next(NAMES)).dir, record_ids(sink, channel), []
    for _ in range(4):
        sender = start_script(SENDER, directory, channel)
        wait_for("stored messages", lambda: len(sender.lines) > 500)
        with fails_with("E_ALREADY_RUNNING"):
            sink.open_outbox(f"{directory}/outbox.db")
        assert sender.wait(0) == -signal.SIGKILL
        stored += sender.lines
    with api.Node.open(dir=directory) as restarted:
        restarted.open_outbox().flush(TIMEOUT)
    assert list(filter(set(stored).__contains__, deduplicated(received))) == stored


RECEIVER = r"""
import itertools, os, signal, sys, ginnel
node, count = getattr(ginnel.Node, sys.argv[1])(dir=sys.argv[2]), itertools.count()
def handle(message):
    if next(count) == int(sys.argv[4]):
        os.kill(os.getpid(), signal.SIGKILL)
    os.write(1, f"{message.id}\n".encode())
node.on_message(sys.argv[3], handle)
node.run()
"""


@pytest.mark.parametrize("factory", ["open", "attach"])
def test_killed_receiver_gets_everything_in_order(api, shared_hub, bob, start_script, channel, factory):
    target, ids, received = bob if factory == "attach" else join(shared_hub, next(NAMES)), [], []
    with api.Node.open(dir=join(shared_hub, next(NAMES)).dir, external=True) as sender, sender.open_outbox() as outbox:
        for number in range(600):  # small ones first, so that the bursts outgrow the congestion window
            api.start(outbox.send, target.name, channel, bytes(1 if number < 70 else 16000)).then(ids.append)
        for fatal_message in 63, 127, 100:
            receiver = start_script(RECEIVER, factory, target.dir, channel, str(fatal_message))
            deadline = time.monotonic() + TIMEOUT
            while receiver.process.poll() is None and time.monotonic() < deadline:
                sender.poll()
                time.sleep(0.01)  # so that part of a burst is still unsent when the receiver dies
            assert receiver.wait() == -signal.SIGKILL and len(receiver.lines) == fatal_message, receiver.errors
            received += receiver.lines
        receiver = start_script(RECEIVER, factory, target.dir, channel, "-1")
        outbox.flush(TIMEOUT)
    receiver.wait(0)
    assert deduplicated(received + receiver.lines) == ids


CRASHER = r"""
import os, signal, sys, ginnel
node = getattr(ginnel.Node, sys.argv[1])(dir=sys.argv[2], external=sys.argv[3] == "external")
def handle(message):
    os.write(1, f"{message.id} {message.delivery_count}\n".encode())
    if message.id == "poison":
        os.kill(os.getpid(), signal.SIGKILL)
node.on_message(sys.argv[4], handle)
node.run()
"""


@pytest.mark.parametrize("factory, loop", [("open", "managed"), ("open", "external"), ("attach", "managed")])
def test_message_that_crashes_its_receiver_becomes_a_dead_letter(api, shared_hub, bob, sink, path, start_script,
                                                                 channel, factory, loop):
    target, lines = bob if factory == "attach" else join(shared_hub, next(NAMES)), []
    ids = [*"abcde", "poison", *"fghij"]
    with sink.open_outbox(path, max_deliveries=3) as outbox:
        for name in ids:
            outbox.send(target.name, channel, "x", id=name)
        for _ in range(3):
            receiver = start_script(CRASHER, factory, target.dir, loop, channel)
            assert receiver.wait() == -signal.SIGKILL, receiver.errors
            lines += receiver.lines
        receiver = start_script(CRASHER, factory, target.dir, loop, channel)
        with fails_with("E_REPLY_FAILED"):
            outbox.flush(TIMEOUT)
        assert [(letter.id, letter.delivery_count) for letter in outbox.dead_letters()] == [("poison", 3)]
    receiver.wait(0)
    assert lines + receiver.lines == [f"{name} {count + 1}" for name in ids for count in range(3 if name == "poison" else 1)]


def test_attached_outbox_outlasts_its_daemon(api, shared_hub, sink, path, channel, exit_stack):
    daemon, received = join(shared_hub, next(NAMES)), record_ids(sink, channel)
    daemon.up()
    exit_stack.callback(daemon.shut_down)
    with api.Node.attach(daemon.dir) as sender, sender.open_outbox(path) as outbox:
        ids = [outbox.send("sink", channel, "before") for _ in range(10)]
        daemon.stop(signal.SIGKILL)
        ids += [outbox.send("sink", channel, "during") for _ in range(10)]
        daemon.up()
        outbox.flush(TIMEOUT)
    assert deduplicated(received) == ids


@pytest.mark.parametrize("peer", ["sink", "@any"])
@pytest.mark.parametrize("restarted", ["outbox", "program", "daemon"])
def test_returning_producer_adopts_running_jobs_and_results(api, shared_hub, bob, sink, path, channel, exit_stack, peer,
                                                            restarted):
    daemon, started, may_end = join(shared_hub, next(NAMES)), [], {name: threading.Event() for name in ("short", "long")}
    daemon.up()
    exit_stack.callback(daemon.shut_down)

    def work(message):
        started.append(message.text)
        may_end[message.text].wait(3 * TIMEOUT)

    with api.Node.attach(bob.dir) as other, contextlib.ExitStack() as running:
        for worker in (sink, other):
            running.enter_context(worker.on_message(channel, work, concurrency=4))
        for event in may_end.values():
            running.callback(event.set)
        producer = api.Node.attach(daemon.dir)
        running.callback(lambda: producer.close())
        outbox = producer.open_outbox(path)
        for name in may_end:
            outbox.send(peer, channel, name)
        wait_for("both jobs run", lambda: len(started) == 2)
        for _ in range(3):
            if restarted == "daemon":
                daemon.stop(signal.SIGKILL)
                may_end["short"].set()
                daemon.up()
            else:
                outbox.close()
                if restarted == "program":
                    producer.close()
                    producer = api.Node.attach(daemon.dir)
                may_end["short"].set()
                outbox = producer.open_outbox(path)
            wait_for("the short job has ended", lambda: outbox.pending == 1)
        may_end["long"].set()
        outbox.flush(TIMEOUT)
    assert sorted(started) == ["long", "short"]


@pytest.mark.parametrize("peer", ["sink", "@any"])
def test_id_that_is_used_again_is_delivered_again(api, bob, sink, path, channel, peer):
    received = record_ids(sink, channel)
    with api.Node.attach(bob.dir) as producer:
        for _ in range(3):
            with producer.open_outbox(path) as outbox:
                outbox.send(peer, channel, "same", id="nightly")
                outbox.flush(TIMEOUT)
    assert received == ["nightly"] * 3


FORKER = r"""
import os, signal, sys, ginnel
node = ginnel.Node.attach(sys.argv[1])
outbox = node.open_outbox(sys.argv[2])
if (child := os.fork()) == 0:
    try:
        outbox.send("nobody", "c", "x")
    except ginnel.GinnelError as error:
        print(error.name, flush=True)
    os.kill(os.getpid(), signal.SIGSTOP)
    outbox.close()
    sys.exit()
os.waitpid(child, os.WUNTRACED)
try:
    outbox.close()
    print(node.open_outbox(sys.argv[2]).pending)
finally:
    os.kill(child, signal.SIGCONT)
print(os.waitpid(child, 0)[1])
"""


def test_forked_child_neither_uses_nor_holds_the_file(bob, start_script, path):
    program = start_script(FORKER, bob.dir, path)
    program.assert_success()
    assert program.lines == ["E_CLOSED", "0", "0"]


def test_asyncio_observer_and_dead_letters(api, bob, path, channel):
    async def main():
        async with await api.aio.Node.attach(bob.dir) as node, await node.open_outbox(path) as outbox:
            with node.observed(channel) as observed:
                await outbox.send("bob", channel, "x", id="order 1")
                assert (await anext(observed)).id == "order 1"
            with node.on_message(channel, lambda message: message.reject()):
                with fails_with("E_REPLY_FAILED"):
                    await outbox.flush()
                assert await outbox.retry_dead_letter("order 1") == 1
                with fails_with("E_REPLY_FAILED"):
                    await outbox.flush()
            assert [letter.id for letter in await outbox.dead_letters()] == ["order 1"]
            assert await outbox.remove_dead_letter("order 1") == 1

    asyncio.run(asyncio.wait_for(main(), TIMEOUT))


def test_asyncio(api, bob, sink, path, channel):
    received, ids = record_ids(sink, channel), []

    async def main():
        stuck = asyncio.Event()

        async def redirect(expired):
            if expired.data == b"stuck":
                stuck.set()
                await asyncio.Event().wait()
            ids.append(await outbox.send("sink", channel, expired.data))

        async with await api.aio.Node.attach(bob.dir) as sender:
            outbox = await sender.open_outbox(path, on_expired=redirect)
            ids.extend(await asyncio.gather(*(outbox.send("sink", channel, "x") for _ in range(200))))
            await outbox.send("nobody", "c", "late", ttl=0.01)
            await outbox.flush()
            assert len(ids) == 201
            await outbox.flush()
            await outbox.send("nobody", "c", "stuck", ttl=0.01)
            await stuck.wait()
        assert outbox.pending == 1

    asyncio.run(asyncio.wait_for(main(), TIMEOUT))
    assert received == ids
