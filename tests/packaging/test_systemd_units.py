"""The systemd units are valid and sandboxed, replace a manually started daemon, and signal readiness."""
import os
import re
import shlex
import socket
import subprocess
import sys
from pathlib import Path

import pytest

UNITS = ("ginnel.service", "ginnel@.service")
EXPOSURE_MAX = 40  # `systemd-analyze security` score in tenths; 100 means no sandboxing
READY_SECONDS = 20


def run(*args, **options):
    return subprocess.run(args, text=True, check=False, timeout=30, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, **options)


@pytest.fixture(scope="module")
def units(ginnel, build_dir):
    """Maps each unit's name to its text, with the installed program replaced by the one under test."""
    cache = dict(re.findall(r"^CMAKE_INSTALL_(\w+):\w+=(.*)", (build_dir / "CMakeCache.txt").read_text(), re.M))
    installed = os.path.join(cache["PREFIX"], cache["BINDIR"], "ginnel")
    texts = {}
    for name in UNITS:
        text = (build_dir / "packaging/systemd" / name).read_text()
        assert text.count(installed + " ") == 4, f"{name} does not start {installed}"
        texts[name] = text.replace(installed + " ", ginnel + " ")
    return texts


@pytest.fixture(params=UNITS)
def unit_file(request, units, workdir):
    path = Path(workdir, request.param.replace("@", "@one"))
    path.write_text(units[request.param])
    return path


@pytest.mark.requires("systemd-analyze")
def test_unit_is_valid(unit_file):
    assert "ginnel" not in run("systemd-analyze", "verify", "--man=no", unit_file).stdout


@pytest.mark.requires("systemd-analyze")
def test_unit_is_sandboxed(unit_file):
    result = run("systemd-analyze", "security", "--offline=yes", f"--threshold={EXPOSURE_MAX}", "--no-pager", unit_file)
    if "Overall exposure" not in result.stdout:
        pytest.skip("this systemd-analyze cannot rate unit files offline")
    assert result.returncode == 0, result.stdout


@pytest.mark.requires("systemd-analyze")
def test_kill_switch_precedes_the_network(ginnel, build_dir, unit_file):
    path = unit_file.with_name(unit_file.name.replace("ginnel", "ginnel-kill-switch"))
    text = (build_dir / "packaging/systemd" / path.name.replace("@one", "@")).read_text()
    path.write_text(re.sub(r"(?<=ExecStart=)\S+", ginnel, text))
    assert "ginnel" not in run("systemd-analyze", "verify", "--man=no", unit_file, path).stdout
    dump = run("systemd-analyze", "verify", "--man=no", unit_file, path, env={**os.environ, "SYSTEMD_LOG_LEVEL": "debug"})
    for dependency in (f"Wants: {path.name}", f"After: {path.name}", "Before: network-pre.target"):
        assert dependency in dump.stdout
    assert "TimeoutStartSec=infinity" in text


def unit_command(units, key, node):
    """Returns the command under `key` in ginnel@.service, adapted to the state directory `node`."""
    line = next(line for line in units["ginnel@.service"].splitlines() if line.startswith(key + "="))
    text = line.split("=", 1)[1].strip().lstrip("-+")
    return shlex.split(text.replace("/var/lib/ginnel-nodes/%i", node))


def test_readiness_notification(ginnel, units, workdir):
    node = os.path.join(workdir, "node")
    created = run(ginnel, "--dir", node, "init", "--hub", "--name", "a", "--listen",
                  "127.0.0.1:0", "--public", "127.0.0.1:7700")
    assert created.returncode == 0, created.stdout
    path = os.path.join(workdir, "notify")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notify:
        notify.bind(path)
        notify.settimeout(READY_SECONDS)
        with open(os.path.join(node, "ginnel.toml"), "a", encoding="utf-8") as file:
            file.write('\n[tun]\nenable = "no"\n')
        environment = {**os.environ, "NOTIFY_SOCKET": path}
        manual = run(ginnel, "--dir", node, "up")
        assert manual.returncode == 0, manual.stdout
        result = run(*unit_command(units, "ExecStartPre", node))
        assert result.stdout == "", result.stdout
        with open(os.path.join(workdir, "log"), "wb") as log:
            daemon = subprocess.Popen(unit_command(units, "ExecStart", node), env=environment, stdout=log,
                                      stderr=log)
        try:
            assert notify.recv(256) == b"READY=1"
            status = run(ginnel, "--dir", node, "status")
            assert status.returncode == 0, status.stdout
            daemon.terminate()
            assert notify.recv(256) == b"STOPPING=1"
            assert daemon.wait(10) == 0
        finally:
            if daemon.poll() is None:
                daemon.kill()
                daemon.wait()
            with open(os.path.join(workdir, "log"), encoding="utf-8") as log:
                print(log.read(), end="", file=sys.stderr)
