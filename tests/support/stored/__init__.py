"""Makes a release store everything that it can, beyond the basic network of support.releases.

Each part is a directory with a facts.json, which says what was stored. test_stored_state.py expects only those facts,
so a writer may change without invalidating what it has frozen earlier.
"""
import json
import shutil
from pathlib import Path

from support.isolation import network_namespace
from support.stored import gossip, office, settings, shared_secret
from support.stored.build import Build

WRITERS = {"office": office.write, "gossip": gossip.write, "shared-secret": shared_secret.write,
           "settings": settings.write}


def _is_transient(path: Path) -> bool:
    if path.name.endswith("-journal"):  # a megabyte of reserved space, which SQLite ignores if it starts with zeros
        return not any(path.read_bytes()[:8])
    return path.name.endswith(("lock", ".log", ".sock"))


def freeze_part(part: str, build_dir: Path, workdir: Path, release: Path) -> Path:
    """Writes one of WRITERS into the release's directory, which must not have it yet."""
    source, target = workdir / part, release / part
    source.mkdir()
    with network_namespace():
        facts = WRITERS[part](Build(build_dir, source))
    shutil.copytree(source, target, ignore=lambda parent, names: [x for x in names if _is_transient(Path(parent, x))])
    (target / "facts.json").write_text(json.dumps(facts, indent=1) + "\n")
    for path in target.rglob("*"):
        path.chmod(0o755 if path.is_dir() else 0o644)
    return target
