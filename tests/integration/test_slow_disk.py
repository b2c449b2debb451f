"""Traffic continues while a node waits for its disk, and what it has confirmed survives a crash."""
import json
import subprocess
from pathlib import Path

import pytest

from support.mesh import Node, lab_network
from support.polling import wait_for

pytestmark = pytest.mark.netns


@pytest.fixture
def lab(ginnel, artifact):
    """A hub, a peer, a node that has yet to join, and the file that controls the hub's disk (see slow_disk.c)."""
    with lab_network(ginnel, ["open"]) as (_, mesh):
        hub, peer = mesh.hubs[0], mesh.peers[0]
        disk = Path(mesh.workdir, "disk")
        hub.environment = {"LD_PRELOAD": artifact("lib/libslow_disk.so"), "GINNEL_SLOW_DISK": str(disk)}
        hub.stop()
        hub.up()
        wait_for("a reply", lambda: gets_replies(peer, hub, 1))
        try:
            yield hub, peer, Node(ginnel, peer.ns, mesh.workdir, "newcomer"), disk
        finally:
            disk.unlink(missing_ok=True)


def gets_replies(source, target, count):
    output = source.ns.run("ping", f"-c{count}", "-i0.1", "-W5", target.addresses[0], check=False)
    return f" {count} received" in output


def test_only_commands_that_write_wait_for_a_hung_disk(lab):
    hub, peer, newcomer, disk = lab
    token = disk.with_name("token")
    token.write_text(hub.cli("invite"))
    disk.write_text("hung")
    commands = [newcomer.start("join", "--no-tun", "--name", newcomer.name, "--token-file", token, "--timeout", "60"),
                hub.start("invite", "--name", "invited", stdout=subprocess.DEVNULL),
                hub.start("route", "add", "192.168.77.0/24")]
    wait_for("the lease in memory", lambda: newcomer.name in json.dumps(hub.json("nodes")))
    assert gets_replies(peer, hub, 10)
    peer.cli("ping", hub.name, "-c", "1")
    assert [command.poll() for command in commands] == [None] * 3

    disk.unlink()
    assert [command.wait(60) for command in commands] == [0] * 3
    hub.kill()
    hub.up()
    assert newcomer.name in json.dumps(hub.json("nodes"))
    assert "invited" in json.dumps(hub.json("invite", "--list"))


def test_shutdown_waits_for_the_last_commit(lab):
    hub, _, _, disk = lab
    disk.touch()
    hub.cli("tags", "rack=first")
    hub.cli("tags", "rack=second")
    hub.stop()
    disk.unlink()
    hub.up()
    assert "second" in json.dumps(hub.json("members"))
