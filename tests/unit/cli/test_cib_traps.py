# SPDX-License-Identifier: GPL-2.0-or-later
"""The warnings of `ha config check` about valid configurations, checked against the scheduler's behaviour."""

from __future__ import annotations

import pytest

from ha.client.check.cib_traps import traps
from ha.pe.view import view_of
from tests.unit.pe.small_cib import NOW, absent, cib, plan, primitive, running

STICKY = {"resource-stickiness": "1"}
WISH = '<rsc_location id="home" rsc="A" node="n2" score="INFINITY"/>'
BAN = '<rsc_location id="never" rsc="A" node="n2" score="-INFINITY"/>'
ON_N1 = (running("A", "n1"), running("B", "n1"), absent("A", ("n2",)), absent("B", ("n2",)))
"""n2 has just come back."""


def said(text: bytes) -> list[str]:
    return [f"{each.text} | {each.remedy}" for each in traps(view_of(text, NOW))]


def cluster(*, meta: dict[str, str] | None = None, constraints: str = "", monitor_s: int = 10) -> bytes:
    resources = primitive("A", meta=meta, monitor_s=monitor_s) + primitive("B", meta=meta, monitor_s=monitor_s)
    return cib(resources=resources, constraints=constraints, history=ON_N1)


def test_a_stable_cluster_gets_no_warning() -> None:
    assert said(cluster(meta=STICKY)) == []
    assert plan(cluster(meta=STICKY)).names == set()


@pytest.mark.parametrize(
    ("text", "words", "moves"),
    [
        (cluster(), "resource-stickiness is 0: A, B.", True),
        (cluster(meta=STICKY, constraints=WISH), "whenever n2 comes back, it is moved there", True),
        (cluster(meta=STICKY, constraints=WISH + BAN), "never forbids it there: the ban wins", False),
        (cluster(meta={"resource-stickiness": "INFINITY"}, constraints=WISH), "it stays where it is", False),
        (cluster(meta={**STICKY, "migration-threshold": "3"}), "stays banned until a cleanup", False),
    ],
)
def test_each_warning_matches_the_schedulers_behaviour(text: bytes, words: str, moves: bool) -> None:
    lines = said(text)
    assert len(lines) == 1, lines
    assert words in lines[0]
    assert any("_start_0@n2" in name for name in plan(text).names) == moves


def test_unmonitored_resources_share_one_warning() -> None:
    assert said(cluster(meta=STICKY, monitor_s=0)) == [
        "no recurring monitor operation: A, B. Failures are not detected | "
        "give each a monitor: `monitor: 10s` in `ha config edit`"
    ]


def test_constraints_from_crm_resource_get_no_warning_here() -> None:
    assert said(cluster(meta=STICKY, constraints=WISH.replace('"home"', '"cli-prefer-A"'))) == []


@pytest.mark.parametrize(("parameter", "count"), [("ip", 1), ("pcmk_host_list", 0)])
def test_per_node_fence_devices_need_a_host_list(parameter: str, count: int) -> None:
    boards = "".join(
        f'<primitive id="{name}" class="stonith" type="fence_ipmilan"><instance_attributes id="{name}-i">'
        f'<nvpair id="{name}-p" name="{parameter}" value="x"/></instance_attributes></primitive>'
        for name in ("b1", "b2")
    )
    assert sum("nodes they can fence: b1, b2." in line for line in said(cib(resources=boards))) == count


def test_a_rule_based_maintenance_window_gets_a_warning() -> None:
    window = (
        b'<cluster_property_set id="nights"><rule id="r" score="0"><date_expression id="d" operation="date_spec">'
        b'<date_spec id="s" hours="2"/></date_expression></rule>'
        b'<nvpair id="m" name="maintenance-mode" value="true"/></cluster_property_set></crm_config>'
    )
    (line,) = said(cluster(meta=STICKY).replace(b"</crm_config>", window))
    assert line.startswith("nights has a rule for maintenance-mode.")
