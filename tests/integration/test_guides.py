"""Runs the commands in docs/guides. support/guides.py describes the format."""
import pytest

from support import SOURCE_DIR
from support.guides import run_guide

pytestmark = pytest.mark.netns

REQUIRED_PROGRAMS = {
    "access-rules": ["curl"],
    "bad-link": ["iperf3"],
    "monitoring": ["curl"],
    "moving": ["wg", "wireguard-go"],
    "no-root": ["curl", "ssh", "dropbear"],
    "no-udp": ["ssh", "dropbear", "tinyproxy"],
    "serf": ["serf"],
    "site-behind-a-router": ["curl", "iptables"],
    "sockets": ["curl"],
    "ssh-and-a-database": ["ssh", "dropbear", "redis-cli"],
    "wireguard-clients": ["wg", "wireguard-go"],
}
# Every other guide must define a lab and contain runnable blocks.
NOT_RUNNABLE = {"container", "durable-send", "etcd", "gossip", "install", "job-queue", "library"}
GUIDES = [pytest.param(path, id=path.stem, marks=pytest.mark.requires(*REQUIRED_PROGRAMS.get(path.stem, [])))
          for path in sorted(SOURCE_DIR.glob("docs/guides/*.md")) if path.stem not in NOT_RUNNABLE]


@pytest.mark.parametrize("path", GUIDES)
def test_guide(ginnel, path):
    run_guide(path, ginnel)
