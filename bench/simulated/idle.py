"""Simulates the traffic of an idle peer. ginnel-sim-mesh breaks it down by message type."""
import re
import subprocess
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parent.parent))
from reporting import argument_parser, parse_options, save  # noqa: E402


def megabytes_per_day(options, *flags):
    command = [options.build / "ginnel-sim-mesh", "--peers=3", "--hubs=3", "--minutes=10", *flags]
    return float(re.match(r"peer: ([\d.]+) MB/day", subprocess.check_output(command, text=True))[1])


def main():
    options = parse_options(argument_parser(__doc__))
    save(options, f"A peer uses {megabytes_per_day(options):.1f} MB per day, "
                  f"or {megabytes_per_day(options, '--metered'):.1f} MB with `network.metered`.")


if __name__ == "__main__":
    main()
