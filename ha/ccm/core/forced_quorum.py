# SPDX-License-Identifier: GPL-2.0-or-later
"""Nodes without quorum that go on by an operator's word: the others are off, and may never come back.

Of two nodes the one that waits for the other takes the word for the proof, and the other stays a node. Of more, and
where a tie-breaker has not decided for us, the lost nodes are deleted: by a node list that is put to all members of the
view as in `enrolment`, with the word in the place of the old list's majority.

Why there are not two clusters, if the word is true

* The members must have quorum by what the word leaves of the list in force, and of every list that may have been
  decided without them. So the nodes that are neither named nor members have none, by any of these.
* Every member keeps the new list before it is decided, and from then on counts by both. So a set that has quorum by the
  old list is of named nodes alone, or has it by the new one too.
* A new era begins (`ha.ccm.msg.ERA`): whatever the named nodes agreed on among themselves, their node lists, views and
  CIBs are older than ours, and are given up when they hear of us. A named node that is back finds itself deleted.

If the word was not true there are two clusters while the network is cut, as the operator was told. When they meet, the
one of the later era remains: two that were both forced have different numbers.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Set

from ha.ccm.core.context import Context
from ha.ccm.core.enrolment import Enrolment
from ha.ccm.core.quorum import TwoNode
from ha.ccm.core.view_status import ViewStatus
from ha.ccm.msg import ERA, Ended, GoingOn, GoOnWithout, NodeList
from ha.heartbeat.model.ha_cf import MAX_NODES
from ha.machine import Remote

PLACE = ERA // 1_000
"""Between the first numbers of an era that two nodes begin: more than the changes of either until they meet."""


class ForcedQuorum:
    def __init__(self, context: Context, enrolment: Enrolment, view_status: ViewStatus) -> None:
        self.context = context
        self.enrolment = enrolment
        self.view_status = view_status

    def go_on_without(self, request: GoOnWithout) -> GoingOn:
        """Do what is due for it now: it is said again until it is done."""
        context = self.context
        named = frozenset(request.nodes) - set(context.node_list.deleted)
        view = context.state.view
        if view is not None and view.quorate and self.view_status.is_settled() and self._are_given_up(named):
            return GoingOn(done=True)
        if self._is_under_way(named):
            return GoingOn()
        refused = self._refusal(named)
        if refused or request.dry_run:
            return GoingOn(refused=refused)
        coordinator = context.links.group()[0]
        if coordinator != context.node:
            context.send(Remote(coordinator, "ccm"), request)
        elif self._waits_for_the_other:
            self._go_on_alone(*named)
        elif view is not None and context.synchronized == view.id:  # else a member may have what the others lack
            left = _list(view.names())
            context.log("warning", f"an operator has forced quorum: continuing with {left}, without {_list(named)}")
            self.enrolment.force(self._without(context.node_list, named, version=self._next_era()))
        return GoingOn()

    @property
    def _waits_for_the_other(self) -> bool:
        return self.context.quorum.name == TwoNode.name and not self.context.has_tie_breaker

    @property
    def _others(self) -> Set[str]:
        return set(self.context.nodes) - {self.context.node}

    def _are_given_up(self, named: Set[str]) -> bool:
        """We have quorum. Of two nodes the other one is still a node."""
        is_alone = self.context.links.group() == (self.context.node,)
        return not named or (self._waits_for_the_other and is_alone and named == self._others)

    def _is_under_way(self, named: Set[str]) -> bool:
        """Whether all that is left to do is to agree."""
        context, change, view = self.context, self.context.state.change, self.context.state.view
        if change is not None and change.forced and view is not None and change.view == view.id:
            return named <= set(change.nodes.deleted)
        if self.view_status.is_settled():
            return False
        is_believed = context.state.complete and named == self._others and all(map(context.links.proved_down, named))
        return (context.in_force and not named) or (self._waits_for_the_other and is_believed)

    def _refusal(self, named: Set[str]) -> str:
        """Why not, in one line for people; "" if they can go on."""
        context = self.context
        if context.node not in context.nodes:
            return f"this node was deleted from the cluster. To add it, run on a member: ha node add {context.node}"
        strangers = named - self._others
        if strangers:
            return f"not among the other nodes of this cluster: {_list(strangers)}"
        there = [node for node in named if context.links.peers[node].active]
        if there:
            return f"still running: {_list(there)}"
        if not self.view_status.is_settled():
            return "the remaining nodes are still waiting for others; try again in a moment"
        if context.state.view is not None and context.state.view.quorate:
            return "the cluster has quorum, so nothing has to be forced. To remove a node, run: ha node delete NODE"
        return self._why_still_no_quorum(named, context.links.group())

    def _why_still_no_quorum(self, named: Set[str], group: tuple[str, ...]) -> str:
        for nodes in self._lists():
            left = self._without(nodes, named, version=nodes.version)
            missing = set(left.votes) - set(group)
            if not self.context.quorate_by(left, group):
                return (
                    f"{_list(group)} would still have no majority; also missing: {_list(missing) or 'votes'}. "
                    "Start the nodes that can be started, and name all that are permanently off"
                )
        return ""

    def _lists(self) -> Iterator[NodeList]:
        """The one in force, and those that may have been decided without us."""
        yield self.context.node_list
        for change in self.context.undecided(self.context.links.group()):
            yield change.nodes

    def _without(self, nodes: NodeList, named: Set[str], *, version: int) -> NodeList:
        votes = {node: votes for node, votes in nodes.votes.items() if node not in named}
        deleted = (*(node for node in nodes.deleted if node not in named), *sorted(named))[-MAX_NODES:]
        return NodeList(votes=votes, version=version, deleted=deleted)

    def _next_era(self) -> int:
        reports = self.context.links.reports().values()
        known = max(*(each.version for each in self._lists()), *(report.promised for report in reports))
        return (known // ERA + 1) * ERA + PLACE * self.context.nodes.index(self.context.node)

    def _go_on_alone(self, other: str) -> None:
        context = self.context
        context.log("warning", f"an operator has confirmed that {other} is off; continuing without it")
        era = self._next_era()
        context.end_life(Ended(other, context.life(other), "fenced"))
        context.save(complete=True, promised=era, promise=None)


def _list(nodes: Iterable[str]) -> str:
    return ", ".join(sorted(nodes))
