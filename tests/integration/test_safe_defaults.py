"""Under default settings, nothing is open to unauthenticated peers, and no input is silently misread."""
import asyncio
import os
import stat
import subprocess
from pathlib import Path

import pytest

from support.daemon import Daemon, add_admin_key, join
from support.local_api_attacks import ApiSockets, read_response, request
from support.polling import TIMEOUT

RULES = '[[allow]]\nfrom = ["*"]\nto = ["*"]\nwhat = ["tcp/{}"]\n'
MARK = b"\xef\xbb\xbf"


def post(node, route, body):
    with ApiSockets(node.dir).open() as connection:
        connection.sendall(request(route, body))
        return str(read_response(connection))


def test_gossip_needs_a_key_beyond_loopback(api, ginnel, workdir, private_network):
    result = Daemon(ginnel, workdir).call("gossip")
    assert result.returncode == 2 and "--key-file" in result.stderr and "--insecure" in result.stderr
    with pytest.raises(api.GinnelError, match="without a key"):
        api.Memberlist("a", "0.0.0.0:0", advertise="127.0.0.1")
    for options in {"insecure": True}, {"keys": [bytes(16)]}:
        api.Memberlist("a", "0.0.0.0:0", advertise="127.0.0.1", **options).shutdown()


@pytest.mark.parametrize("command", ["invite", "invite --json", "key new"])
def test_redirected_secret_is_private(shared_hub, workdir, command):
    path = Path(workdir, "secret")
    with path.open("w") as out:
        path.chmod(0o644)
        subprocess.run(shared_hub.command(*command.split()), stdout=out, check=True, timeout=TIMEOUT)
    assert stat.S_IMODE(path.stat().st_mode) == 0o600 and path.stat().st_size > 0


def test_daemon_keeps_no_secret_in_its_environment(shared_hub, exit_stack):
    node = join(shared_hub, "forgetful")
    secrets = {f"GINNEL_{name}": "hunter2" for name in ("TOKEN", "PASSPHRASE", "ROOT_PASSPHRASE", "NEW_PASSPHRASE")}
    subprocess.run(node.command("up"), env={**os.environ, **secrets}, check=True, timeout=TIMEOUT)
    exit_stack.callback(node.run, "down")
    pids = subprocess.check_output(["pgrep", "-f", node.dir], text=True).split()
    assert [b"hunter2" in Path(f"/proc/{pid}/environ").read_bytes() for pid in pids] == [False]


def test_changes_refuse_unknown_fields(shared_hub):
    response = post(shared_hub, "invite", {"tag": {"role": "guest"}, "until": "2030-01-01T00:00:00Z"})
    assert "unknown fields: tag, until" in response and "tags" in response
    for route in "down", "leave", "config/reload", "metadata/put", "policy/apply", "revoke", "route/add", "tags":
        assert "unknown fields: typo" in post(shared_hub, route, {"typo": 1}), route
    assert "unknown fields" not in post(shared_hub, "metadata/ls", {"typo": 1})


def test_deep_key_does_not_crash_the_daemon(shared_hub):
    assert "more than 40 parts" in post(shared_hub, "policy/diff", {"toml": "a." * 200_000 + "a = 1"})


def test_token_from_a_mail(ginnel, shared_hub, workdir):
    token = shared_hub.invite(1)
    lines = [f"> {token[at:at + 72]}\r\n" for at in range(0, len(token), 72)]
    node = Daemon(ginnel, os.path.join(workdir, "mailed"))
    assert node.capture("join", "--token-file", "-", "--no-tun", data="".join(lines).encode("utf-16"))[0] == 0


def test_byte_order_mark(ginnel, workdir):
    node = Daemon(ginnel, os.path.join(workdir, "node"))
    secret, config = Path(workdir, "secret"), Path(node.dir, "ginnel.toml")
    node.run("key", "new", "-o", secret)
    text = secret.read_bytes()
    os.mkdir(node.dir)
    config.write_bytes(MARK + f'network.retain = "45s"\nnetwork.secret_file = "{secret}"\n'.encode())
    node.run("config", "set", "network.retain", "50s")
    assert config.read_bytes().startswith(MARK + b'network.retain = "50s"\n')
    for marked in MARK + text, text.decode().encode("utf-16"):
        secret.write_bytes(marked)
        assert "byte order mark" in node.call("init").stderr
        assert "byte order mark" in node.call("config", "check").stderr
        assert "byte order mark" in node.call("gossip", "--bind", "127.0.0.1:0", "--key-file", secret).stderr


def test_policy_changes_of_two_admins(hub):
    hub.run("policy", "apply", "-", input=RULES.format(1))
    command = hub.run("policy", "apply", "-", input=RULES.format(2)).split("`")[1].split()[1:]
    assert "E_CONFLICT" in hub.call("policy", "confirm").stderr
    hub.run(*command)
    hub.run("policy", "apply", "-", input=RULES.format(3))
    hub.run("policy", "confirm")

    names = '[dns.records]\nprinter = "192.168.7.9"\n'
    assert "remove all" in hub.call("policy", "apply", "-", "--confirm", input='allow = "all"\n' + names).stderr
    hub.run("policy", "apply", "-", "--confirm", input=hub.run("policy", "show") + names)
    assert "tcp/3" in hub.run("policy", "show")
    hub.run("policy", "apply", "-", "--confirm", input='allow = "all"')


def test_revoke_shows_what_a_peer_is_needed_for(shared_hub):
    witness, admin = join(shared_hub, "witness"), join(shared_hub, "admin")
    for node in witness, admin:
        node.up(wait_online=True)
    add_admin_key(admin, shared_hub)
    shared_hub.call("hub", "promote", "witness")
    for name, consequence in ("witness", "is a witness"), ("admin", "holds an admin key"):
        result = shared_hub.call("revoke", name)
        assert result.returncode == 2 and consequence in result.stderr


def test_owners(shared_hub):
    assert "had no devices" in shared_hub.run("revoke", "--owner", "left@example.org")
    assert "left@example.org" in shared_hub.run("audit")
    assert "not a valid owner" in shared_hub.call("invite", "--owner", "a@evil.test@example.org").stderr


def test_backup_leaves_the_live_store_alone(shared_hub, workdir):
    shared_hub.run("kv", "put", "key", "a marker")
    [store] = Path(shared_hub.dir, "state").glob("kv*.db")
    before = store.read_bytes()
    assert b"a marker" not in before, "it is still in the log"
    shared_hub.run("hub", "backup", f"{workdir}/backup")
    assert store.read_bytes() == before
    assert "key-value store was empty" not in Daemon(shared_hub.program, f"{workdir}/restored").call(
        "hub", "restore", f"{workdir}/backup").stderr


def test_closing_raises_if_it_loses_a_message(api, bob):
    async def lose():
        async with await api.aio.Node.attach(bob.dir, linger=0.1) as node:
            await node.send("hub", "nobody", "x")

    with pytest.raises(api.GinnelError, match="1 undelivered"):
        asyncio.run(lose())
    with pytest.raises(api.GinnelError, match="1 undelivered"), api.Node.attach(bob.dir, linger=0.1) as node:
        node.send("hub", "nobody", "x")
    with pytest.warns(RuntimeWarning), pytest.raises(KeyError), api.Node.attach(bob.dir, linger=0.1) as node:
        node.send("hub", "nobody", "x")
        raise KeyError("is not hidden")
