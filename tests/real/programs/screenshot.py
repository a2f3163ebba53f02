# SPDX-License-Identifier: GPL-2.0-or-later
"""Makes docs/images/console.png: a playground after a failover. Run: python -m tests.real.programs.screenshot"""

import sys
from pathlib import Path

from playwright.sync_api import expect

from tests.real.support import browser
from tests.real.support.cluster import running
from tests.real.support.mgmtd_server import serving

PICTURE = Path(__file__).parents[3] / "docs" / "images" / "console.png"
CONFIGURATION = """
resources:
  web:
    group:
      vip: {agent: Dummy, description: Floating address}
      site: {agent: Dummy, description: Web server}
  db: {agent: Stateful, promotable: {}, description: Database}
  mail: {agent: Dummy, description: Mail relay}
  queue: {agent: Dummy, description: Job queue}
  backup: {agent: Dummy, description: Nightly backup, meta: {target-role: Stopped}}
constraints:
  - colocation: {resource: web, with: db, with-role: Promoted}
"""


def main() -> None:
    if not browser.CHROMIUM:
        sys.exit(browser.NO_CHROMIUM)
    with (
        running(3) as cluster,
        serving(cluster.folder / "mgmtd.log", "--playground", cluster.layout.folder) as mgmtd,
        browser.chromium() as chromium,
        browser.watched_page(chromium, mgmtd.url) as page,
    ):
        console = browser.Console(cluster, mgmtd)
        console.apply(CONFIGURATION)
        console.log_in(page, "operator", name="demo")
        page.get_by_role("button", name="Power off n3").click()
        expect(page.get_by_role("region", name="Node n3")).to_contain_text("lost")
        cluster.settle("n1", "n2")
        page.reload()
        expect(page.get_by_role("button", name="Power on n3")).to_be_visible()
        expect(page.get_by_text("link down")).to_be_visible()
        expect(page.locator("summary", has_text="If n1 fails")).to_contain_text("outage")
        page.screenshot(path=PICTURE, full_page=True)


if __name__ == "__main__":
    main()
