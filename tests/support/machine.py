"""A host with a service user, on which the system's node can run."""
import re
import shutil
import subprocess
from pathlib import Path

from support import SOURCE_DIR
from support.polling import TIMEOUT, wait_until

SERVICE_UID, CLIENT_UID = 64100, 64101
GROUPS = {"ginnel": SERVICE_UID, "readers": 64201, "apps": 64202, "admins": 64203, "others": 64204, "enrollers": 64205}


class Machine:
    """Private network and mount namespaces with their own /etc, /run and /var/lib."""

    def __init__(self, ginnel, workdir, stack):
        self.stack = stack
        etc = Path(workdir, "etc")
        etc.mkdir()
        for name in ("ld.so.cache", "protocols"):
            shutil.copy(f"/etc/{name}", etc)
        (etc / "hosts").write_text("127.0.0.1 localhost\n")
        (etc / "passwd").write_text(f"root:x:0:0::/:\nginnel:x:{SERVICE_UID}:{SERVICE_UID}::/:\n")
        (etc / "group").write_text("".join(f"{name}:x:{gid}:\n" for name, gid in GROUPS.items()))
        self.holder = stack.enter_context(subprocess.Popen(["unshare", "-mn", "sh", "-ec", f"""
            for directory in /run /var/lib /dev/net; do mount -t tmpfs -o mode=755 none $directory; done
            mknod -m 666 /dev/net/tun c 10 200; ip link set lo up
            mkdir -m 755 /run/bin; touch /run/bin/ginnel; mount --bind {ginnel} /run/bin/ginnel
            chmod -R a+rX {etc}; mount --bind {etc} /etc; echo ready; exec cat"""],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        assert self.holder.stdout.readline() == b"ready\n"
        self.environment = ["PATH=/run/bin:/usr/sbin:/usr/bin"]

    def command(self, line):
        return ["nsenter", "-t", str(self.holder.pid), "-m", "-n", "env", "-i", *self.environment, "sh", "-ec", line]

    def call(self, line):
        return subprocess.run(self.command(line), text=True, capture_output=True, timeout=TIMEOUT, check=False)

    def run(self, line):
        result = self.call(line)
        assert result.returncode == 0, result
        return result.stdout

    def init(self):
        self.run("ginnel init --hub --name hub-a --public 127.0.0.1:7700")

    def start(self, line):
        daemon = self.stack.enter_context(subprocess.Popen(self.command("exec " + line)))
        self.stack.callback(daemon.terminate)
        assert wait_until(lambda: self.call("ginnel status").returncode == 0)
        return daemon

    def start_service(self):
        """Applies the unit's commands, user, environment and capabilities as systemd would."""
        unit = "".join((SOURCE_DIR / "packaging/systemd" / name).read_text()
                       for name in ("ginnel.service.in", "hardening.conf"))
        unit = unit.replace("@CMAKE_INSTALL_FULL_BINDIR@/", "")
        settings = dict(re.findall(r"^(\w+)=(.*)", unit, re.M))
        settings["Environment"] = " ".join(re.findall(r"^Environment=(.*)", unit, re.M))
        self.run("install -d -o {User} /run/{RuntimeDirectory}".format(**settings))
        for line in re.findall(r"^ExecStartPre=-\+(.*)", unit, re.M):
            self.call(line)
        caps = settings["AmbientCapabilities"].lower().replace("cap_", "+").replace(" ", ",")
        return self.start("env {Environment} setpriv --reuid {User} --regid {Group} --clear-groups "
                          "--inh-caps {0} --ambient-caps {0} {ExecStart}".format(caps, **settings))

    def assert_manages_network(self):
        self.run("ip link add lan type veth peer name other; ip address add 192.168.7.1/24 dev lan; ip link set lan up;"
                 "ip link set other up; ginnel route add 192.168.7.0/24")
        assert wait_until(lambda: "masquerade" in self.run("nft list ruleset"))
        assert wait_until(lambda: "hub-a" in self.run("cat /etc/hosts"))
