# SPDX-License-Identifier: GPL-2.0-or-later
"""The scheduler runs at once after a change, but not for each change of a stream."""

from __future__ import annotations

import pytest

from ha.attrd.msg import DAMPENED_ORIGIN
from ha.cib.msg import Answer, Changed, Leading, Query, Version, Write, Written
from ha.crm.core.controller import Controller
from ha.crm.core.dc.triggers import BATCH_MS, PROMPT_CHANGES, STREAM_PAUSE_MS
from ha.lib.machine import Arm, Connected, Effect, Fired, Local, Received, Send
from ha.pe.msg import Schedule, Scheduled
from tests.unit.crm.test_controller import VIEW, crmd, sent, view

CIB = (
    '<cib have-quorum="0" dc-uuid="1">'
    '<configuration><crm_config/><nodes><node id="1" uname="n1"/></nodes></configuration><status/></cib>'
)
OPTION = '<diff format="2"><change operation="modify" path="/cib/configuration/crm_config"/></diff>'
STATE = '<diff format="2"><change operation="modify" path="/cib/status/node_state"/></diff>'


class Leader:
    """A DC alone in its view. The test simulates the cib and the engines."""

    def __init__(self) -> None:
        self.machine: Controller = crmd()
        self.now = 1_000_000  # the startup wait for other nodes is over
        self.version = 1
        self.asked: list[int] = []
        self.timers: dict[str, int] = {}
        for engine in ("pengine", "tengine"):
            self.machine.step(Connected(Local(engine)), 1)
        self.carry_out(view(self.machine, "n1"))
        self.hear("cib", Leading(view=VIEW, version=Version(0, 1, 0)))
        self.change("")
        self.asked.clear()
        self.now += STREAM_PAUSE_MS

    def hear(self, module: str, message: object) -> None:
        self.carry_out(self.machine.step(Received(Local(module), message), self.now))  # type: ignore[arg-type]

    def carry_out(self, effects: list[Effect]) -> None:
        self.timers.update({effect.timer: effect.deadline for effect in effects if isinstance(effect, Arm)})
        for send in [effect for effect in effects if isinstance(effect, Send)]:
            if isinstance(send.message, Query):
                self.hear("cib", Answer(request_id=send.message.request_id, xml=CIB, version=Version(0, 0, 0)))
            elif isinstance(send.message, Write):
                self.hear("cib", Written(request_id=send.message.request_id, outcome="committed"))
        for asked in sent(effects, Schedule):
            self.asked.append(self.now)
            request_id = asked.message.request_id  # type: ignore[attr-defined]
            self.hear("pengine", Scheduled(request_id=request_id, generation=1, graph="<transition_graph/>"))

    def change(self, diff: str = OPTION, origin: str = "") -> None:
        self.version += 1
        version = Version(0, self.version, 0)
        changed = Changed(generation=self.version, version=version, digest="", diff=diff, whole=CIB, origin=origin)
        self.hear("cib", changed)


def test_the_first_few_changes_are_scheduled_immediately() -> None:
    leader = Leader()
    for _ in range(PROMPT_CHANGES):
        leader.now += 1
        leader.change()
    assert len(leader.asked) == PROMPT_CHANGES


def test_dampened_values_of_several_nodes_are_scheduled_together() -> None:
    leader = Leader()
    began = leader.now
    for _ in range(2):
        leader.change(STATE, DAMPENED_ORIGIN)
        leader.now += 20
    assert not leader.asked
    leader.now = leader.timers["schedule/batch"]
    leader.carry_out(leader.machine.step(Fired("schedule/batch"), leader.now))
    assert leader.asked == [began + BATCH_MS]


def test_only_one_configuration_query_is_in_flight() -> None:
    leader = Leader()
    changes = [Changed(generation=n, version=Version(0, n, 0), digest="", diff=OPTION) for n in (7, 8)]
    steps = [leader.machine.step(Received(Local("cib"), change), leader.now) for change in changes]
    assert [len(sent(effects, Query)) for effects in steps] == [1, 0]


@pytest.mark.parametrize("diff", [OPTION, STATE], ids=["configuration", "status"])
def test_a_stream_of_changes_is_scheduled_in_batches(diff: str) -> None:
    leader = Leader()
    for _ in range(100):
        leader.now += 1
        leader.change(diff)
    assert len(leader.asked) == PROMPT_CHANGES
    leader.now = leader.timers["schedule/batch"]
    leader.carry_out(leader.machine.step(Fired("schedule/batch"), leader.now))
    assert leader.asked[-1] == leader.asked[-2] + BATCH_MS, "the last change is scheduled too"
    leader.now += STREAM_PAUSE_MS
    leader.change()
    assert leader.asked[-1] == leader.now, "after a pause, scheduling is immediate again"


def test_other_triggers_are_not_delayed_by_a_stream_of_changes() -> None:
    leader = Leader()
    for _ in range(100):
        leader.now += 1
        leader.change()
    leader.machine.dc.triggers.request_run("a resource has failed")
    leader.carry_out(leader.machine.step(Fired("cib/query"), leader.now))
    assert leader.asked[-1] == leader.now


def test_a_dc_is_not_idle_while_its_cib_writes_are_pending() -> None:
    """A client that waits for idle then reads the result of its request from the CIB."""
    leader = Leader()
    assert leader.machine.state().idle
    leader.machine.dc.cib.write("modify", scope="status", xml="<status/>")
    assert not leader.machine.state().idle
