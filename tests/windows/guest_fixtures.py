"""Replaces conftest.py when pytest itself runs on Windows."""
import contextlib
import tempfile
from pathlib import Path

import ginnel.aio
import pytest

DAEMON_FIXTURES = {"alice", "bob", "ginnel", "hub", "shared_hub"}


def pytest_collection_modifyitems(config, items):
    need_daemon = [item for item in items if DAEMON_FIXTURES.intersection(item.fixturenames)]
    config.hook.pytest_deselected(items=need_daemon)
    items[:] = [item for item in items if item not in need_daemon]


@pytest.fixture(scope="session")
def api():
    return ginnel


@pytest.fixture(scope="session")
def artifact():
    return {"python": Path(ginnel.__file__).parents[1]}.get


def temporary_directory():
    """Its name fits no legacy code page. Removing it fails if the library has left a file open."""
    with tempfile.TemporaryDirectory(prefix="Zoë 日本 🙂") as path:
        yield path


workdir = pytest.fixture(temporary_directory, name="workdir")
module_workdir = pytest.fixture(temporary_directory, name="module_workdir", scope="module")


@pytest.fixture
def exit_stack():
    with contextlib.ExitStack() as stack:
        yield stack
