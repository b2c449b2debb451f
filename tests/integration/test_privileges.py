"""The daemon's capabilities and user, and the roles on its control socket."""
import os
import re
import shlex
import socket
import subprocess
from pathlib import Path

import pytest

from support import SOURCE_DIR
from support.machine import CLIENT_UID, SERVICE_UID, Machine
from support.polling import TIMEOUT, wait_until

pytestmark = [pytest.mark.netns, pytest.mark.requires("setpriv")]

NET_CAPABILITIES = 0x1400  # CAP_NET_ADMIN and CAP_NET_BIND_SERVICE
DAC_OVERRIDE = 0x2
ENTRYPOINT = shlex.quote(str(SOURCE_DIR / "packaging/container/entrypoint"))


@pytest.fixture
def machine(ginnel, workdir, exit_stack):
    return Machine(os.path.abspath(ginnel), workdir, exit_stack)


def assert_confined(daemon, uid):
    threads = list(Path(f"/proc/{daemon.pid}/task").iterdir())
    assert len(threads) > 1
    for thread in threads:
        status = dict(re.findall(r"^(\w+):\s+(\S+)", (thread / "status").read_text(), re.M))
        assert (int(status["Uid"]), int(status["CapPrm"], 16), status["NoNewPrivs"]) == (uid, NET_CAPABILITIES, "1")


def test_root_daemon_drops_capabilities(machine):
    machine.init()
    machine.run("ginnel config set hub.public localhost:7700")  # starts a resolver thread
    daemon = machine.start("ginnel up --foreground")
    machine.assert_manages_network()
    assert_confined(daemon, 0)


@pytest.mark.parametrize("foreign", ["ca", "cert"])
def test_root_daemon_can_still_read_etcd_files(machine, foreign):
    machine.init()
    machine.run("ginnel config set hub.etcd https://127.0.0.1:2379")
    for name in ("ca", "cert", "key"):
        machine.run(f"umask 077; echo pem > /run/{name}; ginnel config set hub.etcd_{name}_file /run/{name}")
    machine.run(f"chown ginnel /run/{foreign}")
    status = Path(f"/proc/{machine.start('ginnel up --foreground').pid}/status").read_text()
    assert int(re.search(r"CapEff:\s+(\w+)", status)[1], 16) & DAC_OVERRIDE


@pytest.mark.requires("setfacl")
def test_service_runs_as_its_own_user(machine):
    machine.init()
    machine.run("chmod 600 /dev/net/tun")
    daemon = machine.start_service()
    machine.assert_manages_network()
    assert_confined(daemon, SERVICE_UID)
    machine.run("ginnel config set log.level debug; ginnel config reload; ginnel down")
    daemon.wait(TIMEOUT)
    machine.start("ginnel up --foreground")
    machine.run("ginnel invite; ginnel route rm 192.168.7.0/24")
    foreign_files = "find /etc/ginnel /var/lib/ginnel -ignore_readdir_race ! -user ginnel"
    assert wait_until(lambda: not machine.run(foreign_files)), "root preserves the ownership"


def test_root_runs_another_users_node_as_that_user(machine):
    machine.init()
    machine.run("chown -R ginnel /etc/ginnel /var/lib/ginnel; chmod 600 /dev/net/tun")
    daemon = machine.start("ginnel up --foreground")
    machine.assert_manages_network()
    # The main thread is root while it runs nft or edits /etc/hosts.
    confined = re.compile(rf"Uid:\t{SERVICE_UID}\t{SERVICE_UID}\t.*CapPrm:\t{NET_CAPABILITIES:016x}.*NoNewPrivs:\t1", re.S)
    assert wait_until(lambda: all(confined.search(path.read_text()) for path in Path(f"/proc/{daemon.pid}/task").glob("*/status")))
    machine.run("ginnel down --device remove; ! grep hub-a /etc/hosts")
    assert not machine.run("nft list ruleset; find /etc/ginnel /var/lib/ginnel /run/ginnel ! -user ginnel")


def test_up_and_down_drive_the_unit(machine):
    machine.init()
    machine.run("""mkdir -p /run/systemd/system; cat > /run/bin/systemctl <<'END'; chmod +x /run/bin/systemctl
#!/bin/sh
[ $1 = show ] && exec printf 'LoadState=loaded\\nInvocationID=1234\\n'
echo "$@" >> /run/calls
END""")
    machine.run("chown -R ginnel /etc/ginnel /var/lib/ginnel")
    machine.run("ginnel up; ginnel down; INVOCATION_ID=1234 ginnel down")
    for directory in ("/var/lib/ginnel-nodes/lab", "/var/lib/elsewhere"):
        machine.run(f"export GINNEL_DIR={directory}; ginnel init --hub --public 127.0.0.1:7700; ginnel up; ginnel down")
    assert machine.run("cat /run/calls").splitlines() == [
        "start ginnel.service", "stop ginnel.service", "start ginnel@lab.service", "stop ginnel@lab.service"]


def test_up_reports_why_the_unit_failed(machine):
    machine.init()
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(f"/proc/{machine.holder.pid}/root/run/notify")
        manager.settimeout(TIMEOUT)
        machine.run("echo '[syntax error' >> /etc/ginnel/ginnel.toml; ! NOTIFY_SOCKET=/run/notify ginnel up --foreground")
        status = manager.recv(4096).decode().removeprefix("STATUS=")
    machine.run(f"""printf "%s\\n" {shlex.quote(status)} > /run/status
mkdir -p /run/systemd/system; cat > /run/bin/systemctl <<'END'; chmod +x /run/bin/systemctl
#!/bin/sh
case "$*" in *StatusText*) cat /run/status;; show*) echo LoadState=masked;; *) echo Job failed; exit 1;; esac
END""")
    result = machine.call("ginnel up")
    assert result.returncode == 7 and "ginnel.toml" in result.stderr, result
    assert "Job failed" in machine.call("echo > /run/status; ginnel up").stderr


def test_file_capability_extends_to_nft(machine):
    machine.environment.append("GINNEL_DIR=/var/lib/ginnel")
    machine.init()
    machine.run("cp /run/bin/ginnel /run/capable; chown -R ginnel /var/lib/ginnel /etc/hosts;"
                "chmod 755 /run/capable; setcap cap_net_admin+ep /run/capable")
    machine.start("setpriv --reuid ginnel --regid ginnel --clear-groups /run/capable up --foreground")
    machine.assert_manages_network()


def test_container_entrypoint_switches_user(machine):
    machine.environment.append("GINNEL_DIR=/var/lib/ginnel")
    machine.init()
    daemon = machine.start(ENTRYPOINT)
    machine.assert_manages_network()
    assert_confined(daemon, SERVICE_UID)


@pytest.mark.parametrize("is_ephemeral", [False, True])
@pytest.mark.parametrize("variable", ["GINNEL_TOKEN=$(cat /run/token)", "GINNEL_TOKEN_FILE=/run/token"],
                         ids=["variable", "file"])
def test_container_entrypoint_joins(machine, variable, is_ephemeral):
    machine.environment.append("GINNEL_DIR=/var/lib/hub")
    machine.run("ginnel init --hub --name hub-a --public 127.0.0.1:7710; ginnel config set tun.enable no")
    machine.start("ginnel up --foreground")
    machine.run(f"umask 077; mkdir /var/lib/ginnel; ginnel invite {'--ephemeral' if is_ephemeral else ''} >/run/token")
    machine.environment[-1] = "GINNEL_DIR=/var/lib/ginnel"
    daemon = machine.start(f"env {variable} GINNEL_NAME=job {ENTRYPOINT}")
    machine.run("ginnel wait; ginnel --dir /var/lib/hub wait --peer job")
    assert_confined(daemon, SERVICE_UID)
    assert b"GINNEL_TOKEN=" not in Path(f"/proc/{daemon.pid}/environ").read_bytes()
    machine.run(f"test {'!' if is_ephemeral else ''} -e /var/lib/ginnel/state/identity.key")


def test_control_socket_roles(machine):
    machine.init()
    for key, group in {"read": "readers", "app": "apps", "admin": "admins"}.items():
        machine.run(f"ginnel config set control.{key}_group {group}")
    machine.start_service()
    roles = ["others", "readers", "apps", "admins"]
    least_role = {"status": "readers", "members": "readers", "policy show": "readers",
                  "metadata put a b": "apps", "metadata get a": "apps", "events": "apps", "lock backup -- true": "apps",
                  "invite --name guest": "admins", "invite --list": "admins", "config reload": "admins"}

    def call_as(group, command):
        return machine.call(f"setpriv --reuid {CLIENT_UID} --regid {CLIENT_UID} --groups {group} ginnel {command}")
    for command, least in least_role.items():
        allowed, denied = call_as(least, command), call_as(roles[roles.index(least) - 1], command)
        assert allowed.returncode == 0, allowed
        assert "E_PERMISSION" in denied.stderr, denied
    for command in ("down", "revoke hub-a", "route add 10.1.0.0/24"):
        assert "control.admin_group" in call_as("apps", command).stderr, command
    assert "is reserved" in call_as("apps", "req hub-a ginnel.wg {}").stderr
    assert re.findall(r"admin action by (.*)", machine.run("ginnel log")) == [
        f"uid {CLIENT_UID}: POST /v1/invite name=guest", f"uid {CLIENT_UID}: POST /v1/config/reload"]


def test_applications_cannot_take_ports_that_they_could_not_bind(machine, exit_stack):
    def start(line, ready):
        process = exit_stack.enter_context(subprocess.Popen(machine.command("exec " + line), stderr=subprocess.PIPE, text=True))
        exit_stack.callback(process.terminate)
        assert ready in process.stderr.readline()

    machine.init()
    machine.run("ginnel config set control.app_group apps")
    machine.start_service()
    for port, name in ((9001, "user"), (9002, "root")):
        start(f"""python3 -c 'import socket, sys; server = socket.create_server(("127.0.0.1", {port})); print("up", file=sys.stderr)
while True: server.accept()[0].sendall(b"{name}")'""", "up")

    def serve_as(uid, port):
        return f"setpriv --reuid {uid} --regid {uid} --groups apps ginnel serve {port} --to 127.0.0.1:9001"

    assert "E_PERMISSION" in machine.call(serve_as(CLIENT_UID, 80)).stderr
    assert "E_REFUSED" in machine.call("ginnel nc hub-a 80 </dev/null").stderr
    start(serve_as(CLIENT_UID, 8080), "exposing")
    start("ginnel serve 8081 --to 127.0.0.1:9002", "exposing")
    for line in (serve_as(CLIENT_UID + 1, 8080), "ginnel serve 8080", serve_as(CLIENT_UID, 8081)):
        assert "E_PORT_BUSY" in machine.call(line).stderr, line
    start(serve_as(CLIENT_UID, 8080) + " --json", "exposing")
    for port, name in ((8080, "user"), (8081, "root")):
        assert [machine.run(f"ginnel nc hub-a {port} </dev/null") for _ in range(4)] == [name] * 4
