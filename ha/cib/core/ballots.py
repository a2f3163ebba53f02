# SPDX-License-Identifier: GPL-2.0-or-later
"""The numbers that order CIB primaries and their CIBs: ballot rounds, ranks of copies, and opening versions."""

from __future__ import annotations

import zlib
from collections.abc import Collection

from ha.ccm.msg import ViewId
from ha.cib.core.context import Context
from ha.cib.core.followers import MAX_IN_FLIGHT
from ha.cib.model.replica import Replica
from ha.cib.msg import Ballot, Version
from ha.lib.machine import Instant

_NO_BALLOT = Ballot(ViewId(-1, ""), 0, "")


def round_after(last: int, now: Instant) -> int:
    """Return a ballot round above `last`, with the time in its low bits.

    The time keeps a restarted worker from reusing a round whose promise a failing disk did not store.
    """
    return ((last >> 32) + 1) << 32 | (now & 0xFFFFFFFF)


def rank(state: Ballot | None, status_only: Ballot | None, version: Version) -> tuple[Ballot, Ballot, Version]:
    """Return a sort key under which the newest copy of the CIB is the greatest.

    The ballot of the last entry written with quorum, `state`, counts first. A later status-only ballot comes next,
    because its DC has acted on that status. The version breaks ties.
    """
    return state or _NO_BALLOT, status_only or _NO_BALLOT, version


def opening_version(context: Context, replica: Replica, view: ViewId, members: Collection[str]) -> Version:
    """Return the CIB version for the first entry of a ballot, chosen so that no other partition can use it.

    With quorum it is the next epoch. If an operator has forced quorum, admin_epoch rises too, because the absent nodes
    may have used that epoch.

    Partitions without quorum keep the epoch. Each takes its own range of num_updates, derived from the view and its
    members, so that CIBs of equal version are always identical. A worker with a failing disk cannot know which
    versions it had proposed before a restart. It therefore skips MAX_IN_FLIGHT numbers, and varies its start by time.
    """
    current = replica.document.version
    if context.quorate(view):
        return Version(current.admin_epoch + replica.predates_era_of(view), current.epoch + 1, 0)
    names = sorted(str(node.get("uname")) for node in replica.document.root.iterfind("configuration/nodes/*"))
    first = min(members)
    if first in names:
        slot, slots = names.index(first), len(names)
    else:
        slot, slots = zlib.crc32(first.encode()) % 2**20, 2**20
    opening = (view.instance * slots + slot + 1) * 1_000_000
    if context.disk_error:
        opening += context.now % 900 * 1_000
    return Version(current.admin_epoch, current.epoch, max(current.num_updates + 1 + MAX_IN_FLIGHT, opening))
