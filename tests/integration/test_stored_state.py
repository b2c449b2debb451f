"""This build opens everything that each frozen release has stored, directly and whole.

support/stored writes the fixtures. test_compatibility.py has the basic network, the tokens and the wire vectors.
"""
import json
import socket
from pathlib import Path

import pytest

from support import releases, stored
from support.daemon import disable_tun
from support.polling import TIMEOUT, wait_for
from support.stored import gossip, office, settings
from support.stored.build import PUBLIC_IP, Build, report, select
from support.stored.wireguard import address_of, can_ping, connected_client
from support.wg_handshakes import INITIATION, SIZES

pytestmark = [pytest.mark.root, pytest.mark.requires("tun", "ip", "nft", "ping", "prlimit", "wg", "wireguard-go")]
HOUR = 3600
THIS_BUILD = "this-build"  # keeps tools/freeze-release working between releases


@pytest.fixture(scope="module", params=[*releases.frozen_releases(),
                                        pytest.param(THIS_BUILD, marks=pytest.mark.nightly)])
def frozen_part(request, build_dir, module_workdir):
    """A function that returns the directory of one part of a release's fixtures."""
    def find(part):
        if request.param != THIS_BUILD:
            return releases.RELEASES_DIR / request.param / part
        release = Path(module_workdir, "frozen")
        if not (release / part).exists():
            stored.freeze_part(part, build_dir, Path(module_workdir), release)
        return release / part
    return find


@pytest.fixture
def restore(frozen_part, build_dir, private_network, workdir):
    """A function that returns this build, on a copy of one part an hour later, and the facts about that part."""
    def copy(part):
        directory = releases.restore(frozen_part(part), Path(workdir, part))
        return Build(build_dir, directory, later=HOUR), json.loads((directory / "facts.json").read_text())
    return copy


def start(build, *names):
    nodes = [build.node(name) for name in names]
    for node in nodes:
        if node.name == "laptop":
            disable_tun(node)
        node.up()
    return nodes


def assert_undamaged(node):
    problems = [problem for problem in node.status()["health"]
                if problem["code"] in ("E_FILE", "E_UNREADABLE", "E_VERSION")]
    assert not problems and not list(Path(node.dir).rglob("*.damaged")), problems


def assert_contains(actual, expected):
    """Later releases may add fields."""
    assert len(actual) == len(expected), actual
    assert [{key: row.get(key) for key in old} for row, old in zip(actual, expected)] == expected


def assert_client_connects(export, gateway):
    with connected_client(export) as client:
        wait_for(f"{export.name} reaches its gateway", lambda: can_ping(client, gateway))


def test_each_node_alone(restore):
    """No node can learn from another what it has lost."""
    build, facts = restore("office")
    for name, identity in facts["identities"].items():
        node, = start(build, name)
        assert releases.identity(node) == identity
        assert report(node, "policy", "show")["id"] == facts["policy"]
        assert_undamaged(node)
        if name.startswith("hub"):
            assert_contains(office.metadata(node), facts["metadata"])
            assert node.run("metadata", "get", "rack", "--node", "hub").strip() == "7"
        if name == "hub":
            assert office.registry(node) == facts["registry"]
        if name == "laptop":
            assert report(node, "key", "ls")["session"] == facts["session_key"]
            assert [row["tags"].get("zone") for row in report(node, "members")["members"]
                    if row["name"] == name] == ["b"]
        node.shut_down()
        assert facts["pins"][name] and set(facts["pins"][name]) <= set(office.pins(node))


def test_outboxes_and_transfers(restore):
    build, facts = restore("office")
    _, collector, laptop = start(build, "hub", "collector", "laptop")
    expected, result = facts["outboxes"], build.library("drain_outboxes")

    def received(channel):
        return [message for message in result["received"] if message["channel"] == channel]

    assert_contains(received("readings"), [*expected["readings"], result["new"]])
    assert_contains(sorted(received("jobs"), key=lambda job: job["data"]), expected["jobs"])
    assert_contains(received("retried"), [expected["retried"] | {"delivery_count": 2}])
    assert not received("refused"), "neither a dead letter nor a delivered message is sent again"
    sensor = next(node["id"] for node in facts["registry"]["nodes"] if node["name"] == "sensor")
    assert {message["sender"] for message in result["received"]} == {sensor}
    assert result["expired"] == [expected["expiring"]]
    assert result["dead_letters"] == expected["dead_letters"]
    fields = ("id", "channel", "data", "headers")
    assert select(result["revived"], *fields) == select(expected["dead_letters"], *fields)
    assert result["left"] == 0

    inbox, transfers = build.workdir / "inbox", facts["transfers"]
    laptop.run("wait", "--peer", "collector")
    build.start(collector, "recv", str(inbox))
    with office.files_to_send(build, transfers["files"]) as outgoing:
        assert report(laptop, "send", outgoing / "report", "collector")["resumed_at"] == transfers["offset"]
        tree = report(laptop, "send", outgoing / "tree", "collector")
    assert (tree["files"]["equal"], tree["files"]["sent"]) == (1, 1), tree
    files = {str(path.relative_to(inbox)): path.read_text() for path in inbox.rglob("*") if path.is_file()}
    assert files == {name: name * count for name, count in transfers["files"].items()}


def test_wireguard_clients(restore):
    build, facts = restore("office")
    with socket.socket(type=socket.SOCK_DGRAM) as tablet:
        tablet.bind((PUBLIC_IP, facts["client_port"] or 0))
        tablet.settimeout(TIMEOUT)
        hub, = start(build, "hub")
        if facts["client_port"]:
            packet = tablet.recv(2048)
            assert (packet[0], len(packet)) == (INITIATION, SIZES[INITIATION]), "the gateway resumes the tunnel"
    assert not report(hub, "policy", "show").get("stale_exports")
    gateway = facts["identities"]["hub"]["addresses"][0]
    for name in ("phone", "pc"):
        assert_client_connects(build.workdir / f"{name}.conf", gateway)
        assert hub.run("ip", name).strip() == address_of(build.workdir / f"{name}.conf")
    for export in (build.workdir / "pc-replaced.conf", build.workdir / "lost.conf"):
        with connected_client(export) as client:
            assert not can_ping(client, gateway), export.name


def test_kv_and_its_backup(restore):
    build, facts = restore("office")
    hub, _ = start(build, "hub", "hub-b")
    hub.environment = build.environment | office.PASSPHRASES
    kv = facts["kv"]

    def assert_fenced():
        assert "E_FENCED" in hub.call("kv", "put", "fenced", "stale", "--fence", str(kv["fence"] - 1)).stderr

    repeated = report(hub, "kv", "put", "once", "first", "--request-id", kv["request_id"])
    assert repeated["revision"] == kv["result"]["revision"]
    assert_contains(report(hub, "kv", "ls")["keys"], kv["list"]["keys"])
    assert_fenced()
    assert report(hub, "kv", "put", "once", "third")["revision"] > kv["list"]["revision"]

    hub.run("kv", "restore", build.workdir / "hub-b.backup", "--yes")
    assert_contains(report(hub, "kv", "ls")["keys"], select(kv["list"]["keys"], "key", "data"))
    assert_fenced()


def test_restored_hub(restore):
    build, facts = restore("office")
    replacement = build.node("replacement")
    replacement.run("hub", "restore", build.workdir / "hub-b.backup")
    disable_tun(replacement)
    replacement.up()
    assert releases.identity(replacement) == facts["identities"]["hub-b"]
    assert report(replacement, "policy", "show")["id"] == facts["policy"]
    assert_contains(office.metadata(replacement), facts["metadata"])
    assert_undamaged(replacement)


def test_administration(restore):
    """The level goes straight to the newest, and the encrypted keys, the tokens and the earlier policy still work."""
    build, facts = restore("office")
    hub, second, collector = start(build, "hub", "hub-b", "collector")
    hub.environment = build.environment | office.PASSPHRASES
    for node in (second, collector):
        hub.run("wait", "--peer", node.name)
    raised = report(hub, "level", "--raise", "--force")
    assert raised["level"] == raised["newest"]
    with pytest.raises(AssertionError, match="E_TOKEN"):
        build.join("mallory", facts["canceled_token"])
    bob = build.join("bob", facts["open_token"])
    bob.up(wait_online=True)
    for name in ("hub", "hub-b", "collector"):
        wait_for(f"bob reaches {name}", lambda name=name: bob.call("ping", name, "-c", "1").returncode == 0)
        assert bob.run("ip", name).strip() == facts["identities"][name]["addresses"][0]
    assert "192.168.7.0/24" in hub.run("policy", "show")
    hub.run("policy", "rollback", facts["first_policy"])
    assert "192.168.7.0/24" not in hub.run("policy", "show")
    bob.environment = hub.environment
    bob.run("admin", "add", "--root-key", build.workdir / "root.key")
    bob.run("invite")


def test_kill_switch(restore):
    """The first boot after the upgrade blocks the internet, in the table that replaces the earlier release's."""
    build, facts = restore("office")
    assert facts["firewall"] and office.block_internet(build.node("laptop")) == facts["firewall"]


def test_gossip(restore):
    build, facts = restore("gossip")
    assert build.library("read_member") == facts["embedded"]
    for name in gossip.ADDRESSES:  # each alone, so that it cannot learn from the other
        agent = gossip.start(build, name)
        assert_contains(office.metadata(agent), facts["metadata"])
        agent.shut_down()
    seed = gossip.start(build, "seed")
    gossip.start(build, "web", *(() if facts["saves_members"] else ("--join", gossip.ADDRESSES["seed"])))
    wait_for("the agents meet again", lambda: gossip.alive(seed) == set(gossip.ADDRESSES))
    assert gossip.keyring(seed) == facts["keyring"]


def test_shared_secret_network(restore):
    build, facts = restore("shared-secret")
    hub, = start(build, "hub")
    assert_contains(office.metadata(hub), facts["metadata"])
    alice, = start(build, "alice")
    for node in (hub, alice):
        assert releases.identity(node) == facts["identities"][node.name]
        assert_undamaged(node)
    wait_for("alice reaches the hub", lambda: alice.call("ping", "hub", "-c", "1").returncode == 0)
    assert_client_connects(build.workdir / "phone.conf", facts["identities"]["hub"]["addresses"][0])


def test_settings(restore):
    build, facts = restore("settings")
    for name, values in facts["files"].items():
        node = build.node(name)
        node.run("config", "check")
        assert settings.values_in_file(node) == values


def test_exported_first_hub(restore):
    build, _ = restore("settings")
    vps = build.node("vps")
    vps.run("init", "--from", build.workdir / "vps.node")
    disable_tun(vps)
    vps.up()
    desk, = start(build, "desk")
    desk.run("wait", "--peer", "vps")
    build.join("alice", desk.invite(1))
