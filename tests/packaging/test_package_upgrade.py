"""An SSH session over the overlay upgrades its own host from the previous release's package, and survives.

`bob` is a Debian container with systemd, behind a NAT. `hub` and `alice` stay on the previous release. The steps use
the format of support/guides.py. Run this with `./dev nightly upgrade`.
"""
import re
import shutil
from pathlib import Path

import pytest

from support import SOURCE_DIR, guides
from support.container import APT, Container, make_debian, sh
from support.guides import GuideRunner, parse_steps

pytestmark = [pytest.mark.netns, pytest.mark.slow, pytest.mark.requires("debootstrap", "dh", "ssh", "systemd-nspawn")]

LAB = "<!-- lab: hub=hub alice=portrestricted bob=portrestricted -->"
# Makes debian/rules package the files in debian/tmp, without compiling anything.
RULES = """
$(addprefix override_dh_,auto_configure auto_build auto_test auto_install prep installdocs missing strip):
	@:
execute_after_dh_auto_install:
	@:
override_dh_shlibdeps:
\tdh_shlibdeps -l/usr/lib/$(shell dpkg-architecture -qDEB_HOST_MULTIARCH)
override_dh_builddeb:
\tdh_builddeb -- -Znone
"""

# The session has a terminal, so a lost connection would also interrupt dpkg.
SESSION = f"""
echo "connected to $(echo $SSH_CONNECTION | cut -d' ' -f3)" | grep -F ' 10.66.'
while sleep 0.2; do printf .; done &
for version in new old new; do
  {APT} --allow-downgrades install ./$version.deb
  cmp /proc/$(systemctl show -P MainPID ginnel)/exe $version.program
  # alice creates this file when the line has reached her, so that each version has to carry the session.
  echo "running $version"
  until rm seen 2>/dev/null; do sleep 0.1; done
done
kill $!
echo "the session survived"
"""
STEPS = f"""
hub$ ginnel init --hub --cidr 10.66.0.0/16 --public 203.0.113.2:7700 && ginnel up && ginnel invite --uses 2 > token
alice$ ginnel join --token-file token && ginnel up && ssh-keygen -q -t ed25519 -N '' -f key
bob$ systemctl is-active ssh   # after a moment
bob$ install -D -m 600 key.pub /root/.ssh/authorized_keys && {APT} install ./old.deb
bob$ ginnel join --token-file token && ginnel up && systemctl is-active ginnel
alice$ ping -c 1 -W 1 bob   # after a moment
alice$ ssh -4 -tt -i key -o UserKnownHostsFile=known -o StrictHostKeyChecking=no bob "cd $PWD && sh -e session" | \
while read -r line; do echo "$line"; case $line in *"running "[no]*) touch seen; esac; done
the session survived
bob$ ginnel ping alice -c 1 && getent hosts alice   # after a moment
"""


def make_package(tree, build):
    """Packages an existing build, with the rules and maintainer scripts in `tree`. Returns the package's path."""
    staged, systemd = tree / "debian/tmp/usr", tree / "packaging/systemd"
    sh(f"""install -D {build}/ginnel {staged}/bin/ginnel
           install -D -m 644 {systemd}/ginnel.sysusers {staged}/lib/sysusers.d/ginnel.conf
           install -D -m 644 -t {staged}/lib/systemd/system {systemd}/ginnel-hosts*""")
    for unit in build.glob("packaging/systemd/*.service"):
        text = re.sub(r"[\w/]*/bin/ginnel\b", "/usr/bin/ginnel", unit.read_text())
        (staged / "lib/systemd/system" / unit.name).write_text(text)
    control = tree / "debian/control"
    control.write_text(control.read_text().partition("\nPackage: lib")[0])
    (tree / "debian/ginnel.install").write_text("usr/bin\nusr/lib/sysusers.d\n")
    with open(tree / "debian/rules", "a", encoding="utf-8") as rules:
        rules.write(RULES)
    sh(f"cd {tree} && debian/rules binary-arch")
    package, = tree.parent.glob("*.deb")
    return package


def test_ssh_session_survives_upgrading_its_own_host(previous_build, build_dir, workdir, exit_stack, monkeypatch):
    monkeypatch.setattr(guides, "SECONDS", 300)
    runner = GuideRunner(LAB, str(previous_build / "ginnel"), exit_stack)
    for name, build, export in (("old", previous_build, "git archive $(tools/previous-release --commit)"),
                                ("new", build_dir, "tar -c")):
        tree = Path(workdir, name, "source")
        tree.mkdir(parents=True)
        sh(f"cd {SOURCE_DIR} && {export} debian packaging/systemd | tar -x -C {tree}")
        shutil.copy(make_package(tree, build), f"{runner.workdir}/{name}.deb")
        shutil.copy(build / "ginnel", f"{runner.workdir}/{name}.program")
    Path(runner.workdir, "session").write_text(SESSION)
    make_debian(f"{workdir}/bob", f"{workdir}/new")
    # Unlike a real package, the build under test needs the C++ library of GCC 16.
    sh(f"cp -L --remove-destination $(g++ -print-file-name=libstdc++.so.6) $(realpath {workdir}/bob/usr/lib/*/libstdc++.so.6)")
    runner.hosts["bob"] = Container(f"{workdir}/bob", runner.namespaces["bob"], runner.workdir, exit_stack)
    runner.follow(parse_steps(STEPS.strip()))
