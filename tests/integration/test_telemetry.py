"""Runs the programs of docs/guides/durable-send.md behind NATs, through crashes and an outage."""
import contextlib
import itertools
import os
import re
import signal
import sqlite3
import sys

import pytest

from support import SOURCE_DIR
from support.daemon import Daemon, disable_tun
from support.lab import World
from support.polling import wait_for
from support.program import Program

SCRIPT = [sys.executable, str(SOURCE_DIR / "examples/telemetry.py")]


@pytest.mark.parametrize("language, suffix", [("cpp", "cc"), ("python", "py")])
def test_guide_quotes_the_programs(language, suffix):
    blocks = re.findall(rf"```{language}\n(.*?)```", (SOURCE_DIR / "docs/guides/durable-send.md").read_text(), re.S)
    source = (SOURCE_DIR / f"examples/telemetry.{suffix}").read_text()
    assert blocks and [block for block in blocks if block not in source] == []


@pytest.mark.netns
def test_no_reading_is_lost(artifact, ginnel, workdir, exit_stack):
    world = exit_stack.enter_context(World(["portrestricted", "portrestricted"]))
    field, office = world.sites
    hub = Daemon(ginnel, f"{workdir}/hub")
    with world.hubs[0].ns.entered():
        hub.run("init", "--hub", "--name", "hub", "--public", f"{world.hubs[0].addresses[0]}:7700")
        disable_tun(hub)
        hub.up()
    exit_stack.callback(hub.shut_down)
    environment = dict(os.environ, XDG_STATE_HOME=workdir, GINNEL_TOKEN=hub.invite(2), PYTHONPATH=artifact("python"))
    database, numbers, sensors = f"{workdir}/readings.db", itertools.count(), []
    commands = itertools.cycle([[artifact("examples/telemetry")], [*SCRIPT, "sensor"]])

    def start(site, *command):
        program = Program(site.peers[0].ns.command(*command), environment)
        exit_stack.callback(program.wait, 0)
        return program

    def kill(program):
        program.process.kill()
        assert program.wait() == -signal.SIGKILL, program.describe()

    def start_collector():
        program = start(office, *SCRIPT, "collector", database)
        program.wait_for("collecting")
        return program

    def restart_sensor():
        if sensors:
            kill(sensors[-1])
        sensors.append(start(field, *next(commands), "sensor"))

    def measure():
        """Returns a reading that is stored, while the sensor is still busy with later ones."""
        readings = list(itertools.islice(numbers, 200))
        sensors[-1].send_line("\n".join(map(str, readings)))
        sensors[-1].wait_for(f"stored {readings[50]}")
        return readings[50]

    def collected():
        with contextlib.closing(sqlite3.connect(database, timeout=30)) as connection:
            return [int(value) for value, in connection.execute("SELECT value FROM readings ORDER BY rowid")]

    def wait_for_delivery(reading):
        wait_for(f"reading {reading} arrives", lambda: reading in collected())

    collector = start_collector()
    for _ in range(2):
        restart_sensor()
        wait_for_delivery(measure())
        measure()
        kill(collector)
        reading = measure()
        collector = start_collector()
        wait_for_delivery(reading)
        measure()

    world.cut(field)
    reading = measure()
    restart_sensor()
    measure()
    assert reading not in collected()
    world.rebind(field)
    world.join(field)
    sensors[-1].assert_success()

    stored = {int(line.removeprefix("stored ")) for sensor in sensors for line in sensor.lines}
    readings = collected()
    assert stored - set(readings) == set()
    assert readings == sorted(set(readings))
