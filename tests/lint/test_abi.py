"""Checks that tools/abi accepts additions to the C headers, and nothing else."""
import re
import shutil
import subprocess

import pytest

from support import SOURCE_DIR

pytestmark = pytest.mark.requires("abidiff", "abidw", "gcc")
TOOL = SOURCE_DIR / "tools/abi"

# Each change is a regular expression and its replacement.
COMPATIBLE = [
    (r"(\} ginnel_options;)", r"int64_t added; \1"),
    (r"(\} ginnel_hub;)", r"const char* added; int more; \1"),
    (r"(\} ginnel_code;)", r", GINNEL_E_ADDED = 999 \1"),
    (r"(  kStartDaemon = 100,)", r"  kAdded = 99,\n\1"),
    (r"(GINNEL_EXPORT void ginnel_run)", r"GINNEL_EXPORT int ginnel_added(ginnel_node* node);\n\1"),
]
INCOMPATIBLE = {
    "removed function": [(r"GINNEL_EXPORT void ginnel_run\(.*", "")],
    "added parameter": [(r"(void ginnel_run\(ginnel_node\* node)", r"\1, int added")],
    "parameter type": [(r"(ginnel_wait_online\(ginnel_node\* node,) int64_t", r"\1 int")],
    "callback": [(r"(\(\*ginnel_log_fn\)\(void\* user), int level", r"\1")],
    "inserted field": [(r"(  const char\* token;)", r"const char* added; \1")],
    "field of a result's item": [(r"  int is_lan;", "float is_lan;")],
    "changed and appended field": [(r"  int hub;( +/\*\*< Nonzero to enroll)", r"float hub;\1"), COMPATIBLE[0]],
    "field in the tail padding": [(r"(\} ginnel_endpoint;)", r"int added; \1")],
    "struct without a size": [(r"(\} ginnel_tuning;)", r"int64_t added; \1")],
    "error number": [(r"GINNEL_E_USAGE = 1", "GINNEL_E_USAGE = 999")],
    "remedy's number": [(r"kStartDaemon = 100", "kStartDaemon = 99")],
    "remedy's name": [(r"kStartDaemon =", "kRunDaemon =")],
    "constant": [(r"(#define GINNEL_SOCKET_PATH_SIZE) 108", r"\1 256")],
}


@pytest.fixture(scope="module")
def baseline(tmp_path_factory):
    path = tmp_path_factory.mktemp("abi") / "baseline"
    subprocess.run([TOOL, "--update", "--baseline", path], check=True)
    return path


def check(baseline, tmp_path, changes):
    include = shutil.copytree(SOURCE_DIR / "include", tmp_path / "include")
    for pattern, replacement in changes:
        (header,) = [path for path in include.glob("ginnel/*.h")
                     if path.name.endswith(("_c.h", "remedy.h")) and re.search(pattern, path.read_text())]
        header.write_text(re.sub(pattern, replacement, header.read_text(), count=1))
    return subprocess.run([TOOL, "--baseline", baseline, "--include", include], capture_output=True, text=True)


def test_additions_pass(baseline, tmp_path):
    result = check(baseline, tmp_path, COMPATIBLE)
    assert result.returncode == 0, result.stdout + result.stderr


@pytest.mark.parametrize("name", INCOMPATIBLE)
def test_other_changes_fail(baseline, tmp_path, name):
    result = check(baseline, tmp_path, INCOMPATIBLE[name])
    assert result.returncode == 1 and "changes summary" in result.stdout, result.stdout + result.stderr
