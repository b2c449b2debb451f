"""Builds a lab of three hubs and seven peers behind NATs, and runs browser.mjs on alice's host.

OUTPUT_DIR must contain node_modules/playwright-core. Screenshots are saved there.
"""
import json
import os
import random
import subprocess
import threading
import time
from pathlib import Path

import pytest

from support import SOURCE_DIR
from support.lab import World
from support.mesh import Mesh

pytestmark = [pytest.mark.netns, pytest.mark.soak, pytest.mark.requires("node")]

OUTPUT_DIR = str(SOURCE_DIR / "build/page")
WARMUP_SECONDS = 300  # of traffic before the web UI is opened
KINDS = ["samelan", "portrestricted", "open", "symmetric", "fullcone", "open"]
NAMES = ["hub-a", "hub-b", "hub-c", "alice", "nas", "bob", "db", "ship", "carol", "laptop"]
FLOWS = [("nas", "alice", 20), ("alice", "db", 7), ("bob", "alice", 3), ("nas", "db", 2), ("bob", "db", 2),
         ("carol", "db", 2), ("bob", "ship", 2), ("bob", "carol", 2)]


def shape_links(world):
    """Adds different delays and some loss, and forces one pair of sites onto the relay."""
    home, bob, _, ship, carol, _ = world.sites
    world.block(home, ship)
    for site, seconds in ((home, 0.008), (bob, 0.024), (ship, 0.13), (carol, 0.045)):
        world.delay(site, seconds)
    world.loss(ship, 1)


def start_traffic(source, target, mean):
    """Sends datagrams through the tunnel at a rate that drifts around `mean` per 100 ms."""
    sink, sender = target.ns.socket(), source.ns.socket()
    sink.bind((target.addresses[0], 0))

    def send(count):
        for _ in range(36000):
            count = max(0, count + random.gauss(0, mean / 14) + (mean - count) / 150)
            for _ in range(int(count)):
                try:
                    sender.sendto(bytes(1200), sink.getsockname())
                except OSError:  # its node was killed
                    return
            time.sleep(0.1)
    threading.Thread(target=send, args=[mean], daemon=True).start()


def generate_activity(mesh):
    for a, b, mean in FLOWS:
        start_traffic(mesh.node(a), mesh.node(b), mean)
    mesh.node("db").cli("tags", "app=postgres", "zone=eu-1")
    mesh.node("db").cli("route", "add", "172.30.0.0/24")
    mesh.node("hub-a").cli("nodes", "set", "db", "role=db")
    mesh.node("laptop").cli("down")
    mesh.node("hub-a").cli("wg", "export", "phone", "--via", "alice", "--endpoint", "203.0.113.10:7700")


def test_web_ui_in_a_browser(ginnel, artifact):
    with open(os.path.join(OUTPUT_DIR, "crowd.jsonl"), "wb") as lines:
        subprocess.run([artifact("page_crowd")], stdout=lines, check=True)
    with World(KINDS, hubs=3) as world:
        for host, name in zip(world.hubs + world.peers, NAMES):
            host.name = name
        shape_links(world)
        with Mesh(ginnel, world, hubs=3, network="home") as mesh:
            generate_activity(mesh)
            time.sleep(WARMUP_SECONDS)
            nodes = {node.name: {"dir": node.dir, "pid": node.process.pid} for node in mesh.hubs + mesh.peers}
            lab = json.dumps({"ginnel": ginnel, "outputDir": OUTPUT_DIR, "nodes": nodes})
            script = Path(__file__).with_name("browser.mjs")
            subprocess.run(mesh.node("alice").ns.command("node", script, lab), check=True)


def test_web_ui_with_10000_nodes(artifact):
    with World(["open"]) as world:
        host = world.peers[0].ns
        with subprocess.Popen(host.command(artifact("page_large"), "127.0.0.1:7780"), stdout=subprocess.PIPE) as server:
            try:
                url = server.stdout.readline().decode().strip()
                script = Path(__file__).with_name("browser_large.mjs")
                subprocess.run(host.command("node", script, OUTPUT_DIR, url), check=True)
            finally:
                server.kill()
