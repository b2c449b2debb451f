"""Master election, failover and `hub recover`, observed through `ginnel master` and `ginnel map`."""
import json
import os
import shutil
import signal
import subprocess
import urllib.request

from support import state_db
from support.daemon import add_admin_key, add_hub, join, start_hub
from support.polling import wait_until
from support.ports import free_port


def master(node):
    """Returns the output of `master --json`, or {} if there is no Master."""
    result = node.call("master", "--json")
    return json.loads(result.stdout) if result.returncode == 0 else {}


def read_lines(path):
    try:
        with open(path, encoding="ascii") as file:
            return file.read().splitlines()
    except FileNotFoundError:
        return []


def voter_count(node):
    return sum(member["role"] == "voter" for member in master(node).get("members", []))


def outage(node):
    return (node.health("E_NO_QUORUM") or {}).get("text", "")


def test_watch_reports_new_members(ginnel, workdir, exit_stack):
    def watch(name, *flags):
        path = os.path.join(workdir, name)
        with open(path, "wb") as output:
            process = exit_stack.enter_context(subprocess.Popen(hub.command("master", "--watch", *flags), stdout=output))
        exit_stack.callback(process.terminate)
        assert wait_until(lambda: read_lines(path))
        return path

    hub = start_hub(ginnel, workdir)
    assert wait_until(lambda: master(hub))
    documents, hook = watch("documents", "--json"), watch("hook", "--exec", "echo ran")
    add_hub(hub, "hub-b")
    assert wait_until(lambda: "standby" in read_lines(documents)[-1])
    assert read_lines(hook) == ["ran"], "the Master did not change"


def test_restored_sole_hub_needs_recovery(ginnel, workdir):
    hub = start_hub(ginnel, workdir)
    before = wait_until(lambda: master(hub))
    backup, web_ui = os.path.join(workdir, "backup"), f"127.0.0.1:{free_port()}"
    hub.run("hub", "backup", backup)
    hub.stop()
    hub.run("hub", "restore", backup)
    hub.run("config", "set", "http.listen", web_ui)
    hub.run("config", "set", "http.public", "true")
    hub.up()
    hub.call("lock", "--no-wait", "job", "--", "true")
    assert wait_until(lambda: "restored" in outage(hub))
    assert hub.call("status", "--check").returncode != 0
    checks = json.loads(hub.call("doctor", "--json").stdout)["checks"]
    assert any(check["text"] == outage(hub) and check["severity"] == "error" for check in checks)
    with urllib.request.urlopen(f"http://{web_ui}/metrics") as response:
        metrics = response.read().decode()
    assert 'ginnel_health_problems{code="E_NO_QUORUM",severity="error",subject="the Master"} 1' in metrics
    assert 'ginnel_master_outage{cause="lost_state"} 1' in metrics
    hub.run("hub", "recover", "--yes")
    assert wait_until(lambda: master(hub))["fence"] > before["fence"]
    assert not outage(hub)

    recovered = master(hub)
    hub.stop()
    hub.run("hub", "restore", backup)
    hub.up()
    hub.run("hub", "recover", "--yes")
    assert wait_until(lambda: master(hub))["fence"] > recovered["fence"], "the backup predates the first recovery"


def test_unused_master_and_store_are_no_problem(ginnel, workdir):
    hub, backup = start_hub(ginnel, workdir), os.path.join(workdir, "backup")
    second = add_hub(hub, "hub-b")
    assert wait_until(lambda: (hub.status()["master"] or {}).get("lacks_witness"))
    assert wait_until(lambda: all(node.call("status", "--check").returncode == 0 for node in (hub, second)))
    hub.run("hub", "backup", backup)
    hub.stop()
    shutil.rmtree(hub.dir)
    hub.run("hub", "restore", backup)
    hub.up()
    assert wait_until(lambda: hub.status()["kv"].get("problem"))
    second.call("ping", "@master", "-c", "1")
    assert wait_until(lambda: outage(second))
    assert wait_until(lambda: hub.call("status", "--check").returncode == 0)
    assert wait_until(lambda: second.call("kv", "ls", "--timeout", "1") and hub.health("E_UNAVAILABLE"))


def test_hub_without_election_state_needs_its_slot(ginnel, workdir):
    hub = start_hub(ginnel, workdir)
    slot = (wait_until(lambda: master(hub))["members"][0]["slot"] + 1) % 32
    hub.stop()
    for record in ("election", "master"):
        state_db.delete(hub.dir, record)
    hub.up()
    assert "--slot" in hub.call("hub", "recover", "--yes").stderr
    hub.run("hub", "recover", "--yes", "--slot", str(slot))
    assert wait_until(lambda: master(hub))["members"][0]["slot"] == slot


def test_election_failover_and_recovery(ginnel, workdir):
    first = start_hub(ginnel, workdir)
    peer = join(first, "alice")
    peer.up()
    assert wait_until(lambda: master(peer).get("name") == "hub-a"), "the only hub becomes Master"
    assert first.status()["master"]["name"] == "hub-a"

    hubs = {"hub-a": first, **{name: add_hub(first, name) for name in ("hub-b", "hub-c")}}
    assert wait_until(lambda: all(voter_count(node) == 3 for node in [peer, *hubs.values()])), \
        "every node reports three voters"
    assert "healthy majority" in first.call("hub", "recover", "--yes").stderr
    names = {*hubs, "alice"}
    mapped_names = lambda: {name for line in peer.run("map").splitlines()[1:] for name in line.split()[:2]}
    assert wait_until(lambda: mapped_names() == names), "a peer's map shows all hubs and their links"
    assert '"hub-a" [shape=box]' in peer.run("map", "--dot"), "map --dot draws hubs as boxes"
    before = wait_until(lambda: master(peer))
    watch = subprocess.Popen([peer.program, "--dir", peer.dir, "master", "--watch", "--json"],
                             stdout=subprocess.PIPE, text=True)
    watch.stdout.readline()
    exec_log = os.path.join(workdir, "exec.log")
    command = f'echo "$GINNEL_MASTER $GINNEL_FENCE $GINNEL_MASTER_HERE" >> {exec_log}'
    runner = subprocess.Popen([peer.program, "--dir", peer.dir, "master", "--watch", "--exec", command])
    assert wait_until(lambda: read_lines(exec_log) == [f"{before['name']} {before['fence']} 0"]), \
        "--exec runs the command at startup"
    hubs.pop(before["name"]).stop(signal.SIGKILL)
    assert wait_until(lambda: all(master(node).get("name") in hubs for node in [peer, *hubs.values()])), \
        "another hub becomes Master"
    after = wait_until(lambda: master(peer))
    assert after["fence"] > before["fence"]
    update = {}
    while update.get("name") != after["name"]:
        update = json.loads(watch.stdout.readline())
    assert update["state"] == "online"
    assert wait_until(lambda: f"{after['name']} {after['fence']} 0" in read_lines(exec_log)), \
        "--exec runs on each change"
    for program in (watch, runner):
        program.terminate()
        program.wait()

    hubs.pop(after["name"]).stop(signal.SIGKILL)
    (last,) = hubs.values()
    assert wait_until(lambda: last.call("master").returncode == 9), "one hub of three has no quorum"
    assert not outage(last) and not outage(peer), "nothing has used the Master"
    peer.call("ping", "@master", "-c", "1")
    for node in (last, peer):
        assert wait_until(lambda node=node: "cannot reach a majority" in outage(node))
    assert last.call("hub", "recover").returncode == 2, "`hub recover` requires --yes"
    assert "E_DENIED" in last.call("hub", "recover", "--yes").stderr
    add_admin_key(peer, first).run("hub", "recover", last.status()["self"]["name"], "--yes")
    assert wait_until(lambda: master(last).get("here")), "hub recover makes the last hub Master"
    assert master(last)["fence"] > after["fence"]
