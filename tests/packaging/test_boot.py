"""Follows the Debian package through seven boots of Debian 12 under QEMU, from installation to purge.

The VM, `bob`, gets its addresses from `bob-router`, which records the packets that bypass the tunnel. `hub` is its
exit node, and `web` is a host on the internet. The steps use the format of support/guides.py.
"""
import platform
import re
import shlex
import shutil
import time
from pathlib import Path

import pytest

from support import SOURCE_DIR, guides
from support.guides import GuideRunner, parse_steps
from support.netns import call
from support.vm import VirtualMachine, debian_image, find_accelerator

pytestmark = [
    pytest.mark.netns,
    pytest.mark.slow,
    pytest.mark.skipif(platform.machine() != "x86_64", reason="needs an amd64 host"),
    pytest.mark.requires("qemu-system-x86_64", "mmdebstrap", "mke2fs", "dnsmasq"),
]

LAB = "<!-- lab: hub=hub web=hub bob=portrestricted+v6 -->"
ROUTER, WEB, WEB6 = "192.168.10.1", "203.0.113.4", "2001:db8:ff01::2"
APT = "DEBIAN_FRONTEND=noninteractive apt-get -y -qq -o Dpkg::Use-Pty=0"
DNSMASQ = "dnsmasq -d --conf-file=/dev/null --no-resolv --no-hosts"

GUEST_PACKAGES = ("systemd-resolved", "network-manager", "firewalld", "netbase", "iputils-ping")
GUEST_SETUP = r"""
echo bob > /etc/hostname
systemctl disable NetworkManager firewalld
systemctl enable systemd-networkd
printf '[Match]\nName=eth0\n[Network]\nDHCP=ipv4\n' > /etc/systemd/network/lan.network
ln -sf ../run/systemd/resolve/stub-resolv.conf /etc/resolv.conf
"""

FILES = {
    # Records the VM's DNS queries over IPv4, and its packets to anywhere but the LAN and the hub.
    "capture.nft": """
table inet capture {
  set ipv4 { typeof ip daddr . meta l4proto . th dport; flags dynamic; }
  set ipv6 { typeof ip6 daddr . meta l4proto . th dport; flags dynamic; }
  set dns { typeof ip daddr . th dport; flags dynamic; }
  chain leak {
    add @ipv4 { ip daddr . meta l4proto . th dport }
    add @ipv6 { ip6 daddr . meta l4proto . th dport }
  }
  chain from_lan {
    type filter hook prerouting priority raw
    iifname != lan accept
    th dport 53 add @dns { ip daddr . th dport }
    ip daddr != { 192.168.10.0/24, 224.0.0.0/3, 203.0.113.2/31 } goto leak
    ip6 daddr != { 2001:db8:a:1::/64, fe80::/10, ff00::/8, 2001:db8:ff00::2 } goto leak
  }
}
""",
    # Sends to the internet and to the LAN's DNS server: once, or ten times a second.
    "probe": f"""#!/bin/bash
while :; do
  for target in {WEB}/4444 {WEB6}/4444 {ROUTER}/53; do echo probe >/dev/udp/$target; done 2>/dev/null
  [ "$1" = forever ] || exit 0
  read -t 0.1 <> <(:)
done
""",
    # Runs from before the network starts until after it has stopped.
    "probe.service": """
[Unit]
DefaultDependencies=no
Before=sysinit.target network-pre.target
[Service]
ExecStart=/usr/local/bin/probe forever
[Install]
WantedBy=sysinit.target
""",
    # Delays the daemon until it is stopped, so that no race decides whether the kill switch is tested.
    "hold.service": """
[Unit]
Before=ginnel.service
[Service]
Type=oneshot
ExecStart=sleep infinity
[Install]
WantedBy=multi-user.target
""",
    # Hangs until /run/nft-fails exists.
    "broken-nft": """#!/bin/sh
until [ -e /run/nft-fails ]; do touch /run/nft-hangs; sleep 1; done
echo "Error: broken" >&2
exit 1
""",
    "host.nft": """
table inet host {
  chain input { type filter hook input priority filter; tcp dport 23 drop; }
}
""",
    "policy.toml": f"""
allow = "all"
[dns.split]
"corp.example" = "{WEB}"
""",
}

CLEAR_CAPTURE = "bob-router$ for set in ipv4 ipv6 dns; do nft flush set inet capture $set || exit; done"
# The capture accumulates, so a packet that is still in flight fails the next check.
NO_LEAK = "bob-router$ nft list table inet capture > capture && ! grep -A 9 elements capture"
PROBES_LEAK = f"""bob$ probe
bob-router$ nft list table inet capture   # after a moment
{WEB} . udp . 4444
{WEB6} . udp . 4444
{ROUTER} . 53"""
NETWORK_IS_UP = """bob$ systemctl start network-online.target
bob$ ip route show default && ip -6 route show default && ip -6 address show scope global -tentative   # after a moment
default via 192.168.10.1
default via fe80:
inet6 2001:db8:a:1:"""
BEFORE_DAEMON = f"""{NETWORK_IS_UP}
bob$ systemctl is-active probe && ! systemctl is-active ginnel && probe"""
TUNNEL_WORKS = f"""bob$ ping -c 1 -W 2 {WEB} && getent hosts hub && getent hosts www.corp.example   # after a moment
bob$ probe && ginnel status
exit hub … active"""
START_DAEMON = f"""bob$ systemctl stop hold
bob$ systemctl is-active ginnel   # after a moment
{TUNNEL_WORKS}"""
HAS_HOST_RULES = """bob$ systemctl is-active nftables && nft list table inet host   # after a moment
dport 23 drop"""
MAIN_PID = "$(systemctl show -P MainPID ginnel)"

START_LAB = f"""
bob-router$ ip tuntap add tap0 mode tap && ip link set tap0 master lan up && nft -f capture.nft
bob-router$ {DNSMASQ} --dhcp-range=192.168.10.50,192.168.10.99 --dhcp-range=2001:db8:a:1::,ra-only \
--dhcp-authoritative --leasefile-ro   # until ^C
DHCP, IP range
web$ {DNSMASQ} --address=/example/192.0.2.7   # until ^C
started
hub$ ginnel init --hub --public 203.0.113.2:7700 && ginnel up && ginnel invite > token
hub$ ginnel route add 0.0.0.0/0 && ginnel route add ::/0 && ginnel policy apply policy.toml --confirm
"""
INSTALL = f"""
{NETWORK_IS_UP}
bob$ install probe /usr/local/bin && cp probe.service hold.service /etc/systemd/system && systemctl enable probe hold
bob$ {APT} install ./ginnel.deb && ! systemctl is-active ginnel
bob$ ginnel join --token-file token
Next: ginnel up
bob$ ginnel up && systemctl is-active ginnel && grep "^Uid:.$(id -u ginnel)" /proc/{MAIN_PID}/status
bob$ resolvectl query -i ginnel0 hub && ping -c 1 -W 2 hub   # after a moment
bob$ ginnel down && ! systemctl is-active ginnel && ! grep -sx ginnel /proc/*/comm && getent hosts hub
bob$ ginnel up && systemctl is-active ginnel
"""
# The new domain makes the daemon call systemd-resolved during the pause.
PAUSE_RESOLVED = f"""
bob$ getent hosts www.corp.example   # after a moment
bob$ ! getent hosts www.lab.example && systemctl kill -s STOP systemd-resolved
hub$ echo '"lab.example" = "{WEB}"' >> policy.toml && ginnel policy apply policy.toml --confirm
bob$ journalctl -u ginnel -g 'systemd-resolved.*timed out'   # after a moment
bob$ systemctl kill -s CONT systemd-resolved
bob$ getent hosts www.lab.example && getent hosts www.corp.example   # after a moment
"""
USE_EXIT = f"""
{PROBES_LEAK}
bob$ ginnel route accept 0.0.0.0/0 --via hub   # after a moment
{TUNNEL_WORKS}
"""
WITHOUT_KILL_SWITCH = f"""
{CLEAR_CAPTURE}
{BEFORE_DAEMON}
{START_DAEMON}
{NO_LEAK}
"""
# Nothing is synced after the change, unless Ginnel does it.
ENABLE_KILL_SWITCH = """
bob$ sync && ginnel config set routes.kill_switch true && ginnel config reload
bob$ ginnel status   # after a moment
kill switch on
"""
PROTECTED_BOOT = f"""
{BEFORE_DAEMON}
{START_DAEMON}
kill switch on
{NO_LEAK}
"""
CRASH_AND_STOP = f"""
bob$ kill -9 {MAIN_PID} && probe
{TUNNEL_WORKS}
bob$ ginnel down && probe && ! ping -c 1 -W 2 -I eth0 {WEB} && ginnel up
{TUNNEL_WORKS}
{NO_LEAK}
"""
RESTART_NETWORKD = f"""
bob$ systemctl restart systemd-networkd systemd-resolved && networkctl reconfigure eth0
{NETWORK_IS_UP}
{TUNNEL_WORKS}
{NO_LEAK}
"""
UPGRADE = f"""
hub$ dpkg-deb -R ginnel.deb next && sed -i '/^Version/s/$/+1/' next/DEBIAN/control && dpkg-deb -Znone -b next
bob$ {APT} install ./next.deb && [ /proc/{MAIN_PID}/exe -ef /usr/bin/ginnel ]
Unpacking ginnel … over
{TUNNEL_WORKS}
{NO_LEAK}
"""
BREAK_NFT = "bob$ mv /usr/sbin/nft /root && install broken-nft /usr/sbin/nft"
# Only routes block, which do not cover the LAN's DNS server.
# The daemon keeps failing to start until nft works.
FAILED_KILL_SWITCH = f"""
bob$ test -e /run/nft-hangs && systemctl is-active sysinit.target   # after a moment
bob$ systemctl show -P TimeoutStartUSec ginnel-kill-switch && ! systemctl is-active systemd-networkd
infinity
bob$ touch /run/nft-fails
{BEFORE_DAEMON}
bob$ systemctl is-failed ginnel-kill-switch && journalctl -b -u ginnel-kill-switch
nft failed: Error: broken
bob$ systemctl stop hold
bob$ journalctl -b -u ginnel   # after a moment
cannot keep the tunnel's traffic off the LAN: nft failed: Error: broken
bob$ ! ginnel status && probe && mv /root/nft /usr/sbin/nft
{TUNNEL_WORKS}
kill switch on
bob-router$ nft flush set inet capture dns
{NO_LEAK}
"""
USE_NETWORK_MANAGER = "bob$ systemctl disable systemd-networkd && systemctl enable NetworkManager firewalld"
BOOT_NETWORK_MANAGER = f"""
bob$ systemctl start network-online.target
bob$ systemctl is-active NetworkManager && ! systemctl is-active systemd-networkd
bob$ firewall-cmd --state   # after a moment
{PROTECTED_BOOT}
"""
DISTURB_NETWORK_MANAGER = f"""
bob$ firewall-cmd --reload
{TUNNEL_WORKS}
kill switch on
bob$ systemctl restart NetworkManager && nmcli device disconnect eth0 && nmcli device connect eth0
{NETWORK_IS_UP}
{TUNNEL_WORKS}
hub$ ping -c 1 -W 2 bob   # after a moment
{NO_LEAK}
"""
ROUTE_THROUGH_FIREWALLD = f"""
bob$ firewall-cmd --permanent --remove-forward && firewall-cmd --remove-forward && ginnel route add 192.168.10.0/24
hub$ ginnel route accept 192.168.10.0/24   # after a moment
bob$ ginnel status | grep -o 'firewall-cmd.*--reload' > fix   # after a moment
hub$ ! ping -c 1 -W 2 {ROUTER}
bob$ sh -ex fix
hub$ ping -c 1 -W 2 {ROUTER}   # after a moment
"""
SAVE_RULESET = """
bob$ systemctl disable --now firewalld && systemctl enable nftables && nft -f host.nft
bob$ nft list ruleset > /etc/nftables.conf && grep ^table /etc/nftables.conf
table inet ginnel0_main
table inet ginnel_…_kill_switch
"""
# nftables.service flushes the ruleset when it stops, so leaks are expected from then on.
LOAD_RULESET = f"""
{HAS_HOST_RULES}
{PROTECTED_BOOT}
bob$ systemctl restart nftables
{HAS_HOST_RULES}
{TUNNEL_WORKS}
bob$ ginnel down --device remove && systemctl restart nftables
{HAS_HOST_RULES}
bob$ ginnel up
{TUNNEL_WORKS}
"""
PURGE = f"""
bob$ echo yes | DEBIAN_FRONTEND=teletype dpkg --purge ginnel
Delete the keys
bob$ ! {{ ip link; nft list ruleset; resolvectl; cat /etc/hosts /proc/*/comm; }} | grep -i ginnel
bob$ ! {{ ip rule; ip -6 rule; }} | grep -v -e '^0:' -e '^3276[67]:'
{CLEAR_CAPTURE}
{PROBES_LEAK}
"""
# The saved kill switch still blocks, until it is deleted as docs/reference/routing.md says.
AFTER_PURGE = f"""
{HAS_HOST_RULES}
{NETWORK_IS_UP}
bob$ ! ping -c 1 -W 2 {WEB} && sed -i '/^table inet ginnel/,/^}}/d' /etc/nftables.conf && systemctl restart nftables
{HAS_HOST_RULES}
bob$ ping -c 1 -W 2 {WEB}   # after a moment
bob$ ! find / /run -xdev -iname '*ginnel*' | grep .
"""


class VmRunner(GuideRunner):
    """Runs the steps of `bob` in a VM on the LAN of `bob-router`. The VM has the working directory at /mnt."""

    def __init__(self, ginnel, image, directory, stack):
        super().__init__(LAB, ginnel, stack)
        self.image, self.directory, self.vm = image, directory, None
        self.accelerator = find_accelerator(image / "vmlinuz")
        call("cp", "--sparse=always", "--reflink=auto", image / "disk.img", directory)

    def boot(self):
        self.vm = VirtualMachine(
            self.namespaces["bob-router"], self.directory / "console.log", "-accel", self.accelerator, "-m", "1024",
            "-kernel", self.image / "vmlinuz", "-initrd", self.image / "initrd.img",
            "-drive", f"file={self.directory}/disk.img,format=raw,if=virtio,cache=unsafe",
            "-virtfs", f"local,path={self.workdir},mount_tag=work,security_model=none",
            kernel_options="root=/dev/vda quiet net.ifnames=0 mitigations=off")
        self.vm.run("modprobe 9pnet_virtio", "mount -t 9p work /mnt")

    def reboot(self):
        self.vm.shut_down()
        self.boot()

    def _execute(self, step):
        if step.host != "bob":
            return super()._execute(step)
        command = f"timeout {guides.SECONDS} bash -c {shlex.quote(step.command)}"
        # As on the other hosts, the output is not a terminal.
        code, output = self.vm.execute(f"trap 'cat /run/output' EXIT; cd /mnt; {command} >/run/output 2>&1")
        return None if code == 124 else code, output

    def run(self, steps, description):
        start = time.monotonic()
        try:
            self.follow(parse_steps(steps.strip()))
        except AssertionError:
            print(self.vm.execute("journalctl -b -n 80 --no-pager")[1] if self.vm else "")
            raise
        print(f"== {description} [{time.monotonic() - start:.0f} s]", flush=True)


def start_lab(directory, stack):
    package, = (SOURCE_DIR / "build/packages").glob("ginnel_*.deb")
    call("dpkg-deb", "-x", package, directory / "package")
    # The lab has no internet access, so the image includes the package's dependencies.
    relations = call("dpkg-deb", "--show", "--showformat=${Depends}, ${Recommends}", package)
    dependencies = re.findall(r"(?:^|, )([^ ,]+)", relations)
    image = debian_image(SOURCE_DIR / "build/vm", [*GUEST_PACKAGES, *dependencies], GUEST_SETUP)
    runner = VmRunner(str(directory / "package/usr/bin/ginnel"), image, directory, stack)
    shutil.copy(package, Path(runner.workdir, "ginnel.deb"))
    for name, text in FILES.items():
        Path(runner.workdir, name).write_text(text, encoding="utf-8")
    runner.run(START_LAB, f"the lab is ready, and the accelerator is {runner.accelerator}")
    return runner


def test_booted_host(workdir, exit_stack, monkeypatch):
    monkeypatch.setattr(guides, "SECONDS", 240)
    runner = start_lab(Path(workdir), exit_stack)
    runner.boot()
    runner.run(INSTALL, "apt installs the package, and `up` and `down` drive its unit")
    runner.run(PAUSE_RESOLVED, "split DNS returns after a pause of systemd-resolved")
    runner.run(USE_EXIT, "the exit node works")
    runner.reboot()
    runner.run(WITHOUT_KILL_SWITCH, "nothing leaks during a boot, even without the kill switch")
    runner.run(ENABLE_KILL_SWITCH, "the kill switch is on")
    runner.vm.cut_power()
    runner.run(CLEAR_CAPTURE, "the power fails")
    runner.boot()
    runner.run(PROTECTED_BOOT, "the node returns, and nothing leaks during the boot")
    runner.run(CRASH_AND_STOP, "nothing leaks after a crash or a stop")
    runner.run(RESTART_NETWORKD, "a restart of systemd-networkd is repaired")
    runner.run(UPGRADE, "an upgrade restarts the daemon without a leak")
    runner.run(BREAK_NFT, "nft is broken")
    runner.reboot()
    runner.run(FAILED_KILL_SWITCH, "a kill switch that fails to load is reported, and its route blocks")
    runner.run(USE_NETWORK_MANAGER, "NetworkManager and firewalld are enabled")
    runner.reboot()
    runner.run(BOOT_NETWORK_MANAGER, "nothing leaks during a boot with them")
    runner.run(DISTURB_NETWORK_MANAGER, "a reload of firewalld and a restart of NetworkManager are repaired")
    runner.run(ROUTE_THROUGH_FIREWALLD, "the command that `status` suggests lets a router forward")
    runner.run(SAVE_RULESET, "the ruleset is saved with Ginnel's tables")
    runner.reboot()
    runner.run(LOAD_RULESET, "it loads during a boot, and with Ginnel running or stopped")
    runner.run(PURGE, "a purge lifts the kill switch")
    runner.reboot()
    runner.run(AFTER_PURGE, "the saved ruleset loads without Ginnel, of which nothing else remains")
