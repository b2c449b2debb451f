"""Triggers the errors that users are likely to see and compares the output with errors.txt.

Each failing command runs twice. It must exit with the status for its error code, print nothing on stdout, and
print this on stderr, or the equivalent document with --json:

    ginnel: OPERATION: REASON [E_CODE]
      -> HINT

Ports, process IDs, node Ids and the working directory are replaced with placeholders. Use --update-golden to
regenerate errors.txt.
"""
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import time
from pathlib import Path

import pytest

from support.ports import free_port

pytestmark = [pytest.mark.root, pytest.mark.requires("ip")]

GOLDEN = Path(__file__).with_name("errors.txt")
START_SECONDS = 30  # for a daemon to be ready, on a busy machine
NOBODY = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"]
NO_CAPABILITIES = ["setpriv", "--bounding-set=-all"]  # still root
ERROR_LINE = re.compile(r"^ginnel: [^:]+: .+ \[(E_[A-Z_]+)\]$")
PROGRESS_LINE = re.compile(r"^ginnel: [a-z ]+: (.+; waiting( \d+ s| for buffer space)?|contacting the hub at .+)$")
SLOW_HUB_LINE = re.compile(r"^ginnel: join: .+; waiting up to \w+$")  # timing-dependent, so not recorded
CONFIG_ERROR_LINE = re.compile(r"^\S+\.toml:\d+:\d+: .+ \[E_CONFIG_[A-Z]+\]( did you mean \".+\"\?)?$")


class RecordingCli:
    """Runs commands, validates the format of their errors and records a transcript."""

    def __init__(self, program, directory):
        self.program, self.workdir = program, directory
        self.lines, self.failures, self.secrets = [], [], []
        self.placeholders = [(re.escape(directory), "DIR"), (r"\b(process|pid) \d+", r"\1 PID")]
        self.environment = {k: v for k, v in os.environ.items() if not k.startswith("GINNEL_")}
        self.environment["PATH"] = os.path.dirname(program) + ":" + self.environment["PATH"]

    def path(self, name):
        return os.path.join(self.workdir, name)

    def call(self, *args, prefix=(), env=None):
        return subprocess.run([*prefix, self.program, *args], cwd=self.workdir, text=True,
                              timeout=90, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                              check=False, env={**self.environment, **(env or {})})

    def run(self, *args, **options):
        """Runs a command that must succeed, without recording it."""
        result = self.call(*args, **options)
        if result.returncode != 0:
            raise RuntimeError(f"{args}: exit {result.returncode}: {result.stdout}{result.stderr}")
        return result.stdout.strip()

    def section(self, title):
        self.lines += ["", "# " + title]

    def normalize(self, text):
        for pattern, placeholder in self.placeholders:
            text = re.sub(pattern, placeholder, text)
        return text

    def add_failure(self, args, text):
        self.failures.append(f"ginnel {' '.join(args)}: {text}")

    def fails(self, *args, exit_code, code, **options):
        """Runs a command that must fail as specified, with and without --json."""
        result = self.call(*args, **options)
        self.record(args, result, result.stderr, options)
        self.check_plain(args, result, exit_code, code)
        json_result = self.call(*args, "--json", **options)
        self.check_json(args, result, json_result, exit_code, code)

    def record(self, args, result, text, options=None):
        label = "(unprivileged) " if options and options.get("prefix") else ""
        self.lines.append(f"{label}$ ginnel {self.normalize(' '.join(args))}")
        self.lines += [self.normalize(line) for line in text.splitlines() if not SLOW_HUB_LINE.match(line)]
        self.lines.append(f"exit {result.returncode}")

    def check_plain(self, args, result, exit_code, code):
        lines = result.stderr.splitlines()
        if result.stdout:
            self.add_failure(args, f"stdout is not empty: {result.stdout!r}")
        if result.returncode != exit_code:
            self.add_failure(args, f"exit {result.returncode}, not {exit_code}: {result.stderr}")
        match = ERROR_LINE.match(lines[-2]) if len(lines) >= 2 else None
        if not match or not re.match(r"^  -> .+", lines[-1]):
            return self.add_failure(args, f"expected an error line and a hint: {result.stderr!r}")
        if match.group(1) != code:
            self.add_failure(args, f"{match.group(1)}, not {code}")
        for line in lines[:-2]:
            if not any(pattern.match(line) for pattern in (CONFIG_ERROR_LINE, PROGRESS_LINE, SLOW_HUB_LINE)):
                self.add_failure(args, f"unexpected line: {line!r}")
        for secret in self.secrets:
            if secret in result.stderr:
                self.add_failure(args, "the output contains a secret")

    def check_json(self, args, plain, result, exit_code, code):
        if result.stdout or result.returncode != exit_code:
            self.add_failure(args, f"--json: exit {result.returncode}, stdout {result.stdout!r}")
        try:
            document = json.loads(result.stderr)
        except ValueError:
            return self.add_failure(args, f"--json: invalid JSON: {result.stderr!r}")
        error = document.get("error", {})
        if document.get("v") != 1 or error.get("code") != code or error.get("exit") != exit_code:
            self.add_failure(args, f"--json: {result.stderr}")
        lines = plain.stderr.splitlines()
        if len(lines) < 2:
            return  # already reported by check_plain
        message = (error.get("text", "").splitlines() or [""])[0] + f" [{code}]"
        if ["ginnel: " + message, "  -> " + error["hint"]] != lines[-2:]:
            self.add_failure(args, f"--json differs from the plain output: {result.stderr}")


class Daemon:
    """Runs `ginnel up --foreground` for the duration of a `with` block."""

    def __init__(self, cli, name, prefix=()):
        self.cli, self.dir, self.log = cli, cli.path(name), cli.path(name + ".log")
        self.prefix, self.process = prefix, None

    def __enter__(self):
        with open(self.log, "w", encoding="utf-8") as log:
            self.process = subprocess.Popen(
                [*self.prefix, self.cli.program, "--dir", self.dir, "up", "--foreground"],
                stdout=log, stderr=log, env=self.cli.environment)
        deadline = time.monotonic() + START_SECONDS
        while self.cli.call("--dir", self.dir, "status").returncode != 0:
            if self.process.poll() is not None or time.monotonic() > deadline:
                with open(self.log, encoding="utf-8") as log:
                    raise RuntimeError(f"{self.dir} did not come up: {log.read()}")
            time.sleep(0.05)
        return self

    def __exit__(self, *_):
        self.process.send_signal(signal.SIGTERM)
        self.process.wait(20)


def write(cli, name, text, mode=0o600):
    path = cli.path(name)
    with open(path, "w", encoding="utf-8") as out:
        out.write(text)
    os.chmod(path, mode)
    return path


def copy_state(cli, name, copy):
    shutil.copytree(cli.path(name), cli.path(copy),
                    ignore=shutil.ignore_patterns("*.sock"))
    return cli.path(copy)


def chown_to_nobody(path):
    for directory, _, names in os.walk(path):
        for entry in [directory, *(os.path.join(directory, n) for n in names)]:
            os.chown(entry, 65534, 65534)


def make_hub(cli, name="hub"):
    port = free_port()
    cli.placeholders += [(rf"\b{port}\b", "PORT"), (rf"\b{port + 1}\b", "PROBEPORT"),
                         (r"\b[CS][0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b", "ID")]
    endpoint = f"127.0.0.1:{port}"
    cli.run("--dir", cli.path(name), "init", "--hub", "--name", name, "--cidr", "10.66.0.0/16",
            "--listen", endpoint,
            "--public", endpoint)
    cli.run("--dir", cli.path(name), "config", "set", "tun.enable", "no")


def token(cli, name, *flags, hub="hub"):
    text = cli.run("--dir", cli.path(hub), "invite", *flags)
    cli.secrets.append(text)
    return write(cli, name, text + "\n")


def join(cli, name, token_file):
    cli.run("--dir", cli.path(name), "join", "--no-tun", "--name", name, "--token-file",
            token_file)


# ---- scenarios ----


def usage(cli):
    cli.section("Usage errors")
    cli.fails("stauts", exit_code=2, code="E_USAGE")
    cli.fails("config", exit_code=2, code="E_USAGE")
    cli.fails("status", "--wach", exit_code=2, code="E_USAGE")
    cli.fails("msg", "bob", exit_code=2, code="E_USAGE")
    cli.fails("ping", "bob", "-c", "many", exit_code=2, code="E_USAGE")
    cli.fails("selftest", exit_code=2, code="E_USAGE")
    cli.fails("help", "E_HUB_UN", exit_code=2, code="E_USAGE")


def no_daemon(cli):
    cli.section("No node and no daemon")
    empty_dir = ["--dir", cli.path("nothing")]
    cli.fails(*empty_dir, "status", exit_code=3, code="E_NOT_RUNNING")
    cli.fails(*empty_dir, "msg", "bob", "hello", exit_code=3, code="E_NOT_RUNNING")
    cli.fails(*empty_dir, "up", exit_code=1, code="E_NOT_JOINED")
    cli.fails(*empty_dir, "up", "--foreground", exit_code=1, code="E_NOT_JOINED")
    cli.fails(*empty_dir, "init", exit_code=2, code="E_USAGE")
    cli.fails(*empty_dir, "config", "check", exit_code=2, code="E_FILE")
    if os.path.exists(cli.path("nothing")):
        cli.failures.append("a failed command created the state directory")
    cli.section("Stopped hub")
    cli.fails("--dir", cli.path("hub"), "invite", exit_code=3, code="E_NOT_RUNNING")


def invalid_tokens(cli):
    cli.section("Malformed, truncated or missing token")
    bob = ["--dir", cli.path("bob"), "join", "--name", "bob", "--token-file"]
    good = token(cli, "good")
    with open(good, encoding="utf-8") as file:
        text = file.read().strip()
    cli.fails(*bob, write(cli, "none", "hello\n"), exit_code=4, code="E_TOKEN_MALFORMED")
    cli.fails(*bob, write(cli, "cut", text[:-3] + "\n"), exit_code=4, code="E_TOKEN_MALFORMED")
    cli.fails(*bob, write(cli, "empty", ""), exit_code=4, code="E_TOKEN_MALFORMED")
    cli.fails(*bob, cli.path("missing"), exit_code=2, code="E_FILE")
    cli.fails("--dir", cli.path("bob"), "join", exit_code=2, code="E_USAGE")
    cli.section("Token for the wrong role")
    for_hub = token(cli, "for-hub", "--hub", "--name", "hub-b")
    cli.fails(*bob, for_hub, exit_code=4, code="E_TOKEN_INVALID")
    cli.fails(*bob, good, "--hub", exit_code=4, code="E_TOKEN_INVALID")
    cli.section("Used or expired token")
    join(cli, "alice", good)
    cli.fails(*bob, good, exit_code=4, code="E_TOKEN_USED")
    short = token(cli, "short", "--ttl", "1s")
    time.sleep(1.5)
    cli.fails(*bob, short, exit_code=4, code="E_TOKEN_EXPIRED")
    cli.section("Name already in use")
    cli.fails("--dir", cli.path("bob"), "join", "--name", "alice", "--token-file",
              token(cli, "second"), exit_code=1, code="E_NAME_TAKEN")
    cli.section("State directory belongs to another network")
    other = copy_state(cli, "alice", "other")
    make_hub(cli, "hub-of-others")
    with Daemon(cli, "hub-of-others"):
        cli.fails("--dir", other, "join", "--token-file",
                  token(cli, "others", hub="hub-of-others"), exit_code=4,
                  code="E_WRONG_NETWORK")
    if os.path.exists(cli.path("bob")):
        cli.failures.append("a failed join left files behind")


def canceled_token(cli):
    cli.section("Canceled token")
    invite = ["--dir", cli.path("hub"), "invite"]
    with Daemon(cli, "hub"):
        lost = token(cli, "lost", "--ttl", "30d")
        cli.run(*invite, "--cancel", json.loads(cli.call(*invite, "--list", "--json").stdout)["invites"][-1]["id"])
        cli.fails("--dir", cli.path("bob"), "join", "--name", "bob", "--token-file", lost, exit_code=4,
                  code="E_TOKEN_REVOKED")
    return lost


def unreachable_hub(cli, lost):
    cli.section("Unreachable hub")
    cli.fails("--dir", cli.path("bob"), "join", "--name", "bob", "--timeout", "1",
              "--token-file", lost, exit_code=6, code="E_HUB_UNREACHABLE")
    result = cli.call("--dir", cli.path("bob"), "join", "--timeout", "4", "--token-file", lost)
    if not any(SLOW_HUB_LINE.match(line) for line in result.stderr.splitlines()):
        cli.failures.append(f"join did not report that it is waiting: {result.stderr}")


def unknown_peer(cli):
    cli.section("Unknown peer")
    alice = ["--dir", cli.path("alice")]
    cli.run(*alice, "config", "set", "network.resolve_timeout", "1s")
    with Daemon(cli, "alice"):
        cli.run(*alice, "wait", "--timeout", "20")
        for args in (["ping", "carol"], ["why", "carol"], ["status", "carol"],
                     ["msg", "carol", "hello"],
                     ["msg", "--ack", "--timeout", "1", "carol", "hello"],
                     ["ping", "C01234567-89ab-8cde-8123-456789abcdef"]):
            cli.fails(*alice, *args, exit_code=5, code="E_UNKNOWN_PEER")
        cli.fails("--dir", cli.path("hub"), "revoke", "carol", exit_code=5,
                  code="E_UNKNOWN_PEER")
        cli.section("Delivery fails for one of several peers")
        result = cli.call(*alice, "msg", "hub", "chat", "hello")
        cli.record([*alice, "msg", "hub", "chat", "hello"], result, result.stdout + result.stderr)
        cli.section("No subscriber")
        cli.run(*alice, "ping", "hub", "-c", "1", "-i", "30")
        cli.fails(*alice, "msg", "--ack", "--timeout", "2", "--channel", "news", "hub", "hello",
                  exit_code=6, code="E_NO_SUBSCRIBER")
        cli.section("Wait times out")
        cli.fails(*alice, "wait", "--peer", "carol", "--timeout", "3", exit_code=5,
                  code="E_UNKNOWN_PEER")
        cli.section("Administration without an admin key")
        cli.fails(*alice, "invite", exit_code=1, code="E_DENIED")
        cli.fails(*alice, "revoke", "hub", exit_code=1, code="E_DENIED")
        malformed_requests(cli)
        cli.section("Second daemon in the same state directory")
        cli.fails(*alice, "up", "--foreground", exit_code=1, code="E_ALREADY_RUNNING")


def malformed_requests(cli):
    """The local API rejects malformed requests and keeps serving. Not recorded in the transcript."""
    for path, body in [("invite", '{"hub":"x"}'), ("invite", '{"uses":"x"}'), ("invite", "[]"),
                       ("ping", '{"peer":"alice","count":"x"}'), ("ping", "{"), ("hub/moved", "{}"),
                       ("wait", '{"for":"onlin"}'), ("wait", '{"for":"members=x"}'),
                       ("events", '{"follow":7}'), ("nothing", "{}"), ("metadata/nothing", "{}"), ("status", "{}")]:
        status = {"nothing": 404, "metadata/nothing": 404, "status": 405}.get(path, 400)
        with socket.socket(socket.AF_UNIX) as client:
            client.settimeout(20)
            client.connect(os.path.join(cli.path("hub"), "ginnel.sock"))
            client.sendall((f"POST /v1/{path} HTTP/1.1\r\nHost: x\r\n"
                            f"Content-Length: {len(body)}\r\n\r\n{body}").encode())
            response = client.recv(65536).decode()
        if not response.startswith(f"HTTP/1.1 {status}"):
            cli.failures.append(f"POST /v1/{path} {body}: {response!r}")


def busy_port(cli):
    cli.section("Listen port in use")
    clone = copy_state(cli, "hub", "twin")
    cli.fails("--dir", clone, "up", exit_code=1, code="E_PORT_BUSY")
    cli.fails("--dir", clone, "up", "--foreground", exit_code=1, code="E_PORT_BUSY")
    cli.section("Probe port in use")
    used_port = int(cli.run("--dir", clone, "config", "get", "hub.public").rpartition(":")[2]) + 1
    listen_port = free_port()
    cli.placeholders.append((rf"\b{listen_port}\b", "OWNPORT"))
    cli.run("--dir", clone, "config", "set", "node.listen", f"127.0.0.1:{listen_port}")
    cli.run("--dir", clone, "config", "set", "hub.probe_port", str(used_port))
    cli.fails("--dir", clone, "up", exit_code=1, code="E_PORT_BUSY")


def broken_config(cli):
    cli.section("Invalid configuration")
    broken = copy_state(cli, "alice", "wrong")
    config = os.path.join("wrong", "ginnel.toml")
    for command in (["config", "check"], ["up"], ["up", "--foreground"]):
        write(cli, config, '[node]\nnmae = "alice"\n[tun]\nmtu = 100\n[gossip]\napp = "serf"\n')
        cli.fails("--dir", broken, *command, exit_code=7, code="E_CONFIG_KEY")
        write(cli, config, "[tun]\nmtu = 100\n")
        cli.fails("--dir", broken, *command, exit_code=7, code="E_CONFIG_VALUE")
        write(cli, config, "[node\n")
        cli.fails("--dir", broken, *command, exit_code=7, code="E_CONFIG_SYNTAX")
    write(cli, config, "")
    cli.fails("--dir", broken, "config", "set", "tun.mut", "1300", exit_code=7,
              code="E_CONFIG_KEY")
    cli.fails("--dir", broken, "config", "set", "tun.mtu", "big", exit_code=7,
              code="E_CONFIG_VALUE")
    cli.fails("--dir", broken, "config", "get", "tun.mut", exit_code=7, code="E_CONFIG_KEY")
    cli.fails("--dir", broken, "config", "check", env={"GINNEL_LOG": "loud"}, exit_code=7,
              code="E_CONFIG_VALUE")
    cli.section("Reloading an invalid configuration")
    with Daemon(cli, "alice"):
        good = os.path.join("alice", "ginnel.toml")
        with open(cli.path(good), encoding="utf-8") as file:
            text = file.read()
        write(cli, good, text + '\n[log]\nlevel = "loud"\n')
        cli.fails("--dir", cli.path("alice"), "config", "reload", exit_code=7,
                  code="E_CONFIG_VALUE")
        write(cli, good, text)


def unreadable_key(cli):
    cli.section("Corrupt or world-readable key")
    damaged = copy_state(cli, "alice", "damaged")
    key = os.path.join("damaged", "state", "identity.key")
    write(cli, key, "scrambled")
    cli.fails("--dir", damaged, "up", exit_code=4, code="E_KEY_UNREADABLE")
    world_readable = copy_state(cli, "alice", "open")
    os.chmod(os.path.join(world_readable, "state", "identity.key"), 0o644)
    cli.fails("--dir", world_readable, "up", exit_code=4, code="E_KEY_FILE_MODE")


def permission_denied(cli):
    cli.section("No permission for the key, state directory or socket")
    others = copy_state(cli, "alice", "others-key")
    chown_to_nobody(others)
    os.chown(os.path.join(others, "state", "identity.key"), 0, 0)
    cli.fails("--dir", others, "up", prefix=NOBODY, exit_code=4, code="E_KEY_UNREADABLE")
    private = copy_state(cli, "alice", "private")
    cli.fails("--dir", private, "up", prefix=NOBODY, exit_code=4, code="E_PERMISSION")
    with Daemon(cli, "alice"):
        os.chmod(cli.path("alice"), 0o755)
        cli.fails("--dir", cli.path("alice"), "status", prefix=NOBODY, exit_code=4,
                  code="E_PERMISSION")
        os.chmod(cli.path("alice"), 0o700)


def no_tun(cli):
    cli.section("No permission to create a TUN device")
    directory = copy_state(cli, "alice", "no-tun")
    cli.run("--dir", directory, "config", "set", "tun.enable", "yes")
    cli.fails("--dir", directory, "up", prefix=NO_CAPABILITIES, exit_code=4, code="E_PERMISSION")
    cli.run("--dir", directory, "config", "set", "tun.enable", "auto")
    with Daemon(cli, "no-tun", prefix=NO_CAPABILITIES):
        status = json.loads(cli.run("--dir", directory, "status", "--json"))
    cli.lines.append('tun.enable = "auto": the node runs, and `status` reports')
    for row in status["health"]:
        if row["code"] == "E_NO_TUN":
            cli.lines.append(f"{row['severity']} {row['code']} {row['text']} -> {row['fix']}")


def range_in_use(cli):
    cli.section("Overlay range conflicts with a host network")
    directory = copy_state(cli, "alice", "in-use")
    cli.run("--dir", directory, "config", "set", "tun.enable", "auto")
    for args in (["link", "add", "office0", "type", "veth", "peer", "name", "office1"],
                 ["address", "add", "10.66.7.1/24", "dev", "office0"],
                 ["link", "set", "office0", "up"]):
        subprocess.run(["ip", *args], check=True)
    with Daemon(cli, "in-use"):
        status = json.loads(cli.run("--dir", directory, "status", "--json"))
    cli.lines.append("the node runs, and `status` reports")
    for row in status["health"]:
        if row["code"] == "E_ADDRESS_IN_USE":
            cli.lines.append(f"{row['severity']} {row['code']} {row['text']} -> {row['fix']}")
    subprocess.run(["ip", "link", "delete", "office0"], check=True)


def run_scenarios(cli):
    usage(cli)
    make_hub(cli)
    no_daemon(cli)
    with Daemon(cli, "hub"):
        invalid_tokens(cli)
    lost = canceled_token(cli)
    unreachable_hub(cli, lost)
    with Daemon(cli, "hub"):
        unknown_peer(cli)
        busy_port(cli)
    broken_config(cli)
    unreadable_key(cli)
    permission_denied(cli)
    no_tun(cli)
    range_in_use(cli)


def test_transcript_matches_golden_file(ginnel, workdir, private_network, pytestconfig):
    os.chmod(workdir, 0o755)
    cli = RecordingCli(shutil.copy(ginnel, workdir), workdir)  # a copy that `nobody` can execute
    run_scenarios(cli)
    transcript = "\n".join(cli.lines).lstrip("\n") + "\n"
    if pytestconfig.getoption("update_golden"):
        GOLDEN.write_text(transcript, encoding="utf-8")
    assert not cli.failures, "\n".join(cli.failures)
    assert transcript == GOLDEN.read_text(encoding="utf-8")
