# SPDX-License-Identifier: GPL-2.0-or-later
"""The console's pages for a resource's settings, a node, the log and the history, in Chromium against a playground."""

import contextlib
import re

import pytest
from playwright.sync_api import expect

import ha
from ha.client.process.audit import AuditLog
from tests.real.support.browser import scrolls_sideways
from tests.real.support.console_forms import choose_action
from tests.real.support.console_history import open_history

MARKUP = "<img src=x onerror=alert(1)> & ü"
CONFIGURATION = f"""
nodes:
  n2: {{attributes: {{rack: "{MARKUP}", ipmi_password: hunter22}}}}
resources:
  shop:
    agent: Dummy
    params: {{fake: "postgres://shop:hunter33@db/shop"}}
    meta: {{note: "{MARKUP}"}}
    operations: [{{name: monitor, interval: 7s, timeout: 33s}}]
constraints:
  - location: {{resource: shop, node: n2, score: 100}}
"""


@pytest.fixture(scope="module", autouse=True)
def configured(console):
    console.apply(CONFIGURATION)


def rows(page, table):
    return page.get_by_role("region", name=table, exact=True).locator("tbody tr")


def assert_fits_a_phone_without_secrets(page):
    for width in (910, 375):
        page.set_viewport_size({"width": width, "height": 700})
        assert not scrolls_sideways(page)
    assert "hunter" not in page.content()


def test_a_resource_shows_its_settings_and_a_failure_as_it_happens(console, page):
    console.log_in(page, "viewer", "#/resources/shop")
    expect(page.get_by_label("Parameters")).to_have_text("fakepostgres://******@db/shop")
    expect(page.get_by_label("Meta attributes")).to_contain_text(MARKUP)
    expect(page.get_by_label("Configured operations")).to_contain_text("timeout=33s")
    past = rows(page, "Past operations")
    expect(past.filter(has_text="start")).to_have_text(re.compile(r"startn2.*\d:\d\d.* m?sok"))
    console.cluster.run("n2", "crm_resource", "--fail", "--resource", "shop", "--node", "n2")
    failure = past.filter(has_text="failed: error")
    expect(failure).to_have_count(1)
    assert_fits_a_phone_without_secrets(page)
    failure.get_by_role("link", name="n2").press("Enter")
    expect(page.get_by_role("heading", level=1)).to_have_text("n2")


def test_a_node_that_does_not_serve_the_console_shows_its_own_details(console, page):
    console.log_in(page, "operator", "#/nodes/N2")
    expect(page.get_by_label("Attributes")).to_contain_text(MARKUP)
    expect(page.get_by_label("Attributes")).to_contain_text("ipmi_password******")
    expect(rows(page, "Links")).to_have_text([re.compile("^n1.*up$"), re.compile("^n3.*up$")])
    lrmd = rows(page, "Workers").filter(has_text="lrmd").get_by_role("cell")
    expect(lrmd).to_have_text(["lrmd", "running", str(console.cluster.pid_of("n2", "lrmd")), "0"])
    expect(rows(page, "Resources").get_by_role("link", name="shop")).to_be_visible()
    expect(page.get_by_text(ha.__version__, exact=True)).to_be_visible()
    expect(page.get_by_role("button", name="Standby")).to_be_visible()
    page.get_by_role("button", name="All actions").click()
    expect(page.get_by_role("dialog").locator("strong")).to_have_text(["Standby", "Maintenance", "Online"])
    page.keyboard.press("Escape")
    assert_fits_a_phone_without_secrets(page)

    page.goto(f"{console.url}/#/nodes/n22")
    expect(page.get_by_role("main").get_by_role("alert")).to_contain_text("did you mean 'n2'")
    expect(page.get_by_role("button", name="Standby")).to_have_count(0)


def test_the_log_is_filtered_and_followed(console, page):
    console.log_in(page, "operator", "#/nodes/n3")
    page.get_by_role("link", name="Show its log").click()
    lines = page.get_by_role("list", name="Log entries").get_by_role("listitem")
    expect(lines.last).to_be_in_viewport()
    assert set(lines.get_by_role("link").all_inner_texts()) == {"n3"}

    page.get_by_label("Node").select_option("")
    page.get_by_label("Text").fill("& Ü")
    page.keyboard.press("Enter")
    page.reload()
    expect(page.get_by_label("Text")).to_have_value("& Ü")
    expect(page.get_by_text("No line matches")).to_be_visible()
    page.get_by_label("Follow").check()
    for count, node in enumerate(("n2", "n1"), 1):
        with contextlib.closing(AuditLog(console.cluster.layout.root(node), "tester")) as log:
            log.write(f"{MARKUP} hunter22")
        expect(lines).to_have_count(count)
        expect(lines.last).to_contain_text(re.compile(f"{node}.*{re.escape(MARKUP)} \\*{{6}}"))
    assert_fits_a_phone_without_secrets(page)


def test_a_viewer_compares_configurations_but_neither_restores_nor_reads_the_log(console, page):
    console.ha("node", "attribute", "n2", "ipmi_password=hunter44", "rack=7")
    console.log_in(page, "viewer", "#/log")
    expect(page.get_by_text("The log needs the role operator")).to_be_visible()
    entries = open_history(page)
    expect(entries.first).to_contain_text(re.compile(r"current.*\d:\d\d.*By .* on n3.*ipmi_password"))
    expect(page.get_by_role("button", name="Restore")).to_have_count(0)
    entries.nth(1).get_by_role("button", name="Compare").press("Enter")
    expect(page.get_by_role("dialog")).to_contain_text(f"rack: {MARKUP} -> 7")
    assert_fits_a_phone_without_secrets(page)


def test_an_admin_fences_a_node_from_its_page(console, page):
    console.log_in(page, "admin", "#/nodes/n2")
    choose_action(page, "Fence")
    dialog = page.get_by_role("dialog")
    dialog.get_by_label("Action").select_option("off")
    expect(dialog).to_contain_text(re.compile(r"n2 will be fenced \(off\).*shop"))
    assert console.cluster.pid_of("n2", "crmd")
    dialog.get_by_role("button", name="Confirm").click()
    expect(dialog).to_contain_text("Done")
    dialog.get_by_role("button", name="Close").click()
    assert not console.cluster.pid_of("n2", "crmd")
    expect(page.get_by_text("offline", exact=True)).to_be_visible()
    expect(page.get_by_text("are not known, because it is not a member")).to_be_visible()
    expect(rows(page, "Links")).to_have_text([re.compile("^n1.*down$")])
    expect(page.get_by_label("Attributes")).to_contain_text("rack")
