"""Gossip membership within a Ginnel network: tags, events, queries, failure detection and leaving."""
import base64
import json
import os
import signal

from support.daemon import Daemon
from support.polling import wait_until
from support.ports import free_port


class Node(Daemon):
    def start(self):
        self.run("config", "set", "tun.enable", "no")
        # The "local" preset transmits an update only twice, which does not always reach every member.
        self.run("config", "set", "gossip.preset", "lan")
        self.up()

    def members(self):
        return {entry["name"]: entry for entry in json.loads(self.run("members", "--json"))["members"]}

    def state(self, name):
        entry = self.members().get(name)
        return entry["state"] if entry else None

    def wait_members(self, count):
        self.run("wait", "--for", f"members={count}", "--timeout", "40")


def start_network(ginnel, workdir):
    hub = Node(ginnel, os.path.join(workdir, "hub"))
    endpoint = f"127.0.0.1:{free_port()}"
    hub.run("init", "--hub", "--name", "hub", "--listen", endpoint, "--public", endpoint)
    hub.start()
    hub.run("wait", "--timeout", "20")
    nodes = [hub]
    for name in ("alice", "bob", "carol"):
        token = os.path.join(workdir, name + ".token")
        with open(token, "w", encoding="utf-8") as file:
            file.write(hub.run("invite", "--tag", f"site={name}s-place"))
        node = Node(ginnel, os.path.join(workdir, name))
        node.run("join", "--token-file", token, "--name", name)
        node.start()
        nodes.append(node)
    return nodes


def test_membership_lifecycle(ginnel, workdir):
    hub, alice, bob, carol = nodes = start_network(ginnel, workdir)
    for node in nodes:
        node.wait_members(4)
    for node in nodes:
        assert wait_until(lambda: all(entry["state"] == "alive" for entry in node.members().values())), node.members()
        members = node.members()
        assert sorted(members) == ["alice", "bob", "carol", "hub"], f"{node.name}: {members}"
        assert (members["hub"]["tags"].get("role") == "hub" and
                members["bob"]["tags"] == {"role": "peer", "site": "bobs-place", "tun": "no"}), \
            f"member tags consist of the certificate's tags and the role: {members}"
        assert members["bob"]["address"].startswith("[fd"), f"members use their overlay IPv6 address: {members}"

    bob.run("tags", "rack=7")
    assert wait_until(lambda: hub.members()["bob"]["tags"].get("rack") == "7"), "the hub sees bob's new tag"
    assert bob.call("tags", "role=hub").returncode != 0

    alice.run("event", "deploy", "v1.2")
    def has_event(node):
        return any(line and json.loads(line).get("name") == "deploy" and
                   base64.b64decode(json.loads(line)["data"]) == b"v1.2"
                   for line in node.run("events", "--json").splitlines())
    for node in nodes:
        assert wait_until(lambda n=node: has_event(n)), f"the event reached {node.name}"

    lines = [json.loads(line) for line in
             carol.run("query", "uptime", "--timeout", "5", "--json").splitlines()]
    acked = {line["from"] for line in lines if line.get("event") == "ack"}
    assert acked == {"hub", "alice", "bob", "carol"}, lines

    bob.process.send_signal(signal.SIGKILL)
    bob.process.wait()
    assert wait_until(lambda: hub.state("bob") == "failed" and carol.state("bob") == "failed"), \
        f"a killed node is marked as failed: {hub.members()}"
    bob.start()
    bob.wait_members(4)
    assert wait_until(lambda: hub.state("bob") == "alive"), "a restarted node is alive"
    assert wait_until(lambda: hub.members()["bob"]["tags"].get("rack") == "7"), "tags survive a restart"

    carol.run("down")
    carol.process.wait(20)
    assert wait_until(lambda: hub.state("carol") == "left" and alice.state("carol") == "left"), \
        f"a stopped node is marked as left: {hub.members()}"
    status = json.loads(alice.run("status", "--json"))
    assert status is not None
