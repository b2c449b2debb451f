"""Two hosts connected by an impaired link, emulated by `ginnel-link` (tools/link_emulator).

    with EmulatedLink(program, "delay=50 rate=100 loss=1") as link, Mesh(binary, link) as mesh:
        link.configure("loss=5")
        print(link.report()["uplink"]["lost"])

Can be passed to Mesh in place of a World: the near host is the peer, the far host the hub.
"""
import json
import os
import subprocess
from types import SimpleNamespace

from support.netns import Namespace, call, terminate_processes

NEAR, FAR = "10.99.0.1", "10.99.0.2"
serial = 0


class LinkEmulator:
    """Connects two existing namespaces. Each end is (namespace, address), and gets the device `wan`."""

    def __init__(self, program, ends, *steps, seed=1, real_time=False, offloads=False):
        self.command = [program, f"--seed={seed}", *["--real-time"] * real_time, *["--offloads"] * offloads,
                        *(f"{ns.name}={address}" for ns, address in ends), *steps]
        self.emulator = None

    def __enter__(self):
        self.emulator = subprocess.Popen(self.command, stdin=subprocess.PIPE,
                                         stdout=subprocess.PIPE, text=True)
        if self.emulator.stdout.readline() != "ready\n":
            self.__exit__()
            raise RuntimeError(f"emulator failed to start: {' '.join(self.command)}")
        return self

    def __exit__(self, *_):
        self.emulator.stdin.close()  # the emulator exits on EOF
        self.emulator.wait()
        self.emulator.stdout.close()

    def configure(self, line):
        """Sends a command to the emulator and returns its response."""
        self.emulator.stdin.write(line + "\n")
        self.emulator.stdin.flush()
        response = self.emulator.stdout.readline().strip()
        if not response or response.startswith("error"):
            raise RuntimeError(f"ginnel-link: {line}: {response or 'exited'}")
        return response

    def report(self):
        """Returns the statistics since the previous report."""
        return json.loads(self.configure("report"))


class EmulatedLink(LinkEmulator):
    def __init__(self, program, *steps, **options):
        global serial
        serial += 1
        prefix = f"gl{os.getpid()}x{serial}-"
        self.near, self.far = Namespace(prefix + "near"), Namespace(prefix + "far")
        self.peers = [SimpleNamespace(ns=self.near, name="peer", addresses=[NEAR])]
        self.hubs = [SimpleNamespace(ns=self.far, name="hub", addresses=[FAR])]
        super().__init__(program, [(self.near, NEAR), (self.far, FAR)], *steps, **options)

    def __enter__(self):
        for ns in (self.near, self.far):
            call("ip", "netns", "add", ns.name)
            ns.ip(["link set lo up"])
        return super().__enter__()

    def __exit__(self, *_):
        super().__exit__()
        terminate_processes([self.near, self.far])
        for ns in (self.near, self.far):
            call("ip", "netns", "del", ns.name, check=False)
