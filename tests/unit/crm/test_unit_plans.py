# SPDX-License-Identifier: GPL-2.0-or-later
"""What the DC sends the members about their units, and where a guard yields."""

from ha.crm import msg
from ha.lrm.msg import ForgetResource
from ha.pe.msg import UnitRule
from tests.unit.crm.lone_dc import THREE, LoneDc
from tests.unit.pe.small_cib import primitive

UNIT = {"class": "systemd", "provider": "", "type": "web"}
MANAGED = (UnitRule(resource_id="web", agent_type="web", guarded_on=THREE),)
UNMANAGED = (UnitRule(resource_id="web", agent_type="web", guarded_on=THREE, unmanaged_on=THREE),)


def after(*history):
    dc = LoneDc(resources=primitive("web"))
    dc.become_primary()
    for node, operation in history:
        dc.report(node, dc.result("web", operation, agent=UNIT))
    return dc


def sent(dc, rules):
    dc.machine.member.context.begin(dc.now)
    must_probe = dc.dc.unit_plans.on_rules(rules)
    dc.effects += dc.machine.member.context.take()
    return dc.take(msg.SetUnitPlan), must_probe


def yielding(dc, rules):
    return [each.plan.units[0].yields for each in sent(dc, rules)[0]]


def test_a_guard_yields_only_where_the_unmanaged_unit_has_last_run():
    dc = after(("n3", "start"), ("n3", "stop"), ("n2", "start"), ("n2", "stop"))
    assert yielding(dc, MANAGED) == [False, False]
    assert yielding(dc, UNMANAGED) == [True, False]


def test_the_last_run_outlasts_the_history_of_a_reboot():
    dc = after(("n2", "start"))
    dc.join("n2", [dc.result("web", "monitor", rc=7, agent=UNIT, user_data=dc.key(7))])
    assert yielding(dc, UNMANAGED) == [True, False]


def test_no_guard_yields_without_quorum():
    dc = LoneDc(nodes=(*THREE, "n4", "n5"), members=THREE[:2], resources=primitive("web"))
    dc.become_primary()
    dc.report("n2", dc.result("web", "start", agent=UNIT))
    assert yielding(dc, UNMANAGED) == [False]


def test_a_unit_that_may_have_been_started_by_hand_is_probed_before_it_is_managed_again():
    dc = after(("n2", "start"), ("n2", "stop"))
    assert not sent(dc, UNMANAGED)[1]
    assert sent(dc, MANAGED)[1]
    dc.commit()
    dc.fire("batches")
    assert [type(each.what) for each in dc.take(msg.Order)] == [ForgetResource]
    assert not sent(dc, MANAGED)[1]


def test_a_plan_is_repeated_until_it_is_confirmed_and_after_a_join():
    dc = after()
    (to_n2, to_n3), _ = sent(dc, MANAGED)
    dc.give("n2", msg.UnitPlanHeld(request_id=to_n2.request_id))
    dc.fire("unit-plans")
    assert dc.take(msg.SetUnitPlan) == [to_n3]
    assert yielding(dc, MANAGED) == []
    dc.join("n2")
    assert yielding(dc, MANAGED) == [False]
