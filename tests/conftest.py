"""Command-line options, marker handling and fixtures for all Python tests."""
import contextlib
import functools
import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest

pytest.register_assert_rewrite("support")

from support import FORCED_SETTINGS, SOURCE_DIR, TESTS_DIR  # noqa: E402
from support.daemon import join, start_hub  # noqa: E402
from support.isolation import kill_children, mount_namespace, network_namespace  # noqa: E402
from support.mesh import mesh_workdirs  # noqa: E402

LAB_REQUIREMENTS = ("tun", "ip", "nft", "conntrack", "ping", "sysctl")
LOG_TAIL_LINES = 15


def pytest_addoption(parser):
    add = parser.getgroup("ginnel").addoption
    add("--build-dir", default=SOURCE_DIR / "build/debug", help="CMake build directory (default: build/debug)")
    add("--seed", type=int, default=os.environ.get("GINNEL_SEED", 1),
        help="seed for randomized tests (default: $GINNEL_SEED, or 1)")
    add("--watch-limit", help="network.watch_limit for all daemons; 0 looks every peer up on demand")
    add("--soak-minutes", type=float, default=30, help="duration of the open-ended soak tests")
    add("--update-golden", action="store_true", help="rewrite golden files from the actual output")
    add("--elf", action="append", help="check this file's hardening instead of the build's (repeatable)")
    add("--stripped", action="store_true", help="require the checked ELF files to be stripped")


def pytest_configure(config):
    if limit := config.getoption("watch_limit"):
        FORCED_SETTINGS["network.watch_limit"] = limit
    if os.environ.get("GINNEL_QUICK_SWEEPS") == "1" and config.option.markexpr:
        config.option.markexpr = f"({config.option.markexpr}) and not nightly"
    os.environ["PATH"] += ":/usr/sbin:/sbin"


def pytest_itemcollected(item):
    if item.get_closest_marker("netns"):
        item.add_marker(pytest.mark.root)
        item.add_marker(pytest.mark.requires(*LAB_REQUIREMENTS))


@functools.cache
def skip_reason(*requirements):
    result = subprocess.run([TESTS_DIR / "require", *requirements, "--", "true"], capture_output=True, text=True)
    return result.stdout.strip().removeprefix("skipped: ")


def is_selected(item):
    """GINNEL_CASES, a list of FILE::TEST, limits each file that it names to those tests."""
    cases = [case for case in os.environ.get("GINNEL_CASES", "").split() if case.startswith(f"{item.path.name}::")]
    return not cases or any(f"{item.path.name}::{name}" in cases for name in (item.name, item.originalname))


def pytest_collection_modifyitems(items):
    items[:] = filter(is_selected, items)
    for item in items:
        requirements = ["root"] if item.get_closest_marker("root") else []
        requirements += [name for marker in item.iter_markers("requires") for name in marker.args]
        if reason := skip_reason(*requirements):
            item.add_marker(pytest.mark.skip(reason=reason))


def logs_in(directory):
    return sorted([*directory.glob("*.log"), *directory.glob("*/*.log")])


def keep_logs(item, directories):
    """Copies the logs of a failed test into the build directory, and returns their new location."""
    kept = Path(item.config.getoption("build_dir"), "failed", item.path.stem, re.sub(r"[^\w.-]", "_", item.name)[:200])
    shutil.rmtree(kept, ignore_errors=True)
    for directory in directories:
        for log in logs_in(directory):
            with contextlib.suppress(OSError):  # the test's own failure matters more
                copy = kept / log.relative_to(directory.parent)
                copy.parent.mkdir(parents=True, exist_ok=True)
                shutil.copyfile(log, copy)
    return kept


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item):
    """Attaches daemon logs to failures, and turns skips into failures if GINNEL_NO_SKIP=1."""
    report = (yield).get_result()
    if report.failed:
        workdirs = [Path(path) for path in map(item.funcargs.get, ("module_workdir", "workdir")) if path]
        for directory in workdirs:
            for log in logs_in(directory):
                tail = log.read_text(errors="replace").splitlines()[-LOG_TAIL_LINES:]
                report.sections.append((log.name, "\n".join(tail)))
        report.sections.append(("complete logs", str(keep_logs(item, workdirs + mesh_workdirs()))))
    elif report.skipped and not hasattr(report, "wasxfail") and os.environ.get("GINNEL_NO_SKIP") == "1":
        report.outcome = "failed"
        report.longrepr = f"{report.longrepr[2]} (not allowed with GINNEL_NO_SKIP=1)"


@pytest.fixture(scope="session")
def build_dir(pytestconfig):
    return Path(pytestconfig.getoption("build_dir")).resolve()


@pytest.fixture(scope="session")
def previous_build():
    """The build directory of the previous release. Its first use compiles that release."""
    return Path(subprocess.check_output([SOURCE_DIR / "tools/previous-release"], text=True).strip())


@pytest.fixture(scope="session")
def artifact(build_dir):
    """A function that returns the absolute path of a build output, which must exist."""
    def find(name):
        path = build_dir / name
        if not path.exists():
            pytest.fail(f"{path} does not exist; run ./dev build or pass --build-dir=DIR", pytrace=False)
        return str(path)
    return find


@pytest.fixture(scope="session")
def ginnel(artifact):
    """The path of the program under test."""
    return artifact("ginnel")


@pytest.fixture(scope="session")
def skew_library(artifact):
    """An LD_PRELOAD library that offsets the wall clock by GINNEL_SKEW seconds."""
    return artifact("lib/libskewed_clock.so")


@pytest.fixture(scope="session")
def seed(pytestconfig):
    return pytestconfig.getoption("seed")


@pytest.fixture(scope="session")
def soak_seconds(pytestconfig):
    return 60 * pytestconfig.getoption("soak_minutes")


@contextlib.contextmanager
def temporary_workdir():
    # pytest's tmp_path is too long for Unix socket addresses, and other users cannot traverse it.
    with tempfile.TemporaryDirectory(prefix="ginnel-test-") as path:
        try:
            yield path
        finally:
            kill_children(with_argument=path)


@pytest.fixture
def workdir():
    """A temporary directory. Teardown kills the child processes whose arguments refer to it."""
    with temporary_workdir() as path:
        yield path


@pytest.fixture(scope="module", autouse=True)
def module_workdir():
    """A temporary directory for module-scoped fixtures. Teardown kills all remaining child processes."""
    with temporary_workdir() as path:
        yield path
        kill_children()


@pytest.fixture
def exit_stack():
    with contextlib.ExitStack() as stack:
        yield stack


@pytest.fixture
def private_network():
    """Runs the test in a new network namespace."""
    with network_namespace():
        yield


@pytest.fixture
def private_mounts(workdir):
    """Runs the test in a new mount namespace, which it leaves before `workdir` is removed."""
    with mount_namespace():
        yield


@pytest.fixture
def hub(ginnel, workdir):
    """A new hub on loopback, named hub-a."""
    daemon = start_hub(ginnel, workdir)
    yield daemon
    daemon.shut_down()


@pytest.fixture(scope="module")
def shared_hub(ginnel, module_workdir):
    """A hub on loopback, named hub, that the tests of a module share."""
    daemon = start_hub(ginnel, module_workdir, "hub")
    yield daemon
    daemon.shut_down()


@pytest.fixture(scope="module")
def bob(shared_hub):
    """A running peer of `shared_hub`."""
    daemon = join(shared_hub, "bob")
    daemon.up(wait_online=True)
    yield daemon
    daemon.shut_down()


@pytest.fixture(scope="module")
def alice(shared_hub, bob):
    """A running peer of `shared_hub` that knows `bob`."""
    daemon = join(shared_hub, "alice")
    daemon.up(wait_online=True)
    daemon.run("wait", "--peer", bob.name, "--timeout", "30")
    yield daemon
    daemon.shut_down()


@pytest.fixture(scope="module")
def api(artifact):
    """The Python module of this build."""
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(artifact("python"))
        import ginnel.aio
        yield ginnel
