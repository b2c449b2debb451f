"""Installs a build into a temporary prefix, and builds and runs applications against it."""
import glob
import os
import re
import shutil
import subprocess
import tempfile

import pytest

from support import SOURCE_DIR
from support.daemon import start_hub
from support.hello import check_hello

pytestmark = pytest.mark.requires("ninja")

CORES = ["base", "crypto", "kcp", "path", "relay", "stun", "swim", "wire", "wireguard"]
CONSUMER = str(SOURCE_DIR / "tests/packaging/consumer")
HELLO_PROJECT = """
cmake_minimum_required(VERSION 3.25)
project(hello LANGUAGES CXX)
find_package(ginnel REQUIRED)
add_executable(hello hello.cc)
target_link_libraries(hello PRIVATE ginnel::ginnel)
"""
# The code under test usually links ginnel::ginnel already, so both libraries must work together.
SIM_PROJECT = """
cmake_minimum_required(VERSION 3.25)
project(sim LANGUAGES CXX)
find_package(ginnel REQUIRED COMPONENTS sim)
find_package(GTest REQUIRED)
add_executable(sim_test sim_test.cc)
target_link_libraries(sim_test PRIVATE ginnel::ginnel ginnel::sim GTest::gtest_main)
"""
FLAGS = "-O0 -Wall -Wextra -Werror -Wshadow -Wconversion -Wno-missing-field-initializers"
BUILD_SECONDS = 600  # a build takes about 30 s on one core
RUN_SECONDS = 120


def run(*command, seconds=RUN_SECONDS, **options):
    result = subprocess.run(command, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                            timeout=seconds, **options)
    assert result.returncode == 0, f"{' '.join(command)}\nexit {result.returncode}\n{result.stdout}"
    return result.stdout


class Installation:
    def __init__(self, directory, build):
        self.workdir, self.prefix = directory, os.path.join(directory, "prefix")
        # The directory name changes on every run, so keep it out of ccache's hashes.
        self.environment = dict(os.environ, CCACHE_BASEDIR=directory, CCACHE_NOHASHDIR="1")
        self.install_command = ["cmake", "--install", build, "--prefix", self.prefix]
        run(*self.install_command)

    def add(self, component):
        run(*self.install_command, "--component", component)

    def build(self, source, *options):
        """Builds the project in `source` against this prefix, and returns the build directory."""
        out = tempfile.mkdtemp(dir=self.workdir)
        options = [f"-DCMAKE_PREFIX_PATH={self.prefix}", f"-DCMAKE_CXX_FLAGS={FLAGS}", *options]
        if shutil.which("ccache"):
            options.append("-DCMAKE_CXX_COMPILER_LAUNCHER=ccache")
        run("cmake", "-G", "Ninja", "-S", source, "-B", out, *options, seconds=BUILD_SECONDS,
            env=self.environment)
        run("cmake", "--build", out, "--parallel", "1", seconds=BUILD_SECONDS, env=self.environment)
        return out

    def headers(self):
        root = os.path.join(self.prefix, "include")
        return {os.path.relpath(os.path.join(directory, name), root)
                for directory, _, names in os.walk(root) for name in names}


@pytest.fixture(scope="module")
def installed(module_workdir, build_dir):
    return Installation(module_workdir, str(build_dir))


@pytest.fixture(scope="module")
def cores(installed):
    """Installs the `cores` component and returns a copy of its example project."""
    installed.add("cores")
    return shutil.copytree(SOURCE_DIR / "examples/cores", os.path.join(installed.workdir, "cores"))


def test_default_install_is_minimal(installed):
    public = {"ginnel/" + name for name in os.listdir(f"{SOURCE_DIR}/include/ginnel") if name != "sim.h"}
    libraries = {os.path.realpath(path) for path in glob.glob(f"{installed.prefix}/lib*/lib*")}
    programs = os.listdir(f"{installed.prefix}/bin")
    shared = {path for path in libraries if not path.endswith(".a")}
    assert {os.path.basename(path) for path in libraries - shared} == {"libginnel.a", "libginnel-memberlist.a"}
    assert installed.headers() == public and len(shared) == 2 and programs == ["ginnel"], \
        f"headers: {installed.headers() ^ public}, libraries: {libraries}, programs: {programs}"
    symbols = run("nm", "--dynamic", "--defined-only", "--demangle", *shared)
    internal = re.findall(r"^\w+ \w ((?:std|nlohmann|ginnel::(?:api|node|runtime|swim))::.*)", symbols, re.M)
    internal = [name for name in internal if not name.startswith("ginnel::api::FutureState::")]  # future.h calls these
    assert not internal, "the library exports internal symbols"


def test_cxx_headers_first_say_that_they_need_cxx20(installed):
    headers = [name for name in installed.headers() if not name.endswith(("_c.h", "/export.h")) and name.startswith("ginnel/")]
    assert "ginnel/memberlist.h" in headers
    for header in headers:
        result = subprocess.run(["c++", "-std=c++17", "-MM", "-xc++", f"-I{installed.prefix}/include", "-"], check=False,
                                input=f"#include <{header}>\n", text=True, capture_output=True)
        errors = re.findall(r"error: .*", result.stderr)
        assert errors and "require C++20" in errors[0], f"{header}: {result.stderr}"


def test_memberlist_library_has_no_node(installed):
    (archive,) = glob.glob(f"{installed.prefix}/lib*/libginnel-memberlist.a")
    namespaces = set(re.findall(r"ginnel::(\w+)::", run("nm", "--demangle", archive)))
    assert "swim" in namespaces and namespaces.isdisjoint({"config", "node", "raft", "records", "wireguard"})


def run_consumer(installed, target, *missing):
    options = [f"-DCMAKE_DISABLE_FIND_PACKAGE_{name}=TRUE" for name in ("Boost", "nlohmann_json", *missing)]
    out = installed.build(CONSUMER, f"-DLIBRARY={target}", *options)
    run("ctest", "--test-dir", out, "--output-on-failure", "--no-tests=error")
    return out


def test_shared_memberlist_needs_no_packages(installed):
    out = run_consumer(installed, "memberlist", "OpenSSL", "PkgConfig", "tomlplusplus")
    loaded = run("ldd", f"{out}/memberlist")
    assert "libginnel-memberlist.so" in loaded and "libginnel.so" not in loaded and "toml" not in loaded


def test_static_memberlist_needs_only_its_packages(installed):
    out = run_consumer(installed, "memberlist_static", "tomlplusplus")
    assert "libginnel" not in run("ldd", f"{out}/memberlist")


def test_static_libginnel(installed):
    assert "libginnel" not in run("ldd", run_consumer(installed, "ginnel_static") + "/main_c")


@pytest.mark.parametrize("package, source", [("ginnel-static", "main.c"), ("ginnel-memberlist", "memberlist.cc"),
                                             ("ginnel-memberlist-static", "memberlist.cc")])
def test_pkg_config(installed, workdir, package, source):
    (libdir,) = map(os.path.dirname, glob.glob(f"{installed.prefix}/lib*/libginnel.a"))
    environment = dict(os.environ, PKG_CONFIG_PATH=f"{libdir}/pkgconfig", LD_LIBRARY_PATH=libdir)
    flags = run("pkg-config", "--cflags", "--libs", package, env=environment).split()
    compiler = ["cc"] if source.endswith(".c") else ["c++", "-std=c++20"]
    run(*compiler, f"{CONSUMER}/{source}", *flags, "-o", f"{workdir}/program")
    run(f"{workdir}/program", env=environment)
    assert ("libginnel" in run("ldd", f"{workdir}/program")) != package.endswith("-static")


@pytest.mark.requires("go")
def test_static_go_program(installed, workdir):
    (libdir,) = map(os.path.dirname, glob.glob(f"{installed.prefix}/lib*/libginnel.a"))
    environment = dict(os.environ, PKG_CONFIG_PATH=f"{libdir}/pkgconfig", GOCACHE=f"{workdir}/cache", GOPROXY="off")
    run("go", "test", "-c", "-tags", "ginnel_static", "-o", f"{workdir}/program", cwd=SOURCE_DIR / "go", env=environment,
        seconds=BUILD_SECONDS)
    run(f"{workdir}/program", "-test.run", "TestConditionalWrites")
    assert "libginnel" not in run("ldd", f"{workdir}/program")


def test_shows_version(installed):
    text = run(os.path.join(installed.prefix, "bin", "ginnel"), "version")
    assert "ginnel" in text, text


def test_systemd_units_use_installed_program(installed):
    shutil.rmtree(f"{installed.prefix}/lib/systemd")
    installed.add("program")
    program = os.path.join(installed.prefix, "bin", "ginnel")
    for name in ("ginnel.service", "ginnel@.service", "ginnel-kill-switch.service", "ginnel-kill-switch@.service"):
        with open(os.path.join(installed.prefix, "lib", "systemd", "system", name), encoding="utf-8") as file:
            started = [line.split()[0] for line in file if line.startswith("ExecStart=")]
        assert started == ["ExecStart=" + program], f"{name}: {started}"


def test_python_module_imports(installed):
    installed.add("python")
    version = run("/usr/bin/python3", "-c", "import sys; print('%d.%d' % sys.version_info[:2])").strip()
    directory = os.path.join(installed.prefix, "lib", f"python{version}", "dist-packages")
    run("/usr/bin/python3", "-c", "import ginnel; print(ginnel.version())",
        env={**os.environ, "PYTHONPATH": directory})


def test_cores_install_only_library_headers(installed, cores):
    headers = installed.headers()
    expected = {"ginnel/ginnel.h", "ginnel-cores/base/drain.h", "ginnel-cores/proto/kcp/kcp.h"}
    unexpected = {h for h in headers if "testing" in h or "test" in os.path.basename(h)[:-2].split("_") or
                  not h.endswith(".h") or not h.startswith(("ginnel/", "ginnel-cores/"))}
    assert not unexpected and expected <= headers, f"missing: {expected - headers}\nunexpected: {unexpected}"


def test_core_examples_run(installed, cores):
    sources = sorted(name[:-3] for name in os.listdir(cores) if name.endswith(".cc"))
    assert sources == CORES, CORES
    out = installed.build(cores)
    for core in CORES:
        assert run(os.path.join(out, core)), f"{core} printed nothing"


def test_basic_cores_need_no_dependencies(installed, cores):
    out = installed.build(cores, "-DCORES=base;kcp;path;stun",
                          *[f"-DCMAKE_DISABLE_FIND_PACKAGE_{name}=TRUE" for name in
                            ("OpenSSL", "PkgConfig", "Threads", "spdlog", "tomlplusplus")])
    run(os.path.join(out, "kcp"))


def test_hello_example_runs(installed, workdir):
    project = os.path.join(installed.workdir, "hello")
    os.mkdir(project)
    shutil.copy(os.path.join(SOURCE_DIR, "examples", "hello.cc"), project)
    with open(os.path.join(project, "CMakeLists.txt"), "w", encoding="utf-8") as out:
        out.write(HELLO_PROJECT)
    out = installed.build(project)
    check_hello(os.path.join(out, "hello"), start_hub(os.path.join(installed.prefix, "bin", "ginnel"), workdir))


def test_simulator_component_works(installed):
    installed.add("sim")
    project = os.path.join(installed.workdir, "sim")
    os.mkdir(project)
    shutil.copy(os.path.join(SOURCE_DIR, "examples", "sim_test.cc"), project)
    with open(os.path.join(project, "CMakeLists.txt"), "w", encoding="utf-8") as out:
        out.write(SIM_PROJECT)
    run(os.path.join(installed.build(project), "sim_test"))
