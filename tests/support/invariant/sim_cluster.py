"""Workers in virtual time. The same seed and calls produce the same history."""
import subprocess

from support.invariant.checker import Limits
from support.invariant.cluster import CERTIFICATE_AGE, Cluster, FaultInjection


class SimCluster(Cluster, FaultInjection):
    has_slow_links = True

    has_virtual_time = True

    def __init__(self, artifact, exit_stack, peers, seed, retain=30, watch_limit=256):
        super().__init__(["hub", *peers], Limits(retain, discovery=15, lateness=3, recovery=120))
        self._simulator = exit_stack.enter_context(subprocess.Popen(
            [artifact("invariant_sim"), str(seed), str(retain), str(watch_limit)],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        self._now = 0
        self.outboxes = dict.fromkeys(self.nodes, "-")
        for node in self.nodes:
            self._control("add", node)
        for node in self.nodes:
            self.set_clock(node, 0)
        self.sleep(0)

    def now(self):
        return self._now

    def sleep(self, seconds):
        self._control("run", round(seconds * 1e6))
        self._simulator.stdin.flush()
        while not (line := self._simulator.stdout.readline()).startswith("now "):
            assert line, f"the simulator exited with status {self._simulator.wait()} after {self._now} s"
            self.history.add_event(line)
        _, now, *counters = line.split()
        self._now = int(now) / 1e9
        self.sent_bytes = {node: int(count) for node, count in (counter.split("=") for counter in counters)}

    def has_exited(self, node):
        program = self.programs[node]
        return program.was_killed or bool(program.close and program.close.result)

    def set_loss(self, node, ratio):
        self._control("loss", node, ratio)

    def set_rate(self, node, bits_per_second):
        """Limits the node's link in both directions, or lifts the limit if it is 0."""
        self._control("rate", node, bits_per_second)

    def set_clock(self, node, offset):
        self._control("clock", node, CERTIFICATE_AGE + offset)

    def allow(self, destinations):
        self._control("allow", *destinations)

    def revoke(self, node):
        self._control("revoke", node)

    def _launch(self, program):
        self._control("start", program.node, program.name)

    def _submit(self, program, line):
        self._control("command", program.node, line)

    def _kill(self, program):
        self._control("kill", program.node)

    def _control(self, *words):
        print(*words, file=self._simulator.stdin)
