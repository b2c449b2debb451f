"""Jobs that are running while their producer, their worker or any node changes its version."""
import collections
import contextlib
import itertools
import os
import subprocess
import sys
import time
from pathlib import Path

from support import TESTS_DIR
from support.upgrade.network import eventually
from support.upgrade.workloads import Activity, Workload

PROGRAM = TESTS_DIR / "integration/programs/upgrade_jobs.py"


class Jobs(Workload):
    """An attached producer keeps sending short jobs to an attached worker, and one long job spans each step.

    No job may be lost. The long one may run again only if the worker or its daemon has restarted.
    """

    def __init__(self, producer, worker, exit_stack, workdir):
        self.roles, self.producer, self.worker = {producer: "producer", worker: "worker"}, producer, worker
        self.exit_stack, self.dir, self.numbers = exit_stack, Path(workdir, "jobs"), itertools.count()
        self.ends = (producer.name, worker.name, *self.roles.values())
        self.dir.mkdir()
        self.history = exit_stack.enter_context(open(self.dir / "history.log", "ab"))
        self.processes = {node: self._start(node) for node in self.roles}

    def _start(self, node):
        with open(self.dir / f"{self.roles[node]}.log", "ab") as log:
            process = subprocess.Popen(node.ns.command(sys.executable, "-B", PROGRAM, self.roles[node], node.dir, self.dir),
                                       stdin=subprocess.PIPE, stdout=self.history, stderr=log, bufsize=0,
                                       env=os.environ | {"PYTHONPATH": str(node.build.dir / "python")})
        self.exit_stack.callback(process.kill)
        return process

    def restart(self, node):
        """Kills the node's program, and starts it with the library of the node's version."""
        process = self.processes.pop(node)
        process.kill()
        process.wait()
        self.processes[node] = self._start(node)

    def _text(self):
        for node, process in list(self.processes.items()):
            assert process.poll() is None or self.processes.get(node) is not process, f"the {self.roles[node]} has exited"
        return (self.dir / "history.log").read_text()

    def _times(self, kind):
        """Returns the times of each job's events of this kind."""
        times = collections.defaultdict(list)
        for found, job, seconds in map(str.split, self._text().split("\n")[:-1]):
            if found == kind:
                times[job].append(float(seconds))
        return times

    def _command(self, verb, job, confirmation):
        self.processes[self.producer].stdin.write(f"{verb} {job}\n".encode())
        eventually(f"the producer completes {verb} {job}", lambda: self._times(confirmation)[job])

    @contextlib.contextmanager
    def during(self, step):
        job = f"long-{next(self.numbers)}"
        self._command("send", job, "stored")
        eventually(f"{job} runs", lambda: self._times("started")[job])
        start = time.monotonic()
        yield
        if step.restarted == "worker":
            eventually(f"{job} runs again", lambda: len(self._times("started")[job]) > 1)
        (self.dir / job).touch()
        self._command("flush", job, "flushed")
        assert self._times("finished")[job], f"{job} was lost in: {step.description}"
        if repeats := self._times("started")[job][1:]:
            assert step.restarted in (self.worker.name, "worker"), f"{job} ran again in: {step.description}"
            step.incidents.append(f"the running job started again after {', '.join(f'{t - start:.1f} s' for t in repeats)}")

    def progress(self):
        return {Activity("jobs", self.ends): self._text().count("finished ")}

    def finish(self):
        stored = set(self._times("stored"))
        self._command("flush", "all", "flushed")
        assert not stored - set(self._times("finished")), "jobs were lost"
