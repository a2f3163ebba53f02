# SPDX-License-Identifier: GPL-2.0-or-later
"""Forced quorum: nodes without quorum continue because an operator confirms that the missing nodes are off.

In a two-node cluster, the confirmation counts as fencing, and the peer stays in the node list. With more nodes, or with
a tie-breaker on a node that did not run last, the named nodes are deleted. The new list is agreed as in `node_changes`,
with the confirmation in place of a majority by the old list.

Why there is no split brain if the confirmation is true

* The members must have quorum by the current list without the named nodes, and likewise by every pending list. So the
  nodes that are neither named nor members have no quorum by any of these.
* Every member saves the new list before it is decided, and then requires quorum by both. So a set with quorum by the
  old list either consists of named nodes only, or has quorum by the new list too.
* A new era begins (`ha.ccm.msg.ERA`). The node lists, views and CIBs of the named nodes are then older than ours, and
  are discarded on contact. A named node that returns finds itself deleted.

If the confirmation is false, there is split brain for as long as the partition lasts, as the operator was warned. On
merging, the cluster of the later era prevails. Two clusters that were both forced have different numbers.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Set

from ha.ccm.core.context import Context
from ha.ccm.core.node_changes import NodeChanges
from ha.ccm.core.view_status import ViewStatus
from ha.ccm.model.quorum import TwoNode
from ha.ccm.msg import Ended, GoingOn, GoOnWithout, NodeList, next_era
from ha.heartbeat.model.ha_cf import MAX_NODES
from ha.lib.machine import Remote


class ForcedQuorum:
    def __init__(self, context: Context, node_changes: NodeChanges, view_status: ViewStatus) -> None:
        self.context = context
        self.node_changes = node_changes
        self.view_status = view_status

    def go_on_without(self, request: GoOnWithout) -> GoingOn:
        """Take the next step towards continuing without the named nodes. The caller repeats the request until it is
        done.
        """
        context = self.context
        named = frozenset(request.nodes) - set(context.node_list.deleted)
        view = context.state.view
        if view is not None and view.quorate and self.view_status.is_settled() and self._are_removed(named):
            return GoingOn(done=True)
        if self._is_in_progress(named):
            return GoingOn()
        refusal = self._refusal(named)
        if refusal or request.dry_run:
            return refusal or GoingOn()
        coordinator = context.links.group()[0]
        if coordinator != context.node:
            context.send(Remote(coordinator, "ccm"), request)
        elif self._uses_two_node_rule:
            self._go_on_alone(*named)
        elif view is not None and context.synchronized == view.id:  # all members must have the same CIB
            left = _list(view.names())
            context.log("warning", f"an operator has forced quorum: continuing with {left}, without {_list(named)}")
            self.node_changes.force(self._without(context.node_list, named, version=self._next_era()))
        return GoingOn()

    @property
    def _uses_two_node_rule(self) -> bool:
        """True if the peer's fencing can give this node quorum, so that the peer need not be deleted."""
        context = self.context
        return context.quorum.name == TwoNode.name and (context.state.last_man or not context.has_tie_breaker)

    @property
    def _others(self) -> Set[str]:
        return set(self.context.nodes) - {self.context.node}

    def _are_removed(self, named: Set[str]) -> bool:
        """Return True if no named node is left to remove. In a two-node cluster the absent peer stays in the list."""
        is_alone = self.context.links.group() == (self.context.node,)
        return not named or (self._uses_two_node_rule and is_alone and named == self._others)

    def _is_in_progress(self, named: Set[str]) -> bool:
        """Return True if the request has been applied, and only the agreement of the members is outstanding."""
        context, change, view = self.context, self.context.state.change, self.context.state.view
        if change is not None and change.forced and view is not None and change.view == view.id:
            return named <= set(change.nodes.deleted)
        if self.view_status.is_settled():
            return False
        is_believed = context.state.complete and named == self._others and all(map(context.links.proved_down, named))
        return (context.is_installed and not named) or (self._uses_two_node_rule and is_believed)

    def _refusal(self, named: Set[str]) -> GoingOn | None:
        """Return the reply that explains why quorum cannot be forced, or None if it can."""
        context = self.context
        if context.node not in context.nodes:
            remedy = f"To add it, run on a member: ha node add {context.node}"
            return GoingOn.refusal("this node was deleted from the cluster. ", remedy)
        unknown = named - self._others
        if unknown:
            return GoingOn.refusal(f"not among the other nodes of this cluster: {_list(unknown)}")
        there = [node for node in named if context.links.peers[node].active]
        if there:
            return GoingOn.refusal(f"still running: {_list(there)}")
        if not self.view_status.is_settled():
            return GoingOn.refusal("the remaining nodes are still waiting for others", "try again in a moment")
        if context.state.view is not None and context.state.view.quorate:
            remedy = "To remove a node, run: ha node delete NODE"
            return GoingOn.refusal("the cluster has quorum, so nothing has to be forced. ", remedy)
        return self._why_still_no_quorum(named, context.links.group())

    def _why_still_no_quorum(self, named: Set[str], group: tuple[str, ...]) -> GoingOn | None:
        for nodes in self._lists():
            left = self._without(nodes, named, version=nodes.version)
            missing = set(left.votes) - set(group)
            if not self.context.quorate_by(left, group):
                return GoingOn.refusal(
                    f"{_list(group)} would still have no majority; also missing: {_list(missing) or 'votes'}. ",
                    "Start the nodes that can be started, and name all that are permanently off",
                )
        return None

    def _lists(self) -> Iterator[NodeList]:
        """Yield the node list in effect, then the pending ones that may have been decided without this node."""
        yield self.context.node_list
        for change in self.context.pending_changes(self.context.links.group()):
            yield change.nodes

    def _without(self, nodes: NodeList, named: Set[str], *, version: int) -> NodeList:
        votes = {node: votes for node, votes in nodes.votes.items() if node not in named}
        deleted = (*(node for node in nodes.deleted if node not in named), *sorted(named))[-MAX_NODES:]
        return NodeList(votes=votes, version=version, deleted=deleted)

    def _next_era(self) -> int:
        reports = self.context.links.reports().values()
        known = max(*(each.version for each in self._lists()), *(report.promised for report in reports))
        return next_era(known, self.context.nodes.index(self.context.node))

    def _go_on_alone(self, other: str) -> None:
        context = self.context
        context.log("warning", f"an operator has confirmed that {other} is off; continuing without it")
        era = self._next_era()
        context.end_incarnation(Ended(other, context.incarnation_of(other), "fenced"))
        context.save(complete=True, promised=era, promise=None)


def _list(nodes: Iterable[str]) -> str:
    return ", ".join(sorted(nodes))
