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
