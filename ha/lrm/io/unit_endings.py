# SPDX-License-Identifier: GPL-2.0-or-later
"""Waits for the end of a unit whose start awaits its check, and explains why a unit has ended."""

from __future__ import annotations

import subprocess
from collections.abc import Callable
from functools import partial

from msgspec.structs import replace

from ha.lrm.core import units
from ha.lrm.core.unit_failures import JOURNAL_LINES, Ending, explained, find_ending
from ha.lrm.core.unit_steps import RunDialogue
from ha.lrm.core.units import UnitOutcome
from ha.lrm.io.unit_daemons import UnitDaemons
from ha.lrm.model import codes
from ha.lrm.model.execution import AgentResult
from ha.shell.loop import Loop

POLL_MS = 200
POLL_TIMEOUT_MS = 5_000
EXPLANATION_TIMEOUT_MS = 1_000
"""The recovery waits this long for systemd's answer, and again for the journal."""

OnResult = Callable[[AgentResult], None]


class UnitEndings:
    def __init__(self, loop: Loop, run: RunDialogue, daemons: UnitDaemons, *, has_journal: bool) -> None:
        self._loop, self._run, self._daemons = loop, run, daemons
        self._has_journal = has_journal
        self._watches: set[str] = set()

    def watch(self, job: str, unit: str, since_ms: int, on_end: OnResult) -> None:
        """Call `on_end` when the unit, whose start began at `since_ms`, no longer runs. A job of systemd is no end."""

        def poll() -> None:
            if job in self._watches:
                self._run(units.action("monitor", unit), POLL_TIMEOUT_MS, on_answer)

        def on_answer(outcome: object) -> None:
            if isinstance(outcome, UnitOutcome) and not outcome.is_in_transition:
                self._daemons.review(unit, "monitor", AgentResult(rc=outcome.rc, exit_reason=outcome.reason), judge)
            else:
                self._loop.call_at(self._loop.now() + POLL_MS, poll)

        def judge(result: AgentResult) -> None:
            if result.rc not in (codes.NOT_RUNNING, codes.ERR_GENERIC):
                self._loop.call_at(self._loop.now() + POLL_MS, poll)
            elif job in self._watches:
                reason = result.exit_reason or f"{unit} has ended"
                self.explain(unit, replace(result, exit_reason=reason), on_end, since_ms)

        self._watches.add(job)
        self._loop.call_at(self._loop.now() + POLL_MS, poll)

    def cancel(self, job: str) -> bool:
        """End a watch. Return False if the job is none."""
        is_watch = job in self._watches
        self._watches.discard(job)
        return is_watch

    def explain(self, unit: str, result: AgentResult, then: OnResult, since_ms: int | None = None) -> None:
        """Add to a failure how the unit has ended, and its last lines. `since_ms` is the beginning of a failed start.

        If a running service is killed, its lines explain nothing, so its recovery does not wait for them.
        """

        def on_ending(found: object) -> None:
            ending = found if isinstance(found, Ending) else None
            since_s = None if since_ms is None else (since_ms + self._loop.wall_offset_ms()) / 1000
            if ending is not None and since_s is not None and ending.since_s < since_s:
                ending = None  # it is from an earlier start
            elif ending is not None and since_s is None and not ending.is_by_signal:
                since_s = ending.since_s
            if since_s is None or not self._has_journal:
                on_lines(ending, [])
            else:
                self._loop.threads.run(partial(_last_lines, unit, since_s), partial(on_lines, ending))

        def on_lines(ending: Ending | None, lines: object) -> None:
            if not isinstance(lines, list):
                self._loop.note("info", f"cannot read the last lines of {unit}: {lines}")
                lines = []
            then(replace(result, exit_reason=explained(result.exit_reason, ending, lines)))

        self._run(find_ending(unit), EXPLANATION_TIMEOUT_MS, on_ending)


def _last_lines(unit: str, since_s: float) -> list[str]:
    """Return what the unit's processes have last logged since that Unix time. Raises OSError."""
    command = ["journalctl", "--quiet", "--output=cat", "--reverse", f"--lines={JOURNAL_LINES}"]
    try:
        done = subprocess.run(
            [*command, f"--since=@{since_s:.3f}", f"_SYSTEMD_UNIT={unit}"],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            encoding="utf-8",
            errors="replace",
            timeout=EXPLANATION_TIMEOUT_MS / 1000,
            check=True,
        )
    except subprocess.SubprocessError as error:
        raise OSError(str(error)) from error
    return done.stdout.splitlines()[::-1]  # without --reverse, --since selects the first lines
