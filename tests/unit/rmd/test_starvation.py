# SPDX-License-Identifier: GPL-2.0-or-later
"""A worker that waits for a processor is not killed for it, one that runs and does not beat is."""

from __future__ import annotations

import os
from unittest.mock import Mock

import pytest

from ha.apphbd.io.pulse import Pulse, make_page
from ha.rmd.core.starvation import MOST, Starvation
from ha.rmd.io import guard
from ha.rmd.model import Settings

PID, DEADLINE_MS = 7, 1000


def test_who_waited_most_of_the_time_is_judged_again() -> None:
    starvation = Starvation()
    starvation.late(PID, 700, 5_000, now=700)
    assert starvation.excuses(PID, 5_200, deadline_ms=DEADLINE_MS, now=1_000)
    assert starvation.overdue(now=1_499) == {}
    assert starvation.due() == 1_500
    assert starvation.overdue(now=1_500) == {PID: 1_500}
    assert not starvation.excuses(PID, 5_300, deadline_ms=DEADLINE_MS, now=1_500), "it ran, for long"
    assert starvation.due() is None


def test_who_runs_or_sleeps_is_hung() -> None:
    starvation = Starvation()
    starvation.late(PID, 700, 5_000, now=700)
    assert not starvation.excuses(PID, 5_100, deadline_ms=DEADLINE_MS, now=1_000)


def test_patience_has_an_end() -> None:
    starvation = Starvation()
    starvation.late(PID, 700, 0, now=700)
    judged = [now for now in range(1_000, 9_000, 500)
              if starvation.excuses(PID, now, deadline_ms=DEADLINE_MS, now=now)]  # fmt: skip
    assert judged[-1] < MOST * DEADLINE_MS <= judged[-1] + 500


def test_a_kernel_that_does_not_tell_excuses_nobody() -> None:
    starvation = Starvation()
    starvation.late(PID, 700, None, now=700)
    assert not starvation.excuses(PID, None, deadline_ms=DEADLINE_MS, now=1_000)


def test_who_beats_again_is_forgotten() -> None:
    starvation = Starvation()
    starvation.late(PID, 700, 0, now=700)
    assert starvation.excuses(PID, 300, deadline_ms=DEADLINE_MS, now=1_000)
    starvation.forget(PID)
    assert starvation.overdue(now=9_000) == {}


@pytest.mark.parametrize(("beat_at", "is_killed"), [(1_000, True), (1_450, False)])
def test_one_that_was_excused_and_beats_again_lives_before_apphbd_has_told(
    monkeypatch: pytest.MonkeyPatch, beat_at: int, is_killed: bool
) -> None:
    for name in ("Channel", "BeatLine", "LeaseKeeper", "evidence"):
        monkeypatch.setattr(guard, name, Mock(waited_ms=lambda pid: 100))
    page = make_page("heartbeat")
    worker = Mock(pid=7, pulse=os.dup(page), deadline_ms=300)
    Pulse(page, 100, 200, 300).beat(beat_at)
    watch = guard.Guard(Mock(now=lambda: 1_460, workers=lambda: [worker], worker=lambda name: None), Settings(), Mock())
    watch._starvation.late(7, 200, 0, 1_200)
    assert watch._starvation.excuses(7, 100, 300, 1_300)
    watch.turn()
    os.close(worker.pulse)
    assert worker.kill_hung.called == is_killed
