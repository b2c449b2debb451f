"""Real daemons on loopback for the hostile tests, and how a test says what held."""
import os
import signal
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "scenario"))
from ports import free_port  # noqa: E402


class Node:
    def __init__(self, program, folder, name):
        self.program, self.name, self.folder = program, name, folder
        self.dir = os.path.join(folder, name)
        self.process = None

    def run(self, *arguments, **options):
        environment = {k: v for k, v in os.environ.items() if not k.startswith("GINNEL_")}
        return subprocess.run([self.program, "--dir", self.dir, *arguments], text=True, timeout=30,
                              env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              check=True, **options).stdout

    def up(self):
        log = open(self.log_path(), "w", encoding="utf-8")
        self.process = subprocess.Popen([self.program, "--dir", self.dir, "up", "--foreground"],
                                        stdout=log, stderr=log)

    def log_path(self):
        return os.path.join(self.folder, self.name + ".log")

    def ask(self, *arguments):
        """As run, until the daemon has come up."""
        end = time.monotonic() + 20
        while True:
            try:
                return self.run(*arguments)
            except subprocess.CalledProcessError:
                if time.monotonic() > end or self.process.poll() is not None:
                    raise
                time.sleep(0.1)

    def listen(self):
        """A program that takes the messages of every channel. Its errors are in stderr."""
        return subprocess.Popen([self.program, "--dir", self.dir, "sub"], stdout=subprocess.DEVNULL,
                                stderr=subprocess.PIPE, text=True)

    def answers(self):
        try:
            return self.run("status", "--json").startswith("{")
        except (subprocess.SubprocessError, OSError):
            return False

    def end(self):
        """The exit code of a graceful end; None: it hangs."""
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGTERM)
        try:
            return self.process.wait(20)
        except subprocess.TimeoutExpired:
            self.process.kill()
            return None


class Report:
    def __init__(self):
        self.passed = self.failed = 0

    def check(self, what, holds, details=""):
        self.passed, self.failed = self.passed + bool(holds), self.failed + (not holds)
        print(f"{'ok' if holds else 'FAILED':8}{what}" + (f": {details}" if details else ""),
              flush=True)


def start_hub(program, folder, uses):
    """A hub, and the file of a token for so many others."""
    hub = Node(program, folder, "hub")
    endpoint = f"127.0.0.1:{free_port()}"
    hub.run("init", "--hub", "--name", "hub", "--listen", endpoint, "--public", endpoint)
    hub.run("config", "set", "tun.enable", "no")
    hub.up()
    token = os.path.join(folder, "token")
    with open(token, "w", encoding="utf-8") as file:
        file.write(hub.ask("invite", "--uses", str(uses)))
    return hub, token


def start_victim(program, folder, token):
    """A peer."""
    victim = Node(program, folder, "victim")
    victim.run("join", "--token-file", "-", "--no-tun", "--name", "victim", "--listen",
               f"127.0.0.1:{free_port()}", input=token)
    victim.up()
    return victim
