"""Admin keys change in three steps, and the root key is on no machine that runs a node."""
import base64
import json
import random
import subprocess
from pathlib import Path

import pytest

from support.daemon import root_key, start_hub, start_peer
from support.polling import TIMEOUT, wait_for

ADD, ROTATE = ("admin", "add"), ("admin", "add", "--replace")


class Network:
    def __init__(self, program, workdir):
        self.hub, self.root, self.files = start_hub(program, workdir), f"{workdir}/root.key", 0
        self.hub.run("admin", "move-root", self.root)
        self.laptop = self.start("laptop")

    def start(self, name):
        node = start_peer(self.hub.program, self.hub.workdir, name, self.hub.run("invite"))
        wait_for(f"{name} registers", node.is_registered)
        return node

    def save(self, text):
        self.files += 1
        path = Path(self.hub.workdir, f"file-{self.files}")
        path.write_text(text)
        return str(path)

    def sign(self, command, request, *flags):
        """Runs where there is no node."""
        return subprocess.run([self.hub.program, "--dir", f"{self.hub.workdir}/none", *command, "--sign", "-", "--root-key",
                               self.root, *flags], input=request, text=True, capture_output=True, timeout=TIMEOUT, check=False)

    def signed(self, node, command, *flags):
        result = self.sign(command, node.run(*command, "--request", *flags), "--yes")
        assert result.returncode == 0, result
        return self.save(result.stdout)

    def active_keys(self):
        keys = json.loads(self.hub.run("admin", "ls", "--json"))["admins"]
        return {key["name"]: key["fingerprint"] for key in keys if key["state"] == "active"}


@pytest.fixture
def net(ginnel, workdir):
    return Network(ginnel, workdir)


def description(result):
    return result.stderr[result.stderr.index("network  "):]


def corrupted(text, field, rng):
    data = bytearray(base64.b64decode(json.loads(text)[field]))
    data[rng.randrange(len(data))] ^= 1 << rng.randrange(8)
    return json.dumps({field: base64.b64encode(data).decode()})


def test_add_remove_and_rotate(net):
    laptop = net.laptop
    request = laptop.call(*ADD, "--request")
    shown = net.sign(ADD, request.stdout)
    assert (shown.returncode, shown.stdout) == (2, "") and description(request) in shown.stderr
    signed = net.save(net.sign(ADD, request.stdout, "--yes").stdout)
    laptop.stop()
    laptop.up(wait_online=True)
    assert "E_DENIED" in laptop.call("invite").stderr
    laptop.run(*ADD, "--import", signed)
    first = net.active_keys()["laptop"]
    assert f"admin key laptop ({first})" in shown.stderr

    remove = ("admin", "remove", "hub-a")
    laptop.run(*remove, "--import", net.signed(laptop, remove, "--keep-all"))
    token = laptop.run("invite")
    laptop.run(*ROTATE, "--import", net.signed(laptop, ROTATE))
    assert "already added" in laptop.call(*ADD, "--import", signed).stderr
    assert list(net.active_keys()) == ["laptop"] and net.active_keys()["laptop"] != first
    start_peer(laptop.program, laptop.workdir, "late", token)
    laptop.run("invite")
    assert not Path(laptop.workdir, "none").exists()


@pytest.mark.parametrize("command, flags", [(ROTATE, ()), (("admin", "remove", "hub-a"), ("--keep-all",))])
def test_import_does_not_silently_void_later_records(net, command, flags):
    before, signed = net.active_keys(), net.signed(net.hub, command, *flags)
    net.hub.run("nodes", "set", "laptop", "role=guest")
    refused = net.hub.call(*command, "--import", signed)
    assert refused.returncode == 2 and "role=guest" in refused.stdout and net.active_keys() == before
    net.hub.run(*command, "--import", signed, "--yes")
    assert net.active_keys() != before


def test_import_checks_the_request_again(net):
    desk = net.start("desk")
    replaced, latest = net.signed(net.laptop, ADD), net.signed(net.laptop, ADD)
    assert "intervened" in net.laptop.call(*ADD, "--import", replaced).stderr
    assert "belongs to" in desk.call(*ADD, "--import", latest).stderr
    desk.run(*ADD, "--import", net.signed(desk, ADD, "--name", "laptop"))
    wait_for("the other key", lambda: "laptop" in net.laptop.run("admin", "ls"))
    assert "E_NAME_TAKEN" in net.laptop.call(*ADD, "--import", latest).stderr


def test_older_file_does_not_undo_a_removal(net):
    remove = ("admin", "remove", net.active_keys()["hub-a"])
    older, newer = (net.signed(net.hub, remove, "--keep-all") for _ in range(2))
    rotation = net.signed(net.hub, ROTATE)
    net.hub.run(*remove, "--import", newer)
    assert "a later removal" in net.hub.call(*remove, "--import", older, "--yes").stderr
    assert "removed meanwhile" in net.hub.call(*ROTATE, "--import", rotation, "--yes").stderr


def test_file_does_only_what_the_command_says(net, ginnel, workdir):
    remove, before = ("admin", "remove", "hub-a"), net.active_keys()
    for node, command, flags in ((net.laptop, ADD, ()), (net.hub, ROTATE, ()), (net.hub, remove, ("--keep-all",))):
        request, signed = node.run(*command, "--request", *flags), net.signed(node, command, *flags)
        for other in {ADD, ROTATE, remove, ("admin", "remove", "other"), (*ADD, "--name", "other")} - {command}:
            assert "E_DENIED" in net.sign(other, request, "--yes").stderr, (command, other)
            assert node.call(*other, "--import", signed, "--yes").returncode != 0, (command, other)
    assert net.active_keys() == before
    Path(workdir, "other").mkdir()
    stray = start_hub(ginnel, f"{workdir}/other")
    assert "E_WRONG_NETWORK" in stray.call(*remove, "--import", signed).stderr
    net.root = root_key(stray)
    assert "E_WRONG_NETWORK" in net.sign(remove, request, "--yes").stderr


def test_altered_files_are_noticed(net):
    rng, before = random.Random(1), net.active_keys()
    request = net.hub.call(*ROTATE, "--request")
    signed = net.sign(ROTATE, request.stdout, "--yes").stdout
    for _ in range(40):
        shown = net.sign(ROTATE, corrupted(request.stdout, "request", rng))
        assert shown.returncode > 0 and description(request) not in shown.stderr
        assert net.hub.call(*ROTATE, "--import", net.save(corrupted(signed, "records", rng)), "--yes").returncode > 0
    assert net.active_keys() == before
    net.hub.run(*ROTATE, "--import", net.save(signed))
