"""`ginnel msg`, `pub` and `sub` report every message that was not written to a subscriber's output."""
import json
import select
import signal
import subprocess

import pytest

from support.daemon import join
from support.polling import TIMEOUT, wait_for


@pytest.fixture
def start(exit_stack):
    """A function that runs a command in the background until the test ends."""
    def run(node, *arguments, **options):
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, **options}
        process = exit_stack.enter_context(subprocess.Popen(node.command(*arguments), **pipes))
        exit_stack.callback(process.kill)
        return process
    return run


def test_lines_arrive_unchanged(alice, bob, start):
    sub = start(bob, "sub", "raw", "-n", "3")
    assert alice.capture("msg", "bob", "-", "--channel", "raw", data=b"one\n\n\xff\0")[:2] == (0, b"")
    assert sub.communicate(timeout=TIMEOUT) == (b"alice raw one\nalice raw \nalice raw \xff\0\n", b"")
    assert sub.returncode == 0


def test_swapped_arguments_get_a_hint(alice, bob):
    assert "ginnel msg bob hello\n" in alice.call("msg", "hello", "bob", "--timeout", "0.1").stderr
    assert "ginnel req bob sum …\n" in alice.call("req", "sum", "bob", "1 2", "--timeout", "0.1").stderr


def test_unwritten_message_is_not_acknowledged(alice, bob, start):
    with open("/dev/full", "wb") as full:
        sub = start(bob, "sub", "full", stdout=full)
    assert "E_REPLY_FAILED" in alice.call("msg", "bob", "x", "--channel", "full", "--ack").stderr
    assert sub.wait(TIMEOUT) != 0 and b"No space left" in sub.stderr.read()


@pytest.mark.parametrize("signum, status", [(signal.SIGTERM, -signal.SIGTERM), (signal.SIGINT, 130), (None, 141)])
def test_blocked_output_fails_the_message(alice, bob, start, signum, status):
    sub = start(bob, "sub", "blocked")
    sender = start(alice, "msg", "bob", "x" * 100_000, "--channel", "blocked", "--ack", "--timeout", "50")
    assert select.select([sub.stdout], [], [], TIMEOUT)[0]
    if signum:
        sub.send_signal(signum)
    else:
        sub.stdout.close()
    assert sub.wait(TIMEOUT) == status
    assert sender.wait(TIMEOUT) == 1 and b"E_REPLY_FAILED" in sender.stderr.read()


def test_commands_exit_with_the_daemon(shared_hub, start):
    node = join(shared_hub, "exits")
    node.up(wait_online=True)
    commands = [start(node, "sub", "c"), start(node, "reply", "c", "--", "cat")]
    shared_hub.run("msg", "exits", "x", "--channel", "c", "--ack")
    assert json.loads(shared_hub.run("req", "exits", "c", "x", "--json"))["from"]["name"] == "exits"
    node.stop()
    for command in commands:
        assert command.wait(TIMEOUT) == 3 and b"the daemon exited" in command.stderr.read()


def test_pub_reaches_all_subscribers(shared_hub, alice, bob, start):
    subs = [start(node, "sub", "all", "-n", "1") for node in (shared_hub, bob)]
    wait_for("both have a message", lambda: alice.call("pub", "all", "hi") and None not in [s.poll() for s in subs])
    assert [sub.stdout.read() for sub in subs] == [b"alice all hi\n"] * 2
