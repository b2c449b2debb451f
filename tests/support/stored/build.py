"""Runs the programs of any release on the fixtures' clock."""
import json
import subprocess
import sys
from pathlib import Path
from typing import Any

from support import releases
from support.daemon import Daemon
from support.netns import call
from support.polling import TIMEOUT, wait_for

Facts = dict[str, Any]
# A gateway of WireGuard clients needs an address that looks public. It exists only in the private network namespace.
PUBLIC_IP = "203.0.113.2"
HUB_ADDRESS = f"{PUBLIC_IP}:7700"


def report(node: Daemon, *arguments: str) -> Any:
    return json.loads(node.run(*arguments, "--json"))


def select(rows: list[Facts], *fields: str) -> list[Facts]:
    return [{field: row[field] for field in fields} for row in rows]


def version_of(build_dir: Path) -> str:
    return str(json.loads(subprocess.check_output([build_dir / "ginnel", "version", "--json"]))["version"])


class Build(releases.Network):
    """A build with tests, whose nodes are in `workdir`. Their clocks start `later` seconds after the fixtures'.

    Needs a private network namespace.
    """

    def __init__(self, build_dir: Path, workdir: Path, later: int = 0) -> None:
        super().__init__(str(build_dir / "ginnel"), str(build_dir / "lib/libskewed_clock.so"), workdir,
                         releases.FROZEN_AT + later)
        self.build_dir = build_dir
        call("ip", "address", "replace", PUBLIC_IP, "dev", "lo")

    def is_at_least(self, *version: int) -> bool:
        return tuple(map(int, version_of(self.build_dir).split(".")[:2])) >= version

    def start(self, node: Daemon, *arguments: str) -> subprocess.Popen[bytes]:
        """Starts a command in the background, with its output in the node's log."""
        with open(node.log, "ab") as log:
            return subprocess.Popen(node.command(*arguments), env=node._environment(),
                                    stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def start_agent(self, name: str, *arguments: str) -> Daemon:
        agent = self.node(name)
        agent.process = self.start(agent, "gossip", "--name", name, "--app", "ginnel", *arguments)
        wait_for(f"{name} starts", lambda: agent.call("members").returncode == 0)
        return agent

    def library(self, action: str, *arguments: str) -> Any:
        """Runs an action of library_user.py with this build's Python module, and returns its result."""
        environment = self.node("any")._environment() | {"PYTHONPATH": str(self.build_dir / "python")}
        result = subprocess.run([sys.executable, Path(__file__).with_name("library_user.py"), action, self.workdir,
                                 *arguments], env=environment, capture_output=True, text=True, check=False,
                                timeout=2 * TIMEOUT)
        assert result.returncode == 0, result.stderr
        return json.loads(result.stdout)
