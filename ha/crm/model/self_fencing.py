# SPDX-License-Identifier: GPL-2.0-or-later
"""How long the peers of a lost node must wait for its watchdog, and whether a planned stop ends quorum.

docs/internals/timing.md derives the formula.
"""

from __future__ import annotations

from collections.abc import Collection
from enum import Enum, auto

from ha.apphbd.msg import LEASE_MS
from ha.ccm.msg import View
from ha.crm.model.takeover import HUNG_WORKER_MS, detection_skew_ms

MARGIN_MS = 500
"""A margin for clock drift between machines, the watchdog's rounding, and the last write to the watchdog."""

AUTO_FACTOR = 2
"""A negative stonith-watchdog-timeout means this multiple of the watchdog's timeout, as in Pacemaker 2.1."""


def wait_of(option_ms: int, watchdog_timeout_ms: int) -> int:
    """Return the wait that `stonith-watchdog-timeout` sets for a node with this watchdog. 0 means no self-fencing."""
    return AUTO_FACTOR * watchdog_timeout_ms if option_ms < 0 else option_ms


def least_corosync_timeout_ms(deadtime_ms: int, device_wait_ms: int) -> int:
    """Return the shortest watchdog timeout with which a node on corosync outlives the loss of a peer.

    corosync delivers nothing until it has a new ring and the quorum device has voted. Meanwhile the survivors cannot
    know that they have quorum, and do not renew their leases.
    """
    return deadtime_ms + device_wait_ms


def proof_lifetime_ms(deadtime_ms: int, tie_breaker_wait_ms: int = 0, least_deadtime_ms: int = 0) -> int:
    """Return how long a node may feed its watchdog after a quorum has last counted it as a member.

    That is long enough for a healthy node to lose a peer, ask the tie-breaker and replace a hung worker, and to have
    LEASE_MS left.
    """
    skew_ms = detection_skew_ms(deadtime_ms, tie_breaker_wait_ms) - (least_deadtime_ms or deadtime_ms)
    return skew_ms + HUNG_WORKER_MS + LEASE_MS


def least_wait_ms(
    deadtime_ms: int, watchdog_timeout_ms: int, tie_breaker_wait_ms: int = 0, least_deadtime_ms: int = 0
) -> int:
    """Return the smallest safe stonith-watchdog-timeout.

    The peers begin to wait when they install a view without the node, which is after its last proof. Its watchdog is
    last fed when that proof expires, and resets it after `watchdog_timeout_ms`.
    """
    return proof_lifetime_ms(deadtime_ms, tie_breaker_wait_ms, least_deadtime_ms) + watchdog_timeout_ms + MARGIN_MS


class Outlook(Enum):
    """What becomes of quorum when some members shut down."""

    KEPT = auto()
    ARBITRATED = auto()
    """Half of the votes stay, and keep quorum as long as the tie-breaker or quorum device works."""
    UNKNOWN = auto()
    """Half of the votes stay, and keep quorum if corosync keeps running on a node that leaves."""
    LOST = auto()


def quorum_outlook(
    view: View,
    staying: Collection[str],
    *,
    is_pair: bool,
    has_tie_breaker: bool,
    needs_senior: bool,
    is_on_corosync: bool,
) -> Outlook:
    """Return what becomes of quorum if all members but `staying` shut down cleanly.

    With `needs_senior`, the tie-breaker is a ping node, which votes only for the half with the longest-standing member.
    """
    if is_pair or view.has_majority(staying):
        return Outlook.KEPT  # the last of a pair has quorum alone
    if view.has_majority([node for node in view.votes if node not in staying]):
        return Outlook.LOST
    if has_tie_breaker:
        return Outlook.LOST if needs_senior and view.members[0].node not in staying else Outlook.ARBITRATED
    return Outlook.UNKNOWN if is_on_corosync else Outlook.LOST
