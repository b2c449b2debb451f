"""Debian 12 with systemd and OpenSSH as the lab host `bob`. The debootstrap result is cached in DEBIAN_ROOT."""
import os
import re
import subprocess
import time

from support import SOURCE_DIR

DEBIAN_ROOT = str(SOURCE_DIR / "build/roots/systemd.base")
APT = "DEBIAN_FRONTEND=noninteractive apt-get -y -qq --no-install-recommends"


def sh(line):
    result = subprocess.run(["bash", "-ec", line], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert result.returncode == 0, f"{line}\n{result.stdout[-4000:]}"
    return result.stdout.strip()


def make_debian(root, packages, *others):
    """Creates the root file system. The lab has no internet access, so packages are downloaded in advance."""
    if not os.path.exists(DEBIAN_ROOT + "/usr/sbin/sshd"):
        sh("unshare -m debootstrap --variant=minbase "
           f"--include=systemd-sysv,dbus,openssh-server,iproute2,iputils-ping bookworm {DEBIAN_ROOT}")
    sh(f"""cp -a {DEBIAN_ROOT} {root}; cp {packages}/*.deb {root}/tmp
           echo bob > {root}/etc/hostname; echo 127.0.0.1 localhost > {root}/etc/hosts
           echo force-unsafe-io > {root}/etc/dpkg/dpkg.cfg.d/disposable
           chroot {root} sh -ec '{APT} update; {APT} install --download-only /tmp/*.deb {" ".join(others)}'
           : > {root}/etc/resolv.conf""")


def create_cgroups(stack):
    """Yields temporary child cgroups for the container's systemd."""
    with open("/proc/self/cgroup", encoding="ascii") as file:
        current = dict(line.strip().split(":", 2)[1:] for line in file)
    mounts = {"name=systemd": "/systemd", "": "/unified"} if "name=systemd" in current else {"": ""}
    for name, mount in mounts.items():
        path = f"/sys/fs/cgroup{mount}{current[name]}/packages-{os.getpid()}"
        os.mkdir(path)
        stack.callback(sh, f"find '{path}' -depth -type d -delete")
        yield path


class Container:
    """Boots `root` in a namespace of the lab. It stands in for a guides.Host."""

    def __init__(self, root, ns, directory, stack):
        enter = "".join(f"echo $$ > '{path}/cgroup.procs'; " for path in create_cgroups(stack))
        log = stack.enter_context(open(root + ".log", "wb"))
        process = subprocess.Popen(
            ["sh", "-ec", f"{enter} SYSTEMD_NSPAWN_API_VFS_WRITABLE=network "
             f"exec systemd-nspawn -q -b -D {root} --register=no --keep-unit --console=passive "
             "--capability=CAP_NET_ADMIN --resolv-conf=off --link-journal=no "
             f"--bind={directory} --network-namespace-path=/run/netns/{ns.name}"],
            stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        stack.callback(process.wait)
        stack.callback(process.terminate)
        while not (found := re.search(r"(\d+) systemd$", sh(f"ps -o pid=,comm= --ppid {process.pid} || :"), re.M)):
            assert process.poll() is None, "the container does not boot\n" + sh(f"cat {log.name}")
            time.sleep(0.1)
        self.pid = found[1]

    def shell(self, line):
        return ["nsenter", "-t", self.pid, "-a", "--", "bash", "-c", line]
