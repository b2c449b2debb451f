"""The state, backups and tokens of an incompatible release get a version error, and no file changes."""
import json
import shutil
from pathlib import Path

import pytest

from support.daemon import Daemon, join
from support.releases import RELEASES_DIR


@pytest.fixture
def release(workdir):
    copy = shutil.copytree(RELEASES_DIR / "0.1.0", Path(workdir, "old"))
    for path in copy.rglob("*"):  # Git does not record these permissions
        path.chmod(0o700 if path.is_dir() else 0o600)
    return copy


def assert_version_error(node, *arguments, **options):
    def files():
        return {path: path.read_bytes() for path in Path(node.dir).rglob("*")
                if path.is_file() and not path.name.endswith(("lock", ".log"))}

    before = files()
    result = node.call(*arguments, **options)
    assert result.returncode != 0 and "version" in result.stderr, f"{arguments}: {result.stderr}"
    assert files() == before, arguments


@pytest.mark.parametrize("name", ["hub", "alice"])
def test_old_state(release, hub, name):
    node = Daemon(hub.program, str(release / name))
    assert_version_error(node, "up", "--foreground")
    assert_version_error(node, "up")
    assert_version_error(node, "key", "ls")
    assert_version_error(node, "init", "--hub", "--public", "127.0.0.1:7700")
    assert_version_error(node, "join", "--token-file", "-", input=hub.run("invite"))
    assert_version_error(node, "key", "export", "-o", release / "exported")


def test_old_backup(release, hub):
    assert_version_error(Daemon(hub.program, str(release / "new")), "hub", "restore", release / "hub.backup")
    assert_version_error(join(hub, "other"), "hub", "restore", "--replace", release / "hub.backup")


def test_old_token(release, ginnel):
    token = json.loads((release / "facts.json").read_text())["unused_token"]
    assert_version_error(Daemon(ginnel, str(release / "new")), "join", "--token-file", "-", input=token)
