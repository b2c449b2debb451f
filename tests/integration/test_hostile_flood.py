"""Floods a hub and a peer with hostile datagrams.

Half come from outsiders: random bytes and mutated packets of live sessions. The other half are mutated messages
encrypted by an insider with a valid certificate. The test checks that:

- both daemons stay responsive and shut down cleanly
- outsiders get only STUN responses and cookie replies
- each daemon's RSS grows by at most 4 MiB after the first fifth of the flood
- new nodes can enroll during the flood, which lasts until they have
- the insiders stay connected, so that their packets really are decrypted and parsed

The soak variant attacks the hub's local API at the same time.
"""
import json
import os
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from support import SANITIZED, SOURCE_DIR
from support.daemon import Daemon, start_hub, start_peer
from support.local_api_attacks import attack_local_api
from support.ports import free_port

GROWTH_MAX = 4 << 20
JOINS = 8


def read_until(flood, prefix):
    for line in flood.stdout:
        if line.startswith(prefix):
            return line.split(maxsplit=1)[-1].strip()
    raise RuntimeError(f"the flood exited before printing {prefix}: {flood.wait()}")


def join_during_flood(ginnel, directory, token, flood):
    """Enrolls nodes while the flood runs, and returns its statistics."""
    with flood.stdin:  # the flood does not end while this is open
        for number in range(JOINS):
            read_until(flood, "at ")
            node = Daemon(ginnel, os.path.join(directory, f"newcomer{number}"))
            node.run("join", "--token-file", token, "--no-tun", "--name", node.name)
    return next((json.loads(line) for line in flood.stdout if line.startswith("{")), None)


def check_results(result, nodes):
    assert result is not None, "the flood printed no statistics"
    for node in nodes:
        assert node.status(), node.name
        code = node.stop()
        assert code == 0, f"{node.name}: {code}"
    # Also allowed: a response to a captured, unmodified initiation that the target had not accepted before.
    assert result["wrong"] == 0, f"outsiders got unexpected responses: {result}"
    for name, node in (("hub", nodes[0]), ("peer", nodes[1])):
        stats = result[name]
        growth = stats["end_bytes"] - stats["warm_bytes"]
        assert 0 < stats["warm_bytes"] and (SANITIZED or growth <= GROWTH_MAX), \
            f"the {name}'s RSS grew by {growth >> 10} KiB from {stats['warm_bytes'] >> 10} KiB"
        assert (stats["insider_lives"] >= 2 and stats["insider_attacks"] >= stats["sent"] // 5
                and stats["insider_pings"] >= 2), f"too little insider traffic reached the {name}: {stats}"
        log_bytes = os.path.getsize(node.log)
        assert log_bytes <= GROWTH_MAX, f"the {name}'s log grew to {log_bytes >> 10} KiB"


@pytest.mark.parametrize("datagrams, requests", [
    (200_000, 0),
    pytest.param(10_000_000, 1_000_000, marks=pytest.mark.soak),
])
def test_flood(ginnel, artifact, workdir, seed, datagrams, requests):
    hub = start_hub(ginnel, workdir, "hub")
    token = Path(workdir, "token")
    token.write_text(hub.invite(uses=JOINS + 1))
    flood = subprocess.Popen(
        [artifact("tests/hostile_flood"), "--corpora", SOURCE_DIR / "tests/fuzz/corpus", "--token", token,
         "--datagrams", str(datagrams), "--seed", str(seed)],
        text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    victim = start_peer(ginnel, workdir, "victim", read_until(flood, "token "), "--listen", f"127.0.0.1:{free_port()}")
    nodes = [hub, victim]
    read_until(flood, "attached")
    flood.stdin.write(f"{hub.process.pid} {victim.process.pid}\n")
    flood.stdin.flush()
    listeners = [subprocess.Popen(node.command("sub", "--consume"), stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
                 for node in nodes]
    with ThreadPoolExecutor() as pool:
        future = pool.submit(join_during_flood, ginnel, workdir, token, flood)
        if requests:
            # The token and the insider identify the hub by its session key.
            attack_local_api(hub, "victim", requests, seed, skip={"key/rotate"})
        result = future.result()
    exited = [listener for listener in listeners if listener.poll() is not None]
    assert not exited, (
        "subscribers exited during the flood: " +
        "".join(f"exit {listener.returncode}: {listener.stderr.read()}" for listener in exited))
    check_results(result, nodes)
