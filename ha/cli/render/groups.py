# SPDX-License-Identifier: GPL-2.0-or-later
"""A node without a CRM, as `ha status` and `ha metrics` tell it: which of the two nodes runs which groups."""

from __future__ import annotations

from collections.abc import Iterator

from ha.cli.render.findings import told_findings
from ha.cli.render.metrics.openmetrics import Family
from ha.haresources.msg import GetHolding, GroupLine, Holding
from ha.ipc.client import Connection
from ha.root import Root

ANSWER_TIMEOUT_MS = 5_000
STATES = ("stopped", "starting", "running", "stopping", "failed", "stuck")


def ask(root: Root) -> Holding:
    """Raises NotConnected."""
    with Connection.open(root, "haresources", program="ha") as worker:
        answer = worker.ask(GetHolding(), ANSWER_TIMEOUT_MS)
        assert isinstance(answer, Holding), answer
        return answer


def place(holding: Holding, group: GroupLine) -> str:
    """The node on which the group runs, or may run; "" when none is known."""
    if group.state not in ("stopped", "failed"):
        return holding.node
    at_home = group.home == holding.peer
    held = ("all", "local") if at_home else ("all", "foreign")
    return holding.peer if holding.peer_hold in held else ""


def describe(holding: Holding) -> Iterator[str]:
    """The lines of `ha status`."""
    yield "two nodes without a CRM (haresources)"
    yield ""
    for name, state, hold in (
        (holding.node, "this node", holding.hold),
        (holding.peer, holding.peer_state, holding.peer_hold),
    ):
        running = ", ".join(group.key for group in holding.groups if place(holding, group) == name) or "-"
        yield f"  {name:<16} {state:<10} {hold:<11} {running}"
    nowhere = [group.key for group in holding.groups if not place(holding, group)]
    if nowhere:
        yield ""
        yield "  not running: " + ", ".join(nowhere)
    findings = list(problems(holding))
    yield from told_findings(findings)


def problems(holding: Holding) -> Iterator[tuple[str, str]]:
    """What is wrong, each with its remedy."""
    peer = holding.peer
    if holding.peer_state == "dead" and holding.phase == "waiting":
        remedy = f"make sure that it is off, then: hb_takeover --dead {peer}"
        if holding.can_fence:
            remedy = f"it is being fenced, again and again until that is confirmed (ha-log); if it cannot be: {remedy}"
        yield f"{peer} is lost and may still run its resources: they are started nowhere else", remedy
    elif holding.peer_state in ("dead", "left"):
        yield f"{peer} is {'lost' if holding.peer_state == 'dead' else 'stopped'}", "start Heartbeat there"
    elif holding.peer_state == "init":
        yield f"{peer} has not been heard yet", "wait (initdead of ha.cf); or start Heartbeat there"
    if not holding.can_fence:
        yield (
            f"nothing can fence {peer}: should it be lost, its resources wait for an operator",
            "write a stonith_host line into ha.cf: stonith -L lists the plug-ins",
        )
    for group in holding.groups:
        if group.state == "stuck":
            again = "supervisorctl -c /run/heartbeat/supervisorctl.conf restart haresources"
            yield f"{group.key} cannot be stopped", f"stop it by hand, then: {again}"
        elif group.state == "failed":
            yield f"{group.key} could not be started here", "the script's exit code is in ha-log"


def families_of(holding: Holding) -> Iterator[Family]:
    states = Family("ha_group_state", "A group of haresources on this node; one line a state, 1 for what holds.")
    places = Family("ha_group_runs", "On which node a group of haresources runs, in the label; 0 without one: nowhere.")
    for group in holding.groups:
        for state in STATES:
            states.add(state == group.state, group=group.key, home=group.home, state=state)
        where = place(holding, group)
        places.add(bool(where), group=group.key, home=group.home, node=where)
    peer = Family("ha_peer_is_there", "Whether the other node of a cluster without a CRM lives.")
    peer.add(holding.peer_state in ("up", "active"), node=holding.peer)
    yield from (states, places, peer)
