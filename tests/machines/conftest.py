# SPDX-License-Identifier: GPL-2.0-or-later
"""Skips the tests of this folder where machines cannot run, and provides the shared clusters."""

import contextlib

import pytest

from tests.lab.machines import machine
from tests.machines.shared import SharedClusters


@pytest.fixture(autouse=True, scope="session")
def needs_machines():
    if reason := machine.why_not():
        pytest.skip(reason)


@pytest.fixture(scope="module")
def shared():
    with contextlib.closing(SharedClusters()) as clusters:
        yield clusters


def pytest_collection_modifyitems(items):
    """Begin with the longest tests, which would otherwise run alone at the end."""
    items.sort(key=lambda item: not item.nodeid.startswith("tests/machines/test_node_changes.py"))
