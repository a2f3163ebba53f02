# SPDX-License-Identifier: GPL-2.0-or-later
"""The crmd: the brain of a node, and as DC of the cluster.

membership      views, as ccm tells them
election        which member is DC of a view
engines         PE and TE, which run where the DC is
join            how the others become its members
ground          the DC's CIB: leading it, writing, hearing of changes
status          who is in and what ran where, into the CIB
failures        fail counts, through attrd
restarts        which resources keep restarting
cold_start      how long the first nodes wait for the others
takeover_grace  when a node that fell out counts as lost (P1)
pledges         what it stops until then (P1)
departures      what follows when it has left, is lost, or is fenced
scheduling      when the policy engine is asked
transition      orders of a running transition, and their results
migrations      where a resource that moves live may be (P1)
vetoes          starts that the DC refuses, whatever the graph says (P1)
fencing         who is shot, and when that is believed
clean_ups       histories to be forgotten
alerts          whom to tell of what happened
orders          a member's side: the LRM's work for the DC
shutdown        leaving in good order
sbd_guard       no starts on a node without the sbd daemon that its fence device needs
watchdog_lease  for how long the node may go on without being reset (P1)
requests        what programs ask
waits           what the DC is waiting for, in words (P8)
enrolment       nodes that are added and deleted
timeline        what took how long
fsm             the state that tools show

crmd            the Machine: each event goes to the part that is named for it
"""

from __future__ import annotations

from ha.crm.core.context import Settings
from ha.crm.core.crmd import Crmd
from ha.crm.model import FEATURE_SET

DEFAULT_DEADTIME_MS = 1_000
DEFAULT_INITDEAD_MS = 30_000


def build(
    *,
    node: str,
    nodes: tuple[str, ...],
    deadtime_ms: int = DEFAULT_DEADTIME_MS,
    initdead_ms: int = DEFAULT_INITDEAD_MS,
    feature_set: str = FEATURE_SET,
    has_tie_breaker: bool = False,
    tie_breaker_wait_ms: int = 0,
    least_deadtime_ms: int = 0,
) -> Crmd:
    """The crmd of `node`; `nodes` are those of ha.cf in its order, until there is a view; times are ha.cf's."""
    return Crmd(
        Settings(
            node=node, nodes=nodes, deadtime_ms=deadtime_ms, initdead_ms=initdead_ms, feature_set=feature_set,
            has_tie_breaker=has_tie_breaker, tie_breaker_wait_ms=tie_breaker_wait_ms,
            least_deadtime_ms=least_deadtime_ms,
        )
    )  # fmt: skip


__all__ = ["Crmd", "build"]
