"""Generates load with ping and iperf3, and records when losses and stalls occur."""
import json
import re
import subprocess
import time

from support.polling import wait_for

PING_INTERVAL = 0.01
REPLY_TIMEOUT = 3.0  # seconds
IPERF_GRACE_SECONDS = 20  # allowed beyond the transfer's duration
SEQ_MODULUS = 1 << 16  # ICMP sequence numbers have 16 bits


class Ping:
    """A background ping."""

    def __init__(self, label, ns, target, path):
        self.label, self.ns, self.target, self.path = label, ns, target, path
        self.sent = self.duplicates = 0
        self.lost = []  # approximate Unix send times of the unanswered requests

    def start(self):
        with open(self.path, "wb") as out:
            self.process = subprocess.Popen(
                self.ns.command("ping", "-n", "-D", "-i", str(PING_INTERVAL), "-W",
                                str(REPLY_TIMEOUT), self.target),
                stdin=subprocess.DEVNULL, stdout=out, stderr=subprocess.STDOUT)
        self.started = time.time()

    def stop(self):
        if self.process.poll() is None:
            self.process.send_signal(2)  # SIGINT makes ping print its summary
        self.process.wait(10)
        with open(self.path, encoding="ascii", errors="replace") as file:
            self._read(file.read())

    def _read(self, text):
        total = re.search(r"(\d+) packets transmitted", text)
        self.sent = int(total[1]) if total else 0
        self.duplicates = text.count("(DUP!)")
        replies, last = {}, 0
        for timestamp, printed in re.findall(r"^\[([\d.]+)\] .*icmp_seq=(\d+) .*time=", text, re.M):
            # Unwrap the sequence number.
            step = (int(printed) - last + SEQ_MODULUS // 2) % SEQ_MODULUS - SEQ_MODULUS // 2
            last += step
            replies[last] = float(timestamp)
        # Skip the last requests, whose replies may have been in flight.
        timestamp = self.started
        for sequence in range(1, self.sent - round(REPLY_TIMEOUT / PING_INTERVAL) + 1):
            if sequence in replies:
                timestamp = replies[sequence]
            else:
                self.lost.append(timestamp)


class Transfer:
    """An iperf3 TCP stream, paced by the kernel.

    Bursts would overflow wireguard-go's socket buffer while it waits for a CPU, and drop pings too.
    """

    def __init__(self, label, client, server, target, seconds, mbit, port):
        self.label = label
        listen = server.command("iperf3", "-s", "-1", "-B", target, "-p", str(port))
        self.server = subprocess.Popen(listen, stdin=subprocess.DEVNULL,
                                       stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        wait_for("iperf3 listens", lambda: server.run("ss", "-Hltn", f"sport = :{port}"))
        send = ["iperf3", "-J", "-c", target, "-p", str(port), "-t", str(seconds), "--fq-rate",
                f"{mbit}M", "--connect-timeout", "5000"]
        self.started, self.seconds = time.time(), seconds
        self.client = subprocess.Popen(client.command(*send), stdin=subprocess.DEVNULL,
                                       stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def finish(self):
        remaining = self.started + self.seconds + IPERF_GRACE_SECONDS - time.time()
        try:
            text, _ = self.client.communicate(timeout=max(1, remaining))
        except subprocess.TimeoutExpired:
            text = '{"error": "timed out"}'
        for process in (self.client, self.server):
            if process.poll() is None:
                process.kill()
            process.wait()
        report = json.loads(text)
        self.error = report.get("error", "")
        end = report.get("end", {})
        self.bytes = end.get("sum_received", {}).get("bytes", 0)
        self.retransmits = end.get("sum_sent", {}).get("retransmits", 0)
        # Unix (start, end) times of the intervals without progress.
        self.stalls = [(self.started + i["sum"]["start"], self.started + i["sum"]["end"])
                       for i in report.get("intervals", [])
                       if i["sum"]["bytes"] == 0 and i["sum"]["seconds"] > 0.5]


def udp_receive_drops(ns):
    """Returns how many datagrams this namespace dropped because a receive buffer was full."""
    with ns.entered(), open("/proc/thread-self/net/snmp", encoding="ascii") as file:
        names, values = (line.split() for line in file if line.startswith("Udp:"))
    return int(values[names.index("RcvbufErrors")])
