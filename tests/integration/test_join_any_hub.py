"""A node joins through any hub of its token's network, whether or not the token lists it."""
import base64
import json
import os
import signal
import socket
import struct
import threading
from pathlib import Path

import pytest

from support.daemon import Daemon, add_hub, online_hubs, start_hub, start_peer
from support.netns import call
from support.polling import TIMEOUT, wait_for
from support.ports import free_port


def address(node):
    return node.status()["self"]["listen"][0].removeprefix("udp://")


def join(node, token, *flags):
    return node.call("join", "--token-file", "-", "--name", node.name, "--no-tun", *flags, input=token)


def assert_registers(node, hub):
    node.up()
    wait_for(f"{node.name} registers", lambda: hub in online_hubs(node))
    node.shut_down()


def present_certificate(node):
    """Returns an address that answers one STUN request with the certificate of `node`, as a hub would with its own."""
    chain = base64.b64decode(json.loads(Path(node.dir, "state/enrollment.json").read_text())["chain"])
    mapped_address = struct.pack("!HHHHI", 0x0020, 8, 1, 1, 1)
    attributes = mapped_address + struct.pack("!HH", 0xC61E, len(chain)) + chain + bytes(-len(chain) % 4)
    sock = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    sock.bind(("127.0.0.1", 0))

    def answer():
        with sock:
            request, client = sock.recvfrom(2048)
            sock.sendto(struct.pack("!HH", 0x0101, len(attributes)) + request[4:20] + attributes, client)

    threading.Thread(target=answer, daemon=True).start()
    return f"127.0.0.1:{sock.getsockname()[1]}"


class Network:
    """The tokens list only the first hub, which has crashed."""

    def __init__(self, program, workdir):
        self.program, self.workdir = program, workdir
        first = start_hub(program, workdir)
        self.token, self.single_use = first.invite(100), first.invite(1)
        self.ephemeral = first.run("invite", "--ephemeral").strip()
        self.hub = add_hub(first, "hub-b")
        wait_for("the hubs connect", lambda: online_hubs(self.hub) == {"hub-a", "hub-b"})
        self.peer = start_peer(program, workdir, "peer", self.token)
        first.stop(signal.SIGKILL)
        self.via = address(self.hub)

    def node(self, name, *hubs):
        node = Daemon(self.program, os.path.join(self.workdir, name))
        os.mkdir(node.dir, 0o700)
        with open(os.path.join(node.dir, "ginnel.toml"), "w", encoding="ascii") as file:
            file.write(f"[network]\nhubs = {list(hubs)}\n")
        return node


@pytest.fixture(scope="module")
def network(ginnel, module_workdir):
    return Network(ginnel, module_workdir)


def test_command_takes_further_addresses(network):
    node = network.node("flag")
    assert "E_HUB_UNREACHABLE" in join(node, network.token, "--timeout", "1").stderr
    result = join(node, network.token, "--via", f"127.0.0.1:{free_port()}", "--via", network.via)
    assert result.returncode == 0, result.stderr
    assert_registers(node, "hub-b")


def test_configured_hubs_are_tried(network):
    node = network.node("configured", network.via)
    result = join(node, network.token)
    assert result.returncode == 0, result.stderr
    assert_registers(node, "hub-b")


def test_library_takes_further_addresses(api, network, workdir):
    for name, token in (("stored", network.token), ("ephemeral", network.ephemeral)):
        with api.Node.join(token, name, f"{workdir}/{name}", via=[network.via]) as node:
            assert node.wait_online(TIMEOUT)
    with pytest.raises(api.GinnelError) as caught:
        api.Node.join(network.token, "typo", f"{workdir}/typo", via="no-port")
    assert caught.value.code == api.Code.USAGE


def test_the_terms_of_the_token_still_apply(network):
    assert join(network.node("first"), network.single_use, "--via", network.via).returncode == 0
    result = join(network.node("second"), network.single_use, "--via", network.via, "--timeout", "4")
    assert "E_TOKEN_USED" in result.stderr, result.stderr


def test_only_a_hub_of_the_network_is_accepted(network, hub):
    other_key, impostor = "A" * 42 + "E=", present_certificate(network.peer)
    result = join(network.node("misled"), network.token, "--timeout", "3", "--via", address(hub),
                  "--via", impostor, "--via", f"{other_key}@{network.via}")
    assert "E_HUB_UNREACHABLE" in result.stderr, result.stderr
    assert f"refused {address(hub)}: certificate belongs to a different network" in result.stderr
    assert f"refused {network.via}: the hub has a different key" in result.stderr
    assert f"refused {impostor}: not a hub" in result.stderr
    assert "misled" not in hub.run("nodes") + network.hub.run("nodes")


def test_hub_at_a_new_address(hub, workdir):
    token, moved = hub.invite(1), f"127.0.0.1:{free_port()}"
    hub.shut_down()
    hub.run("config", "set", "node.listen", moved)
    hub.run("config", "set", "hub.public", moved)
    hub.up()
    node = Daemon(hub.program, f"{workdir}/alice")
    result = join(node, token, "--via", moved)
    assert result.returncode == 0, result.stderr
    assert_registers(node, "hub-a")


def test_an_address_that_the_hub_does_not_advertise_is_kept(hub, workdir):
    local = address(hub)
    hub.shut_down()
    hub.run("config", "set", "hub.public", f"127.0.0.1:{free_port()}")
    hub.up()
    node = Daemon(hub.program, f"{workdir}/alice")
    result = join(node, hub.invite(1), "--via", local)
    assert result.returncode == 0, result.stderr
    assert_registers(node, "hub-a")


def test_a_dead_address_does_not_delay_a_rejection(hub, workdir):
    """With this timeout, a command that waits for the dead address would outlast the test's own."""
    token = hub.invite(1)
    assert join(Daemon(hub.program, f"{workdir}/alice"), token).returncode == 0
    result = join(Daemon(hub.program, f"{workdir}/bob"), token, "--via", f"127.0.0.1:{free_port()}", "--timeout", "3600")
    assert "E_TOKEN_USED" in result.stderr, result.stderr


@pytest.mark.root
@pytest.mark.requires("nft")
def test_without_udp(ginnel, workdir, private_network):
    network = Network(ginnel, workdir)
    call("nft", "add table inet t; add chain inet t c { type filter hook input priority 0; }; "
                "add rule inet t c meta l4proto udp drop")
    result = join(network.node("alice"), network.token, "--via", network.via)
    assert result.returncode == 0, result.stderr
