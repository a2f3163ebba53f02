# SPDX-License-Identifier: GPL-2.0-or-later
"""A playground with its mgmtd, shared by the tests of one module."""

import pytest

from tests.real.cluster import running
from tests.real.web.server import serving


@pytest.fixture(scope="module")
def cluster():
    with running(3) as playground:
        yield playground


@pytest.fixture(scope="module")
def mgmtd(cluster):
    with serving(cluster.folder / "mgmtd.log", "--playground", cluster.layout.folder) as server:
        yield server
