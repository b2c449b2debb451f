"""`ginnel wg export`: the generated configuration and the exact text of its errors."""
import json
import os
import re
import subprocess

import pytest

from support import state_db
from support.daemon import start_hub
from support.polling import wait_for

KEY = "B6N8vBQgk8i3VdwbEOhstCY3StFqqFPtC9/AsrhtHHw="
IN_USE_HINT = "  -> run `ginnel peers` to see names and addresses in use\n"
PREFIX = "ginnel: wg export: WireGuard client "
# (arguments, exit code, stderr) on a hub named `hub` that already has the client `phone` with KEY.
ERRORS = [
    ("export phone", 1,
     PREFIX + "phone cannot be added: name already in use [E_NAME_TAKEN]\n"
     "  -> to give that client a new key or gateway, add --replace\n"),
    ("export hub --replace", 5,
     "ginnel: wg export: no WireGuard client is named hub [E_UNKNOWN_PEER]\n"
     "  -> ginnel --dir DIR nodes\n"),
    ("export hub --keep-key", 5,
     "ginnel: wg export: no WireGuard client is named hub [E_UNKNOWN_PEER]\n"
     "  -> ginnel --dir DIR nodes\n"),
    ("export hub", 1,
     PREFIX + "hub cannot be added: name already in use [E_NAME_TAKEN]\n" + IN_USE_HINT),
    (f"export tablet --public-key {KEY}", 1,
     PREFIX + "tablet cannot be added: key already in use [E_EXISTS]\n" + IN_USE_HINT),
    ("export tablet --public-key hunter2", 2,
     "ginnel: wg export tablet: invalid WireGuard public key: expected 44 base64 characters [E_USAGE]\n"
     "  -> wg pubkey\n"),
    ("export tablet --via eve", 5,
     "ginnel: wg export: no peer named eve [E_UNKNOWN_PEER]\n"
     "  -> run `ginnel peers` to list known peers\n"),
    ("export tablet --endpoint nowhere", 2,
     "ginnel: wg export tablet: --endpoint nowhere is not a valid HOST:PORT [E_USAGE]\n"
     "  -> example: --endpoint vpn.example.org:7700\n"),
    ("export tab.let", 2,
     "ginnel: wg export tab.let: the name must be 1 to 63 characters from a-z, 0-9 and - [E_USAGE]\n"
     "  -> ginnel help E_USAGE\n"),
]


def wg(hub, line):
    if "--endpoint" not in line:
        line += " --endpoint vpn.example.org:7700"  # a hub on loopback has no public address
    command = [hub.program, "--dir", hub.dir, "wg", *line.split()]
    return subprocess.run(command, text=True, capture_output=True, timeout=20, check=False)


def read_config(hub):
    with open(os.path.join(hub.dir, "ginnel.toml"), encoding="utf-8") as file:
        return file.read()


@pytest.fixture
def hub(ginnel, workdir):
    daemon = start_hub(ginnel, workdir, "hub")
    yield daemon
    daemon.shut_down()


@pytest.fixture
def phone(hub):
    wg(hub, f"export phone --public-key {KEY} --via hub").check_returncode()


def test_export(hub):
    before = read_config(hub)
    result = wg(hub, f"export phone --public-key {KEY} --via hub --endpoint vpn.example.org:7700")
    assert result.returncode == 0, result.stderr
    hub_key = hub.run("key", "ls").split()[-1]
    for line in (f"PublicKey = {hub_key}", "Endpoint = vpn.example.org:7700"):
        assert line + "\n" in result.stdout, line
    assert "\nPrivateKey" not in result.stdout, "--public-key suppresses key generation"
    address = re.search(r"^Address = (\S+), (\S+)$", result.stdout, re.M)
    assert read_config(hub) == before
    hub.stop()
    hub.up()
    entry = next(r for r in json.loads(hub.run("--json", "nodes"))["nodes"] if r["name"] == "phone")
    assert (entry["address"] + "/32", entry["creator"]) == (address[1], "hub")


def test_peer_entry(hub, phone):
    entry = next(r for r in json.loads(hub.run("--json", "peers"))["peers"] if r["name"] == "phone")
    assert entry["id"] is None and entry["state"] == "down", entry
    sent = subprocess.run([hub.program, "--dir", hub.dir, "msg", "phone", "hi"], text=True,
                          capture_output=True, timeout=20, check=False)
    assert sent.returncode == 5 and "supports only IP traffic" in sent.stderr, sent.stderr.strip()


def test_rotating_the_gateways_key_needs_confirmation(hub, phone):
    before = hub.run("key", "ls").split()[-1]
    assert "would lose access: phone" in hub.call("key", "rotate").stderr
    assert hub.run("key", "ls").split()[-1] == before
    hub.run("key", "rotate", "--yes")
    after = hub.run("key", "ls").split()[-1]
    assert after != before and f"PublicKey = {after}" in wg(hub, f"export phone --replace --public-key {KEY}").stdout


def stale_files(hub):
    return {row.pop("name"): row for row in json.loads(hub.run("--json", "policy", "show")).get("stale_exports", [])}


def reconfigure(hub, *settings):
    hub.stop()
    for key, value in settings:
        hub.run("config", "set", key, value)
    hub.up()


def test_whole_export_is_compared(hub):
    reconfigure(hub, ("hub.public", "192.0.2.1:7700"))
    for name, endpoint in dict(auto="auto", same="192.0.2.1:7700", forwarded="192.0.2.9:1", named="vpn.example.org:1").items():
        wg(hub, f"export {name} --endpoint {endpoint}").check_returncode()
    assert not stale_files(hub)

    reconfigure(hub, ("hub.public", "192.0.2.2:7700"), ("tun.mtu", "1300"))
    unmoved = {"missing": [], "obsolete": [], "mtu": 1300}
    moved = unmoved | {"endpoint": "192.0.2.2:7700"}
    assert stale_files(hub) == {"auto": moved, "same": moved, "forwarded": moved | {"unverified": True}, "named": unmoved}
    listed = [line for line in hub.run("policy", "show").splitlines() if "a new export" in line]
    assert len(listed) == 5 and all(line.startswith("# ") for line in listed), "the output must stay a policy file"
    assert "auto needs a new export to set Endpoint = 192.0.2.2:7700 and to set MTU = 1300" in hub.run("why", "auto")
    wait_for("the gateway warns", lambda: "exported: auto, forwarded, same" in str(hub.health("E_NO_GATEWAY")))

    assert "--endpoint auto" in hub.call("wg", "export", "same", "--keep-key").stderr
    for name in ("auto", "same", "forwarded", "named"):
        result = wg(hub, f"export {name} --keep-key --endpoint auto")
        assert "change MTU, Endpoint\n" in result.stderr and "\nPrivateKey" not in result.stdout
    assert not stale_files(hub)
    assert "--replace" not in hub.run("audit")

    hub.run("key", "rotate", "--yes")
    wait_for("the new key is listed", lambda: stale_files(hub).get("auto", {}).get("public_key") == hub.run("key", "ls").split()[-1])


def test_moved_hub_lists_exports_without_a_profile(hub):
    hub.stop()
    state_db.delete(hub.dir, "record/25/*")  # the level
    hub.run("config", "set", "hub.public", "192.0.2.1:7700")
    hub.up()
    wg(hub, f"export phone --public-key {KEY} --endpoint auto").check_returncode()
    reconfigure(hub, ("hub.public", '["192.0.2.1:7700", "192.0.2.3:7700"]'))
    assert not stale_files(hub), "the hub has a new record, but has not moved"
    reconfigure(hub, ("hub.public", "192.0.2.2:7700"))
    reconfigure(hub)
    assert "phone may need a new export to set Endpoint = 192.0.2.2:7700" in hub.run("policy", "show")
    assert KEY in wg(hub, "export phone --keep-key --endpoint auto").stdout
    assert not stale_files(hub)


def test_errors(hub, phone):
    for line, code, text in ERRORS:
        result = wg(hub, line)
        assert (result.returncode, result.stderr.replace(str(hub.dir), "DIR"), result.stdout) == (code, text, ""), line
    assert "tablet" not in hub.run("peers")


def test_failed_write_prints_no_configuration(hub):
    with state_db.locked(hub.dir):
        result = wg(hub, "export phone")
        assert "locked" in result.stderr and "ginnel revoke phone" in result.stderr and not result.stdout
        assert "locked" in wg(hub, "export tablet").stderr
        assert "tablet" not in hub.run("peers")
    hub.call("invite")  # retries the write
    wait_for("the revocation", lambda: hub.call("revoke", "phone").returncode == 0)
    wg(hub, "export phone").check_returncode()
