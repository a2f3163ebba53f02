# SPDX-License-Identifier: GPL-2.0-or-later
"""The clicks with which an admin restores an earlier configuration in the console."""

from __future__ import annotations

from playwright.sync_api import Locator, Page, expect


def open_history(page: Page) -> Locator:
    """Go to the history from any page, and return its entries, newest first."""
    page.get_by_role("navigation", name="Views").get_by_role("link", name="Configuration").click()
    page.get_by_role("link", name="History", exact=True).click()
    return page.get_by_role("list", name="Configurations").locator("> li")


def plan_restore(page: Page, changes_back: int = 1) -> Locator:
    """Return the dialog with the plan that undoes the last entries of the history."""
    open_history(page).nth(changes_back).get_by_role("button", name="Restore").press("Enter")
    dialog = page.get_by_role("dialog")
    expect(dialog.get_by_role("button", name="Confirm")).to_be_enabled()
    return dialog


def restore_configuration(page: Page, changes_back: int = 1) -> None:
    """Undo the last entries of the history, and wait for the cluster. Deleting a running resource makes two entries."""
    dialog = plan_restore(page, changes_back)
    dialog.get_by_role("button", name="Confirm").click()
    expect(dialog.get_by_text("Done", exact=True)).to_be_visible()
    dialog.get_by_role("button", name="Close").click()
