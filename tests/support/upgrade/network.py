"""A network in the lab, each of whose nodes can run another build."""
import subprocess
from pathlib import Path
from typing import NamedTuple

from support.lab import World
from support.mesh import PORT, Node
from support.polling import wait_for

RECOVERY_SECONDS = 120


class Build(NamedTuple):
    name: str
    dir: Path


class Member(Node):
    def __init__(self, build, ns, workdir, name, public_address=None):
        super().__init__(None, ns, workdir, name)
        self.public_address = public_address  # of a hub
        self.install(build)

    def install(self, build):
        """Selects the build for the processes that start from now on."""
        self.build, self.binary = build, str(build.dir / "ginnel")

    def role_flags(self):
        if not self.public_address:
            return []
        return ["--hub", "--listen", f"0.0.0.0:{PORT}", "--public", f"{self.public_address}:{PORT}"]

    def join(self, token, *flags):
        self.cli("join", "--token-file", "-", "--name", self.name, "--timeout", "50", *self.role_flags(), *flags, text=token)

    def call(self, *arguments):
        """Runs a command that may fail, and returns the CompletedProcess."""
        process = self.start(*arguments, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        output, errors = process.communicate(timeout=RECOVERY_SECONDS)
        return subprocess.CompletedProcess(arguments, process.returncode, output, errors)

    def reaches(self, other):
        return self.call("ping", other.name, "--count", "1").returncode == 0

    def identity(self):
        status = self.status()["self"]
        return status["id"], status["name"], status["addresses"]

    def health_codes(self):
        return {item["code"] for item in self.status()["health"]}


def eventually(description, condition):
    return wait_for(description, condition, RECOVERY_SECONDS)


class Network:
    """Hubs, the daemons `alice` and `bob`, which need a relay to reach each other, and the embedded node `app`."""

    def __init__(self, build, hubs, exit_stack, workdir):
        world = exit_stack.enter_context(World(["portrestricted"] * 4, hubs=hubs + 1))
        world.block(*world.sites[:2])
        self.workdir, self.phone_ns, self.guest_host = workdir, world.peers[3].ns, world.hubs[-1]
        self.hubs = [Member(build, host.ns, workdir, host.name, host.addresses[0]) for host in world.hubs[:-1]]
        self.hub = self.hubs[0]
        self.alice, self.bob, self.app = (Member(build, host.ns, workdir, name)
                                          for host, name in zip(world.peers, ("alice", "bob", "app")))
        self.daemons = [*self.hubs, self.alice, self.bob]
        self.members = [*self.daemons, self.app]
        self.uses_shared_secret = False

    def start_with_tokens(self):
        self.hub.cli("init", "--name", self.hub.name, *self.hub.role_flags())
        self.hub.up()
        for node in self.members[1:]:
            node.join(self.invite(self.hub, node))
            if node in self.daemons:
                node.up()

    def start_with_secret(self):
        self.uses_shared_secret = True
        self.hub.cli("key", "new", "-o", f"{self.workdir}/secret")
        for node in self.members:
            self.init_with_secret(node)
        for node in self.daemons:
            node.up()

    def init_with_secret(self, node):
        Path(node.dir).mkdir()
        Path(node.dir, "ginnel.toml").write_text(
            f'[network]\nsecret_file = "{self.workdir}/secret"\nhubs = ["{self.hub.public_address}:{PORT}"]\n')
        node.cli("init", "--name", node.name, *node.role_flags())

    @staticmethod
    def invite(admin, node):
        if not node.public_address:
            return admin.cli("invite")
        return admin.cli("invite", "--hub", "--name", node.name)

    def guest(self, build, name, is_hub=False):
        """Returns a further node, which has not joined. All guests share one host."""
        return Member(build, self.guest_host.ns, self.workdir, name, self.guest_host.addresses[0] if is_hub else None)
