# SPDX-License-Identifier: GPL-2.0-or-later
"""Skips the tests of this folder where machines cannot run, and provides the shared clusters."""

import contextlib

import pytest

from tests.lab.machines import machine
from tests.machines.shared import Need, SharedClusters, need_of

NEXT_NEED = pytest.StashKey[Need | None]()


@pytest.fixture(autouse=True, scope="session")
def needs_machines():
    if reason := machine.why_not():
        pytest.skip(reason)


@pytest.fixture(scope="session")
def shared_clusters():
    with contextlib.closing(SharedClusters()) as clusters:
        yield clusters


@pytest.fixture
def shared(request, shared_clusters):
    """Return a context with the cluster that the test's marker `cluster` and its parameter `layer` describe."""
    return shared_clusters.running(need_of(request.node), request.node.stash[NEXT_NEED])


def pytest_configure(config):
    config.addinivalue_line("markers", "cluster(layer, nodes, is_spoiled_after): the cluster of the fixture `shared`")


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_protocol(item, nextitem):
    item.stash[NEXT_NEED] = need_of(nextitem)


def pytest_collection_modifyitems(items):
    """Put the tests that can share a cluster next to each other.

    Each worker of pytest-xdist begins with a consecutive part of the list, and an idle worker takes over the end of
    another's part. So these tests come first. The longest tests follow, which would otherwise run alone at the end.
    """
    items.sort(key=lambda item: not item.nodeid.startswith("tests/machines/test_node_changes.py"))
    items[:] = [*sorted(filter(need_of, items), key=need_of), *(item for item in items if not need_of(item))]
