# SPDX-License-Identifier: GPL-2.0-or-later
"""Unusual operation histories: entries of other nodes, pending or expired entries, and private parameters."""

from __future__ import annotations

import pytest

from ha.pe.core.engine import decide_on, schedule
from ha.pe.core.reading import read
from ha.pe.model.roles import Role
from tests.unit.pe.small_cib import DUMMY, NOW, Plan, absent, cib, operation, plan, primitive, running

FAILED_LONG_AGO = operation("A", "monitor", "n1", interval_ms=10_000, rc=7, call=3, name="A_last_failure_0")


def test_a_bundled_resource_found_outside_its_bundle_is_treated_as_removed() -> None:
    inside = f'<primitive id="P" {DUMMY}/>'
    bundle = f'<bundle id="B"><podman image="i"/><network control-port="1"/>{inside}</bundle>'
    found = schedule(cib(resources=bundle, history=[running("P", "n1")]), NOW)
    assert "P_stop_0@n1" in Plan(found.graph_xml).names
    removed = found.cluster.find("P")
    assert removed is not None
    assert removed.removed


def test_a_cyclic_history_with_a_pending_probe_leaves_the_resource_active() -> None:
    # Transition numbers give stop, probe, start; call ids give start, stop. The order is cyclic.
    pending = operation("A", "monitor", "n1", call=-1, name="A_monitor_0").replace('rc-code="0"', 'rc-code="193"')
    pending = pending.replace('op-status="0"', 'op-status="-1"').replace(":1:0:u", ":5:0:u")
    start = operation("A", "start", "n1", call=9, name="A_start_0").replace(":1:0:u", ":6:0:u")
    stop = operation("A", "stop", "n1", call=10)
    known = {"n1": {"A": pending + start + stop}}
    found = schedule(cib(nodes=["n1"], resources=primitive("A"), history=[known]), NOW).cluster.find("A")
    assert found is not None
    assert [node.name for node in found.active] == ["n1"]


def test_an_expired_failure_restarts_its_monitor_unless_a_success_is_recorded() -> None:
    resources = primitive("A", meta={"failure-timeout": "60s"})
    start = {"n1": {"A": operation("A", "start", "n1") + FAILED_LONG_AGO}}
    assert plan(cib(nodes=["n1"], resources=resources, history=[start])).executed() == {"A_monitor_10000@n1"}
    both = {"n1": {"A": running("A", "n1")["n1"]["A"] + FAILED_LONG_AGO}}
    assert not plan(cib(nodes=["n1"], resources=resources, history=[both])).executed()


@pytest.mark.parametrize(("when", "role"), [("", Role.PROMOTED), ("5", Role.PROMOTED), ("9", Role.STARTED)])
def test_a_pending_start_counts_as_the_failed_start_unless_it_is_newer(when: str, role: Role) -> None:
    failed = operation("A", "start", "n1", rc=9, call=3, name="A_last_failure_0").replace("1600000000", "5")
    pending = operation("A", "start", "n1", call=-1).replace('op-status="0"', 'op-status="-1"')
    pending = pending.replace("1600000000", when).replace('last-rc-change=""', "")
    found = read(cib(nodes=["n1"], resources=primitive("A"), history=[{"n1": {"A": pending + failed}}]), NOW).find("A")
    assert found is not None
    assert found.orig_role is role


def test_the_digest_without_private_parameters_leaves_out_the_timeout() -> None:
    without = "f2317cad3d54cec5d7d7aa7d0bf35cf8"
    digests = f'op-digest="{"0" * 32}" op-secure-params=" passwd " op-secure-digest="{without}"'
    history = {"n1": {"A": operation("A", "start", "n1")}}
    history["n1"]["A"] += operation("A", "monitor", "n1", interval_ms=10_000, call=2, more=digests)
    text = cib(resources=primitive("A"), history=[history, absent("A", ["n2"])])
    assert plan(text).executed() == {"A_monitor_10000@n1"}
    assert not Plan(decide_on(read(text, NOW, sanitized=True)).graph_xml).executed()
