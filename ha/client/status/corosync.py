# SPDX-License-Identifier: GPL-2.0-or-later
"""Why a node on corosync has no membership or no quorum. Pure functions.

corosync counts the votes of its own daemons. The cluster has quorum only if corosync has, and enough of those nodes
also run the cluster manager. So the cause is found by comparing corosync's ring with the view.
"""

from __future__ import annotations

from collections.abc import Iterator

from msgspec import Struct

from ha.ccm.msg import RingStatus, View
from ha.client.problems import Problem, error
from ha.client.status.nodes import START


class Corosync(Struct, frozen=True):
    """What this node's ccm knows. It is empty for a CIB file, and while ccm does not answer."""

    ring: RingStatus | None = None
    view: View | None = None

    @property
    def has_third_vote(self) -> bool:
        """A corosync that has started alone may not count the device's vote among the expected ones."""
        return self.ring is not None and (self.ring.expected_votes > 2 or self.ring.has_device_vote)

    @property
    def lacks_votes(self) -> bool:
        return self.ring is not None and self.ring.total_votes < self.ring.quorum

    @property
    def is_chosen_by_device(self) -> bool:
        """True if the quorum device gives corosync quorum on this node alone."""
        ring = self.ring
        return ring is not None and ring.quorate and ring.has_device_vote and len(ring.nodes) == 1


def membership_problems(node: str, corosync: Corosync) -> Iterator[Problem]:
    """Yield an error if this node is in no view."""
    ring = corosync.ring
    if ring is None:
        return
    stale = "this node is not a member, so this status may be out of date"
    if ring.unavailable:
        remedy = "systemctl start corosync; if it fails: journalctl -u corosync"
        yield error("corosync-unavailable", [node], f"{stale}: {ring.unavailable}", remedy)
    elif corosync.view is None:
        cause = ring.withheld or "corosync runs, and the nodes have not agreed on a membership yet"
        text = f"{stale}: {cause}"
        yield error("not-a-member", [node], text, "wait a few seconds; if it persists, see: corosync-quorumtool -s")


def missing_quorum(corosync: Corosync) -> tuple[str, str]:
    """Return the cause of the missing quorum, or "" if it is unknown, and the remedy."""
    ring, view = corosync.ring, corosync.view
    if ring is None or view is None or ring.unavailable:
        return "", "start the missing nodes or repair the network; `corosync-quorumtool -s` shows the votes"
    absent = [name for name in view.votes if name not in view.names()]
    if ring.quorate and (idle := [name for name in absent if name in ring.nodes]):
        names = ", ".join(idle)
        return f"corosync has quorum, but the cluster manager does not run on {names}", f"on {names}: {START}"
    remedy = f"start {', '.join(absent)} or repair the network" if absent else "see: corosync-quorumtool -s"
    if ring.quorate and ring.withheld:
        return f"corosync has quorum, but {ring.withheld}", remedy
    if ring.quorate or not absent:
        return "" if ring.quorate else _votes(ring), remedy
    unblock = f"corosync-quorumtool -e {ring.total_votes}" if corosync.lacks_votes else "pcs quorum unblock"
    last_resort = f"{unblock}, then: ha membership go-on-without {' '.join(absent)}"
    return _votes(ring), f"{remedy}; if the missing nodes are permanently off: {last_resort}"


def _votes(ring: RingStatus) -> str:
    if not ring.expected_votes:
        return "corosync has not reported quorum"
    counted = f"corosync has {ring.total_votes} of {ring.expected_votes} votes"
    if ring.total_votes < ring.quorum:
        return f"{counted} and needs {ring.quorum}"
    return f"{counted}, but waits until it has seen all nodes (wait_for_all)"
