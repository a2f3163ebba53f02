# SPDX-License-Identifier: GPL-2.0-or-later
"""Answers health checks from a recent probe and a cached reading of the CIB. `ha.client.health` has the rules.

However many checks arrive, one probe runs at a time, and its result is reused for EVIDENCE_REUSE_S.
"""

from __future__ import annotations

import asyncio
import logging
import time

from msgspec import Struct

from ha.cib.io.glance import newest_xml
from ha.cib.io.layout import SharedMemoryError
from ha.client.health.model import Answers, Evidence, Placement, Silent
from ha.client.health.placement import placement_of
from ha.client.health.probe import probe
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
PLACEMENT_WAIT_S = 0.02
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
    membership: object
    """The membership that was probed before the CIB was read."""
    began_s: float
    current_s: float
    """When this was last known to be the newest CIB."""


def _now_s() -> float:
    """Unlike the monotonic clock, this one also counts a suspend."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)


class Health:
    """The inputs for the health checks of one node."""

    def __init__(self, root: Root) -> None:
        self._root = root
        self._threads = Threads("health", count=2, max_waiting=0)
        self._probing = SharedCall(self._probe)
        self._reading = SharedCall(self._read)
        self._probed: _Probed | None = None
        self._latest: _Read | None = None
        self._membership: object = None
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
        if self._is_current():
            return evidence, self._placement()
        await asyncio.wait([self._reading.start()], timeout=PLACEMENT_WAIT_S)
        for _ in range(2):  # a reading that was in progress may have begun too early
            if not self._is_usable():
                await self._reading.result()
        evidence = await self._evidence()
        is_same_membership = self._latest is not None and self._latest.membership == self._membership
        return evidence, self._placement() if is_same_membership else None

    async def _evidence(self) -> Evidence:
        probed = self._probed
        if probed is None or _now_s() - probed.began_s > EVIDENCE_REUSE_S:
            probed = await self._probing.result()
        if isinstance(probed.evidence, Silent) or _now_s() - probed.began_s <= EVIDENCE_EXPIRY_S:
            return probed.evidence
        return Silent("the check took too long to be trusted: this node is overloaded or was frozen")

    def _placement(self) -> Placement | None:
        return self._latest.placement if self._latest else None

    def _is_current(self) -> bool:
        latest, now_s = self._latest, _now_s()
        if latest is None or latest.membership != self._membership or now_s - latest.began_s > PLACEMENT_EXPIRY_S:
            return False
        if latest.generation != cib_generation(self._root):
            return False
        latest.current_s = now_s
        return True

    def _is_usable(self) -> bool:
        latest = self._latest
        if latest is None or latest.membership != self._membership:
            return False
        return self._is_current() or _now_s() - latest.current_s <= PLACEMENT_LAG_S

    async def _poll(self) -> None:
        """Read each new CIB while checks keep coming, so that a check rarely waits for that."""
        while _now_s() - self._asked_s < POLL_AFTER_CHECK_S:
            if not self._is_current():
                await self._reading.result()
            await asyncio.sleep(POLL_S)

    async def _probe(self) -> _Probed:
        began_s = _now_s()
        evidence = await self._threads.run(probe, self._root)
        if isinstance(evidence, Answers):
            # A CIB that was read before this node joined, or before its quorum changed, may be a partition's.
            view = evidence.membership.view
            own = view and [member for member in view.members if member.node == evidence.crmd.node]
            self._membership = view and (own, view.id if not view.quorate else None, evidence.crmd.dc != "")
        self._probed = _Probed(evidence, began_s)
        return self._probed

    async def _read(self) -> None:
        began_s, membership, generation = _now_s(), self._membership, cib_generation(self._root)
        placement = await self._threads.run(_read_placement, self._root)
        self._latest = _Read(placement, generation, membership, began_s, began_s)


def _read_placement(root: Root) -> Placement | None:
    try:
        cib = newest_xml(root)
        return None if cib is None else placement_of(view_of(cib, int(time.time())), root.node_name())
    except (SharedMemoryError, CibError) as error:
        log.warning("health checks fail because the CIB cannot be read: %s", error)
        return None
