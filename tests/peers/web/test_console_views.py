# SPDX-License-Identifier: GPL-2.0-or-later
"""The console's resource, incident, rehearsal, fencing and configuration views, in a browser against a playground."""

import itertools
import json
import re

import msgspec
import pytest
from playwright.sync_api import expect

from ha.client.problems import error
from ha.client.rehearsal.model import Case, Outcome, Placement, Report
from tests.real.support.browser import DESCRIPTION, scrolls_sideways

CONFIGURATION = f"""
resources:
  web:
    group:
      vip: {{agent: Dummy, description: "{DESCRIPTION}"}}
      site: {{agent: Dummy}}
  store: {{agent: Dummy}}
  report: {{agent: Dummy}}
  pinned: {{agent: Dummy}}
constraints:
  - location: {{resource: store, node: n1, score: 100}}
  - colocation: {{resource: web, with: store}}
  - order: {{first: store, then: web}}
  - order: {{first: web, then: report}}
  - location: {{resource: pinned, node: n2, score: -INFINITY}}
  - location: {{resource: pinned, node: n3, score: -INFINITY}}
"""


@pytest.fixture(scope="module", autouse=True)
def configured(console):
    console.apply(CONFIGURATION)


def press(page, name):
    """Press a button by keyboard."""
    page.get_by_role("button", name=name, exact=True).press("Enter")


def assert_fits_a_phone(page):
    page.set_viewport_size({"width": 375, "height": 700})
    assert not scrolls_sideways(page)


def test_a_resource_shows_its_scores_and_links_to_its_dependencies(console, page):
    console.log_in(page, "viewer", "#/resources/vip")
    expect(page.get_by_text(DESCRIPTION)).to_be_visible()
    expect(page.get_by_role("button", name="Move")).to_have_count(0)
    drawing = page.get_by_role("region", name="Drawing of the dependencies of vip")
    expect(drawing).to_contain_text("runs with")
    page.get_by_text("As text").click()
    expect(page.get_by_role("listitem").filter(has_text="web starts after store")).to_be_visible()
    assert_fits_a_phone(page)

    drawing.get_by_role("link", name="store").press("Enter")
    expect(page.get_by_role("heading", level=1)).to_have_text("store")
    expect(page.get_by_label("Scores on n1")).to_contain_text(re.compile(r"\+100.*location"))

    page.goto(f"{console.url}/#/resources/stor")
    expect(page.get_by_role("main").get_by_role("alert").first).to_contain_text("did you mean 'store'")


def test_the_layout_has_no_overlap_even_with_a_cycle(console, page):
    console.log_in(page, "viewer", "#/fencing")
    boxes = [{"id": name, "width": 200, "height": 40 + 10 * index} for index, name in enumerate("abcdef")]
    edges = [{"from": a, "to": b, "width": 90, "height": 24} for a, b in ("ab", "bc", "ca", "ad", "dc", "ec", "af")]
    script = """async (graph) => {
        const { boxes, edges } = (await import("/console/views/layers.js")).layOut(...graph);
        return [...boxes, ...edges.map((edge) => edge.label)].map(({ x, y, width, height }) => [x, y, width, height]);
    }"""
    places = page.evaluate(script, [boxes, edges])
    assert len(places) == len(boxes) + len(edges)
    for (x, y, width, height), (x2, y2, width2, height2) in itertools.combinations(places, 2):
        assert abs(x - x2) >= (width + width2) / 2 or abs(y - y2) >= (height + height2) / 2


def test_a_rehearsal_puts_the_problem_first_and_gives_its_reason(console, page):
    console.log_in(page, "admin", "#/rehearsal")
    expect(page.get_by_text("No rehearsal yet")).to_be_visible()
    press(page, "Run rehearsal")
    expect(page.get_by_text("lose n1: leaves pinned down")).to_be_visible()
    matrix = page.get_by_role("table", name="Failures against resources")
    expect(matrix.get_by_role("rowheader").first).to_contain_text("pinned")
    first = matrix.get_by_role("button").first
    expect(first).to_contain_text(re.compile(r"lose n1.*problem.*≤ \d"))
    first.press("ArrowDown")
    page.keyboard.press("Enter")
    expect(page.get_by_role("dialog")).to_contain_text(re.compile(r"pinned after “lose n1”.*stopped.*location"))
    page.keyboard.press("Escape")
    assert_fits_a_phone(page)


def large_report():
    """Return a rehearsal of 32 nodes and 1,000 resources, in which only r999 does not survive its node."""
    nodes = tuple(f"node{number}" for number in range(32))
    resources = tuple(Placement(f"r{number}", (), (nodes[number % 32],)) for number in range(1000))

    def after_loss(each):
        if each.resource != "r999":
            return Outcome(resource=each.resource, result="moved", before=each.nodes, after=("spare",))
        reasons = (error("kept-away", (), "<b>banned</b>"),)
        return Outcome(resource="r999", result="stopped", before=each.nodes, after=(), is_problem=True, reasons=reasons)

    cases = []
    for node in nodes:
        outcomes = tuple(after_loss(each) for each in resources if node in each.nodes)
        is_problem = any(outcome.is_problem for outcome in outcomes)
        cases.append(Case(name=f"lose {node}", kind="lose", nodes=(node,), outcomes=outcomes, is_problem=is_problem))
    return Report(
        passed=False, nodes=nodes, resources=resources, assumptions=(), warnings=(), cases=tuple(cases), expectations=()
    )


def test_the_matrix_of_a_large_cluster_is_paged_and_filtered(console, page):
    last = {"finished": 1, "by": "ci", "lose": 1, "from_file": False, "result": msgspec.to_builtins(large_report())}
    page.route("**/v1/rehearse", lambda route: route.fulfill(json={"running": None, "last": last}))
    console.log_in(page, "admin", "#/rehearsal")
    matrix = page.get_by_role("table", name="Failures against resources")
    expect(matrix.get_by_role("rowheader")).to_have_count(50)
    expect(matrix.get_by_role("rowheader").first).to_contain_text("r999")
    page.get_by_label("Only affected resources").uncheck()
    press(page, "Next resources")
    expect(page.get_by_text("51–100 of 1,000 resources")).to_be_visible()
    assert_fits_a_phone(page)

    page.get_by_label("Only affected resources").check()
    page.get_by_label("Resource", exact=True).fill("r999")
    expect(matrix.get_by_role("columnheader")).to_have_text(["Resource", re.compile("lose node7")])
    matrix.get_by_role("button", name="stopped").click()
    expect(page.get_by_role("dialog")).to_contain_text("<b>banned</b>")


def test_a_node_that_cannot_be_fenced_fails_the_rehearsal(console, page):
    reason = error("node-unfenceable", ["n3"], "n3 cannot be fenced: no fence device covers it", "check the devices")
    case = Case(name="lose n3", kind="lose", nodes=("n3",), unfenceable={"n3": reason}, is_problem=True)
    report = Report(
        passed=False, nodes=("n3",), resources=(), assumptions=(), warnings=(), cases=(case,), expectations=()
    )
    last = {"finished": 1, "by": "ci", "lose": 1, "from_file": False, "result": msgspec.to_builtins(report)}
    page.route("**/v1/rehearse", lambda route: route.fulfill(json={"running": None, "last": last}))
    console.log_in(page, "admin", "#/rehearsal")
    expect(page.get_by_text(f"lose n3: {reason.text}")).to_be_visible()
    page.get_by_role("table", name="Failures against resources").get_by_role("button").click()
    expect(page.get_by_role("dialog")).to_contain_text(reason.remedy)


def test_a_viewer_neither_edits_nor_rehearses(console, page):
    console.log_in(page, "viewer", "#/config")
    editor = page.get_by_label("Configuration as YAML")
    expect(editor).to_have_value(re.compile(re.escape(DESCRIPTION)))
    expect(editor).not_to_be_editable()
    expect(page.get_by_role("button", name="Review plan")).to_have_count(0)
    assert_fits_a_phone(page)
    page.get_by_role("link", name="Rehearsal").click()
    expect(page.get_by_text("A rehearsal needs the role admin")).to_be_visible()


def test_an_edit_is_applied_only_after_its_plan_is_confirmed(console, page):
    console.log_in(page, "admin", "#/config")
    editor = page.get_by_label("Configuration as YAML")
    before, after = editor.input_value().split("\nresources:\n")
    editor.fill(f"{before}\nresources:\n  extra: {{agnet: Dummy}}\n{after}")
    press(page, "Review plan")
    line = len(before.splitlines()) + 2
    expect(page.get_by_role("main").get_by_role("alert")).to_contain_text(
        re.compile(f"Line {line}.*did you mean 'agent'")
    )
    expect(page.locator(".gutter mark")).to_have_text(f"✕ {line}")

    editor.fill(editor.input_value().replace("agnet", "agent"))
    page.get_by_role("link", name="Fencing").click()
    page.get_by_role("link", name="Configuration").click()
    press(page, "Review plan")
    expect(page.get_by_role("dialog").get_by_role("row", name="start extra")).to_be_visible()
    assert "extra" not in console.ha("config", "export")
    press(page, "Apply")
    expect(page.get_by_text("Done", exact=True)).to_be_visible()
    expect(page.get_by_text("not applied")).to_have_count(0)
    resources = json.loads(console.ha("status", "--output-as", "json"))["resources"]
    assert [each["state"] for each in resources if each["id"] == "extra"] == ["started"]


def test_a_conflict_keeps_the_typed_text_and_the_other_change(console, page):
    console.log_in(page, "admin", "#/config")
    editor = page.get_by_label("Configuration as YAML")
    typed = editor.input_value().replace("score: 100", "score: 150")
    editor.fill(typed)
    press(page, "Review plan")
    expect(page.get_by_role("dialog")).to_contain_text("150")
    console.ha("constraint", "location", "report", "n3", "--score", "77")
    press(page, "Apply")
    expect(page.get_by_text("The configuration has changed since you loaded it")).to_be_visible()
    expect(page.locator(".changed-lines")).to_contain_text("score: 77")
    expect(editor).to_have_value(typed)
    assert "score: 150" not in console.ha("config", "export")

    press(page, "Plan against the current configuration")
    expect(page.get_by_role("dialog")).to_contain_text(re.compile("can undo the other change.*delete.*report"))
    press(page, "Apply")
    expect(page.get_by_text("Done", exact=True)).to_be_visible()
    assert "score: 150" in console.ha("config", "export")


def test_a_view_that_cannot_load_gives_the_cause_and_retries(console, page):
    failure = {"error": "unavailable", "cause": "stonithd does not answer"}
    page.route("**/v1/fencing", lambda route: route.fulfill(status=503, json=failure))
    console.log_in(page, "viewer", "#/fencing")
    expect(page.get_by_role("main").get_by_role("alert").filter(has_text="stonithd does not answer")).to_be_visible()
    page.unroute("**/v1/fencing")
    press(page, "Refresh")
    expect(page.get_by_role("region", name="Readiness of each node")).to_be_visible()
    expect(page.get_by_text("stonithd does not answer")).to_have_count(0)


def test_a_lost_node_appears_as_an_incident_and_in_the_fencing_history(console, page):
    console.log_in(page, "viewer", "#/fencing")
    expect(page.get_by_text("No node has been fenced")).to_be_visible()
    page.get_by_role("link", name="Incidents").click()
    expect(page.get_by_text("No incidents")).to_be_visible()
    console.ha("fencing", "drill")
    console.cluster.order("off n1")
    expect(page.get_by_text(re.compile("Not running: .*pinned"))).to_be_visible()
    page.get_by_role("link", name="n1 lost").click()
    expect(page.get_by_role("group", name="Node n1")).to_contain_text(re.compile("lost.*unreachable.*fencing.*fenced"))
    expect(page.get_by_role("list", name="Duration of each phase")).to_contain_text(re.compile(r"Fencing \d"))
    mark = page.get_by_role("group", name="Node n2").get_by_role("button").last
    number = re.match(r"\d+", mark.inner_text())[0]
    mark.press("Enter")
    expect(page.get_by_role("region", name="Events").locator(":focus")).to_have_text(number)
    assert_fits_a_phone(page)

    page.set_viewport_size({"width": 1280, "height": 800})
    page.get_by_role("link", name="Fencing").click()
    readiness = page.get_by_role("region", name="Readiness of each node").get_by_role("row", name="n2")
    expect(readiness).to_contain_text(re.compile("ready.*power-switch.*passed"))
    expect(page.get_by_role("region", name="Fencing history")).to_contain_text(re.compile("of n1.*succeeded"))
    assert_fits_a_phone(page)
