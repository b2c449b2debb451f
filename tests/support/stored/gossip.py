"""Two standalone gossip agents after a rotation of their key, and a member that is embedded in a program."""
import base64
import os
from pathlib import Path

from support.daemon import Daemon
from support.polling import wait_for
from support.stored.build import Build, Facts, report, select
from support.stored.office import fill_metadata, metadata

ADDRESSES = {"seed": "127.0.0.1:7946", "web": "127.0.0.2:7946"}


def start(build: Build, name: str, *options: str) -> Daemon:
    return build.start_agent(name, "--bind", ADDRESSES[name], "--key-file", str(build.workdir / f"{name}.keys"),
                             *options)


def alive(agent: Daemon) -> set[str]:
    return {member["name"] for member in report(agent, "members")["members"] if member["state"] == "alive"}


def keyring(agent: Daemon) -> list[Facts]:
    rows = select(report(agent, "key", "ls")["keys"], "fingerprint", "primary")
    return sorted(rows, key=lambda row: row["fingerprint"])


def _write_secret(path: Path, text: str) -> None:
    path.touch(0o600)
    path.write_text(text)


def write(build: Build) -> Facts:
    old, new = (base64.b64encode(os.urandom(32)).decode() for _ in range(2))
    new_key = build.workdir / "new.key"
    _write_secret(new_key, new)
    _write_secret(build.workdir / "seed.keys", old)
    _write_secret(build.workdir / "web.keys", f'["{old}"]')  # an agent keeps serf's format
    seed = start(build, "seed")
    web = start(build, "web", "--join", ADDRESSES["seed"])
    wait_for("the agents meet", lambda: alive(seed) == alive(web) == set(ADDRESSES))
    fill_metadata(web)
    facts = {"metadata": metadata(web), "saves_members": build.is_at_least(0, 5)}
    wait_for("the seed has the metadata", lambda: seed.call("metadata", "get", "--published").returncode == 0
             and metadata(seed) == facts["metadata"])
    for step in ("--install", "--use"):
        seed.run("keyring", step, str(new_key))
    new_key.unlink()
    facts["keyring"] = keyring(seed)
    for agent in (seed, web):
        agent.shut_down()
    return facts | {"embedded": build.library("fill_member")}
