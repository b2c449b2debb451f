"""`ginnel lock` ends all descendants of its command before the next holder starts.

Every descendant inherits a flock(2), which the next holder can take only if all of them are gone. The cases run
concurrently, because most have to wait for a lease to expire.
"""
import itertools
import os
import pty
import shutil
import sqlite3
import subprocess
import threading
from pathlib import Path
from signal import SIGCONT, SIGHUP, SIGKILL, SIGSTOP, SIGTERM

import pytest

from support import SANITIZED, state_db
from support.daemon import Daemon, join
from support.polling import TIMEOUT, wait_for

AS_NOBODY = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"]
SCRIPT = """
exec 9> "$0"; flock 9
trap '' TERM HUP
sleep 200 &
timeout 200 sh -c "trap '' TERM; sleep 200" &
setsid -f sh -c 'sleep 200 &'
echo $PPID >&9
read line
"""


class Peer(Daemon):
    def __init__(self, hub, directory, name, prefix):
        super().__init__(f"{directory}/ginnel", f"{directory}/{name}")
        self.prefix = prefix
        self.run("join", "--token-file", "-", "--name", name, "--no-tun", input=hub.run("invite"))
        self.up()

    def command(self, *arguments):
        return self.prefix + super().command(*arguments)


class Job:
    """`ginnel lock` in a new session. The script writes the supervisor's PID to the file $0 when it is ready."""

    def __init__(self, node, name, on_terminal=False, script=SCRIPT, wrapper=()):
        self.name, self.file = name, Path(node.workdir, name + ".flock")
        writer, reader = pty.openpty() if on_terminal else reversed(os.pipe())
        command = node.command("lock", name, "--", *wrapper, "sh", "-c", script, self.file)
        self.process = subprocess.Popen(["setsid", *(["--ctty"] if on_terminal else []), *command], stdin=reader)
        os.close(reader)
        self.guard, self.input = self.process.pid, os.fdopen(writer, "wb", 0)

    def supervisor(self):
        return int(wait_for(self.name, lambda: self.file.exists() and self.file.read_text()))

    def kill_by_name(self):
        """Like `pkill -9 ginnel` and `pkill -9 -f ginnel`, limited to this job."""
        for pid in (self.supervisor(), self.guard):
            if any(b"ginnel" in Path(f"/proc/{pid}/{file}").read_bytes() for file in ("comm", "cmdline")):
                os.kill(pid, SIGKILL)


# name: (what happens to the job, what then happens to its daemon, exit status)
FAULTS = {
    "command-exits": (lambda job: job.input.write(b"\n"), "runs", 0),
    "guard-killed": (lambda job: os.kill(job.guard, SIGKILL), "runs", -SIGKILL),
    "group-killed": (lambda job: os.killpg(job.guard, SIGKILL), "runs", -SIGKILL),
    "killed-by-name": (Job.kill_by_name, "runs", -SIGKILL),
    "supervisor-killed": (lambda job: os.kill(job.supervisor(), SIGKILL), "runs", 9),
    "group-stopped": (lambda job: os.killpg(job.guard, SIGSTOP), "dies", 9),
    "both-stopped": (lambda job: [os.kill(pid, SIGSTOP) for pid in (job.guard, job.supervisor())], "stops", 9),
    **{f"daemon-{fate}": (lambda job: None, fate, 9) for fate in ("dies", "exits", "stops", "pauses")},
}
DAEMON_SIGNALS = {"runs": 0, "dies": SIGKILL, "exits": SIGTERM, "stops": SIGSTOP, "pauses": SIGSTOP}
PAUSE_SECONDS = 6.6  # the daemon resumes after its lease has expired, and before the Master's has


def test_no_descendant_outlives_the_lock(shared_hub, ginnel, workdir):
    os.chmod(workdir, 0o1777)
    shutil.copy(ginnel, workdir)
    users = {"root": [], "nobody": AS_NOBODY} if os.geteuid() == 0 else {"user": []}
    inputs = ("tty", "pipe")
    if SANITIZED:  # all 44 jobs would starve the hub until leases expire
        users, inputs = {"user": []}, ("tty",)
    nodes = {(user, fate): Peer(shared_hub, workdir, f"{user}-{fate}", users[user])
             for user, fate in itertools.product(users, DAEMON_SIGNALS)}
    cases = [(Job(nodes[user, fate], f"{name}-{user}-{stdin}", stdin == "tty"), inject, status)
             for name, (inject, fate, status) in FAULTS.items() for user in users for stdin in inputs]
    successors = {}
    for job, _, _ in cases:
        job.supervisor()
        probe = ["sh", "-c", 'flock -n 0 < "$0"', job.file]
        assert subprocess.call(probe) == 1
        successors[job.name] = subprocess.Popen(shared_hub.command("lock", "--json", job.name, "--", *probe))

    for job, inject, _ in cases:
        inject(job)
    for (_, fate), node in nodes.items():
        node.process.send_signal(DAEMON_SIGNALS[fate])
        if fate == "pauses":
            threading.Timer(PAUSE_SECONDS, node.stop, [SIGCONT]).start()

    assert not [name for name, successor in successors.items() if successor.wait(TIMEOUT) != 0]
    for job, _, status in cases:
        job.process.send_signal(SIGCONT)
        assert job.process.wait(TIMEOUT) == status, job.name


def test_stopped_guard_keeps_the_lock_without_its_supervisor(shared_hub):
    job = Job(shared_hub, "orphans")
    supervisor = job.supervisor()
    os.kill(job.guard, SIGSTOP)
    os.kill(supervisor, SIGKILL)
    successor = shared_hub.call("lock", "--timeout", "12", "orphans", "--", "true")  # longer than the lease
    os.kill(job.guard, SIGCONT)
    assert job.process.wait(TIMEOUT) == 9 and "E_TIMEOUT" in successor.stderr


def test_ctrl_c_reaches_the_command(shared_hub):
    job = Job(shared_hub, "ctrl-c", True, "trap 'exit 5' INT; echo $PPID > $0; read line < /dev/tty")
    job.supervisor()
    job.input.write(b"\x03")
    assert job.process.wait(TIMEOUT) == 5


def test_sigterm_is_forwarded(shared_hub):
    job = Job(shared_hub, "term", script="trap 'exit 5' TERM; echo $PPID > $0; while sleep 1; do :; done")
    job.supervisor()
    job.process.terminate()
    assert job.process.wait(TIMEOUT) == 5


def test_nohup_protects_a_waiting_command(shared_hub):
    job = Job(shared_hub, "nohup")
    job.supervisor()
    waiter = subprocess.Popen(["nohup", *shared_hub.command("lock", "nohup", "--", "true")],
                              stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
    assert b"waiting" in waiter.stderr.readline()
    waiter.send_signal(SIGHUP)
    job.input.write(b"\n")
    assert waiter.wait(TIMEOUT) == 0


def test_job_survives_a_locked_database(hub, exit_stack):
    peer = join(hub, "peer")
    peer.up(wait_online=True)
    job = Job(peer, "busy", script="echo $PPID > $0; read line")
    job.supervisor()
    reader = sqlite3.connect(state_db.path(hub.dir))
    exit_stack.callback(reader.close)
    reader.executescript("BEGIN; SELECT * FROM records")
    for _ in range(5):
        hub.call("invite")
    assert "locked" in hub.health("E_DISK")["text"]
    assert job.process.poll() is None
    job.input.write(b"\n")
    assert job.process.wait(TIMEOUT) == 0


def test_descendant_that_keeps_forking_is_ended(shared_hub):
    hop = "import os, time\nfor _ in range(15000): os.fork() and os._exit(0); time.sleep(0.002)\nprint('done')"
    script = 'trap "" TERM; python3 -c "$0"'
    assert shared_hub.run("lock", "hop", "--", "sh", "-c", script, hop) == ""


@pytest.mark.root
def test_pid_namespace_covers_the_death_of_both_processes(shared_hub):
    job = Job(shared_hub, "both", wrapper=["unshare", "--pid", "--kill-child"])
    job.supervisor()
    supervisor = int(subprocess.check_output(["pgrep", "-P", str(job.guard)]))
    for pid, signum in ((job.guard, SIGSTOP), (supervisor, SIGKILL), (job.guard, SIGKILL)):
        os.kill(pid, signum)
    assert subprocess.call(["flock", "-w", str(TIMEOUT), job.file, "true"]) == 0
