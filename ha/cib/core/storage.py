# SPDX-License-Identifier: GPL-2.0-or-later
"""The rules for how many disks must store a change before it is acknowledged (the durable configuration guarantee).

Problem. If a commit had to wait for every member, one full or broken disk would block the whole cluster.

Rule. A change counts as durable when it is on the disks of one of these sets of nodes:

* All members of the view. Every later view with quorum contains one of them.
* A majority of the whole cluster, for the same reason.
* One node of a two-node cluster. The other node has every change in memory before it is acknowledged, and cannot become
  CIB primary before its own disk has them all. After a power cut it has no quorum without the first node
  (`ha.ccm.core.quorum`).

Without quorum only the status is written, and durability is not guaranteed.
"""

from __future__ import annotations

from collections.abc import Collection

from ha.ccm.msg import View
from ha.cib.core.context import Context
from ha.cib.core.followers import Followers


class Disks:
    """The CIB primary's knowledge of which members can write to their disks."""

    def __init__(self, context: Context, followers: Followers) -> None:
        self._context = context
        self._followers = followers

    def errors(self) -> dict[str, str]:
        """Return the disk error of each member that has one, including this node."""
        errors = {node: peer.disk_error for node, peer in self._followers.members.items() if peer.disk_error}
        if self._context.disk_error:
            errors[self._context.node] = self._context.disk_error
        return errors

    def are_enough_to_commit(self) -> bool:
        """Return True if enough members have a working disk for a write to count as durable.

        That is all of them, a majority of the votes, or one node of a two-node cluster. A view without quorum always
        passes.
        """
        if not self.errors():
            return True
        view, working = self._view(), self._working()
        if view is None:
            return False
        return not view.quorate or view.has_majority(working) or _is_one_of_two(view, working)

    def sync_sources(self) -> set[str]:
        """Return the members among which a new CIB primary must look for the newest CIB.

        A majority with working disks has every acknowledged change, so copies that exist only in memory are ignored.
        Without such a majority, all members count.
        """
        view, working = self._view(), self._working()
        return working if view is not None and view.has_majority(working) else self._members()

    def _view(self) -> View | None:
        return self._context.view_of(self._followers.ballot.view)

    def _members(self) -> set[str]:
        return {self._context.node, *self._followers.members}

    def _working(self) -> set[str]:
        return self._members() - self.errors().keys()


def _is_one_of_two(view: View, working: Collection[str]) -> bool:
    """Return True if exactly one disk works in a cluster of two members with equal votes."""
    return len(view.votes) == len(view.members) == 2 and len(working) == 1 and len(set(view.votes.values())) == 1
