# SPDX-License-Identifier: GPL-2.0-or-later
"""Alert agents: their order, their limits, their log lines and their environment."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator

import pytest

from ha.lib.machine import (
    Arm,
    Client,
    Effect,
    Execute,
    Finished,
    Fired,
    Local,
    Machine,
    Note,
    Received,
    Remote,
    Send,
    Started,
    Wall,
)
from ha.lrm.core.alerts import GUARD_MARGIN_MS, MAX_PARALLEL, MAX_WAITING
from ha.lrm.core.building import build
from ha.lrm.io.alerts import alert_job, timestamp
from ha.lrm.model.alerts import REVIEW_FAILED, settings_of
from ha.lrm.model.execution import AgentResult, KillAgent, RunAlertAgent
from ha.lrm.msg import Account, GetAccount, RunAlert
from ha.root import Root
from ha.runner.model import Adopted
from tests.unit.lrm.world import order

CRMD = Local("crmd")
AT_MS = 1_700_000_000_123


def lrm() -> Machine:
    machine = build(node="n1", processors=2)
    machine.step(Started(incarnation="i", seed=1), 1)
    machine.step(Wall(1_000), 1)
    machine.step(Finished("adopt", Adopted(records={}, jobs=())), 1)
    return machine


def alert(number: int = 0, **more: str) -> RunAlert:
    return RunAlert(
        alert="pager",
        path="/bin/page",
        timeout_ms=30_000,
        timestamp_format="%H",
        at_ms=AT_MS,
        environment={"CRM_alert_kind": "node", "CRM_alert_node_sequence": str(number), **more},
    )


def calls(effects: list[Effect]) -> dict[str, RunAlertAgent]:
    return {e.operation: e.request for e in effects if isinstance(e, Execute) and isinstance(e.request, RunAlertAgent)}


def notes(effects: list[Effect]) -> list[str]:
    return [effect.text for effect in effects if isinstance(effect, Note)]


def numbers(effects: list[Effect]) -> list[int]:
    return [int(call.environment["CRM_alert_node_sequence"]) for call in calls(effects).values()]


def test_alerts_run_in_request_order_up_to_the_parallel_limit() -> None:
    machine = lrm()
    begun: list[Effect] = []
    for number in range(MAX_PARALLEL + 2):
        begun += machine.step(Received(CRMD, alert(number)), 2)
    assert numbers(begun) == list(range(MAX_PARALLEL))
    first = next(iter(calls(begun)))
    assert numbers(machine.step(Finished(first, AgentResult(rc=0)), 3)) == [MAX_PARALLEL]


def test_alerts_do_not_use_the_slots_of_resource_operations() -> None:
    machine = lrm()
    for number in range(100):
        machine.step(Received(CRMD, alert(number)), 2)
    effects = machine.step(Received(CRMD, order("web", "start")), 3)
    assert any(isinstance(e, Execute) and e.operation.startswith("run ") for e in effects)


def test_the_alert_queue_is_bounded_and_dropped_alerts_are_counted() -> None:
    machine = lrm()
    effects: list[Effect] = []
    for number in range(MAX_PARALLEL + MAX_WAITING + 3):
        effects += machine.step(Received(CRMD, alert(number)), 2)
    assert notes(effects) == [f"dropping alert pager: {MAX_WAITING} calls of alert agents are already queued"]
    running = list(calls(effects))
    done = 0
    said: list[str] = []
    while running:
        effects = machine.step(Finished(running.pop(0), AgentResult(rc=0)), 3)
        done += 1
        running += calls(effects)
        said += [text for text in notes(effects) if "dropped" in text]
    assert done == MAX_PARALLEL + MAX_WAITING
    assert said == ["3 calls of alert agents were dropped because the queue was full"]


@pytest.mark.parametrize(
    ("outcome", "said"),
    [
        (AgentResult(rc=0, exec_ms=7), "alert pager to ops (node): 7 ms"),
        (AgentResult(rc=3, output="x\nno route"), "alert pager to ops (node): /bin/page failed (done, rc 3): no route"),
        (AgentResult(rc=1, status="timeout", exit_reason="late"),
         "alert pager to ops (node): /bin/page failed (timeout, rc 1): late"),
        (AgentResult(rc=5, status="not installed"),
         "alert pager to ops (node): /bin/page failed (not installed, rc 5)"),
    ],
)  # fmt: skip
def test_the_result_of_an_alert_agent_is_logged(outcome: AgentResult, said: str) -> None:
    machine = lrm()
    (operation,) = calls(machine.step(Received(CRMD, alert(CRM_alert_recipient="ops")), 2))
    assert notes(machine.step(Finished(operation, outcome), 9)) == [said]


def test_an_unresponsive_runner_is_killed() -> None:
    machine = lrm()
    effects = machine.step(Received(CRMD, alert()), 2)
    (guard,) = [effect for effect in effects if isinstance(effect, Arm)]
    assert guard.deadline == 2 + 30_000 + GUARD_MARGIN_MS
    (operation,) = calls(effects)
    effects = machine.step(Fired(guard.timer), guard.deadline)
    assert any(isinstance(effect, Execute) and isinstance(effect.request, KillAgent) for effect in effects)
    machine.step(Finished(operation, AgentResult(rc=1, status="error")), guard.deadline)
    assert machine.step(Fired(guard.timer), guard.deadline) == []


@pytest.mark.parametrize("sender", [Remote("n2", "crmd"), Client("evil", 1, 0), Local("attrd")])
def test_only_the_local_crmd_may_request_alerts(sender: Remote | Client | Local) -> None:
    effects = lrm().step(Received(sender, alert()), 2)
    assert not calls(effects) and "ignoring" in notes(effects)[0]


# The agent process ----------------------------------------------------------------------------------------------------


@pytest.fixture
def utc(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.setenv("TZ", "UTC")
    time.tzset()
    yield
    monkeypatch.undo()
    time.tzset()


@pytest.mark.parametrize(
    ("form", "text"),
    [
        ("%H:%M:%S.%06N", "22:13:20.123000"),
        ("%Y-%m-%d %H:%M:%S.%3N%z", "2023-11-14 22:13:20.123+0000"),
        ("%s %N", "1700000000 123000000"),
        ("100%% %%N", "100% %N"),
        ("plain", "plain"),
        ("%99N", "123000000"),
        ("x" * 1000, "x" * 256),
    ],
)
@pytest.mark.usefixtures("utc")
def test_timestamps(form: str, text: str) -> None:
    assert timestamp(form, AT_MS) == text


@pytest.mark.parametrize("form", ["%", "%!%Q", "\udc80%H", "%0", "%-", "%E", "\x00%H", "%.N", "%123N"])
def test_a_malformed_timestamp_format_does_not_raise(form: str) -> None:
    assert isinstance(timestamp(form, AT_MS), str)


def test_the_environment_is_clean_and_the_timestamp_cannot_be_overridden() -> None:
    request = RunAlertAgent(
        job="j",
        path="/bin/page",
        timeout_ms=5,
        timestamp_format="%s",
        at_ms=AT_MS,
        environment={"debug": "1", "CRM_alert_kind": "node", "CRM_alert_timestamp": "forged"},
    )
    job = alert_job(Root(""), request, {"PATH": "/bin", "debug": "0"}, (1, 2), "title")
    told = {
        "kind": "node",
        "recipient": "",
        "timestamp": "1700000000",
        "timestamp_epoch": "1700000000",
        "timestamp_usec": "123000",
    }
    variables = {f"CRM_{prefix}_{name}": value for name, value in told.items() for prefix in ("alert", "notify")}
    assert job.environment == {"PATH": "/bin", "debug": "1", **variables}
    assert (job.argv, job.timeout_ms, job.owner) == (("/bin/page",), 5, (1, 2))
    assert "HOME" in os.environ  # set in the worker, but not passed to the agent


def test_a_receiver_that_hangs_has_one_review_running_and_one_waiting_and_delays_no_other() -> None:
    machine = lrm()
    for number in range(MAX_PARALLEL):
        machine.step(Received(CRMD, alert(number)), 2)
    begun: list[Effect] = []
    for number, receiver in enumerate("aaaaab"):
        begun += machine.step(Received(CRMD, alert(number, CRM_alert_receiver=receiver)), 2)
    assert numbers(begun) == [0, 5]
    ended = Finished(next(iter(calls(begun))), AgentResult(rc=1, status="timeout", started_ms=2))
    assert numbers(machine.step(ended, 3)) == [4]


def outcomes_after(machine: Machine, call: RunAlert, result: AgentResult) -> list[tuple[str, int, str]]:
    (operation,) = calls(machine.step(Received(CRMD, call), 2))
    machine.step(Finished(operation, result), 2)
    sent = (each.message for each in machine.step(Received(CRMD, GetAccount(serial=1)), 7) if isinstance(each, Send))
    (account,) = (each for each in sent if isinstance(each, Account))
    return [(each.settings, each.age_ms, each.error) for each in account.alerts]


def test_the_account_has_the_last_outcome_for_a_recipient() -> None:
    settings, failed = settings_of(alert()), AgentResult(rc=1, output="dialling\nno carrier")
    assert outcomes_after(lrm(), alert(1), failed) == [(settings, 5, "no carrier")]
    assert outcomes_after(lrm(), alert(2), AgentResult(rc=0)) == [(settings, 5, "")]
    assert settings not in (settings_of(alert(CRM_alert_recipient="boss")), settings_of(alert(debug="1")))


@pytest.mark.parametrize("rc", [0, REVIEW_FAILED])
def test_the_account_has_a_review_only_while_its_agent_cannot_run(rc: int) -> None:
    machine, review = lrm(), alert(CRM_alert_receiver="pager/1")
    lacking = AgentResult(rc=2, status="no secrets", exit_reason="no secret")
    assert outcomes_after(machine, review, lacking) == [(settings_of(review), 5, "no secret")]
    assert outcomes_after(machine, review, AgentResult(rc=rc)) == []
