# SPDX-License-Identifier: GPL-2.0-or-later
"""Chooses the node of a playground through which mgmtd reads and changes the cluster.

The hub knows of a power cut, a freeze or a partition before the cluster does, so its report is considered first. The
current node is kept while no other is better.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import AsyncIterator, Callable, Sequence
from concurrent.futures import ThreadPoolExecutor

from ha.ccm.msg import GetMembership, MembershipEvent
from ha.client.source.workers import ask_if_running
from ha.mgmtd.node import Node
from ha.playground import faults
from ha.playground.faults import NodeFaults
from ha.playground.layout import Layout, PlaygroundError

log = logging.getLogger(__name__)

POLL_S = 0.15
ASK_TIMEOUT_MS = 500


def best_node(nodes: Sequence[NodeFaults], current: str, has_quorum: Callable[[str], bool]) -> str:
    """Return the running node to read from, or `current` if none runs."""
    running = {node.name for node in nodes if node.power == "on"}
    reach = {node.name: len(running.difference(node.cut_from)) for node in nodes if node.name in running}
    ranked = sorted(reach, key=lambda name: (2 * reach[name] <= len(nodes), name != current))
    in_majority = [name for name in ranked if 2 * reach[name] > len(nodes)]
    return next(filter(has_quorum, in_majority or ranked), ranked[0] if ranked else current)


class Chooser:
    """Keeps `node` on the best node of the playground."""

    def __init__(self, node: Node, place: Layout) -> None:
        self._node = node
        self._place = place
        self._thread = ThreadPoolExecutor(1, "chooser")
        self._last_error = ""

    @property
    def current(self) -> str:
        """The name of the chosen node."""
        return next(name for name in self._place.nodes if self._place.root(name) == self._node.root())

    async def review(self) -> list[NodeFaults]:
        """Choose now, and return the hub's report. Raises PlaygroundError."""
        return await asyncio.get_running_loop().run_in_executor(self._thread, self._review)

    @contextlib.asynccontextmanager
    async def running(self, _app: object) -> AsyncIterator[None]:
        """Review the choice continually. A lifespan hook."""
        await self._review_or_log()
        task = asyncio.create_task(self._follow())
        try:
            yield
        finally:
            task.cancel()

    async def _follow(self) -> None:
        while True:
            await asyncio.sleep(POLL_S)
            await self._review_or_log()

    async def _review_or_log(self) -> None:
        try:
            await self.review()
            self._last_error = ""
        except PlaygroundError as error:
            if str(error) != self._last_error:
                log.warning("still reading from %s: %s", self.current, error)
            self._last_error = str(error)

    def _review(self) -> list[NodeFaults]:
        nodes = faults.read(self._place)
        chosen = best_node(nodes, self.current, self._has_quorum)
        if chosen != self.current:
            log.info("reading from %s instead of %s", chosen, self.current)
            self._node.switch_to(self._place.root(chosen))
        return nodes

    def _has_quorum(self, name: str) -> bool:
        root = self._place.root(name)
        answer = ask_if_running(root, "ccm", MembershipEvent, lambda _: GetMembership(), ASK_TIMEOUT_MS, "mgmtd")
        return answer is not None and answer.view is not None and answer.view.quorate
