"""A real systemd-resolved in a lab namespace."""
import json
import subprocess
from pathlib import Path

import pytest

from support import SOURCE_DIR
from support.netns import call
from support.polling import wait_for

BUS_CONFIG = """<busconfig>
  <listen>unix:path=/run/dbus/system_bus_socket</listen>
  <policy context="default">
    <allow user="*"/><allow own="*"/><allow send_destination="*"/><allow receive_sender="*"/>
  </policy>
</busconfig>"""
HOST_SETUP = """
mount -t tmpfs -o mode=0755 none /run
mkdir -p /run/dbus /run/etc /run/work /run/systemd/resolve/netif
mount -t overlay none -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/work /etc
rm -rf /etc/hosts /etc/resolv.conf /etc/machine-id /etc/systemd/resolved.conf*
echo "127.0.0.1 localhost" > /etc/hosts
echo "hosts: files dns" > /etc/nsswitch.conf
printf '%032d\\n' 1 > /etc/machine-id
printf '%s\\n' root:x:0:0::/:/bin/sh systemd-resolve:x:65534:65534::/:/bin/false > /etc/passwd
printf '%s\\n' '[Resolve]' LLMNR=no MulticastDNS=no DNSSEC=no FallbackDNS= > /etc/systemd/resolved.conf
ln -s /run/systemd/resolve/stub-resolv.conf /etc/resolv.conf
echo "SERVERS=$2" > "/run/systemd/resolve/netif/$1"
chown -R 65534:65534 /run/systemd/resolve
echo "$3" > /run/dbus/bus.conf
exec dbus-daemon --config-file=/run/dbus/bus.conf --print-address
"""


class Resolved:
    """Has its own /etc, /run and system bus. `server` belongs to `device`, as one from DHCP does."""

    def __init__(self, stack, ns, server, device="eth0"):
        unpacked = SOURCE_DIR / "build/resolved/root"
        programs = [*unpacked.glob("**/lib/systemd/systemd-resolved"), *Path("/lib/systemd").glob("systemd-resolved")]
        if not programs:
            pytest.skip("needs systemd-resolved; run ./dev deps interop")
        libraries = ":".join(map(str, unpacked.glob("usr/lib/*/systemd")))
        self.stack = stack
        index = json.loads(ns.run("ip", "-json", "link", "show", device))[0]["ifindex"]
        self.bus = self._spawn(ns.command("sh", "-ec", HOST_SETUP, "sh", str(index), server, BUS_CONFIG),
                               stdout=subprocess.PIPE)
        assert self.bus.stdout.readline(), "the bus did not start"
        self.program = self.command("env", f"LD_LIBRARY_PATH={libraries}", str(programs[0]))
        self.start()

    def start(self):
        self.process = self._spawn(self.program)
        wait_for("resolved starts", lambda: self.run(
            "busctl", "get-property", "org.freedesktop.resolve1", "/org/freedesktop/resolve1",
            "org.freedesktop.resolve1.Manager", "Domains", check=False))

    def _spawn(self, command, **options):
        process = self.stack.enter_context(subprocess.Popen(command, **options))
        self.stack.callback(process.kill)
        return process

    def command(self, *command):
        """Returns the argv for a program that uses this resolver."""
        return ["nsenter", "-m", "-n", "-t", str(self.bus.pid), *command]

    def run(self, *command, check=True):
        return call(*self.command(*command), check=check)
