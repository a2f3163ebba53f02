# SPDX-License-Identifier: GPL-2.0-or-later
"""A fake of `ha.pe.io`: it runs the real scheduler at once, and delivers the result after a fixed virtual time.

As in production, the incremental scheduler follows the CIB by diffs. Every partial run is checked against a full run on
the same CIB. Scheduler inputs are not saved.
"""

from __future__ import annotations

from itertools import chain

from ha.cib.language.parse import parse
from ha.cib.model.diff import apply_diff
from ha.cib.model.document import Document
from ha.cib.model.edit import Transaction
from ha.pe.core.engine import Decision, schedule
from ha.pe.incremental.scheduler import IncrementalScheduler
from ha.pe.model.document import CibError
from ha.pe.model.requests import Decide, Decided
from ha.sim.adapters.cib import segments
from ha.sim.agenda import MS
from ha.sim.process import Process
from ha.sim.world import Service, Violation, World

DECIDE_US = 8 * MS
"""The virtual duration of a scheduler run: the median of the conformance cases."""


MEMORY = "pengine"


class CachedScheduler:
    """The cached CIB and scheduler model of one pengine process."""

    def __init__(self, process: Process, request: Decide) -> None:
        self.process, self.generation = process, request.generation
        self.document = Document.from_bytes(request.cib_xml)
        self.model = IncrementalScheduler(self.document.root)
        self.model.share = 1  # always allow partial runs, although these clusters are too small to gain

    def follow(self, generation: int) -> bool:
        """Apply the diffs up to this generation. Return False if they are not available."""
        steps = [segments(self.process.host).diffs.get(each, ()) for each in range(self.generation + 1, generation + 1)]
        if generation < self.generation or not all(steps):
            return False
        for diff in chain.from_iterable(steps):
            transaction = Transaction(self.document)
            apply_diff(transaction, parse(diff, is_own=True))
            self.model.touch(transaction.parts(), transaction.altered())
        self.generation = generation
        return True


def _schedule(process: Process, request: Decide) -> Decision:
    kept = process.host.memory.get(MEMORY)
    if not (isinstance(kept, CachedScheduler) and kept.process is process and kept.follow(request.generation)):
        kept = process.host.memory[MEMORY] = CachedScheduler(process, request)
    partial = kept.model.partial
    decision = kept.model.schedule(request.now_s)
    if kept.model.partial > partial and decision.graph_xml != schedule(request.cib_xml, request.now_s).graph_xml:
        raise Violation("determinism", f"{process!r}: partial and full run differ for {request.generation}")
    return decision


def serve(world: World, process: Process, operation: str, request: object) -> None:
    assert isinstance(request, Decide)
    decided = _decide(process, request)
    process.env.agenda.after(DECIDE_US, lambda: process.finish(operation, decided))


def _decide(process: Process, request: Decide) -> Decided:
    try:
        decision = _schedule(process, request)
    except CibError as error:
        return Decided(error=str(error))
    return Decided(
        graph=decision.graph_xml.decode(),
        recheck_at_s=decision.recheck_at_s or 0,
        took_ms=DECIDE_US // MS,
        fencings=decision.fencings(),
    )


SERVICES: dict[type, Service] = {Decide: serve}
