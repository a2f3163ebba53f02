# SPDX-License-Identifier: GPL-2.0-or-later
"""How many disks must store a change before it is acknowledged (the durable configuration guarantee).

Problem. If a commit had to wait for every member, one full or broken disk would block the whole cluster.

Rule. A change counts as durable when it is on the disks of one of these sets of nodes:

* All members of the view. Every later view with quorum contains one of them.
* A majority of the whole cluster, for the same reason.
* One node of a two-node cluster. The other node has every change in memory before it is acknowledged, and accepts no
  further one before its own disk has them all. After a power cut it has no quorum without the first node
  (`ha.ccm.model.quorum`).
"""

from __future__ import annotations

from collections.abc import Set

from ha.ccm.msg import View


def are_enough_disks(view: View, members: Set[str], failing: Set[str]) -> bool:
    """Return True if these members can store a change durably, by the votes of `view`, without the failing disks."""
    working = members - failing
    is_pair = len(view.votes) == len(members) == 2 and len(set(view.votes.values())) == 1
    return working == members or view.has_majority(working) or (is_pair and len(working) == 1)
