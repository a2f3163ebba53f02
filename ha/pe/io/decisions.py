# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides in an I/O thread, so that the loop goes on beating, and keeps each input for crm_simulate."""

from __future__ import annotations

import contextlib
import gc
import time
import traceback

from ha.cib.model.release import why_not_to_decide
from ha.pe.io.collector import paused_collector
from ha.pe.io.kept_cib import KeptCib
from ha.pe.io.saved_inputs import SavedInputs
from ha.pe.model.document import CibError
from ha.pe.model.requests import Decide, Decided, LookAhead, LookedAhead
from ha.root import Root
from ha.shell import Loop


class DecisionAdapter:
    """Serves Decide, and LookAhead between decisions.

    With a `root` the model is kept between decisions and follows its CIB by diffs; without, each decision begins from
    the text alone. The outcome is the same.
    """

    requests: tuple[type, ...] = (Decide, LookAhead)

    def __init__(self, inputs: SavedInputs, root: Root | None = None) -> None:
        self._inputs = inputs
        self._kept = KeptCib(root)

    def open(self, loop: Loop) -> None:
        self._loop = loop
        with contextlib.suppress(OSError):  # a full disk, on a node that was never the DC: nothing is kept
            self._inputs.open()

    def execute(self, operation: str, request: object) -> None:
        if isinstance(request, LookAhead):
            self._loop.in_thread(operation, look_ahead, request, self._kept)
            return
        assert isinstance(request, Decide)
        self._loop.in_thread(operation, decide, request, self._inputs, self._kept)

    def close(self) -> None:
        self._kept.close()


def decide(request: Decide, inputs: SavedInputs, kept: KeptCib) -> Decided:
    """Decides, and keeps the input whether or not that succeeds. A full disk costs the copy, not the decision."""
    with paused_collector():
        outcome = _decide(request, inputs, kept)
        # All that a decision was made of refers to each other. The collector, left to itself, looks after eleven of
        # them: that is as many times the memory, and the loop does not beat as long as it looks through all at once.
        gc.collect(1)
        return outcome


def _decide(request: Decide, inputs: SavedInputs, kept: KeptCib) -> Decided:
    if why := why_not_to_decide(request.cib_xml):
        return Decided(error=why, is_too_new=True)  # what the engine would pass over may be what forbids a start
    began = time.monotonic_ns()
    try:
        saved_as = inputs.save(request)
    except OSError:
        saved_as = ""
    try:
        decision = kept.schedule(request)
    except CibError as error:
        return Decided(error=str(error), saved_as=saved_as, took_ms=(time.monotonic_ns() - began) // 1_000_000)
    except Exception:
        # Every successor of this worker, on every node, would end by the same input: it is told, and tried again later.
        fault = f"internal error in the scheduler: {traceback.format_exc()}"
        return Decided(error=fault, saved_as=saved_as, took_ms=(time.monotonic_ns() - began) // 1_000_000)
    with contextlib.suppress(OSError):  # of files that cannot be removed, as of those that cannot be written
        inputs.heed(decision.cluster.option("pe-input-series-max"))
    return Decided(
        graph=decision.graph_xml.decode(),
        saved_as=saved_as,
        recheck_at_s=decision.recheck_at_s or 0,
        took_ms=(time.monotonic_ns() - began) // 1_000_000,
        fencings=decision.fencings(),
        fault=kept.fault,
        can_look_ahead=kept.can_look_ahead,
    )


def look_ahead(request: LookAhead, kept: KeptCib) -> LookedAhead:
    with paused_collector():
        return LookedAhead(kept.look_ahead(request.now_s), kept.fault)
