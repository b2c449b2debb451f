"""Checks that tools/python-abi finds each kind of mistake in the Python module."""
import shutil
import subprocess

import pytest

from support import SOURCE_DIR

pytestmark = pytest.mark.requires("abidw", "gcc")

# The correct text, its replacement, and a part of the report.
MISTAKES = {
    "argument type": ('"ginnel_flush": (P, [P, I64])', '"ginnel_flush": (P, [P, c.c_int])', "ginnel_flush, argument 2"),
    "missing argument": ('"ginnel_drain": (P, [P, I64])', '"ginnel_drain": (P, [P])', "ginnel_drain, number of arguments"),
    "result type": ('"ginnel_open": (P,', '"ginnel_open": (c.c_int,', "ginnel_open, result"),
    "type that differs only on 32 bits": ('"ginnel_missed": (c.c_uint64', '"ginnel_missed": (S', "ginnel_missed, result"),
    "missing function": ('"ginnel_run": (None, [P]),', "", "ginnel_run, declared"),
    "pointer to another struct": ("[c.POINTER(AttachOptions)]", "[c.POINTER(Options)]", "ginnel_attach_options as Options"),
    "field order": ('("loop", c.c_int), ("hub", c.c_int)', '("hub", c.c_int), ("loop", c.c_int)', "as Options, fields"),
    "missing field": (', ("no_linger", c.c_int)', "", "as ShutdownOptions, fields"),
    "field of a result's item": ('("is_lan", c.c_int)', '("is_lan", c.c_uint32)', "Endpoint.is_lan"),
    "array lengths": ("c.c_char * 256 * 3", "c.c_char * 3 * 256", "remedy_arguments, array lengths"),
    "packing": ("class Tuning(c.Structure):", "class Tuning(c.Structure):\n    _pack_ = 1", "as Tuning, size"),
    "callback argument": ("c.c_double, P, S)", "c.c_float, P, S)", "on_ping, argument 3"),
    "callback result": ("InboxFn = c.CFUNCTYPE(c.c_int", "InboxFn = c.CFUNCTYPE(None", "argument 3, result"),
    "binary data as a string": ("DataFn = c.CFUNCTYPE(None, P, P", "DataFn = c.CFUNCTYPE(None, P, c.c_char_p", "on_message"),
    "constant": ("SOCKET_PATH_SIZE = 108", "SOCKET_PATH_SIZE = 104", "GINNEL_SOCKET_PATH_SIZE"),
    "missing error code": ("    FENCED = 56\n", "", "GINNEL_E_FENCED"),
}


def test_each_mistake_is_reported(tmp_path):
    package = shutil.copytree(SOURCE_DIR / "python/ginnel", tmp_path / "ginnel", ignore=shutil.ignore_patterns("*.pyc"))
    for correct, wrong, _ in MISTAKES.values():
        (source,) = [path for path in package.glob("*.py") if correct in path.read_text()]
        source.write_text(source.read_text().replace(correct, wrong))
    result = subprocess.run([SOURCE_DIR / "tools/python-abi", "--python", tmp_path], capture_output=True, text=True)
    missed = [name for name, (*_, report) in MISTAKES.items() if report not in result.stdout]
    assert result.returncode == 1 and not missed, result.stdout + result.stderr
