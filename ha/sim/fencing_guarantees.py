# SPDX-License-Identifier: GPL-2.0-or-later
"""The checker of who may fence."""

from __future__ import annotations

from ha.ccm.msg import View, ViewId
from ha.lib.machine import Effect, Fence
from ha.sim.agenda import SECOND
from ha.sim.guarantees import membership_event
from ha.sim.process import Process
from ha.sim.world import Violation, Watcher, World
from ha.stonith.model.execution import RunFenceAgent
from ha.stonith.model.records import Ticket, decode

SLACK_US = 2 * SECOND
"""For this long after a new view, a call may still rest on a proof of the previous one."""


class MajorityIsSpared(Watcher):
    """Checks single DC: no node outside the newest view with quorum fences one of its holders for a DC."""

    WORKERS = ("ccm", "stonithd")

    def __init__(self, world: World) -> None:
        self._world = world
        self._newest: View | None = None
        self._since_us = 0
        self._held: dict[str, ViewId | None] = {}

    def carrying_out(self, process: Process, effect: Effect) -> None:
        if isinstance(effect, Fence) and isinstance(effect.request, RunFenceAgent):
            self._check(process.host.name, decode(effect.request.ticket, Ticket))
        elif (event := membership_event(process, effect)) is not None:
            view = event.view
            self._held[process.host.name] = None if view is None else view.id
            if view is not None and view.quorate and (self._newest is None or self._newest.id < view.id):
                self._newest, self._since_us = view, self._world.agenda.now_us

    def _check(self, executor: str, ticket: Ticket) -> None:
        view, is_for_dc = self._newest, ticket.key.split()[1] == "crmd" and not ticket.key.endswith(" by hand")
        if view is None or ticket.action == "on" or not is_for_dc or executor in view.names():
            return
        if executor in self._world.switch.blocked:
            return  # a node that is fenced through storage cannot know that
        is_running = self._held.get(ticket.target) == view.id and self._world.nodes[ticket.target].powered
        if is_running and self._world.agenda.now_us - self._since_us > SLACK_US:
            text = f"{executor} fences {ticket.target}, which has quorum without it in view {view.id}"
            raise Violation("single DC", text)
