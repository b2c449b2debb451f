"""Workers and daemons as real processes on loopback. Packet loss needs a private network namespace."""
import json
import os
import subprocess
import sys
import time
from pathlib import Path

from support import TESTS_DIR
from support.daemon import join, start_hub
from support.invariant.checker import Limits
from support.invariant.cluster import CERTIFICATE_AGE, Cluster, FaultInjection
from support.polling import TIMEOUT
from support.ports import free_port

PYTHON_WORKER = TESTS_DIR / "integration/programs/invariant/worker.py"


class WorkerProcesses(Cluster):
    """Runs each worker as a process. A subclass provides the network."""

    def __init__(self, nodes, exit_stack, workdir, retain=30):
        super().__init__(nodes, Limits(retain, discovery=15, lateness=10, recovery=2 * TIMEOUT))
        self._exit_stack, self._workdir = exit_stack, Path(workdir)
        self._processes, self._partial_line = {}, ""
        self._output = exit_stack.enter_context(open(self._workdir / "history", "ab"))
        self._events = exit_stack.enter_context(open(self._workdir / "history", encoding="ascii"))

    def now(self):
        return time.monotonic()

    def sleep(self, seconds):
        time.sleep(seconds)
        *lines, self._partial_line = (self._partial_line + self._events.read()).split("\n")
        for line in lines:
            self.history.add_event(line)

    def has_exited(self, node):
        program, status = self.programs[node], self._processes[node].poll()
        assert not status or program.was_killed, f"{program.name} exited with status {status}"
        return status is not None

    def _spawn(self, program, command, environment):
        with open(self._workdir / f"{program.node}-worker.log", "ab") as log:
            process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=self._output, stderr=log, bufsize=0,
                                       env=os.environ | environment)
        self._exit_stack.callback(process.kill)
        self._processes[program.node] = process

    def _submit(self, program, line):
        assert not self.has_exited(program.node)
        self._processes[program.node].stdin.write(f"{line}\n".encode())

    def _kill(self, program):
        self._processes[program.node].kill()
        self._processes[program.node].wait()


class ProcessCluster(WorkerProcesses, FaultInjection):
    """`modes` maps the name of each peer to the mode of its workers. Those in `on_demand` watch no list of nodes."""

    def __init__(self, artifact, exit_stack, workdir, modes, retain=30, on_demand=()):
        self._modes = {"hub": "attached", **modes}
        super().__init__(self._modes, exit_stack, workdir, retain)
        self._artifact, self._loss = artifact, {}

        hub = start_hub(artifact("ginnel"), workdir, "hub")
        self._states = {"hub": hub} | {node: join(hub, node) for node in modes}
        self._ports = {node: free_port() for node in modes}
        for node, port in self._ports.items():
            self._states[node].run("config", "set", "node.listen", f"127.0.0.1:{port}")
        self._ports["hub"] = int(hub.run("config", "get", "node.listen").strip('"\n').rpartition(":")[2])
        hub.stop()
        for node, state in self._states.items():
            state.run("config", "set", "network.retain", f"{retain}s")
            if node in on_demand:
                state.run("config", "set", "network.watch_limit", "0")
            state.environment = {"LD_PRELOAD": artifact("lib/libskewed_clock.so"), "GINNEL_SKEW": f"{state.dir}.skew"}
            self.set_clock(node, 0)
            self.outboxes[node] = f"{state.dir}.outbox"
            if self._modes[node].startswith("attached"):
                self.daemons[node] = state
                state.up()

    def set_loss(self, node, ratio):
        self._loss[node] = round(100 * ratio)
        rules = [f"udp {field} {self._ports[name]} numgen random mod 100 <= {percent - 1} drop"
                 for name, percent in self._loss.items() if percent for field in ("sport", "dport")]
        if rules:
            rules.append("meta l4proto tcp drop")  # TCP fallback would bypass the fault
        script = ["table inet invariant", "delete table inet invariant", "table inet invariant {", "chain input {",
                  "type filter hook input priority 0", *rules, "}", "}", ""]
        subprocess.run(["nft", "-f", "-"], input="\n".join(script), text=True, check=True)

    def set_clock(self, node, offset):
        staged = self._workdir / "skew"
        staged.write_text(str(CERTIFICATE_AGE + offset))
        staged.replace(self._states[node].environment["GINNEL_SKEW"])

    def allow(self, destinations):
        rules = self._workdir / "rules.toml"
        rules.write_text(f'[[allow]]\nfrom = ["*"]\nto = {json.dumps(destinations)}\nwhat = ["*"]\n')
        self.daemons["hub"].run("policy", "apply", rules)
        self.daemons["hub"].run("policy", "confirm")

    def revoke(self, node):
        self.daemons["hub"].run("revoke", node)

    def _launch(self, program):
        mode, state = self._modes[program.node], self._states[program.node]
        is_python = mode.endswith(("python", "asyncio"))
        worker = [sys.executable, PYTHON_WORKER] if is_python else [self._artifact("invariant_worker")]
        self._spawn(program, [*worker, program.name, mode, state.dir],
                    state.environment | {"PYTHONPATH": self._artifact("python")})
