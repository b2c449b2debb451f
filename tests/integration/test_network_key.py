"""A network outlives its first hub: sharing the network key, backups, corrupted state and certificate renewal."""
import json
import os
import shutil
import signal

from support import state_db
from support.daemon import Daemon, join, start_hub
from support.polling import wait_until
from support.ports import free_port

DAY = 86400


def add_hub(inviter, name, *invite_flags):
    """Returns the new hub and the stderr of `join`."""
    hub = Daemon(inviter.program, os.path.join(os.path.dirname(inviter.dir), name))
    hub.environment = inviter.environment
    address = f"127.0.0.1:{free_port()}"
    result = hub.call("join", "--token-file", "-", "--name", name, "--hub", "--listen", address, "--public",
                      address, "--no-tun", input=inviter.run("invite", "--hub", *invite_flags))
    if result.returncode != 0:
        raise RuntimeError(f"{name}: {result.stderr}")
    hub.up()
    return hub, result.stderr


def key_check(hub):
    checks = json.loads(hub.call("doctor", "--json").stdout)["checks"]
    return next(check for check in checks if check["code"] == "E_NETWORK_KEY")


def holds_key(hub):
    return os.path.exists(os.path.join(hub.dir, "state", "network.key"))


def check_key_from_token(first):
    check = key_check(first)
    assert check["severity"] == "warning" and "--with-network-key" in check["fix"], check["text"]
    second, output = add_hub(first, "hub-b", "--with-network-key")
    assert holds_key(second) and "network key" in output
    mode = os.stat(os.path.join(second.dir, "state", "network.key")).st_mode & 0o777
    assert mode == 0o600
    assert wait_until(lambda: all(key_check(hub)["severity"] == "ok" for hub in (first, second))), \
        "the warning clears"
    listed = json.loads(first.run("invite", "--list", "--json"))["invites"]
    assert [entry["network_key"] for entry in listed] == [True]
    return second


def check_key_export(first):
    third, _ = add_hub(first, "hub-c")
    assert not holds_key(third), "a plain hub token does not grant the key"
    reports_missing_key = lambda: "the network key" in third.call("invite", "--hub").stderr
    assert wait_until(reports_missing_key), third.call("invite", "--hub").stderr
    key_file = first.dir + ".safe"
    first.run("key", "export", "--network", key_file)
    assert first.call("key", "export", "--network", key_file).returncode == 1, "an existing file is not overwritten"
    assert "network key imported" in third.run("key", "import", "--network", key_file)
    assert third.call("invite", "--hub").returncode == 0, "the key is usable without a restart"
    return third


def check_backup_and_restore(hub):
    backup, hub_id = hub.dir + ".backup", hub.status()["self"]["id"]
    hub.run("hub", "backup", backup)
    hub.run("hub", "backup", backup)
    result = hub.call("hub", "restore", backup)
    assert "down, then retry" in result.stderr, f"a running hub cannot be restored: {result.stderr}"
    hub.stop(signal.SIGKILL)
    shutil.rmtree(hub.dir)
    assert hub.run("hub", "restore", backup).strip() == hub_id
    hub.up()
    assert wait_until(hub.is_registered), "the restored hub is online"
    other = Daemon(hub.program, hub.dir + "-other")
    address = f"127.0.0.1:{free_port()}"
    other.run("init", "--hub", "--name", "other", "--public", address)
    result = other.call("hub", "restore", backup)
    assert "--replace" in result.stderr, f"overwriting another node requires --replace: {result.stderr}"
    with open(backup, "r+", encoding="utf-8") as file:
        text = file.read().replace('"pins": "A', '"pins": "B')
        file.seek(0)
        file.write(text)
    result = other.call("hub", "restore", "--replace", backup)
    assert "checksum" in result.stderr, f"a modified backup is rejected: {result.stderr}"


def check_corrupted_state(hub):
    hub.stop()
    database = state_db.path(hub.dir)
    state_db.corrupt(hub.dir, "tokens")
    assert "is corrupt" in hub.call("hub", "backup", hub.dir + ".second").stderr
    hub.up()
    problem = wait_until(lambda: hub.health("E_FILE"))
    assert problem and "corrupt records: tokens" in problem["text"], f"the record is reported: {problem}"
    assert os.path.exists(database + ".damaged"), "the damaged database is preserved"
    hub.stop()
    os.rename(database, database + ".aside")
    os.mkdir(database)
    result = hub.call("up", "--foreground")
    assert result.returncode != 0 and database in result.stderr, f"an unreadable file prevents startup: {result.stderr}"
    os.rmdir(database)
    os.rename(database + ".aside", database)
    hub.up()


def certificate_expiry(node):
    return json.loads(node.run("key", "ls", "--json"))["certificate"]["not_after"]


def check_renewal(skew, nodes):
    """Advances all clocks by 120 days, in three steps."""
    for days in (40, 80, 120):
        before = [certificate_expiry(node) for node in nodes]
        for node in nodes:
            node.stop()
            node.environment = {"LD_PRELOAD": skew, "GINNEL_SKEW": str(days * DAY)}
        for node in nodes:
            node.up()
        assert wait_until(lambda: all(certificate_expiry(node) > old for node, old in zip(nodes, before)), 180), \
            f"after {days} days all certificates are renewed"


def test_network_outlives_its_first_hub(ginnel, workdir, skew_library):
    first = start_hub(ginnel, workdir)
    second = check_key_from_token(first)
    third = check_key_export(first)
    check_backup_and_restore(third)
    check_corrupted_state(third)
    alice = join(second, "alice")
    alice.up()
    assert wait_until(alice.is_registered), "a peer is online"
    first.stop(signal.SIGKILL)
    shutil.rmtree(first.dir)
    check_renewal(skew_library, [second, third, alice])
    bob = Daemon(second.program, os.path.join(workdir, "bob"))
    bob.environment = second.environment
    bob.run("join", "--token-file", "-", "--name", "bob", "--no-tun", input=second.run("invite"))
    bob.up()
    assert wait_until(bob.is_registered), "a peer joins"
    fourth, _ = add_hub(second, "hub-d")
    assert wait_until(fourth.is_registered), "a hub joins"
    output = second.run("revoke", "hub-a")
    assert "network key" in output, f"`revoke` warns that the hub held the key: {output}"
