"""This version works with the vectors, tokens, certificates and state that tools/freeze-release recorded."""
import json

import pytest

from support.polling import wait_for
from support.releases import RELEASES_DIR, Network, allows, identity, next_fence, read_vectors, vector_files

pytestmark = pytest.mark.parametrize("release", sorted(RELEASES_DIR.iterdir()), ids=lambda path: path.name)


@pytest.fixture
def facts(release):
    return json.loads((release / "facts.json").read_text())


@pytest.fixture
def network(ginnel, skew_library, private_network, workdir, facts):
    return Network(ginnel, skew_library, workdir, facts["time"] + 3600)


def test_vectors_are_unchanged(release):
    """The unit tests compare the current vectors with the code."""
    frozen = read_vectors(release / "vectors.txt")
    assert frozen
    changed = sorted(name for name, _ in frozen - read_vectors(*vector_files()))
    assert not changed


@pytest.mark.root
@pytest.mark.parametrize("name", ["hub", "alice"])
def test_node_alone_retains_identity_and_policy(release, facts, network, name):
    node = network.restore(release / name)
    assert identity(node) == facts[name]
    assert allows(node, "tcp/22")
    assert not allows(node, "tcp/23")
    assert "192.0.2.9" in node.run("dns", "show")


@pytest.mark.root
def test_hub_retains_registry_and_term(release, facts, network):
    hub = network.restore(release / "hub")
    states = {node["name"]: node["state"] for node in json.loads(hub.run("nodes", "--json"))["nodes"]}
    assert states == {"alice": "offline", "mallory": "revoked"}
    assert next_fence(hub) > facts["fence"]


@pytest.mark.root
def test_certificates_and_tokens_remain_valid(release, facts, network):
    network.restore(release / "hub")
    alice = network.restore(release / "alice")
    wait_for("alice registers", alice.is_registered)
    with pytest.raises(AssertionError, match="E_TOKEN_USED"):
        network.join("carol", facts["used_token"])
    bob = network.join("bob", facts["unused_token"])
    bob.up(wait_online=True)
    wait_for("an old peer reaches a new one", lambda: alice.call("ping", "bob", "--count", "1").returncode == 0)
