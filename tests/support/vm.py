"""QEMU machines on `tap0` of a namespace, with a root shell on their second serial port.

The shell does not depend on the guest's network, so it works while a firewall blocks everything.
"""
import hashlib
import shlex
import socket
import subprocess
import tempfile
from pathlib import Path

from support.netns import CommandFailed, call

TIMEOUT = 300  # seconds per command; emulation is slow on a loaded host
KVM_PROBE_SECONDS = 20
QEMU = ("qemu-system-x86_64", "-nodefaults", "-no-reboot", "-display", "none",
        "-cpu", "qemu64,+rdrand")  # WireGuard blocks until the kernel's RNG is seeded
KERNEL_OPTIONS = "console=ttyS0 panic=-1 no_timer_check cryptomgr.notests"

# Runs each line that it receives, and reports its exit status.
SHELL = r"""
exec </dev/ttyS1 >/dev/ttyS1 2>&1
stty raw -echo
echo exit=0
while read -r line; do sh -ec "$line" </dev/null; printf '\nexit=%s\n' $?; done
"""
SHELL_UNIT = """
[Unit]
DefaultDependencies=no
[Service]
Environment=LANG=C.UTF-8 HOME=/root
ExecStart=/bin/sh /usr/local/lib/serial-shell
[Install]
WantedBy=sysinit.target
"""

DEBIAN_PACKAGES = ("linux-image-amd64", "initramfs-tools", "e2fsprogs", "systemd-sysv", "udev", "dbus")
# Only the disk's drivers are in the initramfs, which saves much of the time of an emulated boot.
DEBIAN_FILES = {
    "etc/initramfs-tools/conf.d/small": "MODULES=list\nRESUME=none\n",
    "usr/share/initramfs-tools/modules.d/disk": "virtio_pci\nvirtio_blk\next4\ncrc32c_generic\n",
    "etc/fstab": "/dev/vda / ext4 defaults 0 1\n",
    "usr/local/lib/serial-shell": SHELL,
    "etc/systemd/system/serial-shell.service": SHELL_UNIT,
}
DEBIAN_SETUP = """
systemctl enable serial-shell
systemctl mask timers.target getty.target e2scrub_reap.service
echo 127.0.0.1 localhost > /etc/hosts
"""


def debian_image(cache, packages, setup):
    """Returns a directory with disk.img, vmlinuz and initrd.img of Debian 12, in which `setup` has run."""
    packages, setup = sorted({*DEBIAN_PACKAGES, *packages}), DEBIAN_SETUP + setup
    image = cache / hashlib.sha256(repr((packages, DEBIAN_FILES, setup)).encode()).hexdigest()[:16]
    if image.exists():
        return image
    cache.mkdir(parents=True, exist_ok=True)
    mirror = call("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian").split()[:1]
    with tempfile.TemporaryDirectory(dir=cache) as staging:
        for name, text in DEBIAN_FILES.items():
            path = Path(staging, "files", name)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
        bootstrap = shlex.join([
            "unshare", "--mount", "mmdebstrap", "--variant=apt", "--include=" + ",".join(packages),
            '--aptopt=Acquire::Check-Valid-Until "false"', "--dpkgopt=force-unsafe-io",
            '--setup-hook=cp -r files/. "$1"', f'--customize-hook=chroot "$1" sh -ec {shlex.quote(setup)}',
            "bookworm", "root", *mirror])
        subprocess.run(f"{bootstrap} && mkdir image && cp root/vmlinuz root/initrd.img image && "
                       "mke2fs -q -t ext4 -d root image/disk.img 3G", shell=True, cwd=staging, check=True)
        Path(staging, "image").rename(image)
    return image


def find_accelerator(kernel):
    """Returns "kvm" if `kernel` runs under it, and otherwise "tcg". In a nested VM, /dev/kvm may be unusable."""
    try:
        result = subprocess.run(
            [*QEMU, "-accel", "kvm", "-m", "256", "-kernel", kernel, "-append", KERNEL_OPTIONS, "-serial", "stdio"],
            stdin=subprocess.DEVNULL, capture_output=True, timeout=KVM_PROBE_SECONDS, check=False)
    except subprocess.TimeoutExpired:
        return "tcg"
    return "kvm" if b"Unable to mount root fs" in result.stdout else "tcg"


class VirtualMachine:
    """Boots a guest that runs SHELL, and waits for that. The World terminates it on exit."""

    def __init__(self, ns, console, *options, kernel_options=""):
        self.serial, remote = socket.socketpair()
        self.serial.settimeout(TIMEOUT)
        self.lines = self.serial.makefile(encoding="utf-8", errors="replace")
        with remote:
            self.process = subprocess.Popen(ns.command(
                *QEMU, *options, "-append", f"{KERNEL_OPTIONS} {kernel_options}", "-serial", f"file:{console}",
                "-chardev", f"socket,id=shell,fd={remote.fileno()}", "-serial", "chardev:shell",
                "-netdev", "tap,id=net,ifname=tap0,script=no,downscript=no",
                "-device", "virtio-net-pci,netdev=net,romfile="),
                stdin=subprocess.DEVNULL, pass_fds=[remote.fileno()])
        self._read_result()

    def execute(self, line):
        """Runs one line of shell in the guest, and returns its exit status and output."""
        self.serial.sendall(line.encode() + b"\n")
        return self._read_result()

    def run(self, *commands):
        """Runs shell commands that must succeed, and returns their output."""
        script = "; ".join(commands)
        status, output = self.execute(script)
        if status != 0:
            raise CommandFailed(f"VM: {script}: {output}")
        return output.strip()

    def shut_down(self):
        self.serial.sendall(b"systemctl poweroff\n")
        self.process.wait(TIMEOUT)

    def cut_power(self):
        """Stops the guest, which loses what it has not yet written to its disk."""
        self.process.kill()
        self.process.wait()

    def _read_result(self):
        output = ""
        for line in self.lines:
            if line.startswith("exit="):
                return int(line.removeprefix("exit=")), output.removesuffix("\n")
            output += line
        raise CommandFailed(f"QEMU exited\n{output}")
