# SPDX-License-Identifier: GPL-2.0-or-later
"""The problems of a DC that makes no progress."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec.structs import replace

from ha.client.problems import Problem, error, warning
from ha.client.status.observations import Observations
from ha.crm.model import stalls as causes
from ha.crm.msg import Stall

AWAITED = {
    causes.REPLICATION: "the cib of {node} to acknowledge a change",
    causes.JOIN: "{node} to report which resources run there",
    causes.ACTION: "{node} to answer an action",
    causes.CIB: "its own cib",
    causes.PENGINE: "its own scheduler (pengine)",
    causes.TENGINE: "its own transition engine (tengine)",
    causes.STORAGE: "the CIB to be stored on enough nodes",
    causes.MEMBERSHIP: "the cluster layer to confirm the members",
    causes.UNKNOWN: "a scheduler run to begin",
}
CONSEQUENCE = "no failure is recovered meanwhile"


def stall_problems(observed: Observations) -> Iterator[Problem]:
    """Yield a problem for each stall of the DC. If the DC does not answer, use what the other members wait for."""
    states = [observed.dc] if observed.dc else [each.state for each in observed.reports.values() if each.state]
    for state in states:
        yield from (_problem(state.node, stall) for stall in state.stalls)


def _problem(reporter: str, stall: Stall) -> Problem:
    node, time = stall.node, f"{stall.for_ms // 1000} s"
    remedy = f"look for a worker that keeps restarting or a faulty network; run on {node}: ha log show"
    if stall.cause == causes.LAGGING:
        text = f"the cib of {node} does not keep up, so the other nodes store changes without it"
        return replace(warning("cib-lagging", [node], text, remedy), check="workers")
    if stall.cause == causes.ELECTION:
        text = f"{reporter} has waited {time} for a DC to be elected"
    elif stall.cause == causes.DC:
        text = f"the DC {node} has not acknowledged a result from {reporter} for {time}"
    else:
        awaited = AWAITED.get(stall.cause, "{node}").format(node=node)
        text = f"the DC {reporter} has made no progress for {time}: it waits for {awaited}"
    found = error("no-progress", [stall.cause, reporter, node], f"{text}; {CONSEQUENCE}", remedy)
    return replace(found, check="scheduler")
