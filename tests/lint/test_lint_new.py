"""Checks that tools/lint-new finds a fault in a new file of each language, and ignores the same in an old one."""
import json
import os
import shutil
import subprocess
from pathlib import Path

import pytest

from support import SOURCE_DIR

pytestmark = pytest.mark.requires("clang-tidy-22", "flake8", "git", "go", "mypy", "npx")

MOVED_TWICE = "#include <memory>\ninline int f(std::unique_ptr<int> a) { auto b = std::move(a); return *a + *b; }\n"
FAULTS = {
    "tests/test_unused.py": ("import os\n", "F401"),
    "tools/untyped": ("#!/usr/bin/env python3\ndef f(a):\n    return a\n", "no-untyped-def"),
    "go/format.go": ('package main\nimport "fmt"\nfunc main() { fmt.Printf("%d", "a") }\n', "wrong type"),
    "web/twice.js": ("export const a = { b: 1, b: 2 };\n", "no-dupe-keys"),
    "src/moved_test.cc": (MOVED_TWICE, "bugprone-use-after-move"),
    "src/moved.h": (MOVED_TWICE, "bugprone-use-after-move"),
}


def write(name, text):
    Path(name).parent.mkdir(exist_ok=True)
    Path(name).write_text(text)


def commit(tag):
    subprocess.run(f"git add -A && git -c user.name=a -c user.email=a@example.com commit -qm a && git tag -f {tag}",
                   shell=True, check=True)


def lint(name, *base):
    arguments = ["--tidy", "build", *base] if name.startswith("src/") else []
    return subprocess.run([SOURCE_DIR / "tools/lint-new", *arguments], text=True, stdout=subprocess.PIPE,
                          env=os.environ | {"GINNEL_LAST_UNLINTED": "old"})


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    subprocess.run(["git", "init", "-qb", "main"], check=True)
    shutil.copy(SOURCE_DIR / "pyproject.toml", ".")
    write(".gitignore", "build\n")
    write("build/compile_commands.json", json.dumps([
        {"directory": f"{tmp_path}/build", "file": f"{tmp_path}/src/a.cc", "command": "c++ -std=c++23 -o a.o"}]))
    commit("old")


@pytest.mark.parametrize("name", FAULTS)
def test_only_new_files_are_linted(name):
    text, finding = FAULTS[name]
    write(name, text)
    result = lint(name)
    assert result.returncode == 1 and finding in result.stdout, result.stdout

    commit("old")
    write(name, text + "\n")
    subprocess.run(["git", "mv", name, name.replace("/", "/renamed_")], check=True)
    assert lint(name).stdout == "0 passed, 0 failed\n"


def test_tests_need_no_annotations():
    write("tests/test_a.py", "def f(a):\n    return a\n")
    assert lint("tests/test_a.py").stdout == "1 passed, 0 failed\n"


def test_clang_tidy_skips_what_has_not_changed():
    write("src/moved.h", MOVED_TWICE)
    commit("base")
    write("src/clean.h", "inline int f() { return 1; }\n")
    assert lint("src/", "base").stdout == "1 passed, 0 failed\n"
    assert lint("src/").stdout.endswith("1 passed, 1 failed\n")
