"""The key-value store through the Python module, and thus through the C API."""
import asyncio
import contextlib
import os
import queue
import random
import signal
import threading

import pytest

from support.daemon import join
from support.polling import TIMEOUT, wait_for


@contextlib.contextmanager
def fails_with(name):
    with pytest.raises(Exception) as caught:
        yield
    assert getattr(caught.value, "name", None) == name, repr(caught.value)


class Awaited:
    """Gives an asyncio store the interface of the blocking one."""

    def __init__(self, runner, kv):
        self.runner, self.kv = runner, kv

    def __getattr__(self, name):
        return lambda *arguments, **options: self.runner.run(getattr(self.kv, name)(*arguments, **options))


@pytest.fixture(scope="module")
def writer(api, shared_hub):
    with api.Node.attach(shared_hub.dir) as node:
        yield node.kv


@pytest.fixture(scope="module", params=["embedded", "external", "attached", "attached-external"])
def node(api, shared_hub, bob, request):
    mode, external = request.param, request.param.endswith("external")
    with (api.Node.attach(bob.dir, external) if mode.startswith("attached")
          else api.Node.open(dir=join(shared_hub, mode).dir, external=external)) as opened:
        yield opened


@pytest.fixture
def prefix(request):
    return request.node.name + "/"


def check_operations(kv, prefix):
    a, b, c = (prefix + name for name in "abé")
    assert kv.get(a, timeout=None) is None and kv.list(prefix) == []
    first = kv.put(a, b"\0\xff", expected_revision=0)
    assert kv.get(a) == (a, b"\0\xff", first, False)
    for stale in (0, first - 1):
        with fails_with("E_CONFLICT"):
            kv.put(a, "x", expected_revision=stale)
    second = kv.put(a, "", expected_revision=first, fence=7)
    with fails_with("E_CONFLICT"):
        kv.delete(a, expected_revision=first)
    with fails_with("E_FENCED"):
        kv.delete(a, fence=6)

    request_id = kv.new_request_id()
    assert kv.put(b, "once", request_id=request_id) == kv.put(b, "once", request_id=request_id) > second
    last = kv.put(c, bytes(128 << 10))
    listed = kv.list(prefix)
    assert [(entry.key, len(entry.data)) for entry in listed] == [(a, 0), (b, 4), (c, 128 << 10)]
    assert listed.revision >= last and kv.list(prefix, after=a, limit=1) == listed[1:2]

    assert kv.delete(a, expected_revision=second, fence=7) > last
    with fails_with("E_UNKNOWN_KEY"):
        kv.delete(a)
    with fails_with("E_FENCED"):
        kv.put(a, "x", fence=6)
    with fails_with("E_TOO_LARGE"):
        kv.put(a, bytes((128 << 10) + 1))
    with fails_with("E_USAGE"):
        kv.get("")
    for options in ({"fence": -1}, {"expected_revision": 1 << 64}):
        with pytest.raises(ValueError):
            kv.put(a, "x", **options)
    assert kv.get(a) is None


def test_operations(node, prefix):
    check_operations(node.kv, prefix)


def test_asyncio_operations_on_an_embedded_hub(api, workdir, prefix):
    with asyncio.Runner() as runner:
        hub = runner.run(api.aio.Node.create("hub", f"{workdir}/hub", "127.0.0.1:0"))
        kv = Awaited(runner, hub.kv)
        check_operations(kv, prefix)
        before = kv.list()
        runner.run(hub.close())
        with fails_with("E_CLOSED"):
            kv.list()
    with api.Node.open(dir=f"{workdir}/hub") as hub:
        assert hub.kv.list() == before


def test_cursor(node, writer, prefix):
    revisions = [writer.put(prefix + name, name) for name in "ab"]
    with node.kv.open_cursor(prefix) as cursor:
        assert [(next(cursor).revision, cursor.synced) for _ in "ab"] == list(zip(revisions, (False, True)))
        with fails_with("E_TIMEOUT"):
            cursor.read(0.05)
        deleted = writer.delete(prefix + "a")
        revisions = [writer.put(prefix + "b", "x") for _ in range(20)]
        assert next(cursor) == (prefix + "a", b"", deleted, True)
        assert [next(cursor).revision for _ in revisions] == revisions
    assert list(cursor) == [] and not cursor.synced


def test_handler_can_block_except_on_a_cursor(node, writer, prefix):
    events = []

    def handle(entry):
        with fails_with("E_USAGE"):
            node.kv.open_cursor(prefix).read()
        events.append(node.kv.get(entry.key).text)

    def is_synced():
        if node.fileno() >= 0:
            node.poll(0.05)
        return None in events

    writer.put(prefix, "value")
    with node.kv.watch(prefix, handle, events.append):
        wait_for("the current entries", is_synced)
    assert events == ["value", None]


def test_canceled_waits_lose_nothing(api, bob, writer, prefix, seed):
    async def run():
        rng, seen, cancellations = random.Random(seed), [], 0
        async with asyncio.timeout(TIMEOUT), await api.aio.Node.attach(bob.dir) as node:
            watch = node.kv.watch(prefix)
            assert await watch.read() == [] and watch.synced
            written = asyncio.create_task(asyncio.to_thread(lambda: [writer.put(prefix, "x") for _ in range(300)]))
            while len(seen) < 300:
                try:
                    async with asyncio.timeout(rng.choice((0, 0.001))):
                        seen += await watch.read() if rng.random() < 0.5 else [await anext(watch)]
                except TimeoutError:
                    cancellations += 1
            assert [entry.revision for entry in seen] == await written and cancellations
            pending = asyncio.ensure_future(anext(watch, "ended"))
        assert await asyncio.wait_for(pending, TIMEOUT) == "ended"

    asyncio.run(run())


@pytest.mark.parametrize("attached", [False, True])
def test_iterator_outlasts_an_outage(api, hub, attached):
    seen = queue.Queue()
    with api.Node.attach(hub.dir) if attached else api.Node.open(dir=join(hub, "peer").dir) as node:
        node.kv.put("old", "1")
        cursor = node.kv.open_cursor()
        reader = threading.Thread(target=lambda: [seen.put((entry.key, entry.deleted)) for entry in cursor], daemon=True)
        reader.start()
        assert seen.get(timeout=TIMEOUT) == ("old", False) and cursor.synced
        hub.stop()
        assert wait_for("the interruption", lambda: cursor.error).name in ("E_UNAVAILABLE", "E_NOT_RUNNING")
        assert not cursor.synced
        hub.up()
        hub.run("kv", "del", "old")
        assert seen.get(timeout=TIMEOUT) == ("old", True) and cursor.synced and not cursor.error
    reader.join(TIMEOUT)
    assert not reader.is_alive() and seen.empty()


def test_iterator_raises_a_denial_and_can_continue(api, hub):
    rules = '[[allow]]\nfrom = ["*"]\nto = ["*"]\nwhat = ["{}"]\n'
    with api.Node.attach(hub.dir) as admin, api.Node.open(dir=join(hub, "peer").dir) as node:
        admin.kv.put("secret", "1")
        admin.admin().apply_policy(rules.format("kv/public*"))
        cursor = node.kv.open_cursor("secret")
        with fails_with("E_DENIED"):
            next(cursor)
        admin.admin().apply_policy(rules.format("kv-read/*"))
        assert next(cursor).key == "secret"


def test_asyncio_watch_continues_in_a_later_loop(api, hub):
    async def first_key(watch):
        async for entry in watch:
            return entry.key

    async def main():
        async with await api.aio.Node.attach(hub.dir) as node:
            watch = node.kv.watch("")
            for key in ("a", "b"):
                await node.kv.put(key, "1")
                assert await first_key(watch) == key

    asyncio.run(main())


def test_waits_end_on_interrupt_and_close(api, hub):
    with api.Node.open(dir=join(hub, "peer").dir) as node:
        node.kv.put("key", "1")
        hub.stop(signal.SIGSTOP)
        with fails_with("E_OUTCOME_UNKNOWN"):
            node.kv.put("key", "2", timeout=0.3)
        with fails_with("E_UNAVAILABLE"):
            node.kv.get("key", timeout=0.1)
        for call in (lambda: node.kv.get("key", timeout=None), node.kv.open_cursor().read):
            with pytest.raises(KeyboardInterrupt):
                threading.Timer(0.2, os.kill, (os.getpid(), signal.SIGINT)).start()
                call()
        threading.Timer(0.2, node.close, (0,)).start()
        with fails_with("E_CLOSED"):
            node.kv.list(timeout=None)


@pytest.mark.parametrize("attached", [False, True])
def test_closing_leaves_a_pending_write_unknown(api, hub, attached):
    async def run():
        node = await (api.aio.Node.attach(hub.dir) if attached else api.aio.Node.open(dir=join(hub, "peer").dir))
        await node.kv.put("key", "1")
        hub.stop(signal.SIGSTOP)
        write = asyncio.create_task(node.kv.put("key", "2", timeout=None))
        with fails_with("E_UNAVAILABLE"):
            await node.kv.get("key", timeout=0.1)
        await node.close(0)
        with fails_with("E_OUTCOME_UNKNOWN"):
            await asyncio.wait_for(write, TIMEOUT)

    asyncio.run(run())
