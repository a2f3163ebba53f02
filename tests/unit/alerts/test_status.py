# SPDX-License-Identifier: GPL-2.0-or-later
"""The warning of the status about an alert that cannot be delivered."""

import pytest

from ha.client.source.alert_deliveries import Delivery
from ha.client.source.member_reports import MemberReport
from ha.client.status.alerts import UNCHECKED, delivery_findings
from ha.client.status.observations import Observations
from ha.crm.model.alerts import read_alerts, sample_call
from ha.crm.msg import NodeReport, State
from ha.lrm.model.alerts import settings_of
from ha.lrm.msg import AlertOutcome
from ha.pe.view import view_of
from tests.unit.alerts.test_verbs import CIB, HOOK, MASKED

NOW_MS = 1_000_000
OWN, _, PAGER = (
    settings_of(sample_call(each)) for each in read_alerts(view_of(CIB, 0).document.root.find(".//alerts"), 0)
)


def findings(deliveries, cib=CIB, **calls):
    """`calls` has the settings, the time and the error of the last call on each node."""
    reports = {}
    for node, (settings, at_ms, error) in calls.items():
        outcome = AlertOutcome(settings=settings, age_ms=NOW_MS - at_ms, error=error)
        report = NodeReport(release="0.4.0", alerts=(outcome,))
        reports[node] = MemberReport(node, State(request_id="", node=node, fsm="S_IDLE", dc="n1", report=report))
    observed = Observations(node="n1", reports=reports, deliveries=deliveries, asked_at_ms=NOW_MS)
    return list(delivery_findings(view_of(cib, 0), observed))


def test_the_warning_names_the_alert_the_node_the_reason_and_the_remedy():
    (found,) = findings({PAGER: Delivery("n2", 5, "no answer from https://me:hunter22@proxy/")})
    assert found.id == "alert-undeliverable:pager"
    assert found.text == f"n2 cannot deliver alert pager to {MASKED}: no answer from https://******@proxy/"
    assert found.remedy.endswith("run on n2: ha alert test pager")


@pytest.mark.parametrize(("old", "new"), [(HOOK.encode(), b"https://hooks.example.org/new"), (b'"pager"', b'"other"')])
def test_it_ends_when_the_alert_is_changed_or_deleted(old, new):
    assert findings({PAGER: Delivery("n2", 5, "HTTP 404")}, CIB.replace(old, new)) == []


@pytest.mark.parametrize(("deliveries", "calls", "nodes"), [
    ({}, {"n1": (OWN, 9, ""), "n2": (OWN, 5, "exit 1")}, ["n2"]),
    ({OWN: Delivery("n1", 9)}, {"n2": (OWN, 5, "exit 1")}, []),
    ({OWN: Delivery("n1", 1)}, {"n2": (OWN, 5, "exit 1")}, ["n2"]),
    ({OWN: Delivery("n1", 5, "exit 1")}, {"n1": (OWN, 9, "")}, []),
    ({OWN: Delivery("n1", 5, "exit 1")}, {"n1": (OWN, 1, ""), "n2": (OWN, 9, "")}, ["n1"]),
    ({}, {"n1": (PAGER, 5, "no secret")}, ["n1"]),
    ({}, {"n2": (PAGER, 5, "no secret")}, []),
])  # fmt: skip
def test_a_failed_call_counts_until_a_later_success_and_that_of_a_review_only_on_the_dc(deliveries, calls, nodes):
    assert [each.text.split()[0] for each in findings(deliveries, **calls)] == nodes


def test_without_attrd_the_deliveries_are_unchecked():
    assert findings(None) == [UNCHECKED]


@pytest.mark.parametrize(("old", "new", "reason"), [
    (HOOK, "chat.example.org/in/hushhush", "invalid webhook address"),
    (f'<recipient id="pager-1" value="{HOOK}"/>', "", "has no recipient"),
    ('<recipient id="pager-1"', '<instance_attributes id="p"><nvpair id="f" name="format" value="pagerduty"/>'
     '</instance_attributes><recipient id="pager-1"', "needs the parameter routing_key"),
])  # fmt: skip
def test_an_alert_that_no_message_could_use_is_reported_before_the_first_one_is_lost(old, new, reason):
    broken = CIB.replace(old.encode(), new.encode())
    (found,) = findings({}, broken)
    assert found.id == "alert-undeliverable:pager" and reason in found.text and "hushhush" not in found.text
    disabled = '<meta_attributes id="m"><nvpair id="e" name="enabled" value="false"/></meta_attributes></alert>'
    assert findings({}, broken.replace(b'</alert>\n<alert id="off"', f'{disabled}<alert id="off"'.encode())) == []


def test_a_recipient_that_acls_may_hide_is_not_missing():
    shown = view_of(CIB.replace(f'<recipient id="pager-1" value="{HOOK}"/>'.encode(), b""), 0)
    assert list(delivery_findings(shown, Observations(node="n1", is_cib_partial=True))) == []
