"""The policy file through the CLI and the library, and its routes on a real kernel."""
import json
from pathlib import Path

import pytest

from support.daemon import join
from support.host_lab import EVERYTHING, OFFICE, PRINTER, WEB, Lab, assert_reaches
from support.mesh import NodeFailed
from support.polling import wait_for

OPEN = 'allow = "all"\n'
POLICY = """
groups.staff = ["carol", "role=ops"]
allow = [{from = ["group:staff"], to = ["hub-a"], what = ["tcp/22"]}]
test = [{from = ["group:staff"], to = ["hub-a"], allow = ["tcp/22"]}, {from = ["bob"], to = ["hub-a"], deny = ["tcp/22"]}]
"""


def assigning(ranges, via="hub"):
    return OPEN + f'route = [{{nodes = ["*"], ranges = {list(ranges)}, via = ["{via}"]}}]'


def test_bad_input_changes_nothing(hub):
    hub.run("policy", "apply", "-", "--confirm", input=POLICY)
    join(hub, "bob")
    hub.run("nodes", "set", "bob", "role=ops")
    before = hub.run("policy", "show")
    for text in ("", "# nothing\n", "allow = []", "[dns]", POLICY[:60], POLICY.replace("deny", "allow"), POLICY):
        for command in ("apply - --confirm", "diff -"):
            assert hub.call("policy", *command.split(), input=text).returncode == 7, text
    for text in (POLICY.replace("carol", "fd00::9/64"), POLICY.replace("hub-a", "192.168.7.9/24", 1),
                 assigning(["192.168.7.9/24"])):
        assert "has host bits set" in hub.call("policy", "apply", "-", input=text).stderr, text
    assert "dash points to typo" in hub.call("policy", "diff", "-", input=OPEN + 'dns.aliases.dash = "typo"').stderr
    assert "no earlier policy" in hub.call("policy", "rollback").stderr
    assert hub.run("policy", "show") == before
    hub.stop()
    assert "2 tests passed" in hub.run("policy", "check", "-", input=before), "bob's tag is unknown offline"


def test_stale_file_is_refused(hub):
    def apply(text, *flags):
        return hub.call("policy", "apply", "-", *(flags or ["--confirm"]), input=text)

    def edited(name):
        shown = hub.run("policy", "show")
        return shown + ("" if "[dns.records]" in shown else "[dns.records]\n") + f'{name} = ["192.0.2.1"]\n'

    def assert_stale(text):
        before = hub.run("policy", "show", "--json")
        assert "has changed since" in hub.call("policy", "diff", "-", input=text).stderr
        assert "E_CONFLICT" in apply(text).stderr
        assert json.loads(hub.run("policy", "show", "--json"))["id"] == json.loads(before)["id"]

    ann, ben = edited("ann"), edited("ben")  # before the network has any policy
    assert apply(ann, "--trial", "1h").returncode == 0
    assert_stale(ben)
    ben = edited("ben")
    hub.run("policy", "confirm")
    assert apply(ben).returncode == 0, "a confirmation changes nothing"
    assert apply(ben).returncode == 0, "nor does a repetition"
    assert_stale(ann)

    cy = edited("cy")
    assert apply(OPEN, "--trial", "1h").returncode == 0, "it has no id"
    assert_stale(cy)
    hub.run("policy", "rollback")
    assert apply(cy).returncode == 0
    assert all(f"\n{name} = " in hub.run("policy", "show") for name in ("ann", "ben", "cy"))
    assert_stale("# a note\n  " + ann.replace("\n", "\r\n"))
    assert apply("# policy 0123abcd, signed 2026-01-01T00:00:00Z\n" + OPEN).returncode == 0, "as 0.4 prints it"


def test_names_need_approval(hub):
    join(hub, "wiki")
    applied = hub.run("policy", "apply", "-", "--confirm", input=POLICY + 'dns.aliases.docs = "wiki"')
    assert "approved the name wiki" in applied
    hub.run("policy", "apply", "-", "--confirm", input=OPEN)
    join(hub, "carol")
    assert "approve the node's name" in hub.call("policy", "apply", "-", "--confirm", input=POLICY).stderr
    problem = "no admin has approved the name carol"
    assert problem in hub.run("policy", "rollback", "--trial", "1h")
    assert "unless an admin confirms it" in hub.run("status")
    assert problem in hub.call("policy", "test", "carol", "hub-a", "tcp/22").stdout
    hub.run("nodes", "set", "carol", "--name", "carol")
    hub.run("policy", "test", "carol", "hub-a", "tcp/22")
    assert problem not in hub.run("policy", "show")


@pytest.mark.parametrize("is_attached", [True, False])
def test_library(api, hub, is_attached):
    with pytest.raises(api.GinnelError):
        api.check_policy("")
    api.check_policy(POLICY)
    if not is_attached:
        hub.stop()
    with api.Node.attach(hub.dir) if is_attached else api.Node.open(dir=hub.dir) as node:
        assert node.admin().policy() == OPEN
        assert node.admin().diff_policy(POLICY).startswith("- allow all traffic\n")
        node.admin().apply_policy(POLICY, trial=60)
        node.admin().confirm_policy()
        node.admin().apply_policy(OPEN)
        assert node.admin().policy() == OPEN
        node.admin().rollback_policy()
        assert node.admin().diff_policy(POLICY) == ""


@pytest.mark.netns
def test_assigned_routes(ginnel, exit_stack):
    lab = Lab(ginnel, exit_stack)
    hub, laptop = lab.hub, lab.laptop
    for subnet in (*OFFICE, *EVERYTHING):
        hub.cli("route", "add", subnet)
    hub.cli("policy", "apply", "-", "--confirm", text=assigning(OFFICE))
    assert_reaches(laptop.ns, *PRINTER)
    lab.wait_for_state(EVERYTHING[0], "offered")
    laptop.cli("route", "rm", OFFICE[0])
    lab.wait_for_state(OFFICE[0], "refused")
    assert lab.leaks(*PRINTER) == PRINTER[:1]
    laptop.cli("route", "accept", OFFICE[0])
    lab.wait_for_state(OFFICE[0], "active")
    assert "via" not in laptop.cli("config", "get", "routes.accept")

    # The laptop cuts itself off, and has no hub to help it.
    laptop.cli("admin", "add", "--root-key", str(Path(hub.dir, "state/root.key")))
    laptop.cli("policy", "apply", "-", "--trial", "5", text=assigning(EVERYTHING, via="typo"))
    hub.kill()
    wait_for("the trial", lambda: not lab.leaks(*WEB))
    wait_for("the rollback", lambda: lab.leaks(*WEB) == WEB)
    hub.up()

    # The kill switch covers an assigned exit node even if the daemon cannot start.
    hub.cli("policy", "apply", "-", "--confirm", text=assigning(EVERYTHING))
    lab.wait_for_state(EVERYTHING[0], "active")
    assert_reaches(laptop.ns, *WEB)
    laptop.cli("down")
    wait_for("direct access returns", lambda: lab.leaks(*WEB) == WEB)
    laptop.cli("config", "set", "routes.kill_switch", "true")
    Path(laptop.dir, "state/identity.key").write_text("corrupt", encoding="ascii")
    with pytest.raises(NodeFailed, match="exited"):
        laptop.up()
    assert not lab.leaks(*WEB)


@pytest.mark.netns
def test_kill_switch_covers_an_assigned_exit_node_after_a_change_of_identity(ginnel, exit_stack):
    lab = Lab(ginnel, exit_stack)
    hub, laptop = lab.hub, lab.laptop
    token = hub.cli("invite")  # does not show that there is a policy
    for subnet in EVERYTHING:
        hub.cli("route", "add", subnet)
    hub.cli("policy", "apply", "-", "--confirm", text=assigning(EVERYTHING))
    lab.wait_for_state(EVERYTHING[0], "active")
    laptop.stop()
    laptop.cli("config", "set", "routes.kill_switch", "true")
    laptop.cli("join", "--new-identity", "--name", "found", "--token-file", "-", text=token)
    hub.kill()
    assert laptop.json("up", "--block-only")["changed"] and not lab.leaks(*WEB)
    laptop.up()
    assert not lab.leaks(*WEB)
    laptop.stop()
    laptop.up()
    assert not lab.leaks(*WEB)


@pytest.mark.netns
def test_former_networks_exit_node_is_forgotten_once_a_hub_has_no_policy(ginnel, exit_stack):
    lab = Lab(ginnel, exit_stack)
    hub, laptop = lab.hub, lab.laptop
    laptop.stop()
    laptop.cli("config", "set", "routes.kill_switch", "true")
    note = Path(laptop.dir, "state/assigned-exit")
    note.touch()
    hub.kill()
    laptop.up()
    assert not lab.leaks(*WEB)
    hub.up()
    wait_for("direct access returns", lambda: lab.leaks(*WEB) == WEB and not note.exists())
