"""Hubs, shared data, asyncio and Memberlist through the Python module, and thus through the C API."""
import asyncio
import contextlib
import inspect
import json
import logging
import os
import pickle
import queue
import signal
import socket
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import state_db
from support.daemon import Daemon, join, root_key, start_peer
from support.polling import TIMEOUT, wait_for

ANY_PORT = "127.0.0.1:0"


@pytest.fixture(scope="module")
def origin(api, module_workdir):
    """An embedded hub."""
    with api.Node.create("origin", f"{module_workdir}/origin", ANY_PORT, network="lab",
                         control_socket=sys.platform == "linux") as node:
        yield node


@pytest.fixture(scope="module")
def peer(api, origin, module_workdir):
    with api.Node.join(origin.admin().invite(), "peer", f"{module_workdir}/peer") as node:
        assert node.wait_online(TIMEOUT)
        yield node


@pytest.fixture(scope="module")
def run_async(api, origin, module_workdir):
    """Runs test(node) with an asyncio node, and returns the exceptions that handlers raised."""
    with asyncio.Runner() as runner:
        node = runner.run(api.aio.Node.join(origin.admin().invite(), "async", f"{module_workdir}/async"))

        def run(test):
            errors = []
            runner.get_loop().set_exception_handler(lambda _, context: errors.append(type(context.get("exception"))))
            runner.run(asyncio.wait_for(test(node), TIMEOUT))
            return errors

        yield run
        assert runner.run(node.close()) == 0


@contextlib.contextmanager
def fails_with(name):
    with pytest.raises(Exception) as caught:
        yield
    assert getattr(caught.value, "name", None) == name, repr(caught.value)
    assert isinstance(caught.value, TimeoutError) == (name == "E_TIMEOUT")


def receive_buffers():
    """Returns the sizes requested for this process's sockets. The kernel reports twice as much."""
    sizes = set()
    for fd in map(int, os.listdir("/proc/self/fd")):
        with contextlib.suppress(OSError):
            if os.readlink(f"/proc/self/fd/{fd}").startswith("socket:"):
                with socket.socket(fileno=os.dup(fd)) as duplicate:
                    sizes.add(duplicate.getsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF) // 2)
    return sizes


def test_timeouts_are_timeout_errors(api, origin, run_async):
    async def test(node):
        with node.requests("unanswered"), pytest.raises(asyncio.TimeoutError) as caught:
            await node.request(node.name, "unanswered", "", 0.05)
        assert isinstance(caught.value, api.GinnelError)

    assert run_async(test) == []
    with origin.lock("held", TIMEOUT), pytest.raises(api.GinnelTimeoutError) as caught:
        origin.lock("held", 0.05)
    for error in (caught.value, pickle.loads(pickle.dumps(caught.value))):
        assert isinstance(error, TimeoutError) and error.code == api.Code.TIMEOUT
        assert str(error).startswith(f"{error.text} [E_TIMEOUT]")


def test_signatures_describe_the_calls(api):
    for module in (api, api.aio):
        assert inspect.signature(module.Node.create).return_annotation == "Node"
        assert inspect.signature(module.Admin.invite).return_annotation == "str"
        assert "channel" in inspect.signature(module.Node.request).parameters


def test_waits_without_a_hub_time_out(api, workdir):
    with api.Node.create("gone", f"{workdir}/gone", ANY_PORT) as hub:
        api.Node.join(hub.admin().invite(), "alone", f"{workdir}/alone").close()
    with api.Node.open(dir=f"{workdir}/alone") as node:
        with pytest.raises(TimeoutError) as caught:
            node.wait_online(0.05)
        assert caught.value.code == api.Code.HUB_UNREACHABLE
        with pytest.raises(TimeoutError, match="this node is offline"):
            node.wait_visible(0.05)


def test_queries_and_endpoints(origin, peer, run_async):
    async def upper(query):
        await asyncio.sleep(0)
        return query.text.upper()

    async def test(node):
        with node.gossip().on_query("case", upper), peer.gossip().on_query("case", lambda query: query.text.lower()), \
                origin.gossip().on_query("case", lambda _: "filtered out"):
            while len((result := await node.gossip().query("case", "aB", 2, tags={"role": "^peer$"}, max_responses=2)).responses) < 2:
                pass  # queries are best effort
        assert result.responses == {"async": b"AB", "peer": b"ab"} and "peer" in result.acks
        assert (await node.diagnostics().hubs())[0].endpoint in (await node.diagnostics().endpoints("origin")).public

    assert not run_async(test)


def test_close_waits_for_query_handlers(api, origin, run_async, workdir):
    async def test(node):
        started = asyncio.Event()

        async def slow(_):
            started.set()
            await asyncio.sleep(0.5)
            return "done"

        worker = await api.aio.Node.join(origin.admin().invite(), "draining", f"{workdir}/draining")
        worker.gossip().on_query("slow", slow)
        while not started.is_set():  # queries are best effort
            query = asyncio.create_task(node.gossip().query("slow", timeout=10, max_responses=1))
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(started.wait(), 5)
        await worker.close(TIMEOUT)
        assert (await query).responses == {"draining": b"done"}

    assert not run_async(test)


def test_query_handler_runs_until_its_deadline(run_async, monkeypatch):
    """asyncio runs a timer as soon as it is due within the resolution of the clock, which is 16 ms on Windows."""

    async def test(node):
        monkeypatch.setattr(asyncio.get_running_loop(), "_clock_resolution", 0.5)
        remaining = asyncio.Queue()

        async def never_finish(query):
            try:
                while True:
                    await asyncio.sleep(0)
            finally:
                remaining.put_nowait(query.remaining())

        with node.gossip().on_query("endless", never_finish):
            await node.gossip().query("endless", timeout=1, members=node.name)
            assert await remaining.get() == 0

    assert not run_async(test)


def test_query_arguments(origin):
    assert origin.gossip().query("restart", members=[]) == ([], {})
    for arguments in ({"timeout": 0}, {"timeout": -1}, {"max_responses": -1}):
        with pytest.raises(ValueError):
            origin.gossip().query("restart", **arguments)


def test_relative_directory_survives_chdir(api, workdir, monkeypatch):
    os.mkdir(f"{workdir}/elsewhere")
    monkeypatch.chdir(workdir)
    with api.Node.create("mover", "node", ANY_PORT) as node:
        os.chdir("elsewhere")
        node.admin().invite()
        node.kv.put("key", "value")
    assert not os.listdir()
    with api.Node.open(dir=f"{workdir}/node") as node:
        assert node.kv.get("key").text == "value"


def test_control_socket(ginnel, origin, peer, module_workdir):
    cli = Daemon(ginnel, f"{module_workdir}/origin")
    status = cli.status()
    assert (status["network"], status["self"]["id"], status["self"]["role"]) == ("lab", origin.id, "hub")
    assert "origin" in cli.run("status") and peer.id in cli.run("peers", "--json") and cli.run("hubs")
    assert "embedded" in cli.call("invite").stderr
    assert "E_NOT_RUNNING" in Daemon(ginnel, f"{module_workdir}/peer").call("status").stderr


def test_second_hub_joins_and_revokes(api, hub, workdir):
    log = []
    with api.Node.attach(hub.dir) as first:
        token = first.admin().invite(hub=True, name="second")
        with fails_with("E_USAGE"):
            api.Node.join(token, "second", f"{workdir}/second", hub=True)  # has no address
        with api.Node.join(token, "second", f"{workdir}/second", ANY_PORT, hub=True) as second, \
                api.Node.join(first.admin().invite(tags={"team": "a"}), "leaf", f"{workdir}/leaf",
                              log=lambda *line: log.append(line), receive_buffer_bytes=54_321) as leaf:
            assert 54_321 in receive_buffers()
            wait_for("both hubs", lambda: {h.name for h in leaf.diagnostics().hubs() if h.state == "online"} == {"hub-a", "second"})
            assert [m.tags["team"] for m in leaf.gossip().members() if m.name == "leaf"] == ["a"]
            with fails_with("E_DENIED"):
                leaf.admin().invite()
            with fails_with("E_UNKNOWN_PEER"):
                first.admin().revoke("nobody")
            second.admin().add_key(root_key(hub))
            second.admin().revoke("leaf")
            wait_for("the revocation", lambda: any(level > logging.INFO and "E_REVOKED" in text for level, text in log))
            assert log[0][0] == logging.INFO and leaf.id in log[0][1]
    with fails_with("E_EXISTS"):
        api.Node.create("leaf", f"{workdir}/leaf", ANY_PORT)


def test_hub_keeps_its_identity_and_port(api, workdir):
    with api.Node.create("solo", f"{workdir}/solo", ANY_PORT) as before:
        identity, token = before.id, before.admin().invite()
    with api.Node.create("solo", f"{workdir}/solo", ANY_PORT) as after:
        assert after.id == identity
        api.Node.join(token, "late", f"{workdir}/late").close()


def test_join_rejects_a_token_for_another_network(api, origin, workdir):
    spent, directory = origin.admin().invite(), f"{workdir}/settled"
    api.Node.join(spent, "settled", directory).close()
    with api.Node.create("other", f"{workdir}/other", ANY_PORT) as other, fails_with("E_WRONG_NETWORK"):
        api.Node.join(other.admin().invite(), "settled", directory)
    api.Node.join(spent, "settled", directory).close()


def test_metadata_across_a_daemon_restart(api, ginnel, origin, workdir, exit_stack):
    for key in ("kept", "changed", "removed"):
        origin.metadata.put(f"cfg/{key}", "1")
    daemon, seen = start_peer(ginnel, workdir, "daemon", origin.admin().invite()), []
    exit_stack.callback(daemon.stop, signal.SIGKILL)
    client = exit_stack.enter_context(api.Node.attach(daemon.dir))
    client.metadata.wait_synced(TIMEOUT)
    client.metadata.watch("cfg/", lambda value: seen.append((value.key, None if value.deleted else value.text)))
    wait_for("the current values", lambda: len(seen) == 3)
    daemon.stop()
    for read in (client.metadata.keys, lambda: client.metadata.get("cfg/kept"), client.metadata.read, client.metadata.wait_synced):
        with fails_with("E_NOT_RUNNING"):
            read()
    origin.metadata.put("cfg/changed", "2")
    origin.metadata.delete("cfg/removed")
    daemon.up()
    wait_for("the resync", lambda: len(seen) >= 5)
    assert sorted(seen[3:]) == [("cfg/changed", "2"), ("cfg/removed", None)]


def test_daemon_waits_for_the_sync_and_checks_its_clock(api, hub, skew_library, workdir):
    hub.run("metadata", "put", "key", "configured")
    daemon = join(hub, "late")
    daemon.environment = {"LD_PRELOAD": skew_library, "GINNEL_SKEW": f"{workdir}/skew"}
    hub.stop(signal.SIGSTOP)
    daemon.up()
    with api.Node.attach(daemon.dir) as client, ThreadPoolExecutor() as pool:
        put = pool.submit(client.metadata.put, "other", "value")
        with fails_with("E_TIMEOUT"):
            client.metadata.wait_synced(0.3)
        hub.stop(signal.SIGCONT)
        client.metadata.wait_synced(TIMEOUT)
        put.result()
    with open(f"{workdir}/skew", "w", encoding="ascii") as file:
        file.write("3600")
    daemon.run("status")  # the daemon notices the step at the end of this loop iteration
    result = daemon.call("metadata", "put", "key", "from the future")
    assert result.returncode != 0 and "E_CLOCK" in result.stderr
    assert daemon.run("metadata", "get", "key") == "configured"


def test_failed_and_unrunnable_handlers_are_not_acknowledged(origin, peer):
    async def handler(_):
        pass

    for subscribe in (peer.on_message, peer.on_request, peer.on_stream, peer.metadata.watch):
        with pytest.raises(TypeError, match="ginnel.aio"):
            subscribe("bad", handler)
    for function in (lambda message: handler(message), lambda _: 1 / 0):
        with peer.on_message("bad", function):
            assert [failed.error.name for failed in origin.send_acked("peer", "bad", "", TIMEOUT)] == ["E_REPLY_FAILED"]
    with fails_with("E_USAGE"):
        peer.on_message("", print)


def test_publish_flush_and_blocking_request_in_handler(origin, peer):
    payloads, received = [bytes([n % 256]) * (n % 100) for n in range(3000)] + [bytes(100_000)], []
    with peer.on_message("news", lambda message: received.append(message.data)), \
            peer.on_request("outer", lambda request: peer.request("origin", "inner", request.data).data), \
            origin.on_request("inner", lambda request: request.data * 2):
        assert origin.request("@any", "outer", "ab", TIMEOUT, wait_for_responder=True).text == "abab"
        wait_for("discovery", lambda: origin.diagnostics().subscribers("news") == origin.diagnostics().responders("outer") == [peer.id])
        for payload in payloads:
            origin.publish("news", payload, timeout=None)
        origin.flush(TIMEOUT)
        assert received == payloads


def test_backlog_does_not_starve_other_handlers(origin, peer):
    finished, handled = threading.Event(), []
    with peer.on_message("slow", lambda _: handled.append(finished.wait(0.1))), \
            peer.on_request("progress", lambda _: str(len(handled))):
        for _ in range(400):
            origin.send("peer", "slow", "")
        wait_for("the first messages", lambda: len(handled) > 3)
        assert int(origin.request("peer", "progress", "", TIMEOUT).text) < 200
        finished.set()
        origin.flush(TIMEOUT)


def test_close_reports_undelivered_messages(api, workdir):
    lost = []
    with pytest.raises(api.GinnelError, match="1 undel"), api.Node.create("solo", workdir, ANY_PORT, linger=0) as node:
        node.on_undelivered(lost.append)
        node.send("nobody", "chat", "lost")
    assert [message.data for message in lost] == [b"lost"]


def test_async_handlers(run_async, peer):
    async def test(node):
        started, release, both = asyncio.Event(), asyncio.Event(), asyncio.Barrier(2)

        async def consume(message):
            started.set()
            await release.wait()
            int(message.text)

        async def respond(request):
            await both.wait()  # requests are handled concurrently
            return (await node.request("peer", "upper", request.data)).data if request.data else 7

        with node.on_message("m", consume), node.on_request("r", respond), peer.on_request("upper", lambda r: r.data.upper()):
            acked = asyncio.create_task(asyncio.to_thread(peer.send_acked, "async", "m", "1", TIMEOUT))
            await started.wait()
            good, bad = await asyncio.gather(*(node.request("async", "r", data) for data in ("a", "")), return_exceptions=True)
            assert (good.text, bad.name) == ("A", "E_REPLY_FAILED")
            assert not acked.done()
            release.set()
            assert await acked == []
            assert [failed.error.name for failed in await node.send_acked("async", "m", "x")] == ["E_REPLY_FAILED"]

    assert run_async(test) == [TypeError, ValueError]


def test_async_iteration_applies_backpressure(run_async):
    async def test(node):
        async def produce():
            for number in range(100):
                await node.send("async", "bulk", bytes([number]) * 300_000)

        with node.messages("bulk") as messages:
            producer = asyncio.create_task(produce())
            assert (await asyncio.wait([producer], timeout=0.5))[1] == {producer}
            assert [(await anext(messages)).data[0] for _ in range(100)] == list(range(100))
            await producer
        assert [message async for message in messages] == []

    assert run_async(test) == []


def test_next_subscription_gets_the_unread_messages(origin, peer):
    received, queued, canceled = [], threading.Event(), threading.Event()

    def first(message):
        queued.wait(TIMEOUT)
        received.append(int(message.text))
        if len(received) == 50:
            subscription.cancel()
            canceled.set()

    subscription = peer.on_message("handover", first)
    for number in range(1000):
        origin.send("peer", "handover", str(number))
    queued.set()
    assert canceled.wait(TIMEOUT)
    with peer.on_message("handover", lambda message: received.append(int(message.text))):
        origin.flush(TIMEOUT)
        assert received == list(range(1000))


def test_leaving_async_for_unsubscribes_and_keeps_the_rest(run_async):
    async def test(node):
        async def take(receiver):
            async for item in receiver:
                return item.text

        for text in "abc":
            await node.send("async", "turns", text)
        for text in "abc":
            assert await take(node.messages("turns")) == text
            assert await node.diagnostics().subscribers("turns") == []
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(take(node.requests("turns")), 0.01)
        assert await node.diagnostics().responders("turns") == []

    assert run_async(test) == []


def test_async_close_finishes_running_handlers(api, run_async, origin, workdir):
    async def test(node):
        started = asyncio.Barrier(3)

        async def work(_):
            await started.wait()
            await asyncio.sleep(0.3)
            return "done"

        async with await api.aio.Node.join(origin.admin().invite(), "leaving", f"{workdir}/leaving") as worker:
            worker.on_request("work", work)
            worker.on_message("work", work)
            _idle = worker.requests("unread")
            unread = asyncio.create_task(node.request("leaving", "unread", "", TIMEOUT))
            calls = asyncio.gather(*(call("leaving", "work", "", TIMEOUT) for call in (node.request, node.send_acked)))
            await started.wait()
        reply, failed = await calls
        assert (reply.text, failed) == ("done", [])
        with fails_with("E_NOT_SERVED"):
            await unread

    assert run_async(test) == []


def test_async_handler_survives_awaiting_a_canceled_future(run_async):
    async def consume(message):
        if message.data:
            future = asyncio.Future()
            future.cancel()
            await future

    async def test(node):
        with node.on_message("fragile", consume):
            assert [failed.error.name for failed in await node.send_acked("async", "fragile", "x")] == ["E_REPLY_FAILED"]
            assert await node.send_acked("async", "fragile", "") == []

    assert run_async(test) == [asyncio.CancelledError]


def test_async_send_loop_yields(run_async):
    async def test(node):
        other = asyncio.create_task(asyncio.sleep(0))
        for _ in range(500):
            await node.publish("unheard", "")
        assert other.done()
        with fails_with("E_NO_SUBSCRIBER"):
            await node.flush(TIMEOUT)

    assert run_async(test) == []


def test_returned_replies_wait_for_the_send_window(api, origin, peer):
    payload, replies = bytes(6 << 20), queue.Queue()
    with peer.on_request("large", lambda _: payload):
        for _ in range(4):
            api.start(origin.request, "peer", "large", "", TIMEOUT).then(replies.put)
        assert [len(replies.get(timeout=TIMEOUT).data) for _ in range(4)] == [len(payload)] * 4


def test_names_are_not_truncated_at_a_null_byte(peer):
    for call, *names in ((peer.send, "peer\0x", "c"), (peer.send, "peer", "c\0x"), (peer.request, "peer", "c\0x"),
                         (peer.publish, "c\0x"), (peer.metadata.put, "key\0x")):
        with pytest.raises(ValueError, match="null byte"):
            call(*names, "data")


def test_very_long_timeouts(origin, peer):
    with peer.on_request("patient", lambda _: "ok"):
        for timeout in (float("inf"), 2.0 ** 64):
            assert origin.request("peer", "patient", "", timeout).text == "ok"


def test_errors_can_be_pickled(api):
    error = api.GinnelError(api.Code.TIMEOUT, "E_TIMEOUT", "text", "hint")
    copy = pickle.loads(pickle.dumps(error))
    assert (copy.code, str(copy)) == (error.code, str(error))


def test_async_streams(run_async, peer):
    payload, incoming = os.urandom(5 << 20), queue.Queue()  # exceeds the window

    async def shout(stream):
        async for line in stream:
            await stream.write(line.upper())

    def call():
        with peer.open_stream("async", "shout") as stream:
            stream.write("a\nb")
            stream.finish()
            return stream.read()

    def verify():
        with incoming.get(timeout=TIMEOUT) as stream:
            stream.write(str(stream.read() == payload))

    async def test(node):
        with node.on_stream("shout", shout), peer.on_stream("verify", incoming.put):
            assert await asyncio.to_thread(call) == b"A\nB"
            verifier = asyncio.create_task(asyncio.to_thread(verify))
            async with await node.open_stream("peer", "verify") as stream:
                await stream.write(payload)
                stream.finish()
                assert (await stream.readexactly(1), await stream.read()) == (b"T", b"rue")
            await verifier

    assert run_async(test) == []


def test_stream_is_delivered_after_close_times_out(run_async, origin, peer):
    payload, incoming = os.urandom(2 << 20), queue.Queue()

    async def test(node):
        stream = await node.open_stream("peer", "slow")
        await stream.write(payload)
        with pytest.raises(TimeoutError):
            await stream.close(0)

    with peer.on_stream("slow", incoming.put):
        assert run_async(test) == []
        writer = origin.open_stream("peer", "slow")
        writer.write(payload)
        with fails_with("E_TIMEOUT"):
            writer.close(0)
        for _ in range(2):
            with incoming.get(timeout=TIMEOUT) as reader:
                assert reader.read() == payload


def test_closing_a_stream_with_unread_data_is_reported(api, origin, peer):
    incoming = queue.Queue()
    with peer.on_stream("unread", incoming.put):
        writer = origin.open_stream("peer", "unread")
        writer.write("unread")
        with pytest.warns(RuntimeWarning, match="unread data"):
            incoming.get(timeout=TIMEOUT).close()
        with fails_with("E_CANCELLED"):
            wait_for("the report", lambda: origin.flush(TIMEOUT))


@pytest.fixture
def stream_pair(origin, peer):
    incoming = queue.Queue()
    with peer.on_stream("pair", incoming.put):
        writer, reader = origin.open_stream("peer", "pair"), incoming.get(timeout=TIMEOUT)
    writer.timeout = reader.timeout = TIMEOUT
    yield writer, reader
    writer.reset()
    reader.reset()


@pytest.mark.parametrize("timeout", [0, 0.1])
def test_stream_write_is_never_short(stream_pair, timeout):
    writer, reader = stream_pair
    writer.timeout = timeout
    with fails_with("E_TIMEOUT"):
        writer.write(bytes(64 << 20))
    with fails_with("E_CLOSED"):
        writer.close()
    with fails_with("E_CANCELLED"):
        reader.read()


@pytest.mark.parametrize("method, expected", [("read", b"one\ntwo"), ("readline", b"one\n"),
                                              ("readlines", [b"one\n", b"two"])])
def test_stream_read_keeps_its_data_after_a_timeout(stream_pair, method, expected):
    writer, reader = stream_pair
    first, rest = ("on", "e\ntwo") if method == "readline" else ("one\nt", "wo")
    writer.write("." + first)
    assert reader.read(1) == b"."
    reader.timeout = 0.05
    with fails_with("E_TIMEOUT"):
        getattr(reader, method)()
    writer.write(rest)
    writer.finish()
    reader.timeout = TIMEOUT
    assert getattr(reader, method)() == expected


@pytest.mark.parametrize("mode", ["w", "wb", "rwb"])
def test_stream_flushes_its_files(stream_pair, mode):
    writer, reader = stream_pair
    reader.finish()
    with writer:
        file = writer.makefile(mode)
        file.write(b"hello" if "b" in mode else "hello")
    assert reader.read() == b"hello"


def test_stream_file_does_not_skip_data(stream_pair):
    writer, reader = stream_pair
    file, reader.timeout = reader.makefile(), 0.05
    writer.write("partial")
    for error in ("E_TIMEOUT", "E_USAGE"):
        with fails_with(error):
            file.readline()
    with pytest.raises(ValueError):
        reader.makefile("rw")


def test_stream_is_reset_by_an_exception(stream_pair):
    writer, reader = stream_pair
    with pytest.raises(KeyError), writer, writer.makefile("w") as file:
        file.write("partial")
        raise KeyError
    with fails_with("E_CANCELLED"):
        reader.read()


@pytest.mark.parametrize("ending", ["canceled write", "pending write", "exception"])
def test_truncated_async_stream_does_not_look_complete(api, run_async, peer, ending):
    async def test(node):
        with pytest.raises(KeyError if ending == "exception" else api.GinnelError):
            async with await node.open_stream("peer", "cut") as stream:
                readers.append(await asyncio.to_thread(incoming.get, timeout=TIMEOUT))
                readers[0].finish()
                write = asyncio.create_task(stream.write(bytes(64 << 20)))
                await asyncio.sleep(0)
                if ending == "exception":
                    raise KeyError
                if ending == "canceled write":
                    write.cancel()
                    await asyncio.wait([write])
        with pytest.raises((api.GinnelError, asyncio.CancelledError)):
            await write

    incoming, readers = queue.Queue(), []
    with peer.on_stream("cut", incoming.put):
        assert run_async(test) == []
    with fails_with("E_CANCELLED"):
        readers[0].read()


def test_canceled_async_stream_read_keeps_its_data(api, run_async, stream_pair):
    async def test(_):
        writer, reader = map(api.aio.Stream, stream_pair)
        for read in (reader.read, reader.readline, lambda: reader.readexactly(9)):
            await writer.write("x")
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(read(), 0.05)
        writer.finish()
        assert await reader.read() == b"xxx"

    assert run_async(test) == []


def test_concurrent_async_sends_keep_their_order(run_async):
    async def test(node):
        with node.messages("fifo") as messages, node.messages("free") as others:
            sends = [asyncio.create_task(node.send("async", "fifo", bytes([number]) + bytes(number % 2 * 300_000)))
                     for number in range(100)]
            await asyncio.sleep(0)
            assert sends.pop(97).cancel()
            await node.send("async", "free", "")
            await anext(others)
            assert [(await anext(messages)).data[0] for _ in sends] == [*range(97), 98, 99]

    assert run_async(test) == []


@pytest.mark.parametrize("ending", ["handler-cancel", "handler-close", "loop-cancel", "loop-close"])
def test_interrupted_async_handler_is_not_confirmed(api, run_async, origin, workdir, ending):
    async def test(node):
        started = asyncio.Event()

        async def hang(_):
            started.set()
            await asyncio.Future()

        async def iterate(receiver):
            async for message in receiver:
                await hang(message)

        async with await api.aio.Node.join(origin.admin().invite(), ending, f"{workdir}/worker") as worker:
            consumer = (worker.on_message("hang", hang) if ending.startswith("handler")
                        else asyncio.create_task(iterate(worker.messages("hang"))))
            await node.send(ending, "hang", "")
            await started.wait()
            if ending.endswith("close"):
                await worker.close(1)
            consumer.cancel()
            with pytest.raises(api.GinnelError, match="status is unknown"):
                await node.flush(TIMEOUT)

    assert run_async(test) == []


def test_connection_events(api, run_async, origin, workdir):
    async def test(node):
        await node.wait_online(TIMEOUT)
        with node.watch_connection() as changes:
            assert await anext(changes) == "online"

    assert run_async(test) == []
    states = []
    with api.Node.join(origin.admin().invite(), "doomed", f"{workdir}/doomed") as node, node.on_connection(states.append):
        wait_for("the connection", lambda: states[-1:] == ["online"])
        origin.admin().revoke("doomed")
        wait_for("the revocation", lambda: states[-1] == "revoked")


def test_canceled_lock_wait_does_not_keep_the_lock(run_async, peer):
    async def test(node):
        with await asyncio.to_thread(peer.lock, "one", TIMEOUT) as first, pytest.raises(TimeoutError):
            await asyncio.wait_for(node.lock("one"), 0.2)
        with await node.lock("one") as second:
            assert second.held and second.fence > first.fence

    assert run_async(test) == []


def test_canceled_lock_waits_do_not_count_against_the_limit(run_async, peer):
    async def test(node):
        with await asyncio.to_thread(peer.lock, "busy", TIMEOUT):
            for _ in range(300):
                with pytest.raises(TimeoutError):
                    await asyncio.wait_for(node.lock("busy"), 0.005)

    assert run_async(test) == []


@pytest.mark.parametrize("linger", [0, 60])
def test_close_handles_or_reports_received_messages(api, workdir, recwarn, linger):
    handled, reports = [], 0
    try:
        with api.Node.create("solo", workdir, ANY_PORT, linger=linger) as node:
            node.on_message("chat", lambda message: (time.sleep(0.02), handled.append(message)))
            for _ in range(50):
                node.send("solo", "chat", "x")
            wait_for("the first messages", lambda: len(handled) >= 5)
    except api.GinnelError as error:
        reports = error.undelivered
    assert len(handled) == 50 or linger == 0
    assert bool(reports) == (len(handled) < 50)


def test_prefix_subscriptions_and_any_subscriber(origin, peer):
    received = []
    with peer.on_message("tele.*", lambda message: received.append((message.channel, message.id))):
        for channel in ("tele.a", "tele.b"):
            origin.send("peer", channel, "")
        assert origin.send_acked("@any", "tele.c", "", TIMEOUT) == []
        origin.flush(TIMEOUT)
    assert sorted(received) == [("tele.a", ""), ("tele.b", ""), ("tele.c", "")]


def test_application_errors_and_deadlines(api, run_async, peer):
    def respond(request):
        assert 0 < request.remaining() <= 101
        if request.channel == "shop.busy":
            return request.fail(api.Code.REFUSED)
        raise api.ApplicationError(0xFFFF_FFFF, "sold out")

    async def test(node):
        for responder in (node, peer):
            with responder.on_request("shop.*", respond):
                with pytest.raises(api.GinnelError) as caught:
                    await node.request(responder.name, "shop.buy", "", 100)
                error = caught.value
                assert (error.name, error.application_code, error.text) == ("E_REPLY_FAILED", 0xFFFF_FFFF, "sold out")
                with fails_with("E_REFUSED"):
                    await node.request(responder.name, "shop.busy", "", 100)

    assert run_async(test) == []


@pytest.mark.parametrize("ending", ["break", "exception", "task cancellation", "cancel"])
def test_only_a_finished_loop_body_acknowledges(run_async, ending):
    async def consume(receiver):
        with receiver, contextlib.suppress(ValueError):
            async for _ in receiver:
                if ending == "break":
                    break
                if ending == "exception":
                    raise ValueError
                (receiver if ending == "cancel" else asyncio.current_task()).cancel()
                await asyncio.sleep(0)

    async def test(node):
        consumer = asyncio.create_task(consume(node.messages("body")))
        failures = [failed.error.name for failed in await node.send_acked("async", "body", "", TIMEOUT)]
        assert failures == ([] if ending == "cancel" else ["E_REPLY_FAILED"])
        await asyncio.wait([consumer])

    assert run_async(test) == []


def test_dropped_receiver_returns_exactly_the_unseen_messages(run_async):
    async def test(node):
        receiver, rest = node.messages("dropped"), []
        for text in "abc":
            await node.send("async", "dropped", text)
        assert (await anext(receiver)).text == "a"
        with fails_with("E_TIMEOUT"):
            await node.flush(0.1)
        del receiver
        with node.on_message("dropped", lambda message: rest.append(message.text)):
            await node.flush(TIMEOUT)
        assert rest == ["b", "c"]

    assert run_async(test) == []


def test_senders_take_turns(origin, peer):
    senders, served = [], threading.Event()

    def consume(message):
        senders.append(message.from_name)
        if message.from_name == "peer":
            served.set()
        elif len(senders) == 3:
            peer.send("peer", "shared", "")
        served.wait(0.02)

    with peer.on_message("shared", consume):
        for _ in range(400):
            origin.send("peer", "shared", "")
        origin.flush(TIMEOUT)
    assert senders.index("peer") < 200


def test_expired_calls_are_not_run(run_async):
    async def test(node):
        with node.messages("late") as messages, node.requests("late") as requests:
            assert [failed.error.name for failed in await node.send_acked("async", "late", "old", 0.1)] == ["E_TIMEOUT"]
            with fails_with("E_TIMEOUT"):
                await node.request("async", "late", "old", 0.1)
            calls = asyncio.gather(*(call("async", "late", "new", TIMEOUT) for call in (node.request, node.send_acked)))
            message, request = await anext(messages), await anext(requests)
            request.reply("")
        assert (message.text, request.text, (await calls)[1]) == ("new", "new", [])

    assert run_async(test) == []


def test_async_handler_is_canceled_at_its_deadline_unless_it_has_replied(run_async):
    async def test(node):
        canceled = asyncio.Queue()

        async def respond(request):
            if request.text == "answered":
                request.reply("")
            try:
                await asyncio.Future()
            finally:
                canceled.put_nowait(request.text)

        with node.on_request("stuck", respond):
            await node.request("async", "stuck", "answered", 1)
            with fails_with("E_TIMEOUT"):
                await node.request("async", "stuck", "unanswered", 1)
            assert await canceled.get() == "unanswered"

    assert run_async(test) == []


def test_canceled_flush_does_not_hide_a_failure(run_async):
    async def test(node):
        with node.messages("held") as messages:
            await node.send("async", "held", "")
            await node.publish("unheard", "")
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(node.flush(), 0.1)
            await anext(messages)
        with fails_with("E_NO_SUBSCRIBER"):
            await node.flush(TIMEOUT)

    assert run_async(test) == []


def test_rolling_restart_of_async_responders(api, run_async, origin, workdir):
    async def start(name):
        worker = await api.aio.Node.join(origin.admin().invite(), name, f"{workdir}/{name}")
        worker.on_request("rolling", lambda _: asyncio.sleep(0.05, name))
        return worker

    async def test(node):
        workers, replies = {name: await start(name) for name in ("roll-a", "roll-b")}, set()

        async def call():
            while True:
                replies.add((await node.request("@any", "rolling", "", TIMEOUT)).text)

        async with asyncio.TaskGroup() as tasks:
            callers = [tasks.create_task(call()) for _ in range(8)]
            for name in workers:
                while len(replies) < 2:
                    await asyncio.sleep(0.01)
                assert await workers[name].close() == 0
                replies.clear()
                workers[name] = await start(name)
            for caller in callers:
                caller.cancel()
        await asyncio.gather(*(worker.close() for worker in workers.values()))

    assert run_async(test) == []


EXITING_READER = """
import asyncio, sys
from ginnel import aio

async def main(token, name, directory):
    global node, receiver
    node = await aio.Node.join(token, name, directory, linger=3600)
    receiver = node.messages("exit")
    print(flush=True)
    for _ in range(3):
        await anext(receiver)
    if name == "closing":
        await node.close()

asyncio.run(main(*sys.argv[1:]))
"""


@pytest.mark.parametrize("name", ["closing", "exiting"])
def test_unread_messages_survive_a_restart_without_lingering(api, artifact, origin, workdir, exit_stack, name):
    reader = exit_stack.enter_context(subprocess.Popen(
        [sys.executable, "-c", EXITING_READER, origin.admin().invite(), name, f"{workdir}/reader"],
        env={**os.environ, "PYTHONPATH": str(artifact("python"))}, stdout=subprocess.PIPE))
    exit_stack.callback(reader.kill)
    reader.stdout.readline()
    for number in range(100):
        origin.send(name, "exit", str(number))
    assert reader.wait(TIMEOUT) == 0
    rest = []
    with api.Node.open(dir=f"{workdir}/reader") as node:
        node.on_message("exit", lambda message: rest.append(int(message.text)))
        origin.flush(TIMEOUT)
    assert rest == list(range(3, 100))


@pytest.mark.filterwarnings("ignore:the node was closed")
def test_close_inside_a_handler_still_reports_undelivered_messages(api, workdir):
    lost, node = queue.Queue(), api.Node.create("solo", workdir, ANY_PORT)
    node.on_undelivered(lost.put)
    node.on_message("quit", lambda _: node.close(0.5))
    node.send("nobody", "chat", "lost")
    threads = set(threading.enumerate())
    node.send("solo", "quit", "")
    assert lost.get(timeout=TIMEOUT).data == b"lost"
    wait_for("the closing thread", lambda: all(thread.daemon for thread in set(threading.enumerate()) - threads))


def test_memberlist(api):
    events, log, key, next_key = set(), [], os.urandom(16), os.urandom(16)

    class Hooks(api.Delegate):
        def on_join(self, member):
            events.add(member.meta)

        def on_leave(self, member):
            events.add(member.state)

        def on_message(self, data):
            events.add(data)

        def accept_merge(self, members):
            return all(member.name != "mallory" for member in members)

        def local_state(self, join):
            return "state"

        def merge_remote_state(self, data, join):
            events.add(data)

    def start(name, **options):
        return api.Memberlist(name, ANY_PORT, keys=[key], delegate=Hooks(), tuning={"probe_timeout": 0.9}, **options)

    with start("a", log=lambda _, text: log.append(text), receive_buffer_bytes=43_210) as a, start("b", meta="meta") as b:
        assert sys.platform != "linux" or 43_210 in receive_buffers()
        a.metadata.put("key", "value")
        a.publish("blob")
        assert b.join(a.local().address) == 1
        b.metadata.wait_synced(TIMEOUT)
        assert (b.metadata.keys(), b.metadata.get("key").data, b.read()) == (["key"], b"value", b"blob")
        b.metadata.delete("key")
        assert b.metadata.get("key") is None
        assert [member.name for member in b.members()] == ["a", "b"] and b.ping("a") > 0
        for change, argument in ((api.Memberlist.add_key, next_key), (api.Memberlist.use_key, next_key)):
            change(a, argument)
            change(b, argument)
        assert a.key_ring() == [next_key, key]
        b.send_reliable("a", "reliable")
        b.send_best_effort("a", "datagram")
        b.send_to(a.local().address, "addressed")
        b.broadcast("broadcast")
        wait_for("the hooks", lambda: events >= {b"meta", b"state", b"reliable", b"datagram", b"addressed", b"broadcast"})
        b.leave(TIMEOUT)
        wait_for("the leave hook", lambda: "left" in events)
        assert f"b ({b.local().address}) joined" in log
    with fails_with("E_CLOSED"):
        a.metadata.put("key", "value")
    with start("c") as c, start("mallory") as mallory, fails_with("E_DENIED"):
        c.join(mallory.local().address)
    with fails_with("E_USAGE"):
        api.Memberlist("d", ANY_PORT, tuning={"no_such_setting": 1})


def test_unsaved_changes_fail(api, workdir):
    with api.Node.create("hub", f"{workdir}/hub", ANY_PORT, network="lab") as node:
        api.Node.join(node.admin().invite(), "lost", f"{workdir}/lost").close()
        for change in (node.admin().invite, lambda: node.admin().revoke("lost")):
            with state_db.locked(f"{workdir}/hub"), fails_with("E_FILE"):
                change()
            assert node.admin().invite()


def test_ephemeral_nodes_need_no_directory(api, origin, workdir, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", workdir)
    monkeypatch.chdir(workdir)
    token = origin.admin().invite(uses=2, ephemeral=True)
    with api.Node.join(token, "job") as first, api.Node.join(token, "job") as second:
        assert first.wait_online(TIMEOUT) and second.wait_online(TIMEOUT)
        assert first.name == "job" and second.name.startswith("job-")
    assert not os.listdir(workdir)


def test_invite_replacement_through_daemon(api, hub, workdir):
    join(hub, "db")
    with api.Node.attach(hub.dir) as admin, api.Node.join(admin.admin().invite(replace="db"), dir=f"{workdir}/new") as node:
        assert node.name == "db"


def test_invitation_fixes_the_address(api, hub, workdir):
    network = hub.run("ip").split()[0].rsplit(".", 2)[0]
    assert "not a host address" in hub.call("invite", "--address", f"{network}.7.255").stderr
    with api.Node.attach(hub.dir) as admin:
        token = admin.admin().invite(address=f"{network}.7.7")
    api.Node.join(token, "db", f"{workdir}/db").close()
    nodes = json.loads(hub.run("nodes", "--json"))["nodes"]
    assert [node["address"] for node in nodes if node["name"] == "db"] == [f"{network}.7.7"]
