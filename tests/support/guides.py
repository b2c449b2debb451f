"""Runs the code blocks of docs/guides and docs/tutorials verbatim in the lab.

A guide starts with HTML comments that describe its topology:

    <!-- lab: hub-a=hub alice=portrestricted bob,nas=samelan -->
    <!-- network: hub-a alice bob -->
    <!-- users: alice -->

`lab` names the hosts. `hub` is a public host: 203.0.113.2, then .4, .6 and .8. The other kinds are
those of nat.py. The first such site is 203.0.113.10 and has the LAN 192.168.10.0/24 with hosts from
.2 on, the next one has 11, and so on. The router in front of `alice` is the host `alice-router`, and
`internet` is between all sites. `alice/wwan0=cgnat` adds a site whose link is the unconfigured interface
`wwan0` of `alice`, with the router `wwan0-router`. `network` (optional) starts the network `home`,
10.66.0.0/16, with the first host as its hub. On the hosts of `users` (optional), commands do not run
as root.

Each host has its own /etc, /run, /var/lib and PID namespace. All hosts share a working directory, so
tokens and files need no copying, and `$SUPPORT` is the directory of this file. Any block other than
these five kinds fails the test:

    ```console
    alice$ ginnel ping bob -c 1        Must exit with 0.
    pong from bob … via punched        Must occur in an output line. `…` matches any text.
    bob$ ginnel sub   # until ^C       Runs in the background; output is checked after the block.
    alice$ ssh bob    # fails          Must exit with an error.
    alice$ ping nas   # after a moment Retried until it behaves as shown.
    ```                                (Markers can appear anywhere in the comment and be combined.)

    ```toml alice >rules.toml          The block is written to that file; `>>` appends.

    <!-- test                          Like `console`, for setup that is hidden from the reader.
    bob$ python3 -m http.server   # until ^C
    -->

    ```text                            A diagram, which is skipped.

    <!-- not run: REASON -->           Skips the block that starts on the next line.
"""
import contextlib
import os
import re
import shlex
import subprocess
import tempfile
import time
from dataclasses import dataclass, field

from support.lab import World

SECONDS = 90  # timeout per step
USER = 12345  # an unprivileged UID without a passwd entry

HOST_SETUP = """
for dir in /run /var/lib /usr/local /mnt; do mount -t tmpfs -o mode=0755 none $dir; done
mkdir /mnt/etc /mnt/work /mnt/home /usr/local/bin
chown "$3" /mnt/home
mount -t overlay none -o lowerdir=/etc,upperdir=/mnt/etc,workdir=/mnt/work /etc
chown "$3" /etc/passwd  # lets a guide add the entry that ssh requires
rm -rf /etc/ginnel /etc/hosts /etc/resolv.conf
echo "127.0.0.1 localhost" > /etc/hosts
touch /etc/resolv.conf /usr/local/bin/ginnel
mount --bind "$2" /usr/local/bin/ginnel
hostname "$1"
echo ready
sleep infinity & wait
"""

BLOCK = re.compile(r"^(?P<skip><!-- not run: [^\n]+ -->\n)?```(?P<info>[^\n]*)\n(?P<shown>.*?)^```$"
                   r"|^<!-- test\n(?P<hidden>.*?)^-->$", re.M | re.S)


@dataclass
class Step:
    host: str
    command: str
    expected: list = field(default_factory=list)

    def __str__(self):
        return f"{self.host}$ {self.command}"

    def has_marker(self, marker):
        return "\n" not in self.command and marker in self.command.partition(" # ")[2]

    def missing_in(self, output):
        """Returns the first expected line missing from `output`, ignoring repeated spaces."""
        output = re.sub(r"[ \t]+", " ", output)
        for line in self.expected:
            parts = (re.escape(" ".join(part.split())) for part in line.split("…"))
            if not re.search(".*".join(parts), output):
                return line
        return None


def parse_steps(text):
    steps = []
    for line in text.replace("\\\n", "").splitlines():
        if prompt := re.match(r"([a-z][\w-]*)\$ +(.*)", line):
            steps.append(Step(*prompt.groups()))
        elif steps:
            steps[-1].expected.append(line)
        else:
            raise AssertionError(f"expected a `HOST$` prompt: {line}")
    return steps


def blocks_of(text):
    """Yields the steps of each block."""
    for block in BLOCK.finditer(text):
        if block["skip"] or block["info"] == "text":
            continue
        if block["hidden"] or block["info"] == "console":
            yield parse_steps(block["hidden"] or block["shown"])
        elif file := re.fullmatch(r"\w+ ([\w-]+) (>.*)", block["info"]):
            yield [Step(file[1], f"printf %s {shlex.quote(block['shown'])} {file[2]}")]
        else:
            raise AssertionError(f"block is neither runnable nor marked `not run`:\n{block[0]}")


def directive(text, key):
    found = re.search(rf"^<!-- {key}: (.*) -->$", text, re.M)
    return found[1].split() if found else []


def network_steps(hub, *peers):
    lines = [f"{hub}$ ginnel init --hub --network home --cidr 10.66.0.0/16 --public 203.0.113.2:7700",
             f"{hub}$ ginnel up && ginnel invite --uses {len(peers) + 1} > .token"]
    lines += [f"{peer}$ ginnel join --token-file .token && ginnel up" for peer in peers]
    lines += [f"{peer}$ ginnel wait --peer {peers[-1]} --timeout {SECONDS}" for peer in peers[:-1]]
    return parse_steps("\n".join(lines))


class Host:
    """A lab host with its own mount, PID and UTS namespaces."""

    def __init__(self, name, ns, ginnel, user):
        self.user = user
        self.process = subprocess.Popen(
            ns.command("unshare", "-m", "-p", "-u", "-f", "--kill-child", "--mount-proc",
                       "bash", "-ec", HOST_SETUP, "host", name, ginnel, str(user)),
            stdout=subprocess.PIPE, text=True)
        assert self.process.stdout.readline() == "ready\n", f"{name}: namespace setup failed"
        self.pid = subprocess.check_output(["ps", "-o", "pid=", "--ppid", str(self.process.pid)],
                                           text=True).strip()

    def shell(self, line):
        command = ["nsenter", "-t", self.pid, "-n", "-m", "-p", "-u", "--"]
        if self.user:
            command += ["setpriv", f"--reuid={USER}", f"--regid={USER}", "--clear-groups", "--"]
        return [*command, "bash", "-c", line]

    def end(self):
        self.process.kill()
        self.process.wait()


class GuideRunner:
    """Builds a guide's lab and runs its steps."""

    def __init__(self, text, ginnel, stack, variables=None):
        self.ginnel, self.stack, self.hosts = ginnel, stack, {}
        self.variables = variables or {}
        self.users = directive(text, "users")
        self.workdir = stack.enter_context(tempfile.TemporaryDirectory(prefix="ginnel-guide-"))
        os.chmod(self.workdir, 0o777)
        self.namespaces = self._build_lab([item.split("=") for item in directive(text, "lab")])

    def _build_lab(self, host_kinds):
        hubs = [name for name, kind in host_kinds if kind == "hub"]
        sites = [(names.split(","), kind) for names, kind in host_kinds if kind != "hub"]
        world = self.stack.enter_context(World([kind for _, kind in sites], hubs=len(hubs)))
        namespaces = {"internet": world.core} | {name: hub.ns for name, hub in zip(hubs, world.hubs)}
        for (names, _), site in zip(sites, world.sites):
            for name, peer in zip(names, site.peers):
                host, _, interface = name.partition("/")
                if interface:
                    peer.ns.ip(["link set eth0 down", f"link set eth0 name {interface}",
                                f"link set {interface} netns {namespaces[host].name}"])
                else:
                    namespaces[host] = peer.ns
                namespaces[f"{interface or host}-router"] = site.edge
        return namespaces

    def _host(self, name):
        assert name in self.namespaces, f"host {name} is not in the `lab:` comment"
        if name not in self.hosts:
            self.hosts[name] = Host(name, self.namespaces[name], self.ginnel,
                                    USER if name in self.users else 0)
            self.stack.callback(self.hosts[name].end)
        return self.hosts[name]

    def _start(self, step):
        """Returns the process and a function that reads its output so far."""
        log = self.stack.enter_context(tempfile.TemporaryFile())
        environment = {"PATH": "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/mnt/home",
                       "LANG": "C.UTF-8", "PYTHONUNBUFFERED": "1", "SUPPORT": os.path.dirname(os.path.abspath(__file__)),
                       "PYTHONPATH": os.path.join(os.path.dirname(self.ginnel), "python"), **self.variables}
        process = subprocess.Popen(self._host(step.host).shell(f"cd {self.workdir}; {step.command}"),
                                   env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        return process, lambda: os.pread(log.fileno(), 1 << 20, 0).decode(errors="replace")

    def _execute(self, step):
        """Returns (exit code or None after a timeout, output)."""
        process, output = self._start(step)
        try:
            return process.wait(SECONDS), output()
        except subprocess.TimeoutExpired:
            return None, output()

    def _run_step(self, step):
        """Returns (error or None, output)."""
        code, output = self._execute(step)
        if code is None:
            return "timed out", output
        if (code != 0) != step.has_marker("fails") or code == 127:
            return f"exit {code}", output
        return self._check_output(step, output)

    @staticmethod
    def _check_output(step, output):
        missing = step.missing_in(output)
        return missing and f"missing output: {missing}", output

    def _retry(self, step, attempt, seconds):
        start = time.monotonic()
        while (result := attempt())[0] and time.monotonic() < start + seconds:
            time.sleep(0.2)
        assert not result[0], f"{step}\n{result[1]}-> {result[0]}"
        print(f"{step}   [{time.monotonic() - start:.1f} s]\n{result[1]}", end="", flush=True)

    def follow(self, steps):
        background = []
        for step in steps:
            if step.has_marker("until ^C"):
                background.append((step, *self._start(step)))
            else:
                self._retry(step, lambda: self._run_step(step), SECONDS * step.has_marker("after a moment"))
        for step, process, output in background:
            self._retry(step, lambda: self._check_output(step, output()), SECONDS)
            assert not process.poll(), f"{step}\n{output()}-> exit {process.returncode}"


def run_guide(path, ginnel, **variables):
    """Runs a page's blocks, with `variables` added to the environment of each step."""
    with open(path, encoding="utf-8") as file:
        text = file.read()
    blocks = list(blocks_of(text))
    assert blocks, "the guide has no runnable block"
    if network := directive(text, "network"):
        blocks.insert(0, network_steps(*network))
    with contextlib.ExitStack() as stack:
        runner = GuideRunner(text, ginnel, stack, variables)
        for steps in blocks:
            runner.follow(steps)
