# SPDX-License-Identifier: GPL-2.0-or-later
"""Which changed parameters are validated on which nodes, and how the outcomes are judged."""

import pytest
from lxml import etree

from ha.client.drill.changed_parameters import Verdict, judge, parameter_changes, sentences, validate
from ha.client.plan.model import Step
from ha.drill.model import Outcome
from ha.lib.masking import MASK
from ha.pe.view import view_of
from ha.root import Root
from tests.unit.form.samples import applied, cib_of
from tests.unit.trial.test_checks import NODES, RUNNING

STATE = '<node_state id="{0}" uname="{0}" in_ccm="true" crmd="online" join="member" expected="member">{1}</node_state>'
PASSED, FAILED = Outcome("passed"), Outcome("failed", "no such interface", 1)
TIMEOUT, SKIPPED = Outcome("timeout", "no answer within 10 s"), Outcome("skipped", "it is offline")


def web(parameters="nic: eth0"):
    return f"resources: {{web: {{agent: IPaddr2, params: {{ip: 192.0.2.9, {parameters}}}}}}}\n"


def changes(new, steps=("start web n1",), *, is_running=True, secrets=()):
    before = applied(web(), cib_of(NODES))
    before.set("have-quorum", "1")
    for name in ("n1", "n2"):
        history = RUNNING.format(name) if name == "n1" and is_running else ""
        before.find("status").append(etree.fromstring(STATE.format(name, history)))
    present, wanted = (view_of(etree.tostring(cib), 9) for cib in (before, applied(new, before)))
    planned = [Step(transition=1, operation=a, resource=b, node=c) for a, b, c in map(str.split, steps)]
    return parameter_changes(present, wanted, planned, secrets)


@pytest.mark.parametrize(("step", "node"), [("start web n1", "n1"), ("start web n2", "n2"), ("reload web n1", "n1")])
def test_both_sets_are_validated_where_the_new_one_will_be_used(step, node):
    (change,) = changes(web("nic: ens18"), ["stop web n1", step])
    assert (change.node, change.old.parameters["nic"], change.new.parameters["nic"]) == (node, "eth0", "ens18")
    assert not (change.obstacle or change.excuse)


def test_nothing_is_validated_unless_new_parameters_restart_a_running_resource():
    assert changes(web()) == changes(web("nic: ens18"), ["stop web n1"]) == []
    assert changes(web("nic: ens18"), is_running=False) == []


def test_a_secret_that_the_node_cannot_know_is_not_validated(short_path):
    found = [*changes(web(f"nic: '{MASK}'")), *changes(web("nic: ens18"), secrets=["web"])]
    failures, (masked, unstored) = sentences(validate(Root.choose(short_path), found))
    assert not failures and "only a mask" in masked and "not stored yet" in unstored


def test_what_a_new_predecessor_creates_may_be_missing():
    constraint = "constraints: [order: {first: link, then: web}]\n"
    new = web("nic: vlan5").replace("{web:", "{link: {agent: Dummy, params: {fake: vlan5}}, web:")
    steps = ["start link n1", "start web n1"]
    assert [each.excuse for each in changes(new, steps)] == [""]
    (change,) = changes(new + constraint, steps)
    verdict = judge(change, FAILED, PASSED)
    assert not verdict.is_rejected and "link has not started" in verdict.reason


@pytest.mark.parametrize(
    ("new", "old", "is_rejected"),
    [
        (FAILED, PASSED, True),
        (TIMEOUT, PASSED, True),
        (FAILED, FAILED, None),
        (TIMEOUT, TIMEOUT, False),
        (FAILED, SKIPPED, False),
        (Outcome("failed", "cannot write", 1, refused_writes=1), PASSED, False),
    ],
)
def test_only_a_failure_that_the_change_causes_is_a_rejection(new, old, is_rejected):
    (change,) = changes(web("nic: ens18"))
    verdict = judge(change, new, old)
    assert (verdict and verdict.is_rejected) is is_rejected


def test_a_node_that_cannot_be_asked_is_a_gap(short_path):
    failures, (gap,) = sentences(validate(Root.choose(short_path), changes(web("nic: ens18"))))
    assert not failures and gap.startswith("could not validate the new parameters of web on n1: ")


def test_the_instances_of_a_clone_share_one_sentence():
    verdicts = [Verdict(each, True, "bad") for each in changes(web("nic: ens18"), ["start web:0 n1", "start web:1 n2"])]
    (failure,), gaps = sentences(verdicts)
    assert "resource web: its agent rejects the new parameters on n1, n2: bad." in str(failure) and not gaps
