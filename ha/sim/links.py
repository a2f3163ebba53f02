# SPDX-License-Identifier: GPL-2.0-or-later
"""Simulated Unix sockets between the workers of a node.

A link is established soon after both ends exist, and delivers bytes in order. When one end dies, the other first
receives what was already sent, and then Lost.
"""

from __future__ import annotations

from typing import Protocol

from ha.lib.machine import Event, Local, Lost
from ha.sim.agenda import Agenda

DIAL_US = 1_000
"""The time to establish a link, including Hello and Welcome."""

CARRY_US = 30
"""The time from a write at one end to the event at the other."""


class Endpoint(Protocol):
    """A process, as one end of a link."""

    name: str
    alive: bool

    def post(self, event: Event | tuple[Local, bytes]) -> None: ...
    def linked(self, connection: Connection, peer: str) -> None: ...
    def unlinked(self, peer: str) -> None: ...


class Connection:
    """One link between two workers. After `hang_up`, a restarted worker gets a new Connection."""

    __slots__ = ("_agenda", "_arrives_us", "dialler", "listener")

    def __init__(self, agenda: Agenda, dialler: Endpoint, listener: Endpoint) -> None:
        self._agenda = agenda
        self.dialler = dialler
        self.listener = listener
        self._arrives_us = {dialler.name: 0, listener.name: 0}
        self._agenda.after(DIAL_US, self._stand)

    def _stand(self) -> None:
        if self.dialler.alive and self.listener.alive:
            self.listener.linked(self, self.dialler.name)
            if self.dialler.alive:
                self.dialler.linked(self, self.listener.name)

    def other(self, end: Endpoint) -> Endpoint:
        return self.listener if end is self.dialler else self.dialler

    def send(self, sender: Endpoint, data: bytes) -> None:
        target = self.other(sender)
        self._agenda.at(self._arrival(sender), lambda: target.post((Local(sender.name), data)))

    def hang_up(self, end: Endpoint) -> None:
        """Close the link because the process `end` has died."""
        survivor = self.other(end)
        survivor.unlinked(end.name)
        if survivor.alive:
            self._agenda.at(self._arrival(end), lambda: survivor.post(Lost(Local(end.name))))

    def _arrival(self, sender: Endpoint) -> int:
        """Return when the sender's next message arrives, which is never before its previous one."""
        at_us = max(self._agenda.now_us + CARRY_US, self._arrives_us[sender.name])
        self._arrives_us[sender.name] = at_us
        return at_us
