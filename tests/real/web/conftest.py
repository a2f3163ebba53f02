# SPDX-License-Identifier: GPL-2.0-or-later
"""A playground with its mgmtd, shared by the tests of one module."""

import pytest

from tests.real.support.forked_ha import running
from tests.real.support.mgmtd_server import serving
from tests.real.support.restoring import left_as_found


@pytest.fixture(scope="module")
def cluster():
    with running(3) as playground:
        yield playground


@pytest.fixture(scope="module")
def mgmtd(cluster):
    with serving(cluster.folder / "mgmtd.log", "--playground", cluster.layout.folder) as server:
        yield server


@pytest.fixture
def restored(cluster):
    """Undo the test's changes to the configuration and to the nodes' power."""
    with left_as_found(cluster):
        yield
