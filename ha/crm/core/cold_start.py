# SPDX-License-Identifier: GPL-2.0-or-later
"""When a cluster starts, how long the first nodes wait for the others: without that two of three would fence the third
while it is still starting.

A node waits once in its life. A crmd that was replaced since holds up nothing, although it has not seen them either.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

from ha.ccm.msg import View, lives
from ha.crm.core.context import Context
from ha.machine import Instant, Keep

if TYPE_CHECKING:
    from ha.crm.core.crmd import Crmd

OVER = "cold-start-over"
"""Name of the record: the life of the node in which initdead has passed."""


class ColdStart:
    def __init__(self, crmd: Crmd) -> None:
        self.crmd = crmd
        self.context: Context = crmd.context
        self._seen: set[str] = set()
        self._over_in = self._over_before = ""

    def began(self, persisted: Mapping[str, bytes]) -> None:
        self._over_in = self._over_before = persisted.get(OVER, b"").decode("utf-8", "replace")
        self.context.arm("cold-start", self.context.settings.initdead_ms)

    def saw(self, view: View) -> None:
        self._seen |= set(view.names())

    def fired(self) -> None:
        """initdead has passed since this crmd began."""
        life = self._life
        if not life:
            self.context.arm("cold-start", self.context.settings.initdead_ms)
        elif life != self._over_in:
            self._over_in = life
            self.context.out.append(Keep(OVER, life.encode()))

    @property
    def _life(self) -> str:
        view = self.context.view
        return lives(view.members).get(self.context.node, "") if view is not None else ""

    def unseen(self) -> list[str]:
        """Nodes that may just be starting: never in a view nor lost from one since this crmd began, and not known to
        be out. A status that says they are in is from before the whole cluster stopped."""
        known = self.crmd.status.copy.nodes
        names = dict.fromkeys((*self.context.nodes, *known))
        return [
            n
            for n in names
            if n not in self._seen
            and n not in self.crmd.takeover_grace.losses
            and (n not in known or (known[n].in_cluster and not known[n].left_alone))
        ]

    def has_never_met(self, node: str) -> bool:
        """Whether all that is known of the node may have been read from a disk, when this one started."""
        return node not in self._seen and self._over_before != self._life

    def hold_until(self) -> Instant:
        """Until when scheduling waits for the unseen."""
        if (self._over_in and self._life == self._over_in) or not self.unseen():
            return 0
        return self.context.started_at + self.context.settings.initdead_ms
