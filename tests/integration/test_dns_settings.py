"""The policy's DNS settings, with dig, dnsmasq, systemd-resolved and the C library's resolver.

The laptop has systemd-resolved and an untrusted resolver on its LAN. The hub uses /etc/hosts, and routes
the office subnet, in which dnsmasq serves corp.example.
"""
import re
import shutil
import signal

import pytest

from support.host_lab import CAFE, EVERYTHING, EXIT_ANSWER, HUB, LAPTOP, OFFICE, PRINTER, WEB, Lab, in_mounts_of
from support.isolation import mount_namespace
from support.mesh import NodeFailed
from support.netns import call
from support.polling import wait_for
from support.resolved import Resolved
from support.wireguard_go import WireGuardGo

pytestmark = [pytest.mark.netns, pytest.mark.requires("dig", "dnsmasq")]

DOMAIN = "lab.ginnel.internal"
CAFE_ANSWER, OFFICE_ANSWER = HUB[0], "10.1.0.80"
POOL = sorted(f"fd01::1:{n}" for n in range(32))  # exceeds 512 bytes
LARGE_TEXT = ["x" * 250] * 8  # exceeds the EDNS limit
TRANSPORTS = ("+notcp", "+tcp")
OPEN = 'allow = "all"\n'
SETTINGS = f"""
[dns.records]
printer = "10.1.0.9"
pool = {POOL}
"git.example.com" = "10.1.0.8"
"*.apps.example.com" = "10.1.0.7"
[dns.aliases]
"*.dev.apps.example.com" = "hub"
admin = "hub"
"wiki.corp.example" = "hub"
[dns.split]
"corp.example" = "{PRINTER[0]}"
"0.1.10.in-addr.arpa" = "{PRINTER[0]}"
"""


@pytest.fixture
def lab(ginnel, exit_stack):
    out = Lab(ginnel, exit_stack)
    out.printer.ip(["link set lo up"])
    out.start_dnsmasq(out.printer, OFFICE_ANSWER, "--host-record=mail.corp.example,10.1.0.25",
                      f"--txt-record=large.corp.example,{','.join(LARGE_TEXT)}")
    out.hub.cli("policy", "apply", "-", "--confirm", text=OPEN + SETTINGS)
    return out


def dig(host, *query):
    """Returns the sorted answers, or the status if it is not NOERROR. None if there is no response."""
    output = host.run("dig", "+tries=1", "+time=1", "+noall", "+comments", "+answer", *query, check=False)
    status = re.search(r"status: (\w+)", output)
    if not status or status[1] != "NOERROR":
        return status and status[1]
    return sorted(re.findall(r"(?m)^[^;\s]+\s+\d+\s+IN\s+\w+\s+(.*)", output))


def expect(host, query, answer):
    wait_for(f"dig {query} yields {answer}", lambda: dig(host, *query.split()) == answer)


def check_all_names(lab, host, server):
    hub = f"hub.{DOMAIN}."
    # systemd-resolved answers from /etc/hosts, which has no CNAMEs, and lists all names of an address.
    extras = {hub, "hub.", "admin.", f"admin.{DOMAIN}.", "wiki.corp.example.", "printer."}
    for transport in TRANSPORTS:
        for query, answer in {
                f"Printer.{DOMAIN}": ["10.1.0.9"],
                f"printer.{DOMAIN} MX": [],
                f"pool.{DOMAIN} AAAA +noedns": POOL,
                f"admin.{DOMAIN} AAAA": [lab.hub.addresses[1], hub],
                f"nobody.{DOMAIN}": "NXDOMAIN",
                "git.example.com": ["10.1.0.8"],
                "a.b.apps.example.com": ["10.1.0.7"],
                "wiki.dev.apps.example.com": [lab.hub.addresses[0], hub],
                "wiki.corp.example": [lab.hub.addresses[0], hub],
                "secret.corp.example": [OFFICE_ANSWER],
                "large.corp.example TXT": [" ".join(f'"{part}"' for part in LARGE_TEXT)],
                f"-x {lab.hub.addresses[0]}": [hub],
                f"-x {lab.hub.addresses[1]}": [hub],
                "-x 10.1.0.9": [f"printer.{DOMAIN}."],
                "-x 10.1.0.25": ["mail.corp.example."]}.items():
            if server == "127.0.0.53" and isinstance(answer, list):
                required = set(answer) - (set() if query.startswith("-x") else {hub})
                wait_for(f"{query} yields {answer}", lambda: (
                    (found := dig(host, f"@{server}", transport, *query.split())) is not None
                    and required <= set(found) <= required | extras))
            else:
                expect(host, f"@{server} {transport} {query}", answer)


def reports_missing_route(node):
    return any("corp.example do not resolve" in entry["text"] for entry in node.status()["health"])


@pytest.mark.requires("dbus-daemon", "busctl")
def test_systemd_resolved(lab):
    laptop = lab.laptop
    lab.cafe.ip([f"address add {PRINTER[0]} dev lo"])  # poses as the office's resolver
    cafe_log = lab.start_dnsmasq(lab.cafe, CAFE_ANSWER)
    host = Resolved(lab.stack, laptop.ns, CAFE[0])
    laptop.stop()
    laptop.cli("config", "set", "network.hubs", f'["{HUB[0]}:7700", "vpn.corp.example:7700"]')
    laptop.command = lambda *arguments: host.command(laptop.binary, "--dir", laptop.dir, *arguments)
    laptop.up()
    wait_for("names are published", lambda: laptop.json("policy", "show")["published_in"] == "systemd-resolved")
    expect(host, "git.example.com", ["10.1.0.8"])
    assert not reports_missing_route(laptop), "nothing has used the domain"
    expect(host, "secret.corp.example", "REFUSED")
    wait_for("the missing route is reported", lambda: reports_missing_route(laptop))
    for name in ("vpn.corp.example", "pages.git.example.com", "apps.example.com", "notcorp.example"):
        expect(host, name, [CAFE_ANSWER])

    lab.route(OFFICE[0])
    wait_for("the warning disappears", lambda: not reports_missing_route(laptop))
    check_all_names(lab, host, "127.0.0.53")
    wait_for("a short alias resolves",
             lambda: lab.hub.addresses[0] in host.run("getent", "ahosts", "admin", check=False))
    port = re.search(rf"{laptop.addresses[0]}:(\d+)", laptop.ns.run("ss", "-Hlnu"))[1]
    for transport in TRANSPORTS:
        query = f"@{laptop.addresses[0]} -p {port} {transport} secret.corp.example"
        expect(host, query, [OFFICE_ANSWER])
        assert dig(lab.hub.ns, *query.split()) is None, "other members must not use the host's server"

    lab.start_hub_resolver()
    lab.route(EVERYTHING[0])
    expect(host, "secret2.corp.example", [OFFICE_ANSWER])
    expect(host, "secret.git.example.com", [EXIT_ANSWER])
    expect(host, "vpn.corp.example", [CAFE_ANSWER])
    laptop.cli("route", "rm", EVERYTHING[0])

    lab.hub.stop()
    laptop.stop()
    laptop.up()
    expect(host, "git.example.com", ["10.1.0.8"])
    assert dig(host, "secret3.corp.example") in (None, "REFUSED", "SERVFAIL")
    assert "secret" not in cafe_log.read_text() and "notcorp" in cafe_log.read_text()

    lab.hub.up()
    lab.hub.cli("policy", "apply", "-", text=OPEN)
    expect(host, "www.corp.example", [CAFE_ANSWER])


@pytest.mark.slow
@pytest.mark.requires("dbus-daemon", "busctl")
def test_settings_without_effect_are_reported(lab):
    def problem():
        return "".join(entry["text"] for entry in laptop.status()["health"] if entry["code"] == "E_NAMES")

    laptop = lab.laptop
    lab.hub.cli("policy", "apply", "-", "--confirm",
                text=f'{OPEN}dns.split."corp.example" = "{PRINTER[0]}"\ndns.records."git.example.com" = "10.1.0.8"')
    lab.start_dnsmasq(lab.cafe, CAFE_ANSWER)
    host = Resolved(lab.stack, laptop.ns, CAFE[0])
    laptop.stop()
    laptop.command = lambda *arguments: host.command(laptop.binary, "--dir", laptop.dir, *arguments)
    laptop.up()
    lab.route(OFFICE[0])
    for name in ("ginnel-check.corp.example", "git.example.com"):
        host.run("sh", "-c", f"echo 192.0.2.1 {name} > /etc/hosts")
        wait_for(f"{name} is reported", lambda: f"wrong address 192.0.2.1 for {name}" in problem(), 60)
    host.run("sh", "-c", ": > /etc/hosts")
    lab.printer.run("nft", "table inet down { chain in { type filter hook input priority 0; udp dport 53 reject; }; }")
    dig(host, "www.corp.example")
    wait_for("the resolver is reported", lambda: problem() == "no resolver of corp.example responds")
    lab.printer.run("nft", "delete table inet down")
    wait_for("the problem ends", lambda: not problem())


@pytest.mark.requires("dbus-daemon", "busctl")
def test_link_ignores_dnssec_and_regains_its_server(lab):
    laptop = lab.laptop
    host = Resolved(lab.stack, laptop.ns, CAFE[0])
    host.process.kill()
    host.process.wait()
    host.run("sh", "-c", "echo DNSSEC=yes >> /etc/systemd/resolved.conf")
    host.start()
    laptop.stop()
    laptop.command = lambda *arguments: host.command(laptop.binary, "--dir", laptop.dir, *arguments)
    laptop.up()
    expect(host, "git.example.com", ["10.1.0.8"])
    index = laptop.ns.run("ip", "-o", "link", "show", "ginnel0").split(":")[0]
    host.run("busctl", "call", "org.freedesktop.resolve1", "/org/freedesktop/resolve1",
             "org.freedesktop.resolve1.Manager", "SetLinkDNS", "ia(iay)", index, "0")
    expect(host, f"printer.{DOMAIN}", ["10.1.0.9"])


@pytest.mark.requires("wg", "wireguard-go")
def test_wireguard_client(lab):
    lab.start_hub_resolver()
    lab.hub.cli("route", "add", OFFICE[0])
    config = lab.hub.cli("wg", "export", "phone")
    values = {k: v.split(", ") for k, v in re.findall(r"^(\w+) = (.*)", config, re.M)}
    phone = lab.stack.enter_context(WireGuardGo(lab.web, lab.dir, "phone"))
    phone.load(re.sub(r"(?m)^(Address|DNS|MTU) .*", "", config))
    phone.up(values["Address"], values["AllowedIPs"])
    server = values["DNS"][0]
    check_all_names(lab, lab.web, server)
    expect(lab.web, f"@{server} -x {phone.addresses[0]}", [f"phone.{DOMAIN}."])
    expect(lab.web, f"@{server} +edns=1 +noednsnegotiation hub.{DOMAIN}", "BADVERS")
    for source, answer in (("hub", "REFUSED"), ("phone", [OFFICE_ANSWER])):
        lab.hub.cli("policy", "apply", "-", "--confirm",
                    text=f'allow = [{{from = ["{source}"], to = ["{PRINTER[0]}"], what = ["udp/53"]}}]' + SETTINGS)
        expect(lab.web, f"@{server} secret.corp.example", answer)
        expect(lab.web, f"@{server} example.org", [EXIT_ANSWER])


def test_hosts_file(lab):
    hub, laptop = lab.hub, lab.laptop

    def getent(key):
        return in_mounts_of(laptop.process, f"getent -s files hosts {key}", check=False).split()
    for name, address in ((f"printer.{DOMAIN}", "10.1.0.9"), ("git.example.com", "10.1.0.8"),
                          ("wiki.corp.example", hub.addresses[1])):
        wait_for(f"{name} resolves", lambda: address in getent(name))
    assert f"hub.{DOMAIN}" in getent(hub.addresses[0]), "an alias must not take over the reverse lookup"
    shown = laptop.cli("policy", "show")
    assert "published in /etc/hosts" in shown

    with pytest.raises(NodeFailed, match="E_DENIED"):
        laptop.cli("policy", "apply", "-")
    with pytest.raises(NodeFailed, match="-:3:1: corp: a name with dots needs quotes"):
        hub.cli("policy", "apply", "-", text=OPEN + '[dns.split]\ncorp.example = "10.1.0.2"')
    assert not hub.json("policy", "apply", "-", text=shown)["changed"]
    result = hub.json("policy", "apply", "-", text=OPEN + 'dns.aliases.hub = "typo"')
    assert result["changed"] and result["warnings"] == [
        "hub hides the member of the same name", "hub points to typo, which is not a known member or record"]
    wait_for("removed records disappear", lambda: not getent("git.example.com"))

    hub.stop()
    with open(hub.hosts, "a", encoding="ascii") as file:
        file.write(f"{HUB[0]} vpn.corp.example\n")
    hub.cli("config", "set", "hub.public", "vpn.corp.example:7700")
    hub.up()
    assert "needs that name to connect" in hub.cli(
        "policy", "apply", "-", text=OPEN + 'dns.aliases."vpn.corp.example" = "hub"')


def start_with_resolv_conf(lab, *servers):
    """Returns a function that looks a name up as the laptop's programs do."""
    path = lab.dir / "resolv.conf"
    path.write_text("options timeout:1 attempts:1\n" + "".join(f"nameserver {server}\n" for server in servers))
    enter = ["sh", "-c", f'mount --bind {path} /etc/resolv.conf && exec "$@"', "sh"]
    laptop = lab.laptop
    laptop.stop()
    laptop.command = lambda *arguments: laptop.ns.command(
        *enter, laptop.binary, "--dir", laptop.dir, *arguments, hosts=laptop.hosts)
    laptop.up()
    return lambda name: "".join(laptop.ns.run(*enter, "getent", "ahostsv4", name, check=False).split()[:1])


def is_redirecting(node):
    return "ginnel0_dns" in node.ns.run("nft", "list tables")


@pytest.mark.parametrize("servers", [CAFE[:1], CAFE[1:], ("fe80::1%eth0", CAFE[0]), ("127.0.0.1",)], ids=" ".join)
def test_split_domains_without_systemd_resolved(lab, servers):
    laptop, other = lab.laptop, "192.0.2.44"
    lab.cafe.ip([f"address add fe80::1/64 dev {lab.cafe.run('ip', 'route', 'get', LAPTOP[0]).split()[2]} nodad"])
    cafe_log = lab.start_dnsmasq(lab.cafe, CAFE_ANSWER)
    lab.start_dnsmasq(lab.web, other)
    if servers == ("127.0.0.1",):  # as NetworkManager's, which binds its queries to the interface
        lab.spawn(laptop.ns, "dnsmasq", "-k", "--conf-file=/dev/null", "--pid-file=", "--no-resolv", "--no-hosts",
                  "--cache-size=0", f"--server={CAFE[0]}@eth0")
    laptop.cli("config", "set", "network.hubs", f'["{HUB[0]}:7700", "vpn.corp.example:7700"]')
    resolve = start_with_resolv_conf(lab, *servers)
    wait_for("queries are redirected", lambda: is_redirecting(laptop))
    assert not resolve("secret.corp.example"), "there is no route"
    lab.route(OFFICE[0])
    for name, answer in (("secret.corp.example", OFFICE_ANSWER), ("www.example", CAFE_ANSWER),
                         ("vpn.corp.example", CAFE_ANSWER), ("a.apps.example.com", "10.1.0.7")):
        wait_for(f"{name} resolves", lambda: resolve(name) == answer)
    for transport in TRANSPORTS:
        expect(laptop.ns, f"@{servers[-1]} {transport} secret.corp.example", [OFFICE_ANSWER])
        expect(laptop.ns, f"@{WEB[0]} {transport} www.example", [other])
    assert "secret" not in cafe_log.read_text() and "E_NAMES" not in str(laptop.status()["health"])

    laptop.process.send_signal(signal.SIGSTOP)
    wait_for("the hub's name needs no daemon", lambda: resolve("vpn.corp.example") == CAFE_ANSWER)
    for end in (laptop.kill, laptop.stop):
        end()
        wait_for("the host has its ordinary DNS", lambda: resolve("www.example") == CAFE_ANSWER)
        laptop.up()
        wait_for("queries are redirected again", lambda: is_redirecting(laptop))
    lab.hub.cli("policy", "apply", "-", text=OPEN)
    wait_for("the redirection ends with the last split domain", lambda: not is_redirecting(laptop))


def test_kernel_that_cannot_redirect_is_reported(lab):
    real, picky = shutil.copy("/usr/sbin/nft", lab.dir), lab.dir / "picky-nft"
    picky.write_text(f"""#!/bin/sh
        script=$(cat)
        case $script in *dnat*) echo "Error: No such file or directory"; exit 1 ;; esac
        echo "$script" | {real} "$@" """)
    picky.chmod(0o755)
    lab.laptop.stop()
    with mount_namespace():
        call("mount", "--bind", str(picky), "/usr/sbin/nft")
        lab.laptop.up()
    wait_for("it is reported", lambda: [entry for entry in lab.laptop.status()["health"]
                                        if entry["code"] == "E_NAMES" and "split domains go to" in entry["text"]])
    lab.laptop.cli("ping", "hub", "-c", "1")
