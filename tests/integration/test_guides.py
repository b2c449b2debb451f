"""Runs the commands in the guides, tutorials and reference pages. support/guides.py describes the format."""
import os
import re
import subprocess
import sys

import pytest

from support import SOURCE_DIR, kubernetes
from support.guides import run_guide

pytestmark = pytest.mark.netns

REQUIRED_PROGRAMS = {
    "access-rules": ["curl"],
    "bad-link": ["iperf3"],
    "gossip": ["serf"],
    "login-page": ["curl", "groupadd", "runuser"],
    "monitoring": ["curl"],
    "multicast": ["avahi-browse", "avahi-daemon", "bridge", "curl", "dbus-daemon", "socat"],
    "no-root": ["curl", "ssh", "dropbear"],
    "no-udp": ["ssh", "dropbear", "tinyproxy"],
    "public-site": ["caddy", "curl", "openssl", "pebble", "socat"],
    "routing": ["iptables"],
    "runbooks": ["wg", "wireguard-go"],
    "servers-in-several-countries": ["iperf3"],
    "service-names": ["curl"],
    "small-company": ["curl", "wg", "wireguard-go"],
    "sockets": ["curl"],
    "ssh-and-a-database": ["curl", "ssh", "dropbear", "redis-cli"],
    "vehicle": ["ffmpeg", "ffprobe", "ssh", "dropbear", "systemd-analyze"],
    "wireguard-clients": ["wg", "wireguard-go"],
}
# Every other guide or tutorial must define a lab and contain runnable blocks.
NOT_RUNNABLE = {"container", "durable-send", "go", "install", "library", "testing"}
NIGHTLY = {"vehicle"}  # CI does not install ffmpeg
# CI lacks their programs. `./dev nightly recipes` installs them, and also runs test_kubernetes.
SLOW = {"multicast", "public-site"}
PAGES = sorted([*SOURCE_DIR.glob("docs/guides/*.md"), *SOURCE_DIR.glob("docs/tutorials/*.md")])
PAGES += [SOURCE_DIR / f"docs/reference/{name}.md" for name in ("connectivity", "policy", "routing")]
GUIDES = [pytest.param(path, id=path.stem, marks=[pytest.mark.requires(*REQUIRED_PROGRAMS.get(path.stem, [])),
                                                  *[pytest.mark.slow] * (path.stem in SLOW),
                                                  *[pytest.mark.nightly] * (path.stem in NIGHTLY)])
          for path in PAGES if path.stem not in {*NOT_RUNNABLE, "kubernetes"}]


@pytest.mark.parametrize("path", GUIDES)
def test_guide(ginnel, path):
    run_guide(path, ginnel)


@pytest.mark.slow
@pytest.mark.requires(*kubernetes.PROGRAMS, "busybox", "containerd", "crun", "curl", "etcd", "iptables", "openssl", "tini")
def test_kubernetes(ginnel, workdir):
    kubernetes.prepare(ginnel, workdir)
    run_guide(SOURCE_DIR / "docs/guides/kubernetes.md", ginnel, CLUSTER=workdir)


def fixture_of(language):
    (block,) = re.findall(rf"^```{language}\n(.*?)^```$", (SOURCE_DIR / "docs/guides/testing.md").read_text(), re.M | re.S)
    return block


def test_pytest_fixture(artifact, tmp_path):
    (tmp_path / "test_network.py").write_text(fixture_of("python"))
    subprocess.run([sys.executable, "-m", "pytest", "-W", "error::RuntimeWarning", f"--basetemp={tmp_path}/tmp"],
                   cwd=tmp_path, env=os.environ | {"PYTHONPATH": str(artifact("python"))}, check=True, timeout=300)


def test_googletest_fixture(artifact):
    assert (SOURCE_DIR / "examples/fixture_test.cc").read_text().partition("\n")[2] == fixture_of("cpp")
    subprocess.run([artifact("tests/example_fixture_test")], check=True, timeout=300)
