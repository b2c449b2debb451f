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


def test_text_forges_no_line_and_json_is_exact(alice, bob, start):
    sub = start(bob, "sub", "raw", "--consume", "-n", "4")
    assert alice.capture("msg", "bob", "-", "--channel", "raw", data=b"one\n\n\xff\0")[:2] == (0, b"")
    forgery = "x\nhub raw y\r\u2028"
    alice.run("msg", "bob", forgery, "--channel", "raw")
    assert sub.communicate(timeout=TIMEOUT)[0].decode().splitlines() == [
        "alice raw one", "alice raw ", r"alice raw \xff\u0000", r"alice raw x\nhub raw y\r\u2028"]
    assert sub.returncode == 0
    start(alice, "msg", "bob", forgery, "--channel", "raw")
    assert json.loads(bob.run("sub", "raw", "--consume", "-n", "1", "--json"))["data"] == forgery


@pytest.mark.parametrize("command", [["msg", "bob", "x", "--timeout", "1", "--channel"],
                                     ["msg", "bob", "x", "--timeout", "1", "--ack", "--channel"], ["pub", "--"]])
def test_observer_confirms_nothing(alice, bob, start, command):
    channel = f"seen{len(command)}"
    sub = start(bob, "sub", channel)
    wait_for("the observer is known", lambda: "only observers" in alice.call("pub", channel, "x").stderr)
    assert sub.stdout.readline() == f"alice {channel} x\n".encode()
    result = alice.call(*command, channel, *(["x"] if command[0] == "pub" else []))
    assert result.returncode == 6 and "--consume" in result.stderr
    assert sub.stdout.readline() == f"alice {channel} x\n".encode()


def test_exception_of_a_handler_fails_the_command(api, alice, bob):
    def handle(message):
        if message.text == "bad":
            raise ValueError("no such unit")

    with api.Node.attach(bob.dir) as node:
        node.on_message("throws", handle)
        node.wait_visible(TIMEOUT)
        for command in ["pub", "throws", "-"], ["msg", "bob", "-", "--channel", "throws"]:
            assert alice.capture(*command, data=b"good\ngood\n")[0] == 0
            code, _, err = alice.capture(*command, data=b"good\nbad\ngood\nbad\ngood\n")
            assert code != 0 and "ValueError: no such unit" in err and "(3 messages)" not in err


@pytest.mark.parametrize("command", ["msg bob -", "pub c -", "req bob c -", "metadata put k -", "kv put k -",
                                     "event e -", "query q -"])
def test_endless_input_is_refused(alice, command):
    with open("/dev/zero", "rb") as zeros:
        assert "E_TOO_LARGE" in alice.call(*command.split(), stdin=zeros).stderr


def test_swapped_arguments_get_a_hint(alice, bob):
    assert "ginnel msg bob hello\n" in alice.call("msg", "hello", "bob", "--timeout", "0.1").stderr
    assert "ginnel req bob sum …\n" in alice.call("req", "sum", "bob", "1 2", "--timeout", "0.1").stderr


def test_unwritten_messages_go_to_the_next_subscriber(alice, bob, start):
    code, _, err = alice.capture("msg", "bob", "-", "--channel", "next", "--timeout", "1", data=b"1\n2\n3\n")
    assert code == 6 and "may still succeed" in err
    assert bob.run("sub", "next", "--consume", "-n", "1") == "alice next 1\n"
    with open("/dev/full", "wb") as full:
        sub = start(bob, "sub", "next", "--consume", stdout=full)
    assert sub.wait(TIMEOUT) != 0 and b"No space left" in sub.stderr.read()
    assert bob.run("sub", "next", "--consume", "-n", "2") == "alice next 2\nalice next 3\n"


@pytest.mark.parametrize("signum, status", [(signal.SIGTERM, -signal.SIGTERM), (signal.SIGINT, 130), (None, 141)])
def test_blocked_output_does_not_acknowledge_the_message(alice, bob, start, signum, status):
    sub = start(bob, "sub", "blocked", "--consume")
    sender = start(alice, "msg", "bob", "x" * 100_000, "--channel", "blocked", "--ack", "--timeout", "50")
    assert select.select([sub.stdout], [], [], TIMEOUT)[0]
    if signum:
        sub.send_signal(signum)
    else:
        sub.stdout.close()
    assert sub.wait(TIMEOUT) == status
    assert sender.poll() is None
    assert bob.run("sub", "blocked", "--consume", "-n", "1").count("x") == 100_000
    assert sender.wait(TIMEOUT) == 0


def test_commands_exit_with_the_daemon(shared_hub, start):
    node = join(shared_hub, "exits")
    node.up(wait_online=True)
    commands = [start(node, "sub", "c", "--consume"), start(node, "reply", "c", "--", "cat")]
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
