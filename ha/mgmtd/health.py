# SPDX-License-Identifier: GPL-2.0-or-later
"""Answers health checks from a recent probe and a cached reading of the CIB. `ha.client.health` has the rules.

However many checks arrive, one probe runs at a time, and its result is reused for EVIDENCE_REUSE_S.
"""

from __future__ import annotations

import asyncio
import gc
import logging
import time

from msgspec import Struct

from ha.cib.io.layout import SharedMemoryError
from ha.cib.io.read_once import newest_xml
from ha.cib.msg import Version
from ha.client.health.model import Answers, Evidence, Placement, Silent
from ha.client.health.pair import would_survive
from ha.client.health.placement import placement_of
from ha.client.health.probe import Prober
from ha.client.health.verdict import admission, dc_version
from ha.client.source.generation import cib_generation
from ha.mgmtd.blocking import SharedCall, Threads
from ha.pe.model.document import CibError
from ha.pe.view import view_of
from ha.root import Root

EVIDENCE_REUSE_S = 0.1
EVIDENCE_EXPIRY_S = 0.75
"""Counted from the start of the probe. It is exceeded if this process was frozen meanwhile."""
PLACEMENT_LAG_S = 1.0
"""For how long checks may use the previous CIB while a large new one is being read."""
PLACEMENT_EXPIRY_S = 60.0
"""Date rules can change the meaning of an unchanged CIB."""
POLL_S = 0.1
POLL_AFTER_CHECK_S = 60.0

log = logging.getLogger(__name__)


class _Probed(Struct, frozen=True):
    evidence: Evidence
    began_s: float


class _Read(Struct):
    placement: Placement | None
    generation: int
    began_s: float
    current_s: float
    """When this was last known to be the newest CIB."""


class _Admission(Struct):
    """What is known since this node last joined. Replacing it discards every CIB that was read before."""

    key: object
    dc_version: Version | None = None
    """The first version of the DC that was seen. This node's CIB has to reach it once."""
    has_caught_up: bool = False
    latest: _Read | None = None


def _now_s() -> float:
    """Unlike the monotonic clock, this one also counts a suspend."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)


class Health:
    """The inputs for the health checks of one node."""

    def __init__(self, root: Root) -> None:
        self._root = root
        self._threads = Threads("health", count=2, max_waiting=0)
        self._prober = Prober(root)
        self._probing = SharedCall(self._probe)
        self._reading = SharedCall(self._read)
        self._probed: _Probed | None = None
        self._admission = _Admission(None)
        self._asked_s = 0.0
        self._poller: asyncio.Task[None] | None = None

    async def inputs(self) -> tuple[Evidence, Placement | None]:
        """Return the arguments for the functions of `ha.client.health.verdict`."""
        evidence = await self._evidence()
        if not isinstance(evidence, Answers):
            return evidence, None
        self._asked_s = _now_s()
        if self._poller is None or self._poller.done():
            self._poller = asyncio.create_task(self._poll())
        if self._admission.dc_version is not None and not self._is_current():
            for _ in range(2):  # a reading that is in progress may have begun too early
                if not self._is_usable():
                    await self._reading.result()
            evidence = await self._evidence()
        latest = self._admission.latest
        return evidence, latest.placement if latest and self._admission.has_caught_up else None

    async def _evidence(self) -> Evidence:
        probed = self._probed
        if probed is None or _now_s() - probed.began_s > EVIDENCE_REUSE_S:
            probed = await self._probing.result()
        if isinstance(probed.evidence, Silent) or _now_s() - probed.began_s <= EVIDENCE_EXPIRY_S:
            return probed.evidence
        return Silent("the check took too long to be trusted: this node is overloaded or was frozen")

    def _is_current(self) -> bool:
        latest, now_s = self._admission.latest, _now_s()
        if latest is None or now_s - latest.began_s > PLACEMENT_EXPIRY_S:
            return False
        if latest.generation != cib_generation(self._root):
            return False
        latest.current_s = now_s
        return True

    def _is_usable(self) -> bool:
        latest = self._admission.latest
        if latest is None or not self._admission.has_caught_up:
            return self._is_current()
        return self._is_current() or _now_s() - latest.current_s <= PLACEMENT_LAG_S

    async def _poll(self) -> None:
        """Read each new CIB while checks keep coming, so that a check rarely waits for that."""
        while _now_s() - self._asked_s < POLL_AFTER_CHECK_S:
            if self._admission.dc_version is not None and not self._is_current():
                await self._reading.result()
            await asyncio.sleep(POLL_S)

    async def _probe(self) -> _Probed:
        began_s = _now_s()
        evidence = await self._threads.run(self._prober.probe, awaits_dc=self._admission.dc_version is None)
        if isinstance(evidence, Answers):
            key = admission(evidence)
            if key != self._admission.key or self._admission.dc_version is None:
                self._admission = _Admission(key, dc_version(evidence))
        self._probed = _Probed(evidence, began_s)
        return self._probed

    async def _read(self) -> None:
        began_s, known, generation = _now_s(), self._admission, cib_generation(self._root)
        placement = await self._threads.run(_read_placement, self._root)
        known.latest = _Read(placement, generation, began_s, began_s)
        if placement is not None and known.dc_version is not None and placement.version >= known.dc_version:
            known.has_caught_up = True


def _read_placement(root: Root) -> Placement | None:
    try:
        cib = newest_xml(root)
        if cib is None:
            return None
        cluster = view_of(cib, int(time.time()))
        return placement_of(cluster, root.node_name(), would_survive=would_survive(root, cluster))
    except (SharedMemoryError, CibError) as error:
        log.warning("health checks fail because the CIB cannot be read: %s", error)
        return None
    finally:
        gc.collect()  # the scheduler's model of the CIB is large and cyclic
