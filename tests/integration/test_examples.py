"""Runs the C++, C and Python examples against each other, and tests the Python bindings."""
import filecmp
import json
import os
import queue
import sys
import threading
import time

import pytest

from support import SOURCE_DIR
from support.daemon import start_peer
from support.program import Program

SUM_OF_SQUARES = sum(n * n for n in range(100))
HELLOS = {"cc": ["examples/hello"], "c": ["examples/hello-c"], "polled": ["examples/hello-polled"],
          "py": [sys.executable, "hello.py"]}


class Examples:
    """Starts example programs with a shared working directory and enrollment token."""

    def __init__(self, build, directory, hub):
        self.build, self.workdir, self.hub = os.path.abspath(build), directory, hub
        self.source = SOURCE_DIR / "examples"
        self.token = hub.run("invite", "--uses", "100").strip()

    def start(self, args, *arguments, **environment):
        program = [os.path.join(self.source if arg.endswith(".py") else self.build, arg)
                   if not os.path.isabs(arg) else arg for arg in args]
        env = {k: v for k, v in os.environ.items() if not k.startswith("GINNEL_")}
        env.update(GINNEL_TOKEN=self.token, XDG_STATE_HOME=self.workdir, **environment,
                   PYTHONPATH=os.path.join(self.build, "python"))
        return Program([*program, *arguments], env)


@pytest.fixture(scope="module")
def examples(build_dir, artifact, module_workdir, shared_hub):
    os.chmod(module_workdir, 0o755)  # lets other users traverse to the state directories
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(artifact("python"))
        yield Examples(build_dir, module_workdir, shared_hub)


def test_hello(examples):
    for left, right in (("cc", "c"), ("c", "py"), ("py", "polled"), ("polled", "cc")):
        names = f"l-{left}", f"r-{right}"
        one = examples.start(HELLOS[left], "--dir", os.path.join(examples.workdir, names[0]), *names)
        two = examples.start(HELLOS[right], "--dir", os.path.join(examples.workdir, names[1]), *names[::-1])
        one.assert_success()
        two.assert_success()
        for program, other in ((one, names[1]), (two, names[0])):
            assert f"{other}: hello from {other}" in program.lines, program.describe()
            if "polled" in str(program.process.args[0]):
                assert "threads: 1" in program.lines, program.describe()


def test_minimal_python_program(examples):
    program = examples.start([sys.executable], "-c", """
import ginnel
node = ginnel.Node.join(token=ginnel.token_from_env(), name="five")
chat = node.on_message("chat", lambda m: (print(m.text), node.stop()))
node.send("five", "chat", "hello")
node.run()
""")
    program.assert_success()
    assert program.lines == ["hello"], program.describe()


def language_pairs(programs):
    """Pairs each language, as the server, with the next one, as the client."""
    languages = list(programs)
    return [(left, right, programs[left], programs[right])
            for left, right in zip(languages, languages[1:] + languages[:1])]


def test_request(examples):
    programs = {"cc": ["examples/request"], "c": ["examples/request-c"], "py": [sys.executable, "request.py"]}
    for left, right, server_command, client_command in language_pairs(programs):
        name = f"sum-server-{left}"
        server = examples.start(server_command, name)
        server.wait_for("ready")
        client = examples.start(client_command, f"sum-client-{right}", name, "3", "4")
        client.assert_success()
        assert client.lines == ["7"], client.describe()
        bad = examples.start(client_command, f"sum-client-{right}", name, "three")
        assert bad.wait() == 1 and bad.errors, bad.describe()
        server.assert_success()


def test_file(examples):
    programs = {"cc": ["examples/file"], "c": ["examples/file-c"], "py": [sys.executable, "file.py"]}
    path, copy = (os.path.join(examples.workdir, name) for name in ("photo", "copy"))
    with open(path, "wb") as file:
        file.write(os.urandom(1_000_000))
    for left, right, server_command, client_command in language_pairs(programs):
        name = f"file-server-{left}"
        server = examples.start(server_command, name, "serve", path)
        server.wait_for("ready")
        client = examples.start(client_command, f"file-client-{right}", "fetch", name, copy)
        client.assert_success()
        assert client.lines == ["1000000 bytes"], client.describe()
        assert filecmp.cmp(path, copy, shallow=False)
        server.assert_success()


def test_chat(examples):
    programs = {"ccc": ["examples/chat"], "cc": ["examples/chat-c"], "cpy": [sys.executable, "chat.py"]}
    running = {name: examples.start(args, name, *[other for other in programs if other != name])
               for name, args in programs.items()}
    for name, program in running.items():
        text = f"message from {name}"
        program.send_line(text)
        for other, listener in running.items():
            if other != name:
                listener.wait_for(f"{name}: {text}")
    for program in running.values():
        program.assert_success()


def test_pool(examples):
    for members, started in ((["p1", "p2", "p3"], 3), (["q1", "q2", "q3"], 2)):
        programs = [examples.start(["examples/pool"], name, *members) for name in members[:started]]
        jobs_run = 0
        for program in programs:
            assert program.wait(90) == 0, program.describe()
            assert program.lines[0].startswith(f"sum {SUM_OF_SQUARES} own "), program.describe()
            jobs_run += int(program.lines[0].split()[-1])
        assert jobs_run >= 100, f"{jobs_run} jobs done by {members}"


def test_leader(examples):
    file, last = os.path.join(examples.workdir, "count"), (0, 0)
    waiting = [examples.start(args, name, file) for name, args in
               (("lead-a", ["examples/leader"]), ("lead-b", [sys.executable, "leader.py"]),
                ("lead-c", ["examples/leader"]))]
    while waiting:
        wait_for(lambda: any(program.lines for program in waiting), "no leader was elected")
        (leader,) = [program for program in waiting if program.lines]
        fence = int(leader.lines[0].split()[-1])
        assert fence > last[0], f"{leader.describe()} after {last}"
        wait_for(lambda: read_counter(file) > (fence, last[1]), f"{leader.describe()} did not increment the counter")
        last = read_counter(file)
        waiting.remove(leader)
        leader.assert_success()
        assert leader.lines == [f"became leader with fence {fence}", "stepped down"], leader.describe()


def read_counter(file):
    try:
        with open(file, encoding="ascii") as store:
            fields = store.read().split()
    except FileNotFoundError:
        return 0, 0
    return (int(fields[0]), int(fields[1])) if len(fields) == 2 else (0, 0)  # a write is in progress


def wait_for(condition, description, seconds=90):
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline, description
        time.sleep(0.05)


def test_daemon_client(examples):
    import ginnel  # from the build directory; see the `examples` fixture
    daemon = start_peer(examples.hub.program, examples.workdir, "ann", examples.token)
    daemon.run("wait", "--timeout", "20")
    try:
        with ginnel.Node.attach(daemon.dir) as ann, \
                ginnel.Node.join(examples.token, "ben", os.path.join(examples.workdir, "ben")) as ben:
            check_messaging(ginnel, ann, ben)
            check_payload_types(ginnel, ann, ben)
            check_missed_count(ginnel, ann, ben, daemon)
            check_external_loop(examples, ben, daemon)
            check_reconnect(ginnel, ann, ben, daemon)
            with pytest.raises(ginnel.GinnelError) as caught:
                ann.close()
            assert caught.value.undelivered == 1, "the message to nobody"
    finally:
        if daemon.process.poll() is None:
            daemon.stop()


def check_messaging(ginnel, ann, ben):
    assert ann.name == "ann" and ann.id.startswith("C") and ann.wait_online(20)
    received, inbox = [], []
    all_bytes = bytes(range(256))
    ben.on_message("in", lambda m: received.append((m.from_name, m.data)))
    ann.on_message("out", lambda m: inbox.append((m.from_name, m.data)))
    assert ann.send_acked("ben", "in", b"first", 20) == []
    for number in range(50):
        ann.send("ben", "in", all_bytes + bytes([number]))
    wait_for(lambda: len(received) == 51, "not all messages arrived")
    assert received == [("ann", b"first")] + [("ann", all_bytes + bytes([n])) for n in range(50)]
    assert ben.send_acked("ann", "out", all_bytes, 20) == [] and inbox == [("ben", all_bytes)]
    failed = ann.send_acked(["ben", "nobody"], "in", "x", 3)
    assert [(f.peer, f.error.code) for f in failed] == [("nobody", ginnel.Code.UNKNOWN_PEER)], f"{failed}"
    ben.on_request("twice", lambda r: r.data * 2)
    ann.on_request("thrice", lambda r: r.data * 3)
    assert ann.request("ben", "twice", "ab").data == b"abab"
    assert ben.request("ann", "thrice", "ab").data == b"ababab"
    ann.on_request("never", lambda r: r.fail(ginnel.Code.DENIED))
    try:
        ben.request("ann", "never", "")
        raise AssertionError("a denied request got a reply")
    except ginnel.GinnelError as error:
        assert error.code == ginnel.Code.DENIED, str(error)
    wait_for(lambda: "ben" in [p.name for p in ann.diagnostics().peers() if p.state == "online"], str(ann.diagnostics().peers()))
    check_datagrams(ann, ben)
    undelivered = []
    ann.on_undelivered(undelivered.append)
    ann.send("nobody", "in", "into the void")
    wait_for(lambda: [(u.peer, u.data, u.sent) for u in undelivered] == [("nobody", b"into the void", False)],
             "the undelivered message was not reported")


def check_payload_types(ginnel, ann, ben):
    for data in (3, [1, 2], None):
        for send in (ann.send, ann.send_datagram, ann.send_acked, ann.request):
            with pytest.raises(TypeError, match="bytes-like"):
                send("ben", "upper", data)
        with pytest.raises(TypeError, match="bytes-like"):
            ann.metadata.put("key", data)
    with ben.on_request("upper", lambda request: request.text.upper()):
        for data in ("hi", b"hi", bytearray(b"hi"), memoryview(b"hi")):
            assert repr(ann.request("ben", "upper", data)).endswith(" data=b'HI'>")
    with ben.on_request("length", lambda request: len(request.data)):
        assert_raises_code(ginnel.Code.REPLY_FAILED, lambda: ann.request("ben", "length", "hi"))


def check_missed_count(ginnel, ann, ben, daemon):
    """A slow subscriber is told how many messages it missed. A fast one prevents backpressure on the sender."""
    resume, received, sent = threading.Event(), [], 0
    with ginnel.Node.attach(daemon.dir) as fast, fast.on_message("much", lambda m: None), \
            ann.on_message("much", lambda m: (received.append(m.data), resume.wait(60))) as slow:
        while sent < 40:
            assert ben.send_acked("ann", "much", bytes(1 << 20), 20) == [], f"message {sent}"
            sent += 1
        assert slow.missed == 0, "a gap must not be reported before the subscriber reaches it"
        resume.set()
        while received[-1] != b"marker":
            assert sent < 1000 and ben.send_acked("ann", "much", b"marker", 20) == []
            sent += 1
            time.sleep(0.02)
        wait_for(lambda: slow.missed > 0 and slow.missed + len(received) == sent,
                 f"{slow.missed} missed and {len(received)} received, of {sent}")


def check_datagrams(ann, ben):
    """Datagrams are not lost on loopback once a session exists."""
    remote, local = [], []
    ben.on_message("fast", lambda m: remote.append(m.text))
    ann.on_message("fast", lambda m: local.append(m.text))
    ann.send_datagram("ben", "fast", "there")
    ben.send_datagram("ann", "fast", "and back")
    wait_for(lambda: (remote, local) == (["there"], ["and back"]), f"{remote} {local}")


def check_reconnect(ginnel, ann, ben, daemon):
    inbox = []
    ann.on_message("again", lambda m: inbox.append(m.text))
    daemon.stop()
    try:
        ann.send("ben", "in", "x")
        raise AssertionError("sent without a daemon")
    except ginnel.GinnelError as error:
        assert error.code == ginnel.Code.NOT_RUNNING, str(error)
    daemon.up(wait_online=True)
    deadline = time.monotonic() + 40
    while ben.send_acked("ann", "again", "back", 5):
        assert time.monotonic() < deadline, "the subscription was not restored"
    assert "back" in inbox, str(inbox)


def check_external_loop(examples, ben, daemon):
    program = examples.start([sys.executable], "-c", """
import os, sys, ginnel
with ginnel.Node.attach(sys.argv[1], external=True) as node:
    node.on_message("chat", lambda m: (print(m.text), node.stop()))
    print(node.request("ben", "twice", "ab").text, len(os.listdir("/proc/self/task")), flush=True)
    node.run()
""", daemon.dir)
    program.wait_for("abab 1")
    assert ben.send_acked("ann", "chat", "hello", 20) == []
    program.assert_success()
    assert program.lines == ["abab 1", "hello"], program.describe()


def test_attach_without_a_daemon(examples):
    import ginnel
    try:
        ginnel.Node.attach(os.path.join(examples.workdir, "nothing"))
        raise AssertionError("attached without a daemon")
    except ginnel.GinnelError as error:
        assert error.code == ginnel.Code.NOT_RUNNING and error.hint, str(error)


@pytest.mark.root
def test_attach_as_another_user(examples):
    import ginnel
    daemon = start_peer(examples.hub.program, examples.workdir, "private", examples.token)
    try:
        child = os.fork()
        if child == 0:
            code = 1
            try:
                os.setgid(65534)
                os.setuid(65534)
                ginnel.Node.attach(daemon.dir)
            except ginnel.GinnelError as error:
                code = 0 if error.code == ginnel.Code.PERMISSION else 2
            finally:
                os._exit(code)
        assert os.waitpid(child, 0)[1] == 0, "expected E_PERMISSION"
    finally:
        daemon.stop()


def test_python_api(examples):
    """Covers embedded nodes (carl, dora) and daemon clients (emil), with internal and external event loops."""
    import ginnel
    daemon = start_peer(examples.hub.program, examples.workdir, "emil", examples.token)
    daemon.run("wait", "--timeout", "20")
    try:
        with ginnel.Node.join(examples.token, "carl", os.path.join(examples.workdir, "carl")) as carl, \
                ginnel.Node.join(examples.token, "dora", os.path.join(examples.workdir, "dora"),
                                 external=True) as dora, ginnel.Node.attach(daemon.dir) as emil, \
                ginnel.Node.attach(daemon.dir, external=True) as polled:
            for node in (dora, emil, polled):
                check_streams(ginnel, carl, node)
                check_streams(ginnel, node, carl)
                check_shared_data(ginnel, node, carl)
                check_status(node, carl)
                check_locks(ginnel, node, carl)
                check_master(examples, ginnel, node)
    finally:
        daemon.stop()


def check_locks(ginnel, local, remote):
    with local.lock("one", timeout=30) as lock:
        assert lock.held and lock.fence > 0
        assert repr(lock) == f"<Lock name='one' fence={lock.fence} held=True>"
        assert_raises_code(ginnel.Code.WOULD_BLOCK, lambda: remote.lock("one", 0))
        if local.fileno() < 0:
            assert_raises_code(ginnel.Code.TIMEOUT, lambda: remote.lock("one", timeout=0.5))
    # The release must not wait until `local` is polled.
    with remote.lock("one", timeout=30) as next_lock:
        assert next_lock.fence > lock.fence and not lock.held


def check_master(examples, ginnel, node):
    hub, observed = json.loads(examples.hub.run("master", "--json")), []
    poll_until(node, node.master, "no Master is known")
    assert node.master() == ginnel.Master(hub["id"], hub["name"], hub["fence"], False), node.master()
    with node.on_master(observed.append):
        poll_until(node, lambda: observed, "on_master was not called")
        assert observed[0] == node.master(), observed
    with ginnel.Node.attach(examples.hub.dir) as master:
        inbox = []
        assert master.master().here
        with master.on_message("jobs", lambda m: inbox.append(m.text)):
            assert not node.send_acked("@master", "jobs", "from afar")
            assert not master.send_acked("@master", "jobs", "from here")
        assert inbox == ["from afar", "from here"], inbox


def poll_until(node, condition, description, seconds=90):
    """Like wait_for, but also polls the node if it uses an external loop."""
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline, description
        node.poll(0.02) if node.fileno() >= 0 else time.sleep(0.02)


def check_streams(ginnel, local, remote):
    """At most one of the nodes may use an external loop."""
    incoming, payload = queue.Queue(), os.urandom(3_000_000)  # exceeds the flow control window
    with remote.on_stream("talk", incoming.put):
        observed = []

        def serve():
            with incoming.get(timeout=30) as stream:
                lines = stream.makefile()
                observed.extend([stream.peer, stream.channel, lines.readline(), lines.readline()])
                stream.write(payload)

        def connect():
            with local.open_stream(remote.name, "talk", 20) as stream:
                with stream.makefile("w") as lines:
                    lines.write("one\ntwo\n")
                stream.finish()
                observed.append(stream.read() == payload)

        # A node with an external loop must be used from this thread.
        foreground, background = (serve, connect) if remote.fileno() >= 0 else (connect, serve)
        other = threading.Thread(target=background)
        other.start()
        if foreground is serve:
            poll_until(remote, lambda: not incoming.empty(), "no incoming stream")
        foreground()
        poll_until(local if foreground is connect else remote, lambda: not other.is_alive(),
                   "the other end of the stream did not finish")
        assert sorted(map(str, observed)) == sorted([local.id, "talk", "one\n", "two\n", "True"]), observed
    if local.fileno() < 0 and remote.fileno() < 0:
        check_nonblocking_io_and_reset(ginnel, local, remote)


def check_nonblocking_io_and_reset(ginnel, local, remote):
    incoming = queue.Queue()
    with remote.on_stream("ends", incoming.put):
        client = local.open_stream(remote.name, "ends", 20)
        server = incoming.get(timeout=20)
        client.timeout = 0
        assert_raises_code(ginnel.Code.WOULD_BLOCK, lambda: client.read(1))
        readable, writable = threading.Event(), threading.Event()
        client.on_readable(readable.set)
        server.write(b"x")
        assert readable.wait(20) and client.read(1) == b"x"
        client.on_writable(writable.set)
        written = 0
        with pytest.raises(ginnel.GinnelError) as blocked:  # the server is not reading
            while written < 64_000_000:  # more than the largest windows of both ends
                writable.clear()
                written += client.write_some(bytes(4_000_000))
        assert blocked.value.code == ginnel.Code.WOULD_BLOCK and written > 0
        while written > 0:
            written -= len(server.read(65536))
        assert writable.wait(20) and client.write(b"y") == 1 and server.read(2) == b"y"
        server.reset()
        client.timeout = 20
        assert_raises_code(ginnel.Code.CANCELLED, lambda: client.read(1))
        client.reset()
        assert_raises_code(ginnel.Code.CLOSED, client.finish)
    # A client's unsubscription reaches the daemon asynchronously.
    wait_for(lambda: is_rejected(ginnel, local, remote.name), "the channel is still served")


def is_rejected(ginnel, node, peer):
    try:
        node.open_stream(peer, "ends", 20).reset()
        return False
    except ginnel.GinnelError as error:
        assert error.code == ginnel.Code.NOT_SERVED, error
        return True


def assert_raises_code(code, call):
    try:
        result = call()
    except Exception as error:
        assert getattr(error, "code", None) == code, f"{error!r}, not {code!r}"
    else:
        raise AssertionError(f"{result}, not {code!r}")


def check_shared_data(ginnel, local, remote):
    color, changes, updates = f"color/{local.name}", [], []
    with remote.metadata.watch("color/", changes.append), remote.metadata.watch_published(updates.append):
        local.metadata.put(color, b"blue")
        poll_until(local, lambda: remote.metadata.get(color), "the value was not replicated")
        value = remote.metadata.get(color)
        assert (value.key, value.data, value.writer) == (color, b"blue", local.name)
        assert local.metadata.get(color).text == "blue" and local.metadata.keys("color/")[-1] == color, local.metadata.keys()
        poll_until(local, lambda: changes and not changes[-1].deleted, "the watcher missed the value")
        local.metadata.delete(color)
        poll_until(local, lambda: changes and changes[-1].deleted, f"the watcher missed the deletion: {changes}")
        assert local.metadata.get(color) is None
        assert_raises_code(ginnel.Code.UNKNOWN_KEY, lambda: local.metadata.delete(color))
        local.metadata.publish(f"by {local.name}")
        poll_until(local, lambda: updates and updates[-1].text == f"by {local.name}",
                   f"the watcher missed the metadata: {updates}")
        assert local.metadata.read().writer == local.name, local.metadata.read()


def check_status(local, remote):
    poll_until(local, lambda: [(hub.name, hub.state) for hub in local.diagnostics().hubs()] == [("hub", "online")], "no hub")
    poll_until(local, lambda: "selected" in [attempt.result for attempt in local.diagnostics().why(remote.name)], "no path")
    attempts = local.diagnostics().why(remote.name)
    assert abs(attempts[0].at - time.time()) < 600, attempts
    peer = next(peer for peer in local.diagnostics().peers() if peer.name == remote.name)
    assert peer.endpoint and peer.mtu >= 1280 and peer.losses.not_sent == 0, peer
    updates, rack = [], str(time.monotonic())
    with remote.gossip().on_member(updates.append):
        local.gossip().change_tags({"rack": rack, "old": "x"})
        local.gossip().change_tags(remove=["old"])
        poll_until(local, lambda: [m for m in updates if m.name == local.name and m.tags.get("rack") == rack and
                                   "old" not in m.tags], f"the tags were not propagated: {updates}")
    poll_until(local, lambda: {local.name, remote.name} <= {member.name for member in local.gossip().members()},
               "a member is missing")
