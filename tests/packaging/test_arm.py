"""Tests the output of `./dev package --arch ARCHITECTURE deb static`. Select one with `-k ARCHITECTURE`.

The device is a fresh Debian 12 that has ARM as its second architecture. So apt runs natively, and
only Ginnel runs under qemu-user, with just the libraries that its package asks for.
"""
import gzip
import http.server
import re
import shutil
import subprocess
import threading
from pathlib import Path

import pytest

from support import SOURCE_DIR
from support.container import APT, sh
from support.daemon import start_hub

# A Raspberry Pi 4 and 2.
EMULATORS = {"arm64": "qemu-aarch64 -cpu cortex-a72", "armhf": "qemu-arm -cpu cortex-a7"}
PACKAGES = SOURCE_DIR / "build/packages"

pytestmark = [pytest.mark.root, pytest.mark.slow, pytest.mark.parametrize("arch", EMULATORS),
              pytest.mark.requires("apt-ftparchive", "gpg", "qemu-aarch64", "qemu-arm")]


def join_hub(artifact, arch, arguments):
    sh(f"{SOURCE_DIR}/tests/packaging/join.sh {artifact('ginnel')} {EMULATORS[arch]} {arguments}")


def serve(directory, stack):
    """Returns the URL of a web server for `directory`."""
    class Handler(http.server.SimpleHTTPRequestHandler):
        def __init__(self, *arguments):
            super().__init__(*arguments, directory=directory)

        def send_head(self):
            del self.headers["If-Modified-Since"]  # the files can change within a second
            return super().send_head()

    server = stack.enter_context(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler))
    threading.Thread(target=server.serve_forever, daemon=True).start()
    stack.callback(server.shutdown)
    return f"http://127.0.0.1:{server.server_port}"


def setup_commands(url):
    """Returns the commands with which the guide adds the repository to a device."""
    guide = (SOURCE_DIR / "docs/guides/install.md").read_text()
    return re.search(r"^install .*\n.*sources\.list\.d.*$", guide, re.M)[0].replace("https://apt.example.com", url)


def forge_index(repository):
    index = (repository / "Packages").read_bytes().replace(b"mesh VPN", b"evil VPN")
    (repository / "Packages").write_bytes(index)
    (repository / "Packages.gz").write_bytes(gzip.compress(index))


def forge_release(repository):
    sh(f"sed -i 's/^Origin: Ginnel/Origin: Forger/' {repository}/InRelease")


def remove_signature(repository):
    sh(f"cd {repository}; rm InRelease; apt-ftparchive release . >../Release; mv ../Release .")


def sign_with_another_key(repository):
    sh(f"{SOURCE_DIR}/dev repository forger@example.com {repository}")


def forge_package(repository):
    """Changes the date in the package's first `ar` header, which dpkg ignores."""
    (package,) = repository.glob("ginnel_*+1_*.deb")
    data = bytearray(package.read_bytes())
    data[24] ^= 1
    package.write_bytes(data)


# The package comes last: after it, the device has the genuine index and would not fetch another.
FORGERIES = {forge_index: "Hash Sum mismatch|unexpected size", forge_release: "BADSIG", remove_signature: "no longer signed",
             sign_with_another_key: "NO_PUBKEY", forge_package: "Hash Sum mismatch"}


def test_apt_repository(arch, artifact, workdir, exit_stack, monkeypatch):
    work, root = Path(workdir), SOURCE_DIR / "build/roots/device"
    repository, served = work / "repository", work / "served"
    monkeypatch.setenv("GNUPGHOME", str(work / "gnupg"))
    (work / "gnupg").mkdir(mode=0o700)
    exit_stack.callback(sh, f"gpgconf --homedir {work}/gnupg --kill all")
    for name in ("publisher", "forger"):
        sh(f"gpg --batch --passphrase '' --quick-generate-key {name}@example.com ed25519 sign never")

    def device(line):
        result = subprocess.run(["chroot", root, "sh", "-ec", line], text=True, stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT, env={"PATH": "/usr/sbin:/usr/bin"})
        return result.returncode == 0, result.stdout

    def publish(forge=lambda directory: None):
        shutil.rmtree(served, ignore_errors=True)
        shutil.copytree(repository, served)
        forge(served)

    def install(version=""):
        """Returns apt's output and the version that is installed afterwards."""
        _, output = device(f"apt-get update; {APT} --allow-downgrades install ginnel:{arch}{version and '=' + version}")
        return output, device("dpkg-query -W -f '${db:Status-Status} ${Version}' ginnel")[1].removeprefix("installed ")

    sh(f"! {SOURCE_DIR}/dev repository example.com {repository} && test ! -e {repository}")  # matches both keys
    sh(f"{SOURCE_DIR}/dev repository publisher@example.com {repository}")
    publish()
    sh(f"{SOURCE_DIR}/tools/debian-root bookworm device 'dpkg --add-architecture {arch}'; cp {repository}/ginnel.gpg {root}")
    succeeded, output = device(setup_commands(serve(served, exit_stack)))
    assert succeeded, output
    (package,) = (PACKAGES / arch).glob("ginnel_*.deb")
    first = sh(f"dpkg-deb -f {package} Version")
    output, version = install()
    assert version == first, output

    # systemd does not run here. Under this directive, the loader would fail on a text relocation.
    if "MemoryDenyWriteExecute=yes" in (root / "lib/systemd/system/ginnel.service").read_text():
        assert "TEXTREL" not in sh(f"readelf --dynamic {root}/usr/lib/a*-linux-gnu*/lib*.so.*")

    second = first + "+1"
    sh(f"""cd {work}; dpkg-deb -R {package} next; sed -i '/^Version/s/$/+1/' next/DEBIAN/control
           dpkg-deb -Znone -b next {repository}
           {SOURCE_DIR}/dev repository publisher@example.com repository""")
    for forge, complaint in FORGERIES.items():
        publish(forge)
        output, version = install()
        assert version == first and re.search(complaint, output), f"{forge.__name__}: {output}"

    publish()
    output, version = install()
    assert version == second, output
    join_hub(artifact, arch, f"-L {root} {root}/usr/bin/ginnel")
    output, version = install(first)
    assert version == first, output


@pytest.fixture
def python_root(arch):
    """Unpacks the module and what it depends on. Installing Python would run its scripts, which needs ARM."""
    root = SOURCE_DIR / "build/roots/device"
    sh(f"""{SOURCE_DIR}/tools/debian-root bookworm device 'dpkg --add-architecture {arch}; apt-get update'
           cp {PACKAGES}/{arch}/libginnel4_*.deb {PACKAGES}/{arch}/python3-ginnel_*.deb {root}/var/cache/apt/archives
           chroot {root} sh -ec 'cd /var/cache/apt/archives
             {APT} install --download-only python3:{arch} ./libginnel4_*.deb
             for package in *.deb; do dpkg -x $package /arm; done'""")
    return root / "arm"


def test_python_module(arch, python_root, artifact, workdir, private_network):
    hub = start_hub(artifact("ginnel"), workdir)
    emulated = f"{EMULATORS[arch]} -L {python_root} {python_root}/usr/bin/python3.11"
    sh(f"GINNEL_TOKEN={hub.invite(uses=2)} {emulated} -I {SOURCE_DIR}/tests/packaging/consumer/main.py")
    hub.shut_down()


def test_static_archive(arch, artifact, workdir):
    sh(f"tar -xf {PACKAGES}/{arch}/*.tar.gz --strip-components=1 -C {workdir}")
    assert not re.search("INTERP|NEEDED", sh(f"readelf --program-headers --dynamic {workdir}/bin/ginnel"))
    assert Path(workdir, "share/man/man1/ginnel-join.1").stat().st_size > 0
    join_hub(artifact, arch, f"{workdir}/bin/ginnel")
