"""The networks that fleet.py measures.

Each has `hubs` on their own core, a crowd of other nodes, and `probes`, which are ordinary daemons.
A method that waits for the network raises TimeoutError after `options.limit` seconds.
"""
import json
import os
import re
import shutil
import subprocess
import time

from testbed import Daemon, execute, kill, on_cores, start_daemon, start_hubs, start_worker

PROBES = 5
PROBE_PREFIX = "127.2.0.0/24"
# With more, the generator would spend its core on retransmitting handshakes.
CONCURRENT_JOINS = 1000
GRANTS_PER_TERM = 1 << 20


def probe_address(number):
    return f"127.2.0.{number + 1}"


def wait_for(condition, seconds):
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError("waiting for the network")
        time.sleep(0.2)


def seconds_for(action, *arguments):
    start = time.monotonic()
    action(*arguments)
    return time.monotonic() - start


class Ginnel:
    def __init__(self, options, nodes, hubs, directory, stack):
        self.options, self.nodes, self.directory, self.stack = options, nodes, directory, stack
        self.hub_daemons = start_hubs(options.ginnel, directory, stack, hubs, options.hub_cores)
        self.probe_daemons = []
        wait_for(lambda: sum(member["role"] == "voter" for member in self.master()["members"]) == hubs, options.limit)
        self.first_term = self.term()
        self.token = self.hub_daemons[0].invite(nodes + PROBES)
        self.generator = start_worker([options.build / "fleet_generator", str(nodes)], self.token, stack)

    @property
    def hubs(self):
        return [hub.process for hub in self.hub_daemons]

    @property
    def probes(self):
        return [probe.process for probe in self.probe_daemons]

    def ask(self, command):
        return execute([self.generator], command, self.options.limit)[0]

    def master(self):
        return json.loads(self.hub_daemons[0].call("master", "--json").stdout)

    def term(self):
        return self.master()["fence"] // GRANTS_PER_TERM

    def elections(self):
        """A single hub elects itself when it restarts."""
        return self.term() - self.first_term if len(self.hubs) > 1 else None

    def join(self):
        self.ask(f"join {CONCURRENT_JOINS}")
        self.ask(f"hubs {len(self.hubs)}")

    def add_probes(self):
        for number in range(PROBES):
            probe = Daemon(self.options.ginnel, os.path.join(self.directory, f"probe{number}"))
            probe.run("join", "--token-file", "-", "--name", probe.name, "--no-tun", "--timeout", "50",
                      "--listen", f"{probe_address(number)}:{7800 + number}", input=self.token)
            self.stack.callback(lambda daemon=probe: kill(daemon.process))
            self.probe_daemons.append(probe)
        self.start_probes()

    def start_probes(self):
        for probe in self.probe_daemons:
            start_daemon(probe)
        for probe in self.probe_daemons:
            probe.run("wait", "--timeout", "50")

    def first_contact_seconds(self):
        """Returns how much longer each probe's first ping to a node takes than its second."""
        def ping(probe, name):
            return seconds_for(probe.run, "ping", name, "--count", "1")
        targets = (f"n{self.nodes * number // PROBES}" for number in range(PROBES))
        return [ping(probe, name) - ping(probe, name) for probe, name in zip(self.probe_daemons, targets)]

    def restart_hub(self):
        """Kills a hub other than the Master, if there is one."""
        master = self.master()["name"]
        hub = min(self.hub_daemons, key=lambda daemon: daemon.name == master)
        kill(hub.process)
        start_daemon(hub, self.options.hub_cores)
        self.ask(f"restarted {len(self.hubs)}")

    def generator_problem(self):
        lag_ms, lost = map(int, self.ask("lag 0").split())
        if lag_ms > self.options.lag_max:
            return f"the generator lagged by {lag_ms:,} ms"
        return f"the generator lost {lost:,} datagrams" if lost else None


NEBULA_CONFIG = """
pki: {{ca: {directory}/ca.crt, cert: {directory}/{name}.crt, key: {directory}/{name}.key}}
static_host_map: {{"10.98.0.1": ["127.0.0.1:4242"]}}
lighthouse: {lighthouse}
listen: {{host: {address}, port: 4242}}
punchy: {{punch: true}}
tun: {{disabled: true}}
firewall: {{outbound: [{{port: any, proto: any, host: any}}], inbound: [{{port: any, proto: any, host: any}}]}}
"""


class Nebula:
    """Every node is a process, and the certificates are signed in advance."""

    def __init__(self, options, nodes, hubs, directory, stack):
        assert hubs == 1
        self.options, self.directory, self.stack = options, directory, stack
        self.crowd = [f"n{number}" for number in range(nodes)]
        self.probe_names = [f"probe{number}" for number in range(PROBES)]
        self.certify("ca", "-name", "bench")
        addresses = ["127.0.0.1", *(f"127.64.{number // 250}.{number % 250 + 1}" for number in range(nodes)),
                     *map(probe_address, range(PROBES))]
        for number, (name, address) in enumerate(zip(["lighthouse", *self.crowd, *self.probe_names], addresses)):
            self.certify("sign", "-name", name, "-ip", f"10.98.{number // 250}.{number % 250 + 1}/16")
            lighthouse = '{hosts: ["10.98.0.1"]}' if number else "{am_lighthouse: true}"
            with open(f"{directory}/{name}.yml", "w", encoding="ascii") as file:
                file.write(NEBULA_CONFIG.format(directory=directory, name=name, address=address, lighthouse=lighthouse))
        self.hubs, self.probes = [self.start("lighthouse", options.hub_cores)], []

    def certify(self, *arguments):
        subprocess.run([shutil.which("nebula-cert"), *arguments], cwd=self.directory, check=True)

    def start(self, name, cores=None):
        path = os.path.join(self.directory, name)
        with open(path + ".log", "wb") as log, on_cores(cores or os.sched_getaffinity(0)):
            process = subprocess.Popen(["nebula", "-config", path + ".yml"], stdout=log, stderr=log)
        self.stack.callback(kill, process)
        return process

    def handshakes(self, name):
        with open(os.path.join(self.directory, name + ".log"), encoding="utf-8") as log:
            return set(re.findall(r"Handshake message received.*certName=\"?(\w+)", log.read()))

    def wait_for_crowd(self):
        wait_for(lambda: self.handshakes("lighthouse") >= set(self.crowd), self.options.limit)

    def join(self):
        for name in self.crowd:
            self.start(name)
        self.wait_for_crowd()

    def start_probes(self):
        self.probes = list(map(self.start, self.probe_names))
        wait_for(lambda: all(map(self.handshakes, self.probe_names)), self.options.limit)

    add_probes = start_probes

    def restart_hub(self):
        kill(self.hubs[0])
        self.hubs = [self.start("lighthouse", self.options.hub_cores)]
        self.wait_for_crowd()

    def first_contact_seconds(self):
        return None  # it needs a TUN device

    def elections(self):
        return None

    def generator_problem(self):
        return None
