"""CLI behavior: output errors, progress notices, backpressure and permissions."""
import contextlib
import json
import os
import re
import select
import signal
import subprocess
import tempfile
import threading
import time

import pytest

from support import broker_frames
from support.local_api_attacks import ApiSockets
from support.polling import TIMEOUT, wait_for

USER, GROUP = 65534, 54321
ESCAPE_SEQUENCES = "\x1b]0;owned\x07\x1b[2J"


@contextlib.contextmanager
def background(peer, *arguments, **options):
    """Runs a command in the background. Waits for it on exit, or kills it if the test has failed."""
    with subprocess.Popen(peer.command(*arguments), text=True, **options) as process:
        try:
            yield process
        except BaseException:
            process.kill()
            raise


def read_line(stream):
    """Returns the next line, or "" on timeout. The stream's buffer must be empty, as select() cannot see it."""
    return stream.readline() if select.select([stream], [], [], TIMEOUT)[0] else ""


def test_wait_for_direct_establishes_path(alice):
    """There is no other traffic to bob that could trigger path discovery."""
    code, _, err = alice.capture("wait", "--peer", "bob", "--for", "direct", "--timeout", "30")
    assert code == 0, err


def test_stdout_write_errors_fail_the_command(shared_hub, alice, bob):
    commands = ["status", "peers", "hubs", "members", "events", "why bob", "ping bob -c 1",
                "key ls", "key new", "config get", "config get node.name", "version", "help", "help ping",
                "status --json", "completion bash", "doctor", "--help", "query uptime"]
    for args in commands:
        with open("/dev/full", "w", encoding="utf-8") as full:
            result = subprocess.run(alice.command(*args.split()), stdout=full, stderr=subprocess.PIPE, text=True,
                                    timeout=TIMEOUT, check=False)
        reported = "standard output: No space left on device" in result.stderr
        assert result.returncode != 0 and reported, f"{args}: {result}"
    with open("/dev/full", "w", encoding="utf-8") as full:
        result = subprocess.run(shared_hub.command("invite"), stdout=full, stderr=subprocess.PIPE,
                                text=True, timeout=TIMEOUT, check=False)
    assert result.returncode != 0 and "void" in result.stderr, result.stderr
    process = subprocess.Popen(alice.command("events", "-f"), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    process.stdout.readline()
    process.stdout.close()
    bob.capture("tags", "news=1")  # triggers an event
    err = process.communicate(timeout=TIMEOUT)[1]
    assert (process.returncode, err) == (141, ""), "a broken pipe must end the command silently"


def test_closed_standard_descriptors_are_not_reused(alice):
    args = " ".join(alice.command("status"))
    result = subprocess.run(["sh", "-c", f"{args} <&- >&- 2>&-"], timeout=TIMEOUT, check=False)
    assert result.returncode != 0, result
    result = subprocess.run(["sh", "-c", f"{args} >&-"], stderr=subprocess.PIPE, text=True,
                            timeout=TIMEOUT, check=False)
    assert "standard output: Bad file descriptor" in result.stderr, result.stderr


def test_msg_sends_stdin_lines_immediately(alice, bob):
    with background(bob, "sub", "--consume", "log", stdout=subprocess.PIPE) as sub, \
            background(alice, "msg", "bob", "-", "--channel", "log", stdin=subprocess.PIPE) as msg:
        for line in ("first", "second"):
            msg.stdin.write(line + "\n")
            msg.stdin.flush()  # without closing the pipe
            assert read_line(sub.stdout) == f"alice log {line}\n", line
        msg.stdin.close()
        assert msg.wait(TIMEOUT) == 0
        sub.send_signal(signal.SIGINT)


UNKNOWN_PEER_NOTE = "no peer named nosuch yet; waiting"
NO_LISTENER_NOTE = "no program on bob is listening on channel nobody yet; waiting"


@pytest.mark.parametrize("args, note, timeout, code, exit_code", [
    ("msg nosuch x", UNKNOWN_PEER_NOTE + r" \d+ s", 0.2, "E_UNKNOWN_PEER", 5),
    ("msg nosuch x --ack", UNKNOWN_PEER_NOTE + " 60 s", 0.2, "E_UNKNOWN_PEER", 5),
    ("req nosuch c x", UNKNOWN_PEER_NOTE + " 60 s", 0.2, "E_UNKNOWN_PEER", 5),
    ("req bob nobody x", NO_LISTENER_NOTE, 3, "E_NOT_SERVED", 6),
    ("msg bob x --ack --channel nobody", NO_LISTENER_NOTE, 3, "E_NO_SUBSCRIBER", 6),
    (f"send {__file__} nosuch", UNKNOWN_PEER_NOTE + r" (5\d|60) s", 1, "E_UNKNOWN_PEER", 5),
    (f"send {__file__} bob", r"no receiver on bob yet; waiting (5\d|60) s", 1, "E_NO_SUBSCRIBER", 6),
    ("wait --peer nosuch", UNKNOWN_PEER_NOTE, 0.2, "E_UNKNOWN_PEER", 5),
], ids=["msg", "ack", "req", "req-unserved", "ack-unserved", "send", "send-unserved", "wait"])
def test_waiting_commands_print_the_reason(alice, args, note, timeout, code, exit_code):
    with background(alice, *args.split(), "--timeout", "60", stderr=subprocess.PIPE) as process:
        first = read_line(process.stderr)
        process.kill()
        rest = process.stderr.read()
    assert re.search(note + "$", first) and code not in rest and process.returncode == -signal.SIGKILL, first + rest
    result = alice.call(*args.split(), "--timeout", str(timeout))
    assert result.returncode == exit_code and code in result.stderr, result


def test_typo_in_allow_gets_a_suggestion(alice):
    for args in ("serve 8080", "recv", "reply echo -- cat"):
        first, dashes, command = args.partition(" -- ")
        args = f"{first} --allow bbo --allow bob{dashes}{command}"
        with background(alice, *args.split(), stderr=subprocess.PIPE, cwd=alice.workdir) as process:
            line = read_line(process.stderr)
            process.send_signal(signal.SIGINT)
        assert line.endswith("no peer named bbo yet; did you mean bob?\n"), f"{args}: {line}"


def test_query_command_gets_the_senders_id(alice):
    own_id = alice.status()["self"]["id"]
    with background(alice, "reply", "--query", "who", "--allow", own_id, "--", "printenv", "GINNEL_FROM_ID") as process:
        wait_for("the response", lambda: own_id.encode() in alice.capture("query", "who", "--timeout", "1")[1])
        process.terminate()


def test_peer_resolves_by_name_id_or_address(alice):
    peers = json.loads(alice.capture("peers", "--json")[1])["peers"]
    bob = next(row for row in peers if row["name"] == "bob")
    for name in ["BOB", bob["id"], *bob["addresses"]]:
        code, _, err = alice.capture("ping", name, "-c", "1", "-i", "30")  # the interval is also the timeout
        assert code == 0, f"ping {name}: {err}"
        code, _, err = alice.capture("status", name)
        assert code == 0, f"status {name}: {err}"
    query = ("query", "uptime", "--node", "BOB", "--timeout", "3", "--json")
    wait_for("a query, which is best effort, reaches BOB", lambda: b'"from":"bob"' in alice.capture(*query)[1])
    alice.capture("metadata", "put", "color", "blue", "--own")
    assert alice.capture("metadata", "get", "color", "--node", "ALICE")[1] == b"blue"


def test_stalled_subscriber_loses_no_messages(alice, bob):
    count, size = 48, 1 << 20
    with background(bob, "sub", "--consume", "big", stdout=subprocess.PIPE, stderr=subprocess.PIPE) as sub:
        alice.capture("msg", "bob", "ready", "--channel", "big", "--ack")
        sub.stdout.readline()
        sub.send_signal(signal.SIGSTOP)
        with tempfile.TemporaryFile("w+") as data:
            data.writelines(f"{n:04}" + "x" * size + "\n" for n in range(count))
            data.seek(0)
            with background(alice, "msg", "bob", "-", "--channel", "big", stdin=data,
                            stderr=subprocess.PIPE) as msg:
                notice = read_line(msg.stderr)
                assert notice.endswith("; waiting for buffer space\n"), notice
                sub.send_signal(signal.SIGCONT)
                received = [sub.stdout.readline()[10:14] for _ in range(count)]
                assert received == [f"{n:04}" for n in range(count)], received
                assert msg.wait(TIMEOUT) == 0
        sub.send_signal(signal.SIGINT)
        assert sub.stderr.read() == ""


def flood(peer, to, channel, count):
    with broker_frames.upgrade(ApiSockets(peer.dir).open()) as connection:
        for _ in range(count // 20):
            connection.sendall(broker_frames.call(broker_frames.DATAGRAM, to, channel, b"x" * 1000) * 20)
            connection.recv(65536)


def test_datagram_flood_does_not_displace_messages(alice, bob):
    """The messages arrive after datagrams have overflowed the backlog of bob's only subscriber."""
    with background(bob, "sub", "--consume", "chat", "--json", stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as sub:
        alice.capture("msg", "bob", "ready", "--channel", "chat", "--ack")
        sub.stdout.readline()
        sub.send_signal(signal.SIGSTOP)
        for _ in range(24):
            flood(alice, "bob", "chat", 1000)
            alice.call("ping", "bob", "-c", "1")  # lets bob catch up, so that its socket does not drop the flood
        lines = "".join(f"n{n}\n" for n in range(200)).encode()
        code, _, err = alice.capture("msg", "bob", "-", "--channel", "chat", "--timeout", "1", data=lines)
        assert code == 6 and "may still succeed" in err, err
        sub.send_signal(signal.SIGCONT)
        text = b""
        while b'"n199"' not in text and select.select([sub.stdout], [], [], TIMEOUT)[0]:
            text += os.read(sub.stdout.fileno(), 1 << 20)
        sub.send_signal(signal.SIGINT)
        text += sub.stdout.read().encode()
    documents = [json.loads(line) for line in text.splitlines()]
    received = [d["data"] for d in documents if d.get("data", "").startswith("n")]
    assert received == [f"n{n}" for n in range(200)], f"received {len(received)} of 200"
    assert any("missed" in d for d in documents), "the flood must overflow the backlog"


def test_stalled_subscriber_does_not_block_other_channels(alice, bob):
    with background(bob, "sub", "--consume", "slow", stdout=subprocess.PIPE) as slow, \
            background(bob, "sub", "--consume", "quick", stdout=subprocess.PIPE) as fast, \
            background(alice, "msg", "bob", "-", "--channel", "slow", stdin=subprocess.PIPE) as msg:
        alice.capture("msg", "bob", "ready", "--channel", "slow", "--ack")
        read_line(slow.stdout)
        slow.send_signal(signal.SIGSTOP)
        written = [0]

        def write():
            with contextlib.suppress(OSError, ValueError):
                for _ in range(500):
                    msg.stdin.write("x" * 100_000 + "\n")
                    written[0] += 1

        writer = threading.Thread(target=write, daemon=True)
        writer.start()
        before = -1
        while writer.is_alive() and written[0] != before:  # until the sender blocks
            before = written[0]
            time.sleep(1)
        assert written[0] < 200, "the sender must block"
        code, _, err = alice.capture("msg", "bob", "hello", "--channel", "quick", "--ack", "--timeout", "30")
        assert code == 0 and read_line(fast.stdout) == "alice quick hello\n", err
        for process in (msg, slow, fast):
            process.kill()
        with contextlib.suppress(OSError):  # flushing fails because the reader is dead
            msg.stdin.close()


def test_control_characters_are_escaped(alice, bob):
    with background(bob, "sub", "--consume", "bell", "-n", "1", stdout=subprocess.PIPE) as sub:
        alice.capture("msg", "bob", ESCAPE_SEQUENCES, "--channel", "bell", "--ack")
        assert sub.stdout.read() == "alice bell \\u001b]0;owned\\u0007\\u001b[2J\n"
    master, terminal = os.openpty()
    with background(bob, "sub", "--consume", "bell", "-n", "1", stdout=terminal) as sub:
        alice.capture("msg", "bob", ESCAPE_SEQUENCES, "--channel", "bell", "--ack")
        sub.wait(TIMEOUT)
    os.close(terminal)
    output = os.read(master, 4096).decode()
    os.close(master)
    assert "\x1b" not in output and "\\u001b[2J" in output, repr(output)


@pytest.mark.root
def test_control_group_grants_access_to_root_daemon(ginnel):
    """Uses a private /run/ginnel, which the CLI falls back to for users who have no node of their own."""
    script = """
        mount -t tmpfs none /run && mkdir -p /run/home && chmod 777 /run/home || exit 1
        export HOME=/run/home; unset XDG_RUNTIME_DIR XDG_CONFIG_HOME XDG_STATE_HOME
        node() { "$0" --dir /run/ginnel "$@"; }
        as() { setpriv --reuid=%d --regid="$1" --clear-groups "$0" status 2>&1; echo "exit $?"; }
        node init --hub --name hub --listen 127.0.0.1:0 --public 127.0.0.1:7700 >/dev/null
        node config set tun.enable no; node config set control.read_group %s
        node up; chmod o+x /run/ginnel
        echo "# outsider"; as %d; echo "# member"; as %d; node down
    """ % (USER, "ginneltest", USER, GROUP)
    with tempfile.NamedTemporaryFile("w") as groups:
        with open("/etc/group", encoding="utf-8") as system_groups:
            groups.write(system_groups.read() + f"ginneltest:x:{GROUP}:\n")
        groups.flush()
        os.chmod(groups.name, 0o644)
        result = subprocess.run(["unshare", "-m", "sh", "-c", f"mount --bind {groups.name} /etc/group; {script}",
                                 ginnel], text=True, capture_output=True, timeout=TIMEOUT, check=False)
    outsider, _, member = result.stdout.partition("# member")
    assert ("ginnel.sock: permission denied" in outsider and "control.read_group" in outsider
            and "exit 4" in outsider), result
    assert "exit 0" in member and "hub" in member, result
