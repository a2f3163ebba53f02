# SPDX-License-Identifier: GPL-2.0-or-later
"""rmd's decisions on stop, escalation and reload, as tables of event sequences and their effects."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ha.lib.machine import Connected, Execute, Local, Note, Send
from ha.rmd.core.actions import (
    EndWorkers,
    ExecuteNewImage,
    KillCheck,
    RecordStopRequest,
    ReleaseWatchdogLease,
    ResetMachine,
    StartCheck,
)
from ha.rmd.core.departure import NEEDED_TO_LEAVE, Managers
from ha.rmd.core.lifecycle import (
    CheckFinished,
    Lifecycle,
    Mode,
    ProgramsStopped,
    ReloadRequested,
    StopRequested,
    TimePassed,
    WorkerGivenUp,
)
from ha.rmd.core.restarts import MGMTD_RETRY_MS, Exit, Response, Restarts
from ha.rmd.model import Escalation, Recovery
from ha.rmd.model.timeouts import CHECK_TIMEOUT_MS
from ha.rmd.msg import LeaveCluster, LeftCluster, ResetNode, ResourcesStopped, StopResources

TIMEOUT_MS = 1_000
BOTH = Managers(crmd=True, lrmd=True)
NO_CRMD = Managers(crmd=False, lrmd=True)
NO_LRMD = Managers(crmd=True, lrmd=False)
NEITHER = Managers(crmd=False, lrmd=False)
APPLIANCE = Managers(crmd=False, lrmd=None)

STOP, RELOAD, PASSED = StopRequested(), ReloadRequested(), CheckFinished("")
LEFT, LEFT_ACTIVE = LeftCluster(), LeftCluster(nothing_runs=False)
STOPPED, STOP_FAILED = ResourcesStopped(), ResourcesStopped(failed=["web"])
CRMD_UP, LRMD_UP = Connected(Local("crmd")), Connected(Local("lrmd"))


def given_up(worker, escalation="leave"):
    return WorkerGivenUp(worker, Escalation(escalation), f"{worker} died")


def run(events, managers=BOTH):
    """Return the core and the effects of the last event. A number lets that many milliseconds pass.

    `managers` applies to the last event; both are available before it.
    """
    core, now = Lifecycle(TIMEOUT_MS), 0
    for number, event in enumerate(events, 1):
        now += event if isinstance(event, int) else 0
        available = managers if number == len(events) else BOTH
        effects = core.step(TimePassed() if isinstance(event, int) else event, available, now)
    return core, effects


def kinds(effects):
    return [type(one.message if isinstance(one, Send) else one.request) for one in effects if not isinstance(one, Note)]


@pytest.mark.parametrize(
    ("events", "managers", "expected"),
    [
        ([STOP], BOTH, [RecordStopRequest, LeaveCluster]),
        ([STOP], NO_LRMD, [RecordStopRequest, LeaveCluster]),
        ([STOP], NO_CRMD, [RecordStopRequest, StopResources]),
        ([STOP], NEITHER, [RecordStopRequest, EndWorkers]),
        ([STOP], APPLIANCE, [RecordStopRequest, EndWorkers]),
        ([STOP, STOP], BOTH, [RecordStopRequest, StopResources]),
        ([STOP, STOP, STOP], BOTH, [RecordStopRequest]),
        ([STOP, LEFT], BOTH, [EndWorkers]),
        ([STOP, LEFT_ACTIVE], BOTH, [StopResources]),
        ([STOP, LEFT_ACTIVE], NO_LRMD, [ResetMachine]),
        ([LEFT], BOTH, [EndWorkers]),
        ([LEFT_ACTIVE], BOTH, [StopResources]),
        ([STOP, STOP, LEFT], BOTH, []),
        ([STOP, STOP, STOPPED], BOTH, [ReleaseWatchdogLease, EndWorkers]),
        ([STOP, STOP, STOP_FAILED], BOTH, [ResetMachine]),
        ([STOP, TIMEOUT_MS - 1], BOTH, []),
        ([STOP, TIMEOUT_MS], BOTH, [StopResources]),
        ([STOP, TIMEOUT_MS, TIMEOUT_MS - 1], BOTH, []),
        ([STOP, TIMEOUT_MS, TIMEOUT_MS], BOTH, [ResetMachine]),
        ([CRMD_UP], BOTH, []),
        ([STOP, CRMD_UP], BOTH, [LeaveCluster]),
        ([STOP, LRMD_UP], BOTH, []),
        ([STOP, STOP, CRMD_UP], BOTH, []),
        ([STOP, STOP, LRMD_UP], BOTH, [StopResources]),
        *(([STOP, LEFT, late], BOTH, []) for late in (STOP, LEFT, STOP_FAILED, CRMD_UP, RELOAD, 5 * TIMEOUT_MS)),
    ],
)
def test_stop(events, managers, expected):
    assert kinds(run(events, managers)[1]) == expected


@pytest.mark.parametrize(
    ("events", "managers", "expected"),
    [
        ([given_up("crmd")], NO_CRMD, [StopResources]),
        *(([given_up(worker)], BOTH, [StopResources]) for worker in ("heartbeat", "ccm", "cib", "attrd")),
        ([given_up("stonithd")], BOTH, [LeaveCluster]),
        ([given_up("stonithd", "stop")], BOTH, [StopResources]),
        ([given_up("stonithd", "reset")], BOTH, [ResetMachine]),
        ([given_up("program")], NO_CRMD, [StopResources]),
        ([given_up("program", "keep")], BOTH, []),
        ([given_up("lrmd")], NO_LRMD, [ResetMachine]),
        ([given_up("crmd")], NEITHER, [ResetMachine]),
        ([given_up("program")], APPLIANCE, [EndWorkers]),
        ([given_up("program", "stop")], APPLIANCE, [EndWorkers]),
        ([STOP, given_up("crmd")], NO_CRMD, [StopResources]),
        ([STOP, given_up("cib")], BOTH, [StopResources]),
        ([STOP, given_up("stonithd")], BOTH, []),
        ([STOP, given_up("lrmd")], NO_LRMD, [ResetMachine]),
        ([given_up("cib"), given_up("lrmd")], NEITHER, [ResetMachine]),
        ([given_up("cib"), given_up("crmd")], NO_CRMD, []),
        ([ResetNode(reason="unsafe")], BOTH, [ResetMachine]),
    ],
)
def test_escalation(events, managers, expected):
    assert kinds(run(events, managers)[1]) == expected


@pytest.mark.parametrize(
    ("events", "failure"),
    [
        ([STOP, LEFT], ""),
        ([given_up("program", "keep")], ""),
        ([given_up("cib"), STOP_FAILED], "cib died"),
        ([STOP, STOP, STOP_FAILED], "web could not be stopped"),
    ],
)
def test_the_failure_that_rmd_reports_at_its_exit(events, failure):
    assert run(events)[0].failure == failure


def test_haresources_takes_the_roles_of_crmd_and_lrmd():
    managers, worker = Managers(crmd=True, lrmd=True, haresources=True), Local("haresources")
    assert Send(worker, LeaveCluster()) in run([STOP], managers)[1]
    assert Send(worker, StopResources()) in run([STOP, STOP], managers)[1]


@pytest.mark.parametrize(
    ("events", "expected", "mode", "logged"),
    [
        ([RELOAD], [StartCheck], Mode.RUNNING, ""),
        ([RELOAD, RELOAD], [], Mode.RUNNING, ""),
        ([RELOAD, PASSED], [], Mode.RELOADING, ""),
        ([RELOAD, PASSED, ProgramsStopped()], [ExecuteNewImage], Mode.RELOADING, ""),
        ([RELOAD, CheckFinished("typo")], [], Mode.RUNNING, "continues unchanged: typo"),
        ([RELOAD, CheckFinished("typo"), RELOAD], [StartCheck], Mode.RUNNING, ""),
        ([RELOAD, CHECK_TIMEOUT_MS - 1], [], Mode.RUNNING, ""),
        ([RELOAD, CHECK_TIMEOUT_MS], [KillCheck], Mode.RUNNING, ""),
        ([RELOAD, CHECK_TIMEOUT_MS - 1, RELOAD, 1], [], Mode.RUNNING, ""),
        ([RELOAD, PASSED, CHECK_TIMEOUT_MS], [], Mode.RELOADING, ""),
        ([STOP, RELOAD], [], Mode.RUNNING, "cannot reload: this node is leaving"),
        ([RELOAD, STOP, PASSED], [], Mode.RUNNING, "cannot reload: this node is leaving"),
        ([RELOAD, PASSED, STOP], [RecordStopRequest, LeaveCluster], Mode.RUNNING, "cannot reload"),
        ([RELOAD, PASSED, LEFT], [EndWorkers], Mode.EXITING, "crmd has left"),
        ([RELOAD, LEFT, PASSED], [], Mode.EXITING, ""),
    ],
)
def test_reload(events, expected, mode, logged):
    core, effects = run(events)
    text = "\n".join(effect.text for effect in effects if isinstance(effect, Note))
    assert (kinds(effects), core.mode) == (expected, mode)
    assert logged in text if logged else not text


EVENTS = st.sampled_from([LEFT, LEFT_ACTIVE, STOPPED, STOP_FAILED, TimePassed(), RELOAD]) | st.builds(
    given_up, st.sampled_from(sorted(NEEDED_TO_LEAVE | {"stonithd"})), st.sampled_from(["leave", "stop", "keep"])
)


@given(st.lists(st.tuples(EVENTS, st.sampled_from([BOTH, NO_CRMD, NO_LRMD, NEITHER])), max_size=8))
def test_workers_end_only_after_a_confirmation_that_no_resource_is_active(course):
    core, lrmd_was_asked = Lifecycle(TIMEOUT_MS), False
    for number, (event, managers) in enumerate(course):
        before = core.mode
        effects = core.step(event, managers, number * TIMEOUT_MS)
        if Execute("end-workers", EndWorkers()) in effects:
            assert event == (STOPPED if lrmd_was_asked else LEFT)
        elif core.mode is Mode.EXITING and before is not Mode.EXITING:
            assert ResetMachine in kinds(effects)
        lrmd_was_asked |= StopResources in kinds(effects)


@pytest.mark.parametrize(
    ("worker", "status", "was_ready", "escalation", "exits", "expected"),
    [
        ("cib", 1, False, "leave", 1, (Response.RESTART, 0)),
        ("cib", 1, True, "leave", 2, (Response.RESTART, 50)),
        ("cib", 1, True, "leave", 3, (Response.GIVE_UP, 0)),
        ("cib", 1, True, "keep", 3, (Response.RESTART_OVER_LIMIT, 100)),
        ("cib", 78, False, "keep", 1, (Response.CANNOT_START, 0)),
        ("cib", 71, False, "leave", 1, (Response.CANNOT_START, 0)),
        ("cib", 78, True, "leave", 1, (Response.RESTART, 0)),
        ("mgmtd", 1, False, "keep", 1, (Response.RESTART, MGMTD_RETRY_MS)),
        ("mgmtd", 1, True, "keep", 1, (Response.RESTART, 0)),
    ],
)
def test_response_to_an_exit(worker, status, was_ready, escalation, exits, expected):
    restarts = Restarts(Recovery(max_restarts=2, escalation=Escalation(escalation)))
    ended = Exit(worker, status, lived_ms=10, became_ready=was_ready, was_ever_ready=was_ready, was_hung=False)
    assert [restarts.on_exit(ended, now) for now in range(exits)][-1] == expected
