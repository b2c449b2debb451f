"""The daemon reverts and reports external changes to its TUN device, routes and /etc/hosts entries."""
import json
import os
import signal
import subprocess

import pytest

from support.host import HOSTS, LocalHost, hosts, resolve

pytestmark = [pytest.mark.root, pytest.mark.requires("tun", "ip")]

RANGE = "10.66.0.0/16"


def ip(*args):
    return subprocess.run(["ip", *args], text=True, check=True, stdout=subprocess.PIPE).stdout


class Host:
    def __init__(self, machine):
        self.machine = machine
        machine.ginnel("hub", "init", "--hub", "--name", "hub-a", "--network", "lab", "--listen",
                       "127.0.0.1:7700", "--public", "127.0.0.1:7700", "--cidr", RANGE)
        self.process = machine.up("hub")
        self.initial_state = self.state()

    def state(self):
        """Returns the TUN device's (link is up, MTU, addresses, routes)."""
        link = json.loads(ip("-json", "address", "show", "dev", "ginnel0"))[0]
        addresses = sorted(a["local"] for a in link["addr_info"])
        routes = sorted(r["dst"] for v in ("-4", "-6")
                        for r in json.loads(ip("-json", v, "route", "show", "dev", "ginnel0")))
        return "UP" in link["flags"], link["mtu"], addresses, routes

    def change(self, description, *args):
        ip(*args)
        self.machine.eventually(lambda: self.state() == self.initial_state,
                                f"the device is restored after {description}")

    def events(self, name):
        lines = self.machine.ginnel("hub", "--json", "events").splitlines()
        return [e for e in map(json.loads, lines) if e["event"] == name]

    def doctor(self):
        result = subprocess.run([self.machine.program, "--dir", os.path.join(self.machine.workdir, "hub"),
                                 "--json", "doctor"], check=False, text=True, stdout=subprocess.PIPE)
        return {c["code"]: c["severity"] for c in json.loads(result.stdout)["checks"]}


def check_device_is_restored(machine, host):
    address = host.initial_state[2][0]
    for family in ("-4", "-6"):
        assert "initcwnd 32" in ip(family, "route", "show", "dev", "ginnel0")
    assert "qlen 4096" in ip("link", "show", "ginnel0")
    host.change("the route was removed", "route", "del", RANGE, "dev", "ginnel0")
    assert "initcwnd 32" in ip("route", "show", "dev", "ginnel0")
    host.change("the address was removed", "address", "del", f"{address}/16", "dev", "ginnel0")
    host.change("the link was set down", "link", "set", "ginnel0", "down")
    host.change("the MTU was changed", "link", "set", "ginnel0", "mtu", "9000")
    assert len(host.events("host_changed")) == 1, "a burst of changes must emit one event"
    assert host.doctor()["E_HOST_CHANGED"] == "ok"


def check_hosts_file_is_restored(machine):
    fqdn = "hub-a.lab.ginnel.internal"
    machine.eventually(lambda: resolve(fqdn), "the node's own name resolves")
    with open("/etc/hosts", "w", encoding="utf-8") as file:
        file.write(HOSTS + "192.0.2.9 printer\n")
    machine.eventually(lambda: resolve(fqdn), "names are restored after /etc/hosts is overwritten")
    with open("/etc/hosts.new", "w", encoding="utf-8") as file:
        file.write(HOSTS)
    os.rename("/etc/hosts.new", "/etc/hosts")
    machine.eventually(lambda: resolve(fqdn), "names are restored after /etc/hosts is replaced")


def check_cleanup_after_crash(machine, host):
    for cleanup in ("leave --forget", "the start of another node"):
        assert "# ginnel" in hosts(), cleanup
        host.process.send_signal(signal.SIGKILL)
        host.process.wait()
        assert "# ginnel" in hosts(), "the names outlive the daemon"
        if cleanup == "leave --forget":
            os.remove(os.path.join(machine.workdir, "hub", "state", "root.key"))
            machine.ginnel("hub", "leave", "--forget")
            assert hosts() == HOSTS, f"{cleanup} must remove the stale entries"
            host = Host(machine)
            machine.eventually(lambda: "# ginnel" in hosts(), "the new node adds its entries")
        else:
            subprocess.run(["ip", "link", "del", "ginnel0"], check=True)
            machine.ginnel("other", "init", "--hub", "--name", "other", "--listen", "127.0.0.1:7800")
            machine.ginnel("other", "config", "set", "tun.enable", "no")
            other = machine.up("other")
            assert hosts() == HOSTS, f"{cleanup} must remove the stale entries"
            other.terminate()
            assert other.wait(20) == 0


def mount_private_etc(directory):
    """Mounts a copy of /etc. A bind-mounted /etc/hosts could not be replaced by a rename."""
    etc = os.path.join(directory, "etc")
    subprocess.run(["cp", "-a", "/etc", etc], check=False, stderr=subprocess.DEVNULL)
    for name, text in (("hosts", HOSTS), ("resolv.conf", "nameserver 192.0.2.1\n")):
        path = os.path.join(etc, name)
        if os.path.lexists(path):
            os.remove(path)
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)
    subprocess.run(["mount", "--bind", etc, "/etc"], check=True)


@pytest.fixture
def machine(ginnel, workdir, private_network, private_mounts):
    mount_private_etc(workdir)
    return LocalHost(ginnel, workdir)


def test_external_changes_are_reverted(machine):
    host = Host(machine)
    check_device_is_restored(machine, host)
    check_hosts_file_is_restored(machine)
    check_cleanup_after_crash(machine, host)
