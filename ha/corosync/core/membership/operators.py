# SPDX-License-Identifier: GPL-2.0-or-later
"""The answers to an operator's commands: forcing quorum, changing the node list, and showing corosync's state."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Set

from msgspec.structs import replace

from ha.ccm.msg import (
    ChangeNodes,
    DeviceVote,
    GoingOn,
    GoOnWithout,
    NodesChanged,
    RingStatus,
    Voting,
    next_era,
)
from ha.corosync.core.membership.agreement import Agreement
from ha.corosync.core.membership.context import Context
from ha.corosync.core.membership.ring import Ring
from ha.corosync.core.membership.views import Views
from ha.corosync.model import quorum
from ha.corosync.model.api import Votes
from ha.corosync.model.settings import Settings
from ha.corosync.model.standing import Standing


def change_nodes(request: ChangeNodes, votes: Mapping[str, int]) -> NodesChanged:
    """Grant a change that corosync's node list has already, and refuse any other."""
    if votes and (request.node in votes) == (request.change == "add"):
        return NodesChanged(request_id=request.request_id)
    verb = "add" if request.change == "add" else "remove"
    refused = (
        "the node list belongs to corosync. Edit corosync.conf on every node and run corosync-cfgtool -R, "
        f"or run: pcs cluster node {verb} {request.node}"
    )
    return NodesChanged(request_id=request.request_id, refused=refused)


def ring_status(ring: Ring, votes: Votes | None, withheld: str) -> RingStatus:
    votes = votes or Votes(0, 0, 0)
    return RingStatus(
        ring_id="" if ring.current is None else f"{ring.current.ring.node_id:x}.{ring.current.ring.sequence:x}",
        nodes=tuple(sorted(ring.names())),
        quorate=bool(ring.verdict),
        expected_votes=votes.expected,
        total_votes=votes.total,
        quorum=votes.quorum,
        has_device_vote=votes.has_device_vote,
        withheld=withheld if ring.verdict else "",
    )


def voting(settings: Settings, votes: Votes) -> Voting:
    device = DeviceVote(votes.is_device_registered, votes.is_device_alive, votes.has_device_vote)
    configured = sum(settings.votes().values()) + (0 if settings.device is None else settings.device.votes)
    return Voting(
        votes=settings.votes(),
        device=None if settings.device is None else device,
        two_node=settings.two_node,
        surplus_votes=max(votes.expected - configured, 0),
    )


def go_on_without(
    request: GoOnWithout, context: Context, ring: Ring, views: Views, agreement: Agreement, by: str = "an operator"
) -> GoingOn:
    """Stop counting the votes of nodes that `by` declares to be off. They stay in corosync's node list.

    A new era of view numbers begins, so the CIB of the remaining nodes prevails when the others return.
    """
    named, view = set(request.nodes), views.announced
    others = ring.settings.votes().keys() - {context.node}
    if named - others:
        return GoingOn(refused=f"not among the other nodes of this cluster: {_list(named - others)}")
    if running := [node for node in named if agreement.is_heard(node)]:
        return GoingOn(refused=f"still running: {_list(running)}")
    if view is None or not agreement.is_settled:
        if view is not None and not request.dry_run:
            return GoingOn()
        return GoingOn.refusal("the nodes are still waiting for others", "try again in a moment")
    if view.quorate:
        is_done = not request.dry_run or named <= set(context.state.without)
        return GoingOn(done=is_done, refused="" if is_done else "the cluster has quorum, so nothing has to be forced")
    if ring.settings.two_node and not ring.verdict and quorum.needs_proof(agreement.standings()):
        return GoingOn()  # the client confirms that the peer is down, which ends corosync's wait_for_all
    if refusal := _why_still_no_quorum(named, agreement.standings(), ring.settings.two_node):
        return refusal
    if not request.dry_run:
        text = f"{by} has forced quorum: continuing with {_list(view.names())}, without {_list(named)}"
        context.log("warning", text)
        context.save(promised=next_era(context.state.promised, sorted(view.votes).index(context.node)))
        views.forced = tuple(sorted(named))
    return GoingOn()


def _why_still_no_quorum(named: Set[str], standings: Mapping[str, Standing], two_node: bool) -> GoingOn | None:
    if reason := quorum.why_no_quorum(
        {node: replace(standing, has_verdict=True, without=tuple(named)) for node, standing in standings.items()}
    ):
        return GoingOn.refusal(f"naming {_list(named)} is not enough: {reason} {' '.join(sorted(named))}")
    if all(standing.has_verdict for standing in standings.values()):
        return None
    held = sum(standing.votes.get(node, 0) for node, standing in standings.items())
    command = "pcs quorum unblock" if two_node else f"corosync-quorumtool -e {held}"
    return GoingOn.refusal(f"{quorum.NO_VERDICT}. ", f"Give it quorum first, and then repeat this command: {command}")


def _list(nodes: Iterable[str]) -> str:
    return ", ".join(sorted(nodes))
