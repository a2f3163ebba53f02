# SPDX-License-Identifier: GPL-2.0-or-later
"""Adding and deleting nodes while the cluster runs.

Problem. Nodes that count votes by different node lists could each find a majority, which would be split brain.

Rule. The nodes of ha.cf are version 0 of the list. The coordinator of a settled view with quorum proposes each later
version, and it is decided when all members have saved it:

1. The coordinator saves the change, then sends it (Enrol).
2. A member saves it and acknowledges (Enrolled) if it holds the same view, has promised no later one, and has a
   synchronized CIB. From then on it requires quorum by both the old list and the new one.
3. When all have acknowledged, the coordinator switches to the new list and broadcasts it (NodesInForce). A new view
   follows at once, because votes and quorum are part of a view. An absent node learns the list from its first contact.

Why there is no split brain

* The deciding view has quorum by both lists. Any set with quorum by the old list shares a node with it, and that node
  requires quorum by the new list too. So any two sets with quorum share a node, whatever the votes. With equal votes,
  that already follows from the lists differing by one node.
* A list is proposed only when its predecessor is in effect on all members. So no set can have quorum by a list that is
  two versions old: by the first point, it would contain a node with a newer one.
* A lost coordinator may have decided. So the next one, which needs quorum by both lists, first proposes again what the
  members have saved, preferring the change from the latest view. A view yields at most one change, which its
  coordinator saves before sending it. This is the ballot order of Paxos (Lamport 2001), with the view agreement as the
  first phase.
* A coordinator that moves to another view without having decided withdraws its change, since no other node can have
  decided it. So a failure at that moment costs no quorum.

Acknowledged CIB changes are on the disks of a majority by the list of their time (durable configuration). Step 2
ensures that a majority by the new list has them too, before that list takes effect.

A failing disk may lose what was saved (`ha.shell.saving`). So a member acknowledges only what its disk has confirmed,
and the coordinator decides only when its disk has confirmed that it will not withdraw the change. A forced change does
not wait: if it is lost, so is the quorum that it gave.

A deleted node has no vote, its packets are ignored, and it returns only by being added. Its own list is outdated, so by
the first point it cannot form a quorum. It is sent the new list when it makes contact. Otherwise it would consider the
others lost, and in a two-node cluster fence its peer.

`forced_quorum` changes the list when quorum is permanently lost.
"""

from __future__ import annotations

from typing import TypeAlias

from ha.ccm.core.agreement import Agreement
from ha.ccm.core.connectivity import is_withdrawn
from ha.ccm.core.context import Context
from ha.ccm.core.tie_breaker import TieBreaker
from ha.ccm.core.view_status import ViewStatus
from ha.ccm.msg import Change, ChangeNodes, Enrol, Enrolled, NodeList, NodesChanged, NodesInForce
from ha.heartbeat.model.directives import is_node_name
from ha.heartbeat.model.ha_cf import MAX_NODES
from ha.heartbeat.msg import NodeStatus, SetNodes
from ha.ipc.codec import encode
from ha.lib.machine import Everyone, Local, Remote

HEARTBEAT = Local("heartbeat")

MAX_WAITING_REQUESTS = 2 * MAX_NODES
"""The most change requests that may wait at a time. Further ones are refused."""

STORED = "change-stored"
"""The confirmation that the disk has this node's change."""

Requester: TypeAlias = Local | Remote


class NodeChanges:
    """Proposes, accepts and applies changes of the node list."""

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
        """The members that have saved this node's proposed change."""
        self.waiting: list[tuple[Requester, ChangeNodes]] = []
        """Requests that wait for a settled view."""
        self.unknown_nodes: set[str] = set()
        """Nodes that heartbeat reports as active but that are not in the node list."""
        self._refused: dict[str, str] = {}
        """By node, the problem that was last logged, so that it is logged once."""
        self._storing: tuple[Change, str] | None = None
        """The change whose confirmation is awaited, and the coordinator that has proposed it."""
        self._stored: Change | None = None

    def advance(self) -> bool:
        """Take the next step of a node list change, if one is due. Return True if anything changed."""
        context = self.context
        change = context.state.change
        if change is not None and is_withdrawn(change, context.links.reports()):
            context.save(change=None)
            return True
        view = context.state.view
        if view is None or not self.view_status.is_settled():
            return False
        group = context.links.group()
        if change is not None and change.forced and change.view == view.id and group[0] == context.node:
            return self._decide_when_accepted(change)
        if group[0] != context.node or not self.view_status.has_quorum(group):
            self._forward_requests(group[0], has_quorum=view.quorate and group[0] != context.node)
            return False
        if context.synchronized != view.id:
            return False
        if change is not None and change.view == view.id:
            return self._decide_when_accepted(change)
        latest = max(context.pending_changes(group), key=lambda each: each.view, default=None)
        if latest is not None:
            self._propose(latest.nodes, proposer="", forced=latest.forced)
            return True
        return self._propose_next_request(group)

    # The coordinator --------------------------------------------------------------------------------------------------

    def _propose(self, nodes: NodeList, *, proposer: str, forced: bool = False) -> None:
        view = self.context.state.view
        assert view is not None
        assert view.quorate
        assert forced or nodes.version == self.context.node_list.version + 1
        assert not proposer or len(set(nodes.votes) ^ set(self.context.nodes)) == 1, "one node at a time"
        self._offer(Change(nodes=nodes, view=view.id, proposer=proposer, forced=forced))

    def force(self, nodes: NodeList) -> None:
        """Propose a node list in a view without quorum, on an operator's command.

        If it replaces another pending list, it cannot be withdrawn: that list may have been decided, and would be
        forgotten.
        """
        view = self.context.state.view
        assert view is not None
        assert self.context.quorate_by(nodes, view.names())
        proposer = "" if any(self.context.pending_changes(view.names())) else self.context.node
        self._offer(Change(nodes=nodes, view=view.id, proposer=proposer, forced=True))

    def _offer(self, change: Change) -> None:
        assert self.context.may_follow(change)
        self.accepted = set()
        self.context.save(change=change, is_change_final=False)
        self.agreement.record_progress()
        self.send_proposal()

    def send_proposal(self) -> None:
        """Send the proposed change to the members that have not yet accepted it."""
        change = self.context.state.change
        for node in self.awaited():
            assert change is not None
            self.context.send(Remote(node, "ccm"), Enrol(change=change))

    def awaited(self) -> list[str]:
        """Return the members that have not yet accepted the change that this node proposes."""
        view, change = self.context.state.view, self.context.state.change
        if view is None or change is None or change.view != view.id:
            return []
        if self.context.links.group()[0] != self.context.node:
            return []
        return [node for node in view.names() if node != self.context.node and node not in self.accepted]

    def on_enrolled(self, node: str, message: Enrolled) -> None:
        change = self.context.state.change
        if change is not None and (change.view, change.nodes.version) == (message.view, message.version):
            self.accepted.add(node)

    def _decide_when_accepted(self, change: Change) -> bool:
        if self.awaited() or not self._store(change, self.context.node):
            return False
        self._decide(change)
        return True

    def _store(self, change: Change, coordinator: str) -> bool:
        """Save the change. Return True once the disk has confirmed it, or at once if it is forced."""
        is_final = coordinator == self.context.node
        if change.forced:
            if self.context.state.change != change:
                self.context.save(change=change, is_change_final=False)
            return True
        if self._stored == change == self.context.state.change:
            return True
        if self._storing is None:
            self._storing = change, coordinator
            self.context.save(change=change, is_change_final=is_final, confirm=STORED)
        return False

    def on_stored(self) -> None:
        """Acknowledge the change that the disk has confirmed. A coordinator decides in its next review."""
        assert self._storing is not None
        (self._stored, coordinator), self._storing = self._storing, None
        if coordinator != self.context.node and self._stored == self.context.state.change:
            self.on_proposal(coordinator, self._stored)

    def _decide(self, change: Change) -> None:
        was_alone = self.context.nodes == (self.context.node,)
        self._apply_node_list(change.nodes, is_last_man=was_alone and len(change.nodes.votes) == 2)
        self.context.send(Everyone("ccm"), NodesInForce(nodes=change.nodes))
        self._confirm_satisfied()

    # Requests ---------------------------------------------------------------------------------------------------------

    def on_request(self, requester: Requester, request: ChangeNodes) -> None:
        if len(self.waiting) >= MAX_WAITING_REQUESTS:
            self._answer(requester, request, "too many pending requests; try again")
        elif (requester, request) not in self.waiting:
            self.waiting.append((requester, request))

    def _answer(self, requester: Requester, request: ChangeNodes, refused: str = "") -> None:
        version = self.context.node_list.version
        answer = NodesChanged(request_id=request.request_id, version=version, refused=refused)
        self.context.send(requester, answer)

    def _forward_requests(self, coordinator: str, *, has_quorum: bool) -> None:
        """Forward the waiting requests of this node to the coordinator. Refuse the others, and all if there is no
        quorum.
        """
        waiting, self.waiting = self.waiting, []
        for requester, request in waiting:
            if not has_quorum:
                remedy = "If the missing nodes will not return, run: ha membership go-on-without NODE..."
                self._answer(requester, request, f"cannot change the node list: there is no quorum. {remedy}")
            elif isinstance(requester, Remote):
                self._answer(requester, request, "the members have changed meanwhile; try again")
            else:
                self.context.send(Remote(coordinator, "ccm"), request)

    def _confirm_satisfied(self) -> None:
        """Confirm the waiting requests that the current node list already satisfies."""
        waiting, self.waiting = self.waiting, []
        for requester, request in waiting:
            if (request.node in self.context.nodes) == (request.change == "add"):
                self._answer(requester, request)
            else:
                self.waiting.append((requester, request))

    def _propose_next_request(self, group: tuple[str, ...]) -> bool:
        """Propose the next valid requested change, and answer satisfied or invalid requests. Return True if one is
        proposed.
        """
        self._confirm_satisfied()
        while self.waiting:
            requester, request = self.waiting[0]
            refused = self._refusal(request, group)
            if not refused:
                self._propose(self._list_after(request), proposer=self.context.node)
                return True
            self._answer(requester, request, refused)
            del self.waiting[0]
        return self.autojoin and self._propose_autojoin(group)

    def _propose_autojoin(self, group: tuple[str, ...]) -> bool:
        """Propose adding one unknown active node, for autojoin. Return True if one is proposed."""
        for node in sorted(self.unknown_nodes - set(self.context.node_list.deleted)):
            request = ChangeNodes(request_id="", node=node, change="add")
            refused = self._refusal(request, group)
            if not refused:
                self.context.log("notice", f"adding unknown node {node}, because autojoin is set")
                self._propose(self._list_after(request), proposer=self.context.node)
                return True
            if self._refused.get(node) != refused:
                self._refused[node] = refused
                self.context.log("warning", f"autojoin cannot add node {node}: {refused}")
        return False

    def _refusal(self, request: ChangeNodes, group: tuple[str, ...]) -> str:
        """Return a message for the operator on why the request must be refused, or "" if it is valid."""
        node, links = request.node, self.context.links
        if request.change == "add" and not is_node_name(node):
            return f"invalid node name {node!r}"
        if request.change == "add" and len(self.context.nodes) >= MAX_NODES:
            return f"the cluster has {MAX_NODES} nodes, which is the limit"
        if request.change == "delete" and (node in group or links.peers[node].active):
            return f"{node} is active: stop the cluster on it first"
        after = self._list_after(request)
        if not self.context.quorate_by(after, group):
            return (
                f"{', '.join(sorted(group))} would have no quorum among {', '.join(sorted(after.votes)) or 'no node'}: "
                "start the other nodes first"
            )
        return ""

    def _list_after(self, request: ChangeNodes) -> NodeList:
        """Return the node list that would result from the request."""
        now = self.context.node_list
        votes = {node: votes for node, votes in now.votes.items() if node != request.node}
        deleted = tuple(node for node in now.deleted if node != request.node)
        if request.change == "add":
            votes[request.node] = request.votes
        else:
            deleted = (*deleted, request.node)[-MAX_NODES:]
        return NodeList(votes=votes, version=now.version + 1, deleted=deleted)

    # A member ---------------------------------------------------------------------------------------------------------

    def on_proposal(self, coordinator: str, change: Change) -> bool:
        """Save and acknowledge the coordinator's proposed change. Return False if this node cannot accept it now."""
        state = self.context.state
        view = state.view
        if change.nodes == self.context.node_list:
            pass  # already in effect here
        elif (
            view is None or not self.context.is_installed or view.id != change.view
            or state.promised != view.id.instance or coordinator not in view.names()
            or not self.context.may_follow(change) or self.context.synchronized != view.id
            or not self._store(change, coordinator)
        ):  # fmt: skip
            return False
        enrolled = Enrolled(view=change.view, version=change.nodes.version)
        self.context.send(Remote(coordinator, "ccm"), enrolled)
        return True

    def on_decided_list(self, sender: str, nodes: NodeList) -> None:
        """Adopt a decided node list from another node if it is newer. Log an error if it belongs to another cluster."""
        known = self.context.node_list
        if nodes.version <= known.version:
            if nodes.version == known.version and nodes != known:
                self._log_error_once(sender, f"has a different node list {nodes.version}; it may be of another cluster")
        elif self.context.node not in (*nodes.votes, *nodes.deleted):
            text = f"has node list {nodes.version} of a cluster that it belonged to before"
            remedy = "stop the cluster on it, and remove ccm/membership and heartbeat/hostcache in /var/lib/heartbeat"
            self._log_error_once(sender, f"{text}: {remedy}")
        else:
            self._apply_node_list(nodes)

    def _log_error_once(self, node: str, text: str) -> None:
        """Log an error about a node only once, because the node may repeat the same message for ever."""
        if self._refused.get(node) != text:
            self._refused[node] = text
            self.context.log("error", f"node {node} {text}")

    def _apply_node_list(self, nodes: NodeList, *, is_last_man: bool = False) -> None:
        """Put a decided node list into effect, and evict this node if its view contains a deleted node.

        A promise that is not installed yet was made under the old list and is dropped; its coordinator proposes again.
        The next view's instance will exceed the list's version, so that both are of the same era (see `forced_quorum`).
        """
        context, state = self.context, self.context.state
        assert nodes.version > context.node_list.version
        added = sorted(set(nodes.votes) - set(context.nodes))
        gone = sorted(set(context.nodes) - set(nodes.votes))
        held = state.view
        is_held = held is not None and state.promise is not None and held.id == state.promise.id
        promised = max(state.promised, nodes.version)
        context.use_node_list(nodes)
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
        self.unknown_nodes -= set(nodes.votes)
        self._refused.clear()
        words = [*(f"{node} is added" for node in added), *(f"{node} is deleted" for node in gone)]
        context.log("notice", f"node list {nodes.version}: {', '.join(words)}; nodes: {', '.join(context.nodes)}")
        self.update_heartbeat()
        if held is not None and not set(held.names()).isdisjoint(gone):
            self.agreement.become_evicted(f"{', '.join(gone)} {'is' if len(gone) == 1 else 'are'} deleted")

    # This node's heartbeat --------------------------------------------------------------------------------------------

    def update_heartbeat(self) -> None:
        """Send heartbeat the node list, if it has changed at run time. Until then heartbeat uses the nodes of ha.cf."""
        nodes = self.context.node_list
        if nodes.version:
            farewell = encode(NodesInForce(nodes=nodes))
            message = SetNodes(nodes=nodes.votes, deleted=nodes.deleted, farewell=farewell)
            self.context.send(HEARTBEAT, message)

    def on_unknown_node(self, status: NodeStatus) -> None:
        """Track the status of a node that is not in the node list, for autojoin or a warning."""
        if status.state == "active":
            if status.node not in self.unknown_nodes and not self.autojoin:
                text = (
                    f"ignoring {status.node}, which is not in the node list. To add it, run: ha node add {status.node}"
                )
                self.context.log("warning", text)
            self.unknown_nodes.add(status.node)
        else:
            self.unknown_nodes.discard(status.node)
            self._refused.pop(status.node, None)
