"""A network in daily use: two hubs, peers, WireGuard clients, both stores, outboxes and interrupted transfers."""
import contextlib
import os
import shutil
import sqlite3
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

from support import releases, state_db
from support.daemon import Daemon, disable_tun
from support.isolation import mount_namespace, network_namespace
from support.netns import call
from support.polling import TIMEOUT, wait_for
from support.stored.build import HUB_ADDRESS, PUBLIC_IP, Build, Facts, report, select
from support.stored.wireguard import can_ping, connected_client

SECOND_HUB_ADDRESS = f"{PUBLIC_IP}:7710"
PASSPHRASES = {"GINNEL_PASSPHRASE": "for every day", "GINNEL_ROOT_PASSPHRASE": "for the safe"}
CLIENT_PORT = 51820
PARTIAL_BYTES = 1024
# The content of each file is its name, this many times. A small file would be sent again instead of being resumed.
SENT_FILES = {"report": 50_000, "tree/first": 1, "tree/second": 1}
FIRST_POLICY = """
[[allow]]
from = ["*"]
to = ["*"]
what = ["channel/*", "files", "kv/*", "lock/*", "metadata/*"]
"""
POLICY = FIRST_POLICY + """
[groups]
staff = ["owner:carol", "role=ops"]

[[allow]]
from = ["group:staff"]
to = ["role=db", "192.168.7.0/24"]
what = ["tcp/5432", "icmp"]

[[allow]]
from = ["owner:carol", "pc"]
to = ["hub"]
what = ["icmp"]

[[route]]
nodes = ["laptop"]
ranges = ["0.0.0.0/0"]
via = ["hub"]
"""
LEVEL_2_POLICY = """
[[allow]]
from = ["owner:*"]
to = ["owner:@same"]
what = ["tcp/22"]
"""
ALIASES = '[dns.aliases]\nwiki = "collector"\n'
LEVEL_3_ALIAS = 'api = "role=db"\n'


def registry(hub: Daemon) -> Facts:
    """What an admin sees of the network, apart from the state and the wording."""
    nodes = select(report(hub, "nodes", "--all")["nodes"], "id", "name", "address", "role", "tags", "owner", "end",
                   "revoked", "serial", "token", "until")
    return {"nodes": sorted(nodes, key=lambda node: node["name"]),
            "invites": select(report(hub, "invite", "--list")["invites"], "id", "state", "uses", "redeemed", "expires"),
            "admins": select(report(hub, "admin", "ls")["admins"], "name", "fingerprint", "state"),
            "audit": select(report(hub, "audit")["records"], "id", "time", "admin", "void"),
            "policy": report(hub, "policy", "show")["id"]}


def metadata(member: Daemon) -> list[Facts]:
    keys = [row["key"] for row in report(member, "metadata", "ls")["keys"]]
    return [report(member, "metadata", "get", key) for key in (*keys, "--published")]


def fill_metadata(member: Daemon) -> None:
    for key, value in (("app/release", "v1"), ("app/release", "v2"), ("binary", "\0\1\n"), ("deleted", "value")):
        member.run("metadata", "put", key, "-", input=value)
    member.run("metadata", "del", "deleted")
    member.run("metadata", "put", "--published", "published")


def _fill_kv(node: Daemon) -> Facts:
    node.run("kv", "put", "binary", "-", input="\0\1\n")
    node.run("kv", "put", "deleted", "value")
    node.run("kv", "del", "deleted")
    fence = releases.next_fence(node)
    node.run("kv", "put", "fenced", "value", "--fence", str(fence))
    node.run("kv", "move", "hub-b")
    request_id = node.run("kv", "request-id").strip()
    result = report(node, "kv", "put", "once", "first", "--request-id", request_id)
    node.run("kv", "put", "once", "second")
    return {"fence": fence, "request_id": request_id, "result": result, "list": report(node, "kv", "ls")}


@contextlib.contextmanager
def files_to_send(build: Build, files: dict[str, int]) -> Iterator[Path]:
    directory = build.workdir / "outgoing"
    (directory / "tree").mkdir(parents=True)
    for name, count in files.items():
        (directory / name).write_text(name * count)
    yield directory
    shutil.rmtree(directory)


def _interrupt_transfers(build: Build, sender: Daemon, receiver: Daemon) -> None:
    """Leaves the start of a file, and a staged directory with the first of its files."""
    inbox = build.workdir / "inbox"

    def interrupt(path: Path, prefix: list[str], has_arrived: Callable[[], bool]) -> None:
        receiving = subprocess.Popen([*prefix, *receiver.command("recv", inbox)], env=receiver._environment(),
                                     stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        sending = build.start(sender, "send", str(path), receiver.name)
        wait_for(f"part of {path.name} arrives", has_arrived)
        for process in (receiving, sending):
            process.kill()
            process.wait(TIMEOUT)

    with files_to_send(build, SENT_FILES) as outgoing:
        part = inbox / ".report.ginnel-part"
        interrupt(outgoing / "report", ["prlimit", f"--fsize={PARTIAL_BYTES}"],
                  lambda: part.exists() and part.stat().st_size == PARTIAL_BYTES)
        os.truncate(outgoing / "tree/second", 1 << 30)  # keeps the transfer busy
        interrupt(outgoing / "tree", [], lambda: any(inbox.glob(".*/first")))
    for large in inbox.glob(".*/.second*"):
        large.unlink()


def _export_clients(build: Build, hub: Daemon) -> None:
    def export(name: str, *options: str) -> None:
        (build.workdir / f"{name}.conf").write_text(hub.run("wg", "export", name, *options))

    dns = ("--fallback-dns", "192.0.2.53") if build.is_at_least(0, 4) else ()
    export("phone", "--owner", "carol", "--until", "90d", "--tag", "role=phone", *dns)
    export("pc")
    (build.workdir / "pc.conf").rename(build.workdir / "pc-replaced.conf")
    export("pc", "--replace")
    export("lost", "--owner", "carol")
    hub.run("revoke", "lost")
    export("tablet", "--owner", "carol")


def _protect_keys(build: Build, hub: Daemon) -> None:
    root_key = str(build.workdir / "root.key")
    hub.run("admin", "move-root", root_key)
    for name, options in (("GINNEL_PASSPHRASE", ()), ("GINNEL_ROOT_PASSPHRASE", ("--root-key", root_key))):
        hub.environment = build.environment | {"GINNEL_NEW_PASSPHRASE": PASSPHRASES[name]}
        hub.run("admin", "passphrase", *options)


def block_internet(node: Daemon) -> list[str]:
    """Engages the kill switch as at boot, on a host of its own, and returns the firewall's tables.

    The journal records the node's directory, so that gets a fixed path.
    """
    with network_namespace(), mount_namespace():
        call("mount", "--bind", node.dir, "/mnt")
        mounted = Daemon(node.program, "/mnt")
        mounted.environment = node.environment
        mounted.run("up", "--block-only")
        return call("nft", "list", "tables").splitlines()


def pins(node: Daemon) -> list[str]:
    with contextlib.closing(sqlite3.connect(state_db.path(node.dir))) as database:
        return sorted(name for name, in database.execute("SELECT name FROM records WHERE name GLOB 'pin/*'"))


def _invite(hub: Daemon, *options: str) -> str:
    return str(hub.run("invite", "--ttl", "1d", *options).strip())


def _enroll(build: Build) -> tuple[list[Daemon], Facts]:
    hub, second = build.node("hub"), build.node("hub-b")
    hub.run("init", "--hub", "--name", "hub", "--cidr", "10.66.0.0/16", "--listen", HUB_ADDRESS, "--public",
            HUB_ADDRESS)
    disable_tun(hub)
    hub.up()
    # In 0.3, this token fixes neither the name nor the address, so a raise of the level has to sign them.
    token = _invite(hub, "--hub", *(("--name", "hub-b") if build.is_at_least(0, 4) else ()))
    second.run("join", "--token-file", "-", "--name", "hub-b", "--hub", "--listen", SECOND_HUB_ADDRESS, "--public",
               SECOND_HUB_ADDRESS, "--no-tun", input=token)
    second.up(wait_online=True)
    collector = build.join("collector", _invite(hub, "--address", "10.66.200.1", "--tag", "role=db"))
    laptop = build.node("laptop")
    laptop.run("join", "--token-file", "-", "--name", "unnamed", "--no-tun",
               input=_invite(hub, "--owner", "carol", "--until", "90d"))
    hub.run("nodes", "set", "unnamed", "--name", "laptop")
    canceled = _invite(hub, "--uses", "5")
    hub.run("invite", "--cancel", next(row["id"] for row in report(hub, "invite", "--list")["invites"]
                                       if row["uses"] == 5))
    return [hub, second, collector, laptop], {"canceled_token": canceled, "open_token": _invite(hub, "--uses", "2")}


def write(build: Build) -> Facts:
    nodes, facts = _enroll(build)
    hub, second, collector, laptop = nodes
    _export_clients(build, hub)
    for name, policy in (("first_policy", FIRST_POLICY),
                         ("policy", POLICY + (LEVEL_2_POLICY if build.is_at_least(0, 4) else "")
                          + ALIASES + (LEVEL_3_ALIAS if build.is_at_least(0, 5) else ""))):
        hub.run("policy", "apply", "-", "--confirm", input=policy)
        facts[name] = report(hub, "policy", "show")["id"]
    laptop.run("config", "set", "routes.kill_switch", "true")
    for node in (collector, laptop):
        node.up(wait_online=True)
        wait_for("it has the policy", lambda node=node: report(node, "policy", "show")["id"] == facts["policy"])
    laptop.run("key", "rotate")
    laptop.run("tags", "zone=b")
    facts["session_key"] = report(laptop, "key", "ls")["session"]
    facts["outboxes"] = build.library("fill_outboxes", _invite(hub))
    facts["kv"] = _fill_kv(hub)
    fill_metadata(hub)
    hub.run("metadata", "put", "--own", "rack", "7")
    facts["metadata"] = metadata(hub)
    wait_for("the other hub has the metadata", lambda: second.call("metadata", "get", "--published").returncode == 0
             and metadata(second) == facts["metadata"])
    _interrupt_transfers(build, laptop, collector)
    facts["transfers"] = {"files": SENT_FILES, "offset": PARTIAL_BYTES}
    facts["identities"] = {node.name: releases.identity(node) for node in nodes}
    for node in (laptop, collector):
        node.shut_down()
    facts["registry"] = registry(hub)
    _protect_keys(build, hub)
    with connected_client(build.workdir / "tablet.conf", CLIENT_PORT) as tablet:
        wait_for("the tablet connects", lambda: can_ping(tablet, facts["identities"]["hub"]["addresses"][0]))
        for node in (second, hub):
            node.shut_down()
    second.run("hub", "backup", build.workdir / "hub-b.backup")
    laptop.run("config", "set", "tun.enable", "yes")
    return facts | {"firewall": block_internet(laptop), "pins": {node.name: pins(node) for node in nodes},
                    "client_port": CLIENT_PORT if build.is_at_least(0, 4) else None}  # 0.3 does not store it
