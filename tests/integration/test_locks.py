"""`ginnel lock`: queuing, exit codes, fencing tokens, and cleanup when it or the daemon is killed."""
import json
import os
import signal
import subprocess

from support import broker_frames
from support.daemon import join
from support.local_api_attacks import ApiSockets, read_response, request
from support.polling import TIMEOUT, wait_until

# Starts a background child, writes the fencing token and both PIDs to the file $1,
# and exits when $1.end appears.
HOLD = ('sleep 1000 2>&- & echo $GINNEL_FENCE $$ $! > "$1.new"; mv "$1.new" "$1"; '
        'while [ ! -e "$1.end" ]; do sleep 0.1; done; kill $!; exit 7')


class Holder:
    def __init__(self, node, directory, name):
        self.file = os.path.join(directory, name)
        self.process = subprocess.Popen(
            [node.program, "--dir", node.dir, "lock", "backup", "--", "sh", "-c", HOLD, "sh", self.file],
            stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)

    def read(self):
        """Returns [fencing token, PID, child PID], or [] if the command has not started."""
        try:
            with open(self.file, encoding="ascii") as file:
                return [int(field) for field in file.read().split()]
        except FileNotFoundError:
            return []

    def fence(self):
        return wait_until(self.read)[0]

    def finish(self):
        open(self.file + ".end", "w", encoding="ascii").close()
        return self.process.wait(TIMEOUT)


def is_running(process):
    try:
        with open(f"/proc/{process}/stat", encoding="ascii") as file:
            return file.read().rsplit(")", 1)[1].split()[0] != "Z"  # an orphan may never be reaped
    except (FileNotFoundError, ProcessLookupError):
        return False


def test_lock_lifecycle(hub, workdir):
    alice, bob = join(hub, "alice"), join(hub, "bob")
    alice.up()
    bob.up()
    first = Holder(alice, workdir, "first")
    fence = first.fence()
    assert wait_until(lambda: "alice" in bob.call("lock", "--list").stdout), "bob knows the Master and the holder"
    rejected = bob.call("lock", "--no-wait", "backup", "--", "true")
    assert rejected.returncode == 1 and "E_WOULD_BLOCK" in rejected.stderr, rejected.stderr
    assert "cannot acquire lock backup: alice holds it" in rejected.stderr
    timed_out = bob.call("lock", "--timeout", "1", "backup", "--", "true")
    assert timed_out.returncode == 6 and "alice holds it" in timed_out.stderr, timed_out.stderr
    second = Holder(bob, workdir, "second")
    assert wait_until(lambda: json.loads(hub.run("lock", "--list", "--json"))["locks"][0]["waiting"] == 1), \
        "`lock --list` counts the waiter"
    (entry,) = json.loads(bob.run("lock", "--list", "--json"))["locks"]
    assert (entry["name"], entry["holder"]["name"], entry["fence"]) == ("backup", "alice", fence), entry
    assert not second.read(), "the second command waits"
    assert first.finish() == 7, "`lock` returns the command's exit code"
    assert second.fence() > fence

    third = Holder(alice, workdir, "third")
    processes = second.read()[1:]
    assert len(processes) == 2 and all(map(is_running, processes)), "the command and its child are running"
    second.process.kill()
    assert wait_until(lambda: not any(map(is_running, processes))), "killing `ginnel lock` terminates both"
    assert third.fence() > second.fence(), "the next waiter acquires the lock when the lease expires"

    alice.stop(signal.SIGKILL)
    output = third.process.communicate(timeout=TIMEOUT)[1]
    assert third.process.returncode == 9 and "E_NOT_MASTER" in output, output
    assert wait_until(lambda: not any(map(is_running, third.read()[1:]))), \
        "losing the daemon terminates the command and its child"
    assert Holder(bob, workdir, "last").fence() > third.fence(), "the lock is released"
    open(os.path.join(workdir, "last.end"), "w", encoding="ascii").close()


def test_lock_belongs_to_its_connection(hub, workdir):
    holder = Holder(hub, workdir, "holder")
    holder.fence()
    sockets = ApiSockets(hub.dir)
    with sockets.open() as http, broker_frames.upgrade(sockets.open()) as attached:
        for number in [*range(20), *range(1 << 52, (1 << 52) + 20)]:  # the holder's and the broker's numbering
            http.sendall(request("unlock", {"lock": number}))
            assert read_response(http).status != 200
            attached.sendall(broker_frames.unlock(number) + broker_frames.call(broker_frames.SYNC))
            assert attached.recv(4096)
    assert "E_WOULD_BLOCK" in hub.call("lock", "--no-wait", "backup", "--", "true").stderr
    assert holder.finish() == 7
