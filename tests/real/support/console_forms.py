# SPDX-License-Identifier: GPL-2.0-or-later
"""Fills in the console's forms by their labels."""

from __future__ import annotations

import re
from collections.abc import Mapping

from playwright.sync_api import Locator, Page, expect


def field(page: Page, label: str) -> Locator:
    return page.get_by_label(label, exact=True).and_(page.locator("input, select, textarea"))


def press(place: Page | Locator, name: str) -> None:
    """Click a button or a link."""
    place.get_by_role("button", name=name, exact=True).or_(place.get_by_role("link", name=name, exact=True)).click()


def choose_action(page: Page, label: str) -> None:
    """Choose a verb from all actions of the resource or node whose page is shown."""
    press(page, "All actions")
    page.get_by_role("dialog").get_by_role("button", name=re.compile(f"^{label} ")).click()


def enter(page: Page, values: Mapping[str, str]) -> None:
    """Type or choose each value, and leave its field. A folded field is unfolded first."""
    for label, value in values.items():
        control = field(page, label)
        is_choice = control.evaluate("element => element.tagName") == "SELECT"
        closed = page.locator("details:not([open])", has=control)
        while closed.count():
            closed.first.locator("> summary").click()
        (control.select_option if is_choice else control.fill)(value)
        control.press("Tab")


def confirm(page: Page, planned: str) -> None:
    """Confirm the plan in the dialog, which must contain `planned`, and close the dialog when the change is done."""
    dialog = page.get_by_role("dialog")
    expect(dialog).to_contain_text(planned)
    press(dialog, "Confirm")
    expect(dialog).to_contain_text("Done")
    press(dialog, "Close")
    expect(page.locator("dialog, form.form")).to_have_count(0)


def submit(page: Page, link: str, values: Mapping[str, str], planned: str) -> None:
    """Open a form, fill it in, and confirm its plan."""
    press(page, link)
    enter(page, values)
    press(page, "Review")
    confirm(page, planned)
