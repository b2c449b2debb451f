"""Checks where packets go in the lab."""
import contextlib
import socket
import struct
import threading

TIMEOUT = 40  # seconds


def family_of(address):
    return socket.AF_INET6 if ":" in address else socket.AF_INET


def can_ping(ns, address, *options):
    return " 1 received" in ns.run("ping", "-nc1", "-W0.3", *options, address, check=False)


def observed_source(client, server, address, size=0):
    """Downloads `size` bytes over TCP, and returns the source address that the server saw."""
    family = family_of(address)
    with server.socket(family, socket.SOCK_STREAM) as listener, \
            client.socket(family, socket.SOCK_STREAM) as outgoing:
        listener.bind((address, 0))
        listener.listen()
        listener.settimeout(TIMEOUT)
        outgoing.settimeout(TIMEOUT)
        outgoing.connect(listener.getsockname())
        accepted, source = listener.accept()
        with accepted:
            sender = threading.Thread(target=accepted.sendall, args=(bytes(size),), daemon=True)
            sender.start()
            outgoing.makefile("rb").read(size)
            sender.join()
        return source[0]


def route_states(node, subnet):
    return {r["via"]: r["state"] for r in node.json("route", "ls")["routes"] if r["range"] == subnet}


def query_dns(ns, server, name, tcp=False, port=53):
    """Returns the last four bytes of the response as an address, or None on failure."""
    query = struct.pack(">6H", 7, 0x100, 1, 0, 0, 0) + b"".join(
        bytes([len(label)]) + label.encode() for label in name.split(".")) + b"\0\0\1\0\1"
    with ns.socket(family_of(server), socket.SOCK_STREAM if tcp else socket.SOCK_DGRAM) as client, \
            contextlib.suppress(OSError):
        client.settimeout(0.5)
        client.connect((server, port))
        client.send((struct.pack(">H", len(query)) if tcp else b"") + query)
        return socket.inet_ntoa(client.recv(512)[-4:])
    return None
