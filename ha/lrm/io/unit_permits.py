# SPDX-License-Identifier: GPL-2.0-or-later
"""Carries out the steps of a dialogue that concern permits, and passes the others on to the bus."""

from __future__ import annotations

from collections.abc import Callable, Generator
from typing import Any, Literal, TypeVar

from ha.lib import unit_guards
from ha.lrm.core.unit_steps import EndLift, PermitStep, ReadHolders, Refused, SetPermits, Step
from ha.root import Root

Outcome = TypeVar("Outcome")


class Permits:
    """A failure here fails no operation: a stop must go on, and a start reports that it was skipped."""

    def __init__(self, root: Root, note: Callable[[Literal["warning"], str], None]) -> None:
        self._root = root
        self._note = note
        self._held = unit_guards.read_permits(root)
        self._held.pop(unit_guards.OPERATOR, None)
        self._last_error = ""

    @property
    def holders(self) -> set[str]:
        """The units of the resources that have permits."""
        return set(self._held)

    def serve(self, dialogue: Generator[Step, Any, Outcome]) -> Generator[Step, Any, Outcome]:
        """Return the dialogue without its steps for permits."""
        answer: object = None
        while True:
            try:
                step = dialogue.throw(answer) if isinstance(answer, Refused) else dialogue.send(answer)
            except StopIteration as end:
                outcome: Outcome = end.value
                return outcome
            try:
                answer = self.perform(step) if isinstance(step, PermitStep) else (yield step)
            except Refused as refusal:
                answer = refusal

    def perform(self, step: PermitStep) -> frozenset[str]:
        try:
            match step:
                case ReadHolders(unit, with_operator):
                    holders = unit_guards.holders_of(self._root, unit)
                    return holders if with_operator else holders - {unit_guards.OPERATOR}
                case SetPermits(holder, units):
                    self._set(holder, set(units))
                case EndLift(units):
                    for unit in units:
                        unit_guards.revoke(self._root, unit, unit_guards.OPERATOR)
        except OSError as error:
            if str(error) != self._last_error:
                self._note("warning", f"cannot change or read which units may start on this node: {error}")
            self._last_error = str(error)
        return frozenset()

    def _set(self, holder: str, units: set[str]) -> None:
        former = self._held.get(holder, set())
        self._held[holder] = former | units  # so that a later call completes this one if it fails
        for unit in units:
            unit_guards.grant(self._root, unit, holder)
        for unit in former - units:
            unit_guards.revoke(self._root, unit, holder)
        self._held[holder] = units
        if not units:
            del self._held[holder]
