"""Checks that tools/lint reports violations, each in a temporary source tree."""
import importlib.machinery
import importlib.util
import re
import sys
from pathlib import Path

import pytest

from support import SOURCE_DIR


@pytest.fixture(scope="module")
def lint():
    loader = importlib.machinery.SourceFileLoader("lint", str(SOURCE_DIR / "tools/lint"))
    module = importlib.util.module_from_spec(importlib.util.spec_from_loader("lint", loader))
    sys.dont_write_bytecode = True
    loader.exec_module(module)
    return module


@pytest.fixture(autouse=True)
def empty_tree(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write(path, text):
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_text(text + "\n")


def run_check(check, path, text):
    """Returns the findings of `check` for a file with this text."""
    write(path, text)
    findings = []
    check([path], findings.append)
    return findings


@pytest.mark.parametrize("path, header, is_violation", [
    ("src/proto/wireguard/a.cc", "io/clock.h", True),
    ("src/proto/wireguard/a.cc", "crypto/dh.h", False),
    ("src/daemon/api/a.cc", "daemon/cluster/cluster_api.h", False),
    ("src/daemon/a.cc", "daemon/gossip_agent/member.h", True),
    ("src/daemon/cluster/a.cc", "gossip/member_engine.h", True),
    ("src/gossip/a.cc", "daemon/cluster/documents.h", True),
    ("src/daemon/gossip_agent/a.cc", "api/memberlist/tuning.h", True),
    ("src/api/memberlist/a.cc", "daemon/gossip_agent/key_file.h", True),
    ("src/api/memberlist/a.cc", "gossip/member_engine.h", False),
    ("src/local_api/http/a.cc", "daemon/daemon.h", True),
    ("src/api/embedded/a.cc", "daemon/log/log.h", True),
    ("src/runtime/engine/a.cc", "daemon/dns/name_publisher.h", True),
    ("src/runtime/engine/a.cc", "setup/setup.h", True),
    ("src/runtime/engine/a.cc", "local_api/doc/status.h", True),
    ("src/cli/a.cc", "tools/demo/demo.h", True),
    ("tools/demo/a.cc", "cli/command.h", True),
    ("src/cli/a.cc", "local_api/doc/json_util.h", True),
    ("src/cli/a.cc", "local_api/doc/status.h", False),
    ("src/daemon/dns/a_test.cc", "api/daemon_client/rpc_client.h", True),
])
def test_layering(lint, path, header, is_violation):
    findings = run_check(lint.check_includes, path, f'#include "{header}"')
    assert bool(findings) == is_violation, findings


@pytest.mark.parametrize("component, line, is_violation", [
    ("paths", '#include "node/paths/endpoints/local_endpoints.h"', False),
    ("paths", '#include "node/hub/registrar.h"', True),
    ("paths", '#include "node/node.h"', True),
    ("paths", "session.path.mtu_search.reset();", False),
    ("paths/link", "session.path.mtu_search.reset();", True),
    ("unlisted", "", True),
])
def test_components(lint, component, line, is_violation):
    findings = run_check(lint.check_components, f"src/node/{component}/a.cc", line)
    assert bool(findings) == is_violation, findings


@pytest.mark.parametrize("path, line, is_violation", [
    ("src/runtime/a.cc", "#include <unistd.h>", True),
    ("src/runtime/a.cc", "#include <sqlite3.h>", False),
    ("src/runtime/a.cc", '#include "io/poller.h"', False),
    ("src/runtime/a.cc", '#include "io/sockets/native.h"', True),
    ("src/runtime/a.cc", '#include "runtime/forwarding/sender.h"', True),
    ("src/api/c/a.cc", "#ifdef _WIN32", True),
    ("src/io/a.h", "#include <windows.h>", True),
    ("src/io/linux/a.cc", "#include <sys/epoll.h>", False),
])
def test_portability(lint, path, line, is_violation):
    findings = run_check(lint.check_portability, path, line)
    assert bool(findings) == is_violation, findings


def test_rules_refer_to_existing_code(lint):
    for module in [*lint.RULES, *(f"node/{name}" for name in lint.NODE_LAYERS if name)]:
        assert (SOURCE_DIR / "src" / module).is_dir() or (SOURCE_DIR / module).is_dir(), module
    header = (SOURCE_DIR / "src/node/core/session_state/session.h").read_text()
    for member, (_, fields) in lint.SESSION_MEMBERS.items():
        struct = re.search(rf"(Session\w+) {member};", header)[1]
        body = header.split(f"struct {struct} {{")[1].split("\n};")[0]
        assert fields <= set(re.findall(r"(\w+)(?:;|\{| =)", body))


@pytest.mark.parametrize("name, is_violation", [
    ("Codec.Parses", False),
    ("Codec.Missing", True),
    ("tests/test_missing.py", True),
])
def test_feature_tests(lint, name, is_violation):
    write("docs/features.md", f"| Feature | `Config.Name` | `{name}` |")
    findings = run_check(lint.check_feature_tests, "src/a_test.cc", "TEST(Codec, Parses) {}")
    assert bool(findings) == is_violation, findings


@pytest.mark.parametrize("line, is_violation", [
    ("// Starts anew.", True),
    ("int shortest_trip_;", True),
    ("class StockPeerTable;", True),
    ("// Removed for good.", True),
    ("// We recommend this for good throughput.", False),
])
def test_terminology(lint, line, is_violation):
    findings = run_check(lint.check_terminology, "src/a.cc", line)
    assert bool(findings) == is_violation, findings


@pytest.mark.parametrize("text, is_violation", [
    ("from .a import A", True),
    ("def f():\n    from . import a", True),
    ("if TYPE_CHECKING:\n    from .a import A", True),
    ("from .c import C", False),
])
def test_python_import_cycles(lint, text, is_violation):
    write("python/ginnel/a.py", "from .b import B")
    write("python/ginnel/b.py", text)
    findings = []
    lint.check_python_imports(["python/ginnel/a.py", "python/ginnel/b.py"], findings.append)
    assert bool(findings) == is_violation


@pytest.mark.parametrize("statement, is_violation", [
    ("return f(), true;", True),
    ("if (a) b = {}, ++c;", True),
    ("run([&] { f(), g(); });", True),
    ("a ? f() : g();", True),
    ("const std::map<int, int> a = f(1, 2), b;", False),
    ("for (a = 0, b = 0; a < b; ++a, --b) f();", False),
    ("(f(values), ...);", False),
    ("a += b == B{} ? f<1, 2>() : ',';  // a, b;", False),
    ('return a ? "b, c;" : d;', False),
])
def test_joined_statements(lint, statement, is_violation):
    assert bool(run_check(lint.check_joined_statements, "src/a.cc", f"void h() {{ {statement} }}")) == is_violation
