# SPDX-License-Identifier: GPL-2.0-or-later
"""What the DC does when a node has left, is lost, or is fenced. When that is so, `takeover_grace` and `fencing` say."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ha.attrd.msg import ClearNode
from ha.crm.core.context import Context
from ha.crm.model.status import SHUTDOWN

if TYPE_CHECKING:
    from ha.crm.core.crmd import Crmd


class Departures:
    def __init__(self, crmd: Crmd) -> None:
        self.crmd = crmd
        self.context: Context = crmd.context

    def node_left(self, node: str) -> None:
        self.crmd.migrations.source_is_down(node)
        self.crmd.status.recall(node)
        if left_behind := self.crmd.status.left_behind(node):
            changed = self.crmd.status.set_awaited(node, f"it left {', '.join(left_behind)} running", expected="down")
        else:
            changed = self.crmd.status.set_left(node)
        if changed:
            self.context.note("notice", f"{node} has shut down cleanly")
            self.crmd.status.copy.drop_transient(node)
            self.context.send("attrd", ClearNode(node=node))
            self._gone(node, f"{node} has left")

    def node_lost(self, node: str, why: str) -> None:
        self.context.note("warning", f"treating {node} as lost: {why}")
        changed = self.crmd.status.set_lost(node)
        self.lost_while_leaving(node)
        if changed:
            self._gone(node, f"{node} is lost")

    def shutdown_seen(self, node: str) -> None:
        """Somebody has set the node's attribute `shutdown`."""
        record = self.crmd.status.copy.nodes.get(node)
        if record is not None:
            record.shutting_down = True
            if record.is_lost or record.is_awaited:
                self.lost_while_leaving(node)

    def lost_while_leaving(self, node: str) -> None:
        """Such a node has not left (P1): with `shutdown` set it would not be fenced. When it is back, it asks again."""
        if self.call_off_shutdown(node):
            self.context.note("warning", f"{node} was lost during its shutdown: its resources may still be running")

    def call_off_shutdown(self, node: str) -> bool:
        """Whether there was one."""
        if not self.crmd.status.copy.drop_shutdown(node):
            return False
        self.crmd.failures.set(node, SHUTDOWN, None)
        self.crmd.status.flush()
        return True

    def node_fenced(self, node: str) -> None:
        """Not news for a running transition: it ordered the fence, or the change of quorum tells. But it may have
        left alone what was in maintenance there, or blocked."""
        self.crmd.scheduling.follow_up = f"{node} was fenced"
        self.crmd.takeover_grace.confirmed_down(node)
        self.crmd.migrations.source_is_down(node)
        self.crmd.status.set_fenced(node)
        self.crmd.status.flush()
        self.context.send("attrd", ClearNode(node=node))
        self.crmd.transition.node_lost(node)
        self.crmd.clean_ups.node_lost(node)

    def _gone(self, node: str, why: str) -> None:
        self.crmd.failures.node_gone()
        self.crmd.transition.node_lost(node)
        self.crmd.clean_ups.node_lost(node)
        self.crmd.scheduling.news(why)
