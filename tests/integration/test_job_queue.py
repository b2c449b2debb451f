"""Runs the programs of docs/guides/job-queue.md, and the example of a network in one process."""
import itertools
import os
import re
import signal
import subprocess
import sys

import pytest

from support import SOURCE_DIR
from support.daemon import Daemon
from support.polling import wait_for
from support.program import Program


@pytest.mark.parametrize("language, suffix", [("cpp", "cc"), ("python", "py")])
def test_tutorial_quotes_the_programs(language, suffix):
    blocks = re.findall(rf"```{language}\n(.*?)```", (SOURCE_DIR / "docs/guides/job-queue.md").read_text(), re.S)
    source = (SOURCE_DIR / f"examples/job_queue.{suffix}").read_text()
    assert blocks and [block for block in blocks if block not in source] == []


@pytest.mark.parametrize("hub_language", ["cc", "py"])
def test_job_queue(artifact, ginnel, workdir, exit_stack, hub_language):
    commands = {"cc": [artifact("examples/job_queue")], "py": [sys.executable, SOURCE_DIR / "examples/job_queue.py"]}
    numbers = itertools.count()

    def start(language, *arguments, token=""):
        program = Program([*commands[language], *arguments],
                          dict(os.environ, XDG_STATE_HOME=workdir, GINNEL_TOKEN=token, PYTHONPATH=artifact("python")))
        exit_stack.callback(program.wait, 0)
        return program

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


def test_network_in_one_process(artifact, workdir):
    no_privileges = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"] if os.geteuid() == 0 else []
    assert subprocess.check_output([*no_privileges, artifact("examples/network"), workdir], timeout=60) == b"hello, alice\n"
