"""Gossip among the daemons of a network, or among standalone agents."""
import base64
import contextlib
import http.client
import itertools
import json
import os
import socket
import subprocess
from pathlib import Path

from support.polling import TIMEOUT
from support.upgrade.network import eventually
from support.upgrade.workloads import Activity, Repeater, Workload


def call(member, path, body=None):
    """Returns the response of the local API, or None on failure. Starting a command this often would distort the pauses."""
    with contextlib.closing(http.client.HTTPConnection("localhost")) as connection:
        connection.sock = socket.socket(socket.AF_UNIX)
        connection.sock.settimeout(TIMEOUT)
        try:
            connection.sock.connect(f"{member.dir}/ginnel.sock")
            connection.request("GET" if body is None else "POST", f"/v1/{path}", body and json.dumps(body))
            response = connection.getresponse()
            return json.load(response) if response.status == 200 else None
        except (OSError, http.client.HTTPException):
            return None


def rows(member, path, field, body=None):
    return (call(member, path, body) or {}).get(field, [])


class Agent:
    """A standalone member, which always starts with the same arguments."""

    def __init__(self, build, name, arguments, workdir, exit_stack):
        self.build, self.name, self.arguments, self.exit_stack = build, name, arguments, exit_stack
        self.dir, self.process = f"{workdir}/{name}", None

    def install(self, build):
        self.build = build

    def up(self):
        with open(f"{self.dir}.log", "ab") as log:
            self.process = subprocess.Popen([self.build.dir / "ginnel", "gossip", "--dir", self.dir, "--name", self.name,
                                             *self.arguments], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.exit_stack.callback(self.process.kill)
        eventually(f"{self.name} starts", lambda: call(self, "members"))

    def stop(self):
        self.process.terminate()
        assert self.process.wait(TIMEOUT) == 0


def start_agents(build, seed_joins, workdir, exit_stack):
    """Starts an encrypted cluster with the default timing. Its fixed addresses need a private network namespace."""
    addresses = {name: f"127.0.0.{number}:7946" for number, name in enumerate(("seed", "web-1", "web-2", "web-3"), 1)}
    agents, key = [], base64.b64encode(os.urandom(32))
    for name, address in addresses.items():
        keys = Path(workdir, f"{name}.keys")
        keys.touch(0o600)
        keys.write_bytes(key)
        arguments = ["--bind", address, "--app", "ginnel", "--key-file", keys]
        if seed_joins or name != "seed":
            arguments += ["--join", ",".join(addresses.values()) if seed_joins else addresses["seed"]]
        agents.append(Agent(build, name, arguments, workdir, exit_stack))
        agents[-1].up()
    return agents


class Gossip(Workload):
    """Each member keeps rewriting a metadata key, which all others read.

    After each step, all must be alive, and have each other's new tags and every key that was written before a step. No
    member but the restarted one may ever be listed as failed or left.
    """

    def __init__(self, members, exit_stack):
        self.members, self.numbers, self.keys = members, itertools.count(), set()
        self.versions = {Activity("gossip", (writer.name, reader.name)): None
                         for writer, reader in itertools.permutations(members, 2)}
        self.absences = []  # (the name of a member, its state, the name of the member that lists it so)
        self.repeaters = [Repeater(exit_stack, 0.5, self._step, member) for member in members]

    @staticmethod
    def _put(member, key):
        return call(member, "metadata/put", {"key": key, "data": "data"})

    def _step(self, member):
        self._put(member, f"beat/{member.name}")
        for row in rows(member, "metadata/ls", "keys", {"key": "beat/"}):
            if (activity := Activity("gossip", (row["key"].removeprefix("beat/"), member.name))) in self.versions:
                self.versions[activity] = max(row["version"], self.versions[activity] or row["version"])
        self.absences += [(row["name"], row["state"], member.name) for row in rows(member, "members", "members")
                          if row["state"] in ("failed", "left")]

    @contextlib.contextmanager
    def during(self, step):
        number, names, known = str(next(self.numbers)), {member.name for member in self.members}, len(self.absences)
        for member in self.members:
            self.keys.add(key := f"step/{number}/{member.name}")
            assert self._put(member, key)
        yield
        for member in self.members:
            assert call(member, "tags", {"set": {"step": number}})
        for member in self.members:
            eventually(f"{member.name} learns the new tags", lambda: names == {
                row["name"] for row in rows(member, "members", "members")
                if row["state"] == "alive" and row["tags"].get("step") == number})
            eventually(f"{member.name} has every key", lambda: self.keys == {
                row["key"] for row in rows(member, "metadata/ls", "keys", {"key": "step/"})})
        absences = {absence for absence in self.absences[known:] if absence[0] in names}
        assert {name for name, _, _ in absences} <= {step.restarted}, f"{absences} in: {step.description}"
        step.incidents += sorted({f"{name} was listed as {state}" for name, state, _ in absences})

    def progress(self):
        for repeater in self.repeaters:
            repeater.check()
        return dict(self.versions)

    def finish(self):
        for repeater in self.repeaters:
            repeater.stop()
