# SPDX-License-Identifier: GPL-2.0-or-later
"""Chromium and the console of a playground, shared by the tests of one module."""

import pytest

from tests.real.support import browser as browsing
from tests.real.web.conftest import cluster, mgmtd, restored  # noqa: F401 (fixtures)


@pytest.fixture(scope="module")
def browser():
    if not browsing.CHROMIUM:
        pytest.skip(browsing.NO_CHROMIUM)
    with browsing.chromium() as chromium:
        yield chromium


@pytest.fixture(scope="module")
def console(browser, cluster, mgmtd):  # noqa: F811
    """The console of a playground with `browsing.CONFIGURATION`. `browser` is first, so a skip starts no node."""
    console = browsing.Console(cluster, mgmtd)
    console.apply(browsing.CONFIGURATION)
    return console


@pytest.fixture
def page(browser, console, restored):  # noqa: F811
    with browsing.watched_page(browser, console.url) as page:
        yield page
