"""Whatever the service user plants in its directories, root opens and changes nothing else for it, and does not hang."""
import contextlib
import ctypes
import os
import re
import select
import shutil
import socket
from pathlib import Path

import pytest

from support import SOURCE_DIR
from support.machine import CLIENT_UID, SERVICE_UID, Machine

pytestmark = [pytest.mark.netns, pytest.mark.requires("setpriv")]

NODE, VICTIM, TEMPLATE = "/var/lib/node", "/var/lib/victim", "/var/lib/template"
# A node that has run once lacks these. The other names come from its directory.
OCCASIONAL_FILES = ["ginnel.sock", "ginnel.sock.new", "ginnel.sock.lock", "gossip.lock", "metadata.db", *(
    f"state/{name}" for name in ("host-changes", "kill-switch.nft", "assigned-exit", "admin-next.key", "state.db-journal",
                                 "state.db.damaged", "state.db.lost", "kv-1-00000000.db-wal", "kv-1-00000000.db-shm"))]
KINDS = ["symlink", "dangling", "hardlink", "fifo", "read-only fifo"]
COMMANDS = [
    "config get", "config check", "config set node.name hub-a", "config set log.level debug", "key ls", "status",
    "doctor --fix", "netcheck", "bugreport -o /run/out/report", "serve 80",
    "hub backup /run/out/backup", f"hub backup {NODE}/state/backup", "hub restore /run/backup --replace",
    "init --hub --public 127.0.0.1:7700", "init --from /run/backup", f"join --token-file {NODE}/ginnel.toml",
    "admin move-root /run/out/root.key", "admin passphrase --remove",
    f"admin passphrase --remove --root-key {NODE}/state/root.key",
    "admin add --replace --sign /run/request", "admin remove hub-a --sign /run/removal",
    "up --block-only", "up && ginnel admin add --replace --request; ginnel down", "down --unblock",
    "admin move-root /run/out/root.key; ginnel leave --forget", "gossip --bind 127.0.0.1 --http 192.0.2.1:80"]


@pytest.fixture
def machine(ginnel, workdir, exit_stack):
    return Machine(os.path.abspath(ginnel), workdir, exit_stack)


class Attack:
    """The service user owns NODE. VICTIM is root's copy of it, so that every link leads to a plausible file."""

    def __init__(self, machine):
        self.machine = machine
        self.node, self.victim, self.template, self.out = (
            Path(f"/proc/{machine.holder.pid}/root{path}") for path in (NODE, VICTIM, TEMPLATE, "/run/out"))
        machine.run(f"""export GINNEL_DIR={TEMPLATE}; ginnel init --hub --name hub-a --public 127.0.0.1:7700
            ginnel config set tun.enable no; ginnel up; ginnel metadata put a b; ginnel hub backup /run/backup
            ginnel admin add --replace --request > /run/request
            ginnel admin remove hub-a --keep-all --request > /run/removal; ginnel down""")
        machine.environment.append(f"GINNEL_DIR={NODE}")
        self.names = sorted({*OCCASIONAL_FILES, *(str(path.relative_to(self.template)) for path in self.template.rglob("*"))})
        shutil.copytree(self.template, self.victim)
        self.victim.chmod(0o755)
        self.listener = machine.stack.enter_context(socket.create_server(str(self.victim / "ginnel.sock"), family=socket.AF_UNIX))
        for path in (self.victim / name for name in self.names):
            if not path.exists():
                path.write_text("secret")
                path.chmod(0o660)  # for root's group, and for `doctor --fix`
        self.before = self.snapshot()
        libc, opened_or_created = ctypes.CDLL(None), 0x20 | 0x100
        self.events = libc.inotify_init1(os.O_CLOEXEC)
        machine.stack.callback(os.close, self.events)
        for name in self.names:
            if name != "ginnel.sock":
                assert libc.inotify_add_watch(self.events, bytes(self.victim / name), opened_or_created) > 0

    def snapshot(self):
        statuses = {name: (self.victim / name).stat() for name in (".", *self.names)}
        return {name: (s.st_ino, s.st_uid, s.st_gid, s.st_mode, s.st_mtime_ns) for name, s in statuses.items()}

    def plant(self, kind, name):
        path = self.node / name
        if name == "state":
            shutil.rmtree(path)
        path.unlink(missing_ok=True)
        if kind == "hardlink":
            os.link(self.victim / ("ginnel.toml" if name == "state" else name), path)
            return
        if kind in ("symlink", "dangling"):
            path.symlink_to(f"{VICTIM}/{name if kind == 'symlink' else 'missing'}")
        else:
            os.mkfifo(path, 0o600 if kind == "fifo" else 0o400)
        os.lchown(path, SERVICE_UID, SERVICE_UID)

    def check(self, kind, names, command):
        if "fifo" in kind and "ginnel.toml" in names and "--token-file" in command:
            return None  # that flag accepts a pipe, and waits for its writer
        for directory in (self.node, self.out):
            with contextlib.suppress(FileNotFoundError):
                shutil.rmtree(directory)
        self.out.mkdir(0o700)
        shutil.copytree(self.template, self.node)
        for path in (self.node, *self.node.rglob("*")):
            os.chown(path, SERVICE_UID, 0)
        for name in names:
            self.plant(kind, name)
        result = self.machine.call(f"set +e; cd /run/out; exec </dev/null; ginnel {command}")
        case = (kind, names, command, result.stderr)
        assert not select.select([self.events, self.listener], [], [], 0)[0], case
        assert self.snapshot() == self.before, case
        assert result.returncode in range(126), case
        return result


@pytest.fixture
def attack(machine):
    return Attack(machine)


def test_commands_work_without_an_attack(attack):
    refused = {command.split()[0]: result.stderr for command in COMMANDS
               if "E_PERMISSION" in (result := attack.check("symlink", [], command)).stderr}
    assert not refused
    for command in ("hub backup file", "admin move-root file", "bugreport -o file"):
        assert attack.check("symlink", [], command).returncode == 0
        assert (attack.out / "file").stat().st_uid == 0
    for command in ("hub restore /run/backup", "admin add --replace --sign /run/request --yes",
                    "admin move-root key && ginnel admin passphrase --remove --root-key key && ginnel leave --forget && "
                    "rm $GINNEL_DIR/ginnel.toml && ginnel init --first-hub file --name desk --public 127.0.0.1:7700"):
        result = attack.check("symlink", [], command)
        assert result.returncode == 0, result
        assert {path.stat().st_uid for path in attack.node.rglob("*")} == {SERVICE_UID}


def test_no_command_follows_links(attack):
    """Takes the commands from the help, so that it also covers those that are added later."""
    commands = re.findall(r"^  ([a-z-]+(?: [a-z-]+)?) ", attack.machine.run("ginnel help all"), re.M)
    assert len(commands) > 80
    for command in sorted(set(commands) - {"gossip", "wait"}):  # these would keep running
        usage = re.search(f"Usage: ginnel {command}(.*)", attack.machine.run(f"ginnel {command} --help"))[1]
        arguments = re.sub(r"[A-Z]\S*", "1", re.sub(r"\[.*?\]|\|\S*", "", usage))
        attack.check("symlink", ["ginnel.toml", "ginnel.sock", "state"], command + arguments)


@pytest.mark.parametrize("kind", KINDS)
def test_groups_of_files(attack, kind):
    essential = ["ginnel.toml", "state/enrollment.json", "state/identity.key", "state/session.key", "state/root.key", "state"]
    for names in (["state"], ["ginnel.toml", "state/root.key"], [name for name in attack.names if name not in essential]):
        for command in COMMANDS:
            attack.check(kind, names, command)


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
def test_every_file_with_every_command(attack, kind):
    for name in attack.names:
        for command in COMMANDS:
            attack.check(kind, [name], command)


def test_root_refuses_unless_it_can_become_the_only_owner(machine):
    machine.init()
    machine.run("chown -R ginnel /etc/ginnel /var/lib/ginnel")
    assert "E_PERMISSION" in machine.call("chown root /etc/ginnel/ginnel.toml; ginnel up --block-only").stderr
    assert "cannot act as uid" in machine.call("setpriv --bounding-set -setuid ginnel config get").stderr
    machine.run(f"chown {CLIENT_UID} /etc/ginnel")
    assert f"but uid {CLIENT_UID} owns /etc/ginnel" in machine.call("ginnel config get").stderr


def test_owner_cannot_trace_nft(machine):
    machine.init()
    machine.run("""chown -R ginnel /etc/ginnel /var/lib/ginnel; install -m 666 /dev/null /run/uids
        printf '#!/bin/sh\\nid -u >> /run/uids; exit 1' > /run/nft; chmod 755 /run/nft; mount --bind /run/nft /usr/sbin/nft""")
    machine.call("ginnel up && ginnel down")
    assert set(machine.run("cat /run/uids").split()) == {"0"}


def test_root_stops_its_own_daemon_after_the_directories_have_changed_hands(machine):
    machine.init()
    daemon = machine.start("ginnel up --foreground")
    machine.run("chown -R ginnel /var/lib/ginnel /run/ginnel; ginnel down")  # as systemd does at the first start
    assert daemon.poll() is not None


@pytest.mark.requires("setfacl")
def test_service_does_not_take_over_linked_files(machine):
    machine.init()
    machine.run("cd /var/lib; mkdir victim; touch victim/file; ln victim/file ginnel/hard; ln -s ../victim ginnel/soft")
    machine.start_service()
    assert not machine.run("find /var/lib/victim ! -user root")


@pytest.mark.parametrize("plant", ["echo 'table inet planted {}' > kill-switch.nft",
                                   "mkfifo kill-switch.nft host-changes; ln -sf /etc/hosts lock"])
def test_boot_unit_builds_the_kill_switch_itself(machine, plant):
    machine.init()
    machine.run(f"""printf '[routes]\\nkill_switch = true\\naccept = ["0.0.0.0/0 via exit"]\\n' >> /etc/ginnel/ginnel.toml
        ginnel config check; cd /var/lib/ginnel/state; {plant}; chown -hR ginnel /etc/ginnel /var/lib/ginnel
        chown root /etc/ginnel/ginnel.toml""")
    unit = (SOURCE_DIR / "packaging/systemd/ginnel-kill-switch.service.in").read_text()
    unit = re.sub(r"@\w+@/?", "", unit.replace("@state_dir@", "/var/lib/ginnel").replace("@config_dir@", "/etc/ginnel"))
    caps = re.search(r"^CapabilityBoundingSet=(.*)", unit, re.M)[1].lower().replace("cap_", "+").replace(" ", ",")
    for line in re.findall(r"^ExecStart\w*=-?(.*)", unit, re.M):
        machine.run(line[1:] if line[0] == "+" else f"setpriv --no-new-privs --bounding-set -all,{caps} {line}")
    assert re.fullmatch(r"table inet ginnel_\d+_kill_switch\n", machine.run("nft list tables"))
    assert not machine.run("ginnel down --unblock; nft list tables")
