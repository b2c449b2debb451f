"""The login page with the shipped Apache configuration, a real OpenID provider and Chromium.

`./dev nightly login` installs what this needs, including the npm packages in MODULES_DIR.
"""
import json
import re
import subprocess
from pathlib import Path

import pytest

from support import SOURCE_DIR
from support.enroll import PAGE, start_login_host
from support.machine import CLIENT_UID, Machine
from support.polling import wait_until

pytestmark = [pytest.mark.netns, pytest.mark.slow,
              pytest.mark.requires("apache2", "chromium", "node", "openssl", "qrencode", "setpriv", "zbarimg")]

MODULES_DIR = SOURCE_DIR / "build/login"
# What the guide tells an admin to fill in. login_browser.mjs has the provider's side.
VALUES = {"HOST": "login.example.org", "CERTIFICATE": "/run/tls.crt", "CERTIFICATE_KEY": "/run/tls.key",
          "PROVIDER": "https://id.example.org:8443/.well-known/openid-configuration", "CLIENT_SECRET": "secret",
          "PAGE": "/run/bin/login.cgi"}
APACHE_MODULES = "mpm_event alias auth_openidc authn_core authz_core authz_user cgid env ssl"


def write_apache_config(workdir):
    site = PAGE.with_name("apache.conf").read_text()
    for name, value in VALUES.items():
        site, count = re.subn(rf"^(Define GINNEL_{name}) .*", rf"\1 {value}", site, flags=re.M)
        assert count == 1, name
    modules = "".join(f"LoadModule {name}_module /usr/lib/apache2/modules/mod_{name}.so\n" for name in APACHE_MODULES.split())
    path = Path(workdir, "apache.conf")
    path.write_text(f"{modules}ServerName localhost\nListen 443\nUser www-data\nGroup others\nDefaultRuntimeDir /run\n"
                    f"PidFile /run/apache.pid\nErrorLog {workdir}/apache.log\nOIDCCABundlePath /run/tls.crt\n{site}")
    return path


def test_people_enroll_in_a_browser(ginnel, workdir, exit_stack):
    machine = Machine(ginnel, workdir, exit_stack)
    machine.run(f"""echo 127.0.0.1 login.example.org id.example.org wiki.example.org evil.example >> /etc/hosts
        echo www-data:x:{CLIENT_UID}:{CLIENT_UID}::/: >> /etc/passwd; sed -i '/^enrollers:/s/$/www-data/' /etc/group
        install -m 755 {PAGE} /run/bin/login.cgi
        openssl req -config /dev/null -x509 -newkey rsa:2048 -nodes -subj /CN=test -keyout /run/tls.key -out /run/tls.crt \\
          -addext subjectAltName=DNS:login.example.org,DNS:id.example.org; chmod 644 /run/tls.crt""")
    start_login_host(machine)
    apache = exit_stack.enter_context(subprocess.Popen(
        machine.command(f"exec apache2 -DFOREGROUND -f {write_apache_config(workdir)}"), start_new_session=True))
    exit_stack.callback(apache.terminate)
    assert wait_until(lambda: machine.run("ss -Hltn sport 443"))

    # Chromium needs the host's /etc, so it shares only the network with the machine.
    root = f"/proc/{machine.holder.pid}/root"
    lab = {"modulesDir": str(MODULES_DIR), "shell": machine.command("")[:-1], "key": f"{root}/run/tls.key", "cert": f"{root}/run/tls.crt"}
    subprocess.run(["nsenter", "-t", str(machine.holder.pid), "-n", "node", Path(__file__).with_name("login_browser.mjs"),
                    json.dumps(lab)], check=True, timeout=600)
