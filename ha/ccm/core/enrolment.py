# SPDX-License-Identifier: GPL-2.0-or-later
"""Nodes that are added and deleted while the cluster runs.

ha.cf's nodes are version 0 of the node list. Each later version is put by the coordinator of a view with quorum that is
at rest, to all its members, and is decided when all of them keep it on their disks:

1. The coordinator makes the change durable, then sends it (Enrol).
2. A member that holds this very view, has promised no later one, and whose CIB has all that was acknowledged before it,
   makes it durable and says so (Enrolled). From here on it counts by both lists: a set has quorum for it only if it has
   by the old one and by the new one.
3. When all have it the coordinator counts by the new list alone, and tells everybody (NodesInForce). The next view is
   agreed at once, because votes and quorum are part of it. Whoever was away learns the list from the first node that it
   hears.

Why there are never two clusters

* A list is decided by a view with quorum by the old list and by the new one. Any set with quorum by the old list
  shares a node with that view, and that node knows of the new list and asks for quorum by it too. So the two sets share
  a node, whatever the votes are. Where all votes are equal that follows already from the lists differing by one node.
* A list is put only when the one before it was decided and is in force at all members of the view. So nobody counts by
  a list that is two versions old: by the first point it would meet a node that knows better.
* A coordinator that was lost may have decided. So the next one, which has quorum by both lists or none, puts again what
  the members have kept, the latest view's first, before anything else. A view gives at most one change: its coordinator
  keeps it on disk before anybody hears of it. That is the order of ballots of Paxos (Lamport 2001): that all agreed to
  the view is the first phase, the change is the second.
* A coordinator that goes on to another view without having decided takes its change back, since nobody else can have
  decided it: a loss in that moment costs no quorum.

What was acknowledged (P3) is on the disks of a majority by the list of that time. Step 2 sees to it that a majority by
the new list has it, before that can be in force: else after some changes a majority could be of nodes that lack it.

Nodes that have lost the quorum for good put a list by an operator's word instead: `forced_quorum`.

A deleted node has no vote, is not heard, and comes back only by being added. Its own list is old, so what it can form
with others that were away has no quorum by the first point. When it speaks it is told the list, and then knows: else it
would take the others for lost, and of two nodes shoot the other.
"""

from __future__ import annotations

from typing import TypeAlias

from ha.ccm.core.agreement import Agreement
from ha.ccm.core.connectivity import is_taken_back
from ha.ccm.core.context import Context
from ha.ccm.core.tie_breaker import TieBreaker
from ha.ccm.core.view_status import ViewStatus
from ha.ccm.msg import Change, ChangeNodes, Enrol, Enrolled, NodeList, NodesChanged, NodesInForce
from ha.heartbeat.model.directives import is_node_name
from ha.heartbeat.model.ha_cf import MAX_NODES
from ha.heartbeat.msg import NodeStatus, SetNodes
from ha.ipc.codec import encode
from ha.machine import Everyone, Local, Remote

HEARTBEAT = Local("heartbeat")
CRMD = Local("crmd")

ASKED_LIMIT = 2 * MAX_NODES
"""Most requests that wait at a time: more are refused."""

Asker: TypeAlias = Local | Remote


class Enrolment:
    """`accepted`: who keeps our change. `asked`: requests that wait for a view at rest. `strangers`: nodes that are
    heard and are none of ours. `_refused`: what was said of whom, so that it is said once."""

    def __init__(
        self,
        context: Context,
        agreement: Agreement,
        view_status: ViewStatus,
        tie_breaker: TieBreaker | None,
        *,
        autojoin: bool,
    ) -> None:
        self.context = context
        self.agreement = agreement
        self.view_status = view_status
        self.tie_breaker = tie_breaker
        self.autojoin = autojoin
        self.accepted: set[str] = set()
        self.asked: list[tuple[Asker, ChangeNodes]] = []
        self.strangers: set[str] = set()
        self._refused: dict[str, str] = {}

    def advance(self) -> bool:
        """Do what is due next; whether anything changed."""
        context = self.context
        change = context.state.change
        if change is not None and is_taken_back(change, context.links.reports()):
            context.save(change=None)
            return True
        view = context.state.view
        if view is None or not self.view_status.is_settled():
            return False
        group = context.links.group()
        if change is not None and change.forced and change.view == view.id and group[0] == context.node:
            return self._decide_when_accepted(change)
        if group[0] != context.node or not self.view_status.has_quorum(group):
            self._pass_on(group[0], has_quorum=view.quorate and group[0] != context.node)
            return False
        if context.synchronized != view.id:
            return False
        if change is not None and change.view == view.id:
            return self._decide_when_accepted(change)
        latest = max(context.undecided(group), key=lambda each: each.view, default=None)
        if latest is not None:
            self._put(latest.nodes, proposer="", forced=latest.forced)
            return True
        return self._take_up(group)

    # The coordinator --------------------------------------------------------------------------------------------------

    def _put(self, nodes: NodeList, *, proposer: str, forced: bool = False) -> None:
        view = self.context.state.view
        assert view is not None
        assert view.quorate
        assert forced or nodes.version == self.context.node_list.version + 1
        assert not proposer or len(set(nodes.votes) ^ set(self.context.nodes)) == 1, "one node at a time"
        self._offer(Change(nodes=nodes, view=view.id, proposer=proposer, forced=forced))

    def force(self, nodes: NodeList) -> None:
        """In a view without quorum, by an operator's word. It cannot be taken back when it takes the place of another
        list, which may have been decided: that would be forgotten."""
        view = self.context.state.view
        assert view is not None
        assert self.context.quorate_by(nodes, view.names())
        proposer = "" if any(self.context.undecided(view.names())) else self.context.node
        self._offer(Change(nodes=nodes, view=view.id, proposer=proposer, forced=True))

    def _offer(self, change: Change) -> None:
        assert self.context.may_follow(change)
        self.accepted = set()
        self.context.save(change=change)
        self.agreement.record_progress()
        self.put_again()

    def put_again(self) -> None:
        """To whom has not accepted it yet."""
        change = self.context.state.change
        for node in self.awaited():
            assert change is not None
            self.context.send(Remote(node, "ccm"), Enrol(change=change))

    def awaited(self) -> list[str]:
        """Which members have yet to accept our change."""
        view, change = self.context.state.view, self.context.state.change
        if view is None or change is None or change.view != view.id:
            return []
        if self.context.links.group()[0] != self.context.node:
            return []
        return [node for node in view.names() if node != self.context.node and node not in self.accepted]

    def enrolled(self, node: str, message: Enrolled) -> None:
        change = self.context.state.change
        if change is not None and (change.view, change.nodes.version) == (message.view, message.version):
            self.accepted.add(node)

    def _decide_when_accepted(self, change: Change) -> bool:
        if self.awaited():
            return False
        self._decide(change)
        return True

    def _decide(self, change: Change) -> None:
        was_alone = self.context.nodes == (self.context.node,)
        self._become_counting_by(change.nodes, is_last_man=was_alone and len(change.nodes.votes) == 2)
        self.context.send(Everyone("ccm"), NodesInForce(nodes=change.nodes))
        self._answer_who_has_it()

    # What is asked for ------------------------------------------------------------------------------------------------

    def ask(self, asker: Asker, request: ChangeNodes) -> None:
        if len(self.asked) >= ASKED_LIMIT:
            self._answer(asker, request, "too many pending requests; try again")
        elif (asker, request) not in self.asked:
            self.asked.append((asker, request))

    def _answer(self, asker: Asker, request: ChangeNodes, refused: str = "") -> None:
        version = self.context.node_list.version
        answer = NodesChanged(request_id=request.request_id, version=version, refused=refused)
        self.context.send(asker, answer)

    def _pass_on(self, coordinator: str, *, has_quorum: bool) -> None:
        """We are not the coordinator, or have no quorum."""
        asked, self.asked = self.asked, []
        for asker, request in asked:
            if not has_quorum:
                refused = "cannot change the node list: there is no quorum"
                self._answer(
                    asker, request, f"{refused}. If the missing nodes will not return, run: ha membership go-on-without"
                )
            elif isinstance(asker, Remote):
                self._answer(asker, request, "the members have changed meanwhile; try again")
            else:
                self.context.send(Remote(coordinator, "ccm"), request)

    def _answer_who_has_it(self) -> None:
        """Who asked for what is so by now."""
        asked, self.asked = self.asked, []
        for asker, request in asked:
            if (request.node in self.context.nodes) == (request.change == "add"):
                self._answer(asker, request)
            else:
                self.asked.append((asker, request))

    def _take_up(self, group: tuple[str, ...]) -> bool:
        """Put the next change that somebody asked for, and answer what is so already, or cannot be."""
        self._answer_who_has_it()
        while self.asked:
            asker, request = self.asked[0]
            refused = self._refusal(request, group)
            if not refused:
                self._put(self._changed(request), proposer=self.context.node)
                return True
            self._answer(asker, request, refused)
            del self.asked[0]
        return self.autojoin and self._take_in(group)

    def _take_in(self, group: tuple[str, ...]) -> bool:
        """Who is heard and is no node: one of them."""
        for node in sorted(self.strangers - set(self.context.node_list.deleted)):
            request = ChangeNodes(request_id="", node=node, change="add")
            refused = self._refusal(request, group)
            if not refused:
                self.context.log("notice", f"adding unknown node {node}, because autojoin is set")
                self._put(self._changed(request), proposer=self.context.node)
                return True
            if self._refused.get(node) != refused:
                self._refused[node] = refused
                self.context.log("warning", f"autojoin cannot add node {node}: {refused}")
        return False

    def _refusal(self, request: ChangeNodes, group: tuple[str, ...]) -> str:
        """Why the nodes cannot be changed so, in one line for people; "" if they can."""
        node, links = request.node, self.context.links
        if request.change == "add" and not is_node_name(node):
            return f"invalid node name {node!r}"
        if request.change == "add" and len(self.context.nodes) >= MAX_NODES:
            return f"the cluster has {MAX_NODES} nodes, which is the limit"
        if request.change == "delete" and (node in group or links.peers[node].active):
            return f"{node} is active: stop the cluster on it first"
        after = self._changed(request)
        if not self.context.quorate_by(after, group):
            return (
                f"{', '.join(sorted(group))} would have no quorum among {', '.join(sorted(after.votes)) or 'no node'}: "
                "start the other nodes first"
            )
        return ""

    def _changed(self, request: ChangeNodes) -> NodeList:
        """The list as it would be after the request."""
        now = self.context.node_list
        votes = {node: votes for node, votes in now.votes.items() if node != request.node}
        deleted = tuple(node for node in now.deleted if node != request.node)
        if request.change == "add":
            votes[request.node] = request.votes
        else:
            deleted = (*deleted, request.node)[-MAX_NODES:]
        return NodeList(votes=votes, version=now.version + 1, deleted=deleted)

    # A member ---------------------------------------------------------------------------------------------------------

    def offered(self, coordinator: str, change: Change) -> bool:
        """Keep the change if it may be ours; whether we have it."""
        state = self.context.state
        view = state.view
        if change.nodes == self.context.node_list:
            pass  # decided, and we know
        elif (
            view is None or not self.context.in_force or view.id != change.view or state.promised != view.id.instance
            or coordinator not in view.names() or not self.context.may_follow(change)
            or self.context.synchronized != view.id
        ):  # fmt: skip
            return False
        elif state.change != change:
            self.context.save(change=change)
        enrolled = Enrolled(view=change.view, version=change.nodes.version)
        self.context.send(Remote(coordinator, "ccm"), enrolled)
        return True

    def learn(self, sender: str, nodes: NodeList) -> None:
        """Another node says which list was decided."""
        known = self.context.node_list
        if nodes.version <= known.version:
            if nodes.version == known.version and nodes != known:
                self._complain(sender, f"has a different node list {nodes.version}; it may be of another cluster")
        elif self.context.node not in (*nodes.votes, *nodes.deleted):
            text = f"has node list {nodes.version} of a cluster that it belonged to before"
            remedy = "stop the cluster on it, and remove ccm/membership and heartbeat/hostcache in /var/lib/heartbeat"
            self._complain(sender, f"{text}: {remedy}")
        else:
            self._become_counting_by(nodes)

    def _complain(self, node: str, text: str) -> None:
        """Once: it may say the same for ever."""
        if self._refused.get(node) != text:
            self._refused[node] = text
            self.context.log("error", f"node {node} {text}")

    def _become_counting_by(self, nodes: NodeList, *, is_last_man: bool = False) -> None:
        """A promise that is no view yet was made by the old list, and is void: its coordinator proposes anew. The next
        view gets a greater number than the list, so that it is of the list's era (`forced_quorum`)."""
        context, state = self.context, self.context.state
        assert nodes.version > context.node_list.version
        added = sorted(set(nodes.votes) - set(context.nodes))
        gone = sorted(set(context.nodes) - set(nodes.votes))
        held = state.view
        is_held = held is not None and state.promise is not None and held.id == state.promise.id
        promised = max(state.promised, nodes.version)
        context.count_by(nodes)
        self.agreement.withdraw_proposal()
        if self.tie_breaker is not None:
            self.tie_breaker.forget()
        context.save(
            nodes=nodes,
            change=state.change if state.change is not None and state.change.nodes.version > nodes.version else None,
            promised=promised,
            promise=state.promise if is_held and promised == state.promised else None,
            ended=dict(context.links.ended),
            complete=False,
            last_man=is_last_man,
        )  # fmt: skip
        self.strangers -= set(nodes.votes)
        self._refused.clear()
        words = [*(f"{node} is added" for node in added), *(f"{node} is deleted" for node in gone)]
        context.log("notice", f"node list {nodes.version}: {', '.join(words)}; nodes: {', '.join(context.nodes)}")
        self.tell_heartbeat()
        if held is not None and not set(held.names()).isdisjoint(gone):
            self.agreement.become_evicted(f"{', '.join(gone)} {'is' if len(gone) == 1 else 'are'} deleted")

    # This node's heartbeat --------------------------------------------------------------------------------------------

    def tell_heartbeat(self) -> None:
        """It hears the nodes of ha.cf until it is told of others."""
        nodes = self.context.node_list
        if nodes.version:
            farewell = encode(NodesInForce(nodes=nodes))
            told = SetNodes(nodes=nodes.votes, deleted=nodes.deleted, farewell=farewell)
            self.context.send(HEARTBEAT, told)

    def heard(self, status: NodeStatus) -> None:
        """Of a node that is none of ours."""
        if status.state == "active":
            if status.node not in self.strangers and not self.autojoin:
                text = (
                    f"ignoring {status.node}, which is not in the node list. To add it, run: ha node add {status.node}"
                )
                self.context.log("warning", text)
            self.strangers.add(status.node)
        else:
            self.strangers.discard(status.node)
            self._refused.pop(status.node, None)
