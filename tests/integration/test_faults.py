"""Recovery times after hub failures, silent path failures and address changes."""
import os
import threading
import time

import pytest

from support import traffic
from support.checker import CheckerPair
from support.mesh import DIRECT, RELAYED, direct_pair, lab_network

pytestmark = [pytest.mark.netns, pytest.mark.soak]

FAILOVER_SECONDS = 2.0
ROAMED_SECONDS = 1.0
FAILBACK_SECONDS = 5.0  # after the direct path is unblocked
REREGISTER_SECONDS = 3.0
RESTART_PEER_COUNT = 20
MESSAGES = 10_000
MESSAGE_RATE = 100  # per second, so that a fast host does not finish before the last fault
STATUS_LAG_SECONDS = 1.0  # for path.kind to reflect a path switch
DOWN_DETECTION_SECONDS = 5.0  # for a dead node to be reported as down
CHECKER_SECONDS = 300  # for all acknowledged messages, including the faults
FAULT_SECONDS = 3.0  # minimum duration of each fault
DIRECT_AGAIN_SECONDS = 60  # failed hole punching is retried with backoff
RESUMED_SECONDS = 10.0  # for messages to resume after the only relay restarts


def both_ways(a, b):
    return [(a, b), (b, a)]


def longest_gap(flows):
    return max(flow.longest_gap for flow in flows)


def run_after(seconds, function, *arguments):
    """Calls `function` on a thread after a delay. Returns the thread and a list that receives the result."""
    result = []

    def work():
        try:
            result.append(function(*arguments))
        except Exception as error:  # reported by the caller
            result.append(error)
    thread = threading.Timer(seconds, work)
    thread.start()
    return thread, result


# -- hubs -----------------------------------------------------------------------------------------

def test_hub_killed(ginnel):
    """Directly connected peers lose no packets when the hub dies."""
    with direct_pair(ginnel) as (_, mesh, a, b):
        flows = traffic.run(both_ways(a, b), 100, 10, events=[(2, mesh.hubs[0].kill)])
        lost = sum(flow.lost for flow in flows)
        assert lost == 0, f"{lost} packets lost, longest gap {longest_gap(flows):.2f} s"
        kind = a.path_kind(b)
        assert kind in DIRECT, f"the pair is on {kind}"
        hubs = [hub["state"] for hub in a.status()["hubs"]]
        assert "online" not in hubs, f"the dead hub is shown as {hubs} after 8 s"
        print(f"{sum(flow.sent for flow in flows)} packets, none lost, still {kind}")


def test_hub_restart(ginnel):
    """All peers register again promptly after the hub is killed and restarted."""
    with lab_network(ginnel, ["portrestricted"] * RESTART_PEER_COUNT) as (_, mesh):
        hub, peers = mesh.hubs[0], mesh.peers
        assert wait_for_online(hub, peers, 10) is not None, "not all peers were online before"
        hub.kill()
        time.sleep(DOWN_DETECTION_SECONDS + 1)  # long enough for retries to have backed off
        start = time.monotonic()
        hub.up()
        elapsed = wait_for_online(hub, peers, 20)
        recovered = len(online(hub, peers))
        assert elapsed is not None, f"only {recovered} of {len(peers)} came back in 20 s"
        elapsed = time.monotonic() - start
        assert elapsed <= REREGISTER_SECONDS, f"{elapsed:.2f} s until all were back"
        ping = mesh.ping_until_direct(peers[0], peers[-1])
        assert ping.first is not None, f"a new pair does not connect: {ping.lines[-2:]}"
        print(f"{len(peers)} peers back {elapsed:.2f} s after the start")


def online(hub, peers):
    names = {peer.name for peer in peers}
    return {row["name"] for row in hub.status()["peers"] if row["state"] == "online"} & names


def wait_for_online(hub, peers, seconds):
    start = time.monotonic()
    while (now := time.monotonic() - start) < seconds:
        if len(online(hub, peers)) == len(peers):
            return now
        time.sleep(0.05)
    return None


def test_relay_failover(ginnel):
    """Relayed traffic fails over to the second hub when the first one dies."""
    with lab_network(ginnel, ["symmetric", "symmetric"], hubs=2) as (_, mesh):
        a, b = mesh.peers
        assert mesh.ping_until_direct(a, b).first is not None, "never connected"
        via = (a.peer_status(b).get("path") or {}).get("via") or ""
        victim = next((hub for hub in mesh.hubs if hub.name in str(via)), mesh.hubs[0])
        flows = traffic.run(both_ways(a, b), 100, 10, events=[(2, victim.kill)])
        gap = longest_gap(flows)
        assert gap <= FAILOVER_SECONDS, f"{gap:.2f} s without a packet"
        print(f"{victim.name} died, longest gap {gap:.2f} s")


# -- paths ----------------------------------------------------------------------------------------

def test_direct_path_blackholed(ginnel):
    """Traffic fails over to the relay, and returns to the direct path without loss once it recovers."""
    with direct_pair(ginnel) as (world, mesh, a, b):
        sites = world.sites
        flows = traffic.run(both_ways(a, b), 100, 8, events=[(2, lambda: world.block(*sites))])
        gap, lost = longest_gap(flows), max(flow.lost for flow in flows)
        assert gap <= FAILOVER_SECONDS, f"{gap:.2f} s without a packet ({lost} lost)"
        for node, other in both_ways(a, b):
            kind = node.path_kind(other)
            assert kind in RELAYED, f"{node.name} reports {kind} although the direct path is blocked"
        world.unblock(*sites)
        thread, result = run_after(0, mesh.wait_for_kind, a, b, DIRECT, 20)
        flows = traffic.run(both_ways(a, b), 100, 8)
        thread.join()
        recovered, lost = result[0], sum(flow.lost for flow in flows)
        assert isinstance(recovered, float), f"not direct again: {recovered}"
        assert recovered <= FAILBACK_SECONDS + STATUS_LAG_SECONDS, f"direct only {recovered:.2f} s later"
        assert lost == 0, f"{lost} packets lost during failback"
        print(f"longest gap {gap:.2f} s; direct again in {recovered:.2f} s, none lost")


def test_one_direction_blackholed(ginnel):
    """Both sides fail over even though only one direction is blocked."""
    with direct_pair(ginnel) as (world, _, a, b):
        def cut():
            near, far = world.sites
            world.core.run("nft", "add", "element", "inet", "core", "blocked",
                           f"{{ {near.external} . {far.external} }}")
        flows = traffic.run(both_ways(a, b), 100, 8, events=[(2, cut)])
        gap = longest_gap(flows)
        assert gap <= FAILOVER_SECONDS, f"{gap:.2f} s without a packet"
        print(f"longest gap {gap:.2f} s")


def test_idle_path_blackholed(ginnel):
    """A path that failed while idle delays new traffic by no more than the failover time."""
    with direct_pair(ginnel) as (world, _, a, b):
        world.block(*world.sites)
        time.sleep(3)
        flows = traffic.run([(a, b)], 100, 6)
        assert flows[0].longest_gap <= FAILOVER_SECONDS, f"{flows[0].longest_gap:.2f} s without a packet"
        print(f"longest gap {flows[0].longest_gap:.2f} s")


def test_nat_reboot(ginnel):
    """One NAT loses all its mappings during a transfer."""
    with direct_pair(ginnel) as (world, _, a, b):
        flows = traffic.run(both_ways(a, b), 100, 8,
                            events=[(2, lambda: world.rebind(world.sites[0]))])
        gap = longest_gap(flows)
        assert gap <= FAILOVER_SECONDS, f"{gap:.2f} s without a packet"
        print(f"longest gap {gap:.2f} s")


def test_roam(ginnel):
    """A host's address changes during a transfer, and the kernel notifies the daemon."""
    check_address_change(ginnel, ("open", "portrestricted"), ROAMED_SECONDS)


def test_nat_address_change(ginnel):
    """A NAT's public address changes without any notification."""
    check_address_change(ginnel, ("portrestricted", "portrestricted"), FAILOVER_SECONDS)


def check_address_change(ginnel, kinds, max_gap):
    with direct_pair(ginnel, kinds) as (world, _, a, b):
        flows = traffic.run(both_ways(a, b), 100, 10,
                            events=[(2, lambda: world.roam(world.sites[0]))])
        gap = longest_gap(flows)
        assert gap <= max_gap, f"{gap:.2f} s without a packet"
        print(f"longest gap {gap:.2f} s, now {a.path_kind(b)}")


# -- messages -------------------------------------------------------------------------------------

def checker_command(checker, seed, mesh, site, role, name, peer):
    """Returns the command line of a checker, which embeds its own node, in the site's namespace."""
    return site.peers[0].ns.command(
        checker, role, "--dir", os.path.join(mesh.workdir, f"checker-{name}"),
        "--count", str(MESSAGES), "--rate", str(MESSAGE_RATE), "--seed", str(seed), name, peer)


def inject_faults(world, mesh, run):
    """Changes the network after each seventh of the messages, and returns a timeline."""
    hub, sites = mesh.hubs[0], world.sites
    timeline = []

    def wait_for_phase(number, kinds):
        run.wait_for_acked(MESSAGES * number // 7, CHECKER_SECONDS)
        run.wait_for_kind(kinds, DIRECT_AGAIN_SECONDS)

    def sustain_fault(description):
        before, start = run.sender.delivered, time.monotonic()
        time.sleep(FAULT_SECONDS)
        run.wait_for_acked(before + 1, 20)  # delivery must continue during the fault
        timeline.append(f"{description} at {before} ({time.monotonic() - start:.1f} s)")

    wait_for_phase(1, RELAYED)
    world.unblock(*sites)
    start = time.monotonic()
    run.wait_for_kind(DIRECT, DIRECT_AGAIN_SECONDS)
    timeline.append(f"direct at {run.sender.delivered} ({time.monotonic() - start:.1f} s)")
    wait_for_phase(2, DIRECT)
    hub.kill()
    sustain_fault("hub killed")
    hub.up()
    timeline.append(f"hub restarted at {run.sender.delivered}")
    wait_for_phase(3, DIRECT)
    world.block(*sites)
    run.wait_for_kind(RELAYED, 20)
    sustain_fault("cut")
    wait_for_phase(4, RELAYED)
    hub.kill()  # the only remaining path
    time.sleep(FAULT_SECONDS)
    hub.up()
    resumed = time_to_resume(run)
    timeline.append(f"relay restarted at {run.sender.delivered} (resumed in {resumed:.1f} s)")
    wait_for_phase(5, RELAYED)
    world.unblock(*sites)
    wait_for_phase(6, DIRECT)
    world.rebind(sites[0])
    timeline.append(f"NAT rebooted at {run.sender.delivered}")
    return timeline


def time_to_resume(run):
    """Returns the seconds until the next message is acknowledged."""
    before, start = run.sender.delivered, time.monotonic()
    run.wait_for_acked(before + 1, RESUMED_SECONDS)
    return time.monotonic() - start


def test_acked_messages_survive_faults(ginnel, artifact, seed):
    """Every message arrives exactly once and in order."""
    with lab_network(ginnel, ["portrestricted", "portrestricted"]) as (world, mesh):
        world.block(*world.sites)  # start on the relay
        token = mesh.hubs[0].cli("invite", "--uses", "2").strip()
        near, far = world.sites
        check = checker_command(artifact("checker"), seed, mesh, far, "check", "bob", "alice")
        send = checker_command(artifact("checker"), seed, mesh, near, "send", "alice", "bob")
        with CheckerPair(check, send, env=os.environ | {"GINNEL_TOKEN": token}) as run:
            timeline = inject_faults(world, mesh, run)
            result = run.finish(CHECKER_SECONDS)
        print(f"{result}; {', '.join(timeline)}")
