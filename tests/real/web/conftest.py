# SPDX-License-Identifier: GPL-2.0-or-later
"""A playground with its mgmtd, shared by the tests of one module."""

import pytest

from tests.real.support import browser as browsing
from tests.real.support.cluster import running
from tests.real.support.mgmtd_server import serving


@pytest.fixture(scope="module")
def cluster():
    with running(3) as playground:
        yield playground


@pytest.fixture(scope="module")
def mgmtd(cluster):
    with serving(cluster.folder / "mgmtd.log", "--playground", cluster.layout.folder) as server:
        yield server


@pytest.fixture(scope="module")
def browser():
    if not browsing.CHROMIUM:
        pytest.skip(browsing.NO_CHROMIUM)
    with browsing.chromium() as chromium:
        yield chromium


@pytest.fixture(scope="module")
def console(browser, cluster, mgmtd):
    """The console of a playground with `browsing.CONFIGURATION`. `browser` is first, so a skip starts no node."""
    console = browsing.Console(cluster, mgmtd)
    console.apply(browsing.CONFIGURATION)
    return console


@pytest.fixture
def page(browser, console):
    with browsing.watched_page(browser, console.url) as page:
        yield page
