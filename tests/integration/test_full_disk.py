"""A node keeps running when its disk is full or read-only, as the overlay may be the only access to the host."""
import json
import os
import signal
import subprocess

import pytest

from support.host import LocalHost

pytestmark = [pytest.mark.root, pytest.mark.requires("tun", "ip")]

STATE, SOCKETS = "/var/lib/ginnel", "/run/ginnel"
INODE_LIMIT = 8  # of the file system at SOCKETS


class Hub:
    """A hub that uses the system-wide directories."""

    def __init__(self, machine):
        self.machine, self.process = machine, None

    def call(self, *args):
        result = subprocess.run([self.machine.program, *args], text=True, check=False, timeout=60,
                                stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        if result.returncode not in (0, 8):
            raise RuntimeError(f"{args}: {result.stderr}")
        return result.stdout

    def up(self):
        log = open(os.path.join(self.machine.workdir, "hub.log"), "a", encoding="utf-8")
        self.process = subprocess.Popen([self.machine.program, "up", "--foreground"], stdout=log,
                                        stderr=log)

    def down(self):
        self.process.send_signal(signal.SIGTERM)
        assert self.process.wait(20) == 0

    def responds(self):
        return self.call("status") != ""

    def health_codes(self):
        return [t["code"] for t in json.loads(self.call("--json", "status"))["health"]]

    def doctor(self):
        checks = json.loads(self.call("--json", "doctor"))["checks"]
        return {c["code"]: c for c in checks}["E_DISK"]


def mount(path, options):
    os.makedirs(path, exist_ok=True)
    subprocess.run(["mount", "-t", "tmpfs", "-o", options, "none", path], check=True)


def fill(path):
    with open(os.path.join(path, "filler"), "wb", buffering=0) as file:
        try:
            while file.write(bytes(4096)):
                pass
        except OSError:
            pass


def device_is_up():
    result = subprocess.run(["ip", "address", "show", "dev", "ginnel0"], check=False, text=True,
                            stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
    return "inet 10.66." in result.stdout


def join(machine, hub, name, invitation=None):
    """Returns the error output, or "" on success."""
    token = os.path.join(machine.workdir, "token")
    with open(token, "w", encoding="utf-8") as file:
        file.write(invitation or hub.call("invite"))
    result = subprocess.run([machine.program, "--dir", os.path.join(machine.workdir, name), "join",
                             "--no-tun", "--name", name, "--token-file", token], check=False,
                            text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE, timeout=60)
    return result.stderr if result.returncode else ""


class Watcher(Hub):
    """A peer on the same host with a writable state directory."""

    def __init__(self, machine):
        super().__init__(machine)
        self.workdir = os.path.join(machine.workdir, "watcher")

    def call(self, *args):
        return super().call("--dir", self.workdir, *args)

    def up(self):
        self.process = subprocess.Popen([self.machine.program, "--dir", self.workdir, "up", "--foreground"],
                                        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def reports_hub_disk_error(self):
        doctor = json.loads(self.call("--json", "doctor"))["checks"]
        texts = [self.call("status"), self.call("hubs"), next(c for c in doctor if c["code"] == "E_DISK")["text"]]
        return ["hub hub-a cannot write to its disk" in text for text in texts]


def check_full_disk(machine, hub):
    hub.up()
    machine.eventually(hub.responds, "the node starts")
    assert join(machine, hub, "watcher") == ""
    invitation = hub.call("invite")
    hub.down()
    watcher = Watcher(machine)
    watcher.up()
    fill(STATE)
    hub.up()
    machine.eventually(hub.responds, "the node starts on a full disk")
    assert device_is_up()
    machine.eventually(lambda: "E_DISK" in hub.health_codes(), "the failed write is reported")
    check = hub.doctor()
    assert check["severity"] == "error" and STATE in check["text"], f"doctor: {check['text']}"
    machine.eventually(lambda: all(watcher.reports_hub_disk_error()), "the peer reports the hub's disk error")
    with pytest.raises(RuntimeError, match="not saved"):
        hub.call("invite")
    error = join(machine, hub, "alice", invitation)
    assert "cannot write its state to disk" in error, error.strip()
    os.remove(os.path.join(STATE, "filler"))
    machine.eventually(lambda: "E_DISK" not in hub.health_codes(), "E_DISK clears once space is available")
    assert join(machine, hub, "bob") == ""
    machine.eventually(lambda: not any(watcher.reports_hub_disk_error()), "the error clears on the peer")
    watcher.down()
    hub.down()


def check_read_only_disk(machine, hub):
    subprocess.run(["mount", "-o", "remount,ro", STATE], check=True)
    hub.up()
    machine.eventually(hub.responds, "the node starts on a read-only disk")
    assert "Read-only" in hub.doctor()["text"]
    hub.down()
    subprocess.run(["mount", "-o", "remount,rw", STATE], check=True)


def check_socket_creation_retry(machine, hub):
    names = [os.path.join(SOCKETS, str(i)) for i in range(2 * INODE_LIMIT)]
    for name in names:
        try:
            with open(name, "wb"):
                pass
        except OSError:
            break
    hub.up()
    machine.eventually(device_is_up, "the overlay is up without a control socket")
    for name in names:
        if os.path.exists(name):
            os.remove(name)
    machine.eventually(hub.responds, "the control socket is created once inodes are available")
    hub.down()


def mount_system_directories():
    mount("/etc/ginnel", "size=1m")
    mount(STATE, "size=256k")
    mount("/run", "size=16m")
    mount(SOCKETS, f"size=64k,nr_inodes={INODE_LIMIT}")


@pytest.fixture
def machine(ginnel, workdir, private_network, private_mounts):
    mount_system_directories()
    return LocalHost(ginnel, workdir)


def test_node_runs_without_writable_storage(machine):
    hub = Hub(machine)
    hub.call("init", "--hub", "--name", "hub-a", "--network", "lab", "--listen", "127.0.0.1:7700",
             "--public", "127.0.0.1:7700", "--cidr", "10.66.0.0/16")
    check_full_disk(machine, hub)
    check_read_only_disk(machine, hub)
    check_socket_creation_retry(machine, hub)
