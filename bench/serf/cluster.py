#!/usr/bin/env python3
"""Runs a cluster of Ginnel or serf agents on loopback, under the control of run.py.

Reads one command per line (join, measure SECONDS, kill N, stop) and replies with a line of JSON.
"""
import argparse
import json
import os
import re
import selectors
import subprocess
import sys
import tempfile
import time

PORT = 7946
DETECTION_TIMEOUT = 90
JOIN_TIMEOUT = 60
SERF_EVENT = re.compile(rb"EventMember(Join|Failed): (\S+)")


class Member:
    def __init__(self, kind, ginnel, workdir, number):
        self.kind, self.number, self.name = kind, number, f"m{number}"
        self.ip = f"127.0.0.{number + 1}"
        self.known, self.failed = {}, {}  # member name -> time of the first report
        join = [] if number == 0 else ["127.0.0.1:7946"]
        if kind == "serf":
            command = ["serf", "agent", f"-node={self.name}", f"-bind={self.ip}:{PORT}",
                       f"-rpc-addr={self.ip}:7373", "-profile=lan", "-log-level=info"]
            command += [f"-retry-join={address}" for address in join]
        else:
            command = [ginnel, "gossip", "--bind", f"{self.ip}:{PORT}", "--app", "serf", "--insecure", "--name",
                       self.name, "--json", "--dir", os.path.join(workdir, self.name)]
            command += [arg for address in join for arg in ("--join", address)]
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE,
                                        stderr=subprocess.DEVNULL, bufsize=0)

    def handle_line(self, line, now):
        if self.kind == "serf":
            match = SERF_EVENT.search(line)
            if match:
                reports = self.known if match[1] == b"Join" else self.failed
                reports.setdefault(match[2].decode(), now)
            return
        event = json.loads(line)
        if event["event"] in ("join", "fail"):
            reports = self.known if event["event"] == "join" else self.failed
            reports.setdefault(event["member"]["name"], now)

    def cpu_seconds(self):
        """Returns the CPU time of all threads."""
        total = 0
        for task in os.listdir(f"/proc/{self.process.pid}/task"):
            with open(f"/proc/{self.process.pid}/task/{task}/schedstat") as stat:
                total += int(stat.read().split()[0])
        return total / 1e9

    def pss_kib(self):
        with open(f"/proc/{self.process.pid}/smaps_rollup") as rollup:
            return int(re.search(r"^Pss:\s+(\d+)", rollup.read(), re.M).group(1))


def udp_sent():
    with open("/proc/net/snmp") as snmp:
        names, values = [line.split() for line in snmp if line.startswith("Udp:")]
    return int(values[names.index("OutDatagrams")])


class Cluster:
    def __init__(self, kind, ginnel, count):
        self.kind, self.ginnel, self.count = kind, ginnel, count
        self.workdir = tempfile.mkdtemp(prefix="cluster-")
        self.selector = selectors.DefaultSelector()
        self.members, self.partial = [], {}

    def poll(self, seconds):
        for key, _ in self.selector.select(seconds):
            member = key.data
            data = os.read(key.fd, 1 << 16)
            if not data:
                self.selector.unregister(key.fileobj)
                continue
            now = time.monotonic()
            *lines, rest = (self.partial.get(member, b"") + data).split(b"\n")
            self.partial[member] = rest
            for line in lines:
                member.handle_line(line, now)

    def wait(self, done, seconds):
        deadline = time.monotonic() + seconds
        while not done() and time.monotonic() < deadline:
            self.poll(0.1)
        return done()

    def join(self):
        """Starts all members and measures the time until each has discovered all others."""
        start = time.monotonic()
        for number in range(self.count):
            member = Member(self.kind, self.ginnel, self.workdir, number)
            self.members.append(member)
            self.selector.register(member.process.stdout, selectors.EVENT_READ, member)
            if number == 0:
                time.sleep(0.3)  # lets the seed start listening, which avoids join retries
        def others(member):
            return [when for name, when in member.known.items() if name != member.name]
        converged = self.wait(lambda: all(len(others(m)) >= self.count - 1 for m in self.members),
                              JOIN_TIMEOUT)
        elapsed = sorted(max(others(m), default=start + JOIN_TIMEOUT) - start for m in self.members)
        return {"converged": converged, "last": elapsed[-1], "median": elapsed[len(elapsed) // 2]}

    def measure(self, seconds):
        """Waits for `seconds` and returns the resource usage in that period."""
        cpu, sent, start = self.cpu(), udp_sent(), time.monotonic()
        self.wait(lambda: False, seconds)
        return self.cost(cpu, sent, start)

    def cpu(self):
        return {m: m.cpu_seconds() for m in self.members}

    def cost(self, cpu, sent, start):
        elapsed = time.monotonic() - start
        alive = self.members
        used = [m.cpu_seconds() - cpu[m] for m in alive]
        pss = [m.pss_kib() for m in alive]
        return {"cpu_percent": 100 * sum(used) / len(used) / elapsed,
                "cpu_percent_max": 100 * max(used) / elapsed,
                "pss_kib": sum(pss) / len(pss),
                "datagrams": (udp_sent() - sent) / elapsed / len(alive),
                "false_failures": sum(len(m.failed) for m in alive)}

    def kill(self, number):
        """Kills a member and measures when the first and the last survivor detect the failure."""
        victim = next(m for m in self.members if m.number == number)
        self.members.remove(victim)
        cpu, sent, start = self.cpu(), udp_sent(), time.monotonic()
        victim.process.kill()
        victim.process.wait()
        self.wait(lambda: all(victim.name in m.failed for m in self.members), DETECTION_TIMEOUT)
        reports = sorted(m.failed.get(victim.name, start + DETECTION_TIMEOUT) - start
                         for m in self.members)
        cost = self.cost(cpu, sent, start)
        for member in self.members:
            member.failed.pop(victim.name, None)
        return {"first": reports[0], "last": reports[-1], "cpu_percent": cost["cpu_percent"],
                "datagrams": cost["datagrams"], "seconds": time.monotonic() - start}

    def stop(self):
        for member in self.members:
            member.process.kill()
            member.process.wait()
        subprocess.run(["rm", "-rf", self.workdir], check=True)
        return {}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("kind", choices=["ginnel", "serf"])
    parser.add_argument("ginnel")
    parser.add_argument("count", type=int)
    options = parser.parse_args()
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    cluster = Cluster(options.kind, options.ginnel, options.count)
    try:
        for line in sys.stdin:
            command, *args = line.split()
            response = getattr(cluster, command)(*[int(arg) for arg in args])
            print(json.dumps(response), flush=True)
            if command == "stop":
                return
    finally:
        for member in cluster.members:
            if member.process.poll() is None:
                member.process.kill()


if __name__ == "__main__":
    main()
