"""A three-member etcd cluster on the Ethernet segment of a HubCluster."""
import base64
import http.client
import json
import os
import shutil
import ssl
import subprocess
from pathlib import Path

from support.hub_cluster import drop_packets_from
from support.netns import call
from support.polling import wait_for

ADDRESSES = ["10.99.2.1", "10.99.2.2", "10.99.2.3"]
PASSWORD = 'correct "horse"'


def encode(text):
    return base64.b64encode(text.encode()).decode()


def make_certificate(path, issuer=None, addresses=()):
    """Writes PATH.crt and PATH.key. There is no Common Name, which etcd's gateway would reject."""
    options = ["-CA", f"{issuer}.crt", "-CAkey", f"{issuer}.key"] if issuer else []
    if addresses:
        options += ["-addext", "subjectAltName=" + ",".join(f"IP:{address}" for address in addresses)]
    call("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc",
         "-subj", f"/O={os.path.basename(path)}", "-out", f"{path}.crt", "-keyout", f"{path}.key", *options)


class Member:
    def __init__(self, ns, address, workdir, tls):
        self.ns, self.address, self.workdir, self.tls = ns, address, workdir, tls
        self.name = f"etcd-{address}"
        self.url = f"{'https' if tls else 'http'}://{address}:2379"
        self.dir, self.process = f"{workdir}/{self.name}", None

    def start(self):
        peer_url = f"http://{self.address}:2380"
        flags = ["--name", self.address, "--data-dir", self.dir, "--bcrypt-cost", "4",
                 "--listen-client-urls", self.url, "--advertise-client-urls", self.url,
                 "--listen-peer-urls", peer_url, "--initial-advertise-peer-urls", peer_url,
                 "--initial-cluster", ",".join(f"{address}=http://{address}:2380" for address in ADDRESSES)]
        if self.tls:
            flags += ["--cert-file", "server.crt", "--key-file", "server.key",
                      "--client-cert-auth", "--trusted-ca-file", "ca.crt"]
        with open(self.dir + ".log", "ab") as log:
            self.process = subprocess.Popen(self.ns.command("etcd", *flags), cwd=self.workdir, stdout=log,
                                            stderr=log, env={"PATH": os.environ["PATH"]})

    def kill(self):
        self.process.kill()
        self.process.wait()

    def cut(self, sources):
        drop_packets_from(self.ns, sources)

    def post(self, path, body, token=None):
        """Returns the response, or {} after an error."""
        connection = (http.client.HTTPSConnection(self.address, 2379, timeout=5, context=self.tls) if self.tls
                      else http.client.HTTPConnection(self.address, 2379, timeout=5))
        try:
            with self.ns.entered():
                connection.request("POST", "/v3/" + path, json.dumps(body), {"Authorization": token} if token else {})
            response = connection.getresponse()
            return json.load(response) if response.status == 200 else {}
        except OSError:
            return {}
        finally:
            connection.close()


class EtcdCluster:
    """With `secure`, requires TLS, a client certificate and a password. `settings` configures a hub."""

    def __init__(self, hubs, workdir, secure=False):
        self.secure, self.settings = secure, {}
        tls = self._create_credentials(workdir) if secure else None
        self.members = [Member(hubs.add_host(f"etcd-{number}", address), address, workdir, tls)
                        for number, address in enumerate(ADDRESSES)]
        self.settings["hub.etcd"] = json.dumps([member.url for member in self.members])
        self.start()

    def _create_credentials(self, workdir):
        make_certificate(f"{workdir}/ca")
        make_certificate(f"{workdir}/server", f"{workdir}/ca", ADDRESSES)
        make_certificate(f"{workdir}/client", f"{workdir}/ca")
        Path(workdir, "password").touch(0o600)
        Path(workdir, "password").write_text(PASSWORD + "\n")
        self.settings = {"hub.etcd_ca_file": "../ca.crt", "hub.etcd_cert_file": "../client.crt",
                         "hub.etcd_key_file": "../client.key", "hub.etcd_user": "ginnel",
                         "hub.etcd_password_file": f"{workdir}/password"}
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        tls.load_verify_locations(f"{workdir}/ca.crt")
        tls.load_cert_chain(f"{workdir}/client.crt", f"{workdir}/client.key")
        return tls

    def start(self):
        for member in self.members:
            member.start()
        self.leader()
        if not self.secure:
            return
        for name in ("root", "ginnel"):
            self.call("auth/role/add", name=name)
            self.call("auth/user/add", name=name, password=PASSWORD)
            self.call("auth/user/grant", user=name, role=name)
        self.call("auth/role/grant", name="ginnel",
                  perm={"permType": "READWRITE", "key": encode("ginnel/"), "range_end": encode("ginnel0")})
        self.call("auth/enable")

    def destroy(self):
        for member in self.members:
            member.kill()
            shutil.rmtree(member.dir)

    def _as_root(self, member, path, body):
        login = member.post("auth/authenticate", {"name": "root", "password": PASSWORD}) if self.secure else {}
        return member.post(path, body, login.get("token"))

    def call(self, path, **body):
        return wait_for(path, lambda: self._as_root(self.members[0], path, body))

    def leader(self):
        def leads(member):
            status = self._as_root(member, "maintenance/status", {})
            return status and status.get("leader") == status["header"]["member_id"]
        return wait_for("etcd has a leader", lambda: next(filter(leads, self.members), None))

    def keys(self):
        """Returns Ginnel's keys by the last component of their names."""
        response = self.call("kv/range", key=encode("ginnel/"), range_end=encode("ginnel0"))
        return {base64.b64decode(kv["key"]).decode().split("/")[-1]: kv for kv in response.get("kvs", [])}

    def revoke_master_lease(self):
        if key := self.keys().get("master"):
            self._as_root(self.leader(), "lease/revoke", {"ID": key["lease"]})
