"""Two nodes exchange a request, using the library inside the installed wheel. Needs GINNEL_TOKEN."""
import ctypes
import sqlite3
import ssl
import sys
import tempfile
from pathlib import Path

# Python's own OpenSSL and SQLite come first in the symbol search order, and must not replace bundled ones.
for library in ("libssl.so.3", "libsqlite3.so.0"):
    ctypes.CDLL(library, ctypes.RTLD_GLOBAL)

import ginnel  # noqa: E402

loaded = {line.split()[-1] for line in Path("/proc/self/maps").read_text().splitlines() if "libginnel" in line}
assert loaded and all(path.startswith(sys.prefix) for path in loaded), loaded

with tempfile.TemporaryDirectory() as state:
    client, server = (ginnel.Node.join(ginnel.token_from_env(), name, f"{state}/{name}") for name in ("client", "server"))
    with client, server:
        assert client.wait_online(60) and server.wait_online(60)
        subscription = server.on_request("upper", lambda request: request.text.upper())
        assert client.request("server", "upper", "hello", 60).text == "HELLO"
assert ssl.create_default_context().get_ciphers()
assert sqlite3.connect(":memory:").execute("SELECT 1").fetchone() == (1,)
print("the wheel works in a venv")
