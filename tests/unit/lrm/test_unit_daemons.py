# SPDX-License-Identifier: GPL-2.0-or-later
"""Which process counts as a unit's daemon, and how often systemd is asked about it."""

import os
from types import SimpleNamespace

import pytest

from ha.lrm.core.unit_daemons import DAEMON_AGE_MS, DETACHED_AGE_MS, Candidate, Survey, first_daemon
from ha.lrm.core.unit_steps import BusFailure
from ha.lrm.io.unit_daemons import UnitDaemons
from ha.lrm.model.execution import AgentResult

LAUNCHER = 10


@pytest.mark.parametrize(
    ("session", "launcher", "age_ms"),
    [(LAUNCHER, LAUNCHER, DAEMON_AGE_MS), (11, LAUNCHER, DETACHED_AGE_MS), (11, 0, DAEMON_AGE_MS)],
)
def test_only_a_detached_process_of_a_forking_service_counts_early(session, launcher, age_ms):
    young, old = Candidate(12, 0, session, 100), Candidate(11, 0, session, 300)
    assert first_daemon([young, old], launcher) == (old, age_ms - 300)


def monitors(marks, answers, count, unit="web.service"):
    """Return the codes of some monitors. systemd has these answers, and asking for more is an error."""
    loop = SimpleNamespace(now=lambda: 0, call_at=lambda due, call: None)
    daemons, results = UnitDaemons(marks, loop, lambda _unit, then: then(answers.pop(0))), []
    for _ in range(count):
        daemons.review(unit, "monitor", AgentResult(rc=0, status="done"), results.append)
    assert not answers
    return [each.rc for each in results]


@pytest.mark.parametrize("answer", [False, Survey(()), Survey((os.getpid(),))], ids=["ordinary", "oneshot", "daemon"])
def test_systemd_is_asked_once_about_a_healthy_service(tmp_path, monkeypatch, answer):
    monkeypatch.setattr("ha.lrm.core.unit_daemons.DAEMON_AGE_MS", 0)
    assert monitors(tmp_path, [answer], 3) == [0, 0, 0]


@pytest.mark.parametrize("unit", ["srv.mount", "web.socket", "web.timer", "web.target"])
def test_systemd_is_never_asked_about_another_type_of_unit(tmp_path, unit):
    assert monitors(tmp_path, [], 1, unit) == [0]


def test_only_an_answer_begins_or_ends_the_loss_of_a_daemon(tmp_path):
    (tmp_path / "web.service").touch()
    silence, empty = BusFailure("timed out"), Survey(())
    assert monitors(tmp_path, [silence, True, empty, silence, False, empty], 6) == [0, 0, 190, 190, 0, 190]
