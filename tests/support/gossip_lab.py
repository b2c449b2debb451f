"""Drives a gossip cluster of serf and Ginnel members on loopback.

Members use fixed ports on 127.0.0.N, so this needs a private network namespace.
"""
import itertools
import json
import os
import signal
import subprocess
import threading
import time

PORT = 7946
RPC_PORT = 7373


def wait_within(description, seconds, condition, interval=0.05):
    """Polls `condition` until it is true and returns its value. `description` may be a callable."""
    deadline = time.monotonic() + seconds
    while True:
        value = condition()
        if value:
            return value
        if time.monotonic() > deadline:
            text = description() if callable(description) else description
            raise AssertionError(f"timed out after {seconds} s: {text}")
        time.sleep(interval)


class Member:
    """A member process and its log."""

    def __init__(self, lab, name, number):
        self.lab, self.name, self.number = lab, name, number
        self.ip = f"127.0.0.{number}"
        self.address = f"{self.ip}:{PORT}"
        self.process = None

    def launch(self, command, stdout):
        self.log = open(os.path.join(self.lab.workdir, f"{self.name}.log"), "ab")
        log_stdout = stdout == subprocess.STDOUT
        self.process = subprocess.Popen(command, stdout=self.log if log_stdout else stdout,
                                        stderr=self.log)

    def signal(self, number):
        self.process.send_signal(number)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def is_running(self):
        return self.process is not None and self.process.poll() is None


class Serf(Member):
    def start(self, join=None, protocol=5, profile="lan", keyring=None, compress=True, tags=()):
        command = ["serf", "agent", f"-node={self.name}", f"-bind={self.address}",
                   f"-rpc-addr={self.ip}:{RPC_PORT}", "-log-level=warn", f"-profile={profile}",
                   f"-protocol={protocol}"]
        command += [f"-tag={tag}" for tag in tags]
        if join:
            command += [f"-retry-join={join.address}", "-retry-interval=1s"]
        if keyring:
            command.append(f"-keyring-file={keyring}")
        if not compress:
            command.append("-disable-compression")
        self.launch(command, subprocess.STDOUT)
        return self

    def logged(self, text):
        with open(os.path.join(self.lab.workdir, f"{self.name}.log"), errors="replace") as log:
            return text in log.read()

    def rpc(self, *args, timeout=30):
        result = subprocess.run(["serf", args[0], f"-rpc-addr={self.ip}:{RPC_PORT}", *args[1:]],
                                capture_output=True, text=True, timeout=timeout)
        return result.returncode, result.stdout + result.stderr

    def view(self):
        """Returns {name: (address, state, tags)}."""
        code, text = self.rpc("members", "-format=json")
        if code != 0:
            return {}
        return {entry["name"]: (entry["addr"], entry["status"], entry["tags"])
                for entry in json.loads(text)["members"]}

    def leave(self):
        output = self.rpc("leave")
        try:
            self.process.wait(20)
        except subprocess.TimeoutExpired:
            raise AssertionError(f"{self.name} did not leave: {output}") from None


class GinnelMember(Member):
    def start(self, *args, join=None, preset="lan", key_file=None, tags=()):
        self.dir = os.path.join(self.lab.workdir, self.name)
        self.events = []
        command = [self.lab.ginnel, "gossip", "--bind", self.address, "--dir", self.dir, "--name",
                   self.name, "--json", "--insecure", "--preset", preset, *args]
        for tag in tags:
            command += ["--tag", tag]
        if join:
            command += ["--join", join.address]
        if key_file:
            command += ["--key-file", key_file]
        self.launch(command, subprocess.PIPE)
        self.reader = threading.Thread(target=self.read, args=(self.process.stdout, self.events),
                                       daemon=True)
        self.reader.start()
        return self

    @staticmethod
    def read(pipe, events):
        for line in pipe:
            events.append(json.loads(line))

    def cli(self, *args, check=True, stdin=None, timeout=30):
        result = subprocess.run([self.lab.ginnel, *args, "--dir", self.dir], capture_output=True,
                                text=True, timeout=timeout, input=stdin)
        assert not (check and result.returncode != 0), \
            f"{self.name}: {args}: exit {result.returncode}: {result.stderr}"
        return result.returncode, result.stdout

    def members(self):
        code, text = self.cli("members", "--json", check=False)
        return json.loads(text) if code == 0 else {"members": []}

    def view(self):
        return {entry["name"]: (entry["address"], entry["state"].replace("suspect", "alive"), entry["tags"])
                for entry in self.members()["members"]}

    def find_events(self, event, name=None, since=0):
        """Returns the events of this type from index `since` on, optionally for one member only."""
        return [e for e in self.events[since:] if e["event"] == event and
                (name is None or e.get("member", {}).get("name") == name)]

    def leave(self):
        wait_within(f"{self.name} is ready", 30, lambda: self.find_events("ready"))
        self.cli("leave")
        code = self.process.wait(10)
        self.reader.join(5)
        assert code == 0 and self.events[-1]["event"] == "left", \
            f"{self.name} left with exit {code}, last line {self.events[-1]}"


class GossipLab:
    def __init__(self, ginnel, workdir):
        self.ginnel, self.workdir, self.members = ginnel, workdir, []

    def add(self, kind, name):
        member = kind(self, name, len(self.members) + 1)
        self.members.append(member)
        return member

    def running(self):
        return [m for m in self.members if m.is_running()]

    def converge(self, expected, seconds, may_lack=None):
        """Waits until all running members have equal views that match `expected`, {name: state}.

        With `may_lack(viewer, name)`, a view may omit the members for which it is true, and may have
        stale tags for departed members. memberlist repairs neither, because it propagates only the
        names of dead members.
        """
        seen = {}

        def same(entry, other):
            gone = may_lack and entry[1] != "alive"
            return entry[:2] == other[:2] if gone else entry == other

        def differences():
            out = []
            reference = {}  # each entry as reported by the first viewer that has it
            for view in seen["views"].values():
                reference = view | reference
            for viewer, view in seen["views"].items():
                for name in sorted(expected.keys() | view.keys()):
                    entry = view.get(name)
                    if entry is None and may_lack and may_lack(viewer, name):
                        continue
                    wrong = entry is None or entry[1] != expected.get(name)
                    if wrong or not same(entry, reference[name]):
                        out.append(f"{viewer} sees {name} as {entry}, should be {expected.get(name)}")
            return "; ".join(out)

        def converged():
            seen["views"] = {m.name: m.view() for m in self.running()}
            self.repeat_lost_joins(seen["views"], expected)
            return not differences()
        wait_within(differences, seconds, converged, 0.2)

    def repeat_lost_joins(self, views, expected):
        """Works around a race between two serf agents, in which Ginnel has no part.

        Serf takes a departed member in a push/pull for a leave intent with the next Lamport time. If that
        member has just returned with the same time, it stays "leaving" until it joins again.
        """
        serfs = [member for member in self.running() if isinstance(member, Serf)]
        for viewer, member in itertools.permutations(serfs, 2):
            entry = views.get(viewer.name, {}).get(member.name)
            if entry and entry[1] == "leaving" and expected.get(member.name) == "alive":
                member.rpc("join", viewer.address)


def step(text, start=[time.monotonic()]):
    print(f"[{time.monotonic() - start[0]:5.1f}] {text}", flush=True)


STOP, CONT, INT = signal.SIGSTOP, signal.SIGCONT, signal.SIGINT
