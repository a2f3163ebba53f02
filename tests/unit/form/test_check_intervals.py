# SPDX-License-Identifier: GPL-2.0-or-later
"""A resource that gets a check and has no interval of its own finds a frozen service within 30 s."""

import pytest

from ha.cib.language.checks import for_operation
from ha.cib.language.values import interval_ms
from tests.unit.form.samples import applied, xml
from tests.unit.lrm.test_checks import HANGS, PASSES, Checked
from tests.unit.lrm.world import order

CHECK = "check: {command: ready}"
TEMPLATE = "resources: {t: {is-template: true, agent: IPaddr2, %s}, shop: {template: t, %s}, other: {template: t}}"


def shop(settings, agent="IPaddr2"):
    return f"resources: {{shop: {{agent: '{agent}', {settings}}}}}"


def intervals(cib, name="shop"):
    return cib.xpath(f"//*[@id='{name}']/operations/op[@name='monitor']/@interval")


@pytest.mark.parametrize("agent", ["IPaddr2", "systemd:shop", "ocf:acme:pg"])
@pytest.mark.parametrize("keys", ["", "timeout: 8s", "timeout: 500ms", "failures: 1", "failures: 5, timeout: 2s"])
def test_a_service_that_freezes_just_after_a_check_is_found_within_30_s(agent, keys):
    cib = applied(shop(f"promotable: true, check: {{command: ready, {keys}}}", agent))
    meta = for_operation({pair.get("name"): pair.get("value") for pair in cib.iter("nvpair")})
    assert len(set(intervals(cib))) == 2
    for interval in intervals(cib):
        world = Checked(PASSES).run(order("shop", "monitor", interval_ms=interval_ms(interval), meta=meta), 20)
        world.service = HANGS
        world.advance(30_000)
        assert [each.rc for each in world.results()] == [0, 1]


@pytest.mark.parametrize(("settings", "expected"), [
    (CHECK, ["4s"]), ("meta: {check-command: ready}", ["4s"]), (f"{CHECK}, monitor: {{timeout: 30s}}", ["4s"]),
    (f"{CHECK}, operations: {{monitor: }}", ["4s"]), (f"{CHECK}, promotable: true", ["4s", "3s"]),
    ("check: {command: ready, timeout: 15s}", ["4s"]), ("check: {command: ready, failures: 1}", ["10s"]),
    (f"{CHECK}, monitor: 60s", ["60s"]), (f"{CHECK}, monitor: 10s, promotable: true", ["10s", "9s"]),
    (f"{CHECK}, monitor: false", ["0s"]), ("meta: {check-command: /invalid}", ["10s"]),
])  # fmt: skip
def test_only_an_interval_that_the_file_leaves_open_is_shortened(settings, expected):
    cib = applied(shop(settings))
    assert intervals(cib) == intervals(applied(shop(settings), applied(shop("")))) == expected
    assert xml(applied(shop(settings), cib)) == xml(cib)


@pytest.mark.parametrize("text", [
    shop("%s"), shop("%s", "systemd:shop"), shop("%s, promotable: true", "ocf:acme:pg"), TEMPLATE % ("%s", ""),
    TEMPLATE % ("", "%s"),
])  # fmt: skip
def test_a_file_of_release_0_3_0_changes_nothing_in_the_cluster_that_it_made(text):
    stored = applied(text % "meta: {unknown: ready}")  # with the intervals that this release gave it
    stored.find(".//nvpair[@name='unknown']").set("name", "check-command")
    assert "4s" not in xml(stored)
    assert xml(applied(text % CHECK, stored)) == xml(stored)
    assert "4s" not in xml(applied(text % "check: {command: other}", stored))


def test_a_check_does_not_change_the_other_users_of_a_template():
    cib = applied(TEMPLATE % ("", CHECK))
    assert [intervals(cib, name) for name in ("t", "shop", "other")] == [["10s"], ["4s"], []]
    assert xml(applied(TEMPLATE % ("", CHECK), cib)) == xml(cib)
    cib = applied(TEMPLATE % (CHECK, ""))
    assert [intervals(cib, name) for name in ("t", "shop", "other")] == [["4s"], [], []]
