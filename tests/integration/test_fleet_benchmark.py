"""Keeps bench/scale/fleet.py working, with a few nodes. Its figures mean nothing here."""
import json
import subprocess
import sys
from pathlib import Path

import pytest

from support import SOURCE_DIR

pytestmark = [pytest.mark.root, pytest.mark.requires("ip", "nft")]


def run_fleet(build_dir, workdir, *flags):
    out = Path(workdir, "fleet.json")
    subprocess.run(["unshare", "--net", sys.executable, SOURCE_DIR / "bench/scale/fleet.py", "--quick", "--nebula",
                    "--build", build_dir, "--dir", workdir, "--out", out, *flags], check=True)
    return json.loads(out.read_text(encoding="utf-8"))


def test_reports_every_figure_for_one_hub_and_for_three(build_dir, workdir):
    plotted = run_fleet(build_dir, workdir)["plotted"]
    assert len(plotted) == 8
    assert all(set(lines) == {"Ginnel", "Ginnel, three hubs"} for lines in plotted.values())
    assert plotted["Probe restart, kB"]["Ginnel"][0][1] > 0


def test_rejects_a_run_whose_generator_lags(build_dir, workdir):
    result = run_fleet(build_dir, workdir, "--three-hubs", "--lag-max=-1")
    assert "the generator lagged" in result["text"]
    assert not result["plotted"]
