"""Hubs without keys, and the recovery from a stolen hub, token or admin key."""
import base64
import contextlib
import json
import shutil
import select
import signal
import socket
import subprocess
import threading
from pathlib import Path

import pytest

from support.daemon import Daemon, add_hub, copy_state, disable_tun, join, online_hubs, root_key, start_hub, start_peer
from support.polling import TIMEOUT, wait_for
from support.ports import free_port

DAY = 86400
RULES = '[[allow]]\nfrom = ["role=ops"]\nto = ["*"]\nwhat = ["tcp/22"]\n'


class Network:
    """Two hubs without keys, and a peer with the only admin key."""

    def __init__(self, program, workdir):
        self.hub_a = start_hub(program, workdir)
        self.root = ("--root-key", f"{workdir}/root.key")
        self.hub_a.run("admin", "move-root", self.root[1])
        self.admin = self.start("admin", self.hub_a.run("invite"))
        self.admin.run("admin", "add", *self.root)
        self.admin.run("admin", "remove", "hub-a", "--keep-all", *self.root)
        self.hub_b = add_hub(self.admin, "hub-b")
        wait_for("both hubs", lambda: all(len(online_hubs(node)) == 2 for node in (self.admin, self.hub_b)))

    def node(self, directory):
        return Daemon(self.hub_a.program, f"{self.hub_a.workdir}/{directory}")

    def start(self, name, token=None):
        node = start_peer(self.hub_a.program, self.hub_a.workdir, name, token or self.admin.run("invite"))
        wait_for(f"{name} registers", node.is_registered)
        return node

    def start_ephemeral(self, name, token, *flags):
        node = self.node(name)
        node.environment = {"GINNEL_TOKEN": token}
        node.up("--name", name, "--no-tun", *flags, wait_online=True)
        return node

    def join_error(self, token):
        return self.node("rejected").call("join", "--token-file", "-", "--name", "rejected", input=token).stderr


@pytest.fixture
def net(ginnel, workdir):
    return Network(ginnel, workdir)


@contextlib.contextmanager
def paused(*nodes):
    for node in nodes:
        node.stop(signal.SIGSTOP)
    yield
    for node in nodes:
        node.stop(signal.SIGCONT)


def entry(node, name):
    return next(iter(json.loads(node.run("nodes", "--json", "--name", name))["nodes"]), {})


def reaches(node, name):
    return node.call("ping", name, "-c", "1").returncode == 0


def knows(node, name):
    return any(peer["name"] == name for peer in node.status()["peers"])


def allows(node, source):
    """Whether the rules on `node` let `source` reach its SSH port."""
    return node.call("policy", "test", source, node.status()["self"]["id"], "tcp/22").returncode == 0


def master_name(node):
    return (node.status()["master"] or {}).get("name")


def history(node, *flags):
    return [record["id"] for record in json.loads(node.run("audit", "--json", *flags))["records"]]


def warns_of_keys(hub):
    checks = json.loads(hub.call("doctor", "--json").stdout)["checks"]
    return next(check for check in checks if check["code"] == "E_HUB_KEYS")["severity"] == "warning"


def test_audit_log_is_the_same_everywhere_and_has_old_values(net):
    bob = net.start("bob", net.admin.run("invite", "--tag", "role=web"))
    wait_for("the enrollment", lambda: entry(net.admin, "bob").get("state") == "online")
    assert "E_NAME_TAKEN" in net.admin.call("nodes", "set", "bob", "role=x", "--name", "admin").stderr
    both = json.loads(net.admin.run("nodes", "set", "bob", "role=db", "--name", "db", "--json"))
    assert (both["former"], both["name"], both["tags"]) == ("bob", "db", {"role": "db"})
    for command in ("db --del role", "db --owner ann --until 2099-06-30"):
        net.admin.run("nodes", "set", *command.split())
    bob.run("leave", "--forget")
    wait_for("the departure", lambda: "leave db" in net.admin.run("audit"))
    wait_for("one log", lambda: len({node.run("audit", "--json") for node in (net.admin, net.hub_a, net.hub_b)}) == 1)
    log = json.loads(net.hub_b.run("audit", "--json"))["records"][-6:]
    assert log[0]["what"].startswith("join bob")
    assert [(row["admin"], c["field"], c["old"], c["new"]) for row in log[1:] for c in row["changes"]] == [
        ("admin", "name", "bob", "db"), ("admin", "tag role", "web", "db"), ("admin", "tag role", "db", None),
        ("admin", "owner", None, "ann"), ("admin", "end", None, "2099-06-30T23:59:59.000Z"),
        ("(node)", "state", "member", "left")]
    assert "tag role: db -> (none)" in net.hub_a.run("audit")
    assert "last signed here" in net.admin.run("audit", "--all")


def test_end_dates_and_offboarding(net):
    admin, export = net.admin, ("wg", "export", "--endpoint", "vpn.example.org:7700")
    token = admin.run("invite", "--owner", "ann", "--uses", "5")
    laptop = net.start("laptop", token)
    laptop.run("admin", "add", *net.root)
    laptop.run(*export, "tablet", "--owner", "ann")
    admin.run(*export, "phone", "--owner", "ann", "--until", "3s")
    wait_for("the phone ends", lambda: entry(admin, "phone").get("state") == "ended")
    admin.run("nodes", "set", "phone", "--until", "never")
    wait_for("the phone returns", lambda: entry(admin, "phone").get("state") == "offline")
    owned = json.loads(admin.run("nodes", "--json", "--owner", "ann"))["nodes"]
    assert [node["name"] for node in owned] == ["laptop", "phone", "tablet"]

    before = history(admin)
    for node, command, error in (
            (admin, "invite --owner Ann", "not a valid owner"), (admin, "invite --hub --owner ann", "a hub has no"),
            (admin, "invite --until 1969-01-01", "has passed"), (admin, "invite --until 2099-02-30", "expected"),
            (admin, "nodes set laptop a=b --until 2020-01-01", "has passed"),
            (admin, "nodes set laptop --del typo --owner ben", "no tag"), (admin, "nodes set admin --until 1d", "would outlast"),
            (admin, "revoke --owner anne", "E_UNKNOWN_PEER"), (laptop, "revoke --owner ann", "cannot revoke itself"),
            (net.hub_b, " ".join(export) + " pc --until 1d", "no admin key")):
        assert error in node.call(*command.split()).stderr, command
    assert history(admin) == before

    desktop = net.start("desktop", token)
    admin.run("nodes", "set", "desktop", "--until", "3s")
    wait_for("the desktop ends", lambda: "because its access ended" in str(desktop.status()["health"]))
    assert "--new-identity" not in str(desktop.status()["health"])
    for pair in (("desktop", "admin"), ("admin", "desktop")):
        assert "denied: desktop's access ended" in admin.call("policy", "test", *pair, "icmp").stdout
    assert "desktop's access ended" in admin.call("why", "desktop").stderr
    report = admin.run("revoke", "desktop")
    for text in ("still has devices: laptop, phone, tablet", "still has tokens", "ginnel revoke --owner ann"):
        assert text in report

    result = admin.call("revoke", "--owner", "ann", "--yes")
    assert result.returncode == 1
    for text in ("nodes: laptop", "phone", "tablet", "canceled tokens", "ginnel admin remove laptop"):
        assert text in result.stdout
    wait_for("the revocation", lambda: all(entry(hub, name).get("state") == "revoked" for hub in (net.hub_a, net.hub_b)
                                           for name in ("laptop", "phone", "tablet")))
    assert "E_TOKEN_REVOKED" in net.join_error(token)
    admin.run("admin", "remove", "laptop", "--keep-all", "--yes", *net.root)
    admin.run("revoke", "--owner", "ann")


def test_ephemeral_node_keeps_its_name_across_clean_restarts(net):
    token = net.admin.run("invite", "--ephemeral", "--uses", "3")
    for _ in range(3):
        grafana = net.start_ephemeral("grafana", token)
        wait_for("its name leads to it", lambda: reaches(net.admin, "grafana"))
        assert grafana.status()["self"]["name"] == "grafana"
        grafana.stop()

    # A node that finds its name taken, as it does after a crash, reports that the policy misses it.
    token = net.admin.run("invite", "--ephemeral", "--uses", "2", "--name", "dash")
    net.admin.run("policy", "apply", "-", "--confirm", input='allow = "all"\ndns.aliases.web = "dash"')
    first = net.start_ephemeral("dash", token)
    assert "was taken" not in str(first.status()["health"])
    second = net.node("second")
    second.environment = first.environment
    second.up("--name", "dash", "--no-tun", wait_online=True)
    wait_for("the warning", lambda: "the name dash was taken" in net.hub_a.run("nodes", "--json"))


def test_hub_without_keys_cannot_administer(net):
    token_id = json.loads(net.admin.run("invite", "--list", "--json"))["invites"][-1]["id"]
    before = history(net.admin)
    for hub, other in ((net.hub_a, "hub-b"), (net.hub_b, "hub-a")):
        wait_for("a Master", lambda: hub.call("master").returncode == 0)
        for command in ("invite", "invite --hub", "invite --replace admin", f"invite --cancel {token_id}",
                        "revoke admin", f"revoke {other}", "nodes set admin role=ops", "nodes set admin --name other",
                        "revoke --retire admin", "nodes readmit admin", "policy apply -", "policy confirm", "policy rollback",
                        f"hub demote {other}", f"hub promote {other}", f"revoke --retire {other}", "hub promote admin",
                        "hub recover --yes"):
            assert "E_DENIED" in hub.call(*command.split(), input=RULES).stderr, command
        for command in ("add", "add --replace", "remove admin --keep-all"):
            assert "E_DENIED" in hub.call("admin", *command.split()).stderr, command
        assert history(hub) == before


def test_doctor_warns_until_the_keys_are_moved(hub):
    root = hub.dir + ".root"
    assert warns_of_keys(hub)
    assert hub.call("admin", "move-root", hub.log).returncode != 0, "no file is overwritten"
    hub.run("admin", "move-root", root)
    assert warns_of_keys(hub) and Path(root).stat().st_mode & 0o777 == 0o600
    hub.run("admin", "remove", "hub-a", "--keep-all", "--root-key", root)
    wait_for("the warning clears", lambda: not warns_of_keys(hub))


def test_removed_key_is_deleted(hub):
    key, root = Path(hub.dir, "state", "admin.key"), ("--root-key", hub.dir + ".root")
    hub.run("admin", "move-root", root[1])
    laptop = start_peer(hub.program, hub.workdir, "laptop", hub.run("invite"))
    laptop.run("admin", "add", *root)
    copy = shutil.copy(key, hub.workdir)
    laptop.run("admin", "remove", "hub-a", "--keep-all", *root)
    wait_for("the hub deletes its key", lambda: not list(key.parent.glob("admin*")))
    hub.stop()
    shutil.copy(copy, key)  # as if from a backup
    assert warns_of_keys(hub)
    hub.up()
    assert not key.exists() and not warns_of_keys(hub)


@contextlib.contextmanager
def compromised(node, daemon, *replacements):
    """Relays the local API of `node` to `daemon`, and replaces bytes in both directions."""
    path, = Path(node.dir).rglob("*.sock")
    moved = path.rename(path.with_suffix(".real"))
    target = moved if daemon is node else next(Path(daemon.dir).rglob("*.sock"))

    def relay(client):
        with client, socket.socket(socket.AF_UNIX) as server, contextlib.suppress(OSError):
            server.connect(str(target))
            while data := (source := select.select([client, server], [], [])[0][0]).recv(1 << 20):
                for old, new in replacements:
                    data = data.replace(old.encode(), new.encode())
                (server if source is client else client).sendall(data)

    def serve():
        with contextlib.suppress(OSError):
            while True:
                relay(listener.accept()[0])

    with socket.create_server(str(path), family=socket.AF_UNIX) as listener:
        threading.Thread(target=serve, daemon=True).start()
        yield
        listener.shutdown(socket.SHUT_RDWR)
    moved.rename(path)


def test_root_key_signs_only_for_the_intended_key(hub):
    def keys():
        return [key for key in json.loads(hub.run("admin", "ls", "--json"))["admins"] if key["name"] == name]

    name, root = "key-of-my-laptop", ("--root-key", root_key(hub))  # as long as a fingerprint
    laptop = start_peer(hub.program, hub.workdir, "laptop", hub.run("invite"))
    laptop.run("admin", "add", "--name", name, *root)
    with compromised(laptop, hub):
        assert "something else" in laptop.call("admin", "add", "--replace", *root).stderr
    laptop.run("admin", "add", "--replace", *root)
    laptop.run("invite")
    wait_for("the rotation", lambda: len(keys()) == 2)
    new, old = (key["fingerprint"] for key in sorted(keys(), key=lambda key: key["state"]))

    remove = ("admin", "remove", name, "--keep-none", "--yes", *root)
    earlier_key = [(f'"fingerprint":"{old}"', f'"fingerprint":"{new}"'), ('"removed"', '"active" '), (name, old)]
    for replacements in (earlier_key, [('"keep_all":false', '"keep_all":true ')]):
        with compromised(hub, hub, *replacements):
            assert "something else" in hub.call(*remove).stderr
    assert new in hub.run(*remove)
    hub.run("admin", "remove", old, "--keep-all", *root)
    hub.run("admin", "remove", "hub-a", "--keep-all", *root)
    assert "already removed" in hub.call("admin", "remove", "hub-a", "--keep-all", *root).stderr


def test_network_created_on_a_laptop(ginnel, workdir):
    laptop, hub, file = Daemon(ginnel, f"{workdir}/laptop"), Daemon(ginnel, f"{workdir}/hub"), Path(workdir, "hub.node")
    init = ("init", "--first-hub", file, "--public", f"127.0.0.1:{free_port()}", "--network", "lab", "--cidr", "10.9.0.0/24")
    laptop.run(*init, "--name", "laptop")
    assert "E_EXISTS" in laptop.call(*init).stderr and file.stat().st_mode & 0o777 == 0o600
    text = file.read_text()
    file.write_text(text[:30] + text[30:60].swapcase() + text[60:])
    assert "damaged" in hub.call("init", "--from", file).stderr
    file.write_text(text)
    hub.run("init", "--from", file)
    for key in ("root.key", "admin.key"):
        secret = base64.b64decode(Path(laptop.dir, "state", key).read_text().split()[-1])
        assert secret not in base64.b64decode(text.removeprefix("ginnel-first-hub-"))
    assert not warns_of_keys(hub)

    for node in (hub, laptop):
        disable_tun(node)
        node.up()
    alice = start_peer(ginnel, workdir, "alice", laptop.run("invite"))
    wait_for("a Master", lambda: master_name(alice) == "hub" and reaches(alice, "laptop"))
    assert alice.status()["network"] == "lab" and alice.status()["self"]["addresses"][0].startswith("10.9.0.")
    alice.run("kv", "put", "a", "1")
    assert "fork" not in laptop.run("audit")
    laptop.run("admin", "add", "--replace")
    laptop.run("revoke", "alice")
    assert "E_DENIED" in hub.call("invite").stderr


def test_hub_token_gives_no_hub_a_secret(net):
    token = net.admin.run("invite", "--hub", "--name", "hub-c").strip()
    secret = base64.urlsafe_b64decode(token.removeprefix("ginnel1-") + "==")[34:66]
    hub_c, address = net.node("hub-c"), f"127.0.0.1:{free_port()}"
    for silent in (net.hub_a, net.hub_b):  # each hub receives the request
        with paused(silent):
            hub_c.run("join", "--token-file", "-", "--name", "hub-c", "--hub", "--public", address, input=token)
    for hub in (net.hub_a, net.hub_b, hub_c):
        assert not warns_of_keys(hub)
        assert secret not in Path(hub.dir, "state", "state.db").read_bytes()


def test_enrollment_and_renewal_with_all_keys_offline(net, skew_library):
    def expiry(node):
        return json.loads(node.run("key", "ls", "--json"))["certificate"]["not_after"]

    net.hub_b.stop()  # so that it has never seen the token
    token = net.admin.run("invite", "--uses", "2", "--ttl", "200d")
    net.admin.stop()
    alice = net.start("alice", token)
    alice.stop()
    net.hub_a.stop()
    nodes = (net.hub_b, alice)
    for days in (60, 120):
        before = [expiry(node) for node in nodes]
        for node in nodes:
            node.stop()
            node.environment = {"LD_PRELOAD": skew_library, "GINNEL_SKEW": str(days * DAY)}
        for node in nodes:
            node.up()
        wait_for(f"renewal on day {days}", lambda: all(expiry(node) > old for node, old in zip(nodes, before)))
    bob = net.node("bob")
    bob.environment = alice.environment
    bob.run("join", "--token-file", "-", "--name", "bob", "--no-tun", input=token)
    bob.up()
    wait_for("bob reaches alice", lambda: reaches(bob, "alice"))


def test_admin_and_root_key_work_after_120_days_offline(net, skew_library):
    spare = net.start("spare")
    join(net.admin, "fired")
    wait_for("the enrollment", lambda: entry(net.admin, "fired"))
    nodes = (net.hub_a, net.admin, spare)
    for node in (*nodes, net.hub_b):
        node.stop()
        node.environment = {"LD_PRELOAD": skew_library, "GINNEL_SKEW": str(120 * DAY)}
    for node in nodes:
        node.up()
    net.admin.run("revoke", "fired")
    wait_for("an ordinary node stays out", lambda: spare.health("E_CERTIFICATE"))
    spare.run("admin", "add", *net.root)
    spare.run("revoke", "admin", "--yes")


def test_stolen_hub_with_a_spent_token(net):
    net.admin.run("policy", "apply", "-", "--confirm", input=RULES)
    first, second = (net.admin.run("invite", "--tag", "role=ops") for _ in range(2))
    with paused(net.hub_a):
        alice = net.start("alice", first)
    wait_for("hub-a sees the enrollment", lambda: entry(net.hub_a, "alice"))
    net.hub_b.stop()
    bob = net.start("bob", second)
    with paused(net.hub_a, net.admin, alice, bob):
        net.hub_b.up()
        intruder = net.start("intruder", second)
    wait_for("the intruder has access", lambda: reaches(intruder, "bob") and entry(net.admin, "intruder"))

    add_hub(net.admin, "hub-c")
    wait_for("a second hub for the thief", lambda: "hub-c" in online_hubs(net.admin))

    assert "which lose access: intruder\n" in net.admin.call("revoke", "hub-c", "hub-b").stderr
    revoked = net.admin.call("revoke", "--yes", "hub-c", "hub-b")
    assert entry(net.admin, "intruder")["state"] == "unconfirmed"
    assert revoked.returncode == 0 and "intruder" in revoked.stdout and "which lose access: intruder\n" in revoked.stderr
    for flags in ([], ["--yes"]):
        refused = net.admin.call("revoke", "--retire", *flags, "hub-b")
        assert "unconfirmed nodes: intruder" in refused.stderr and "--admit" in refused.stderr
        assert entry(net.admin, "intruder")["state"] == "unconfirmed"
    wait_for("bob drops the thief", lambda: not knows(bob, "intruder") and not knows(bob, "hub-b"))
    assert not reaches(intruder, "bob")
    wait_for("alice keeps her access", lambda: reaches(alice, "bob") and allows(bob, "alice"))

    assert "unconfirmed nodes: intruder" in net.admin.call("revoke", "--retire", "--admit", "hub-b").stderr
    wait_for("a confirmed node returns", lambda: reaches(intruder, "bob"))
    net.admin.run("revoke", "--retire", "hub-b")
    assert not entry(net.admin, "hub-b")


def test_revoke_looks_first(net):
    def refusal(*arguments):
        before = net.admin.run("audit", "--admin", "admin", "--json")
        result = net.admin.call(*arguments)
        assert result.returncode != 0 and not result.stdout, arguments
        assert net.admin.run("audit", "--admin", "admin", "--json") == before, arguments
        return result.stderr

    join(net.admin, "pc")
    net.start("gateway", net.admin.run("invite", "--owner", "ann"))
    wait_for("the enrollments", lambda: entry(net.admin, "pc") and knows(net.admin, "gateway"))
    net.admin.run("wg", "export", "phone", "--via", "gateway", "--endpoint", "vpn.example.org:7700")
    for mode in ([], ["--retire"]):
        assert "no peer named typo" in refusal("revoke", "--yes", *mode, "pc", "phone", "typo")
        assert "cannot revoke itself" in refusal("revoke", "--yes", *mode, "hub-b", "admin")
        assert "the last hub" in refusal("revoke", "--yes", *mode, "pc", "hub-b", "hub-a")
        assert "hub-b is a hub" in refusal("revoke", *mode, "pc", "hub-b")
    assert "holds the key-value store" in refusal("revoke", "hub-a")
    token = entry(net.admin, "gateway")["token"]
    for command in (["revoke", "gateway"], ["revoke", "--owner", "ann"], ["invite", "--cancel", token, "--revoke-nodes"]):
        assert "WireGuard clients, which lose access: phone" in refusal(*command)
    net.admin.run("kv", "put", "a", "1")
    assert "kv move" in refusal("revoke", "--retire", "--yes", "pc", "hub-a")

    assert net.admin.run("revoke", "pc", "pc").count("revoked pc") == 1
    net.admin.run("revoke", "--owner", "ann", "--yes")
    assert entry(net.admin, "gateway")["state"] == "revoked"


def test_stolen_first_hub(net):
    alice = net.start("alice")
    wait_for("hub-b sees the enrollment", lambda: entry(net.hub_b, "alice"))
    assert "unconfirmed" not in net.admin.run("revoke", "--yes", "hub-a")
    net.admin.run("hub", "recover", "hub-b", "--yes")
    wait_for("hub-b is Master", lambda: master_name(alice) == "hub-b")
    assert reaches(alice, "admin") and online_hubs(alice) == {"hub-b"}


def test_retiring_a_hub_changes_no_access(net):
    net.admin.run("policy", "apply", "-", "--confirm", input=RULES)
    token, ci_token = net.admin.run("invite", "--tag", "role=ops"), net.admin.run("invite", "--ephemeral")
    with paused(net.hub_b):
        laptop = net.start("laptop", token)
    wait_for("the laptop has access", lambda: allows(net.admin, "laptop"))
    laptop.stop()
    net.admin.run("nodes", "set", "laptop", "--del", "role")
    net.admin.run("revoke", "--retire", "--yes", "hub-a")
    wait_for("hub-b takes over", lambda: master_name(net.hub_b) == "hub-b")
    net.hub_a.stop()

    laptop.up()
    runner = net.start_ephemeral("runner", ci_token)
    for node in (net.admin, runner):
        wait_for("the laptop is back", lambda: reaches(laptop, node.name))
        assert not allows(node, "laptop")


@pytest.mark.root
@pytest.mark.requires("nft")
def test_ephemeral_nodes_cannot_hide_from_revocation(private_network, net):
    net.hub_b.stop()
    token = net.admin.run("invite", "--ephemeral", "--uses", "2", "--ttl", "1d")
    token_id = json.loads(net.admin.run("invite", "--list", "--json"))["invites"][-1]["id"]
    db = net.start("db")
    runners = [net.start_ephemeral(f"ci-{n}", token, "--listen", f"127.0.0.1:770{n}") for n in (1, 2)]
    for runner in runners:
        runner.run("ping", "db", "-c", "100", "-i", "0.2", "--until-direct")
    hub_port = net.hub_a.run("config", "get", "hub.public").split(":")[1].strip()
    subprocess.run(["nft", "table inet blackhole { chain in { type filter hook input priority 0; "
                    f"udp sport 7701-7702 udp dport {hub_port} drop; tcp dport {hub_port} drop; }}; }}"], check=True)
    net.hub_a.stop()  # forgets who was online
    net.hub_a.up()

    for runner, command in zip(runners, (["revoke", "ci-1"], ["invite", "--cancel", token_id, "--revoke-nodes"])):
        wait_for("the runner has access", lambda: reaches(runner, "db"))
        assert entry(net.hub_a, runner.name)["state"] == "offline"
        wait_for("the revocation", lambda: net.admin.call(*command).returncode == 0)
        wait_for("db drops the runner", lambda: not knows(db, runner.name))
        assert not reaches(runner, "db")


def test_stolen_admin_key(net):
    alice, bob, db, rescue = (net.start(name) for name in ("alice", "bob", "db", "rescue"))
    fired = join(net.admin, "fired")
    wait_for("the enrollment", lambda: entry(net.admin, "fired"))
    net.admin.run("revoke", "fired")
    net.admin.run("policy", "apply", "-", "--confirm", input=RULES)
    net.admin.run("nodes", "set", "alice", "role=ops")
    net.admin.stop()
    thief = net.node("thief")
    copy_state(net.admin, thief.dir)
    net.admin.up(wait_online=True)
    good_token = net.admin.run("invite")
    last_good = history(net.admin, "--admin", "admin")[-1]
    net.admin.stop()

    thief.up(wait_online=True)
    bad_token = thief.run("invite", "--uses", "2", "--tag", "role=ops")
    intruder = net.start("intruder", bad_token)
    for command in ("nodes set bob role=ops", "nodes set db --name loot", "policy apply - --confirm", "revoke alice",
                    "revoke --yes hub-b"):
        thief.run(*command.split(), input='allow = "all"')
    wait_for("the damage", lambda: allows(db, "rescue") and online_hubs(db) == {"hub-a"} and alice.health("E_REVOKED"))

    rescue.run("admin", "add", *net.root)
    removal = ("admin", "remove", "admin", "--last-good", last_good, *net.root)
    preview = rescue.call(*removal)
    assert preview.returncode != 0 and "intruder" in preview.stdout
    assert knows(db, "intruder")
    rescue.run(*removal, "--yes")

    wait_for("alice is back", lambda: reaches(alice, "db") and allows(db, "alice"))
    wait_for("hub-b is back", lambda: all(len(online_hubs(node)) == 2 for node in (alice, bob, db, net.hub_b)))
    assert not allows(db, "bob") and not allows(db, "rescue")
    assert db.status()["self"]["name"] == "db"
    assert not knows(db, "intruder") and not reaches(intruder, "db")
    assert entry(rescue, fired.name)["state"] == "revoked"
    assert "E_DENIED" in thief.call("invite").stderr
    assert "E_TOKEN_REVOKED" in net.join_error(bad_token)
    carol = net.start("carol", good_token)
    wait_for("an earlier token works", lambda: allows(carol, "alice"))


def test_removal_lists_what_needs_attention(net):
    admin = net.admin
    join(admin, "db")
    wait_for("the enrollment", lambda: entry(admin, "db"))
    admin.run("invite")
    token_id = last_good = history(admin, "--admin", "admin")[-1]
    admin.run("revoke", "--retire", "db")
    admin.run("kv", "move", "hub-b")
    net.hub_a.run("admin", "add", "--name", "rescue", *net.root)
    start_peer(admin.program, net.hub_a.workdir + "/other", "db", net.hub_a.run("invite"))

    report = net.hub_a.run("admin", "remove", "admin", "--last-good", last_good, "--yes", *net.root)
    for text in (f"--cancel ID`: {token_id}\n", "by its Id: db\n", "ginnel kv move"):
        assert text in report
    assert "hub recover" not in report
    net.hub_a.run("kv", "move")
    net.hub_a.run("kv", "put", "a", "1")


def test_thief_replaces_every_hub(net):
    alice, thief = net.start("alice"), net.admin
    last_good = history(thief, "--admin", "admin")[-1]
    add_hub(thief, "rogue")
    wait_for("the thief's hub", lambda: all("rogue" in online_hubs(node) for node in (alice, thief)))
    for name in ("hub-b", "hub-a"):
        thief.run("revoke", "--yes", name)
    wait_for("the takeover", lambda: online_hubs(alice) == {"rogue"})
    net.hub_a.run("admin", "remove", "admin", "--last-good", last_good, "--yes", *net.root)
    wait_for("the hubs are back", lambda: online_hubs(alice) == {"hub-a", "hub-b"}, TIMEOUT)


def test_admin_restored_from_a_backup(net):
    admin, backup = net.admin, net.admin.dir + ".backup"
    admin.stop()
    copy_state(admin, backup)
    heads = []
    for tag in ("before=1", "after=1"):
        admin.stop()
        shutil.rmtree(admin.dir)
        shutil.copytree(backup, admin.dir)
        admin.up(wait_online=True)
        admin.run("nodes", "set", "hub-b", tag)
        heads += ["--last-good", history(admin, "--admin", "admin")[-1]]
    assert "fork" in admin.run("audit")
    assert "admin remove" in admin.call("admin", "add", "--replace", *net.root).stderr, "a fork could be a thief's"
    admin.run("admin", "remove", "admin", *heads, *net.root)
    admin.run("admin", "add", *net.root)
    admin.run("admin", "add", "--replace", *net.root)
    admin.run("nodes", "set", "hub-b", "rotated=1")
    wait_for("both branches stand", lambda: set(entry(net.hub_a, "hub-b")["tags"]) == {"before", "after", "rotated"})


def test_admin_resets_a_fencing_token(net):
    alice = net.start("alice")
    alice.run("kv", "put", "leader", "alice", "--fence", str(2**63 - 1))
    assert "E_FENCED" in net.admin.call("kv", "put", "leader", "admin", "--fence", "7").stderr
    for node in (alice, net.hub_a):
        assert "E_DENIED" in node.call("kv", "put", "leader", "--reset-fence").stderr
    net.admin.run("kv", "put", "leader", "--reset-fence", "--fence", "7")
    assert alice.run("kv", "get", "leader").strip() == "alice"
    assert "E_FENCED" in alice.call("kv", "put", "leader", "stale", "--fence", "6").stderr
    alice.run("kv", "put", "leader", "new", "--fence", "7")


def test_passphrases(hub):
    def succeeds(command, **variables):
        hub.environment = {f"GINNEL_{name}": value for name, value in variables.items()}
        result = hub.call(*command.split(), input='allow = "all"', start_new_session=True)  # without a terminal
        hub.environment = {}
        assert result.returncode == 0 or "passphrase" in result.stderr, result.stderr
        return result.returncode == 0

    join(hub, "alice")
    join(hub, "bob").up(wait_online=True)  # a restarted hub rotates only after syncing with another node
    assert succeeds("admin passphrase", NEW_PASSPHRASE="daily")
    assert succeeds(f"admin passphrase --root-key {root_key(hub)}", NEW_PASSPHRASE="safe")
    for command in ("invite", "nodes set alice role=ops", "policy apply - --confirm", "revoke alice"):
        assert not succeeds(command)
        assert succeeds(command, PASSPHRASE="daily")
    hub.stop()
    hub.up()
    assert not succeeds("invite", PASSPHRASE="safe")
    assert not succeeds("admin add --replace", PASSPHRASE="daily", ROOT_PASSPHRASE="daily")
    assert succeeds("admin add --replace", PASSPHRASE="daily", ROOT_PASSPHRASE="safe")
    assert not succeeds("invite"), "the new key is encrypted too"
    assert succeeds("admin passphrase --remove", PASSPHRASE="daily")
    assert succeeds("invite")
    assert "daily" not in Path(hub.log).read_text()


@pytest.mark.parametrize("backend", ["embedded", "attached"])
def test_library_administers_from_a_peer(api, hub, workdir, backend):
    if backend == "embedded":
        node = api.Node.join(hub.run("invite"), "admin", f"{workdir}/admin")
    else:
        node = api.Node.attach(start_peer(hub.program, workdir, "admin", hub.run("invite")).dir)
    with node:
        assert node.wait_online(TIMEOUT)
        with pytest.raises(api.GinnelError, match="admin key"):
            node.admin().invite()
        node.admin().add_key(root_key(hub))
        token = node.admin().invite(uses=3)
        for name in ("alice", "bob"):
            start_peer(hub.program, workdir, name, token)
        node.admin().tag("alice", {"role": "ops"})
        node.admin().rename("alice", "carol")
        node.admin().apply_policy(RULES)
        assert allows(hub, "carol") and not allows(hub, "bob")
        node.admin().revoke("bob")
        assert entry(hub, "bob")["state"] == "revoked"
        node.admin().cancel_invite(token, revoke_nodes=True)
        assert entry(hub, "carol")["state"] == "revoked"
