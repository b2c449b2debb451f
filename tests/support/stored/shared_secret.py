"""A network with a shared secret, whose hub has a WireGuard client in its configuration."""
from pathlib import Path

from support import releases
from support.polling import wait_for
from support.stored.build import HUB_ADDRESS, Build, Facts
from support.stored.office import fill_metadata, metadata

COMMON = '[tun]\nenable = "no"\n[network]\nsecret_file = "../network.secret"\n'
CONFIGS = {"hub": f'[node]\nlisten = "{HUB_ADDRESS}"\n[hub]\npublic = "{HUB_ADDRESS}"\n',
           "alice": f'hubs = ["{HUB_ADDRESS}"]\n'}


def write(build: Build) -> Facts:
    hub, alice = map(build.node, CONFIGS)
    hub.run("key", "new", "-o", build.workdir / "network.secret")
    for node, options in ((hub, ("--hub",)), (alice, ())):
        Path(node.dir).mkdir(0o700, exist_ok=True)
        Path(node.dir, "ginnel.toml").write_text(COMMON + CONFIGS[node.name])
        node.run("init", *options, "--name", node.name)
        node.up(wait_online=True)
    (build.workdir / "phone.conf").write_text(hub.run("wg", "export", "phone"))
    fill_metadata(hub)
    wait_for("the hub knows alice", lambda: hub.call("ping", "alice", "-c", "1").returncode == 0)
    facts = {"identities": {node.name: releases.identity(node) for node in (hub, alice)}, "metadata": metadata(hub)}
    for node in (alice, hub):
        node.shut_down()
    return facts
