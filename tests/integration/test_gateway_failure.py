"""What a real WireGuard client keeps when its gateway restarts, fails or revokes it."""
import re
import time

import pytest

from support.daemon import root_key
from support.host_lab import CAFE, EXIT_ANSWER, HUB, Lab, assert_reaches
from support.mesh import NodeFailed
from support.polling import wait_for
from support.probes import can_ping, query_dns
from support.wireguard_go import WireGuardGo

pytestmark = [pytest.mark.netns, pytest.mark.requires("wg", "wireguard-go")]

# A client that is left to itself starts a handshake after 15 s.
RESUME_SECONDS = 10


@pytest.fixture
def lab(ginnel, exit_stack):
    return Lab(ginnel, exit_stack)


def connect_phone(lab, *options):
    """Returns a client behind the cafe's NAT, and its DNS servers."""
    config = lab.hub.cli("wg", "export", "phone", *options)
    values = {key: value.split(", ") for key, value in re.findall(r"^(\w+) = (.*)", config, re.M)}
    lab.laptop.cli("leave")  # the phone takes over its namespace
    phone = lab.stack.enter_context(WireGuardGo(lab.laptop.ns, lab.dir, "phone"))
    phone.load(re.sub(r"(?m)^(Address|DNS|MTU) .*", "", config))
    phone.up(values["Address"], values["AllowedIPs"])
    assert_reaches(phone.ns, lab.hub.addresses[0])
    return phone, values["DNS"][:-1]


def test_gateway_resumes_the_tunnel(lab):
    phone, _ = connect_phone(lab)
    initiations = phone.count("Sending handshake initiation")
    for stop in (lab.hub.stop, lab.hub.kill):
        stop()
        lab.hub.up()
        deadline = time.monotonic() + RESUME_SECONDS
        while not can_ping(phone.ns, lab.hub.addresses[0]):
            assert time.monotonic() < deadline, f"no connection after {stop.__name__}"
    assert phone.count("Sending handshake initiation") == initiations, "the gateway started both handshakes"


def test_replace_keeps_the_settings_on_any_admin_node(lab):
    def export(node, *options):
        exported = node.json("wg", "export", "phone", *options)
        return exported["node"]["name"], exported["node"]["endpoint"], exported["allowed_ips"], exported["dns"]

    def knows_everything():
        return lab.laptop.cli("audit").count("wg settings") == lab.hub.cli("audit").count("wg settings")

    lab.laptop.cli("admin", "add", "--root-key", root_key(lab.hub))
    lab.hub.cli("route", "add", "0.0.0.0/0")
    for options in (["--fallback-dns", "192.0.2.53", "--endpoint", "vpn.example.org:7700"],
                    ["--replace", "--exit"], ["--replace", "--no-exit", "--no-dns"]):
        settings = export(lab.hub, *options)
        wait_for("the other admin has the records", knows_everything)
        assert export(lab.laptop, "--replace") == settings, options
        wait_for("the hub has the records", knows_everything)
        assert settings[:2] == ("hub", "vpn.example.org:7700")
        assert ("0.0.0.0/0" in settings[2]) == ("--exit" in options)
        assert ("192.0.2.53" in (settings[3] or [])) == ("--fallback-dns" in options)
        assert bool(settings[3]) != ("--no-dns" in options)


@pytest.mark.requires("dnsmasq")
def test_fallback_resolver_outlasts_the_gateway_and_the_owner(lab):
    lab.start_hub_resolver()
    lab.start_dnsmasq(lab.cafe, HUB[0])
    phone, servers = connect_phone(lab, "--fallback-dns", CAFE[0], "--owner", "carol")

    def resolve():
        """Tries the servers in order, as a stub resolver does."""
        return next(filter(None, (query_dns(phone.ns, server, "web.example") for server in servers)), None)

    wait_for("the gateway answers", lambda: resolve() == EXIT_ANSWER)
    lab.hub.cli("revoke", "--owner", "carol")
    wait_for("the fallback answers", lambda: resolve() == HUB[0])
    lab.hub.kill()
    assert resolve() == HUB[0]


def test_hub_reports_a_lost_gateway_while_it_has_clients(lab):
    def problem():
        return next((entry for entry in lab.hub.status()["health"] if entry["code"] == "E_NO_GATEWAY"), {})

    gateway = lab.laptop.name
    lab.hub.cli("wg", "export", "phone", "--via", gateway, "--endpoint", "vpn.example.org:7700")
    lab.laptop.stop()
    offline = wait_for("the gateway is missed", problem)
    assert (offline["severity"], offline["subject"]) == ("error", f"node {gateway}") and "phone" in offline["text"]
    assert f", offline\nits gateway {gateway} is down\n" in lab.hub.cli("why", "phone")
    lab.laptop.up()
    wait_for("the error clears", lambda: not problem())
    lab.hub.cli("revoke", "--yes", gateway)
    wait_for("the orphan is reported", lambda: "no longer a member" in problem().get("text", ""))
    for command in (["why", "phone"], ["policy", "test", "phone", "hub", "icmp"], ["policy", "test", "hub", "phone", "icmp"]):
        with pytest.raises(NodeFailed, match="(?s)gateway is no longer a member.*wg export phone --replace --via"):
            lab.hub.cli(*command)
    lab.hub.cli("revoke", "phone")
    wait_for("a gateway without clients is not missed", lambda: not problem())
