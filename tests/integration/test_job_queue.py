"""Runs the examples of a job queue, and of a network in one process."""
import itertools
import os
import re
import signal
import subprocess
import sys

import pytest

from support import SANITIZED, SOURCE_DIR
from support.daemon import Daemon
from support.polling import wait_for
from support.process_stats import ProcessStats
from support.program import Program


@pytest.fixture
def start(artifact, workdir, exit_stack):
    commands = {"cc": [artifact("examples/job_queue")], "py": [sys.executable, SOURCE_DIR / "examples/job_queue.py"]}

    def launch(language, *arguments, token=""):
        program = Program([*commands[language], *arguments],
                          dict(os.environ, XDG_STATE_HOME=workdir, GINNEL_TOKEN=token, PYTHONPATH=artifact("python")))
        exit_stack.callback(program.wait, 0)
        return program

    return launch


@pytest.mark.parametrize("hub_language", ["cc", "py"])
def test_job_queue(start, ginnel, workdir, hub_language):
    numbers = itertools.count()

    def run_job(greeting):
        """Returns the name of the worker that ran it."""
        job = f"job{next(numbers)}"
        hub.send_line(job)
        return wait_for(job, lambda: re.search(rf"{greeting}, {job} \(from (\w+)\)", "\n".join(hub.lines)))[1]

    hub = start(hub_language, "hub", "127.0.0.1:0")
    token = wait_for("the token", lambda: hub.lines)[0]
    hub.send_line("=hi")
    ben = start("py", "worker", "ben", token=token)
    ben.wait_for("greeting: hi")
    ben.wait_for("leading")
    assert run_job("hi") == "ben"

    ann = start("cc", "worker", "ann", token=token)
    ann.wait_for("greeting: hi")
    wait_for("the leader discovers the new worker", lambda: run_job("hi") == "ann")
    assert {"ann", "ben"} == {peer["name"] for peer in Daemon(ginnel, f"{workdir}/ginnel/hub").status()["peers"]}

    assert "leading" not in ann.lines
    hub.send_line("=bye")
    ben.process.send_signal(signal.SIGINT)
    ben.assert_success()
    ann.wait_for("leading")
    ann.wait_for("greeting: bye")
    assert run_job("bye") == "ann"

    hub.process.send_signal(signal.SIGINT)
    wait_for("the hub exits while its input is open", lambda: hub.process.poll() is not None)


@pytest.mark.parametrize("hub_language, leader_language", [("cc", "py"), ("py", "cc")])
@pytest.mark.parametrize("jobs", [2000, pytest.param(100_000, marks=pytest.mark.soak)])
def test_memory_is_flat(start, jobs, hub_language, leader_language):
    """The first half of the jobs fills the hub's change log in the long run. The second half may add 2 MiB."""
    hub = start(hub_language, "hub", "127.0.0.1:0")
    token = wait_for("the token", lambda: hub.lines)[0]
    leader = start(leader_language, "worker", "ann", token=token)
    leader.wait_for("leading")
    programs = hub, leader, start(hub_language, "worker", "ben", token=token)
    samples, step = [], jobs // 10
    for first in range(0, jobs, step):
        names, seen = {f"job{number}" for number in range(first, first + step)}, len(hub.lines)
        hub.send_line("\n".join(names))
        while names:
            results = wait_for("a result", lambda: hub.lines[seen:])
            seen += len(results)
            names -= {result.split()[1] for result in results}
        samples.append([ProcessStats(program.process.pid).resident_mib() for program in programs])
        print(f"{first + step} jobs: hub, leader and worker use {samples[-1]} MiB")
    for program, sizes in zip(programs, zip(*samples)):
        assert program.process.poll() is None, program.errors
        assert SANITIZED or sizes[-1] <= max(sizes[:5]) + 2, (program.process.args, sizes)


def test_network_in_one_process(artifact, workdir):
    no_privileges = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"] if os.geteuid() == 0 else []
    assert subprocess.check_output([*no_privileges, artifact("examples/network"), workdir], timeout=60) == b"hello, alice\n"
