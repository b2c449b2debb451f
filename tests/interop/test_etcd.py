"""Two hubs and a peer use a three-member etcd cluster with TLS, client certificates and a password.

The tests share the network. No fencing token may be lower than one from an earlier test.
"""
import base64
import json
import shutil
import subprocess
from pathlib import Path

import pytest

from support.etcd import ADDRESSES, PASSWORD, EtcdCluster, make_certificate
from support.hub_cluster import HubCluster
from support.isolation import mount_namespace
from support.lock_history import LockHistory
from support.netns import call
from support.polling import TIMEOUT, wait_for

pytestmark = [pytest.mark.netns, pytest.mark.requires("etcd", "openssl")]


def view(node):
    """Returns the output of `master --json`, or {} if there is no Master."""
    lines = node.cli("master", "--json", check=False).splitlines()
    document = json.loads(lines[0]) if lines else {}
    return document if document.get("state") == "online" else {}


def health(hub):
    return hub.cli("status", "--json", check=False)


class Network:
    def __init__(self, cluster, workdir):
        self.etcd = EtcdCluster(cluster, workdir, secure=True)
        self.hubs, (self.peer,), self.highest = cluster.hubs, cluster.peers, 0
        cluster.bootstrap()
        self.lock()
        # The hubs start with etcd's leader, so that its failure forces them to change endpoints.
        leader = self.etcd.leader()
        urls = [leader.url] + [member.url for member in self.etcd.members if member is not leader]
        self.settings = self.etcd.settings | {"hub.etcd": json.dumps(urls)}
        self.restart(self.hubs, self.settings)
        self.new_master()

    @staticmethod
    def restart(hubs, settings):
        for hub in hubs:
            hub.process.terminate()
            hub.process.wait(TIMEOUT)
        for hub in hubs:
            path = Path(hub.dir, "ginnel.toml")
            lines = path.read_text().splitlines(keepends=True)
            path.write_text("".join(line for line in lines if not line.startswith("etcd")))
            for key, value in settings.items():
                if value:
                    hub.run("config", "set", key, value)
            HubCluster.start(hub)

    def master(self):
        return wait_for("a hub is Master", lambda: next((hub for hub in self.hubs if view(hub).get("here")), None))

    def new_master(self):
        fence = wait_for("a hub is Master", lambda: view(self.master()))["fence"]
        assert fence > self.highest
        self.highest = fence
        wait_for("the peer agrees", lambda: view(self.peer).get("fence", 0) >= fence)

    def lock(self):
        fence = int(wait_for("the peer gets a lock", lambda: self.peer.cli(
            "lock", "probe", "--", "printenv", "GINNEL_FENCE", check=False, timeout=TIMEOUT)))
        assert fence > self.highest
        self.highest = fence
        return fence


@pytest.fixture(scope="module")
def network(ginnel, module_workdir):
    with HubCluster(ginnel, module_workdir, 2, peers=1) as cluster:
        yield Network(cluster, module_workdir)


def test_tokens_are_revisions(network):
    fence, keys = network.lock(), network.etcd.keys()
    offset = int(base64.b64decode(keys["offset"]["value"]))
    assert fence == offset + int(keys["token"]["mod_revision"])
    wait_for("the Master's token is a revision", lambda: (key := network.etcd.keys().get("master"))
             and view(network.peer).get("fence") == offset + int(key["mod_revision"]))


def test_master_lists_no_voters(network):
    assert wait_for("there is a Master", lambda: view(network.peer))["backend"] == "etcd"
    assert "MEMBER" not in network.peer.cli("master")


def test_exceeded_quota_is_reported(network, exit_stack):
    alarm = {"memberID": "1", "alarm": "NOSPACE"}
    network.etcd.call("maintenance/alarm", action="ACTIVATE", **alarm)
    exit_stack.callback(network.etcd.call, "maintenance/alarm", action="DEACTIVATE", **alarm)
    exit_stack.callback(network.peer.start("lock", "quota", "--", "true", stdin=subprocess.DEVNULL).terminate)
    wait_for("a hub warns", lambda: any("space exceeded" in health(hub) for hub in network.hubs))


def test_etcd_leader_is_partitioned(network):
    leader = network.etcd.leader()
    leader.cut([address for address in ADDRESSES if address != leader.address])
    network.lock()
    leader.cut([])


def test_etcd_leader_is_killed(network):
    leader = network.etcd.leader()
    leader.kill()
    network.lock()
    leader.start()


def test_invalidated_auth_token_is_renewed(network):
    network.etcd.call("auth/user/changepw", name="ginnel", password=PASSWORD)
    network.lock()


def test_authentication_is_disabled_and_enabled(network):
    for path in ("auth/disable", "auth/enable"):
        network.etcd.call(path)
        network.lock()


def test_holder_keeps_its_lock_when_the_master_is_killed(network, workdir, exit_stack):
    history = LockHistory(workdir, "kept")
    holder = network.peer.start(*history.job("peer", 600), stdin=subprocess.DEVNULL)
    exit_stack.callback(holder.terminate)
    fence = network.highest = wait_for("the job starts", history.events)[0].fence
    dead = network.master()
    dead.kill()
    exit_stack.callback(HubCluster.start, dead)
    network.new_master()
    wait_for("the new Master lists the lock", lambda: str(fence) in network.peer.cli("lock", "--list", check=False))
    assert network.master().start("lock", "--no-wait", "kept", "--", "true").wait(TIMEOUT) == 1
    assert holder.poll() is None


@pytest.mark.parametrize("changes, reason", [
    ({"hub.etcd_ca_file": "../other.crt"}, "SSL certificate problem"),
    ({"hub.etcd_ca_file": None}, "SSL certificate problem"),
    ({"hub.etcd": '["https://wrong-name:2379"]'}, "subject name"),
    ({"hub.etcd_cert_file": None, "hub.etcd_key_file": None}, "etcd at https://"),
    ({"hub.etcd_password_file": "../other.key"}, "authentication failed"),
    ({"hub.etcd_user": None, "hub.etcd_password_file": None}, "(HTTP 4"),
], ids=["wrong-ca", "system-ca", "wrong-name", "no-certificate", "wrong-password", "no-user"])
def test_bad_credentials_are_reported(network, module_workdir, exit_stack, changes, reason):
    make_certificate(f"{module_workdir}/other")
    (hub,) = set(network.hubs) - {network.master()}
    Path(hub.hosts).write_text(f"{ADDRESSES[0]} wrong-name\n")
    exit_stack.callback(network.restart, [hub], network.settings)
    network.restart([hub], network.settings | changes)
    wait_for(reason, lambda: reason in health(hub))
    assert not view(hub)


def test_trust_store_of_another_distribution(network, module_workdir, workdir, exit_stack):
    """The static program is built on Debian, and may run on a host with Fedora's layout."""
    (hub,) = set(network.hubs) - {network.master()}
    store = Path(workdir, "pki/ca-trust/extracted/pem")
    store.mkdir(parents=True)
    shutil.copy(f"{module_workdir}/ca.crt", store / "tls-ca-bundle.pem")
    exit_stack.callback(network.restart, [hub], network.settings)
    with mount_namespace():
        call("mount", "-t", "overlay", "-o", f"lowerdir={workdir}:/etc", "none", "/etc")
        call("mount", "-t", "tmpfs", "none", "/etc/ssl")
        network.restart([hub], network.settings | {"hub.etcd_ca_file": None})
    wait_for("the hub learns the Master from etcd", lambda: view(hub))


def test_master_resigns_when_it_stops(network):
    master, lease = network.master(), network.etcd.keys()["master"]["lease"]
    master.process.terminate()
    master.process.wait(TIMEOUT)
    assert network.etcd.keys().get("master", {}).get("lease") != lease
    HubCluster.start(master)
    network.new_master()


def test_loss_of_quorum_and_then_of_all_data(network):
    for member in network.etcd.members[1:]:
        member.kill()
    wait_for("there is no Master", lambda: not any(map(view, [*network.hubs, network.peer])))
    assert network.peer.start("lock", "--no-wait", "probe", "--", "true").wait(TIMEOUT) == 9
    wait_for("both hubs warn", lambda: all("etcd at https://" in health(hub) for hub in network.hubs))
    network.etcd.destroy()
    network.restart(network.hubs, network.settings)
    network.etcd.start()
    network.new_master()


def test_return_to_the_embedded_election(network):
    network.restart(network.hubs, {})
    network.new_master()


def test_failed_switch_to_etcd_is_an_error_on_every_node(network):
    def has_error(node):
        checks = json.loads(node.cli("doctor", "--json", check=False))["checks"]
        return any((check["code"], check["severity"]) == ("E_NO_QUORUM", "error") and "etcd" in check["text"]
                   for check in checks)

    network.restart(network.hubs, {"hub.etcd": '["http://127.0.0.1:1"]'})
    wait_for("the peer reconnects", lambda: "hubs 2/2" in network.peer.cli("status"))
    network.peer.cli("lock", "--no-wait", "probe", "--", "true", check=False)
    for node in network.hubs + [network.peer]:
        wait_for(f"{node.name} reports the outage", lambda node=node: has_error(node))
        assert not view(node)


@pytest.mark.parametrize("settings, problem", [
    ('etcd = ["10.0.0.5:2379"]', "must contain URLs"),
    ('etcd = ["https://user:secret@a:2379"]', "must contain URLs"),
    ('etcd = ["https://a:2379", "http://b:2379"]', "must not mix"),
    ('etcd = ["http://a:2379"]\netcd_ca_file = "/etc/passwd"', "require https"),
    ('etcd = ["https://[::1]:2379/"]\netcd_cert_file = "/etc/passwd"', "set together"),
    ('etcd = ["https://a:2379"]\netcd_user = "u"', "set together"),
    ('etcd = ["https://a:2379"]\netcd_user = "u"\netcd_password_file = "/etc/passwd"', "E_KEY_FILE_MODE"),
])
def test_unsafe_settings_are_rejected(ginnel, workdir, settings, problem):
    Path(workdir, "ginnel.toml").write_text(f'[hub]\npublic = "192.0.2.1:7700"\n{settings}\n')
    result = subprocess.run([ginnel, "--dir", workdir, "config", "check"], capture_output=True, text=True)
    assert result.returncode != 0 and problem in result.stderr
