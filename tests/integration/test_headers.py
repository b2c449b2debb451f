"""Headers and the cancellation of requests, through the Python module (and thus the C API) and the CLI."""
import asyncio
import contextlib
import json
import queue
import subprocess
import threading
import time

import pytest

from support.polling import TIMEOUT, wait_for

TRACE = {"traceparent": "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01", "baggage": "user=Zoë,\tempty=", "x": ""}


@pytest.fixture(scope="module")
def embedded(api, shared_hub, module_workdir):
    with api.Node.join(shared_hub.run("invite").strip(), "embedded", f"{module_workdir}/embedded") as node:
        assert node.wait_online(TIMEOUT)
        yield node


@pytest.fixture(scope="module")
def attached(api, bob):
    with api.Node.attach(bob.dir) as node:
        yield node


@pytest.fixture(params=["to-attached", "to-embedded"])
def ends(request, embedded, attached):
    """A sender and a receiver."""
    return (embedded, attached) if request.param == "to-attached" else (attached, embedded)


def test_every_kind_of_message_carries_headers(ends):
    sender, receiver = ends
    received = queue.Queue()
    with receiver.on_message("kinds", received.put), \
            receiver.on_request("kinds", lambda request: request.reply("", headers={**request.headers, "hop": "1"})):
        expected = [{"number": str(number)} if number % 3 else {} for number in range(300)]
        for number, headers in enumerate(expected):
            sender.send(receiver.name, "kinds", str(number), headers=headers)
        messages = [received.get(timeout=TIMEOUT) for _ in expected]
        assert [(int(message.text), message.headers) for message in messages] == list(enumerate(expected))

        assert sender.send_acked(receiver.name, "kinds", "", headers=TRACE) == []
        assert received.get(timeout=TIMEOUT).headers == TRACE
        wait_for("the subscription spreads", lambda: receiver.id in sender.diagnostics().subscribers("kinds"))
        sender.publish("kinds", "", headers=TRACE)
        assert received.get(timeout=TIMEOUT).headers == TRACE
        assert sender.request(receiver.name, "kinds", "", headers=TRACE).headers == {**TRACE, "hop": "1"}
        assert sender.request(receiver.name, "kinds", "").headers == {"hop": "1"}
        largest = bytes((16 << 20) - len("a.b."))
        assert sender.send_acked(receiver.name, "kinds", largest, TIMEOUT, headers={"a": "b"}) == []


def test_invalid_headers_are_refused(api, embedded):
    for headers, code in (({"a b": ""}, api.Code.USAGE), ({"a": "x\ny"}, api.Code.USAGE),
                          ({str(number): "" for number in range(129)}, api.Code.TOO_LARGE)):
        with pytest.raises(api.GinnelError) as caught:
            embedded.send("bob", "invalid", "", headers=headers)
        assert caught.value.code == code
    with pytest.raises(ValueError):
        embedded.send("bob", "invalid", "", headers={"a": "x\0y"})
    for headers in ({"a": 1}, [("a", "b")]):
        with pytest.raises(TypeError):
            embedded.send("bob", "invalid", "", headers=headers)


def test_lost_messages_keep_their_headers(api, ends, workdir):
    sender, receiver = ends
    reports = queue.Queue()
    with sender.on_undelivered(reports.put):
        sender.publish("nobody", "", headers=TRACE)
        assert reports.get(timeout=TIMEOUT).headers == TRACE
        with pytest.raises(api.GinnelError):
            sender.flush(TIMEOUT)

    path, seen = f"{workdir}/outbox.db", []
    with sender.open_outbox(path, on_expired=reports.put) as outbox:
        outbox.send(receiver.name, "durable", "", headers=TRACE)
        outbox.send(receiver.name, "nobody", "", ttl=0.05, headers={"expires": "yes"})
        assert reports.get(timeout=TIMEOUT).headers == {"expires": "yes"}
        wait_for("the expired message is deleted", lambda: outbox.pending == 1)

    def refuse(message):
        seen.append(message.headers)
        if len(seen) == 1:
            raise RuntimeError("the first delivery fails")
        message.reject()

    with sender.open_outbox(path) as outbox, receiver.on_message("durable", refuse):
        with pytest.raises(Exception, match="dead letters"):
            outbox.flush(TIMEOUT)
        assert [letter.headers for letter in outbox.dead_letters()] == [TRACE]
    assert len(seen) >= 2 and all(headers == TRACE for headers in seen)


def poll(request):
    deadline = time.monotonic() + TIMEOUT
    while not request.canceled and time.monotonic() < deadline:
        time.sleep(0.005)
    return request.canceled


@pytest.mark.parametrize("notice", [poll, lambda request: request.wait_canceled(TIMEOUT)], ids=["poll", "wait"])
def test_cancellation_reaches_a_blocked_handler_and_its_queue(api, ends, notice):
    sender, receiver = ends
    events = queue.Queue()

    def handle(request):
        events.put(request.text)
        if request.text == "running":
            events.put(notice(request))
        return ""

    with receiver.on_request("blocked", handle):
        running, queued = (api.start(sender.request, receiver.name, "blocked", text, None) for text in ("running", "queued"))
        last = api.start(sender.request, receiver.name, "blocked", "last", TIMEOUT)
        assert events.get(timeout=TIMEOUT) == "running"
        queued.cancel()
        running.cancel()
        last.result()
        assert list(events.queue) == [True, "last"]


def test_handler_of_an_external_loop_can_poll(api, bob, embedded):
    outcomes = []
    with api.Node.attach(bob.dir, external=True) as node:
        call = api.start(embedded.request, "bob", "external", "", None, wait_for_responder=True)

        def handle(request):
            threading.Timer(0.05, call.cancel).start()
            outcomes.append(poll(request))

        node.on_request("external", handle)
        wait_for("the handler runs", lambda: node.poll(0.05) or outcomes)
    assert outcomes == [True]


def test_death_of_the_calling_program_cancels_its_request(bob, embedded):
    requests, canceled = queue.Queue(), threading.Event()
    with embedded.on_request("orphan", requests.put), \
            subprocess.Popen(bob.command("req", "embedded", "orphan", "", "--timeout", "3600")) as caller:
        try:
            request = requests.get(timeout=TIMEOUT)
            request.on_cancel(canceled.set)
            assert not request.wait_canceled(0.05)
        finally:
            caller.kill()
        assert canceled.wait(TIMEOUT) and request.canceled


@pytest.mark.parametrize("delay", [0, 0.1])
def test_canceling_a_task_cancels_the_task_of_its_handler(api, alice, bob, delay):
    async def test():
        errors, started, canceled = [], asyncio.Event(), asyncio.Event()
        asyncio.get_running_loop().set_exception_handler(lambda _, context: errors.append(context))

        async def handle(request):
            if request.headers != TRACE:
                return "done"
            started.set()
            try:
                await asyncio.sleep(3600)
            finally:
                canceled.set()

        async with await api.aio.Node.attach(alice.dir) as client, await api.aio.Node.attach(bob.dir) as server:
            server.on_request("task", handle)
            call = asyncio.create_task(client.request("bob", "task", "", None, headers=TRACE))
            await started.wait()
            await asyncio.sleep(delay)
            call.cancel()
            await canceled.wait()
            assert (await client.request("bob", "task", "")).text == "done"
        assert not errors

    asyncio.run(asyncio.wait_for(test(), TIMEOUT))


def test_commands_set_and_show_headers(alice, bob, attached):
    with contextlib.ExitStack() as stack:
        def start(*arguments):
            process = stack.enter_context(subprocess.Popen(bob.command(*arguments), stdout=subprocess.PIPE))
            stack.callback(process.kill)
            return process

        subscriber = start("sub", "cli", "--json", "--consume")
        start("reply", "cli", "--", "sh", "-c", 'printf %s "$GINNEL_HEADERS"')
        for flags in ([], ["--ack"]):
            alice.run("msg", "bob", "x", "--channel", "cli", "-H", "a: 1:2", "--header", "b:", *flags)
            assert json.loads(subscriber.stdout.readline())["headers"] == {"a": "1:2", "b": ""}
        attached.wait_visible(TIMEOUT)
        alice.run("pub", "cli", "x", "-H", "c:3")
        assert json.loads(subscriber.stdout.readline())["headers"] == {"c": "3"}
        assert alice.run("req", "bob", "cli", "", "-H", "b:2", "-H", "a:1") == "a:1\nb:2\n"
    for header in ("no colon", "a b:c"):
        assert alice.call("pub", "cli", "x", "-H", header).returncode == 2
