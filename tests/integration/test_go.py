"""The Go package: its own tests under the race detector, and the program of its guide."""
import os
import re
import signal
import subprocess

import pytest

from support import SOURCE_DIR

pytestmark = pytest.mark.requires("go", "gofmt", "pkg-config")
PACKAGE = SOURCE_DIR / "go"


@pytest.fixture(scope="module")
def environment(artifact, build_dir, tmp_path_factory):
    """Makes Go use the library in the build directory, and download nothing."""
    directory, library = tmp_path_factory.mktemp("go"), os.path.dirname(artifact("lib/libginnel.so"))
    (directory / "ginnel.pc").write_text(f"Name: ginnel\nDescription:\nVersion: 0\nCflags: -I{SOURCE_DIR}/include\n"
                                         f"Libs: -L{library} -Wl,-rpath,{library} -lginnel\n")
    # Go's cache does not notice changes of C headers, unless a flag changes with them.
    changed = max(header.stat().st_mtime_ns for header in (*SOURCE_DIR.glob("include/ginnel/*_c.h"), PACKAGE / "bridge.h"))
    return os.environ | {"PKG_CONFIG_PATH": str(directory), "CGO_CPPFLAGS": f"-DHEADERS_CHANGED={changed}",
                         "GOCACHE": str(build_dir / "go-cache"), "GOPATH": str(directory), "GOPROXY": "off",
                         "GOFLAGS": "-race -buildvcs=false", "XDG_STATE_HOME": str(directory)}


def test_package(environment, shared_hub):
    assert subprocess.check_output(["gofmt", "-l", PACKAGE], text=True) == ""
    subprocess.run(["go", "test", "-count=1", "-timeout=5m"], cwd=PACKAGE, check=True,
                   env=environment | {"GINNEL_TEST_HUB": str(shared_hub.dir), "GINNEL_TEST_PROGRAM": str(shared_hub.program)})


def test_every_error_has_a_constant():
    codes = [set(re.findall(r"GINNEL_E_\w+", path.read_text()))
             for path in (SOURCE_DIR / "include/ginnel/ginnel_c.h", PACKAGE / "errors.go")]
    assert codes[0] == codes[1]


def test_guide(environment, shared_hub, tmp_path):
    blocks = dict(re.findall(r"```(\w+)\n(.*?)```", (SOURCE_DIR / "docs/guides/go.md").read_text(), re.S))
    (tmp_path / "main.go").write_text(blocks["go"])
    environment = environment | {"GINNEL_SOURCE": str(SOURCE_DIR), "GINNEL_TOKEN": shared_hub.run("invite").strip()}
    subprocess.run(["sh", "-ec", blocks["sh"] + "go mod vendor && go build"], cwd=tmp_path, env=environment, check=True)
    with subprocess.Popen([tmp_path / "hello"], env=environment, stdout=subprocess.PIPE, text=True) as program:
        greeting = program.stdout.readline()
        program.send_signal(signal.SIGINT)
        assert (greeting, program.wait()) == ("Hello, web\n", 0)
