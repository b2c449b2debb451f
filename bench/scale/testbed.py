"""Hubs and worker processes on loopback, for the benchmarks in this directory."""
import contextlib
import json
import os
import re
import resource
import select
import subprocess
import sys
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "tests"))
from support.daemon import Daemon, disable_tun  # noqa: E402
from support.process_stats import ProcessStats  # noqa: E402

TIMEOUT_SECONDS = 120


def prepare_host():
    if subprocess.check_output(["ip", "link", "show", "up"]):
        sys.exit("run this in a new network namespace")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)


def kill(process):
    if process:
        process.kill()
        process.wait()


@contextlib.contextmanager
def on_cores(cores):
    """Processes that start in this block stay on `cores`."""
    before = os.sched_getaffinity(0)
    os.sched_setaffinity(0, cores)
    try:
        yield
    finally:
        os.sched_setaffinity(0, before)


def start_daemon(daemon, cores=None):
    """Unlike Daemon.up(), this does not poll the daemon, which would cost it CPU time."""
    with open(daemon.log, "ab") as log, on_cores(cores or os.sched_getaffinity(0)):
        daemon.process = subprocess.Popen(daemon.command("up", "--foreground"), stdout=log, stderr=log)


def start_hubs(ginnel, directory, stack, count, cores=None, settings=None):
    hubs = [Daemon(ginnel, os.path.join(directory, f"hub{number}")) for number in range(count)]
    for number, hub in enumerate(hubs):
        address = f"127.0.0.{number + 1}:{7700 + 10 * number}"
        flags = ["--hub", "--name", hub.name, "--listen", address, "--public", address]
        if number == 0:
            hub.run("init", *flags)
        else:
            hub.run("join", *flags, "--token-file", "-", input=hubs[0].run("invite", "--hub", "--name", hub.name))
        disable_tun(hub)
        for key, value in (settings or {}).items():
            hub.run("config", "set", key, value)
        stack.callback(lambda daemon=hub: kill(daemon.process))
        start_daemon(hub, cores)
        hub.run("wait", "--timeout", "50")
    return hubs


def start_worker(command, token, stack):
    worker = stack.enter_context(subprocess.Popen(
        command, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env={**os.environ, "GINNEL_TOKEN": token}))
    stack.callback(worker.kill)
    return worker


def execute(workers, text, seconds=TIMEOUT_SECONDS):
    """Runs a command on all workers, and returns their replies."""
    deadline = time.monotonic() + seconds
    for worker in workers:
        print(text, file=worker.stdin, flush=True)
    replies = []
    for worker in workers:
        if not select.select([worker.stdout], [], [], max(deadline - time.monotonic(), 0))[0]:
            raise TimeoutError(f"`{text}`")
        if not (reply := worker.stdout.readline()):
            sys.exit(f"{text}: a worker failed")
        replies.append(reply)
    return replies


def cpu_seconds(process):
    return ProcessStats(process.pid).cpu_seconds()


def resident_megabytes(process):
    status = Path(f"/proc/{process.pid}/status").read_text(encoding="ascii")
    return int(re.search(r"VmRSS:\s+(\d+)", status)[1]) * 1024 / 1e6


class TrafficCounter:
    """Counts the IP bytes from and to a range of addresses."""

    def __init__(self, prefix):
        subprocess.run(["nft", "-f", "-"], text=True, check=True, input=f"""flush ruleset
table ip fleet {{
  counter probes {{}}
  chain out {{
    type filter hook output priority 0
    ip saddr {prefix} counter name probes
    ip daddr {prefix} counter name probes
  }}
}}""")

    @staticmethod
    def bytes():
        listing = json.loads(subprocess.check_output(["nft", "--json", "list", "counters"]))
        return listing["nftables"][-1]["counter"]["bytes"]
