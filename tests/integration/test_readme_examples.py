"""Runs the gossip programs in the README's table of the four systems.

test_job_queue.py runs network.cc, and test_readme.py the commands of the VPN.
"""
import os
import re
import subprocess

from support import SOURCE_DIR
from support.polling import TIMEOUT
from support.ports import free_port
from support.program import Program


def test_the_table_links_these_programs():
    linked = re.findall(r"^\| \*\*(\w+)\*\* \|.*\(examples/(\S+)\)", (SOURCE_DIR / "README.md").read_text(), re.M)
    assert dict(linked) == {"p2pcore": "network.cc", "memberlist": "memberlist.cc", "pekonode": "pekonode.cc"}


def test_memberlist(artifact):
    a, b = (f"127.0.0.1:{free_port()}" for _ in range(2))
    seed = Program([artifact("examples/memberlist"), "a", a], os.environ)
    seed.wait_for(f"a at {a}")
    joiner = Program([artifact("examples/memberlist"), "b", b, a], os.environ)
    joiner.assert_success()
    seed.assert_success()
    assert joiner.lines == [f"a at {a}", f"b at {b}"]


def test_the_gossip_guide_shows_that_program():
    (block,) = re.findall(r"^```cpp\n(.*?)^```$", (SOURCE_DIR / "docs/guides/gossip.md").read_text(), re.M | re.S)
    assert block == (SOURCE_DIR / "examples/memberlist.cc").read_text()


def test_pekonode(artifact):
    assert subprocess.check_output([artifact("examples/pekonode")], timeout=TIMEOUT) == b"2 members share hello\n"
