# SPDX-License-Identifier: GPL-2.0-or-later
"""Checkers that ccm does not pass on a quorum that corosync reports, but that is unsafe to act on.

`OneQuorum` covers the third case, in which `two_node` gives quorum to both halves.
"""

from __future__ import annotations

from msgspec import Struct

from ha.ccm.msg import View, ViewId
from ha.corosync.model.settings import Settings
from ha.lib.machine import Effect
from ha.sim.agenda import MS, Agenda
from ha.sim.guarantees import membership_event
from ha.sim.process import Process
from ha.sim.world import Violation, Watcher

POLLS_PER_DEADTIME = 5


class MembersHaveTheVotes(Watcher):
    """Checks durable configuration: the members of a quorate view have the votes, not corosyncs without workers.

    Exactly half of the votes may be enough, because corosync breaks the tie.
    """

    WORKERS = ("ccm",)

    def __init__(self, settings: Settings) -> None:
        self._votes = settings.votes()

    def carrying_out(self, process: Process, effect: Effect) -> None:
        event = membership_event(process, effect)
        if event is None or event.view is None or not event.view.quorate:
            return
        votes, total = sum(self._votes[name] for name in event.view.names()), sum(self._votes.values())
        if 2 * votes < total:
            raise Violation("durable configuration", f"{event.view.names()} has quorum with {votes} of {total} votes")


class _Claim(Struct):
    """A ccm's report of quorum, which it has not withdrawn or put in doubt."""

    view: ViewId
    outdated_polls: int = 0
    """For how many polls in a row the ccm has been running although a later quorate view excludes its node."""


class NoOutdatedQuorum(Watcher):
    """Checks single DC: a running ccm reports doubt within a deadtime once a later quorate view excludes its node.

    corosync itself takes longer after a thaw, and while it waits for a quorum device.
    """

    WORKERS = ("ccm",)

    def __init__(self, agenda: Agenda, settings: Settings) -> None:
        self._agenda = agenda
        self._deadtime_us = settings.deadtime_ms * MS
        self._claims: dict[Process, _Claim] = {}
        self._seen: set[ViewId] = set()
        self._newest: View | None = None
        """The quorate view that was first reported last. Ids do not order the views of halves that never met."""
        self.armed = True
        self._poll()

    def carrying_out(self, process: Process, effect: Effect) -> None:
        event = membership_event(process, effect)
        if event is None:
            return
        if event.view is None or not event.view.quorate or event.event == "NOT_PRIMARY":
            self._claims.pop(process, None)
            return
        self._claims.setdefault(process, _Claim(event.view.id)).view = event.view.id
        if event.view.id not in self._seen:
            self._seen.add(event.view.id)
            self._newest = event.view

    def _poll(self) -> None:
        newest = self._newest
        for process, claim in self._claims.items():
            assert newest is not None
            is_running = process.alive and not process.frozen and not process.host.paused
            is_outdated = claim.view < newest.id and process.host.name not in newest.names()
            claim.outdated_polls = claim.outdated_polls + 1 if is_running and is_outdated else 0
            if self.armed and claim.outdated_polls > POLLS_PER_DEADTIME:
                raise Violation("single DC", f"{process!r} still claims quorum, although view {newest.id} excludes it")
        self._agenda.after(self._deadtime_us // POLLS_PER_DEADTIME, self._poll)
