# SPDX-License-Identifier: GPL-2.0-or-later
"""Which member should stand for election."""

from __future__ import annotations

from collections import deque

from ha.crm.core.member.feature_sets import FeatureSets
from ha.crm.core.member.membership import Membership
from ha.crm.core.member.shutdown import Shutdown
from ha.lib.machine import Instant

DC_RESTARTS, DC_RESTARTS_WITHIN_MS = 5, 60_000
"""A DC whose crmd restarts this often may never get as far as a recovery."""


class Ranking:
    """Orders the members by their claim to be the DC: the oldest feature set first, then by seniority."""

    def __init__(self, node: str, membership: Membership, feature_sets: FeatureSets, shutdown: Shutdown) -> None:
        self._node, self._membership, self._feature_sets, self._shutdown = node, membership, feature_sets, shutdown
        self._skipped: set[str] = set()
        """Members that failed to stand, or withdrew, in this view."""
        self._steps_aside = False
        self._gives_way = False
        self._restarts: dict[str, deque[Instant]] = {}
        self._unstable: set[str] = set()
        """Members whose crmd has restarted too often as the DC of this view."""

    def on_new_view(self) -> None:
        self._skipped, self._steps_aside, self._gives_way = set(), False, False
        self._restarts, self._unstable = {}, set()

    def on_dc_restart(self, node: str, now: Instant) -> None:
        times = self._restarts.setdefault(node, deque(maxlen=DC_RESTARTS))
        times.append(now)
        if len(times) == DC_RESTARTS and now - times[0] < DC_RESTARTS_WITHIN_MS:
            self._unstable.add(node)

    def give_way(self) -> bool:
        """Prefer all other members for the rest of this view. Return False if none can stand.

        Members that have given way get another turn, because they may have recovered.
        """
        others = [node for node in self._membership.other_members if node not in self._unstable]
        if all(map(self._membership.is_reported_down, others)):
            return False
        self._skipped, self._gives_way = set(), True
        return True

    def favourite(self, previous_dc: str = "") -> str:
        """Return the member that should stand, or "". The previous DC stands again, and hands over later if it must."""
        best, members = "", self._membership.members
        if previous_dc in members and self.is_eligible(previous_dc):
            return previous_dc
        for node in members:
            if self.is_eligible(node) and (not best or self._feature_sets.is_older(node, best)):
                best = node
        return best

    def outranks(self, node: str, other: str) -> bool:
        """Return True if `other` must withdraw when both members stand."""
        if self._feature_sets.is_older(node, other) or self._feature_sets.is_older(other, node):
            return self._feature_sets.is_older(node, other)
        return self._membership.members.index(node) < self._membership.members.index(other)

    def skip(self, node: str) -> None:
        self._skipped.add(node)

    def readmit(self, node: str) -> None:
        self._skipped.discard(node)

    def skip_silent_favourite(self) -> str:
        """Skip the favourite and return it. Once all other members are skipped, they all get another chance."""
        favourite = self.favourite()
        self._skipped.add(favourite)
        self._gives_way = False
        if self._skipped.issuperset(self._membership.other_members):
            self._skipped = {favourite}
        return favourite

    def step_aside(self) -> bool:
        """Prefer members with a newer feature set for the rest of this view. Return False if there is none.

        A member that has handed the role to this node counts as skipped, so the newer ones get one more turn.
        """
        if not self._steps_aside:
            self._skipped = {node for node in self._skipped if not self._feature_sets.is_older(self._node, node)}
        has_newer_member = self._has_newer_member()
        self._steps_aside |= has_newer_member
        return has_newer_member

    def is_eligible(self, node: str) -> bool:
        if node == self._node:
            if self._gives_way and any(map(self.is_eligible, self._membership.other_members)):
                return False
            return not self._shutdown.has_left and not (self._steps_aside and self._has_newer_member())
        return not (node in self._skipped or node in self._unstable or self._membership.is_reported_down(node))

    def _has_newer_member(self) -> bool:
        members = self._membership.other_members
        return any(self._feature_sets.is_older(self._node, node) and self.is_eligible(node) for node in members)
