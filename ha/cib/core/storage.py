# SPDX-License-Identifier: GPL-2.0-or-later
"""Which members can store a change, and what the CIB primary does when they are too few (`ha.cib.model.durability`).

Problem. All disks may fill at once. A primary that waited for them would leave the cluster without a DC, so that no
failed resource or node is recovered.

Rule. With too few working disks, a ballot is *status-only*. Like one without quorum, it refuses changes of the
configuration and does not raise the rank of the CIB, so it needs no durable promises, and can displace no acknowledged
change. The primary starts a new ballot when enough disks work again.
"""

from __future__ import annotations

from ha.ccm.msg import View
from ha.cib.core.context import Context
from ha.cib.core.followers import Followers
from ha.cib.model.durability import are_enough_disks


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

        A view without quorum always passes: only the status is written, and durability is not guaranteed.
        """
        if not (failing := self.errors().keys()):
            return True
        view = self._view()
        return view is not None and (not view.quorate or are_enough_disks(view, self._members(), failing))

    def needs_new_ballot(self) -> bool:
        """Return True if a status-only ballot is no longer needed, or if one must get the status past a change of the
        configuration that cannot be committed.
        """
        if self._context.is_status_only:
            return self.are_enough_to_commit()
        return self._followers.first_uncommitted_configuration() is not None and self.are_too_few()

    def are_too_few(self) -> bool:
        """Return True if the ballot's view is known, and has too few working disks."""
        return self._view() is not None and not self.are_enough_to_commit()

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
