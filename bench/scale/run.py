#!/usr/bin/env python3
"""A thousand peers on one hub in the simulator, and two hundred real ones on loopback.

    bench/scale/run.py --ginnel build/bench/ginnel --simulator build/bench/ginnel-sim-scale
                       --mesh build/bench/ginnel-sim-mesh [--simulated 1000] [--real 200]

Writes the section between its markers in docs/benchmarks.md (--print: only to stdout). The real ones
run in a network namespace of their own, without TUN devices; needs root.
"""
import argparse
import os
import platform
import re
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.join(HERE, "../..")
sys.path.insert(0, os.path.join(HERE, ".."))
import page  # noqa: E402
BEGIN, END = "<!-- bench/scale begin -->", "<!-- bench/scale end -->"


def figures(command):
    """NAME VALUE lines of a program, and whether it held its bounds."""
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    out = dict(re.findall(r"^(\w+) ([0-9.]+)$", done.stdout, re.M))
    if not out:
        sys.exit(f"{' '.join(command)}: {done.stdout}{done.stderr}")
    return {name: float(value) for name, value in out.items()}, done.returncode == 0


def kib(bytes_):
    return f"{bytes_ / 1024:.1f} KiB"


def simulated_rows(peers, out, gossip):
    snapshot = out["snapshot_bytes"]
    return [
        ("bytes per changed row and receiver: known ones restart", "400",
         f"{out['changed_row_bytes']:.0f}"),
        ("bytes per changed row and receiver: newcomers", "400", f"{out['added_row_bytes']:.0f}"),
        (f"full snapshot of {peers} rows", f"{370 * peers / 1000:.0f} KB",
         f"{snapshot / 1000:.0f} KB"),
        (f"hub killed and started: {peers} are back after", "10 s", f"{out['back_s']:.2f} s"),
        ("the same, the hub has forgotten its peers", "10 s",
         f"{out['back_without_state_s']:.2f} s, over {out['back_without_state_spread_s']:.2f} s"),
        ("of them at most in 50 ms", "-", f"{100 * out['back_without_state_busiest_share']:.1f} %"),
        ("heap of the hub per peer, without gossip", "8 KiB", kib(out["hub_bytes_per_peer"])),
        ("heap of the hub per peer, gossip included", "8 KiB", kib(gossip["hub_bytes_per_peer"])),
        ("a peer hears while idle", "-", f"{out['idle_bytes_per_second']:.1f} bytes/s"),
        ("the hub's status, without JSON", "50 ms", f"{out['status_ms']:.1f} ms"),
    ]


def real_rows(peers, out):
    return [
        (f"hub killed and started: {peers} are back after", "5 s", f"{out['back_s']:.2f} s"),
        ("CPU of the hub, idle, % of a core", "2", f"{out['cpu_percent']:.2f}"),
        ("growth of the hub's process per peer", "-", kib(out["hub_bytes_per_peer"])),
        ("memory of a peer's process", "-", f"{out['peer_kib']:.0f} KiB"),
        ("`ginnel status --json` at the hub, median", "50 ms", f"{out['status_ms']:.0f} ms"),
    ]


def rows_text(rows):
    return ["| | at most | measured |", "|---|---|---|",
            *(f"| {name} | {bound} | {value} |" for name, bound, value in rows), ""]


def make(options):
    load = os.getloadavg()[0]
    commit = subprocess.run(["git", "rev-parse", "--short", "HEAD"], cwd=ROOT, capture_output=True,
                            text=True, check=True).stdout.strip()
    lines = [f"`./dev bench scale`: {os.cpu_count()} cores, Linux "
             f"{platform.release().split('-')[0]}, commit {commit}; load average before {load:.1f}.",
             ""]
    if options.simulated:
        peers = options.simulated
        command = [options.simulator, f"--peers={peers}", "--seed=1"]
        out, held = figures(command)
        gossip, _ = figures([*command, "--gossip"])  # its bounds are for bytes without gossip
        lines += [f"In the simulator, real node code: {peers} peers behind NATs on one hub "
                  f"(`ginnel-sim-scale --peers={peers} --seed=1`). All bounds held: {held}.", "",
                  *rows_text(simulated_rows(peers, out, gossip))]
    if options.real:
        command = ["unshare", "-n", sys.executable, os.path.join(HERE, "real.py"),
                   os.path.abspath(options.ginnel), str(options.real)]
        out, _ = figures(command)
        lines += [f"{options.real} processes without TUN on loopback "
                  f"(`bench/scale/real.py build/bench/ginnel {options.real}`).", "",
                  *rows_text(real_rows(options.real, out))]
    if options.mesh_peers:
        done = subprocess.run([options.mesh, f"--peers={options.mesh_peers}", "--seed=1"],
                              capture_output=True, text=True, check=False)
        lines += [f"Gossip on a mesh (`ginnel-sim-mesh --peers={options.mesh_peers} --seed=1`):", "",
                  "```", done.stdout.strip(), "```"]
    return "\n".join(lines).strip()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--ginnel", default="build/bench/ginnel")
    parser.add_argument("--simulator", default="build/bench/ginnel-sim-scale")
    parser.add_argument("--mesh", default="build/bench/ginnel-sim-mesh")
    parser.add_argument("--simulated", type=int, default=1000)
    parser.add_argument("--real", type=int, default=200)
    parser.add_argument("--mesh-peers", type=int, default=1000)
    parser.add_argument("--print", action="store_true")
    options = parser.parse_args()
    text = make(options)
    print(text)
    if not options.print:
        page.write_section(BEGIN, END, "## Scale", text)


main()
