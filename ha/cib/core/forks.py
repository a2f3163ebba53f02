# SPDX-License-Identifier: GPL-2.0-or-later
"""Reports a configuration that is discarded because quorum was forced without the node that had it.

Problem. A returning node's CIB is replaced at every join, and is usually just older. After forced quorum it may have
acknowledged changes that the cluster has never had. The versions do not show that, because both sides counted on.

Rule. The first entry with forced quorum records the CIB that it continues, as a Fork. A discarded CIB is *newer* if it
went beyond that one, with another configuration. Its node and the sender of the prevailing CIB both save it, under a
name for which `ha status` looks.

A quorum that needs a member with an empty disk is treated alike. That member may be new, or its disk may have been
wiped, together with changes that only absent nodes still have.
"""

from __future__ import annotations

from collections.abc import Set

from ha.ccm.msg import ViewId
from ha.cib.core.context import Context
from ha.cib.model.replica import Replica
from ha.cib.model.store import NEWER, KeepDropped
from ha.cib.msg import Discarded, Fork, Position


def fork_for(context: Context, replica: Replica, view: ViewId, blank: Set[str]) -> Fork | None:
    """Return the Fork for the opening entry of a ballot in `view`, or None if the members have every change.

    `blank` are the members that have never had the cluster's CIB.
    """
    known = context.view_of(view)
    if known is None or not context.quorate(view):
        return None
    # A change is on a majority. So one of the members has it, unless the other nodes could have been that majority.
    may_lack_changes = known.has_majority(known.votes.keys() - (set(known.names()) - blank))
    is_whole = known.votes.keys() <= set(known.names())
    is_fork = replica.predates_era_of(view) or (may_lack_changes and not is_whole and replica.state is not None)
    return Fork(view, replica.position()) if is_fork else None


def is_newer(discarded: Position, fork: Fork | None) -> bool:
    """Return True if a CIB has changes of the configuration that the side with forced quorum has missed."""
    if fork is None or discarded.state is None or discarded.state.view >= fork.view:
        return False
    base = fork.base
    is_later = base.state is None or (discarded.state, discarded.version) > (base.state, base.version)
    return is_later and discarded.configuration != base.configuration


def save_newer(context: Context, node: str, discarded: Discarded) -> None:
    """Save and report the newer CIB of `node`."""
    context.log(
        "error",
        f"{node} had a newer configuration (CIB {discarded.version}) when the cluster went on without it; its changes "
        "are not in effect. Saving it in a file, which `ha status` names",
    )
    context.execute(f"keep:{NEWER}-{node}", KeepDropped(discarded.version, discarded.xml.encode(), NEWER))
