"""Raw commands for an attached connection (src/api/broker/protocol.h), for tests that bypass the library."""
import json
import struct

SYNC, ACKED, REQUEST, WAITING_REQUEST, DATAGRAM = range(5)  # call kinds
MESSAGES, REQUESTS = range(2)  # topic kinds
CONSUMER = struct.pack("<?IQ", False, 1, 0)  # ends a topic: no observer, one slot, no time limit
NOT_DURABLE = bytes(26)  # an empty wire::Durable, and no report of acceptance
NO_HEADERS = bytes(4)


def upgrade(connection):
    body = json.dumps({"version": 6})
    connection.sendall(f"POST /v1/attach HTTP/1.1\r\nHost: x\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
    assert connection.recv(4096).startswith(b"HTTP/1.1 101")
    return connection


def sized(data):
    return struct.pack("<I", len(data)) + data


def call(kind, peer="", channel="", data=b"", seconds=0):
    return sized(struct.pack("<BQB", 1, 0, kind) + sized(peer.encode()) + sized(channel.encode())
                 + struct.pack("<Q", seconds * 10**9) + sized(data) + NOT_DURABLE + NO_HEADERS)


def subscribe(kind, channel):
    return sized(struct.pack("<BQB", 2, 1 + kind, kind) + sized(channel.encode()) + CONSUMER)


def unlock(number):
    return sized(struct.pack("<BQB", 5, number, 0))
