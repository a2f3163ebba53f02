# SPDX-License-Identifier: GPL-2.0-or-later
"""The console's forms and verbs, in Chromium against a playground."""

import html
import re
import socket

from playwright.sync_api import expect

from tests.peers.web.test_console import PHONE, button, choose, link, node
from tests.real.support.browser import DESCRIPTION, scrolls_sideways
from tests.real.support.console_forms import choose_action, confirm, enter, field, press, submit


def test_a_mistake_stands_at_its_field_and_nothing_typed_is_lost(console, page):
    page.set_viewport_size(PHONE)
    console.log_in(page)
    press(page, "Add resource")
    expect(field(page, "Name")).to_be_focused()
    page.keyboard.type("shop")
    page.keyboard.press("Tab")
    page.keyboard.type("Dumy\n")
    expect(field(page, "Agent")).to_have_accessible_description(re.compile("not installed.*Dummy"))
    enter(page, {"Agent": "Dummy", "stop timeout": "soon", "Clone": "clone", "clone-max": "2"})
    meta = page.get_by_role("region", name="Meta attributes")
    meta.get_by_role("heading").click()
    meta.get_by_text("Add one that is not listed").click()
    meta.get_by_label("Its name").press_sequentially("owner\n")
    page.keyboard.type("sales")
    field(page, "Create stopped").check()
    press(page, "Review")
    expect(field(page, "stop timeout")).to_be_focused()
    expect(field(page, "stop timeout")).to_have_accessible_description(re.compile("expected a duration"))
    assert not scrolls_sideways(page)

    field(page, "stop timeout").fill("2m")
    console.ha("resource", "start", "backup")
    page.keyboard.type("in\n")
    confirm(page, "timeout 2min")
    expect(link(page.get_by_role("region", name="Not running"), "shop")).to_be_visible()
    assert all(text in console.ha("config", "export") for text in ("clone-max", "owner: sales"))

    press(page.get_by_role("region", name="Resources", exact=True), "shop")
    choose_action(page, "Delete")
    confirm(page, "shop-clone")
    expect(page).to_have_url(f"{console.url}/#/")
    assert "shop" not in console.ha("config", "export")


def test_an_agents_text_stays_text(cluster, console, page):
    text = html.escape(DESCRIPTION)
    parameter = f'<parameter name="{text}"><shortdesc>{text}</shortdesc><longdesc>{text}.</longdesc></parameter>'
    for name in cluster.layout.nodes:
        agent = cluster.layout.root(name).path("/usr/lib/ocf/resource.d/own/Marked")
        agent.parent.mkdir(parents=True, exist_ok=True)
        agent.write_text(f"#!/bin/sh\necho '<resource-agent><parameters>{parameter}</parameters></resource-agent>'\n")
        agent.chmod(0o755)
    console.log_in(page, at="#/new/resource")
    enter(page, {"Agent": "Marked"})
    expect(field(page, DESCRIPTION)).to_have_accessible_description(DESCRIPTION)
    expect(page.get_by_role("main").locator("script, b")).to_have_count(0)


def test_a_constraint_is_added_edited_and_deleted(console, page):
    console.log_in(page, at="#/resources/backup")
    submit(page, "Add order", {"Then": "web", "Kind": "Optional"}, "order-backup-web")
    submit(page, "Edit order-backup-web", {"Kind": "Serialize"}, "Optional -> Serialize")
    press(page, "Delete order-backup-web")
    confirm(page, "order constraint")
    expect(page.locator(".objects > li")).to_have_text([re.compile("web prefers n1")])


def test_an_operator_bans_but_gets_no_form(console, page):
    console.log_in(page, "operator", at="#/new/resource")
    expect(page.get_by_role("main")).to_contain_text("needs the role admin")
    press(page, "Cluster")
    choose(page, "web", "Ban")
    confirm(page, "cli-ban-web-on-n1")
    expect(link(node(page, "n2").or_(node(page, "n3")), "vip")).to_be_visible()
    expect(link(page, "Add resource")).to_have_count(0)


def test_a_node_is_fenced_during_a_hanging_restart_and_confirmed_only_once_it_is_lost(cluster, console, mgmtd, page):
    cluster.run("n1", "cibadmin", "-C", "-o", "resources", "-X", cluster.recorder("slow"))
    for other in ("n1", "n3"):
        console.ha("resource", "ban", "slow", other)
    with mgmtd.client(console.token("admin")) as client:
        hanging = {"values": {"params.stop_delay": "500", "op.stop.timeout": "10min"}}
        console.ha("resource", "stop", "slow")
        assert client.post("/v1/resources/slow/edit", json=hanging).status_code == 200
        console.ha("resource", "start", "slow")
        assert client.post("/v1/resources/slow/restart?timeout=1").status_code == 202
    console.log_in(page)
    expect(choose(page, "n2", "Confirm off")).to_contain_text("n2 is a member")
    press(page, "Cancel")
    choose(page, "n2", "Fence").get_by_label("Action").select_option("Power off")
    confirm(page, "n2 will be fenced (off)")
    expect(node(page, "n2").get_by_text("online", exact=True)).to_have_count(0)
    expect(choose(page, "n2", "Confirm off")).to_contain_text("can destroy shared data")
    expect(button(page, "Confirm")).to_be_disabled()
    page.get_by_label("I have checked").check()
    confirm(page, "run twice")
    assert "token console-admin" in console.ha("fencing", "history", "--output-as", "json")
    press(page, "Fencing")
    expect(page.get_by_role("region", name="Fencing history")).to_contain_text("an operator")


def test_a_failing_check_needs_a_tick_before_it_is_written(console, page):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        console.log_in(page, at="#/edit/resources/site")
        enter(page, {"check-tcp": f"127.0.0.1:{closed.getsockname()[1]}"})
        press(page, "Review")
        expect(page.get_by_role("dialog").get_by_role("alert")).to_contain_text(re.compile("Refused.*site.*Remedy"))
        expect(button(page, "Confirm")).to_be_disabled()
        page.get_by_label("Force the change").check()
        expect(button(page, "Confirm")).to_be_enabled()


def test_the_standby_of_a_services_last_node_must_be_forced(console, page):
    console.ha("node", "standby", "n2", "n3")
    console.log_in(page, "operator", at="#/nodes/n1")
    choose_action(page, "Standby")
    expect(page.get_by_role("dialog").get_by_role("alert")).to_contain_text(re.compile("Refused.*site.*Remedy"))
    expect(button(page, "Confirm")).to_be_disabled()
    page.get_by_label("Force the change").check()
    confirm(page, "Refused")
    assert "started" not in console.ha("resource", "list", "--node", "n1")
    console.ha("node", "online", "n1", "n2", "n3")


def test_a_move_says_why_its_constraint_stays_and_a_pin_is_asked_for(console, page):
    console.ha("resource", "create", "homely", "Dummy", "--meta", "resource-stickiness=0")
    console.ha("constraint", "location", "homely", "n1", "100")
    console.log_in(page, "operator", at="#/resources/homely")
    choose_action(page, "Move")
    page.get_by_label("To node").select_option("n2")
    expect(page.get_by_role("dialog")).to_contain_text(re.compile("starthomelyn2.*Then the constraint is removed"))
    press(page, "Confirm")
    expect(page.get_by_role("dialog")).to_contain_text("cli-prefer-homely stays, because")
    press(page, "Close")
    choose_action(page, "Move")
    page.get_by_label("To node").select_option("n1")
    page.get_by_label("Pin it").select_option(label="Until cleared")
    confirm(page, "starthomelyn1")
    assert "cli-prefer-homely" in console.ha("constraint", "list")


def test_the_clusters_maintenance_is_set_in_the_form_and_ended_by_its_remedy(console, page):
    console.log_in(page, at="#/config")
    submit(page, "Cluster options", {"maintenance-mode": "true", "resource-drill-interval": "2h"}, "maintenance-mode")
    assert "resource-drill-interval: 2h" in console.ha("config", "export")
    press(page, "Cluster")
    page.get_by_role("button", name="End the cluster's maintenance").first.click()
    confirm(page, "maintenance-mode")
    assert "maintenance-mode" not in console.ha("config", "export")


def test_a_webhook_is_added_with_its_format(console, page):
    console.log_in(page, at="#/config")
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        url = f"http://127.0.0.1:{closed.getsockname()[1]}/hook"
        submit(page, "Add alert", {"Name": "chat", "Webhook's URL": url, "Format": "slack"}, "alert chat")
        assert "webhook (slack)" in console.ha("alert", "list")
        console.ha("alert", "delete", "chat")


def test_a_plan_sets_the_work_of_a_busy_cluster_apart(cluster, console, page):
    console.log_in(page, "operator")
    cluster.run("n1", "cibadmin", "-C", "-o", "resources", "-X", cluster.recorder("slow", start_delay=15))
    dialog = choose(page, "backup", "Start")
    expect(dialog.get_by_role("region", name="Planned actions").locator("tbody tr")).to_have_text(
        [re.compile("backup")]
    )
    dialog.get_by_text("with or without this change").click()
    expect(dialog.get_by_role("region", name="Other actions")).to_contain_text("startslow")
