"""Verifies the behavior of every NAT kind that the other tests rely on."""
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.lab import World
from support.nat import KINDS
from support.nat_classifier import EXPECTED, Server, classify

pytestmark = pytest.mark.netns


@pytest.fixture(scope="module")
def behaviors():
    """Maps each NAT kind to the behavior observed by each of its peers."""
    with World(list(KINDS)) as world, Server(world.hubs[0]) as server, ThreadPoolExecutor(len(world.peers)) as pool:
        yield {site.spec.kind: [pool.submit(classify, peer, server) for peer in site.peers] for site in world.sites}


@pytest.mark.parametrize("kind", KINDS)
def test_nat_behavior(behaviors, kind):
    assert {future.result() for future in behaviors[kind]} == {EXPECTED[kind]}
