# SPDX-License-Identifier: GPL-2.0-or-later
"""What the actions on a unit conclude from systemd's replies, and when reloads are sent."""

from __future__ import annotations

import pytest

from ha.lrm.core.unit_steps import NO_SUCH_UNIT, UNKNOWN_METHOD, Ask, AwaitJob, Refused
from ha.lrm.core.unit_traffic import GATHER_MS, QUIET_MS, STOPS_FIRST_MS, Reloads
from ha.lrm.core.units import action

MAIN, CHILD = ("/web", 10, "web"), ("/web", 11, "worker")
DEFAULTS = {
    "LoadState": "loaded",
    "ActiveState": "inactive",
    "Job": (0, "/"),
    "Type": "notify",
    "KillMode": "control-group",
    "RemainAfterExit": False,
    "MainPID": 10,
    "ExecMainPID": 10,
}


def run(operation, processes=(), unit="web.service", **properties):
    """Return the code (None if the action keeps waiting) and the steps. The code of a unit in transition is "job".

    `properties` also has the replies to methods, and the result of AwaitJob. A list gives one value after another.
    """

    def value(name, default=None):
        given = (DEFAULTS | properties).get(name, default)
        return given if not isinstance(given, list) else given.pop(0) if len(given) > 1 else given[0]

    dialogue, steps, reply = action(operation, unit), [], None
    for _ in range(500):
        try:
            step = dialogue.throw(reply) if isinstance(reply, Refused) else dialogue.send(reply)
        except StopIteration as end:
            return "job" if end.value.is_in_transition else end.value.rc, steps
        steps.append(step.method if isinstance(step, Ask) else type(step).__name__)
        match step:
            case Ask("Get", arguments=(_, name)):
                reply = found if isinstance(found := value(name), Refused) else (("v", found),)
            case Ask("GetUnitProcesses"):
                reply = processes if isinstance(processes, Refused) else (list(processes),)
            case Ask("ListUnitsByPatterns"):
                reply = ([],)
            case Ask():
                reply = value(step.method, ("/object/1",))
            case _:
                reply = value("AwaitJob", "done") if isinstance(step, AwaitJob) else None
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


JOB, NO_JOB = (5, "/job/5"), (0, "/")


@pytest.mark.parametrize(
    ("state", "job", "monitor"),
    [
        ("inactive", "start", "job"),
        ("failed", "restart", "job"),
        ("activating", "start", "job"),
        ("deactivating", "restart", "job"),
        ("deactivating", "stop", "job"),
        ("inactive", "stop", 7),
        ("active", "restart", 0),
        ("reloading", "reload", 0),
    ],
)
def test_a_unit_with_a_job_is_in_transition_unless_it_runs(state, job, monitor):
    rc, steps = run("monitor", ActiveState=state, Job=JOB, JobType=job)
    assert (rc, "Pause" in steps) == (monitor, False)


def test_a_start_job_that_ends_between_two_calls_is_not_missed():
    assert run("monitor", ActiveState=["inactive", "active"])[0] == 0
    gone = Refused("org.freedesktop.DBus.Error.UnknownObject", "")
    assert run("monitor", ActiveState=["inactive", "active"], Job=[JOB, NO_JOB], JobType=gone)[0] == 0


def test_a_start_waits_for_a_restart_that_follows_it():
    assert run("start", ActiveState=["inactive", "activating", "active"], Job=JOB, JobType="start")[0] == 0


def test_a_stop_is_confirmed_only_without_a_queued_start():
    assert run("stop", Job=JOB, JobType="start")[0] is None
    rc, steps = run("stop", Job=[JOB, NO_JOB], JobType="start")
    assert (rc, steps.count("StopUnit")) == (0, 2)
    assert run("stop", Job=JOB, JobType="stop")[0] == 0


def test_a_stop_that_another_job_has_replaced_is_repeated():
    rc, steps = run("stop", AwaitJob=["canceled", "done"])
    assert (rc, steps.count("StopUnit")) == (0, 2)
    assert run("stop", AwaitJob="failed")[0] == 1


def test_a_queued_start_counts_even_without_a_unit_file():
    missing = {"LoadState": "not-found", "JobType": "start", "StopUnit": Refused(NO_SUCH_UNIT, "")}
    assert run("monitor", Job=JOB, **missing)[0] == "job"
    rc, steps = run("stop", Job=[JOB, JOB, NO_JOB], **missing)
    assert (rc, "CancelJob" in steps) == (0, True)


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
