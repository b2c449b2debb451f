"""Helpers shared by the tests and the benchmarks. This package does not depend on pytest."""
import ctypes
import os
import sys
from pathlib import Path

TESTS_DIR = Path(__file__).resolve().parents[1]
SOURCE_DIR = TESTS_DIR.parent
# A sanitized build runs the tests in a sanitized interpreter. Its programs are about six times slower, and
# their RSS means nothing because freed memory is quarantined. LeakSanitizer checks them instead.
# The ThreadSanitizer build uses the ordinary interpreter, and sets the variable.
SANITIZED = "GINNEL_SANITIZED" in os.environ or sys.platform == "linux" and hasattr(ctypes.CDLL(None), "__asan_init")
# Settings that every daemon gets before it starts, such as those of pytest's --watch-limit.
FORCED_SETTINGS = {}
