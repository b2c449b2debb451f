"""A hostile local process attacks a daemon's control socket."""
import os
import shutil
import subprocess

import pytest

from support.daemon import start_hub, start_peer
from support.local_api_attacks import ApiSockets, attack_local_api
from support.polling import wait_until
from support.ports import free_port
from support.process_stats import ProcessStats


def test_daemon_stays_responsive(ginnel, workdir, seed):
    hub = start_hub(ginnel, workdir, "hub")
    victim = start_peer(ginnel, workdir, "victim", hub.invite(uses=1), "--listen", f"127.0.0.1:{free_port()}")
    assert wait_until(lambda: hub.call("ping", "victim", "-c", "1").returncode == 0, 20)
    attack_local_api(hub, "victim", 10_000, seed)
    assert wait_until(lambda: ProcessStats(hub.process.pid).cpu_usage() < 0.1, 10), "the daemon must become idle"
    for node in (victim, hub):
        assert node.stop() == 0


@pytest.mark.root
def test_other_users_are_rejected(shared_hub):
    """Commands fail with E_PERMISSION, and neither socket accepts a connection."""
    os.chmod(shared_hub.workdir, 0o755)
    os.chmod(shared_hub.dir, 0o755)  # so that only the sockets' own modes restrict access
    program = shutil.copy(shared_hub.program, os.path.join(shared_hub.workdir, "program"))  # the build may be in /root
    failures = []
    nobody = {"user": "nobody", "group": "nogroup", "extra_groups": [], "capture_output": True,
              "text": True, "timeout": 30, "check": False}
    for command in ("status", "sub", "msg hub x", "ping hub", "events", "down", "invite",
                    "send /etc/hostname hub", "netcheck", "config get"):
        result = subprocess.run([program, "--dir", shared_hub.dir, *command.split()], **nobody)
        if result.returncode != 4 or "[E_PERMISSION]" not in result.stderr:
            failures.append(f"{command}: exit {result.returncode} {result.stderr}")
    script = ("import socket, sys\ntry:\n    socket.socket(socket.AF_UNIX).connect(sys.argv[1])\n"
              "    print(sys.argv[1])\nexcept PermissionError:\n    pass\n")
    result = subprocess.run(["/usr/bin/python3", "-c", script, ApiSockets(shared_hub.dir).control], **nobody)
    failures.append(result.stdout + result.stderr)
    assert not any(failures), f"another user was not rejected: {failures}"
