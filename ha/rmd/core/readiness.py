# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides when the start of the node's workers is complete, which ends `systemctl start` and `rmd --reload`.

Problem. A worker sends its first heartbeat before its first step, and may die in that step. Another may never become
ready, and the start would then hold up the boot for ever.

Rule. The start is complete once every process that starts with the node has run for a moment. At START_TIMEOUT_MS it is
complete without those that have not. Peers and quorum play no part.
"""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct

from ha.lib.machine import Instant
from ha.rmd.core.restarts import WELL_MS
from ha.rmd.model.timeouts import START_TIMEOUT_MS

SETTLE_MS = 200
"""How long a process must have been ready. One that has died before must have been ready for WELL_MS."""


class Starter(Struct, frozen=True):
    """A worker or program that starts with the node."""

    is_wanted: bool
    """It is running, or rmd will start it again."""
    ready_since: Instant | None
    """None unless it is running."""
    has_died: bool = False


def complete_at(starters: Sequence[Starter], begun: Instant, *, settles: bool) -> Instant:
    """Return when the start is complete if nothing changes. Without `settles`, a process counts as soon as it runs."""
    timeout = begun + START_TIMEOUT_MS
    moments = [begun]
    for starter in starters:
        if starter.ready_since is not None:
            moments.append(starter.ready_since + ((WELL_MS if starter.has_died else SETTLE_MS) if settles else 0))
        elif starter.is_wanted:
            return timeout
    return min(timeout, max(moments))
