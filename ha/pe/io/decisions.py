# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs the scheduler in an I/O thread, so that the event loop keeps sending heartbeats, and saves each input."""

from __future__ import annotations

import gc
import time
import traceback

from ha.cib.model.release import why_not_schedulable
from ha.pe.io.cached_cib import CachedCib
from ha.pe.io.collector import paused_collector
from ha.pe.io.saved_inputs import InputWriter, SavedInputs
from ha.pe.model.document import CibError
from ha.pe.model.requests import Decide, Decided
from ha.pe.unit_rules import UnitRules
from ha.root import Root
from ha.shell.loop import Loop


class DecisionAdapter:
    """Executes `Decide` requests.

    With a `root`, it follows the CIB by diffs and uses the incremental scheduler. Without one, every run starts from
    the CIB's text. The results are the same.
    """

    requests: tuple[type, ...] = (Decide,)

    def __init__(self, inputs: SavedInputs, root: Root | None = None) -> None:
        self._inputs = InputWriter(inputs)
        self._kept = CachedCib(root)
        self._units = UnitRules()

    def open(self, loop: Loop) -> None:
        self._loop = loop

    def execute(self, operation: str, request: object) -> None:
        assert isinstance(request, Decide)
        self._loop.in_thread(operation, decide, request, self._inputs, self._kept, self._units)

    def close(self) -> None:
        self._kept.close()


def decide(request: Decide, inputs: InputWriter, kept: CachedCib, units: UnitRules) -> Decided:
    """Save the input and run the scheduler on it. If the disk fails or hangs, the scheduler still runs."""
    with paused_collector():
        outcome = _decide(request, inputs, kept, units)
        # The objects of a run form reference cycles. By itself the collector would free them only after eleven runs,
        # which takes eleven times the memory, and stalls the heartbeats of the event loop during one long collection.
        gc.collect(1)
        return outcome


def _decide(request: Decide, inputs: InputWriter, kept: CachedCib, units: UnitRules) -> Decided:
    if why := why_not_schedulable(request.cib_xml):
        return Decided(error=why, is_too_new=True)  # a setting that we would ignore might forbid a start
    began = time.monotonic_ns()
    saved_as = inputs.save(request)
    try:
        decision = kept.schedule(request)
        rules = units.of(request.cib_xml, request.now_s)
    except CibError as error:
        return Decided(error=str(error), saved_as=saved_as, took_ms=(time.monotonic_ns() - began) // 1_000_000)
    except Exception:
        # Crashing would not help, as the same input would crash every replacement worker. Report it; the crmd retries.
        fault = f"internal error in the scheduler: {traceback.format_exc()}"
        return Decided(error=fault, saved_as=saved_as, took_ms=(time.monotonic_ns() - began) // 1_000_000)
    inputs.set_limit(decision.cluster.options.pe_input_series_max)
    return Decided(
        graph=decision.graph_xml.decode(),
        saved_as=saved_as,
        recheck_at_s=decision.recheck_at_s or 0,
        took_ms=(time.monotonic_ns() - began) // 1_000_000,
        fencings=decision.fencings(),
        fault=kept.fault,
        units=rules,
    )
