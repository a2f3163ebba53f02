# SPDX-License-Identifier: GPL-2.0-or-later
"""A node's start outlasts its timeout only for a worker's first process, which the guard has found to be waiting."""

from functools import partial
from types import SimpleNamespace

import pytest
from supervisor.states import ProcessStates

from ha.rmd.core.lifecycle import Lifecycle
from ha.rmd.io import clock
from ha.rmd.io.readiness import Readiness
from ha.rmd.model import Recovery


@pytest.mark.parametrize(("restarts", "fails_at"), [(0, 170_000), (1, 60_000)])
def test_a_first_start_has_the_stall_timeout_from_its_fork(monkeypatch, restarts, fails_at):
    worker = SimpleNamespace(
        name="cib",
        function="main",
        state=ProcessStates.STARTING,
        is_wanted=True,
        forked_at=50_000,
        config=SimpleNamespace(autostart=True),
        recovery=Recovery(vital=True),
        last_log_line=str,
        restarts=SimpleNamespace(restarts=restarts),
        ensure_stopped=lambda: None,
    )
    failures = []
    lifecycle = SimpleNamespace(core=Lifecycle(0), handle=lambda event: failures.append(clock.now()))
    readiness = Readiness(SimpleNamespace(of_node=lambda: [worker]), lifecycle, None, stall_timeout_ms=120_000)
    monkeypatch.setattr(clock, "now", lambda: 0)
    readiness.begin(pytest.fail, is_fresh=True)
    readiness.review()
    while readiness.due is not None:
        monkeypatch.setattr(clock, "now", partial(int, readiness.due))
        readiness.review()
    assert failures == [fails_at]
