"""Ginnel and serf members in one gossip cluster must converge on the same view.

Views are compared field by field: name, address, state, tags.
"""
import base64
import json
import os
import random
import subprocess
import time

import pytest

from support.gossip_churn import Churn
from support.gossip_lab import CONT, STOP, GinnelMember, GossipLab, Serf, step, wait_within

pytestmark = [pytest.mark.root, pytest.mark.requires("ip", "serf")]

# A broadcast may miss a member, which then waits for its next push/pull (every 30 s, staggered).
JOIN_SECONDS = 120
SPREAD_SECONDS = 120
DETECTION_SECONDS = 120  # a probe, the longest suspicion timeout with two confirmations, and gossip
REJOIN_SECONDS = 300  # a reconnect is attempted every 15 s with probability 0.5
PROTOCOLS = (2, 3, 4, 5)
# The time between two changes, and the duration of churn before views are compared.
CHURN_INTERVAL = 0.5
ROUND_SECONDS = 120
SETTLE_SECONDS = 150


def alive(members):
    return {m.name: "alive" for m in members}


def mixed_cluster(lab, profile="lan"):
    """Starts one serf per protocol version and three Ginnel members; one of each has no compression."""
    serfs = [lab.add(Serf, f"s{protocol}") for protocol in PROTOCOLS]
    ours = [lab.add(GinnelMember, f"g{i}") for i in range(3)]
    for serf, protocol in zip(serfs, PROTOCOLS):
        serf.start(join=serfs[0] if serf is not serfs[0] else None, protocol=protocol,
                   profile=profile, compress=protocol != 4, tags=[f"role=p{protocol}"])
    ours[0].start(join=serfs[1], preset=profile)
    ours[1].start("--no-compression", join=serfs[0], preset=profile, tags=["zone=b", "role=web"])
    ours[2].start("--app", "serf", join=ours[0], preset=profile)
    return serfs, ours


# A broadcast does not always reach every member, so callers retry queries and key operations.
def serf_acks(serf, name):
    _, text = serf.rpc("query", "-format=json", "-timeout=4s", name)
    return set(json.loads(text)["Acks"] or [])


def our_acks(member, name):
    _, text = member.cli("query", name, "--timeout", "4", "--json")
    lines = [json.loads(line) for line in text.splitlines()]
    acks = {line["from"] for line in lines if line["event"] == "ack"}
    assert lines[-1] == {"v": 1, "event": "done", "acks": len(acks), "responses": 0}, \
        f"the last line is {lines[-1]}"
    return acks


def check_response(serf, member):
    def responses():
        return json.loads(serf.rpc("query", "-format=json", "-timeout=2s", "echo", "hello")[1])["Responses"]

    with subprocess.Popen([member.lab.ginnel, "reply", "--dir", member.dir, "--query", "echo", "--", "cat"]) as responder:
        try:
            wait_within("serf receives our response", 60, lambda: responses() == {member.name: "hello"})
        finally:
            responder.terminate()


def check_events_and_queries(serfs, ours):
    serfs[3].rpc("event", "deploy", "v1")
    for member in ours:
        wait_within(f"{member.name} receives serf's event", SPREAD_SECONDS,
                    lambda m=member: [e for e in m.find_events("event") if e["name"] == "deploy"])
        data = base64.b64decode(member.find_events("event")[0]["data"])
        assert data == b"v1", f"{member.name} received {data}"
    monitor = subprocess.Popen(["serf", "monitor", f"-rpc-addr={serfs[0].ip}:7373"],
                               stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    try:
        names = {m.name for m in serfs + ours}
        wait_within("serf's query is acknowledged by all", 60,
                    lambda: serf_acks(serfs[2], "uptime") == names)
        for member in ours:
            assert [e for e in member.find_events("query") if e["name"] == "uptime"], \
                f"{member.name} did not report the query"
        wait_within("our query is acknowledged by all", 60, lambda: our_acks(ours[1], "load") == names)
        ours[2].cli("event", "greet", "hello")
        seen = ""
        while "greet" not in seen:
            line = monitor.stdout.readline()
            assert line, "serf monitor ended"
            seen += line
    finally:
        monitor.kill()
        monitor.wait()


def check_refutation(stopped, watcher):
    """A paused member must be suspected, and must refute the suspicion when it resumes."""
    mark, own_mark = len(watcher.events), len(getattr(stopped, "events", ()))
    stopped.signal(STOP)
    try:
        wait_within(f"{stopped.name} is suspected", DETECTION_SECONDS,
                    lambda: watcher.find_events("suspect", stopped.name, mark))
    finally:
        stopped.signal(CONT)
    wait_within(f"{stopped.name} is alive again", SPREAD_SECONDS,
                lambda: watcher.find_events("alive", stopped.name, mark) or
                watcher.find_events("join", stopped.name, mark))
    if isinstance(stopped, Serf):
        wait_within(f"{stopped.name} logs its refutation", SPREAD_SECONDS,
                    lambda: stopped.logged("memberlist: Refuting a"))
    if isinstance(stopped, GinnelMember):
        wait_within(f"{stopped.name} reports its refutation", SPREAD_SECONDS,
                    lambda: stopped.find_events("refute", since=own_mark))


@pytest.fixture
def lab(ginnel, workdir, private_network):
    return GossipLab(ginnel, workdir)


def test_plain(lab):
    serfs, ours = mixed_cluster(lab)
    everyone = alive(serfs + ours)
    lab.converge(everyone, JOIN_SECONDS)
    step("7 members converge, protocols 2 to 5, views equal")
    for member in ours:
        entries = {entry["name"]: entry for entry in member.members()["members"]}
        assert entries["s4"]["vsn"] == [1, 5, 2, 2, 5, 4], f"{member.name}: {entries['s4']['vsn']}"
        assert member.members()["app"] == "serf", f"{member.name} is not in serf mode"

    ours[0].cli("tags", "role=db", "zone=a")
    serfs[2].rpc("tags", "-set", "zone=c")
    wait_within("tags spread", SPREAD_SECONDS,
                lambda: serfs[0].view()["g0"][2] == {"role": "db", "zone": "a"} and
                ours[2].view()["s4"][2] == {"role": "p4", "zone": "c"})
    lab.converge(everyone, SPREAD_SECONDS)
    step("tags propagate in both directions")

    check_events_and_queries(serfs, ours)
    check_response(serfs[3], ours[0])
    step("events and queries both ways")

    for stopped in (serfs[3], ours[2]):
        check_refutation(stopped, ours[0])
    lab.converge(everyone, SPREAD_SECONDS)
    step("stopped members are suspected and refute")

    serfs[1].leave()
    ours[1].leave()
    left = everyone | {"s3": "left", "g1": "left"}
    lab.converge(left, SPREAD_SECONDS)
    step("leaves are seen as left by both")

    serfs[2].kill()
    ours[2].kill()
    dead = left | {"s4": "failed", "g2": "failed"}
    lab.converge(dead, DETECTION_SECONDS)
    fail = wait_within("g0 reports the failure", SPREAD_SECONDS, lambda: ours[0].find_events("fail", "s4"))
    assert fail[0]["by"], f"no event names the member that declared s4 failed: {fail}"
    step("kill -9 is seen as failed by both")

    serfs[0].rpc("force-leave", "g2")
    lab.converge(dead | {"g2": "left"}, SPREAD_SECONDS)
    ours[0].cli("members", "--force-leave", "s4")
    lab.converge(dead | {"g2": "left", "s4": "left"}, SPREAD_SECONDS)
    step("force-leave turns failed into left for both")

    # A serf that starts while others return can miss their joins; see repeat_lost_joins().
    ours[2].start(join=serfs[0])
    ours[1].start(join=serfs[0], tags=["zone=b", "role=web"])
    lab.converge(everyone | {"s3": "left", "s4": "left"}, JOIN_SECONDS, lambda _, name: name in ("s3", "s4"))
    serfs[2].start(join=serfs[0], protocol=4, compress=False, tags=["role=p4"])
    serfs[1].start(join=serfs[0], protocol=3, tags=["role=p3"])
    lab.converge(everyone, JOIN_SECONDS)
    step("restarted members are alive again")


def key(byte):
    return base64.b64encode(bytes([byte] * 32)).decode()


def write_secret(path, text):
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w") as out:
        out.write(text)
    return path


def remove_key(member, file):
    """Succeeds once all members respond. On a retry, those without the key report an error."""
    code, text = member.cli("keyring", "--remove", file, "--json", check=False)
    response = json.loads(text)
    return code == 0 or response["answered"] == response["members"]


def cluster_wide_keys(member):
    code, text = member.cli("key", "ls", "--json", check=False)
    entries = json.loads(text)["keys"]
    return entries if code == 0 and all(entry["members"] == 6 for entry in entries) else None


def test_keys(lab):
    old, new = key(1), key(2)
    serfs = [lab.add(Serf, f"s{i}") for i in range(3)]
    ours = [lab.add(GinnelMember, f"g{i}") for i in range(3)]
    for serf in serfs:
        keyring = write_secret(os.path.join(lab.workdir, serf.name + ".ring"), json.dumps([old]))
        serf.start(join=serfs[0] if serf is not serfs[0] else None, keyring=keyring, profile="lan",
                   compress=serf is not serfs[1])
    files = {}
    for member in ours:  # one uses serf's keyring format
        text = json.dumps([old]) if member is ours[1] else old + "\n"
        files[member] = write_secret(os.path.join(lab.workdir, member.name + ".keys"), text)
        args = ["--no-compression"] if member is ours[2] else []
        member.start(*args, join=serfs[0], key_file=files[member], preset="lan")
    everyone = alive(serfs + ours)
    lab.converge(everyone, JOIN_SECONDS)
    step("an encrypted cluster of 6 converges")

    for operation in ("-install", "-use"):
        wait_within(f"serf keys {operation}", 60,
                    lambda o=operation: serfs[0].rpc("keys", f"{o}={new}")[0] == 0)
    new_file = write_secret(os.path.join(lab.workdir, "new"), new + "\n")
    old_file = write_secret(os.path.join(lab.workdir, "old"), old + "\n")
    wait_within("key removal", 60, lambda: remove_key(ours[0], old_file))
    for member in ours:
        wait_within(f"{member.name} has only the new key", SPREAD_SECONDS,
                    lambda m=member: new in open(files[m]).read() and old not in open(files[m]).read())
        assert os.stat(files[member]).st_mode & 0o777 == 0o600, "the key file must stay private"
    assert json.load(open(files[ours[1]])) == [new], "the key file must stay in serf's format"
    text = wait_within("all members respond to serf keys -list", 60,
                       lambda: (result := serfs[1].rpc("keys", "-list"))[0] == 0 and result[1])
    assert new in text and old not in text, f"serf keys -list: {text}"
    entries = wait_within("key ls covers all six members", 60, lambda: cluster_wide_keys(ours[2]))
    assert len(entries) == 1, f"key ls: {entries}"
    assert new not in json.dumps(entries), "key ls must not reveal keys"
    wait_within("installation of an existing key", 60,
                lambda: ours[2].cli("keyring", "--install", new_file, check=False)[0] == 0)
    step("a key rotation started by serf and finished by Ginnel reaches all members")

    serfs[2].kill()
    lab.converge(everyone | {"s2": "failed"}, DETECTION_SECONDS)
    keyless = lab.add(GinnelMember, "keyless").start(join=serfs[0])
    wait_within("a member without the key fails to join", JOIN_SECONDS,
                lambda: keyless.find_events("join_failed"))
    assert keyless.view().keys() == {"keyless"}, "a member joined without the key"
    keyless.kill()
    step("a member without the key stays out")


@pytest.mark.parametrize("profile", ["local", "wan"])
def test_profiles(lab, profile):
    serfs, ours = mixed_cluster(lab, profile)
    everyone = alive(serfs + ours)
    lab.converge(everyone, 2 * JOIN_SECONDS)  # the wan profile has half as many push/pulls
    serfs[2].kill()
    ours[2].kill()
    lab.converge(everyone | {"s4": "failed", "g2": "failed"}, 240)
    step(f"profile {profile}: views agree on joins and failures")


def test_rejoin(lab):
    """A seed leaves and restarts without a join address, so the others must reconnect to it."""
    seed, serf = lab.add(Serf, "seed").start(), lab.add(Serf, "s1")
    member = lab.add(GinnelMember, "g0")
    serf.start(join=seed)
    member.start(join=seed)
    everyone = alive([seed, serf, member])
    lab.converge(everyone, JOIN_SECONDS)
    seed.leave()
    lab.converge(everyone | {"seed": "left"}, SPREAD_SECONDS)
    seed.start()
    lab.converge(everyone, REJOIN_SECONDS)
    step("the restarted serf seed has rejoined")


def run_churn(lab, seconds, seed):
    """Runs rounds of random churn. The views must converge after each round."""
    rng = random.Random(seed)
    churn = Churn(lab, rng, CHURN_INTERVAL)
    start, rounds = time.monotonic(), 0
    while not rounds or time.monotonic() - start < seconds:
        rounds += 1
        churn.run(min(ROUND_SECONDS, seconds))
        churn.settle()
        lab.converge({m.name: s for m, s in churn.state.items()}, SETTLE_SECONDS, churn.may_lack)
        step(f"round {rounds}, seed {seed}: {churn.summary()}; views equal")
        churn.restart_departed()
        lab.converge(alive(churn.state), SETTLE_SECONDS)
        step(f"round {rounds}: all members restarted, views equal")


def test_churn(lab, seed):
    run_churn(lab, ROUND_SECONDS, seed)


@pytest.mark.soak
def test_long_churn(lab, soak_seconds, seed):
    run_churn(lab, soak_seconds, seed)
