# SPDX-License-Identifier: GPL-2.0-or-later
"""Whether a group has quorum, counting the tie-breaker's answer, and whether a view is settled."""

from __future__ import annotations

from ha.ccm.core.context import Context
from ha.ccm.core.tie_breaker import TieBreaker
from ha.ccm.msg import View, lives


class ViewStatus:
    def __init__(self, context: Context, tie_breaker: TieBreaker | None) -> None:
        self.context = context
        self.tie_breaker = tie_breaker

    def has_quorum(self, group: tuple[str, ...]) -> bool:
        """Return True if the group has quorum by its own votes, or the tie-breaker has granted it to this node."""
        return self.context.quorate_alone(group) or (self.tie_breaker is not None and self.tie_breaker.wins(group))

    def is_settled(self) -> bool:
        """Return True if a view is installed and no membership change is in progress."""
        return (
            self.context.is_installed
            and self.context.state.view is not None
            and self.is_settled_on(self.context.state.view)
        )

    def is_settled_on(self, view: View) -> bool:
        """Return True if `view` matches the current group, whose nodes all hold it and promised no later one."""
        group = self.context.links.group()
        reports = self.context.links.reports()
        return (
            lives(view.members) == self.context.incarnations_of(group)
            and all(reports[node].view == view.id for node in group)
            and all(reports[node].promised == view.id.instance for node in group)
            and (group[0] != self.context.node or view.quorate == self.has_quorum(group))
            and view.node_list == self.context.node_list.version
        )
