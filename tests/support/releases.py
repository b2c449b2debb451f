"""Writes and restores the compatibility fixtures of a release; see docs/design/testing.md."""
import json
import re
import shutil
import time
from pathlib import Path

from support import SOURCE_DIR, TESTS_DIR
from support.daemon import Daemon, disable_tun
from support.polling import wait_for

RELEASES_DIR = TESTS_DIR / "integration/testdata/releases"
# So long ago that a test that used the real clock would fail now, and not months after a release.
FROZEN_AT = 1_767_225_600  # 2026-01-01
HUB_ADDRESS = "127.0.0.1:7700"
RULES = """
[[allow]]
from = ["192.0.2.0/24"]
to = ["hub", "role=ops"]
what = ["tcp/22"]

[[allow]]
from = ["*"]
to = ["*"]
what = ["kv/*", "lock/*"]
"""


def vector_files():
    return sorted(SOURCE_DIR.glob("src/**/testdata/vectors.txt"))


def read_vectors(*paths):
    """Returns the (name, hex) pairs in files of the format of src/base/testing/vectors.h."""
    return {(name, "".join(digits.split())) for path in paths
            for name, digits in re.findall(r"^(\S.*)\n((?:  .*\n)+)", path.read_text(), re.M)}


def frozen_releases():
    return sorted(path.name for path in RELEASES_DIR.iterdir())


def restore(release, target):
    """Copies a release's fixtures, with the private permissions that Git does not record."""
    shutil.copytree(release, target)
    for path in target.rglob("*"):
        path.chmod(0o700 if path.is_dir() else 0o600)
    return target


class Network:
    """Daemons whose clocks start at `now`. Needs a private network namespace for the hub's fixed port."""

    def __init__(self, program, skew_library, workdir, now):
        self.program, self.workdir = program, Path(workdir)
        self.environment = {"LD_PRELOAD": skew_library, "GINNEL_SKEW": str(now - int(time.time()))}

    def node(self, name):
        node = Daemon(self.program, str(self.workdir / name))
        node.environment = self.environment
        return node

    def join(self, name, token):
        node = self.node(name)
        node.run("join", "--token-file", "-", "--name", name, "--no-tun", input=token)
        return node


def identity(node):
    status = node.status()["self"]
    return {key: status[key] for key in ("id", "name", "addresses")}


def allows(node, service):
    return json.loads(node.call("policy", "test", "192.0.2.1", node.name, service, "--json").stdout)["allowed"]


def next_fence(node):
    return int(node.run("lock", "backup", "--", "printenv", "GINNEL_FENCE"))


def _populate(network):
    """Creates the state of `hub` and `alice`, and returns the facts that differ between runs."""
    hub = network.node("hub")
    hub.run("init", "--hub", "--name", "hub", "--listen", HUB_ADDRESS, "--public", HUB_ADDRESS)
    disable_tun(hub)
    hub.up()
    used, unused = (hub.run("invite", "--ttl", "1d").strip() for _ in range(2))
    alice = network.join("alice", used)
    network.join("mallory", hub.invite(1))
    hub.run("revoke", "mallory")
    hub.run("nodes", "set", "alice", "role=ops")
    hub.run("policy", "apply", "-", "--confirm", input=RULES + '[dns.records]\nprinter = "192.0.2.9"\n')
    alice.up(wait_online=True)
    wait_for("alice has the rules", lambda: allows(alice, "tcp/22") and not allows(alice, "tcp/23"))
    wait_for("alice has the DNS settings", lambda: "printer" in alice.run("policy", "show"))
    hub.run("kv", "put", "answer", "42")
    facts = {"time": FROZEN_AT, "hub": identity(hub), "alice": identity(alice), "fence": next_fence(hub),
             "used_token": used, "unused_token": unused}
    alice.shut_down()
    hub.shut_down()
    return facts


def freeze(program, skew_library, workdir, releases_dir=RELEASES_DIR):
    """Replaces the fixtures for the version of `program`, and returns their directory."""
    network = Network(program, skew_library, workdir, FROZEN_AT)
    facts = _populate(network)
    release = releases_dir / json.loads(network.node("hub").run("version", "--json"))["version"]
    shutil.rmtree(release, ignore_errors=True)
    for name in ("hub", "alice"):
        shutil.copytree(network.workdir / name, release / name, ignore=shutil.ignore_patterns("lock"))
    network.node("hub").run("hub", "backup", release / "hub.backup")
    (release / "facts.json").write_text(json.dumps(facts, indent=2) + "\n")
    (release / "vectors.txt").write_text("\n".join(path.read_text() for path in vector_files()))
    for path in release.rglob("*"):
        path.chmod(0o755 if path.is_dir() else 0o644)
    return release
