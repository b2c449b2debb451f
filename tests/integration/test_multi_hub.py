"""Hubs with admin keys invite, enroll and revoke while others are down, and reconcile their state afterwards."""
import json
import os
import signal

from support.daemon import Daemon, add_admin_key, add_hub, online_hubs, start_hub
from support.polling import wait_until


def join(hub, name, directory=None, token=None):
    node = Daemon(hub.program, os.path.join(os.path.dirname(hub.dir), directory or name))
    result = node.call("join", "--token-file", "-", "--name", name, "--no-tun",
                       input=token or hub.run("invite"))
    return node, result


def nodes(hub):
    return {entry["id"]: entry for entry in json.loads(hub.run("nodes", "--json"))["nodes"]}


def tokens(hub):
    return {entry["id"]: entry["state"] for entry in json.loads(hub.run("invite", "--list", "--json"))["invites"]}


def test_any_hub_enrolls_and_revokes(ginnel, workdir):
    first = start_hub(ginnel, workdir)
    second, third = add_hub(first, "hub-b"), add_hub(first, "hub-c")
    hubs = [first, second, third]
    assert wait_until(lambda: all(online_hubs(hub) == {"hub-a", "hub-b", "hub-c"} for hub in hubs)), \
        "three hubs are connected"
    for hub in (second, third):
        add_admin_key(hub, first)

    assert wait_until(lambda: set(tokens(second)) == set(tokens(first))), "the hubs' own tokens replicate"
    before = set(tokens(second))
    token = second.run("invite")
    (token_id,) = set(tokens(second)) - before
    assert wait_until(lambda: token_id in tokens(third)), "the token replicates"
    third.run("invite", "--cancel", token_id)
    assert wait_until(lambda: all(tokens(hub).get(token_id) == "cancelled" for hub in hubs)), "the cancellation replicates"
    _, rejected = join(second, "nobody", token=token)
    assert "E_TOKEN_REVOKED" in rejected.stderr, rejected.stderr

    alice, _ = join(first, "alice")
    alice.up()
    first.stop(signal.SIGKILL)
    bob, result = join(second, "bob")
    assert result.returncode == 0, f"enrollment works while the first hub is down: {result.stderr}"
    bob.up()
    first.up()
    assert wait_until(lambda: "bob" in [entry["name"] for entry in nodes(first).values()]), \
        "the first hub learns of bob"

    alice_states = lambda hub: [entry["state"] for entry in nodes(hub).values() if entry["name"] == "alice"]
    assert wait_until(lambda: alice_states(third)), "the third hub learns of alice"
    third.run("revoke", "alice")
    assert wait_until(lambda: all(alice_states(hub) == ["revoked"] for hub in hubs)), "the revocation replicates"
    assert wait_until(lambda: alice.health("E_REVOKED")), "alice reports her revocation"
    assert wait_until(lambda: "alice" not in bob.run("peers")), "bob removes alice"

    for hub in (second, third):
        hub.stop()
    carol, result = join(first, "carol")
    assert result.returncode == 0, result.stderr
    first.stop()
    second.up()
    wait_until(lambda: "bob" in second.run("peers"))
    duplicate, result = join(second, "carol", directory="carol-2")
    assert result.returncode == 0, f"an isolated hub assigns the same name again: {result.stderr}"
    duplicate.up()
    first.up()
    assert wait_until(lambda: duplicate.status()["self"]["name"].startswith("carol-")), \
        "the later enrollment loses the name conflict"
    carol.up()
    assert wait_until(lambda: online_hubs(carol) == {"hub-a", "hub-b"}), "the earlier enrollment stays valid"
