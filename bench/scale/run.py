#!/usr/bin/env python3
"""Measures one hub with simulated peers and with real processes on loopback.

Updates docs/benchmarks.md. The real processes run in a network namespace, which requires root.
"""
import argparse
import os
import re
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(os.path.join(HERE, ".."))
from reporting import environment, table, write_section  # noqa: E402


def collect_stats(command):
    """Runs a command, and returns its NAME VALUE lines and whether it succeeded."""
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    stats = re.findall(r"^(\w+) ([0-9.]+)$", result.stdout, re.M)
    if not stats:
        sys.exit(f"{' '.join(command)}: {result.stdout}{result.stderr}")
    print(result.stdout, file=sys.stderr)
    return {name: float(value) for name, value in stats}, result.returncode == 0


def kib(size):
    return f"{size / 1024:.1f} KiB"


def measure_simulated(options):
    command = [options.simulator, f"--peers={options.simulated}", "--seed=1"]
    stats, converged = collect_stats(command)
    gossip, _ = collect_stats([*command, "--gossip"])
    text = table([f"{options.simulated} simulated peers", "Result"], [
        ("Reconnection after a hub restart", f"{stats['back_s']:.2f} s"),
        ("Reconnection after the hub loses its peer table", f"{stats['back_without_state_s']:.2f} s"),
        ("Hub heap per peer, including gossip", kib(gossip["hub_bytes_per_peer"])),
        ("Update sent to each peer when a node joins", f"{stats['added_row_bytes']:.0f} bytes")])
    return text if converged else f"{text}\n\nThe simulated peers did not converge within 10 s."


def measure_real(options):
    stats, _ = collect_stats(["unshare", "-n", sys.executable, os.path.join(HERE, "processes.py"),
                              os.path.abspath(options.ginnel), str(options.real)])
    return table([f"{options.real} real peers", "Result"], [
        ("Reconnection after a hub restart", f"{stats['reconnect_s']:.2f} s"),
        ("Idle hub CPU, % of a core", f"{stats['cpu_percent']:.2f}"),
        ("Hub memory per peer", kib(stats["hub_bytes_per_peer"])),
        ("`ginnel status --json` on the hub", f"{stats['status_ms']:.0f} ms")])


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--ginnel", default="build/bench/ginnel")
    parser.add_argument("--simulator", default="build/bench/ginnel-sim-scale")
    parser.add_argument("--mesh", default="build/bench/ginnel-sim-mesh")
    parser.add_argument("--simulated", type=int, default=1000, help="number of simulated peers")
    parser.add_argument("--real", type=int, default=200, help="number of real peers")
    parser.add_argument("--mesh-peers", type=int, default=100,
                        help="number of peers in the idle traffic simulation, which is only printed")
    parser.add_argument("--print", action="store_true", help="do not update docs/benchmarks.md")
    options = parser.parse_args()
    paragraphs = [f"Measured on {environment()}, with an initial load average of {os.getloadavg()[0]:.1f}."]
    if options.simulated:
        paragraphs.append(measure_simulated(options))
    if options.real:
        paragraphs.append(measure_real(options))
    print(*paragraphs, sep="\n\n", flush=True)
    if not options.print:
        write_section("hub-scale", *paragraphs)
    if options.mesh_peers:
        subprocess.run([options.mesh, f"--peers={options.mesh_peers}", "--seed=1"], check=False)


if __name__ == "__main__":
    main()
