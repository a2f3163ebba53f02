# SPDX-License-Identifier: GPL-2.0-or-later
"""Which nodes fence themselves by a watchdog, and how long after their loss they are reset: by their own word.

A word counts for one life of a node. It is durable, and those who come hear of nodes that are absent: what the latest
view knew that had the node is true. So a cluster that starts anew without a node still knows of its watchdog, and a
node that has come back without one is never taken for reset (P1). Where no node was ever armed, nothing is said.
"""

from __future__ import annotations

from msgspec.structs import replace

from ha.ccm.msg import View, ViewId, lives
from ha.machine import Outbox, Persist, Remote
from ha.stonith.core.cluster import EVERY_STONITHD
from ha.stonith.model.records import WATCHDOGS, KnownWatchdogs, RecordError, decode, encode
from ha.stonith.msg import SelfFencer, SelfFencers


class Watchdogs:
    def __init__(self, outbox: Outbox, node: str) -> None:
        self._outbox = outbox
        self._node = node
        self._known: dict[str, SelfFencer] = {}
        self._members: dict[str, str] = {}  # node -> life
        self._view: ViewId | None = None
        self._own_ms = 0

    def restore(self, data: bytes | None) -> None:
        if data is None:
            return
        try:
            self._known = {known.node: known for known in decode(data, KnownWatchdogs).known}
        except RecordError as error:
            self._outbox.log("error", f"cannot read which nodes fence themselves: {error}")
            return

    # What is known ---------------------------------------------------------------------------------------------------

    def wait_ms(self, node: str) -> int:
        """How long after its loss the node has been reset for sure; 0: that is not known."""
        known = self._known.get(node)
        return known.wait_ms if known is not None else 0

    def armed(self) -> dict[str, int]:
        return {node: known.wait_ms for node, known in sorted(self._known.items()) if known.wait_ms}

    # Who says so -----------------------------------------------------------------------------------------------------

    def own(self, wait_ms: int) -> None:
        """The crmd here knows whether this node's watchdog can be counted on."""
        if wait_ms == self._own_ms:
            return
        self._own_ms = wait_ms
        if self._view is None:
            return
        self._learn([SelfFencer(self._node, self._members[self._node], self._view, wait_ms)])
        self._outbox.send(EVERY_STONITHD, SelfFencers(known=[self._known[self._node]]))

    def new_view(self, view: View) -> None:
        former, self._members = self._members, lives(view.members)
        is_new, self._view = view.id != self._view, view.id
        news = [
            SelfFencer(node, life, view.id, self._own_ms if node == self._node else 0)
            for node, life in self._members.items()
            if node not in former or former[node] != life or node == self._node
        ]
        # The others' words hold in this view too. Else a newcomer that has not heard them would seem to know better,
        # and the next stonithd here would take them for words of the past.
        held = [
            replace(each, view=max(view.id, each.view)) for each in self._known.values() if each.node in self._members
        ]
        # A newcomer may have spoken before our ccm did.
        self._learn([*held, *(each for each in news if not self._has_said(each))])
        if not is_new or not self.armed():
            return
        # Also to the same members: they may have had a view without us since, and take us for a newcomer.
        self._outbox.send(EVERY_STONITHD, self.report())

    def _has_said(self, newcomer: SelfFencer) -> bool:
        known = self._known.get(newcomer.node)
        is_other = newcomer.node != self._node
        return is_other and known is not None and known.life == newcomer.life and known.view >= newcomer.view

    def report(self) -> SelfFencers:
        """This node's word, and what was known last of those who are absent."""
        return SelfFencers(known=[each for node, each in sorted(self._known.items())
                                  if node == self._node or node not in self._members])  # fmt: skip

    def heard(self, sender: str, message: SelfFencers) -> None:
        """A sender that knows less of somebody is told."""
        stale = [each for each in message.known if each.node not in (sender, self._node) and self._knows_better(each)]
        if stale:
            self._outbox.send(Remote(sender, "stonithd"), self.report())
        self._learn([each for each in message.known if self._is_news(sender, each)])

    def _knows_better(self, said: SelfFencer) -> bool:
        known = self._known.get(said.node)
        return known is not None and known.view > said.view and known.wait_ms != said.wait_ms

    def _is_news(self, sender: str, said: SelfFencer) -> bool:
        known = self._known.get(said.node)
        if said.node == self._node or (said.node in self._members and said.node != sender):
            return False  # who can speak for itself does
        if known is None or said.view > known.view:
            return True
        if said.node == sender:
            return said.view == known.view or said.life == known.life
        return said.view == known.view and said.wait_ms > known.wait_ms

    def _learn(self, news: list[SelfFencer]) -> None:
        before, was_armed = dict(self._known), self.armed()
        self._known.update({each.node: each for each in news})
        if before == self._known or not (was_armed or self.armed()):
            return
        known = [self._known[node] for node in sorted(self._known)]
        self._outbox.emit(Persist(WATCHDOGS, encode(KnownWatchdogs(known))))
