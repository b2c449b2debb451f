"""Runs bench/figures.py on a copy of the pages. It needs no build."""
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

SOURCE_DIR = Path(__file__).resolve().parents[2]
README, COMPARISON, BENCHMARKS = PAGES = ("README.md", "docs/comparison.md", "docs/benchmarks.md")


@pytest.fixture
def root(tmp_path: Path) -> Path:
    (tmp_path / "docs").mkdir()
    for page in PAGES:
        shutil.copy(SOURCE_DIR / page, tmp_path / page)
    return tmp_path


def figures(root: Path, *options: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([sys.executable, str(SOURCE_DIR / "bench/figures.py"), "--root", str(root), *options],
                          capture_output=True, text=True, check=False)


def read_pages(root: Path) -> dict[str, str]:
    return {page: (root / page).read_text(encoding="utf-8") for page in PAGES}


def edit(path: Path, pattern: str, replacement: str) -> None:
    text, count = re.subn(pattern, replacement, path.read_text(encoding="utf-8"), count=1, flags=re.MULTILINE)
    assert count == 1, f"{path.name} has no {pattern}"
    path.write_text(text, encoding="utf-8")


def test_a_new_result_fails_the_check_until_it_is_copied(root: Path) -> None:
    edit(root / BENCHMARKS, r"^\| 100/20/5 \|.*?\|", "| 100/20/5 | 1,234.5 (6789) |")
    before = read_pages(root)
    check = figures(root, "--check")
    assert check.returncode == 1
    assert [line.partition(":")[0] for line in check.stderr.splitlines()] == [README, COMPARISON]
    assert read_pages(root) == before

    assert figures(root).returncode == 0
    after = read_pages(root)
    for page in (README, COMPARISON):
        changed = [new for old, new in zip(before[page].split("\n"), after[page].split("\n"), strict=True)
                   if old != new]
        assert [line.split(" | ")[1] for line in changed] == ["1,234.5 Mbit/s with CUBIC", "6789 ms"]
    assert figures(root, "--check").returncode == 0


def test_an_edited_figure_is_restored(root: Path) -> None:
    committed = read_pages(root)
    edit(root / README, r"[\d.]+ Gbit/s", "999 Gbit/s")
    assert figures(root, "--check").returncode == 1
    assert figures(root).returncode == 0
    assert read_pages(root) == committed


@pytest.mark.parametrize(("page", "pattern", "replacement", "message"), [
    (BENCHMARKS, r"^\| 100/20/5 .*\n", "", "one row `100/20/5` in `links`, found 0"),
    (BENCHMARKS, r"^\| 100/20/5 .*\n", r"\g<0>\g<0>", "one row `100/20/5` in `links`, found 2"),
    (BENCHMARKS, r"\| MPTCP, s \|", "| MPTCP, ms |", "no figure in the column `MPTCP, s`"),
    (BENCHMARKS, r"^\| Nebula \| 100 \|.*", "| Nebula | 100 |" + " - |" * 9, "no figure in the column `Probe idle"),
    (BENCHMARKS, r"^Measured with .*", "", "names no release and machine"),
    (BENCHMARKS, "<!-- copies begin -->", "", "one block `copies`, found 0"),
    (COMPARISON, "<!-- figures end -->", "", "one block `figures`, found 0"),
], ids=["row", "ambiguous row", "column", "rejected run", "provenance", "benchmark", "marker"])
def test_what_is_missing_is_named(root: Path, page: str, pattern: str, replacement: str, message: str) -> None:
    edit(root / page, pattern, replacement)
    before = read_pages(root)
    for result in (figures(root, "--check"), figures(root)):
        assert result.returncode == 1
        assert result.stderr.startswith(f"{page}: ")
        assert message in result.stderr
    assert read_pages(root) == before
