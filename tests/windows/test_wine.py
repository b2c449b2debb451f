"""The Windows packages under Wine, against Linux nodes. `./dev windows` builds them and runs this."""
import contextlib
import os
import re
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

from integration.test_library import start_suite  # noqa: F401 (a fixture)
from support import SOURCE_DIR, TESTS_DIR
from support.lab import World
from support.mesh import Mesh
from support.netns import call
from support.polling import TIMEOUT, wait_for
from support.program import Program

pytestmark = [pytest.mark.slow, pytest.mark.requires("wine")]

BUILD = SOURCE_DIR / "build"
CONDA = BUILD / "mingw/conda"
TARGET = BUILD / "mingw/gcc/bin/x86_64-w64-mingw32"
NON_ASCII = "Zoë 日本 🙂"  # fits no legacy code page
# Python includes vcruntime140. The others are part of Windows.
SYSTEM_DLLS = (r"(advapi32|api-ms-win-.*|bcrypt|crypt32|iphlpapi|kernel32|msvcrt|mswsock|ntdll|ole32|shell32|user32|"
               r"vcruntime140|ws2_32)\.dll")


def windows_path(path):
    return "Z:" + str(path).replace("/", "\\")


def package(pattern):
    path, = (BUILD / "packages").glob(pattern)
    return path


@contextlib.contextmanager
def wine_server():
    """Runs Wine in the current network namespace: all its sockets belong to that of its server."""
    assert "WINEPREFIX" in os.environ, "run these tests with ./dev windows"
    quiet = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
    call("wineserver", "-k", check=False)
    try:
        subprocess.run(["wineserver", "-p"], check=True, **quiet)
        subprocess.run(["wine", "wineboot"], check=True, **quiet)
        yield
    finally:
        call("wineserver", "-k", check=False)


def run(*command):
    result = subprocess.run(command, input="", stdout=subprocess.PIPE, stderr=subprocess.STDOUT, errors="replace",
                            timeout=900)
    print(result.stdout)
    assert result.returncode == 0, command
    return result.stdout


@pytest.fixture
def wine():
    with wine_server():
        yield


@pytest.fixture(scope="module")
def python(module_workdir):
    """The command of a Python for Windows in which pip has installed the wheel."""
    site = windows_path(f"{module_workdir}/site {NON_ASCII}")
    command = ["env", f"PYTHONPATH={site};{windows_path(TESTS_DIR)}", f"WINEPATH={windows_path(CONDA / 'Library/bin')}",
               "wine", CONDA / "python.exe"]
    with wine_server():
        run(*command, "-m", "pip", "install", "--quiet", "--no-compile", "--no-index", "--target", site,
            windows_path(package("*-win_amd64.whl")))
    return command


@pytest.fixture(scope="module")
def archive(module_workdir):
    """The unpacked archive for C and C++."""
    shutil.unpack_archive(package("*-windows-x64.zip"), module_workdir)
    return Path(module_workdir, "ginnel")


def test_wheel_is_self_contained(workdir):
    with zipfile.ZipFile(package("*-win_amd64.whl")) as wheel:
        wheel.extractall(workdir)
    libraries = list(Path(workdir).glob("ginnel/*.dll"))
    imports = set(re.findall(r"dll name: (\S+)", call(f"{TARGET}-objdump", "-p", *libraries).lower()))
    bundled = {path.name for path in libraries}
    assert {name for name in imports if not re.fullmatch(SYSTEM_DLLS, name)} == bundled - {"libginnel.dll"}
    assert bundled.isdisjoint(path.name for path in CONDA.rglob("*.dll"))
    licenses = {path.name for path in Path(workdir).glob("*.dist-info/licenses/third-party/*")}
    assert licenses >= {"openssl", "libsodium", "sqlite", "libisal", "re2", "mingw-w64", "gcc-runtime"}


@pytest.mark.parametrize("compiler, source", [(["gcc"], "request.c"), (["g++", "-std=c++20"], "request.cc")])
def test_example_links_to_the_archive(wine, archive, api, hub, workdir, compiler, source):
    program = archive / f"bin/{source}.exe"
    run(f"{TARGET}-{compiler[0]}", *compiler[1:], "-static", f"-I{archive}/include", SOURCE_DIR / "examples" / source,
        archive / "lib/libginnel.dll.a", "-o", program)
    name = f"example-{os.urandom(4).hex()}"  # its default directory outlives the test
    with api.Node.attach(hub.dir) as node, node.on_request("sum", lambda r: str(sum(map(int, r.text.split())))):
        assert run("env", f"GINNEL_TOKEN={hub.invite(1)}", "wine", program, name, "hub-a", "3", "4") == "7\n"


@pytest.mark.parametrize("mode, suite", [("embedded", "Conformance"), ("external", "Conformance"), ("embedded", "Stress")])
def test_conformance(wine, archive, start_suite, mode, suite):  # noqa: F811
    program = shutil.copy(BUILD / "windows/conformance.exe", archive / "bin")
    start_suite(mode, suite, ["wine", program]).result()


def test_python_module(wine, python):
    modules = ["integration/test_python.py", "integration/test_kv_python.py", "windows/guest_tests.py"]
    run(*python, "-m", "pytest", "--noconftest", "-p", "windows.guest_fixtures", "--color=no",
        *(windows_path(TESTS_DIR / module) for module in modules))


@pytest.mark.parametrize("protocol", ["udp", "tcp"])
def test_memberlist_with_linux(wine, python, api, protocol):
    key, received = os.urandom(32), set()

    class Hooks(api.Delegate):
        def on_message(self, data):
            received.add(data)

    with api.Memberlist("linux", "127.0.0.1:0", keys=[key], protocol=protocol, delegate=Hooks()) as linux:
        linux.metadata.put("question", NON_ASCII)
        guest = Program([*python, "-m", "windows.guest_member", linux.local().address, key.hex(), protocol], None)
        guest.wait_for("sent", TIMEOUT)
        wait_for("the messages", lambda: received == {b"reliable", b"datagram", b"broadcast"})
        assert wait_for("the metadata", lambda: linux.metadata.get("answer")).text == NON_ASCII
        assert linux.ping("windows") > 0
        guest.assert_success()
        wait_for("the leave", lambda: [m.state for m in linux.members(include_departed=True)] == ["alive", "left"])


def exchange(linux, label):
    """Uses every service in both directions, with guest_node.py at the other end."""
    def ask(channel, data=""):
        return linux.request("windows", channel, data, TIMEOUT, wait_for_responder=True).text

    messages, echoed = [os.urandom(size) for size in (*range(0, 3000, 10), 1 << 20)], []
    with linux.on_message("echo", lambda message: echoed.append(message.data)):
        for message in messages:
            linux.send("windows", "echo", message, TIMEOUT)
        wait_for("the echoes", lambda: len(echoed) >= len(messages), TIMEOUT)
    assert echoed == messages

    payload = os.urandom(6 << 20)
    with linux.open_stream("windows", "echo", TIMEOUT) as stream:
        stream.timeout = TIMEOUT
        stream.write(payload)
        stream.finish()
        assert stream.read() == payload

    with linux.lock(label, TIMEOUT) as lock:
        assert ask("lock", f"{label} 1") == "E_TIMEOUT"
    assert int(ask("lock", f"{label} {TIMEOUT}")) > lock.fence

    linux.kv.put(label, "linux", timeout=TIMEOUT)
    linux.metadata.put(label, "linux")
    ask("append", label)
    assert linux.kv.get(label, timeout=TIMEOUT).text == "linux windows"
    wait_for("the metadata", lambda: linux.metadata.get(label).text == "linux windows")


@pytest.mark.netns
@pytest.mark.parametrize("nat, path", [("portrestricted", "punched"), ("udpblocked", "relay-tcp")])
def test_node_behind_a_nat(python, api, ginnel, workdir, exit_stack, nat, path):
    world = exit_stack.enter_context(World(["portrestricted", nat]))
    host = world.peers.pop()  # the mesh must not start a daemon on it
    mesh = exit_stack.enter_context(Mesh(ginnel, world))
    linux = exit_stack.enter_context(api.Node.attach(mesh.peers[0].dir))
    exit_stack.enter_context(host.ns.entered())
    exit_stack.enter_context(wine_server())
    directory = Path(workdir, NON_ASCII, "node")

    def start(*token):
        guest = Program([*python, "-m", "windows.guest_node", windows_path(directory), *token], None)
        exit_stack.callback(lambda: print(guest.describe(), file=sys.stderr))
        guest.wait_for("online", TIMEOUT)
        return guest

    def wait_for_path(kind):
        wait_for(kind, lambda: linux.request("windows", "path", "", TIMEOUT, wait_for_responder=True).text == kind, TIMEOUT)

    guest = start(mesh.hubs[0].cli("invite").strip())
    wait_for_path(path)
    exchange(linux, path)
    if path == "punched":
        world.block(*world.sites)
        wait_for_path("relay-udp")
        exchange(linux, "relayed")
        world.unblock(*world.sites)

    guest.process.kill()
    guest.wait()
    guest = start()
    try:
        wait_for_path(path)
    except api.GinnelError as error:
        # The Linux node may not yet have heard of the restart, so one request can go to the killed process.
        assert "the peer restarted" in str(error)
        wait_for_path(path)
    guest.assert_success()

    # Wine stores access control lists as file modes, and gives the owner's rights to its group too.
    keys = list(directory.rglob("*.key"))
    assert keys and [key for key in keys if key.stat().st_mode & 0o007] == []
    assert os.listdir(workdir) == [NON_ASCII]
