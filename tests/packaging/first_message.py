"""Installs Ginnel with pip, then runs the README's hub and Python example. Needs a private network.

usage: python3 -I tests/packaging/first_message.py FILE.whl        on a host with only Python (see wheel.sh)
       python3 -I tests/packaging/first_message.py git+URL         on a host that can compile Ginnel
"""
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
README = (HERE.parents[1] / "README.md").read_text(encoding="utf-8")
BUNDLED = ("boost cli11 curl fmtlib gcc glibc ldns libcap libisal libseccomp libsodium lwip nlohmann node-d3-force "
           "openssl qr-code-generator re2 spdlog sqlite systemd tomlplusplus Apache-2.0 LGPL-2.1").split()


def readme_block(language, containing):
    return next(block for block in re.findall(rf"^```{language}\n(.*?)^```$", README, re.M | re.S)
                if containing in block)


def shell(script):
    return subprocess.run(["bash", "-ec", script], check=True, stdout=subprocess.PIPE, text=True).stdout


def main():
    is_wheel = sys.argv[1].endswith(".whl")
    for program in ("nft", "ip", "systemctl", "cc", "ginnel") if is_wheel else ():
        assert not shutil.which(program, path="/usr/local/bin:/usr/sbin:/usr/bin"), f"{program} is installed"
    home = os.environ["HOME"] = tempfile.mkdtemp()
    source = shutil.copy(sys.argv[1], home) if is_wheel else sys.argv[1]
    os.chdir(home)
    Path("hello.py").write_text(readme_block("python", "Node.join"))
    os.environ["PYTHONUNBUFFERED"] = "1"

    trial = readme_block("sh", "pip install . ").replace("pip install . ", f"pip install {shlex.quote(source)} ")
    start = time.monotonic()
    session = subprocess.Popen(["bash", "-ec", trial], stdout=subprocess.PIPE, text=True)

    def expect(wanted):
        for line in session.stdout:
            print(line, end="", flush=True)
            if line.strip() == wanted:
                return
        sys.exit(f"FAILED: no output is {wanted!r}")

    expect("carol chat hello")
    seconds = time.monotonic() - start
    os.environ["PATH"] = f"{home}/ginnel-trial/bin:{os.environ['PATH']}"
    os.environ["GINNEL_DIR"] = f"{home}/ginnel-trial/bob"
    assert shutil.which("ginnel") == f"{home}/ginnel-trial/bin/ginnel"
    shell("ginnel msg carol 'hello carol' --channel chat --ack")
    expect("hello carol")
    print(shell(f"ginnel status; GINNEL_TOKEN=$(ginnel invite --uses 2) python3 -I {HERE}/consumer/main.py; ginnel leave"))

    if is_wheel:  # a build from source uses the host's libraries
        licenses, = Path("ginnel-trial").glob("lib/*/site-packages/ginnel-*.dist-info/licenses/third-party")
        missing = [name for name in BUNDLED if not any(licenses.glob(f"{name}*"))]
        assert not missing, f"no license for {missing}"
    print(f"from pip to the first message: {seconds:.1f} s (Python {sys.version.split()[0]}, UID {os.getuid()})")


main()
