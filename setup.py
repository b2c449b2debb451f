"""For `pip install .`: builds libginnel against the system's libraries. The metadata is in pyproject.toml."""
import os
import re
import shlex
import tempfile
from pathlib import Path

from setuptools import Extension, setup
from setuptools.command.build_ext import build_ext

try:
    from setuptools.command.bdist_wheel import bdist_wheel
except ImportError:  # setuptools < 70.1
    from wheel.bdist_wheel import bdist_wheel


class BuildLibrary(build_ext):
    def get_ext_filename(self, fullname):
        return fullname.replace(".", os.sep) + ".so.4"

    def build_extension(self, ext):
        memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
        jobs = max(1, min(len(os.sched_getaffinity(0)), memory // (2 << 30)))
        os.environ.setdefault("CMAKE_BUILD_PARALLEL_LEVEL", str(jobs))
        self.spawn(["cmake", "-S", ".", "-B", self.build_temp, "-DGINNEL_BUILD_DAEMON=OFF",
                    "-DBUILD_SHARED_LIBS=ON", "-DCMAKE_INSTALL_LIBDIR=lib",
                    *shlex.split(os.environ.get("CMAKE_ARGS", ""))])
        self.spawn(["cmake", "--build", self.build_temp, "--target", "libginnel", "libginnel_memberlist"])
        target = self.get_ext_fullpath(ext.name)
        self.mkpath(os.path.dirname(target))
        with tempfile.TemporaryDirectory() as prefix:
            self.spawn(["cmake", "--install", self.build_temp, "--component", "library", "--prefix", prefix])
            self.copy_file(f"{prefix}/lib/libginnel.so.4", target)


class PlatformWheel(bdist_wheel):
    def get_tag(self):
        # ctypes loads the library, so one wheel serves every Python version.
        return "py3", "none", super().get_tag()[2]


setup(
    version=re.search(r"project\(ginnel VERSION (\S+)", Path("CMakeLists.txt").read_text())[1],
    ext_modules=[Extension("ginnel.libginnel", sources=[])],
    cmdclass={"build_ext": BuildLibrary, "bdist_wheel": PlatformWheel},
    options={"build": {"build_base": "build/wheel", "build_temp": "build/wheel/cmake"}},
)
