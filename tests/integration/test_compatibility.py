"""The state, backups and tokens of every frozen release keep working.

Those in an unknown format get a version error, and no file changes. test_upgrade.py runs the previous release itself.
"""
import base64
import json
from pathlib import Path

import pytest

from support import releases
from support.daemon import Daemon, join
from support.polling import wait_for

FUTURE_FORMAT = 200


@pytest.fixture(params=[*releases.frozen_releases(), "this-build"])
def compatible(request, ginnel, skew_library, private_network, workdir):
    frozen = releases.RELEASES_DIR / request.param
    if request.param == "this-build":  # keeps tools/freeze-release working between releases
        frozen = releases.freeze(ginnel, skew_library, workdir, Path(workdir, "frozen"))
    return releases.restore(frozen, Path(workdir, "restored"))


@pytest.mark.root
def test_compatible_release(compatible, ginnel, skew_library):
    vectors = releases.read_vectors(compatible / "vectors.txt")
    assert vectors and vectors <= releases.read_vectors(*releases.vector_files())

    facts = json.loads((compatible / "facts.json").read_text())
    network = releases.Network(ginnel, skew_library, compatible, facts["time"] + 3600)
    alice, hub = network.node("alice"), network.node("hub")
    for node in (alice, hub):  # each alone, so that it cannot learn from the other
        node.up()
        assert releases.identity(node) == facts[node.name]
        assert releases.allows(node, "tcp/22") and not releases.allows(node, "tcp/23")
        assert "192.0.2.9" in node.run("policy", "show")
        node.shut_down()

    hub.up()
    states = {node["name"]: node["state"] for node in json.loads(hub.run("nodes", "--all", "--json"))["nodes"]}
    assert (states["alice"], states["mallory"]) == ("offline", "revoked")
    assert releases.next_fence(hub) > facts["fence"]
    assert hub.run("kv", "get", "answer").strip() == "42"
    with pytest.raises(AssertionError, match="E_TOKEN_USED"):
        network.join("carol", facts["used_token"])
    network.join("bob", facts["unused_token"]).up(wait_online=True)
    alice.up(wait_online=True)
    wait_for("an old peer reaches a new one", lambda: alice.call("ping", "bob", "--count", "1").returncode == 0)
    hub.shut_down()

    replacement = network.node("replacement")
    replacement.run("hub", "restore", compatible / "hub.backup")
    replacement.up()
    assert releases.identity(replacement) == facts["hub"]


@pytest.fixture
def release(workdir):
    """Fixtures whose state directories and backup claim to be from a future release."""
    path = releases.restore(releases.RELEASES_DIR / releases.frozen_releases()[-1], Path(workdir, "future"))
    for file in (*path.glob("*/state/enrollment.json"), path / "hub.backup"):
        file.write_text(json.dumps(json.loads(file.read_text()) | {"v": FUTURE_FORMAT}))
    return path


def assert_version_error(node, *arguments, **options):
    def files():
        return {path: path.read_bytes() for path in Path(node.dir).rglob("*")
                if path.is_file() and not path.name.endswith(("lock", ".log"))}

    before = files()
    result = node.call(*arguments, **options)
    assert result.returncode != 0 and "version" in result.stderr, f"{arguments}: {result.stderr}"
    assert files() == before, arguments


@pytest.mark.parametrize("name", ["hub", "alice"])
def test_future_state(release, hub, name):
    node = Daemon(hub.program, str(release / name))
    assert_version_error(node, "up", "--foreground")
    assert_version_error(node, "up")
    assert_version_error(node, "key", "ls")
    assert_version_error(node, "init", "--hub", "--public", "127.0.0.1:7700")
    assert_version_error(node, "join", "--token-file", "-", input=hub.run("invite"))
    assert_version_error(node, "hub", "backup", release / "exported")


def test_future_backup(release, hub):
    assert_version_error(Daemon(hub.program, str(release / "new")), "hub", "restore", release / "hub.backup")
    assert_version_error(join(hub, "other"), "hub", "restore", "--replace", release / "hub.backup")


def test_future_token(release, ginnel):
    token = "ginnel1-" + base64.urlsafe_b64encode(bytes([FUTURE_FORMAT]) * 120).decode()
    assert_version_error(Daemon(ginnel, str(release / "new")), "join", "--token-file", "-", input=token)
