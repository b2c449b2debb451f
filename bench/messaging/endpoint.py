"""The Python version of endpoint.cc, for the systems `python` and `pyzmq` with one server."""
import functools
import statistics
import sys
import threading
import time


class Counter:
    def __init__(self):
        self.count = 0

    def add(self, _):
        self.count += 1

    def reply(self, _):
        return b"%-64d" % self.count


class Ginnel:
    def __init__(self, directory):
        import ginnel
        self.node = ginnel.Node.open(dir=directory)

    def serve(self, counter):
        self.node.on_message("python", counter.add)
        self.node.on_request("count", counter.reply)
        print("ready", flush=True)
        self.node.run()

    def connect(self, data):
        """Returns a function that sends `data`."""
        while self.request(b"") and any(peer.via for peer in self.node.diagnostics().peers() if peer.name == "python-0"):
            time.sleep(0.05)
        return functools.partial(self.node.send, "python-0", "python", data, None)

    def request(self, data):
        return self.node.request("python-0", "count", data, 30).data


class PyZmq:
    def __init__(self, host):
        self.host = host

    @functools.cache
    def socket(self, kind):
        import zmq
        socket = zmq.Context.instance().socket(getattr(zmq, kind))
        socket.curve_secretkey = secret = b"benchmark" * 4 + b"0000"
        address = f"tcp://{self.host}:{5700 + (kind in ('REQ', 'REP'))}"
        if kind in ("PULL", "REP"):
            socket.curve_server = True
            socket.bind(address)
        else:
            socket.curve_publickey = socket.curve_serverkey = zmq.curve_public(secret)
            socket.connect(address)
        return socket

    def serve(self, counter):
        receive, rep = self.socket("PULL").recv, self.socket("REP")

        def respond():
            while True:
                rep.send(counter.reply(rep.recv()))

        threading.Thread(target=respond, daemon=True).start()
        print("ready", flush=True)
        while True:
            counter.add(receive())

    def connect(self, data):
        return functools.partial(self.socket("PUSH").send, data)

    def request(self, data):
        req = self.socket("REQ")
        req.send(data)
        return req.recv()


def send_rate(system, data, seconds):
    send, before = system.connect(data), int(system.request(b"?"))
    start, count = time.monotonic(), 0
    while time.monotonic() - start < seconds:
        for _ in range(100):
            send()
        count += 100
    while int(system.request(b"?")) != before + count:
        time.sleep(0.001)
    return count / (time.monotonic() - start)


def median_rtt(system, data, seconds):
    samples, end = [], time.monotonic() + seconds
    while (before := time.monotonic()) < end:
        system.request(data)
        samples.append(time.monotonic() - before)
    return statistics.median(samples)


def main(name, target, role, _):
    system = {"python": Ginnel, "pyzmq": PyZmq}[name](target)
    if role == "server":
        system.serve(Counter())
    system.connect(b"")
    print("ready", flush=True)
    for command, size, seconds in map(str.split, sys.stdin):
        measure = {"send": send_rate, "request": median_rtt}[command]
        print(measure(system, bytes(int(size)), float(seconds)), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
