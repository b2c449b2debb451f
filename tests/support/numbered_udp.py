"""A steady stream of numbered UDP packets between two nodes, in both directions."""
import collections
import contextlib
import socket
import threading

from support.polling import wait_for

PORT = 5600
SO_RCVBUFFORCE = 33


class NumberedUdp(contextlib.AbstractContextManager):
    """Sends 1,300 bytes each way every 20 ms, which is more than one copy holds."""

    def __init__(self, near, far):
        self.sent, self.arrivals, self.stopping = 0, [collections.Counter(), collections.Counter()], threading.Event()
        self.sockets = []
        for node in (near, far):
            with node.ns.entered():
                end = socket.socket(type=socket.SOCK_DGRAM)
            end.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 1 << 22)
            end.bind((node.addresses[0], PORT))
            end.setblocking(False)
            self.sockets.append(end)
        self.thread = threading.Thread(target=self.run)
        self.thread.start()

    def run(self):
        while not self.stopping.wait(0.02):
            for end, other, arrivals in zip(self.sockets, reversed(self.sockets), self.arrivals):
                end.sendto(b"\x80" + self.sent.to_bytes(4, "big") + bytes(1295), other.getsockname())
                with contextlib.suppress(BlockingIOError):
                    while True:
                        arrivals[int.from_bytes(end.recv(2000)[1:5], "big")] += 1
            self.sent += 1

    def wait_for_packets(self, count):
        """Returns the numbers of the next `count` packets, once a later one has arrived at each end."""
        numbers = range(self.sent, self.sent + count)
        wait_for("packets", lambda: all(max(dict(arrivals), default=0) > numbers.stop for arrivals in self.arrivals))
        return numbers

    def assert_delivered_once(self, numbers):
        wait_for("every packet", lambda: all(arrivals[number] for arrivals in self.arrivals for number in numbers))
        assert [max(dict(arrivals).values()) for arrivals in self.arrivals] == [1, 1]

    def __exit__(self, *_):
        self.stopping.set()
        self.thread.join()
        for end in self.sockets:
            end.close()
