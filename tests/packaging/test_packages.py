"""Installs, uses, upgrades (during an SSH session) and purges the packages on a fresh Debian 12 with systemd.

PACKAGES holds the output of `./dev package`. `bob` is the Debian container, behind a NAT; `hub` and `alice` run
the static binary. The steps use the format of support/guides.py.
test_boot.py covers what needs a real kernel to boot.
"""
import os
import re

import pytest

from support import SOURCE_DIR, guides
from support.container import APT, Container, make_debian, sh
from support.guides import GuideRunner, parse_steps

pytestmark = [pytest.mark.netns, pytest.mark.slow, pytest.mark.requires("debootstrap", "lintian", "systemd-nspawn")]

PACKAGES = SOURCE_DIR / "build/packages"
LAB = "<!-- lab: hub=hub alice=portrestricted bob=portrestricted -->"
HOST_STATE = "{ ip -br link; ip route show table all; ip rule; nft list ruleset; cat /etc/hosts /proc/sys/net/ipv4/ip_forward; }"
FIND_LEFTOVERS = "find / /run -xdev -path /tmp -prune -o -iname '*ginnel*' -print"
NO_DAEMON = "! grep -sx ginnel /proc/*/comm"

# Sends a byte through `ssh bob cat` every 10 ms until the file `done` exists.
ECHO = """
import os, subprocess, time
ssh = subprocess.Popen("ssh -i key -o UserKnownHostsFile=known -o StrictHostKeyChecking=no bob cat".split(),
                       stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
def echo():
    start = time.monotonic()
    ssh.stdin.write(b"x")
    assert ssh.stdout.read(1) == b"x"
    return time.monotonic() - start
echo()
print("ssh is open")
longest = 0
while not os.path.exists("done"):
    time.sleep(0.01)
    longest = max(longest, echo())
open("pause", "w").write(f"{max(longest, echo()):.2f}")
"""

INSTALL = f"""
bob$ systemctl is-active ssh   # after a moment
bob$ {APT} install nftables && {HOST_STATE} > before
bob$ {APT} install ./ginnel_*.deb
bob$ systemctl is-enabled ginnel && {NO_DAEMON}
bob$ zcat /usr/share/man/man1/ginnel-join.1.gz
token…file
bob$ . /usr/share/bash-completion/completions/ginnel && complete -p ginnel
"""
SERVICES = """
bob$ ginnel up && systemctl is-active ginnel && ginnel status && ip link show ginnel0
bob$ grep "^Uid:.$(id -u ginnel)" /proc/$(systemctl show -P MainPID ginnel)/status && grep alice /etc/hosts   # after a moment
hub$ ginnel invite --uses 3 > token
bob$ ginnel --dir /var/lib/ginnel-nodes/lab join --token-file token --name lab --no-tun
bob$ systemctl enable --now ginnel@lab
bob$ systemctl start ginnel-kill-switch ginnel-kill-switch@lab
alice$ ginnel ping lab -c 1 && ginnel ping bob --until-direct   # after a moment
alice$ ssh-keygen -q -t ed25519 -N '' -f key
bob$ install -D -m 600 key.pub /root/.ssh/authorized_keys
"""
REPLACED_HOSTS = """
bob$ systemctl show -P MainPID ginnel > daemon.pid
bob$ echo 127.0.0.1 localhost > /etc/hosts.new && mv /etc/hosts.new /etc/hosts
bob$ getent hosts alice   # after a moment
bob$ ginnel config set dns.names off && ginnel config reload
bob$ echo 127.0.0.1 localhost > /etc/hosts.new && mv /etc/hosts.new /etc/hosts
bob$ ginnel config set dns.names auto && ginnel config reload
bob$ getent hosts alice   # after a moment
bob$ systemctl show -P MainPID ginnel | diff daemon.pid -
"""
ROUTES = """
bob$ ginnel route add 192.168.11.0/24
alice$ ginnel route accept 192.168.11.0/24 && ping -c 1 -W 1 192.168.11.1   # after a moment
"""
OPEN_SSH = """
alice$ rm -f done pause; python3 echo.py   # until ^C
ssh is open
"""
UPGRADE = f"""
bob$ sed -i '/^Version/s/$/+1/' next/DEBIAN/control && dpkg-deb -Znone -b next next.deb
bob$ {APT} install ./next.deb
Unpacking ginnel … over
bob$ for unit in ginnel ginnel@lab; do [ /proc/$(systemctl show -P MainPID $unit)/exe -ef /usr/bin/ginnel ] || exit; done
alice$ ginnel ping bob --until-direct   # after a moment
alice$ touch done && test -s pause      # after a moment
"""
STATIC_DEPENDENCIES = "libisal-dev libre2-dev libsodium-dev libsqlite3-dev libssl-dev libtomlplusplus-dev"
LIBRARIES = f"""
bob$ {APT} install ./libginnel4_*.deb ./libginnel-dev_*.deb ./python3-ginnel_*.deb g++ cmake make
bob$ cc hello.c $(pkg-config --cflags --libs ginnel) && cmake -B b . && cmake --build b
bob$ {APT} install {STATIC_DEPENDENCIES} && cc hello.c $(pkg-config --cflags --libs ginnel-static)
bob$ ginnel sub chat --consume -n 2   # until ^C
carol chat hello
dave chat hello
bob$ echo $$ >> pids; GINNEL_TOKEN=$(cat token) HOME=$PWD exec python3 my.py   # until ^C
bob$ echo $$ >> pids; GINNEL_TOKEN=$(cat token) HOME=$PWD exec b/my_program    # until ^C
"""
REMOVE = f"""
bob$ kill $(cat pids); {APT} purge libginnel4 && {APT} remove ginnel
bob$ {NO_DAEMON} && {HOST_STATE} | diff before -
bob$ ! {FIND_LEFTOVERS} | grep -e ^/usr -e ^/run/ginnel
"""
PURGE_NONINTERACTIVE = f"""
bob$ {APT} purge ginnel
keys and settings stay
bob$ {APT} install ./ginnel_*.deb
alice$ ping -c 1 -W 1 bob   # after a moment
"""
PURGE = f"""
bob$ systemctl stop ginnel && (setsid ginnel up --foreground >/dev/null 2>&1 &)
bob$ ginnel status   # after a moment
bob$ echo yes | DEBIAN_FRONTEND=teletype dpkg --purge ginnel
Delete the keys
bob$ {NO_DAEMON} && {HOST_STATE} | diff before -
bob$ ! {FIND_LEFTOVERS} | grep .
"""


def first_block(page, language, after=""):
    with open(os.path.join(SOURCE_DIR, page), encoding="utf-8") as file:
        return re.search(rf"{after}.*?^```{language}\n(.*?)^```$", file.read(), re.M | re.S)[1]


def write_files(directory, packages):
    project = "cmake_minimum_required(VERSION 3.25)\nproject(mine CXX)\nadd_executable(my_program my.cc)\n"
    for name, text in {"echo.py": ECHO, "my.py": first_block("README.md", "python"),
                       "my.cc": first_block("docs/guides/library.md", "cpp").replace("carol", "dave"),
                       "CMakeLists.txt": project + first_block("docs/guides/library.md", "cmake")}.items():
        with open(os.path.join(directory, name), "w", encoding="utf-8") as file:
            file.write(text)
    sh(f"cd {directory}; cp {packages}/*.deb {SOURCE_DIR}/examples/hello.c .; dpkg-deb -R ginnel_*.deb next")


def readme_commands():
    return first_block("README.md", "console").replace("203.0.113.9", "203.0.113.2").strip()


def start_lab(workdir, exit_stack, *downloads):
    """Unpacks the static program into `workdir`, and boots `bob` with `downloads` in its package cache."""
    sh(f"tar -xf {PACKAGES}/*.tar.gz --strip-components=1 -C {workdir}")
    make_debian(workdir + "/bob", PACKAGES, *downloads)
    runner = GuideRunner(LAB, workdir + "/bin/ginnel", exit_stack)
    runner.hosts["bob"] = Container(workdir + "/bob", runner.namespaces["bob"], runner.workdir, exit_stack)
    return runner


def test_package_lifecycle(workdir, exit_stack, monkeypatch):
    monkeypatch.setattr(guides, "SECONDS", 300)  # apt installs a compiler
    runner = start_lab(workdir, exit_stack, "nftables", "g++", "cmake", "make", STATIC_DEPENDENCIES)
    print("the static program runs in a root without libraries: " + sh(f"chroot {workdir} /bin/ginnel version"))
    write_files(runner.workdir, PACKAGES)

    def run_steps(text, description=""):
        runner.follow(parse_steps(text.strip()))
        print(description)
    run_steps(INSTALL, "apt installs it, and nothing runs yet")
    run_steps(readme_commands(), "the README's commands")
    run_steps(SERVICES, "ginnel.service takes the node over, and ginnel@lab runs beside it")
    run_steps(REPLACED_HOSTS, "names return to a replaced /etc/hosts without a restart")
    for _ in range(5):
        run_steps(OPEN_SSH)
        run_steps(UPGRADE)
        print(f"an upgrade restarts both; an open ssh pauses for {sh(f'cat {runner.workdir}/pause')} s")
    run_steps(ROUTES, "subnet routing works within the unit's sandbox")
    run_steps(LIBRARIES, "a C program links; C++ and Python programs send a message")
    run_steps(REMOVE, "remove leaves no process, device, route, firewall rule, name or program file")
    run_steps(PURGE_NONINTERACTIVE, "a noninteractive purge keeps the keys, so reinstalling restores the node")
    run_steps(PURGE, "a confirmed purge stops a manually started daemon and removes everything")
    output = sh(f"lintian --allow-root --fail-on error,warning {PACKAGES}/*.deb")
    print("lintian reports no errors or warnings " + output)


def test_archive_under_systemd(workdir, exit_stack):
    """systemd finds the units in /usr/local, so `ginnel up` uses them from the first start."""
    runner = start_lab(workdir, exit_stack)
    sh(f"cp {PACKAGES}/*.tar.gz {runner.workdir}")
    install = first_block("docs/reference/platforms.md", "sh", after="### Static binary").splitlines()
    runner.follow(parse_steps("\n".join([
        "bob$ systemctl is-active ssh   # after a moment",
        f"bob$ {APT} install acl nftables",
        *(f"bob$ {line}" for line in install),
        readme_commands(),
        "bob$ systemctl is-active ginnel && getent hosts alice   # after a moment"])))


# `bob-router` is the LAN's DNS server, and counts the packets for the overlay that it can read.
RESOLVED_LAB = f"""
bob$ systemctl is-active ssh   # after a moment
bob-router$ nft 'table inet seen {{ chain c {{ type filter hook prerouting priority -400; udp dport 4444 counter; }}; }}'
bob-router$ {{dnsmasq}} --address=/#/192.0.2.1 --log-queries 2>&1 | tee lan.log   # until ^C
started
hub$ ginnel init --hub --name hub --public 203.0.113.2:7700 && ginnel up && ginnel invite > token && ginnel ip | head -1 > hub.ip
hub$ {{dnsmasq}} --address=/#/192.0.2.7   # until ^C
started
hub$ printf 'allow = "all"\\ndns.split."corp.example" = "%s"' $(cat hub.ip) | ginnel policy apply - --confirm
bob$ {APT} install ./ginnel_*.deb polkitd systemd-resolved
bob$ echo DNS=192.168.11.1 >> /etc/systemd/resolved.conf && systemctl restart dbus systemd-resolved
bob$ ginnel join --token-file token && ginnel up
bob$ resolvectl query secret.corp.example   # after a moment
192.0.2.7 … ginnel0
""".replace("{dnsmasq}", "dnsmasq -d --conf-file=/dev/null --no-resolv --no-hosts")
PROBE = "getent hosts hub && echo secret > /dev/udp/hub/4444"
# The daemon is held back until `go` exists.
RESTARTS = f"""
bob$ mkdir /etc/systemd/system/ginnel.service.d && cd /etc/systemd/system/ginnel.service.d && \
printf '[Service]\\nExecStartPre=+sh -c "until rm /run/go; do sleep 0.1; done 2>/dev/null"' > hold.conf
bob$ systemctl daemon-reload && systemctl restart --no-block ginnel
{{gap}}
bob$ kill -9 $(systemctl show -P MainPID ginnel)
{{gap}}
""".replace("{gap}", f"""bob$ systemctl show -P SubState ginnel   # after a moment
start-pre
bob$ {PROBE} && resolvectl flush-caches && ! timeout 3 resolvectl query secret.corp.example
bob$ touch /run/go && resolvectl query secret.corp.example && ping -c 1 -W 1 hub   # after a moment
192.0.2.7 … ginnel0""")
# As after a boot, only the boot unit has run.
BOOT_UNIT = f"""
bob$ systemctl stop ginnel && {PROBE} && resolvectl query www.example
192.0.2.1
bob$ systemctl stop ginnel-kill-switch && ip link del ginnel0 && nft flush ruleset && systemctl start ginnel-kill-switch
bob$ ip route get $(cat hub.ip) && {PROBE} && ip -o link show ginnel0 | cut -d: -f1 > index
dev ginnel0
bob$ touch /run/go && ginnel up && ping -c 1 -W 5 hub && ip -o link show ginnel0 | cut -d: -f1 | diff index -
bob-router$ nft list table inet seen && grep -c www.example lan.log && ! grep secret lan.log
packets 0 bytes 0
bob$ {APT} remove ginnel && ! {{ ip link; nft list ruleset; resolvectl; cat /etc/hosts; }} | grep ginnel
"""


@pytest.mark.requires("dnsmasq")
def test_nothing_leaks_under_systemd(workdir, exit_stack, monkeypatch):
    monkeypatch.setattr(guides, "SECONDS", 120)
    runner = start_lab(workdir, exit_stack, "polkitd", "systemd-resolved")
    sh(f"cp {PACKAGES}/ginnel_*.deb {runner.workdir}")
    runner.follow(parse_steps("\n".join(steps.strip() for steps in (RESOLVED_LAB, RESTARTS, BOOT_UNIT))))
