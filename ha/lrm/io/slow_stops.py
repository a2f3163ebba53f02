# SPDX-License-Identifier: GPL-2.0-or-later
"""Lowers systemd's limit for a stop that is about to time out. `ha.lrm.model.stop_limits` has the rule."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Literal

from ha.lrm.core.unit_services import Service
from ha.lrm.core.unit_steps import BusFailure, RunDialogue
from ha.lrm.core.unit_stop_limits import apply_limit, services_to_lower
from ha.lrm.io.unit_drop_ins import remove_stop_limit, write_stop_limit
from ha.lrm.model.stop_limits import lowering_for

if TYPE_CHECKING:
    from ha.lrm.io.systemd.bus import Watcher

RESTORE_TIMEOUT_MS = 60_000


class StopWatch:
    """Accompanies one stop of a unit and its parts, from its creation until `end`. No failure here fails the stop."""

    def __init__(
        self,
        service: Service,
        timeout_ms: int,
        run: RunDialogue,
        drop_ins: Path,
        watcher: Watcher,
        note: Callable[[Literal["warning"], str], None],
    ) -> None:
        self._service = service
        self._unit = service.unit
        self._run = run
        self._drop_ins = drop_ins
        self._note = note
        self._lowering = lowering_for(timeout_ms)
        self._reserve_ms = timeout_ms - self._lowering.after_ms
        self._has_ended = False
        watcher.call_at(watcher.now() + self._lowering.after_ms, self._on_due)

    def end(self) -> None:
        """Give the units their own limits back, also after a failed stop."""
        self._has_ended = True
        try:
            if [unit for unit in self._service.members if remove_stop_limit(self._drop_ins, unit)]:
                self._run(apply_limit(), RESTORE_TIMEOUT_MS, self._on_restored)
        except OSError as error:
            self._note("warning", f"cannot remove the drop-in that lowers TimeoutStopSec of {self._unit}: {error}")

    def _on_due(self) -> None:
        if not self._has_ended:
            self._run(services_to_lower(self._service, self._lowering.limit_ms), self._reserve_ms, self._on_answer)

    def _on_answer(self, answer: list[str] | BusFailure) -> None:
        if self._has_ended or answer == []:
            return None
        if isinstance(answer, BusFailure):
            return self._report_failure(answer.reason)
        try:
            for unit in answer:
                write_stop_limit(self._drop_ins, unit, self._lowering.limit_ms)
        except OSError as error:
            return self._report_failure(str(error))
        text = f"{self._unit} has not stopped within {self._lowering.after_ms} ms; lowering its TimeoutStopSec"
        self._note("warning", f"{text}, so that systemd kills it before the stop times out")
        self._run(apply_limit(), self._reserve_ms, self._on_applied, is_stop=True)
        return None

    def _on_applied(self, failure: BusFailure | None) -> None:
        if failure is not None and not self._has_ended:
            self._report_failure(failure.reason)

    def _on_restored(self, failure: BusFailure | None) -> None:
        if failure is not None:
            self._note("warning", f"{self._unit} keeps a low TimeoutStopSec until the next reload: {failure.reason}")

    def _report_failure(self, reason: str) -> None:
        self._note("warning", f"cannot lower TimeoutStopSec of {self._unit}, so its stop may time out: {reason}")
