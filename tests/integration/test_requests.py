"""Requests and replies between two daemons, with `ginnel req` and `ginnel reply`."""
import itertools
import json
import os
import signal
import subprocess
import time

from support import broker_frames
from support.local_api_attacks import ApiSockets
from support.polling import TIMEOUT, wait_for


class Replier:
    def __init__(self, peer, channel, command, *options):
        self.process = subprocess.Popen(peer.command("reply", channel, *options, "--", "sh", "-c", command),
                                        stderr=subprocess.PIPE)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGINT)
        self.process.wait(TIMEOUT)
        self.process.stderr.close()


def test_replies_are_delivered(alice, bob):
    binary = bytes(range(256))
    with Replier(bob, "cat", "cat"), Replier(bob, "who", 'printf %s "$GINNEL_FROM_NAME $GINNEL_FROM_ID"'):
        assert alice.capture("req", "bob", "cat", "hello")[:2] == (0, b"hello")
        code, out, err = alice.capture("req", "bob", "cat", "-", data=binary)
        assert (code, out) == (0, binary), err
        code, out, err = alice.capture("req", "bob", "who", "")
        assert code == 0 and out.startswith(b"alice C"), err
        large = os.urandom(1 << 20) * 8
        code, out, err = alice.capture("req", "bob", "cat", "-", "--timeout", "50", data=large)
        assert code == 0 and out == large, f"the 8 MiB echo differs: {code} {len(out)} {err}"


def test_failures_are_reported(alice, bob):
    marker = os.path.join(bob.workdir, "ran")
    with Replier(bob, "mine", f"touch {marker}", "--allow", "carol"):
        code, out, err = alice.capture("req", "bob", "mine", "")
        assert code == 1 and "[E_DENIED]" in err and not os.path.exists(marker), err
    with Replier(bob, "bad", "echo half; echo why >&2; exit 3"):
        code, out, err = alice.capture("req", "bob", "bad", "x")
        assert code == 1 and out == b"" and "why (code 3) [E_REPLY_FAILED]" in err, err
        assert json.loads(alice.call("req", "bob", "bad", "x", "--json").stderr)["error"]["application_code"] == 3
    started = time.monotonic()
    code, out, err = alice.capture("req", "bob", "nobody", "x", "--timeout", "2")
    elapsed = time.monotonic() - started
    assert code == 6 and out == b"" and "[E_NOT_SERVED]" in err and elapsed > 1.9, \
        f"an unserved request waits until its timeout: {code} {err} {elapsed}"
    code, _, err = alice.capture("req", "nobody", "cat", "x", "--timeout", "1")
    assert code == 5 and "[E_UNKNOWN_PEER]" in err, err


def test_jobs_run_concurrently(alice, bob, workdir):
    job_log = os.path.join(workdir, "done")
    job = (f"echo +1 >> {job_log}; while [ $(grep -c + {job_log}) -lt 4 ]; do sleep 0.05; done; "
           f"sleep 0.5; echo -1 >> {job_log}; cat")
    with Replier(bob, "slow", job, "--jobs", "4"):
        requesters = [subprocess.Popen(alice.command("req", "bob", "slow", str(n), "--timeout", "50"), stdout=subprocess.PIPE)
                      for n in range(8)]
        replies = [process.communicate(timeout=TIMEOUT)[0].decode() for process in requesters]
    assert replies == [str(n) for n in range(8)], replies
    with open(job_log, encoding="utf-8") as lines:
        changes = list(map(int, lines))
    assert max(itertools.accumulate(changes)) == 4, "four at a time"
    assert changes.count(1) == 8, "each request runs exactly once"


def test_backlog_does_not_starve_another_requester(shared_hub, alice, bob):
    """The node with the lower Id sends a new request for each reply, so that 20 are always outstanding."""
    lower, higher = sorted((alice, bob), key=lambda node: node.status()["self"]["id"])
    request = broker_frames.call(broker_frames.REQUEST, "hub", "fair", seconds=50)
    with Replier(shared_hub, "fair", "sleep 0.02", "--jobs", "1"), \
            broker_frames.upgrade(ApiSockets(lower.dir).open()) as backlog, backlog.makefile("rb") as replies:
        lower.run("req", "hub", "fair", "")
        backlog.sendall(request * 20)
        with subprocess.Popen(higher.command("req", "hub", "fair", "", "--timeout", "20")) as requester:
            while requester.poll() is None:
                assert replies.read(int.from_bytes(replies.read(4), "little"))
                backlog.sendall(request)
    assert requester.returncode == 0


def test_command_sees_channel_and_remaining_time(alice, bob):
    with Replier(bob, "env.*", "echo $GINNEL_CHANNEL $GINNEL_REMAINING"):
        channel, remaining = alice.run("req", "bob", "env.x", "", "--timeout", "1000").split()
    assert channel == "env.x" and 1000 - TIMEOUT < float(remaining) < 1000


def test_expired_request_is_not_run(alice, bob, workdir):
    log = os.path.join(workdir, "ran")
    with Replier(bob, "late", f"cat >> {log}; until [ -e {log}.go ]; do sleep 0.05; done; cat {log}", "--jobs", "1"):
        first = subprocess.Popen(alice.command("req", "bob", "late", "1", "--timeout", "50"), stdout=subprocess.DEVNULL)
        wait_for("the job starts", lambda: os.path.exists(log))
        assert "E_TIMEOUT" in alice.call("req", "bob", "late", "2", "--timeout", "1").stderr
        time.sleep(1)  # the responder cannot know how long the request was in transit
        open(log + ".go", "wb").close()
        assert first.wait(TIMEOUT) == 0
        assert alice.run("req", "bob", "late", "3") == "13"


def test_overloaded_replier_refuses_requests_that_cannot_finish(alice, bob):
    with Replier(bob, "busy", "sleep 1", "--jobs", "2"):
        alice.run("req", "bob", "busy", "")
        command = alice.command("req", "bob", "busy", "", "--timeout", "5")
        requesters = [subprocess.Popen(command, stderr=subprocess.PIPE, text=True) for _ in range(20)]
        errors = [process.communicate(timeout=TIMEOUT)[1] for process in requesters]
    assert "" in errors and any("E_REFUSED" in error for error in errors), errors


def test_sigterm_fails_no_request(alice, bob, workdir):
    marker = os.path.join(workdir, "draining")
    job = f"touch {marker}; while [ -e {marker} ]; do sleep 0.05; done; echo old"
    with Replier(bob, "drain", job, "--jobs", "1") as old:
        requesters = [subprocess.Popen(alice.command("req", "bob", "drain", "", "--timeout", "50"), stdout=subprocess.PIPE)
                      for _ in range(3)]
        wait_for("the job starts", lambda: os.path.exists(marker))
        old.process.terminate()
        with Replier(bob, "drain", "echo new"):
            wait_for("the waiting requests move", lambda: [process.poll() for process in requesters].count(0) == 2)
        os.remove(marker)
        assert old.process.wait(TIMEOUT) == 0
    assert sorted(process.communicate(timeout=TIMEOUT)[0] for process in requesters) == [b"new\n", b"new\n", b"old\n"]


def test_killed_replier_fails_pending_requests(alice, bob, workdir):
    marker = os.path.join(workdir, "started")
    with Replier(bob, "once", f"touch {marker}; sleep 30") as replier:
        requester = subprocess.Popen(alice.command("req", "bob", "once", "x", "--timeout", "20"),
                                     stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        wait_for("the job starts", lambda: os.path.exists(marker))
        replier.process.kill()
        _, err = requester.communicate(timeout=TIMEOUT)
    assert requester.returncode == 1 and b"[E_REPLY_FAILED]" in err, err
    with Replier(bob, "once", "echo again"):
        assert alice.capture("req", "bob", "once", "x")[:2] == (0, b"again\n")


def test_losses_are_counted(alice, bob):
    with Replier(bob, "warmup", "cat"):  # the message must be lost on an established session
        alice.run("req", "bob", "warmup", "x")
    bob.stop(signal.SIGKILL)
    code, _, err = alice.capture("msg", "bob", "into the void", "--timeout", "1")
    assert code == 6 and "may still succeed" in err, err
    time.sleep(1)
    bob.up(wait_online=True)
    deadline = time.monotonic() + 40
    while time.monotonic() < deadline:
        peers = json.loads(alice.capture("status", "--json")[1])["peers"]
        losses = [peer["losses"] for peer in peers if peer["name"] == "bob"][0]
        if losses["messages_unknown"] + losses["messages_not_sent"] == 1:
            break
        time.sleep(0.5)
    with open(os.path.join(alice.workdir, "alice.log"), encoding="utf-8") as log:
        logged = "a message to bob" in log.read()
    assert logged and losses["messages_unknown"] + losses["messages_not_sent"] == 1, \
        f"the undelivered message is counted and logged: {losses}"
