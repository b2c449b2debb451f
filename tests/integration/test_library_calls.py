"""Cancellation, concurrent handlers, draining and error texts, through the Python module and thus the C API."""
import asyncio
import contextlib
import os
import queue
import re
import signal
import subprocess
import sys
import threading
import uuid

import pytest

from support.daemon import join, start_peer
from support.polling import TIMEOUT, wait_for

WAITS = 300
STARTS = 30  # fewer, because each one has threads and files
COMMAND = re.compile(r"(^|[ `(])(ginnel |--)[a-z]")


@pytest.fixture(params=["embedded", "attached"])
def opener(request, ginnel, shared_hub, workdir):
    """Returns a function that opens a new node, given its class."""
    name = "n" + uuid.uuid4().hex[:8]
    if request.param == "embedded":
        yield lambda cls: cls.join(shared_hub.invite(1), name, f"{workdir}/{name}")
        return
    daemon = start_peer(ginnel, workdir, name, shared_hub.invite(1))
    yield lambda cls: cls.attach(daemon.dir)
    daemon.stop()


@pytest.fixture(scope="module")
def sender(api, shared_hub, module_workdir):
    with api.Node.join(shared_hub.invite(1), "sender", f"{module_workdir}/sender") as node:
        assert node.wait_online(TIMEOUT)
        yield node


def count(kind):
    return len(os.listdir(f"/proc/self/{kind}"))


async def until(condition):
    async with asyncio.timeout(TIMEOUT):
        while not condition():
            await asyncio.sleep(0.01)


async def cancel_waits(api, name, wait, spare_threads=0):
    """Returns how many of the waits were still pending."""
    threads = count("task")
    tasks = [asyncio.ensure_future(wait()) for _ in range(WAITS)]
    await asyncio.sleep(0)
    assert count("task") <= threads + spare_threads, name
    for task in tasks:
        task.cancel()
    outcomes = await asyncio.gather(*tasks, return_exceptions=True)
    await until(lambda: not api._future._pending)
    assert count("task") <= threads + spare_threads, name
    return sum(isinstance(outcome, asyncio.CancelledError) for outcome in outcomes)


@pytest.mark.parametrize("mode", ["embedded", "attached"])
def test_canceled_waits_leave_nothing_behind(api, ginnel, hub, workdir, exit_stack, mode):
    """The hub or the daemon is stopped, so that the calls have to wait."""
    stopped = hub
    if mode == "attached":
        stopped = start_peer(ginnel, workdir, "daemon", hub.invite(1))
        exit_stack.callback(stopped.stop)
    else:
        join(hub, "app")

    async def test():
        if mode == "embedded":
            os.kill(hub.process.pid, signal.SIGSTOP)
            node = await api.aio.Node.open(dir=f"{workdir}/app")
        else:
            node = await api.aio.Node.attach(stopped.dir)
            os.kill(stopped.process.pid, signal.SIGSTOP)
        outbox = await node.open_outbox(f"{workdir}/outbox.db")
        await outbox.send("nobody", "x", "")
        await node.send("nobody", "x", bytes(5 << 20))  # fills the window
        descriptors, admin, large = count("fd"), node.admin(), bytes(100_000)
        waits = {
            "request": lambda: node.request("nobody", "x", large, None),
            "send_acked": lambda: node.send_acked(["nobody", "none"], "x", "", None),
            "send_acked to the Master": lambda: node.send_acked("@master", "x", "", None),
            "send": lambda: node.send("nobody", "x", ""),
            "send_datagram": lambda: node.send_datagram("nobody", "x", ""),
            "open_stream": lambda: node.open_stream("nobody", "x", None),
            "dial": lambda: node.dial("nobody", 80, None),
            "query": lambda: node.gossip().query("x", timeout=1),
            "lock": lambda: node.lock("x"),
            "flush": node.flush,
            "wait_online": node.wait_online,
            "wait_visible": node.wait_visible,
            "subscribers": lambda: node.diagnostics().subscribers("x"),
            "responders": lambda: node.diagnostics().responders("x"),
            "members": node.gossip().members,
            "endpoints": lambda: node.diagnostics().endpoints("nobody", None),
            "why": lambda: node.diagnostics().why("nobody"),
            "kv.get": lambda: node.kv.get("x", timeout=None),
            "kv.put": lambda: node.kv.put("x", large, timeout=None),
            "kv.list": lambda: node.kv.list(timeout=None),
            "outbox.send": lambda: outbox.send("nobody", "x", ""),
            "outbox.flush": outbox.flush,
            "outbox.dead_letters": outbox.dead_letters,
            "outbox.retry_dead_letter": lambda: outbox.retry_dead_letter("x"),
            "outbox.remove_dead_letter": lambda: outbox.remove_dead_letter("x"),
            "metadata.wait_synced": node.metadata.wait_synced,
            "metadata.put": lambda: node.metadata.put("x", ""),
            "admin.invite": admin.invite,
            "admin.revoke": lambda: admin.revoke("nobody"),
            "peers": node.diagnostics().peers,
            "hubs": node.diagnostics().hubs,
            "master": node.master,
            "change_tags": lambda: node.gossip().change_tags({"rack": "7"}),
            "metadata.get": lambda: node.metadata.get("x"),
            "metadata.keys": node.metadata.keys,
            "metadata.read": node.metadata.read,
            "outbox.close": outbox.close,
        }
        for name, wait in waits.items():
            saving_threads = int(name == "metadata.put")  # an embedded node starts one to write its file
            assert await cancel_waits(api, name, wait, saving_threads) == WAITS, name
        assert mode == "embedded" or count("fd") <= descriptors  # an embedded node is dialing its hub
        receivers = [node.messages(str(number)) for number in range(WAITS)]  # only one waits for a hung daemon
        os.kill(stopped.process.pid, signal.SIGCONT)

        # The canceled calls had filled the limits of each of these.
        assert await node.wait_online(TIMEOUT)
        (await node.lock("x", TIMEOUT)).release()
        await node.kv.put("x", large, timeout=TIMEOUT)
        assert await node.gossip().members()
        await node.send(node.name, str(WAITS - 1), "")
        await anext(receivers[-1])
        with contextlib.suppress(api.GinnelError):  # that message may not be confirmed yet
            await node.close(0)

    exit_stack.callback(os.kill, stopped.process.pid, signal.SIGCONT)
    asyncio.run(test())


@pytest.mark.parametrize("kind", ["join", "attach to no daemon", "attach to a stopped daemon", "open_outbox"])
def test_canceled_starts_leave_nothing_behind(api, hub, workdir, kind):
    token = hub.invite(STARTS)

    async def test():
        start = {
            "join": lambda name: api.aio.Node.join(token, name, f"{workdir}/{name}", timeout=3600),
            "attach to no daemon": lambda name: api.aio.Node.attach(f"{workdir}/{name}", timeout=None),
            "attach to a stopped daemon": lambda _: api.aio.Node.attach(hub.dir, timeout=None),
            "open_outbox": lambda name: node.open_outbox(f"{workdir}/{name}"),
        }[kind]
        names = [f"n{number}" for number in range(STARTS)]
        node = await api.aio.Node.attach(hub.dir)
        hub.stop(signal.SIGSTOP)
        threads, descriptors = count("task"), count("fd")
        tasks = [asyncio.ensure_future(start(name)) for name in names]
        await asyncio.sleep(0)
        if kind == "join":
            await until(lambda: any(os.path.exists(f"{workdir}/{name}") for name in names))
        for task in tasks:
            task.cancel()
        outcomes = await asyncio.wait_for(asyncio.gather(*tasks, return_exceptions=True), TIMEOUT)
        assert all(isinstance(outcome, asyncio.CancelledError) for outcome in outcomes), outcomes
        await until(lambda: count("task") <= threads and count("fd") <= descriptors)
        hub.stop(signal.SIGCONT)
        if kind != "attach to no daemon":  # neither the files nor the token nor the name are blocked
            await (await start(names[0])).close()
        await node.close()

    asyncio.run(test())


def test_canceled_close_ends_the_linger_time(api, opener, sender):
    async def test():
        threads = count("task")
        node = await opener(api.aio.Node)
        accepted = node.streams("idle")
        opening = api.start(sender.open_stream, node.name, "idle", TIMEOUT)
        streams = await anext(accepted), opening.result()
        closing = asyncio.ensure_future(node.close(3600))
        await asyncio.sleep(0)
        closing.cancel()
        await asyncio.wait([closing], timeout=TIMEOUT)
        assert closing.cancelled()
        await until(lambda: count("task") <= threads)
        with pytest.raises(api.GinnelError):
            streams[1].read()

    asyncio.run(test())


def test_dropped_futures_finish_and_release_their_results(api, workdir):
    def succeeds(call):
        with contextlib.suppress(api.GinnelError):
            return call()

    api.start(api.Node.create, "solo", f"{workdir}/solo", "127.0.0.1:0")
    wait_for("the dropped node is closed", lambda: not api._future.ThreadFuture.unfinished)
    node = wait_for("its directory is free", lambda: succeeds(lambda: api.Node.open(dir=f"{workdir}/solo")))
    api.start(node.open_outbox)
    wait_for("the dropped outbox is closed", lambda: not api._future.ThreadFuture.unfinished)
    node.open_outbox().close()
    api.start(node.close)
    node.run()


CLOSING_AT_EXIT = """
import sys, ginnel
node = ginnel.Node.create("solo", sys.argv[1], "127.0.0.1:0", linger=1)
node.send("solo", "nobody-listens", "hello")
closing = ginnel.start(node.close)
"""


@pytest.mark.parametrize("ending", ["", "del closing"])
def test_close_that_is_pending_at_exit_reports_its_losses(artifact, workdir, ending):
    done = subprocess.run([sys.executable, "-c", CLOSING_AT_EXIT + ending, f"{workdir}/solo"], capture_output=True,
                          text=True, timeout=TIMEOUT, env={**os.environ, "PYTHONPATH": str(artifact("python"))})
    assert done.returncode == 0 and "1 undelivered" in done.stderr, done.stderr


def test_future_reports_its_cancellation(api, sender):
    outcomes = queue.Queue()
    call = api.start(sender.request, "sender", "unserved", "", None, wait_for_responder=True)
    call.then(outcomes.put)
    call.cancel()
    assert outcomes.get(timeout=TIMEOUT).code == api.Code.CANCELLED


def test_concurrent_handlers_on_threads(api, opener, sender):
    started, gates = queue.Queue(), {str(number): threading.Event() for number in range(5)}

    def handle(message):
        started.put(message.text)
        gates[message.text].wait()
        if message.text == "1":
            raise ValueError("expected")

    with opener(api.Node) as node, node.on_message("work", handle, concurrency=3):
        results = {text: queue.Queue() for text in gates}
        for text in gates:
            api.start(sender.send_acked, node.name, "work", text, TIMEOUT).then(results[text].put)
        assert {started.get(timeout=TIMEOUT) for _ in range(3)} == {"0", "1", "2"}
        assert started.empty()
        gates["2"].set()
        assert results["2"].get(timeout=TIMEOUT) == [] and started.get(timeout=TIMEOUT) == "3"
        assert results["0"].empty() and results["1"].empty() and started.empty()
        for gate in gates.values():
            gate.set()
        assert [len(results[text].get(timeout=TIMEOUT)) for text in "0134"] == [0, 1, 0, 0]


def test_concurrent_handlers_in_asyncio(api, opener, sender):
    async def test():
        seen, running, peak, gate = [], set(), 0, asyncio.Event()

        async def handle(message):
            nonlocal peak
            running.add(message.text)
            peak = max(peak, len(running))
            await gate.wait()
            await asyncio.sleep(0)
            running.remove(message.text)
            seen.append(message.text)

        async with await opener(api.aio.Node) as node:
            receiver = node.on_message("work", handle, concurrency=8)
            for number in range(500):
                sender.send(node.name, "work", str(number))
            await until(lambda: len(running) == 8)
            with pytest.raises(api.GinnelError, match="E_TIMEOUT"):
                sender.flush(0.05)
            gate.set()
            await asyncio.to_thread(sender.flush, TIMEOUT)
            assert peak == 8 and sorted(map(int, seen)) == list(range(500))

            gate.clear()
            interrupted = asyncio.ensure_future(asyncio.to_thread(sender.send_acked, node.name, "work", "x", TIMEOUT))
            await until(lambda: running)
            receiver.cancel()
            assert "unknown" in (await interrupted)[0].error.text

    asyncio.run(test())


def test_close_lets_a_stream_handler_finish(api, opener, sender):
    async def test():
        accepted = asyncio.Event()

        async def upper(stream):
            accepted.set()
            await stream.write((await stream.read()).upper())

        def finish_once_closing(stream):
            with contextlib.suppress(api.GinnelError):
                while True:
                    sender.open_stream(node.name, "probe", TIMEOUT).reset()
            stream.write("late")
            stream.finish()
            return stream.read()

        node = await opener(api.aio.Node)
        node.on_stream("upper", upper)
        node.on_stream("probe", lambda _: asyncio.sleep(0))
        asyncio.get_running_loop().set_exception_handler(lambda *_: None)  # the probes are reset
        stream = await asyncio.to_thread(sender.open_stream, node.name, "upper", TIMEOUT)
        await accepted.wait()
        response, _ = await asyncio.gather(asyncio.to_thread(finish_once_closing, stream), node.close(TIMEOUT))
        assert response == b"LATE"

    asyncio.run(test())


def test_close_does_not_wait_for_streams_that_no_task_will_take(api, opener, sender):
    async def test():
        node = await opener(api.aio.Node)
        unread = node.streams("unread")
        stream = await asyncio.to_thread(sender.open_stream, node.name, "unread", TIMEOUT)
        await until(lambda: unread._events)
        await asyncio.wait_for(node.close(10 * TIMEOUT), TIMEOUT)
        stream.reset()

    asyncio.run(test())


def test_close_finishes_metadata_writes(api, bob):
    with api.Node.attach(bob.dir) as node:
        for number in range(100):
            api.start(node.metadata.put, f"closing{number}", "x")
    with api.Node.attach(bob.dir) as node:
        assert len(node.metadata.keys("closing")) == 100


@pytest.mark.parametrize("concurrency", [1, 2])
def test_any_message_can_be_rejected(api, sender, concurrency):
    with sender.on_message("picky", lambda message: message.reject(), concurrency=concurrency):
        assert "rejected the message" in sender.send_acked("sender", "picky", "", TIMEOUT)[0].error.text
        sender.send("sender", "picky", "")
        with pytest.raises(api.GinnelError, match="E_REPLY_FAILED"):
            sender.flush(TIMEOUT)


def test_redeliveries_eject_no_consumer(api, sender, bob, workdir):
    served = set()

    def handler(name):
        def handle(message):
            if message.id:
                raise ValueError("poison")
            served.add(name)
        return handle

    with (api.Node.attach(bob.dir) as node, sender.open_outbox(f"{workdir}/outbox.db", max_deliveries=4) as outbox,
          node.on_message("mixed", handler("first")), node.on_message("mixed", handler("second")),
          sender.on_message("mixed", handler("third"))):

        def reaches_all():
            served.clear()
            for _ in range(40):
                assert not sender.send_acked("@any", "mixed", "", TIMEOUT)
            return len(served) == 3

        wait_for("all consumers are known", reaches_all)
        for _ in range(4):
            outbox.send("@any", "mixed", "")
        with pytest.raises(api.GinnelError, match="dead letters: 4"):
            outbox.flush(TIMEOUT)
        assert reaches_all()


def test_attach_waits_for_its_daemon(api, ginnel, shared_hub, workdir, exit_stack):
    async def test():
        directory = f"{workdir}/late"
        with pytest.raises(api.GinnelError, match="E_NOT_RUNNING"):
            api.Node.attach(directory, timeout=0.1)
        waits = asyncio.gather(api.aio.Node.attach(directory, timeout=None),
                               asyncio.to_thread(api.Node.attach, directory, timeout=TIMEOUT))
        daemon = await asyncio.to_thread(start_peer, ginnel, workdir, "late", shared_hub.invite(1))
        exit_stack.callback(daemon.stop)
        first, second = await waits
        assert first.name == second.name == "late"
        await first.close()
        second.close()

    asyncio.run(test())


def test_errors_suggest_no_commands(api, opener, sender, shared_hub, workdir):
    used = shared_hub.invite(1)
    api.Node.join(used, "u" + uuid.uuid4().hex[:8], f"{workdir}/used").close()
    with opener(api.Node) as node:
        assert node.wait_online(TIMEOUT)
        calls = {
            "NOT_JOINED": lambda: api.Node.open(dir=f"{workdir}/empty"),
            "NOT_RUNNING": lambda: api.Node.attach(f"{workdir}/empty"),
            "TOKEN_MALFORMED": lambda: api.Node.join("x", "a", f"{workdir}/a"),
            "TOKEN_USED": lambda: api.Node.join(used, "b", f"{workdir}/b"),
            "NAME_TAKEN": lambda: api.Node.join(shared_hub.invite(1), "sender", f"{workdir}/c"),
            "CONFIG_SYNTAX": lambda: api.check_policy("[["),
            "DENIED": node.admin().invite,
            "UNKNOWN_PEER": lambda: node.diagnostics().why("nobody"),
            "NOT_SERVED": lambda: node.request("sender", "unserved", "", TIMEOUT),
            "UNKNOWN_KEY": lambda: node.kv.delete("absent", timeout=TIMEOUT),
            "USAGE": lambda: node.send("@any", "x", ""),
            "NO_SUBSCRIBER": lambda: (node.publish("unheard", ""), node.flush(TIMEOUT)),
        }
        remedies = {}
        for code, call in calls.items():
            with pytest.raises(api.GinnelError) as caught:
                call()
            error = caught.value
            assert error.code.name == code and not COMMAND.search(f"{error.text} {error.hint}"), error
            assert error.hint or not error.remedy, "every remedy is put into words"
            remedies[code] = (error.remedy, error.remedy_arguments)
        assert remedies["NOT_RUNNING"] == ("start_daemon", ())
        assert remedies["NOT_SERVED"] == ("handle_requests", ("unserved",))  # through the broker
        assert remedies["DENIED"][0] == "use_admin_node"  # through the local API, if attached


def test_errors_of_a_revoked_node_name_the_revocation(api, opener, shared_hub):
    with opener(api.Node) as node:
        states = []
        node.on_connection(states.append)
        assert node.wait_online(TIMEOUT)
        shared_hub.run("revoke", node.name, "--yes")
        wait_for("the node notices its revocation", lambda: "revoked" in states)
        with pytest.raises(api.GinnelError, match="revoked") as caught:
            node.request("nobody", "x", "", 0.1)
        assert not COMMAND.search(caught.value.hint), caught.value
