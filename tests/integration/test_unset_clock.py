"""A host without a real-time clock boots in 1970.

A peer gets online anyway, and reports its clock. A hub reports the skew with both times, other hubs identify whose
clock is wrong, and it reconnects on its own once the clock is set.
"""
import json
import os
import re
import signal
import time

import pytest

from support.daemon import Daemon, add_hub, join, online_hubs, start_hub
from support.polling import wait_until

HUBS = {"hub-a", "hub-b", "hub-c"}


def set_skew(node, seconds):
    with open(node.dir + ".new", "w", encoding="ascii") as file:
        file.write(str(int(seconds)))
    os.rename(node.dir + ".new", node.dir + ".skew")


@pytest.fixture(scope="module")
def nodes(ginnel, module_workdir):
    first = start_hub(ginnel, module_workdir)
    second, third = add_hub(first, "hub-b"), add_hub(first, "hub-c")
    alice = join(first, "alice")
    alice.up()
    nodes = [first, second, third, alice]
    assert wait_until(lambda: all(online_hubs(node) == HUBS for node in nodes)), "three hubs are connected"
    return {node.status()["self"]["name"]: node for node in nodes}


def test_peer_joins_and_boots_in_1970(nodes, skew_library):
    hub = nodes["hub-b"]
    car = Daemon(hub.program, hub.dir + "-car")
    car.environment = {"LD_PRELOAD": skew_library, "GINNEL_SKEW": car.dir + ".skew"}
    set_skew(car, -time.time())
    car.run("join", "--token-file", "-", "--name", "car", "--no-tun", input=nodes["hub-a"].run("invite"))
    try:
        for _ in range(2):
            car.up()
            assert wait_until(lambda: online_hubs(car) == HUBS), car.status()
            assert wait_until(lambda: car.call("ping", "-c", "1", "alice").returncode == 0)
            assert "its date is 1970-01-01" in car.health("E_CLOCK")["text"]
            car.stop(signal.SIGKILL)
            set_skew(car, -time.time())
        car.up()
        assert wait_until(lambda: online_hubs(car) == HUBS), car.status()
        doctor = json.loads(car.call("doctor", "--json").stdout)["checks"]
        assert any(check["code"] == "E_CLOCK" and "1970-01-01" in check["text"] for check in doctor), doctor
        set_skew(car, 0)
        assert wait_until(lambda: online_hubs(car) == HUBS and not car.health("E_CLOCK"))
        assert wait_until(lambda: not hub.health("E_CLOCK"))
    finally:
        car.run("down")


@pytest.mark.parametrize("name", ["hub-a", "hub-c"])
def test_hub_boots_in_1970(nodes, name, skew_library):
    node, observer = nodes[name], nodes["hub-b"]
    node.stop()
    set_skew(node, -time.time())
    node.environment = {"LD_PRELOAD": skew_library, "GINNEL_SKEW": node.dir + ".skew"}
    up = node.call("up")
    has_both_times = lambda text: "1970-01-01T" in text and re.search(r"2\d{3}-\d\d-\d\dT", text)
    try:
        assert "[E_CLOCK]" in up.stderr or "the local clock is" in up.stderr, up.stderr
        problem = wait_until(lambda: node.health("E_CLOCK"))
        assert problem and has_both_times(problem["text"]), problem
        doctor = json.loads(node.call("doctor", "--json").stdout)["checks"]
        texts = [check["text"] for check in doctor if check["code"] == "E_CLOCK"]
        assert texts and has_both_times(texts[0]), texts
        observed = lambda: str(observer.health("E_CLOCK"))
        assert wait_until(lambda: f"the clock of hub {name} is" in observed()), observed()
        set_skew(node, 0)
        assert wait_until(lambda: online_hubs(node) == HUBS and not node.health("E_CLOCK")), \
            "the node reconnects once its clock is set"
        assert wait_until(lambda: not observer.status()["health"]), "the other hub's warning clears"
    finally:
        node.run("down")
        node.environment = {}
    node.up()
    wait_until(lambda: online_hubs(node) == HUBS)


def test_only_hub_reports_its_own_clock(ginnel, workdir, skew_library):
    hub = start_hub(ginnel, workdir)
    hub.stop()
    hub.environment = {"LD_PRELOAD": skew_library, "GINNEL_SKEW": str(-int(time.time()))}
    hub.call("up")
    try:
        assert "a hub cannot work" in wait_until(lambda: hub.health("E_CLOCK"))["text"]
    finally:
        hub.run("down")
