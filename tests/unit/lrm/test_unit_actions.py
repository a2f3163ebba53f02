# SPDX-License-Identifier: GPL-2.0-or-later
"""What the actions on a unit conclude from systemd's replies, and when reloads are sent."""

from __future__ import annotations

import pytest

from ha.lrm.core.unit_steps import UNKNOWN_METHOD, Ask, AwaitJob, Refused
from ha.lrm.core.unit_traffic import GATHER_MS, QUIET_MS, STOPS_FIRST_MS, Reloads
from ha.lrm.core.units import action

MAIN, CHILD = ("/web", 10, "web"), ("/web", 11, "worker")
DEFAULTS = {
    "LoadState": "loaded",
    "ActiveState": "inactive",
    "Type": "notify",
    "KillMode": "control-group",
    "RemainAfterExit": False,
    "MainPID": 10,
    "ExecMainPID": 10,
}


def run(operation, processes=(), unit="web.service", **properties):
    """Return the code (None if the action keeps waiting) and the steps, with a systemd whose replies never change."""
    dialogue, steps, reply = action(operation, unit), [], None
    for _ in range(500):
        try:
            step = dialogue.throw(reply) if isinstance(reply, Refused) else dialogue.send(reply)
        except StopIteration as end:
            return end.value.rc, steps
        steps.append(step.method if isinstance(step, Ask) else type(step).__name__)
        match step:
            case Ask("Get", arguments=(_, name)):
                reply = (("v", (DEFAULTS | properties)[name]),)
            case Ask("GetUnitProcesses"):
                reply = processes if isinstance(processes, Refused) else (list(processes),)
            case Ask("ListUnitsByPatterns"):
                reply = ([],)
            case Ask():
                reply = ("/object/1",)
            case _:
                reply = "done" if isinstance(step, AwaitJob) else None
    return None, steps


def test_a_start_reloads_systemd_first_and_a_stop_never_does():
    rc, steps = run("start", ActiveState="active")
    assert (rc, steps[2:5]) == (0, ["WriteDropIn", "AwaitReload", "StartUnit"])
    rc, steps = run("stop")
    assert (rc, steps[2], steps[-1]) == (0, "StopUnit", "RemoveDropIn")
    assert not {"Reload", "AwaitReload"} & set(steps)


@pytest.mark.parametrize(
    ("state", "monitor", "start", "stop"),
    [
        ("active", 0, 0, 1),
        ("reloading", 0, 0, 1),
        ("refreshing", 0, 0, 1),
        ("inactive", 7, 1, 0),
        ("failed", 7, 1, 0),
        ("activating", None, None, None),
        ("deactivating", None, None, None),
        ("maintenance", None, None, None),
        ("of-a-later-systemd", 1, 1, 1),
    ],
)
def test_unit_states_are_mapped_to_ocf_codes(state, monitor, start, stop):
    results = [run(operation, ActiveState=state)[0] for operation in ("monitor", "start", "restart", "stop")]
    assert results == [monitor, start, start, stop]


@pytest.mark.parametrize(
    ("processes", "properties", "is_stopped"),
    [
        ([], {}, True),
        ([CHILD], {}, False),
        ([CHILD], {"LoadState": "not-found"}, False),
        ([CHILD], {"KillMode": "mixed"}, False),
        ([CHILD], {"KillMode": "none"}, False),
        ([CHILD], {"KillMode": "process"}, True),
        ([CHILD], {"KillMode": "process", "ExecMainPID": 0}, True),
        ([CHILD], {"KillMode": "process", "Type": "forking"}, True),
        ([CHILD], {"KillMode": "process", "Type": "forking", "ExecMainPID": 0}, False),
        ([CHILD], {"KillMode": "process", "RemainAfterExit": True}, False),
        ([MAIN, CHILD], {"KillMode": "process"}, False),
        ([CHILD], {"unit": "web.scope"}, False),
        ([CHILD], {"unit": "srv.mount"}, True),
        (Refused(UNKNOWN_METHOD, ""), {}, False),
        (Refused(UNKNOWN_METHOD, ""), {"MainPID": 0}, True),
    ],
)
def test_stop_and_monitor_agree_on_remaining_processes(processes, properties, is_stopped):
    rc, steps = run("stop", processes, **properties)
    assert (rc, "RemoveDropIn" in steps) == ((0, True) if is_stopped else (None, False))
    assert run("monitor", processes, **properties)[0] == (7 if is_stopped else 1)


@pytest.mark.parametrize(
    ("command", "pauses"),
    [("/bin/web (main)", 1), ("(web)", 40), ('"(web)"', 40), ("/usr/lib/systemd/systemd-executor --deserialize 9", 40)],
)
def test_a_start_waits_a_limited_time_for_the_exec(command, pauses):
    rc, steps = run("start", [("/web", 10, command)], ActiveState="active", Type="simple")
    assert (rc, steps.count("Pause")) == (0, pauses)


def test_one_reload_serves_the_starts_that_waited_before_it():
    reloads = Reloads()
    for now, start in enumerate("abc", start=100):
        reloads.request(start, now)
    reloads.release("c", 110)
    assert reloads.due_at() == 100 + GATHER_MS
    assert reloads.begin() == ["a", "b"]
    reloads.request("late", 200)
    assert reloads.due_at() is None
    reloads.release("a", 700)
    reloads.release("b", 700)
    assert reloads.due_at() == 700 + GATHER_MS
    assert reloads.begin() == ["late"]


def test_removed_drop_ins_are_reloaded_after_the_last_stop():
    reloads = Reloads()
    reloads.on_stop_begun("slow")
    reloads.on_drop_in_changed(100)
    assert reloads.due_at() is None
    reloads.release("slow", 60_000)
    assert reloads.due_at() == 60_000 + QUIET_MS
    assert reloads.begin() == []
    assert reloads.due_at() is None


def test_a_start_lets_stops_go_first_for_a_limited_time():
    reloads = Reloads()
    reloads.on_stop_begun("stop")
    reloads.request("start", 100)
    assert reloads.due_at() == 100 + STOPS_FIRST_MS
    reloads.release("stop", 120)
    assert reloads.due_at() == 100 + GATHER_MS
