"""Checks that no blocking call of the Python module hangs in these situations:

 1. Ctrl-C interrupts the call with KeyboardInterrupt.
 2. In a handler, a call that depends on other handlers raises Code.USAGE or returns at once, and any
    other call ends with its own result. Closing the node is allowed.
 3. After os.fork(), the call raises Code.CLOSED in the child, and the parent's node keeps working.

test_blocking_calls.py runs this in a separate process, because it raises SIGINT and forks.
"""
import contextlib
import os
import queue
import signal
import sys
import threading
import time
import uuid

from support.ports import free_port

TIMEOUT = 120  # seconds
FOREVER = 3600


def threaded_calls(node, stream, unread):
    """The blocking calls of a threaded node, each waiting for something that never happens."""
    return {
        "wait_online": lambda: node.wait_online(FOREVER),
        "wait_online without a timeout": node.wait_online,
        "send_acked": lambda: node.send_acked("nobody", "x", "x", FOREVER),
        "request": lambda: node.request("nobody", "x", "x", FOREVER),
        "open_stream": lambda: node.open_stream("nobody", "x", FOREVER),
        "run": node.run,
        "Stream.read": lambda: stream.read(1),
        "Stream.write": lambda: [stream.write(bytes(1 << 20)) for _ in range(1000)],  # exceeds the window
        "Stream.close": lambda: unread.close(FOREVER),
    }


def polled_calls(node):
    return {
        "polled poll": lambda: node.poll(FOREVER),
        "polled wait_online": lambda: node.wait_online(FOREVER),
        "polled send_acked": lambda: node.send_acked("nobody", "x", "x", FOREVER),
        "polled request": lambda: node.request("nobody", "x", "x", FOREVER),
        "polled run": node.run,
    }


def check_interruptible(name, call):
    """Raises SIGINT while `call` blocks. The sleep absorbs the signal if it returns early."""
    timer = threading.Timer(0.3, os.kill, (os.getpid(), signal.SIGINT))
    returned = False
    try:
        timer.start()
        call()
        returned = True
        time.sleep(FOREVER)
    except KeyboardInterrupt:
        pass
    timer.join()
    assert not returned, f"{name} returned before SIGINT"


def returns_or_raises(ginnel, name, call, code):
    outcome = "no error"
    try:
        call()
    except ginnel.GinnelError as error:
        outcome = error.code.name
    print(f"{name}: expected {code.name}, got {outcome}", flush=True)
    return outcome in (code.name, "no error")


def waits_for_results(ginnel, node):
    with contextlib.suppress(TimeoutError):
        node.wait_online(0.05)
    codes = [failed.error.code for failed in node.send_acked("nobody", "x", "x", 0.05)]
    for call in (lambda: node.request("nobody", "x", "x", 0.05), lambda: node.open_stream("nobody", "x", 0.05)):
        try:
            call()
        except ginnel.GinnelError as error:
            codes.append(error.code)
    return len(codes) == 3 and set(codes) <= {ginnel.Code.UNKNOWN_PEER, ginnel.Code.TIMEOUT}


def in_handler(node, work):
    """Runs `work` in a message handler and returns whether it succeeded."""
    done, results = threading.Event(), []

    def handler(_):
        results.append(work())
        done.set()

    # Programs attached to one daemon all receive a channel's messages, and a canceled subscription
    # leaves those in flight to the next one.
    channel = uuid.uuid4().hex
    subscription = node.on_message(channel, handler)
    node.send(node.name, channel, "go")
    while not done.wait(0.0 if node._external else 1):
        if node._external:
            node.poll(0.01)
    subscription.cancel()
    return results == [True]


def in_child(work):
    """Runs `work` in a forked child and returns whether it succeeded and exited cleanly."""
    pid = os.fork()
    if pid == 0:
        signal.alarm(TIMEOUT)
        sys.exit(0 if work() else 1)
    return os.waitpid(pid, 0)[1] == 0


def main(workdir, token, hub, stuck, stuck_token):
    import ginnel  # the caller sets PYTHONPATH

    def open_node(name, external=False):
        return ginnel.Node.open(dir=os.path.join(workdir, name), listen=f"127.0.0.1:{free_port()}",
                                external=external)

    def join_node(name):
        return ginnel.Node.join(token=token, name=name, dir=os.path.join(workdir, name))

    incoming = queue.Queue()
    with open_node("alone") as alone, open_node("polled", True) as polled, join_node("alice") as alice, \
            join_node("bob") as bob, bob.on_stream("never read", incoming.put), \
            ginnel.Node.attach(hub) as attached, ginnel.Node.attach(hub, external=True) as attached_polled:
        streams = [alice.open_stream("bob", "never read", TIMEOUT) for _ in range(4)]
        calls = threaded_calls(alone, *streams[:2])
        for name, call in (calls | polled_calls(polled)).items():
            check_interruptible(name, call)
        assert "DUPLICATE_IDENTITY" in ginnel.Code.__members__  # a code numbered above INTERNAL
        check_interruptible("join", lambda: ginnel.Node.join(
            token=stuck_token, name="late", dir=os.path.join(workdir, "late"), timeout=FOREVER))
        check_interruptible("attach", lambda: ginnel.Node.attach(stuck))

        # The streams belong to alice, so test them only in her handler.
        for node, calls in ((alone, threaded_calls(alone, *streams[2:])), (polled, polled_calls(polled)),
                            (alice, threaded_calls(alice, *streams[2:])),
                            (attached, threaded_calls(attached, *streams[2:])),
                            (attached_polled, polled_calls(attached_polled))):
            calls = {name: call for name, call in calls.items()
                     if node is alice or not name.startswith("Stream")}
            assert in_handler(node, lambda calls=calls: all(
                [returns_or_raises(ginnel, name, call, ginnel.Code.USAGE) for name, call in calls.items()
                 if name.startswith("Stream") or name.endswith(("run", "poll"))]))
            assert in_handler(node, lambda node=node: waits_for_results(ginnel, node))
            assert in_child(lambda calls=calls: all(
                [returns_or_raises(ginnel, name, call, ginnel.Code.CLOSED) for name, call in calls.items()]))
            assert in_handler(node, lambda: True)  # the parent's node still works
        for node in (alone, polled, attached, attached_polled):
            assert in_handler(node, lambda node=node: node.close() == 0)
        with contextlib.suppress(ginnel.GinnelError):  # bob never reads what it has written
            alice.close(0)


if __name__ == "__main__":
    main(*sys.argv[1:])
