"""A join that fails locally does not consume its token, and a startup script can repeat `join` at every boot.

The tests run in a private mount namespace, where they create full and read-only file systems.
"""
import json
import os
import signal
import subprocess

import pytest

from support import state_db
from support.daemon import Daemon
from support.polling import wait_until

pytestmark = [pytest.mark.root, pytest.mark.usefixtures("private_mounts")]


def mount(*args):
    subprocess.run(["mount", *args], check=True)


def fill_disk(directory):
    with open(os.path.join(directory, "filler"), "wb", buffering=0) as file:
        try:
            while file.write(bytes(4096)):
                pass
        except OSError:
            pass


def read_only_disk(disk):
    mount("-t", "tmpfs", "-o", "ro", "none", disk)
    return lambda: subprocess.run(["umount", disk], check=True)


def full_disk(disk):
    mount("-t", "tmpfs", "-o", "size=256k", "none", disk)
    fill_disk(disk)
    return lambda: os.remove(os.path.join(disk, "filler"))


def read_only_config(disk):
    """Bind-mounts the configuration file, as a container runtime does."""
    file, source = os.path.join(disk, "node", "ginnel.toml"), disk + ".toml"
    os.mkdir(os.path.dirname(file))
    for path in (file, source):
        with open(path, "w", encoding="utf-8") as out:
            out.write('[tun]\nenable = "no"\n')
    mount("--bind", source, file)
    return lambda: subprocess.run(["umount", file], check=True)


@pytest.mark.parametrize("fault", [read_only_disk, full_disk, read_only_config])
def test_local_failure_does_not_consume_token(hub, workdir, fault):
    name = fault.__name__.replace("_", "-")
    disk, token = os.path.join(workdir, name), hub.run("invite")
    os.mkdir(disk)
    repair = fault(disk)
    node = Daemon(hub.program, os.path.join(disk, "node"))
    before = sorted(os.walk(disk))
    args = ("join", "--token-file", "-", "--name", name, "--no-tun")
    failed = node.call(*args, input=token)
    assert failed.returncode and "contacting the hub" not in failed.stderr, \
        f"the join fails before contacting the hub: {failed.stderr.strip()}"
    assert sorted(os.walk(disk)) == before, "no files are left behind"
    repair()
    joined = node.call(*args, input=token)
    assert joined.returncode == 0, joined.stderr.strip()


def test_complete_config_may_be_read_only(hub, workdir):
    node = Daemon(hub.program, os.path.join(workdir, "managed"))
    os.mkdir(node.dir)
    file = os.path.join(node.dir, "ginnel.toml")
    port = hub.run("config", "get", "hub.public").split(":")[1]
    with open(file, "w", encoding="utf-8") as out:
        out.write(f'[node]\nname = "managed"\n[network]\nhubs = ["localhost:{port.strip()}"]\n'
                  '[tun]\nenable = "no"\n')
    mount("--bind", "-o", "ro", file, file)
    joined = node.call("join", "--token-file", "-", input=hub.run("invite"))
    assert joined.returncode == 0, joined.stderr


def test_rejected_join_leaves_no_files(hub, workdir):
    node = Daemon(hub.program, os.path.join(workdir, "a", "b", "late"))
    used = hub.run("invite")
    Daemon(hub.program, os.path.join(workdir, "first")).run(
        "join", "--token-file", "-", "--name", "first", "--no-tun", input=used)
    result = node.call("join", "--token-file", "-", "--name", "late", input=used)
    assert "[E_TOKEN_USED]" in result.stderr, result.stderr.strip()
    assert not os.path.exists(os.path.join(workdir, "a"))


def test_interrupted_join_can_be_retried(hub, workdir):
    node, token = Daemon(hub.program, os.path.join(workdir, "waits")), hub.run("invite")
    args = ("join", "--token-file", "-", "--name", "waits", "--no-tun")
    hub.stop(signal.SIGSTOP)
    with subprocess.Popen([hub.program, "--dir", node.dir, *args, "--timeout", "600"], text=True,
                          stdin=subprocess.PIPE, stderr=subprocess.PIPE,
                          preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL)) as join:
        join.stdin.write(token)
        join.stdin.close()
        join.stderr.readline()  # "contacting the hub"
        join.send_signal(signal.SIGINT)
        exited = wait_until(lambda: join.poll() is not None)
        join.kill()
    assert exited and join.returncode == -signal.SIGINT
    hub.stop(signal.SIGCONT)
    again = node.call(*args, input=token)
    assert again.returncode == 0, again.stderr.strip()


def test_name_from_token_overrides_flag(hub, workdir):
    node = Daemon(hub.program, os.path.join(workdir, "named"))

    def check_name(name, *flags, token):
        reported = json.loads(node.run("--json", "join", "--token-file", "-", "--no-tun", *flags,
                                       input=token))["name"]
        names = reported, node.run("config", "get", "node.name").strip()
        assert names == (name, name), names

    check_name("fixed", "--name", "wanted", token=hub.run("invite", "--name", "fixed"))
    check_name("fixed", "--name", "another", token=hub.run("invite"))


def test_name_from_token_needs_no_host_name(hub, workdir):
    join = [hub.program, "--dir", os.path.join(workdir, "image"), "join", "--token-file", "-", "--no-tun"]
    subprocess.run(["unshare", "--uts", "sh", "-c", 'echo localhost > /proc/sys/kernel/hostname && exec "$@"', "sh", *join],
                   input=hub.run("invite", "--name", "db"), text=True, check=True, timeout=60)


def test_join_is_idempotent(hub, workdir):
    """`join && up` succeeds on an enrolled node, regardless of the state of its token."""
    node, token = Daemon(hub.program, os.path.join(workdir, "server")), hub.run("invite")
    file = os.path.join(workdir, "token")

    def check_rejoin(content, case):
        with open(file, "w", encoding="utf-8") as out:
            out.write(content)
        result = node.call("join", "--token-file", file, "--name", "server", "--no-tun")
        assert result.returncode == 0 and "is already enrolled" in result.stderr, \
            f"{case}: {result.returncode} {result.stderr.strip()}"

    node.run("join", "--token-file", "-", "--name", "server", "--no-tun", input=token)
    check_rejoin(token, "the same token again")
    check_rejoin("", "an empty token file")
    used = hub.run("invite")
    Daemon(hub.program, os.path.join(workdir, "other")).run(
        "join", "--token-file", "-", "--name", "other", "--no-tun", input=used)
    check_rejoin(used, "a token that another node has used")
    hub.stop()
    state_db.delete(hub.dir, "record/invitation/*")
    hub.up()
    check_rejoin(token, "a token that the hub has forgotten")
    os.remove(file)
    missing = node.call("join", "--token-file", file)
    assert missing.returncode == 0, f"no token file: {missing.stderr.strip()}"
    node.up()
    assert node.status()["self"]["name"] == "server"
