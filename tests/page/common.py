"""What the tests of the page share: the helpers of other folders, and a loopback of their own."""
import ctypes
import os
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
SOURCE = os.path.dirname(os.path.dirname(HERE))
MONITORING = os.path.join(SOURCE, "packaging", "monitoring")
sys.path += [os.path.join(SOURCE, "tests", name) for name in ("scenario", "netns")]
CLONE_NEWNET = 0x40000000
SKIPPED = 77


def own_loopback():
    """Moves this process into a new network namespace, where all ports are free."""
    if ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
        print("skipped: a network namespace needs root")
        sys.exit(SKIPPED)
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


def read(*path):
    with open(os.path.join(*path), encoding="utf-8") as file:
        return file.read()
