"""Runs the code blocks of README.md and the library's guide and reference verbatim on pristine hosts.

Each host has its own network, PID and mount namespaces, with empty /run, /var/lib and /usr/local directories
and a private overlay on /etc. A bridge connects the hosts.

Blocks are identified by their first line. Each one must be listed in STEPS, or in EXEMPT with a reason.
The web service of the guide to sockets then runs on the same installation.
"""
import contextlib
import os
import re
import shutil
import signal
import subprocess
import threading
import time

import pytest

from support import SOURCE_DIR
from support.netns import call

TIMEOUT = 60  # seconds
USER = 12345  # an unprivileged UID without a passwd entry

HOST_SETUP = """
mount --make-rprivate /
for folder in /run /var/lib /usr/local /mnt; do mount -t tmpfs -o mode=0755 none $folder; done
mkdir /mnt/etc /mnt/work
mount -t overlay none -o lowerdir=/etc,upperdir=/mnt/etc,workdir=/mnt/work /etc
rm -rf /etc/ginnel
echo "127.0.0.1 localhost" > /etc/hosts
hostname "$1"
ip link set lo up
echo ready
exec sleep infinity
"""

EXEMPT = {
    "python3 -m venv": "covered by tests/packaging/wheel.sh",
    "              hub: enrolls carol": "a diagram",
    "node.on_request(": "an excerpt; test_examples.py makes the same calls",
    "include(FetchContent)": "covered by tests/packaging/library.sh",
    '#include "proto/kcp/kcp.h"': "test_install.py builds examples/cores with these headers",
    "find_package(ginnel REQUIRED COMPONENTS kcp)": "test_install.py builds examples/cores this way",
}


def code_blocks(source):
    """Returns (language, lines) for each distinct fenced block."""
    text = ""
    for page in ("README.md", "docs/guides/library.md", "docs/reference/library.md"):
        with open(os.path.join(source, page), encoding="utf-8") as file:
            text += file.read()
    return [(language, body.rstrip("\n").split("\n"))
            for language, body in dict.fromkeys(re.findall(r"^```(\w*)\n(.*?)^```$", text, re.M | re.S))]


class BackgroundCommand:
    """Collects the output of a running process."""

    def __init__(self, process, description):
        self.process, self.description, self.lines = process, description, []
        self.thread = threading.Thread(target=self._read, daemon=True)
        self.thread.start()

    def _read(self):
        for line in self.process.stdout:
            self.lines.append(line.rstrip("\n"))

    def wait_for(self, text):
        deadline = time.monotonic() + TIMEOUT
        while not any(text in line for line in list(self.lines)):
            assert time.monotonic() <= deadline and not (self.process.poll() is not None
                                                         and not self.thread.is_alive()), \
                f"{self.description}: no line with {text!r}\n" + "\n".join(self.lines)
            time.sleep(0.05)

    def interrupt(self):
        os.killpg(self.process.pid, signal.SIGINT)
        self.process.wait(TIMEOUT)
        self.thread.join(TIMEOUT)  # EOF means that its children have exited too


class Host:
    def __init__(self, name, address, directory, user):
        self.name, self.home = name, os.path.join(directory, name)
        os.mkdir(self.home)
        if user:
            os.chown(self.home, USER, USER)
        self.user = user
        self.process = subprocess.Popen(
            ["unshare", "-n", "-m", "-p", "-u", "-f", "--kill-child", "--mount-proc", "sh", "-ec",
             HOST_SETUP, "sh", name],
            stdout=subprocess.PIPE, text=True)
        assert self.process.stdout.readline() == "ready\n", f"{name}: cannot create namespaces"
        listed = subprocess.run(["ps", "-o", "pid=", "--ppid", str(self.process.pid)], check=True,
                                capture_output=True, text=True)
        self.pid = listed.stdout.split()[0]
        for command in (f"ip link add {name} type veth peer name eth0 netns {self.pid}",
                        f"ip link set {name} master readme up",
                        f"nsenter -t {self.pid} -n ip addr add {address}/24 dev eth0",
                        f"nsenter -t {self.pid} -n ip link set eth0 up"):
            subprocess.run(command.split(), check=True)

    def start(self, line, environment=None, as_root=False):
        """Starts a shell command on this host, in the user's home directory."""
        command = ["nsenter", "-t", self.pid, "-n", "-m", "-p", "-u", "--"]
        if self.user and not as_root:
            command += ["setpriv", f"--reuid={USER}", f"--regid={USER}", "--clear-groups",
                        "--inh-caps=-all", "--"]
        path = f"/usr/local/bin:{os.environ['PATH']}"
        env = {"PATH": path, "HOME": self.home, "LANG": "C.UTF-8", **(environment or {})}
        return subprocess.Popen([*command, "bash", "-c", f"cd {self.home} && {line}"], env=env, text=True,
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT, start_new_session=True)

    def run(self, line, environment=None, as_root=False):
        process = self.start(line, environment, as_root)
        try:
            out, _ = process.communicate(timeout=5 * TIMEOUT)
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            raise AssertionError(f"{self.name}$ {line}\ntimed out") from None
        assert process.returncode == 0, f"{self.name}$ {line}\nexit {process.returncode}\n{out}"
        return out

    def run_in_background(self, line, environment=None):
        return BackgroundCommand(self.start(line, environment), f"{self.name}$ {line}")

    def close(self):
        # The kernel removes the veth asynchronously, but the next test needs its name.
        subprocess.run(["ip", "link", "del", self.name], check=False)
        with contextlib.suppress(ProcessLookupError):
            self.process.kill()
        self.process.wait()


class Walkthrough:
    """Follows the documentation block by block."""

    def __init__(self, build_dir, directory, user):
        self.build_dir, self.workdir, self.user = build_dir, directory, user
        self.hosts = {}
        self.installed = None  # the host where Ginnel was built

    def host(self, name, address):
        """Returns the named host, creating it and copying the installed program to it on first use."""
        if name not in self.hosts:
            host = self.hosts[name] = Host(name, address, self.workdir, self.user)
            if self.installed:
                source, target = (f"/proc/{one.pid}/root/usr/local/bin" for one in (self.installed, host))
                os.mkdir(target)
                subprocess.run(["strip", "-o", target + "/ginnel", source + "/ginnel"], check=True)
        return self.hosts[name]

    def install(self, lines):
        """Runs `./dev install` with the build under test in place of build/release.

        demo_nat and tests/packaging/quick_start.sh cover the block's other commands.
        """
        assert lines == ["./dev demo", "./dev test", "./dev install"]
        source = os.path.join(self.workdir, "source")
        os.makedirs(os.path.join(source, "build"))
        shutil.copy(os.path.join(SOURCE_DIR, "dev"), source)
        os.symlink(os.path.join(SOURCE_DIR, "packaging"), os.path.join(source, "packaging"))
        os.symlink(self.build_dir, os.path.join(source, "build", "release"))
        host = self.host("alice", "203.0.113.21")
        skip_build = ("ninja() { :; }; cmake() { [ $1 = --preset ] || command cmake \"$@\"; }; "
                      "export -f ninja cmake; export GINNEL_NO_APT=1")
        host.run(f"cd {source} && {skip_build} && {lines[-1]}", as_root=True)
        self.installed = host

    def copy_token(self, to):
        shutil.copy(os.path.join(self.hosts["hub"].home, "token"), to.home)
        if self.user:
            os.chown(os.path.join(to.home, "token"), USER, USER)

    def make_network(self, lines):
        addresses = {"hub": re.search(r"--public ([0-9.]+)", lines[0])[1], "alice": "203.0.113.21",
                     "bob": "203.0.113.22"}
        for line in lines:
            name, command = re.match(r"(\w+)\$ +(.*)", line).groups()
            host = self.host(name, addresses[name])
            if "--token-file" in command:
                self.copy_token(host)
            host.run(command)

    def check_greeting(self, start, environment):
        """Checks that bob receives the message from the program that `start(environment)` launches."""
        hub, bob = self.hosts["hub"], self.hosts["bob"]
        token = hub.run("ginnel invite").strip()
        sub = bob.run_in_background("ginnel sub chat --consume")
        program = start({**environment, "GINNEL_TOKEN": token})
        sub.wait_for("chat hello")
        program.interrupt()
        sub.interrupt()

    def program(self, name):
        """Returns the example in the given language, with a unique node name."""
        language = {"cpp": "cpp", "python": "python"}[name]
        lines = next(lines for kind, lines in code_blocks(SOURCE_DIR) if kind == language and
                     any("token_from_env" in line for line in lines))
        return "\n".join(lines).replace('"carol"', f'"{name}"')

    def run_cpp(self, lines):
        """Builds the C++ block with the CMake block, and runs it."""
        host = self.installed
        project = "cmake_minimum_required(VERSION 3.25)\nproject(mine CXX)\nadd_executable(my_program my.cc)\n"
        find, link = lines
        with open(os.path.join(host.home, "CMakeLists.txt"), "w", encoding="utf-8") as out:
            out.write(project + find + "\n" + link + "\n")
        with open(os.path.join(host.home, "my.cc"), "w", encoding="utf-8") as out:
            out.write(self.program("cpp") + "\n")
        host.run("cmake -B build . && cmake --build build")
        output = host.start("./build/my_program").communicate(timeout=TIMEOUT)[0]
        assert "GINNEL_TOKEN" in output, "the missing token is not reported\n" + output
        self.check_greeting(lambda env: host.run_in_background("./build/my_program", env),
                            {"GINNEL_DIR": host.home + "/cpp"})

    def build_c(self):
        """Builds the C example with the documented pkg-config command."""
        host = self.installed
        source = os.path.join(SOURCE_DIR, "examples", "hello.c")
        host.run(f"cc {source} $(pkg-config --cflags --libs ginnel) -o hello-c && ldd ./hello-c")

    def run_python(self, _):
        host = self.installed
        with open(os.path.join(host.home, "my.py"), "w", encoding="utf-8") as out:
            out.write(self.program("python"))
        self.check_greeting(lambda env: host.run_in_background("/usr/bin/python3 my.py", env),
                            {"GINNEL_DIR": host.home + "/python"})
        self.build_c()

    def run_web_service(self):
        guide = (SOURCE_DIR / "docs/guides/sockets.md").read_text(encoding="utf-8")
        (service,) = re.findall(r"^```python web >service.py\n(.*?)^```$", guide, re.M | re.S)
        ((curl, reply),) = re.findall(r"^alice\$ (curl -s http://web/.*)\n(.*\n)", guide, re.M)
        host = self.installed
        with open(os.path.join(host.home, "service.py"), "w", encoding="utf-8") as out:
            out.write(service)
        token = self.hosts["hub"].run("ginnel invite").strip()
        host.run_in_background("/usr/bin/python3 -u service.py", {"GINNEL_TOKEN": token}).wait_for("Running on")
        host.run("ginnel wait --peer web --timeout 60")
        assert self.hosts["alice"].run(curl) == reply

    def defer_cpp(self, _):
        """The C++ block is built by run_cpp."""


STEPS = [  # (start of the block, handler), in execution order
    ("./dev demo", Walkthrough.install),
    ("hub$   ginnel init --hub", Walkthrough.make_network),
    ("#include <ginnel/ginnel.h>", Walkthrough.defer_cpp),
    ("find_package(ginnel REQUIRED)", Walkthrough.run_cpp),
    ("import ginnel", Walkthrough.run_python),
]
UNPRIVILEGED_STEPS = 2  # the example programs are built only as root


def is_listed(first_line):
    known = [start for start, _ in STEPS] + list(EXEMPT)
    return any(first_line.startswith(start) for start in known)


def test_every_block_is_run_or_exempt():
    assert [lines[0] for _, lines in code_blocks(SOURCE_DIR) if not is_listed(lines[0])] == []


@pytest.mark.root
@pytest.mark.requires("tun", "ip", "curl")
@pytest.mark.parametrize("user", [False, True], ids=["privileged", "unprivileged"])
def test_blocks_run(build_dir, workdir, private_network, private_mounts, user):
    call("ip", "link", "add", "readme", "up", "type", "bridge")
    os.chmod(workdir, 0o755)
    walkthrough = Walkthrough(build_dir, workdir, user)
    try:
        for start, method in STEPS[:UNPRIVILEGED_STEPS] if user else STEPS:
            matches = [lines for _, lines in code_blocks(SOURCE_DIR) if lines[0].startswith(start)]
            assert len(matches) == 1, f"expected one block that starts with {start}"
            method(walkthrough, matches[0])
        if not user:
            walkthrough.run_web_service()
    finally:
        for host in walkthrough.hosts.values():
            host.close()
