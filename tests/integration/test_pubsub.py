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


def test_unwritten_messages_go_to_the_next_subscriber(alice, bob, start):
    assert "unconfirmed" in alice.capture("msg", "bob", "-", "--channel", "next", data=b"1\n2\n3\n")[2]
    assert bob.run("sub", "next", "-n", "1") == "alice next 1\n"
    with open("/dev/full", "wb") as full:
        sub = start(bob, "sub", "next", stdout=full)
    assert sub.wait(TIMEOUT) != 0 and b"No space left" in sub.stderr.read()
    assert bob.run("sub", "-n", "2") == "alice next 2\nalice next 3\n"


@pytest.mark.parametrize("signum, status", [(signal.SIGTERM, -signal.SIGTERM), (signal.SIGINT, 130), (None, 141)])
def test_blocked_output_does_not_acknowledge_the_message(alice, bob, start, signum, status):
    sub = start(bob, "sub", "blocked")
    sender = start(alice, "msg", "bob", "x" * 100_000, "--channel", "blocked", "--ack", "--timeout", "50")
    assert select.select([sub.stdout], [], [], TIMEOUT)[0]
    if signum:
        sub.send_signal(signum)
    else:
        sub.stdout.close()
    assert sub.wait(TIMEOUT) == status
    assert sender.poll() is None
    assert bob.run("sub", "blocked", "-n", "1").count("x") == 100_000
    assert sender.wait(TIMEOUT) == 0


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
    subs = [start(node, "sub", "al*", "-n", "1") for node in (shared_hub, bob)]
    wait_for("both have a message", lambda: alice.call("pub", "all", "hi") and None not in [s.poll() for s in subs])
    assert [sub.stdout.read() for sub in subs] == [b"alice all hi\n"] * 2


def test_pub_fails_without_a_subscriber(alice):
    result = alice.call("pub", "nobody", "x")
    assert result.returncode == 6 and "E_NO_SUBSCRIBER" in result.stderr


def test_pub_reports_messages_beyond_the_subscribers_count(alice, bob, start):
    sub = start(bob, "sub", "few", "--consume", "-n", "3")
    wait_for("the subscriber is known", lambda: alice.call("pub", "few", "1").returncode == 0)
    code, _, err = alice.capture("pub", "few", "-", data=b"2\n3\n4\n")
    assert code == 6 and "E_NO_SUBSCRIBER" in err
    assert sub.stdout.read().split()[2::3] == [b"1", b"2", b"3"]
