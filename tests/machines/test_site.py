# SPDX-License-Identifier: GPL-2.0-or-later
"""The manual's site, as the package installs it, works from local files in a browser without a network."""

import shutil

import pytest

from tests.documents import REPOSITORY, SITE_PAGES
from tests.machines.cluster import booted, image_for
from tests.real.support import browser

pytestmark = pytest.mark.skipif(not browser.CHROMIUM, reason=browser.NO_CHROMIUM)


def test_the_installed_site_has_navigation_and_search_offline(tmp_path):
    site = tmp_path / "html"
    with booted(image_for("heartbeat"), 1) as cluster:
        shutil.copytree(cluster["n1"].path("/usr/share/doc/heartbeat-ha/html"), site)

    with browser.chromium() as chromium, browser.watched_page(chromium, site.as_uri(), offline=True) as page:
        page.goto(f"{site.as_uri()}/index.html")
        listed = {link.get_attribute("href") for link in page.locator(".sidebar-tree a").all()}
        pages = {str(each.relative_to(REPOSITORY).with_suffix(".html")) for each in SITE_PAGES}
        assert pages - listed == {"README.html"}

        page.get_by_placeholder("Search").fill("clocks")
        page.keyboard.press("Enter")
        page.locator("#search-results a[href^='docs/installation.html']").first.click()
        browser.expect(page.get_by_role("heading", name="Must clocks be synchronised?")).to_be_visible()
