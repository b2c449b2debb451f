"""Daemons on loopback, each with its own state directory."""
import json
import os
import shutil
import signal
import subprocess

from support import FORCED_SETTINGS
from support.polling import TIMEOUT, wait_until
from support.ports import free_port

STOP_TIMEOUT = 20


class Daemon:
    """One node. Changes to `environment` apply to processes started afterwards."""

    def __init__(self, program, state_dir):
        self.program, self.dir, self.log = program, state_dir, state_dir + ".log"
        self.workdir, self.name = os.path.split(state_dir)
        self.process, self.environment = None, {}

    def command(self, *arguments):
        return [self.program, "--dir", self.dir, *arguments]

    def _environment(self):
        return {k: v for k, v in os.environ.items() if not k.startswith("GINNEL_")} | self.environment

    def call(self, *arguments, text=True, **options):
        """Runs a command and returns the CompletedProcess."""
        return subprocess.run(self.command(*arguments), text=text, check=False, capture_output=True,
                              timeout=TIMEOUT, env=self._environment(), **options)

    def capture(self, *arguments, data=b""):
        """Runs a command with binary I/O and returns (exit code, stdout bytes, stderr text)."""
        result = self.call(*arguments, text=False, input=data)
        return result.returncode, result.stdout, result.stderr.decode()

    def run(self, *arguments, **options):
        """Runs a command that must succeed and returns its stdout."""
        result = self.call(*arguments, **options)
        assert result.returncode == 0, f"{self.name} {arguments}: {result.stdout}{result.stderr}"
        return result.stdout

    def invite(self, uses):
        return self.run("invite", "--uses", str(uses)).strip()

    def up(self, *flags, wait_online=False):
        """Starts the daemon and waits until its control socket responds."""
        for setting in FORCED_SETTINGS.items():
            self.call("config", "set", *setting)
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(self.command("up", "--foreground", *flags), stdout=log, stderr=log,
                                            env=self._environment())
        assert wait_until(lambda: self.call("status").returncode == 0), f"{self.name} did not start"
        if wait_online:
            self.run("wait", "--timeout", "20")

    def stop(self, signum=signal.SIGTERM, timeout=STOP_TIMEOUT):
        """Signals the daemon. For SIGTERM and SIGKILL, waits for it and returns its exit code."""
        if self.process:
            self.process.send_signal(signum)
            if signum in (signal.SIGTERM, signal.SIGKILL):
                return self.process.wait(timeout)
        return None

    def shut_down(self):
        """Requires the daemon to exit promptly on SIGTERM. Resumes it first if it is suspended."""
        self.stop(signal.SIGCONT)
        self.stop(timeout=10)

    def status(self):
        return json.loads(self.run("status", "--json"))

    def health(self, code):
        return next((h for h in self.status()["health"] if h["code"] == code), None)

    def is_registered(self):
        return any(hub["state"] == "online" for hub in self.status()["hubs"])

    def events(self, code):
        lines = self.run("events", "--json").splitlines()
        return [event for event in map(json.loads, lines) if event.get("code") == code]


def copy_state(node, destination):
    """Copies the state directory without its sockets, like a backup or a cloned disk."""
    shutil.copytree(node.dir, destination, ignore=shutil.ignore_patterns("*.sock"))


def start_hub(program, workdir, name="hub-a"):
    hub = Daemon(program, os.path.join(workdir, "hub"))
    address = f"127.0.0.1:{free_port()}"
    hub.run("init", "--hub", "--name", name, "--listen", address, "--public", address)
    disable_tun(hub)
    hub.up()
    return hub


def add_hub(first, name):
    hub = Daemon(first.program, os.path.join(os.path.dirname(first.dir), name))
    address = f"127.0.0.1:{free_port()}"
    hub.run("join", "--token-file", "-", "--name", name, "--hub", "--listen", address, "--public", address,
            "--no-tun", input=first.run("invite", "--hub", "--name", name))
    hub.up()
    return hub


def root_key(first_hub):
    return os.path.join(first_hub.dir, "state", "root.key")


def add_admin_key(node, first_hub):
    node.run("admin", "add", "--root-key", root_key(first_hub))
    return node


def join(hub, name):
    """Enrolls a peer without starting it."""
    node = Daemon(hub.program, os.path.join(os.path.dirname(hub.dir), name))
    node.run("join", "--token-file", "-", "--name", name, "--no-tun", input=hub.run("invite"))
    return node


def online_hubs(node):
    return {hub["name"] for hub in node.status()["hubs"] if hub["state"] == "online"}


def disable_tun(node):
    node.run("config", "set", "tun.enable", "no")


def start_peer(program, workdir, name, token, *options):
    """Enrolls a peer with the given token and starts it."""
    peer = Daemon(program, os.path.join(workdir, name))
    peer.run("join", "--token-file", "-", "--name", name, "--no-tun", *options, input=token)
    peer.up()
    return peer
