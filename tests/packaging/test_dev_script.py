"""Tests ./dev with fake tools that only print their arguments, and the reports of tools/run-tests."""
import os
import re
import shutil
import subprocess
import sys
import textwrap

import pytest

from support import SOURCE_DIR, TESTS_DIR

FAKES = {
    "ninja": 'echo "ninja $*"; exit ${NINJA_EXIT:-0}',
    "cmake": '[ "$1" != --preset ] || mkdir -p "build/$2"; exit ${CMAKE_EXIT:-0}',
    "dpkg-query": 'echo "${DPKG_STATUS:-ok installed}"',
    "apt-get": 'echo "apt-get $*"; exit ${APT_EXIT:-0}',
    "id": "echo ${FAKE_UID:-0}",
    "sudo": 'echo "sudo $*"; "$@"',
    "service": ":",
    "tools/lint": '[ "$1" != --objects ] || echo continued',  # its other checks precede the build
    "tools/lint-new": ":",
    "update-rc.d": 'echo "update-rc.d $*"',
}
AFTER_BUILD = ("tools/run-tests tools/fuzz tools/coverage tools/mutants tools/soak bench/run "
               "build/debug/ginnel-demo build/debug/ginnel-sim ldconfig").split()


def execute(tmp_path, *command, **variables):
    return subprocess.run(command, cwd=tmp_path, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          env={"PATH": f"{tmp_path}:{os.environ['PATH']}", **variables})


@pytest.fixture
def dev(tmp_path):
    shutil.copy(SOURCE_DIR / "dev", tmp_path)
    (tmp_path / "packaging").symlink_to(SOURCE_DIR / "packaging")
    for name, body in {**FAKES, **dict.fromkeys(AFTER_BUILD, "echo continued")}.items():
        path = tmp_path / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(f"#!/bin/sh\n{body}\n")
        path.chmod(0o755)
    return lambda arguments, **variables: execute(tmp_path, "./dev", *arguments.split(), **variables)


def test_a_failed_build_stops_the_command(dev):
    for command in ("test", "test integration", "test all", "test base", "demo", "sim", "fuzz", "coverage",
                    "mutants", "bench", "soak", "interop", "lint", "install --prefix p"):
        assert "continued" in dev(command).stdout, command
        for failure in ({"NINJA_EXIT": "1"}, {"NINJA_EXIT": "130"}, {"CMAKE_EXIT": "1"},
                        {"DPKG_STATUS": "unknown", "APT_EXIT": "100"}):
            result = dev(command, **failure)
            assert result.returncode != 0, (command, failure)
            assert "continued" not in result.stdout, (command, failure)


def test_demo_and_test_install_only_their_groups(dev):
    demo, test = (dev(command, DPKG_STATUS="unknown").stdout for command in ("demo", "test"))
    assert "libsodium-dev" in demo
    assert "libgmock-dev" in test
    assert not re.search("etcd|serf|nebula|miniupnpd|clang-format|libclang-rt", demo + test)


def test_only_newly_installed_servers_are_disabled(dev):
    assert re.search("(?s)etcd disable.*serf disable", dev("deps interop", DPKG_STATUS="unknown").stdout)
    assert dev("deps interop").stdout == ""


def test_it_builds_without_apt(dev):
    output = dev("demo", GINNEL_NO_APT="1", DPKG_STATUS="unknown").stdout
    assert "apt-get" not in output
    assert "continued" in output


def test_only_demos_with_namespaces_use_sudo(dev):
    assert "sudo build/debug/ginnel-demo" in dev("demo", FAKE_UID="1000").stdout
    assert "sudo" not in dev("demo --loopback", FAKE_UID="1000").stdout


@pytest.fixture
def project(tmp_path):
    """Runs ./dev with the real tools, in a tiny project."""
    for name in ("dev", "CMakePresets.json"):
        shutil.copy(SOURCE_DIR / name, tmp_path)
    (tmp_path / "tools").symlink_to(SOURCE_DIR / "tools")
    return lambda *arguments: execute(tmp_path, "./dev", *arguments, GINNEL_NO_APT="1", CCACHE_DIR=tmp_path / "ccache")


def write_files(root, files):
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(textwrap.dedent(text))


@pytest.mark.requires("clang++-22", "cmake", "ninja")
@pytest.mark.parametrize("value", ["1", "1 + 0"], ids=["same_text", "new_text"])
def test_a_header_that_is_upgraded_during_a_build_is_precompiled_again(tmp_path, project, value):
    header = "template <class T> T f() {{ return {}; }}"
    write_files(tmp_path, {
        "system/lib.h": header.format(1),
        "upgraded.h": header.format(value),
        "empty.cc": "",
        "main.cc": "int main() { return f<int>() - 1; }",
        "CMakeLists.txt": """
            cmake_minimum_required(VERSION 3.25)
            project(tiny CXX)
            include_directories(SYSTEM system)
            add_library(pch OBJECT empty.cc)
            target_precompile_headers(pch PRIVATE <lib.h>)
            add_custom_target(upgrade cp -p upgraded.h system/lib.h WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
            add_dependencies(upgrade pch)
            add_executable(main main.cc)
            target_precompile_headers(main REUSE_FROM pch)"""})
    os.utime(tmp_path / "system/lib.h", (1000, 1000))
    os.utime(tmp_path / "upgraded.h", (2000, 2000))
    assert project("build", "debug", "upgrade").returncode == 0
    result = project("build", "debug", "main")
    assert result.returncode == 0, result.stdout
    assert "no work to do" in project("build", "debug", "main").stdout


@pytest.mark.requires("cmake", "git", "ninja")
def test_only_the_changed_modules_are_built_and_tested(tmp_path, project):
    module = """
        add_custom_target({0}_test cmake -E echo "built {0}")
        add_test(NAME {0}_test COMMAND true)
        set_tests_properties({0}_test PROPERTIES LABELS unit)"""
    write_files(tmp_path, {
        ".gitignore": "build\nccache\n",
        "CMakeLists.txt": """
            cmake_minimum_required(VERSION 3.25)
            project(tiny NONE)
            enable_testing()
            add_subdirectory(src/a)
            add_subdirectory(src/b)
            add_test(NAME script COMMAND sh ${CMAKE_SOURCE_DIR}/script.sh)""",
        "script.sh": "",
        "src/a/CMakeLists.txt": module.format("a"),
        "src/b/CMakeLists.txt": module.format("b")})
    commit = "git add -A && git -c user.name=a -c user.email=a@example.com commit -qm change"
    execute(tmp_path, "sh", "-c", f"git init -qb main && {commit} && git checkout -qb topic")

    def tested_after(changed, *base):
        write_files(tmp_path, {changed: "# changed"})
        result = project("test", "changed", *base)
        assert result.returncode == 0, result.stdout
        execute(tmp_path, "sh", "-c", commit)
        return sorted(re.findall(r"^built \w|(?<=: )\w+(?= \.{3})", result.stdout, re.M))

    assert tested_after("README.md") == []
    assert tested_after("src/a/part/new.h") == ["a_test", "built a"]
    assert tested_after("script.sh") == ["a_test", "built a", "script"]
    assert tested_after("src/b/new.cc", "HEAD") == ["b_test", "built b"]
    assert tested_after("include/public.h", "HEAD") == ["a_test", "b_test", "built a", "built b"]
    assert project("test", "changed", "no-such-commit").returncode != 0


@pytest.mark.requires("cmake", "git", "ninja", "pytest")
def test_a_feature_runs_one_case_unless_it_has_changed(tmp_path, project):
    suite = """
        import helpers{}
        def test_first(): print("ran", __name__, "first", file=helpers.LOG)
        def test_second(): print("ran", __name__, "second", file=helpers.LOG)"""
    features = """
        [a]
        case = "a::test_second"
        suites = "a more"
        sources = "src"
        [b]
        case = "b::test_first"
        suites = "b"
        sources = "src/b\""""
    write_files(tmp_path, {
        ".gitignore": "build\nccache\n__pycache__\n",
        "CMakeLists.txt": f"""
            cmake_minimum_required(VERSION 3.25)
            project(tiny NONE)
            enable_testing()
            foreach(name a b more)
              add_test(NAME integration_${{name}} COMMAND env PYTHONPATH={TESTS_DIR} {sys.executable} -m pytest
                -p conftest -p no:cacheprovider ${{CMAKE_SOURCE_DIR}}/tests/test_${{name}}.py)
            endforeach()""",
        "tests/features.toml": features,
        "tests/helpers.py": 'LOG = open("log", "a", buffering=1)',
        "tests/test_a.py": suite.format(""),
        "tests/test_b.py": suite.format("  # and support.nat"),
        "tests/test_more.py": suite.format(""),
        "src/b/b.cc": ""})
    commit = "git add -A && git -c user.name=a -c user.email=a@example.com commit -qm change"
    execute(tmp_path, "sh", "-c", f"git init -qb main && {commit}")

    def tested_after(changed):
        write_files(tmp_path, {changed: "# changed", "build/debug/log": ""})
        result = project("test", "features", "HEAD")
        assert result.returncode == 0, result.stdout
        execute(tmp_path, "sh", "-c", commit)
        return sorted(re.findall(r"ran test_(.*)", (tmp_path / "build/debug/log").read_text()))

    assert tested_after("src/b/b_test.cc") == ["a second", "b first"]
    assert tested_after("src/b/b.cc") == tested_after("tests/support/nat.py") == ["a second", "b first", "b second"]
    assert tested_after("src/new/new.cc") == ["a first", "a second", "b first", "more first", "more second"]
    write_files(tmp_path, {"tests/features.toml": features.replace(" more", "").replace("src/b", "src/moved")})
    output = project("test", "features", "HEAD").stdout
    assert "no feature has the suite more" in output and "src/moved does not exist" in output


def test_the_source_distribution_has_what_cmake_reads(tmp_path):
    name = execute(tmp_path, sys.executable, "-Bc", "import backend; print(backend.build_sdist('.'))",
                   PYTHONPATH=SOURCE_DIR / "packaging/wheel").stdout.strip()
    shutil.unpack_archive(tmp_path / name, tmp_path)
    result = execute(tmp_path, "cmake", "-G", "Ninja", "-S", name.removesuffix(".tar.gz"), "-B", "build")
    assert result.returncode == 0, result.stdout


def run_tests(tmp_path, pattern, **variables):
    (tmp_path / "CTestTestfile.cmake").write_text(f"""
        add_test(unbuilt no-such-program)
        add_test(unmet "{SOURCE_DIR}/tests/require" sh no-such-program -- true)
        add_test(reported sh -c [[eval "${{ASAN_OPTIONS%%:*}}"; echo "ERROR: leak" >$log_path.1]])
        add_test(raced sh -c [[eval "${{TSAN_OPTIONS%%:*}}"; echo "WARNING: ThreadSanitizer: data race" >$log_path.1]])
        add_test(verbose sh -c "seq 300000; exit 1")
        set_tests_properties(unmet PROPERTIES SKIP_RETURN_CODE 77)""")
    return execute(tmp_path, SOURCE_DIR / "tools/run-tests", ".", "-R", pattern, **variables)


def test_a_skip_is_reported_with_its_reason(tmp_path):
    result = run_tests(tmp_path, "unmet")
    assert result.returncode == 0
    assert "skipped unmet: needs no-such-program\n0 passed, 0 failed, 1 skipped" in result.stdout


def test_a_skip_fails_in_ci(tmp_path):
    assert run_tests(tmp_path, "unmet", GINNEL_NO_SKIP="1").returncode == 1


@pytest.mark.parametrize("name", ["reported", "raced"])
def test_a_sanitizer_report_fails_a_run_whose_tests_pass(tmp_path, name):
    assert run_tests(tmp_path, name).stdout.endswith("1 passed, 1 failed\n")


def test_the_complete_output_of_a_failure_is_kept(tmp_path):
    assert "failed/verbose.log" in run_tests(tmp_path, "verbose").stdout
    assert len((tmp_path / "failed/verbose.log").read_text().split()) == 300000


def test_the_daemon_logs_of_a_failure_are_kept(tmp_path):
    write_files(tmp_path, {"test_sample.py": """
        def test_fails(workdir):
            with open(f"{workdir}/hub.log", "w") as log:
                log.write("line\\n" * 100)
            assert False"""})
    execute(tmp_path, sys.executable, "-m", "pytest", "-c", TESTS_DIR / "pytest.ini", "-p", "conftest",
            "--build-dir=.", "test_sample.py", PYTHONPATH=TESTS_DIR)
    assert [log.read_text() for log in tmp_path.glob("failed/test_sample/test_fails/*/hub.log")] == ["line\n" * 100]


def test_an_unknown_or_unbuilt_test_fails(tmp_path):
    for pattern in ("unknown", "unbuilt"):
        assert run_tests(tmp_path, pattern).returncode == 1, pattern


@pytest.mark.parametrize("no_skip, totals", [("0", "2 passed, 0 failed, 1 skipped"), ("1", "2 passed, 1 failed")])
def test_pytest_cases_are_counted(tmp_path, no_skip, totals):
    (tmp_path / "test_sample.py").write_text(textwrap.dedent("""
        import pytest
        def test_one(): pass
        def test_two(): pass
        @pytest.mark.requires("no-such-program")
        def test_unmet(): pass"""))
    (tmp_path / "CTestTestfile.cmake").write_text(
        f'add_test(sample "{sys.executable}" -m pytest -c "{TESTS_DIR}/pytest.ini" -p conftest test_sample.py)')
    result = execute(tmp_path, SOURCE_DIR / "tools/run-tests", ".", PYTHONPATH=TESTS_DIR, GINNEL_NO_SKIP=no_skip)
    assert "needs no-such-program" in result.stdout
    assert result.stdout.splitlines()[-1] == totals
