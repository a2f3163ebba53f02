# SPDX-License-Identifier: GPL-2.0-or-later
"""Plans in which a service passes to another definition, and the comparison of an outcome with its plan."""

from __future__ import annotations

import pytest
from lxml import etree
from msgspec.structs import replace

from ha.cli.render.plan import describe
from ha.client.exit_codes import Exit
from ha.client.plan import handover
from ha.client.plan.differences import differences
from ha.client.plan.model import PlanError
from ha.client.plan.outcome import outcome_of
from ha.client.plan.planning import Planner
from ha.client.plan.prediction import predict
from ha.pe.view import view_of
from tests.unit.pe.small_cib import NOW, cib, primitive

ORDER = '<rsc_order id="order" first="{}" then="{}"/>'


def r(name, service, agent="Dummy", **meta):
    pair = (
        f'<instance_attributes id="{name}-p"><nvpair id="{name}-s" name="s" value="{service}"/></instance_attributes>'
    )
    return primitive(name, parameters=pair, meta={key.replace("_", "-"): value for key, value in meta.items()}).replace(
        "Dummy", agent
    )


def group(*members):
    return f'<group id="g">{"".join(members)}</group>'


def clone(member, **meta):
    pairs = "".join(f'<nvpair id="c-{key}" name="{key.replace("_", "-")}" value="true"/>' for key in meta)
    return f'<clone id="c"><meta_attributes id="c-m">{pairs}</meta_attributes>{member}</clone>'


def settled(text):
    return etree.fromstring(predict(text, NOW).cib)


def changed(before, **settings):
    after = etree.fromstring(etree.tostring(before))
    after.replace(after.find("configuration"), etree.fromstring(cib(**settings)).find("configuration"))
    return after


def planned(old, new, *, nodes=("n1",), orders=("", ""), options=None):
    before = settled(cib(nodes=nodes, resources=old, constraints=orders[0]))
    before = changed(before, nodes=nodes, resources=old, constraints=orders[0], options=options)
    after = changed(before, nodes=nodes, resources=new, constraints=orders[1], options=options)
    return Planner(before, NOW, differences).plan(after, stops_deleted=True, hands_over=True)


def actions(plan):
    """Return the actions as text, with `|` for the second write."""
    writes = [[f"{s.operation} {s.resource}" for s in plan.steps if not s.is_minor and s.write == n] for n in (1, 2)]
    return " | ".join(", ".join(each) for each in writes[: 2 if plan.preparation else 1])


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        (r("a", "x"), r("b", "x"), "stop a | start b"),
        (r("a", "x"), r("b", "y", "Other"), "stop a | start b"),
        (r("a", "x"), r("a", "x", "Other"), "stop a | start a"),
        (r("a", "x") + r("b", "y"), r("a", "y") + r("b", "x"), "stop a, stop b | start a, start b"),
        (r("a", "x") + r("b", "y"), r("b", "x"), "stop a | stop b, start b"),
        (r("a", "x"), r("a", "y") + r("b", "x"), "stop a | start a, start b"),
        (r("a", "x"), r("a", "x", target_role="Stopped") + r("b", "x"), "stop a | start b"),
        (group(r("a", "x"), r("z", "y")), group(r("b", "x"), r("z", "y")), "stop z, stop a | start b, start z"),
        (group(r("z", "y"), r("a", "x")), group(r("z", "y"), r("b", "x")), "stop a | start b"),
        (group(r("a", "x"), r("z", "y")), group(r("z", "y")) + r("b", "w"), "stop a | start b"),
        (r("a", "x"), clone(r("a", "x"), globally_unique=True), "stop a | start a:0"),
        (clone(r("a", "x")), clone(r("b", "x")), "stop a | start b"),
        (r("a", "x"), clone(r("a", "x")), ""),
        (r("a", "x"), group(r("a", "x")), ""),
        (r("a", "x"), r("a", "x") + r("b", "y"), "start b"),
        (r("a", "x") + r("b", "y"), r("b", "y"), "stop a"),
        (r("a", "x") + r("b", "y"), r("a", "v") + r("b", "w"), "stop a, start a, stop b, start b"),
    ],
)
def test_a_service_stops_under_its_old_definition_first(old, new, expected):
    assert actions(planned(old, new)) == expected


def test_what_is_ordered_after_a_renamed_resource_stops_before_it():
    orders = (ORDER.format("a", "z"), ORDER.format("b", "z"))
    plan = planned(r("a", "x") + r("z", "y"), r("b", "x") + r("z", "y"), orders=orders)
    assert actions(plan) == "stop z, stop a | start b, start z"


def test_other_resources_do_not_move_into_the_gap_and_back():
    others = r("y", "y") + r("z", "z")
    assert actions(planned(r("a", "x") + others, r("b", "x") + others, nodes=("n1", "n2"))) == "stop a | start b"


@pytest.mark.parametrize(("meta", "is_said"), [({"promotable": True}, True), ({}, False)])
def test_a_plan_says_that_it_cannot_show_the_promotion_of_a_new_resource(meta, is_said):
    text = "\n".join(describe(planned("", clone(r("a", "x"), **meta))))
    assert ("Not shown: any promotion of a " in text) == is_said


def test_a_rename_in_maintenance_is_refused():
    with pytest.raises(PlanError, match="cannot delete a") as refused:
        planned(r("a", "x"), r("b", "x"), options={"maintenance-mode": "true"})
    assert refused.value.code == Exit.UNSAFE


def test_releasing_undoes_holding():
    before = etree.fromstring(cib(resources=r("a", "x", target_role="Started") + r("b", "y")))
    disabled = handover.with_disabled(before, ["a"], sticky=["b"])
    assert not handover.services(view_of(etree.tostring(disabled), NOW))["a"].is_enabled
    assert etree.tostring(handover.without_overrides(disabled)) == etree.tostring(before)


def ban(name, node):
    return f'<rsc_location id="ban-{name}" rsc="{name}" node="{node}" score="-INFINITY"/>'


def outcome(*, surprise="", writes=1, is_binding=True, transient=None):
    """Plan to add b beside z. Return the failures and notes if the cluster also obeys the constraint `surprise`."""
    old = {"resources": r("z", "z"), "transient": transient}
    before, new = settled(cib(**old)), {**old, "resources": r("z", "z") + r("b", "x")}
    planned_from = settled(cib(resources=r("z", "z"))) if transient else before
    plan = Planner(planned_from, NOW, differences).plan(
        changed(planned_from, **new), stops_deleted=True, hands_over=True
    )
    end = settled(etree.tostring(changed(before, **new, constraints=surprise)))
    end.set("epoch", str(writes))
    plan = replace(plan, forecast=replace(plan.forecast, is_binding=is_binding))
    found = outcome_of(plan, view_of(etree.tostring(end), NOW), 0)
    return [failure.text for failure in found.failures], list(found.notes)


ELSEWHERE = "b runs on n1, but was planned to run on n2"
STOPPED = ban("z", "n1") + ban("z", "n2").replace("ban-", "ban2-") + ban("b", "n1")


@pytest.mark.parametrize(
    ("settings", "failures", "notes"),
    [
        ({}, [], []),
        ({"writes": 2}, [], []),
        ({"surprise": STOPPED}, ["z is stopped, but was planned to run on n1"], []),
        ({"surprise": STOPPED, "writes": 2}, [], []),
        ({"surprise": ban("b", "n2"), "writes": 2}, [ELSEWHERE], []),
        ({"surprise": ban("b", "n2"), "writes": 2, "is_binding": False}, [], [ELSEWHERE]),
        ({"surprise": ban("b", "n2"), "transient": {"n2": {"#health-disk": "red"}}}, [], [ELSEWHERE]),
    ],
)
def test_the_outcome_is_compared_with_the_plan(settings, failures, notes):
    assert outcome(**settings) == (failures, notes)
