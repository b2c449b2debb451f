"""Two nodes exchange a request, using the library inside the installed wheel. Needs GINNEL_TOKEN."""
import sys
import tempfile
from pathlib import Path

import ginnel

loaded = {line.split()[-1] for line in Path("/proc/self/maps").read_text().splitlines() if "libginnel" in line}
assert loaded and all(path.startswith(sys.prefix) for path in loaded), loaded

with tempfile.TemporaryDirectory() as state:
    alice, bob = (ginnel.Node.join(ginnel.token_from_env(), name, f"{state}/{name}") for name in ("alice", "bob"))
    with alice, bob:
        assert alice.wait_online(60) and bob.wait_online(60)
        subscription = bob.on_request("upper", lambda request: request.text.upper())
        assert alice.request("bob", "upper", "hello", 60).text == "HELLO"
print("the wheel works in a venv")
