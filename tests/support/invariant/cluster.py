"""What the simulated and the real network have in common."""
import abc
import contextlib

import pytest

from support.invariant import checker
from support.invariant.history import Fault, History

SUBSCRIBE_VERBS = {"data": "on_message", "news": "on_message", "work": "on_request", "pipe": "on_stream"}
CHANNELS = {"send": "data", "send_acked": "data", "send_master": "data", "publish": "news", "request": "work",
            "request_waiting": "work", "stream": "pipe", "send_durable": "data"}
# Clocks jump ahead by this many seconds after enrollment. A slow clock would reject younger certificates.
CERTIFICATE_AGE = 3600
STREAM_SILENCE = 15 * 60


class Cluster(abc.ABC):
    """A node named "hub" and its peers, each of which runs one worker at a time. Times are in seconds."""

    has_virtual_time = False

    def __init__(self, nodes, limits):
        self.nodes, self.limits, self.history = list(nodes), limits, History()
        self.programs = {}  # the latest on each node
        self.daemons = {}  # of the nodes whose workers attach
        self.outboxes = {}  # paths, for the nodes that have a disk
        self.sent_bytes = {}  # of the nodes whose traffic is counted

    def start(self, node):
        self.programs[node] = self.history.add_program(node)
        self._launch(self.programs[node])
        if node in self.outboxes:
            self.command(node, "open_outbox", self.outboxes[node])

    def command(self, node, verb, target="-", *, channel=None, size=32, seconds=0):
        """Queues a command. The returned object collects its events during sleep()."""
        program = self.programs[node]
        command = self.history.add_command(program, verb, target, channel or CHANNELS.get(verb, "-"), size, seconds)
        self._submit(program, command.line)
        return command

    def subscribe(self, node, channel, delay=0, style="inline", concurrency=1):
        return self.command(node, SUBSCRIBE_VERBS[channel], style, channel=channel, size=concurrency, seconds=delay)

    def close(self, node, linger=10):
        self.programs[node].close = self.command(node, "close", seconds=linger)
        return self.programs[node].close

    def kill(self, node):
        self.programs[node].killed_at = self.now()
        self._kill(self.programs[node])

    @contextlib.contextmanager
    def fault(self, kind, node):
        """Records the duration of the block as a fault."""
        fault = Fault(kind, node, self.now())
        self.history.faults.append(fault)
        yield
        fault.end = self.now()

    def wait_until(self, condition, interval=0.05):
        deadline = self.now() + self.limits.recovery
        while not (is_met := condition()) and self.now() < deadline:
            self.sleep(interval)
        return is_met

    def results(self, commands):
        """Waits for the commands, and returns the set of their results."""
        self.wait_until(lambda: all(command.result for command in commands))
        return {command.result for command in commands}

    def check(self, other_violations=(), counts_bytes=True):
        """Lets every wait end, closes all programs and checks the history."""
        # Only silence ends the streams of a node that never returns, which takes too long in real time.
        lost = {node for node, program in self.programs.items() if not program.is_running}
        lost |= {fault.node for fault in self.history.faults if fault.kind == "revoked"}
        self.wait_until(lambda: not any(checker.unfinished(self.history, lost)), interval=1)
        found = [*other_violations, *checker.unfinished(self.history, lost)]  # closing would hide these
        if self.has_virtual_time and any(checker.unfinished(self.history)):
            self.sleep(STREAM_SILENCE)
            self.wait_until(lambda: not any(checker.unfinished(self.history)), interval=1)
            found += checker.unfinished(self.history)
        for node, program in self.programs.items():
            if program.is_running:
                self.close(node)
        self.wait_until(lambda: all(map(self.has_exited, self.programs)))
        found += [("a program does not exit", node) for node in self.programs if not self.has_exited(node)]
        self.sleep(0)
        found += checker.violations(self.history, self.limits)
        if counts_bytes:
            found += checker.check_bytes(self.history, self.sent_bytes, self.now())
        if found:
            pytest.fail(checker.describe(self.history, dict.fromkeys(found)), pytrace=False)

    @abc.abstractmethod
    def now(self):
        """Returns the time on the workers' monotonic clock."""

    @abc.abstractmethod
    def sleep(self, seconds):
        """Lets time pass, and adds the new events to the history."""

    @abc.abstractmethod
    def has_exited(self, node):
        """Returns whether the node's next program can start."""

    @abc.abstractmethod
    def _launch(self, program):
        """Starts a worker without waiting for it."""

    @abc.abstractmethod
    def _submit(self, program, line):
        """Passes a command to a worker."""

    @abc.abstractmethod
    def _kill(self, program):
        """Ends a worker as SIGKILL does."""


class FaultInjection(abc.ABC):
    """What a Schedule needs from its cluster in addition."""
    has_slow_links = False  # if set, there is a set_rate()

    @abc.abstractmethod
    def set_loss(self, node, ratio):
        """Drops this ratio of the node's packets, in both directions."""

    @abc.abstractmethod
    def set_clock(self, node, offset):
        """Offsets the node's wall clock from that of the others."""

    @abc.abstractmethod
    def allow(self, destinations):
        """Replaces the access rules. The hub must be running."""

    @abc.abstractmethod
    def revoke(self, node):
        """The hub must be running."""
