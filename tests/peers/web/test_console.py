# SPDX-License-Identifier: GPL-2.0-or-later
"""The console's frame, its cluster view and a sample of the rest, in Chromium against a playground."""

import json
import re
import signal

import msgspec
import pytest
from playwright.sync_api import expect

from ha.client.forecast.record import Effect, NodeLoss
from ha.client.problems import warning
from ha.client.status.from_cib import status_of
from ha.client.status.model import InstanceState, NodeStatus, ResourceStatus, Status
from ha.pe.view import view_of
from ha.root import Root
from tests.real.support.browser import DESCRIPTION, scrolls_sideways
from tests.real.support.console_forms import confirm, enter, field, press
from tests.real.support.console_history import plan_restore, restore_configuration
from tests.unit.cli.test_remote_nodes import NOW_S, settled

PHONE = {"width": 375, "height": 700}


def node(page, name):
    return page.get_by_role("region", name=f"Node {name}", exact=True)


def link(place, name):
    return place.get_by_role("link", name=name, exact=True)


def button(place, name):
    return place.get_by_role("button", name=name, exact=True)


def loss(page, name):
    """Return the line that tells what would happen if a node failed."""
    return page.get_by_role("region", name="Readiness", exact=True).locator("summary", has_text=f"If {name} fails")


def choose(page, subject, action):
    button(page, f"Actions for {subject}").click()
    page.get_by_role("dialog").get_by_role("button", name=re.compile(f"^{action}")).click()
    return page.get_by_role("dialog")


def large_status():
    """32 nodes with 1,000 resources, some in groups, and some in trouble."""
    names = [f"node-{number:02}" for number in range(32)]
    resources = [
        {"id": f"service-{number}", "state": "started", "nodes": [names[number // 4 % 32]], "promoted": [],
         "agent": "ocf:heartbeat:Dummy", "parent": f"stack-{number // 4}" if number % 12 < 4 else None,
         "running": 1, "wanted": 1, "managed": True, "displaced": 0, "differing": []}
        for number in range(1000)
    ]  # fmt: skip
    resources[900].update(state="failed", running=0)
    resources[901].update(id="a-very-long-name-" * 8)
    for resource in resources[980:]:
        resource.update(state="stopped", nodes=[], running=0, wanted=0)
    return {
        "cluster": "large", "quorum": True, "dc": names[0], "mode": "crm", "waiting": [], "resources": resources,
        "nodes": [{"name": name, "state": "online", "flags": [], "lost": False, "kind": "cluster"} for name in names],
        "bundles": [], "verdict": "error", "unchecked": [], "planned": 0, "actions": [],
        "readiness": "unknown", "losses": [], "accepted": [],
        "problems": [msgspec.to_builtins(warning("other", [str(n)], f"problem {n}", "`ha status`")) for n in range(9)],
    }  # fmt: skip


def show(page, status):
    """Put a status into the page's store, where the event stream cannot replace it, and wait until it is drawn."""
    page.evaluate(
        """async (status) => {
          const { publish, store } = await import("/console/store.js");
          Object.defineProperty(store, "status", { get: () => status, set() {} });
          publish("status", status);
          await new Promise(requestAnimationFrame);
        }""",
        status,
    )


def test_login_refuses_a_wrong_token_and_lasts_until_the_logout(console, page):
    page.goto(console.url)
    page.get_by_label("Token").fill("wrong")
    page.keyboard.press("Enter")
    expect(page.get_by_role("alert")).to_contain_text("Login failed")
    console.log_in(page)
    page.reload()
    button(page, "Log out").click()
    expect(page.get_by_label("Token")).to_be_focused()
    page.reload()
    expect(page.get_by_label("Token")).to_be_visible()


def test_a_viewer_from_a_link_sees_users_text_as_text_and_no_actions(console, page):
    page.goto(f"{console.url}/#token={console.token('viewer')}")
    expect(node(page, "n1")).to_contain_text(DESCRIPTION)
    assert page.url == f"{console.url}/#/"
    expect(node(page, "n1").get_by_role("list", name="Members of web").get_by_role("link")).to_have_text(
        ["vip", "site"]
    )
    cards = node(page, "n1").or_(node(page, "n2")).or_(node(page, "n3"))
    expect(cards.get_by_text("promoted", exact=True)).to_have_count(1)
    expect(link(page.get_by_role("region", name="Not running"), "backup")).to_be_visible()
    expect(node(page, "n1").locator("script, b")).to_have_count(0)
    expect(page.get_by_role("main").get_by_role("button")).to_have_count(0)


def test_a_revoked_token_ends_the_session(console, page):
    console.log_in(page, "viewer", name="leaver")
    console.ha("web", "token", "revoke", "leaver")
    expect(page.get_by_role("alert")).to_contain_text("Your session has ended")
    expect(node(page, "n1")).to_have_count(0)


def test_a_frozen_server_is_shown_with_the_age_of_the_data(console, mgmtd, page):
    console.log_in(page, "viewer")
    banner = page.get_by_role("banner")
    mgmtd.process.send_signal(signal.SIGSTOP)
    try:
        expect(banner).to_contain_text(re.compile(r"Connection lost\. This page shows data from \d+ s ago"))
        expect(link(page, "vip")).to_be_visible()
        expect(page.get_by_text("Healthy", exact=True)).to_have_count(0)
    finally:
        mgmtd.process.send_signal(signal.SIGCONT)
    expect(banner).to_contain_text("Live")
    expect(banner).not_to_contain_text("Connection lost")


def test_the_console_is_not_healthy_while_a_stop_hangs(cluster, console, page):
    cluster.run("n1", "cibadmin", "-C", "-o", "resources", "-X", cluster.recorder("slow", stop_delay=8))
    cluster.settle()
    console.log_in(page, "viewer")
    healthy = page.get_by_text("Healthy", exact=True)
    expect(healthy).to_be_visible()
    cluster.run("n1", "crm_resource", "-r", "slow", "--meta", "-p", "target-role", "-v", "Stopped")
    expect(page.get_by_text(re.compile(r"stop of slow on n\d has run for \d+ s \(timeout 20 s\)"))).to_be_visible()
    assert healthy.count() == page.locator(".resource.ok", has_text="slow").count() == 0
    assert page.locator(".vitals .ok", has_text="Resources running").count() == 0
    expect(healthy).to_be_visible()
    cluster.run("n1", "cibadmin", "-D", "-X", '<primitive id="slow"/>')
    cluster.settle()


def test_remote_nodes_show_their_connection_and_replicas_stand_on_their_hosts(console, page, short_path):
    cib = settled(Root.choose(str(short_path))).cib
    console.log_in(page)
    show(page, json.loads(msgspec.json.encode(status_of(view_of(cib, NOW_S)))))
    expect(page.get_by_text("connected from n2")).to_be_visible()
    expect(node(page, "g1").get_by_text("guest", exact=True)).to_be_visible()
    expect(link(node(page, "r1"), "app")).to_be_visible()
    for name in ("n1", "n2", "n3"):
        expect(link(node(page, name), "httpd")).to_be_visible()
    expect(page.get_by_role("region", name="Not running")).to_have_count(0)


def test_a_large_cluster_shows_trouble_first_and_updates_keep_the_users_place(console, page):
    console.log_in(page)
    status = large_status()
    show(page, status)
    expect(node(page, "node-01").get_by_role("listitem").first).to_contain_text("failed")
    page.get_by_text("6 more").click()
    page.get_by_label("Filter").press_sequentially("service-4")
    show(page, {**status, "problems": status["problems"][1:]})
    page.keyboard.type("99")
    expect(page.locator(".resources").get_by_role("link")).to_have_text(["service-499"])
    expect(page.get_by_text("problem 8")).to_be_visible()

    page.get_by_label("Filter").clear()
    link(page, "service-100").focus()
    scrolled = page.evaluate("scrollY")
    status["resources"][100]["nodes"] = ["node-24"]
    show(page, {**status, "problems": status["problems"][1:]})
    expect(link(node(page, "node-24"), "service-100")).to_be_focused()
    assert page.evaluate("scrollY") == scrolled > 0

    page.get_by_role("list", name="Overview of the nodes").get_by_role("button", name="node-17").click()
    expect(page.get_by_role("heading", level=3)).to_have_text(["node-17"])
    page.get_by_label("Filter").clear()
    page.set_viewport_size(PHONE)
    expect(node(page, "node-01")).to_be_visible()
    assert not scrolls_sideways(page)


def test_a_plan_is_made_again_if_the_configuration_changes_before_it_is_confirmed(console, page):
    console.log_in(page, "operator")
    dialog = choose(page, "backup", "Start")
    expect(button(dialog, "Confirm")).to_be_enabled()
    console.ha("option", "set", "cluster-recheck-interval=14min")
    button(dialog, "Confirm").click()
    expect(dialog).to_contain_text("The configuration has changed")
    expect(button(dialog, "Confirm")).to_be_enabled()
    page.keyboard.press("Escape")
    expect(button(page.get_by_role("region", name="Not running"), "Actions for backup")).to_be_focused()


def test_what_is_unknown_down_or_still_starting_is_never_green(console, page):
    reason = warning("not-allowed", ["vip"], DESCRIPTION)
    losses = (
        NodeLoss("n1", False, (Effect("vip", "stopped", "vip", is_problem=True, reasons=(reason,)),)),
        NodeLoss("n2", None, (Effect("db", "unknown", "db"),)),
        NodeLoss("n3", True, (Effect("db", "reduced", "db", ("n1", "n2")),)),
    )
    names = ("n1", "n2", "n3")
    nodes = tuple(NodeStatus(name, "online", resources=("db",)) for name in names)
    db = ResourceStatus("db", "started", names, running=2, wanted=3, differing=(InstanceState("n3", "starting"),))
    status = Status(
        "c", True, "n1", nodes, (db, ResourceStatus("vip", "started", ("n1",), running=1)), (), losses=losses
    )
    console.log_in(page, "viewer")
    show(page, msgspec.to_builtins(status))
    readiness = page.get_by_role("region", name="Readiness", exact=True)
    expect(page.locator(".vitals")).to_contain_text("Ready for a failoverUnknown")
    expect(readiness.locator("summary .badge")).to_have_text(["outage", "unknown", "should recover"])
    loss(page, "n1").click()
    expect(readiness.get_by_text(DESCRIPTION)).to_be_visible()
    expect(node(page, "n3").locator(".resource")).to_contain_text("starting")
    assert readiness.locator(".ok").count() == node(page, "n3").locator(".resource.ok").count() == 0

    page.set_viewport_size(PHONE)
    assert not scrolls_sideways(page)
    link(node(page, "n3"), "n3").click()
    expect(page.get_by_role("region", name="Resources", exact=True)).to_contain_text("starting")
    expect(readiness).to_contain_text("db keeps running on n1, n2")
    link(readiness, "db").click()
    expect(readiness.locator("summary strong")).to_have_text(["If n2 fails", "If n3 fails"])
    expect(page.get_by_role("heading", name="Why here")).to_be_in_viewport()


def test_a_remedy_acts_on_the_cause_and_not_on_what_depends_on_it(console, page):
    ban = warning("placed-by-hand", ["db", "n2", "cli-ban-db-on-n2"], "banned")
    reasons = [
        warning("placed-by-hand", ["vip", "db", "n2"], "first"),
        warning("kept-away", ["vip", "db", "rule", "n3"], "second"),
        warning("failed-too-often", ["vip", "db", "n3"], "third"),
        warning("node-unclean", ["n1"], "only in the rehearsal"),
    ]
    losses = (NodeLoss("n1", False, (Effect("vip", "stopped", "vip", is_problem=True, reasons=tuple(reasons)),)),)
    nodes = tuple(NodeStatus(name, "online") for name in ("n1", "n2", "n3"))
    resources = tuple(ResourceStatus(name, "started", ("n1",), running=1) for name in ("vip", "db"))
    console.log_in(page)
    show(page, msgspec.to_builtins(Status("c", True, "n1", nodes, resources, (ban,), losses=losses)))
    loss(page, "n1").click()
    buttons = page.get_by_role("region", name="Readiness", exact=True).get_by_role("button")
    expect(buttons).to_have_text(["Clear the ban of db from n2", "Clean up db"])


def test_a_warning_is_accepted_reopened_and_ended_by_its_remedy(console, page):
    console.ha("node", "standby", "n3")
    console.log_in(page, "viewer", "#/nodes/n3")
    warned = page.get_by_role("region", name="Problems").get_by_role("listitem").filter(has_text="n3 is in standby")
    expect(warned).to_be_visible()
    expect(warned.get_by_role("button")).to_have_count(0)
    press(page, "Log out")
    console.log_in(page, "operator", "#/nodes/n3")

    press(warned, "Accept…")
    page.get_by_role("dialog").get_by_label("For").select_option("1 hour")
    confirm(page, "n3 is in standby")
    expect(warned).to_have_count(0)
    page.get_by_text("Accepted: 1 warning").click()
    accepted = page.get_by_role("list", name="Accepted warnings")
    expect(accepted).to_contain_text(re.compile(r"n3 is in standby.*by token console-operator.*until \d"))
    press(accepted, "Reopen")
    confirm(page, "n3 is in standby")

    press(warned, "End the standby of n3")
    confirm(page, "startdbn3")
    expect(warned).to_have_count(0)


def test_every_view_shows_the_cluster(console, page):
    """test_console_pages.py and test_console_views.py go through each view in detail."""
    console.log_in(page, at="#/resources/vip")
    expect(page.get_by_label("Scores on n1")).to_contain_text(re.compile(r"\+100.*location"))
    expect(page.get_by_role("region", name="Past operations", exact=True)).to_contain_text("start")
    press(page, "Drill")
    expect(page.get_by_role("list", name="Results of the drill")).to_contain_text("vip on n2could run")
    page.goto(f"{console.url}/#/nodes/N2")
    lrmd = page.get_by_role("region", name="Workers", exact=True).get_by_role("row").filter(has_text="lrmd")
    expect(lrmd).to_contain_text(str(console.cluster.pid_of("n2", "lrmd")))
    page.get_by_role("link", name="Show its log").click()
    lines = page.get_by_role("list", name="Log entries").get_by_role("listitem")
    expect(lines.last).to_be_in_viewport()
    assert set(lines.get_by_role("link").all_inner_texts()) == {"n2"}
    page.goto(f"{console.url}/#/fencing")
    expect(page.get_by_role("region", name="Readiness of each node")).to_contain_text("power-switch")
    press(page, "Test fencing")
    expect(page.get_by_role("dialog")).to_contain_text("have passed the test")
    page.goto(f"{console.url}/#/config")
    expect(page.get_by_label("Configuration as YAML")).to_have_value(re.compile(re.escape(DESCRIPTION)))
    page.goto(f"{console.url}/#/rehearsal")
    press(page, "Run rehearsal")
    expect(page.get_by_role("table", name="Failures against resources")).to_contain_text("lose n1")


def test_an_edit_keeps_a_password_and_does_not_overwrite_a_concurrent_change(console, page):
    console.ha("resource", "set", "vip", "--meta", "password=hush-hush")
    console.log_in(page, at="#/resources/vip")
    with page.expect_response("**/v1/forms/edit/**") as form:
        press(page, "Edit")
    assert "hush" not in form.value.text()
    expect(field(page, "Description")).to_have_value(DESCRIPTION)
    enter(page, {"priority": "1"})
    press(page, "Review")
    expect(button(page, "Confirm")).to_be_enabled()
    console.ha("resource", "set", "vip", "--meta", "priority=2", "--meta", "failure-timeout=77s")
    press(page, "Confirm")
    expect(page.get_by_role("main").get_by_role("alert")).to_contain_text("priority was not set, and is now 2.")
    expect(field(page, "failure-timeout")).to_have_value("77s")
    press(page, "Review")
    confirm(page, "priority: 2 -> 1")
    assert all(kept in console.ha("config", "export") for kept in ("hush-hush", "77s"))

    press(page, "Edit")
    field(page, "Remove the stored password").check()
    press(page, "Review")
    confirm(page, "(not set)")
    assert "hush" not in console.ha("config", "export")


def shown_fields(page):
    controls = page.locator("form .field :is(input, select, textarea)[name]:visible")
    return controls.evaluate_all("controls => controls.map((each) => each.name)")


def test_a_form_shows_the_common_fields_and_hides_no_value_and_no_mistake(console, page):
    console.log_in(page, at="#/new/resource")
    enter(page, {"Agent": "IPaddr2"})
    expect(field(page, "ip")).to_be_visible()
    usual = ["name", "agent", "params.ip", "params.nic", "params.cidr_netmask", "group", "clone", "stopped"]
    assert shown_fields(page) == usual

    enter(page, {"Agent": "Dummy"})
    expect(field(page, "ip")).to_have_count(0)
    enter(page, {"Name": "shop", "monitor tolerate-timeouts": "2", "priority": "high"})
    for title in ("Operations", "Meta attributes"):
        page.get_by_role("heading", name=title).click()
    expect(field(page, "priority")).to_be_hidden()
    press(page, "Review")
    expect(field(page, "priority")).to_be_focused()
    field(page, "priority").fill("7")
    expect(field(page, "monitor tolerate-timeouts")).to_be_hidden()
    press(page, "Review")
    confirm(page, "shop")

    page.goto(f"{console.url}/#/edit/resources/shop")
    for label, value in (("priority", "7"), ("monitor tolerate-timeouts", "2")):
        expect(field(page, label)).to_be_visible()
        expect(field(page, label)).to_have_value(value)
    expect(field(page, "preflight-command")).to_be_hidden()


def test_a_phones_first_screen_has_the_verdict_and_the_resources_despite_many_problems(console, page):
    console.log_in(page)
    show(page, large_status())
    rows = page.get_by_role("region", name="Resources", exact=True).get_by_role("listitem")
    for width, height in ((375, 667), (390, 844)):
        page.set_viewport_size({"width": width, "height": height})
        expect(rows).to_have_count(8)
        expect(rows.first).to_contain_text(re.compile("service-900.*failed.*node-01"))
        for part in (
            page.locator(".title .badge"),
            rows.first,
            rows.last,
            page.get_by_role("heading", name="9 problems"),
        ):
            expect(part).to_be_in_viewport(ratio=1)
        assert not scrolls_sideways(page)


def test_an_earlier_configuration_is_restored_but_never_over_an_unseen_change(console, mgmtd, page):
    console.ha("resource", "set", "site", "fake=postgres://shop:hunter33@db/shop")
    before = console.ha("config", "export")
    console.ha("resource", "set", "site", "fake=other")
    console.log_in(page)
    with mgmtd.client(console.token("admin")) as client:
        assert client.post("/v1/config/history/1/restore").status_code == 428
    dialog = plan_restore(page)
    expect(dialog).to_contain_text("fake: other -> postgres://******@db/shop")
    console.ha("resource", "create", "meanwhile", "Dummy")
    dialog.get_by_role("button", name="Confirm").click()
    expect(dialog).to_contain_text(re.compile("changed in the meantime.*deleteresource meanwhile.*stopmeanwhile"))
    assert "meanwhile" in console.ha("config", "export")
    page.keyboard.press("Escape")

    restore_configuration(page, changes_back=2)
    assert console.ha("config", "export") == before
    expect(page.get_by_role("listitem").filter(has_text="current")).to_contain_text("By token console-admin")


@pytest.mark.gate
def test_a_failover_is_watched_and_undone_by_a_confirmed_plan(console, page):
    console.log_in(page, "operator")
    expect(link(node(page, "n1"), "vip")).to_be_visible()
    expect(loss(page, "n1")).to_contain_text(re.compile("recovers.*web moves to n[23]"))
    button(page, "Power off n1").click()
    expect(link(node(page, "n2").or_(node(page, "n3")), "vip")).to_be_visible()
    expect(page.get_by_role("region", name="Problems")).to_contain_text("n1")
    expect(loss(page, "n2")).to_contain_text("outage")  # the last node would have no quorum
    page.goto(f"{console.url}/#/resources/db")
    expect(page.locator(".facts")).to_contain_text(re.compile("degraded.*2 of 3"))

    link(page, "Incidents").click()
    page.locator("main a[href^='#/incidents/']", has_text="n1").first.click()
    expect(page).to_have_url(re.compile(r"#/incidents/\d+$"))
    expect(page.get_by_role("main")).to_contain_text("vip")

    link(page.get_by_role("navigation", name="Views"), "Cluster").click()
    button(page, "Power on n1").click()
    expect(node(page, "n1").get_by_text("online", exact=True)).to_be_visible()
    console.cluster.settle()
    dialog = choose(page, "web", "Move")
    dialog.get_by_label("To node").select_option("n1")
    expect(dialog.get_by_role("row").filter(has_text=re.compile("startvipn1"))).to_be_visible()
    assert "vip" not in console.ha("resource", "list", "--node", "n1")
    button(dialog, "Confirm").click()
    expect(dialog).to_contain_text("Done")
    button(dialog, "Close").click()
    expect(link(node(page, "n1"), "vip")).to_be_visible()
    expect(button(node(page, "n1"), "Actions for web")).to_be_focused()


def test_stale_state_is_shown_until_a_node_answers_again(console, page):
    console.log_in(page, "operator")
    banner = page.get_by_role("banner")
    for name in console.cluster.layout.nodes:
        button(page, f"Power off {name}").click()
    expect(banner).to_contain_text(re.compile(r"state is not available.*shows data from"))
    for name in console.cluster.layout.nodes:
        button(page, f"Power on {name}").click()
    expect(banner).to_contain_text("Live")
    console.cluster.settle()
