"""Shared-secret networks: joining without a token, rejecting a wrong secret, and rotating the session key."""
import json
import os
import stat
import subprocess

from support.daemon import Daemon
from support.polling import wait_until
from support.ports import free_port


class Node(Daemon):
    def __init__(self, ginnel, directory, name, secret, extra_config=""):
        super().__init__(ginnel, os.path.join(directory, name))
        os.mkdir(self.dir)
        with open(os.path.join(self.dir, "ginnel.toml"), "w", encoding="utf-8") as file:
            file.write(f'[network]\nsecret_file = "{secret}" # user comment\n{extra_config}'
                       '[tun]\nenable = "no"\n')


def test_secret_files(ginnel, workdir):
    secret = os.path.join(workdir, "net.secret")
    created = subprocess.run([ginnel, "key", "new", "-o", secret], check=False, capture_output=True)
    assert created.returncode == 0 and not created.stdout, "key new -o prints nothing"
    assert stat.S_IMODE(os.stat(secret).st_mode) == 0o600
    again = subprocess.run([ginnel, "key", "new", "-o", secret], check=False, capture_output=True)
    assert again.returncode == 1 and b"E_EXISTS" in again.stderr, "an existing file is not overwritten"
    weak = os.path.join(workdir, "weak.secret")
    with open(weak, "w", encoding="utf-8") as file:
        file.write("hunter2\n")
    os.chmod(weak, 0o600)
    node = Node(ginnel, workdir, "weak", weak)
    for args in (("init", "--name", "weak"), ("config", "check")):
        result = node.call(*args)
        rejected = result.returncode == 7 and "E_SECRET_WEAK" in result.stderr
        rejected = rejected and "hunter2" not in result.stderr and "ginnel key new" in result.stderr
        assert rejected, f"{' '.join(args)} rejects a weak secret: {result.stderr.strip()}"


def check_network(hub, alice, bob):
    for node, flags in ((hub, ("--hub",)), (alice, ()), (bob, ())):
        created = node.call("init", *flags, "--name", node.name)
        assert created.returncode == 0, f"init {node.name} {created.stderr.strip()}"
        node.up()
    waited = alice.call("wait", "--peer", "bob", "--timeout", "20")
    assert waited.returncode == 0, waited.stderr.strip()
    rejected = hub.call("revoke", "bob")
    assert rejected.returncode == 1 and "E_SHARED_SECRET" in rejected.stderr
    rejected = hub.call("invite")
    assert rejected.returncode == 1 and "E_SHARED_SECRET" in rejected.stderr


def check_visibility(api, alice, bob):
    with api.Node.attach(alice.dir) as publisher, api.Node.attach(bob.dir) as subscriber:
        received = []
        subscriber.on_message("news", lambda message: received.append(message.text))
        subscriber.wait_visible(60)
        publisher.publish("news", "hello")
        publisher.flush(60)
        assert received == ["hello"]


def check_rotation(alice):
    before = json.loads(alice.call("key", "ls", "--json").stdout)
    rotated = alice.call("key", "rotate")
    assert rotated.returncode == 0, f"key rotate {rotated.stderr.strip()}"
    after = json.loads(alice.call("key", "ls", "--json").stdout)
    assert before["id"] == after["id"]
    assert before["session"] != after["session"]
    assert "pong" in alice.call("ping", "bob", "--until-direct").stdout, "bob is still reachable"


def check_wrong_secret(outsider):
    created = outsider.call("init", "--name", "outsider")
    assert created.returncode == 0, created.stderr
    outsider.up()
    wrong_network = lambda: [h for h in outsider.status()["health"] if h["code"] == "E_WRONG_NETWORK"]
    assert wait_until(wrong_network, 40), "the node reports E_WRONG_NETWORK"
    health = wrong_network()
    assert health and "secret" in health[0]["text"] and "secret" in health[0]["fix"], health
    assert outsider.status()["hubs"][0]["state"] == "down"


def test_network_with_a_shared_secret(api, ginnel, workdir):
    secret, other = (os.path.join(workdir, name) for name in ("net.secret", "other.secret"))
    for path in (secret, other):
        subprocess.run([ginnel, "key", "new", "-o", path], check=True)
    address = f"127.0.0.1:{free_port()}"
    hubs = f'hubs = ["{address}"]\n'
    hub_config = f'[node]\nlisten = ["udp://{address}"]\n[hub]\npublic = "{address}"\nprobe_port = {free_port()}\n'
    hub = Node(ginnel, workdir, "hub", secret, hub_config)
    alice, bob = (Node(ginnel, workdir, name, secret, hubs) for name in ("alice", "bob"))
    outsider = Node(ginnel, workdir, "outsider", other, hubs)
    check_network(hub, alice, bob)
    check_visibility(api, alice, bob)
    check_rotation(alice)
    check_wrong_secret(outsider)
    for node in (outsider, bob, alice, hub):
        node.stop()
