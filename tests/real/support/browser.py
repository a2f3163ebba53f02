# SPDX-License-Identifier: GPL-2.0-or-later
"""Drives the console in the system's Chromium."""

from __future__ import annotations

import contextlib
import shutil
from collections.abc import Iterator

from playwright.sync_api import Browser, Page, expect, sync_playwright

from tests.real.support.cluster import TestCluster
from tests.real.support.mgmtd_server import Mgmtd
from tests.real.support.waiting import SLOWNESS

CHROMIUM = shutil.which("chromium-headless-shell") or shutil.which("chromium") or shutil.which("chromium-browser")
"""The headless shell has the same engine, and does not spend time on a browser's own user interface."""
NO_CHROMIUM = "the console's tests need Chromium (Debian: apt-get install chromium-headless-shell)"
TIMEOUT_MS = 45_000 * SLOWNESS
DESCRIPTION = "<script>alert(1)</script> & <b>address</b>"
CONFIGURATION = f"""
resources:
  web:
    group:
      vip: {{agent: Dummy, description: "{DESCRIPTION}"}}
      site: {{agent: Dummy}}
  db: {{agent: Stateful, promotable: {{}}}}
  backup: {{agent: Dummy, meta: {{target-role: Stopped}}}}
defaults:
  resource: {{resource-stickiness: 200}}
constraints:
  - location: {{resource: web, node: n1, score: 100}}
"""


class Console:
    """The console of a playground."""

    def __init__(self, cluster: TestCluster, mgmtd: Mgmtd) -> None:
        self.cluster = cluster
        self.url = mgmtd.url
        self._tokens: dict[str, str] = {}

    def ha(self, *arguments: str, node: str = "n3") -> str:
        """Run `ha` on a node, and return its output."""
        result = self.cluster.run(node, "ha", *arguments, check=False)
        assert result.returncode == 0, result.stderr
        return result.stdout

    def apply(self, yaml: str) -> None:
        file = self.cluster.folder / "console.yaml"
        file.write_text(yaml)
        self.ha("apply", str(file), "--yes")

    def token(self, role: str, name: str = "") -> str:
        name = name or f"console-{role}"
        if name not in self._tokens:
            self._tokens[name] = self.ha("web", "token", "create", name, "--role", role).strip()
        return self._tokens[name]

    def log_in(self, page: Page, role: str = "admin", at: str = "#/", name: str = "") -> None:
        token = self.token(role, name)
        page.goto(f"{self.url}/{at}")
        page.get_by_label("Token").fill(token)
        page.get_by_role("button", name="Log in").click()
        expect(page.get_by_role("banner").get_by_text("Live", exact=True)).to_be_visible()


@contextlib.contextmanager
def chromium() -> Iterator[Browser]:
    """Playwright runs an event loop in this thread until the browser is closed."""
    expect.set_options(timeout=TIMEOUT_MS)
    with (
        sync_playwright() as playwright,
        contextlib.closing(playwright.chromium.launch(executable_path=CHROMIUM)) as it,
    ):
        yield it


@contextlib.contextmanager
def watched_page(browser: Browser, origin: str, **options) -> Iterator[Page]:
    """Provide a page that must not log an error, open a message box, or request anything outside `origin`."""
    faults = []

    def on_message(message) -> None:
        # Chromium logs each refused request, such as the 401 before the login. Only a missing file is a fault.
        is_refusal = message.text.startswith("Failed to load resource") and "/v1/" in message.location["url"]
        if message.type == "error" and not is_refusal:
            faults.append(f"{message.text} ({message.location['url']})")

    def on_request(request) -> None:
        if not request.url.startswith(f"{origin}/"):
            faults.append(f"request to {request.url}")

    def on_dialog(dialog) -> None:
        faults.append(f"message box {dialog.message!r}")
        dialog.dismiss()

    with contextlib.closing(browser.new_context(**{"viewport": {"width": 1280, "height": 800}, **options})) as context:
        page = context.new_page()
        page.set_default_timeout(TIMEOUT_MS)
        page.on("console", on_message)
        page.on("pageerror", lambda error: faults.append(str(error)))
        page.on("request", on_request)
        page.on("dialog", on_dialog)
        try:
            yield page
        finally:
            assert faults == []


def scrolls_sideways(page: Page) -> bool:
    return page.evaluate("document.documentElement.scrollWidth > document.documentElement.clientWidth")
