# SPDX-License-Identifier: GPL-2.0-or-later
"""Nodes that an operator adds and deletes: ccm agrees with its peers who counts, then the DC forgets what the CIB has.

In this order, because a deleted node cannot come back between the two. Where the second step is missing (the DC died),
the same request again does it.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, TypeAlias

from msgspec import Struct

from ha.ccm.msg import ChangeNodes, NodesChanged
from ha.crm.core.context import Context
from ha.crm.model.status import xpath_literal
from ha.crm.msg import AddNode, Done, RemoveNode

if TYPE_CHECKING:
    from ha.crm.core.crmd import Crmd

CHANGE_WAIT_MS = 4_000
"""For ccm's answer: shorter than a program's node waits for the DC's."""

RC_REFUSED, RC_NO_DC, RC_NO_OBJECT = 1, 102, 105
"""Exit codes of the tools: error, not connected, no such object."""

Answer: TypeAlias = Callable[[Done], None]


class Asked(Struct):
    """`agreed`: ccm has done its part, and this is the number of the node list. The list makes a new view, in which the
    DC reads the CIB first: what it writes before that may be lost."""

    request: AddNode | RemoveNode
    answer: Answer
    agreed: int | None = None


class Enrolment:
    """`asked`: by the id under which ccm was asked."""

    def __init__(self, crmd: Crmd) -> None:
        self.crmd = crmd
        self.context: Context = crmd.context
        self.asked: dict[str, Asked] = {}

    def ask(self, request: AddNode | RemoveNode, answer: Answer) -> None:
        """We are the DC, and have read the CIB. `answer` is called once, now or later."""
        refused = self._refusal(request) if isinstance(request, RemoveNode) else None
        if refused is not None:
            answer(refused)
        elif isinstance(request, RemoveNode) and request.node not in self.context.nodes:
            answer(self._forget(request))
        else:
            number = self.context.request_id()
            self.asked[number] = Asked(request, answer)
            self.context.arm(f"enrolment/{number}", CHANGE_WAIT_MS)
            self.context.send("ccm", _change(number, request))

    def _refusal(self, request: RemoveNode) -> Done | None:
        node, record = request.node, self.crmd.status.copy.nodes.get(request.node)
        if node in self.context.members():
            return Done(request_id=request.request_id, rc=RC_REFUSED, reason=f"{node} is a member; stop it first")
        is_known = record is not None or node in self.crmd.ground.configuration.node_ids or node in self.context.nodes
        if not is_known:
            return Done(request_id=request.request_id, rc=RC_NO_OBJECT, reason=f"unknown node {node}")
        if record is not None and not record.is_down:
            return Done(
                request_id=request.request_id,
                rc=RC_REFUSED,
                reason=f"{node} may still run resources. Make sure that it is off, then run: ha fencing confirm {node}",
            )
        return None

    def changed(self, message: NodesChanged) -> None:
        """ccm's answer."""
        asked = self.asked.get(message.request_id)
        if asked is None:
            return
        request = asked.request
        if message.refused:
            self._end(message.request_id, Done(request_id=request.request_id, rc=RC_REFUSED, reason=message.refused))
        elif isinstance(request, AddNode):
            self._end(message.request_id, Done(request_id=request.request_id, reason=f"node list {message.version}"))
        else:
            asked.agreed = message.version
            self.review()

    def review(self) -> None:
        """Forget the nodes that do not count any more, once we are the DC and have read the CIB."""
        view = self.context.view
        if view is None or not self.crmd.election.is_dc or not self.crmd.ground.loaded:
            return
        agreed = {number: asked.agreed for number, asked in self.asked.items() if asked.agreed is not None}
        for number in [number for number, version in agreed.items() if version <= view.node_list]:
            request = self.asked[number].request
            assert isinstance(request, RemoveNode)
            self._end(number, self._forget(request))

    def _end(self, number: str, done: Done) -> None:
        self.context.disarm(f"enrolment/{number}")
        self.asked.pop(number).answer(done)

    def _forget(self, request: RemoveNode) -> Done:
        """Its history, its attributes and its entry."""
        self.crmd.status.copy.drop_node(request.node)
        node_id = self.crmd.ground.configuration.node_ids.get(request.node)
        if node_id is not None:
            self.crmd.ground.write("delete", xpath=f"/cib/configuration/nodes/node[@id={xpath_literal(node_id)}]")
        self.crmd.scheduling.news(f"node {request.node} is removed")
        return Done(request_id=request.request_id)

    def fired(self, timer: str) -> None:
        asked = self.asked.pop(timer.partition("/")[2], None)
        if asked is not None:
            reason = "not all members have agreed yet: check that each can write its CIB, then try again"
            if asked.agreed is not None:
                reason = f"{asked.request.node} was removed from the node list, but not yet from the CIB; try again"
            asked.answer(Done(request_id=asked.request.request_id, rc=RC_REFUSED, reason=reason))


def _change(number: str, request: AddNode | RemoveNode) -> ChangeNodes:
    if isinstance(request, AddNode):
        return ChangeNodes(request_id=number, node=request.node, change="add", votes=request.votes)
    return ChangeNodes(request_id=number, node=request.node, change="delete")
