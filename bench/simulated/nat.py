"""Simulates the time to a direct path. ginnel-sim-nat prints the matrix for all NAT kinds."""
import subprocess
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parent.parent))
from reporting import argument_parser, parse_options, save, table  # noqa: E402

KINDS = {"open": "No NAT", "portrestricted": "Home router", "cgnat": "Carrier NAT", "symmetric": "Symmetric NAT",
         "cgnatsym": "Symmetric carrier NAT"}


def main():
    parser = argument_parser(__doc__)
    parser.add_argument("--runs", type=int, default=10)
    options = parse_options(parser, runs=1)
    rows = []
    for kind, label in KINDS.items():
        command = [options.build / "ginnel-sim-nat", f"--runs={options.runs}", f"--row={kind}"]
        header, _, row = (map(str.strip, line.split("|"))
                          for line in subprocess.check_output(command, text=True).splitlines())
        cells = dict(zip(header, row))
        rows.append([label, *(cells.get(column, "") for column in KINDS)])
    save(options, table([f"Median of {options.runs} runs", *KINDS.values()], rows))


if __name__ == "__main__":
    main()
