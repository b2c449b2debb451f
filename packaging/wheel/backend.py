"""Packs the Python module and binaries into a wheel. It is also the build backend that pip calls (PEP 517).

It needs only the standard library, so pip downloads nothing.
Format: https://packaging.python.org/specifications/binary-distribution-format/
"""
import base64
import hashlib
import io
import os
import re
import shlex
import subprocess
import sysconfig
import tarfile
import tempfile
import time
import tomllib
import zipfile
from collections.abc import Iterable
from pathlib import Path

SOURCE_DIR = Path(__file__).resolve().parents[2]
SOURCES = "CMakeLists.txt LICENSE README.md cmake debian/changelog include packaging pyproject.toml python src web"
MEMORY_PER_JOB = 2 << 30


def read(name: str) -> str:
    return (SOURCE_DIR / name).read_text(encoding="utf-8")


def headers(fields: Iterable[tuple[str, str]]) -> str:
    return "".join(f"{name}: {value}\n" for name, value in fields)


def version() -> str:
    (release,) = re.findall(r"project\(ginnel VERSION (\S+)", read("CMakeLists.txt"))
    is_snapshot = "~dev" in read("debian/changelog").splitlines()[0]
    return f"{release}.dev0" if is_snapshot else release  # so that pip replaces a snapshot with the release


def metadata(licenses: Iterable[str] = ("LICENSE",)) -> str:
    project = tomllib.loads(read("pyproject.toml"))["project"]
    return headers([
        ("Metadata-Version", "2.4"),
        ("Name", project["name"]),
        ("Version", version()),
        ("Summary", project["description"]),
        ("Requires-Python", project["requires-python"]),
        ("Description-Content-Type", "text/markdown"),
        *(("Classifier", classifier) for classifier in project["classifiers"]),
        *(("License-File", name) for name in licenses),
    ]) + "\n" + read(project["readme"])


def write_archive(path: Path, contents: dict[str, bytes], record: str) -> None:
    """Writes a wheel's files, followed by the list of their hashes."""
    lines = []
    for name, data in contents.items():
        digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()
        lines.append(f"{name},sha256={digest},{len(data)}\n")
    date = time.gmtime(int(os.environ.get("SOURCE_DATE_EPOCH", time.time())))[:6]
    with zipfile.ZipFile(path, "w") as archive:
        for name, data in {**contents, record: "".join([*lines, f"{record},,\n"]).encode()}.items():
            entry = zipfile.ZipInfo(name, date)
            entry.external_attr = (0o100755 if ".data/scripts/" in name else 0o100644) << 16
            archive.writestr(entry, data, zipfile.ZIP_DEFLATED)


def pack(out_dir: Path, platform: str, libraries: Iterable[Path], program: Path | None,
         third_party: Path | None = None) -> Path:
    """Returns the new wheel. `third_party` is a directory with the notices of bundled code."""
    name = f"ginnel-{version()}"
    tag = f"py3-none-{platform}"  # ctypes loads the library, so one wheel serves every Python version

    module = SOURCE_DIR / "python/ginnel"
    files = {f"ginnel/{path.name}": path for path in [*sorted(module.glob("*.py")), module / "py.typed", *libraries]}
    if program:
        files[f"{name}.data/scripts/{program.name}"] = program
    licenses = {"LICENSE": SOURCE_DIR / "LICENSE"}
    if third_party:
        licenses |= {f"third-party/{path.relative_to(third_party)}": path
                     for path in sorted(third_party.rglob("*")) if path.is_file()}
    files |= {f"{name}.dist-info/licenses/{target}": path for target, path in licenses.items()}

    contents = {target: path.read_bytes() for target, path in files.items()}
    contents[f"{name}.dist-info/METADATA"] = metadata(licenses).encode()
    contents[f"{name}.dist-info/WHEEL"] = headers([
        ("Wheel-Version", "1.0"), ("Generator", "ginnel"), ("Root-Is-Purelib", "false"), ("Tag", tag)]).encode()
    out_dir.mkdir(parents=True, exist_ok=True)
    wheel = out_dir / f"{name}-{tag}.whl"
    write_archive(wheel, contents, f"{name}.dist-info/RECORD")
    return wheel


def cmake(*arguments: str) -> None:
    subprocess.run(["cmake", *arguments], cwd=SOURCE_DIR, check=True)


def prepare_metadata_for_build_wheel(metadata_directory: str, config_settings: object = None) -> str:
    directory = Path(metadata_directory, f"ginnel-{version()}.dist-info")
    directory.mkdir()
    (directory / "METADATA").write_text(metadata(), encoding="utf-8")
    return directory.name


def build_wheel(wheel_directory: str, config_settings: object = None, metadata_directory: str | None = None) -> str:
    """Compiles the library and the program against this host's libraries. CMAKE_ARGS adds CMake options."""
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    jobs = max(1, min(len(os.sched_getaffinity(0)), memory // MEMORY_PER_JOB))
    os.environ.setdefault("CMAKE_BUILD_PARALLEL_LEVEL", str(jobs))
    cmake("-B", "build/wheel", "-G", "Ninja", "-DCMAKE_INSTALL_LIBDIR=lib",
          *shlex.split(os.environ.get("CMAKE_ARGS", "")))
    cmake("--build", "build/wheel")
    with tempfile.TemporaryDirectory() as prefix:
        cmake("--install", "build/wheel", "--prefix", prefix)
        platform = re.sub(r"[-.]", "_", sysconfig.get_platform())
        libraries = Path(prefix, "lib").glob("libginnel.so.?")
        return pack(Path(wheel_directory), platform, libraries, Path(prefix, "bin/ginnel")).name


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    name, info = f"ginnel-{version()}", metadata().encode()
    with tarfile.open(Path(sdist_directory, f"{name}.tar.gz"), "w:gz") as archive:
        for source in SOURCES.split():
            archive.add(SOURCE_DIR / source, f"{name}/{source}")
        entry = tarfile.TarInfo(f"{name}/PKG-INFO")
        entry.size = len(info)
        archive.addfile(entry, io.BytesIO(info))
    return f"{name}.tar.gz"
