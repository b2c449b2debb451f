"""Uses the code that ships as a new user would: outside the checkout, through to a delivered message.

Run it with `-m slow --build-dir=build/distro`, after `./dev build distro`.
"""
import os
import shutil
import subprocess
from pathlib import Path

import pytest

from support import SOURCE_DIR
from support.daemon import start_hub
from support.hello import check_hello
from test_install import HELLO_PROJECT

pytestmark = [pytest.mark.slow, pytest.mark.netns]


def run(*command, **variables):
    subprocess.run(command, check=True, env=os.environ | variables)


@pytest.fixture
def prefix(build_dir, workdir, monkeypatch):
    """An installation whose programs run with Debian's own C++ library, whatever this host prefers."""
    run("cmake", "--install", build_dir, "--prefix", f"{workdir}/prefix")
    monkeypatch.setenv("LD_LIBRARY_PATH", str(SOURCE_DIR / "build/runtime"))
    return Path(workdir, "prefix")


@pytest.mark.parametrize("name", ["ginnel", "lib/libginnel.so", "lib/libginnel-memberlist.so"])
def test_a_process_has_one_cxx_runtime(build_dir, name):
    """A copy of these would have other state than the library that the rest of the process uses."""
    symbols = subprocess.check_output(["nm", "--defined-only", "--demangle", build_dir / name], text=True)
    stateful = ["__cxa_get_globals", "std::terminate()", "std::locale::classic()", "std::ios_base::Init::Init()",
                "std::_V2::system_category()", "operator new(unsigned long)"]
    assert "ginnel::" in symbols
    assert [symbol for symbol in stateful if f" {symbol}\n" in symbols] == []


def test_demo(prefix, monkeypatch):
    # The demo runs the program next to it, and itself needs the compiler's library.
    shutil.copy(SOURCE_DIR / "build/debug/ginnel-demo", prefix / "bin")
    monkeypatch.delenv("LD_LIBRARY_PATH")
    run("patchelf", "--force-rpath", "--set-rpath", SOURCE_DIR / "build/runtime", prefix / "bin/ginnel")
    run(SOURCE_DIR / "tests/integration/fail_on_warning.sh", prefix / "bin/ginnel-demo")


def test_cmake_project_with_debians_own_compiler(prefix, workdir, private_network):
    shutil.copy(SOURCE_DIR / "examples/hello.cc", workdir)
    Path(workdir, "CMakeLists.txt").write_text(HELLO_PROJECT)
    run("cmake", "-S", workdir, "-B", f"{workdir}/build", f"-DCMAKE_PREFIX_PATH={prefix}", CXX="/usr/bin/g++")
    run("cmake", "--build", f"{workdir}/build")
    hub = start_hub(str(prefix / "bin/ginnel"), workdir)
    check_hello(f"{workdir}/build/hello", hub)
    hub.shut_down()


def test_pip_installs_from_a_git_url(workdir, private_network, private_mounts):
    """Runs the README's trial with the last commit. ccache supplies the objects of the build under test."""
    shutil.copy("/etc/hosts", workdir)
    run("mount", "--bind", f"{workdir}/hosts", "/etc/hosts")
    run("mount", "-t", "tmpfs", "tmpfs", "/run")
    cache = subprocess.check_output(["ccache", "--get-config", "cache_dir"], text=True).strip()
    run("unshare", "--pid", "--fork", "--kill-child", "--mount-proc",
        "/usr/bin/python3", "-I", SOURCE_DIR / "tests/packaging/first_message.py", f"git+file://{SOURCE_DIR}",
        PATH="/usr/local/bin:/usr/sbin:/usr/bin", TMPDIR=workdir, CMAKE_ARGS=os.environ.get("GINNEL_CMAKE_ARGS", ""),
        CMAKE_CXX_COMPILER_LAUNCHER="ccache", CCACHE_DIR=cache, CCACHE_BASEDIR=workdir, CCACHE_NOHASHDIR="1",
        CCACHE_COMPILERCHECK="content", CCACHE_SLOPPINESS="pch_defines,time_macros")
