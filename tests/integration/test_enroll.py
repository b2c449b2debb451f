"""The enroll role on a real control socket, and the login page as a CGI program with that role.

src/node/admin/self_enrollment_test.cc checks the role's rules with random operations.
"""
import base64
import configparser
import datetime
import html
import json
import re
import shlex
import subprocess
import time

import pytest

from support.enroll import ANN, PAGE, SOCKET, start_login_host
from support.machine import CLIENT_UID, Machine
from support.polling import TIMEOUT

pytestmark = [pytest.mark.netns, pytest.mark.requires("setpriv", "curl", "qrencode", "wg")]

ORIGIN = "https://login.example.org"
DAY = 24 * 3600
# What an admin could choose.
GREEDY = {"hub": True, "uses": 9, "ttl": 9 * DAY, "name": "printer", "address": "10.66.0.9", "tags": {"role": "admin"},
          "set": {"role": "admin"}, "end": "never", "replace": "hub-a", "peer": "hub-a", "ephemeral": True, "exit": True,
          "via": "nobody", "endpoint": "evil.example:1", "public_key": base64.b64encode(bytes(range(32))).decode()}


@pytest.fixture
def machine(ginnel, workdir, exit_stack):
    out = Machine(ginnel, workdir, exit_stack)
    out.run(f"install -m 755 {PAGE} /run/bin/login.cgi")
    start_login_host(out)
    return out


def as_holder(line, groups="enrollers"):
    return f"setpriv --reuid {CLIENT_UID} --regid {CLIENT_UID} --groups {groups} {line}"


def request(machine, path, body, method="POST", groups="enrollers"):
    return json.loads(machine.run(as_holder(
        f"curl -s --path-as-is --unix-socket {SOCKET} -X {method} http://localhost{path} -d {shlex.quote(json.dumps(body))}", groups)))


def enroll(machine, action, owner=ANN, **fields):
    return request(machine, f"/v1/enroll/{action}", {"owner": owner, **fields})


def is_refused(response):
    return set(response) == {"v", "error"} and response["error"]["code"] == "E_PERMISSION"


def query(machine, command):
    return json.loads(machine.run(f"ginnel {command} --json"))


def seconds_until(text):
    return datetime.datetime.fromisoformat(text).timestamp() - time.time()


def test_role_is_refused_other_calls(machine):
    """api_table_test.cc covers every route. These samples show that the socket applies the table."""
    before = query(machine, "audit")
    for method, path in (("GET", "/v1/status"), ("GET", "/v1/members/hub-a"), ("POST", "/v1/ping"), ("POST", "/v1/invite")):
        assert is_refused(request(machine, path, GREEDY | {"owner": ANN}, method)), path
    assert is_refused(request(machine, "/v1/enroll/token", {"owner": ANN}, groups="readers,apps"))
    for path in ("/v1/enroll/token/../../invite", "/v1/enroll/", "/metrics"):
        assert "error" in request(machine, path, {"owner": ANN}), path
    assert query(machine, "audit") == before
    assert "peers" in request(machine, "/v1/status", {}, "GET", "readers,enrollers")


def test_holder_chooses_nothing_but_the_owner(machine):
    for action in "token", "client":
        assert "unknown fields" in enroll(machine, action, **GREEDY)["error"]["text"]
    token, client = enroll(machine, "token"), enroll(machine, "client")
    (invite,) = query(machine, "invite --list")["invites"]
    assert (invite["role"], invite["uses"], invite["ephemeral"], invite["replaces"]) == ("peer", 1, False, None)
    assert seconds_until(invite["expires"]) <= 600
    assert (client["endpoint"], "0.0.0.0/0" in client["allowed_ips"]) == ("localhost:7700", False)
    (row,) = query(machine, f"nodes --owner {ANN}")["nodes"]
    for made, record in ((token, invite), (client, row)):
        assert re.fullmatch("device-[0-9a-f]{10}", made["name"])
        assert (record["name"], record["owner"], record["tags"], record["end"]) == (made["name"], ANN, {"role": "staff"}, made["end"])
        assert 29 * DAY < seconds_until(made["end"]) <= 30 * DAY
    public_key = machine.run(f"echo {client['private_key']} | wg pubkey").strip()
    assert "E_EXISTS" in machine.call(f"ginnel wg export copy --public-key {public_key}").stderr
    assert f"uid {CLIENT_UID}: POST /v1/enroll/client owner={ANN}\n" in machine.run("ginnel log")

    for action in ("token", "client", "devices", "extend"):
        assert is_refused(enroll(machine, action, "ann@not-example.org")), action
    machine.run(f"ginnel revoke --owner {ANN}")
    for action in ("token", "client", "devices", "extend"):
        assert is_refused(enroll(machine, action)), action
    machine.run(f"ginnel invite --owner {ANN}")
    assert enroll(machine, "devices")["devices"] == []


def test_concurrent_requests_respect_the_limit_and_errors_name_no_node(machine):
    body = shlex.quote(json.dumps({"owner": ANN}))
    machine.run(as_holder(f"curl -s -Z --parallel-immediate --unix-socket {SOCKET} 'http://localhost/v1/enroll/client?[1-30]' -d {body}"))
    assert len(enroll(machine, "devices")["devices"]) == 20
    machine.run("find /var/lib/ginnel /etc/ginnel -name admin.key -delete")
    for action in ("token", "client"):
        assert enroll(machine, action, "ben@example.org")["error"]["text"] == "the node cannot enroll or extend devices now"
    assert "has no admin key" in machine.run("ginnel log")


def test_settings_that_would_widen_the_role_are_rejected(machine):
    for setting in ("owner_suffix example.org", "owner_suffix @", "tags staff", "duration 0s", "duration 999d"):
        assert "E_CONFIG_VALUE" in machine.call(f"ginnel config set enroll.{setting}").stderr, setting


def test_role_does_nothing_in_a_shared_secret_network(ginnel, workdir, exit_stack):
    machine = Machine(ginnel, workdir, exit_stack)
    machine.run("""mkdir /etc/ginnel; ginnel key new -o /etc/ginnel/net.secret
        printf '[network]\\nsecret_file = "/etc/ginnel/net.secret"\\n' > /etc/ginnel/ginnel.toml""")
    start_login_host(machine)
    machine.run("ginnel wg export phone")  # needs no admin key here
    for action in ("token", "client"):
        assert enroll(machine, action)["error"]["code"] == "E_SHARED_SECRET"


def visit(machine, form=None, **changes):
    """Runs the page as Apache would. Returns the status, the headers and the body."""
    environment = {"REQUEST_METHOD": "GET", "GINNEL_ORIGIN": ORIGIN, "OIDC_CLAIM_email": ANN, "OIDC_CLAIM_email_verified": "1"}
    if form is not None:
        environment |= {"REQUEST_METHOD": "POST", "CONTENT_LENGTH": str(len(form)), "HTTP_ORIGIN": ORIGIN}
    settings = shlex.join(f"{key}={value}" for key, value in (environment | changes).items() if value is not None)
    result = subprocess.run(machine.command(as_holder(f"env {settings} login.cgi")), input=form or "", text=True,
                            stdout=subprocess.PIPE, timeout=TIMEOUT, check=True)
    headers, _, body = result.stdout.partition("\n\n")
    return int(headers.split()[1]), headers, body


def shown(body, name):
    return html.unescape(re.search(rf'<pre id="{name}">(.*?)</pre>', body, re.S)[1])


def test_page_takes_the_owner_from_a_verified_email_or_the_configured_claim(machine):
    username = {"GINNEL_OWNER_CLAIM": "name", "GINNEL_OWNER_APPEND": "@example.org"}
    for changes, owner in [({"OIDC_CLAIM_email": "Ann@Example.org"}, ANN),
                           ({"OIDC_CLAIM_email_verified": "0"}, None),
                           ({"OIDC_CLAIM_email_verified": None}, None),
                           ({"OIDC_CLAIM_email_verified": None, "GINNEL_OWNER_CLAIM": "email"}, ANN),
                           ({"OIDC_CLAIM_email_verified": "false", "GINNEL_OWNER_CLAIM": "email"}, None),
                           ({"OIDC_CLAIM_email": None, "HTTP_OIDC_CLAIM_EMAIL": ANN}, None),
                           ({"OIDC_CLAIM_email": "\N{KELVIN SIGN}im@example.org"}, None),
                           ({"OIDC_CLAIM_email": "<i>@example.org"}, None),
                           (username | {"OIDC_CLAIM_name": "ben"}, "ben@example.org"),
                           (username | {"GINNEL_OWNER_CLAIM": "cognito:username", "OIDC_CLAIM_cognito_username": "ben"}, "ben@example.org"),
                           (username | {"GINNEL_OWNER_CLAIM": "https://a.example/user-id", "OIDC_CLAIM_https___a_example_user_id": "ben"},
                            "ben@example.org"),
                           (username, None)]:
        status, _, body = visit(machine, **changes)
        assert (status, re.findall("<b>(.*)</b>", body)) == ((200, [owner]) if owner else (403, [])), changes


def test_page_ignores_forged_requests(machine):
    before = query(machine, "audit")
    for origin in (None, "null", "https://wiki.example.org", ORIGIN + ".evil.example", "http://login.example.org"):
        assert visit(machine, "action=token", HTTP_ORIGIN=origin)[0] == 403, origin
    assert visit(machine, "action=token", HTTP_ORIGIN=None, GINNEL_ORIGIN=None)[0] == 403
    for form in ("action=../invite", "action=token&" + "x" * 2000):
        assert visit(machine, form)[0] == 400
    status, headers, _ = visit(machine, QUERY_STRING="action=token")
    assert status == 200 and "frame-ancestors 'none'" in headers and "no-store" in headers
    assert query(machine, "audit") == before
    assert visit(machine, GINNEL_SOCKET="/run/missing")[0] == 503


def test_page_enrolls_and_extends(machine):
    _, _, body = visit(machine, "action=token&owner=ben@example.org")
    join = re.search("sudo (ginnel join .*?) &amp;", body)[1]
    machine.run(f"echo {shown(body, 'token')} | GINNEL_DIR=/var/lib/laptop {join} --no-tun")
    assert [row["name"] for row in query(machine, f"nodes --owner {ANN}")["nodes"]] == [join.split()[-1]]

    def settings(text):
        parser = configparser.ConfigParser()
        parser.read_string(text)
        return {key: bool(value) if key in ("privatekey", "address") else value
                for section in parser.values() for key, value in section.items()}
    _, _, body = visit(machine, "action=client")
    assert "data:image/png;base64,iVBOR" in body
    exported = machine.run(f"ginnel wg export phone --owner {ANN} --tag role=staff --until 2d --fallback-dns 192.0.2.53")
    assert settings(shown(body, "config")) == settings(exported)

    def phone():
        return next(device for device in enroll(machine, "devices")["devices"] if device["name"] == "phone")
    form = f"action=extend&id={phone()['id']}"
    assert phone()["id"] in visit(machine)[2]
    assert visit(machine, form, OIDC_CLAIM_email="ben@example.org")[0] == 403
    assert visit(machine, form)[0] == 200 and seconds_until(phone()["end"]) > 29 * DAY
    machine.run("ginnel nodes set phone --until 5d")
    assert phone()["id"] not in visit(machine)[2]
    assert visit(machine, form)[0] == 403 and seconds_until(phone()["end"]) <= 5 * DAY
