"""Messages, files and tunneled TCP arrive intact over a link that drops, duplicates and reorders packets."""
import os
import socket
import subprocess
import threading

import pytest

from support.emulated_link import EmulatedLink
from support.mesh import Mesh

pytestmark = pytest.mark.netns

LINK = "delay=10 rate=50 loss=3 burst=0.2:20 reorder=1:5 duplicate=1"
MESSAGES = 200
FILE_BYTES = 1_000_000
TCP_BYTES = 500_000  # enough that some packets are always lost
TIMEOUT = 60  # seconds; each test takes only a few on an idle host
PORT = 9000


@pytest.fixture(scope="module")
def link(artifact):
    with EmulatedLink(artifact("ginnel-link"), LINK) as link:
        yield link


@pytest.fixture(scope="module")
def mesh(ginnel, link):
    with Mesh(ginnel, link) as mesh:
        assert not mesh.peers[0].failure
        yield mesh


@pytest.fixture
def hub(mesh):
    return mesh.hubs[0]


@pytest.fixture
def peer(mesh):
    return mesh.peers[0]


@pytest.fixture(autouse=True)
def check_packets_were_lost(link):
    yield
    report = link.report()
    lost = report["uplink"]["lost"] + report["downlink"]["lost"]
    assert lost > 0, "the link dropped no packets, so the test proves nothing"


def test_messages(hub, peer):
    reader = hub.start("sub", "--consume", "news", "-n", str(MESSAGES), stdout=subprocess.PIPE, text=True)
    lines = "".join(f"number {i}\n" for i in range(MESSAGES))
    peer.cli("msg", hub.name, "-", "--channel", "news", "--ack", text=lines, timeout=TIMEOUT)
    output, _ = reader.communicate(timeout=TIMEOUT)
    numbers = [line.split()[-1] for line in output.splitlines()]
    assert numbers == [str(i) for i in range(MESSAGES)], numbers


def test_file(mesh, hub, peer):
    source, inbox = os.path.join(mesh.workdir, "data"), os.path.join(mesh.workdir, "inbox")
    data = os.urandom(FILE_BYTES)
    with open(source, "wb") as out:
        out.write(data)
    receiver = hub.start("recv", "-n", "1", inbox, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
    peer.cli("send", source, hub.name, timeout=TIMEOUT)
    _, warnings = receiver.communicate(timeout=TIMEOUT)
    assert (receiver.returncode, warnings) == (0, "")
    with open(os.path.join(inbox, "data"), "rb") as received:
        assert received.read() == data, "the file is corrupted"


def test_tcp(hub, peer):
    data, received = os.urandom(TCP_BYTES), bytearray()
    with hub.ns.socket(socket.AF_INET, socket.SOCK_STREAM) as listener, \
            peer.ns.socket(socket.AF_INET, socket.SOCK_STREAM) as client:
        listener.settimeout(TIMEOUT)
        client.settimeout(TIMEOUT)
        address = next(a for a in hub.addresses if "." in a)
        listener.bind((address, PORT))
        listener.listen()
        client.connect((address, PORT))
        server, _ = listener.accept()

        def send():
            client.sendall(data)
            client.shutdown(socket.SHUT_WR)

        sender = threading.Thread(target=send)
        sender.start()
        with server:
            server.settimeout(TIMEOUT)
            while chunk := server.recv(1 << 16):
                received += chunk
        sender.join()
    assert received == data, f"TCP delivered {len(received)} of {len(data)} bytes"
