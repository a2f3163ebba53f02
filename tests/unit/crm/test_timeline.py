# SPDX-License-Identifier: GPL-2.0-or-later
"""Which resources the DC reports as not running at the end of a recovery."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from ha.ccm.msg import Member, View, ViewId
from ha.crm.core.member.timeline import Timeline
from ha.crm.model.configuration import Configuration
from ha.crm.model.status import NodeRecord, ResourceRecord
from ha.lib.log_events import PeerUnfenced, RecoveryDone
from ha.lrm.msg import Resource

VIEW = View(id=ViewId(instance=2, coordinator="c"), quorate=True, members=(Member(node="n1", born_on=1),))
CONFIGURATION = Configuration(tied={"db": frozenset({"db"})})


def node(operation=None, rc=0):
    entry = {"id": "db_last_0", "operation": operation, "rc-code": str(rc), "call-id": "3", "op-status": "0"}
    record = ResourceRecord(Resource(id="db", agent_class="ocf", agent_type="Stateful"), {"db_last_0": entry})
    return NodeRecord("1", known={"db": record} if operation else {})


def after_the_loss_of(lost):
    events = []
    context = SimpleNamespace(node="n1", unix_ms=lambda: 1, log=lambda level, text, event: events.append(event))
    timeline = Timeline(context, SimpleNamespace(view=VIEW, members=VIEW.names()))
    timeline.on_nodes_lost(["n2"], VIEW)
    timeline.on_status({"n1": node(), "n2": lost})
    return timeline, events


def ends(events):
    return [event.not_running for event in events if isinstance(event, RecoveryDone)]


@pytest.mark.parametrize(
    ("lost", "survivor", "down"),
    [
        (node("start"), node("start"), ()),
        (node("start"), node("monitor", 7), ("db",)),
        (node("stop"), node(), ()),
        (node("promote"), node("start"), ("db",)),
        (node("promote"), node("promote"), ()),
    ],
)
def test_resources_of_the_lost_node_must_run_again_in_the_same_role(lost, survivor, down):
    timeline, events = after_the_loss_of(lost)
    timeline.on_idle("idle", {"n1": survivor, "n2": lost}, CONFIGURATION)
    assert ends(events) == [down]


def test_a_stalled_recovery_is_reported_again_when_its_resource_runs():
    timeline, events = after_the_loss_of(node("start"))
    for survivor in (node(), node(), node("start"), node("stop")):
        timeline.on_idle("idle", {"n1": survivor}, CONFIGURATION)
    assert ends(events) == [("db",), ()]


def test_a_deleted_resource_is_not_reported_as_down():
    timeline, events = after_the_loss_of(node("start"))
    timeline.on_idle("idle", {"n1": node()}, Configuration())
    assert ends(events) == [()]


def test_a_survivor_logs_once_in_each_view_that_it_keeps_its_resources():
    timeline, events = after_the_loss_of(node())
    for instance in (2, 2, 4):
        timeline.on_survival(replace(VIEW, id=ViewId(instance, "c"), votes={"n1": 1, "n2": 1}), has_fencing=True)
    assert events[1:] == [PeerUnfenced("n2")] * 2
