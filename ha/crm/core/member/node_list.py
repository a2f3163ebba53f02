# SPDX-License-Identifier: GPL-2.0-or-later
"""Requests to add or delete a node, while ccm agrees on the new node list with its peers.

A deletion has two steps: ccm removes the node from the list, and then the DC removes it from the CIB. In this order the
node cannot rejoin in between. If the DC dies before the second step, repeating the request completes it.

The new list causes a new view, and so an election. The pending requests therefore do not belong to the DC's state.
"""

from __future__ import annotations

from msgspec import Struct

from ha.ccm.msg import ChangeNodes, NodesChanged
from ha.crm.core.member.context import Context
from ha.crm.core.member.request_router import RC_REFUSED, Call, RequestRouter
from ha.crm.msg import AddNode, Done, RemoveNode

CHANGE_WAIT_MS = 4_000
"""How long to wait for ccm. It is less than RELAY_WAIT_MS, so that the caller learns the reason for a timeout."""


class Change(Struct):
    """A request that ccm has received."""

    call: Call
    node: str
    agreed_version: int | None = None
    """For a deletion that ccm has completed: the version of the node list without the node."""


class NodeListChanges:
    def __init__(self, context: Context, router: RequestRouter) -> None:
        self._context, self._router = context, router
        self._pending: dict[str, Change] = {}

    def begin(self, call: Call) -> None:
        """Ask ccm to change the node list. The caller is answered later."""
        request, change_id = call.request, self._context.new_request_id()
        assert isinstance(request, AddNode | RemoveNode), request
        self._pending[change_id] = Change(call, request.node)
        self._context.arm_in(f"node-list/{change_id}", CHANGE_WAIT_MS)
        if isinstance(request, AddNode):
            message = ChangeNodes(request_id=change_id, node=request.node, change="add", votes=request.votes)
        else:
            message = ChangeNodes(request_id=change_id, node=request.node, change="delete")
        self._context.send_to_worker("ccm", message)

    def on_ccm_answer(self, message: NodesChanged) -> bool:
        """Answer the caller, unless a node was deleted. In that case return True: the DC must update the CIB."""
        change = self._pending.get(message.request_id)
        if change is None:
            return False
        if message.refused:
            self.finish(message.request_id, RC_REFUSED, message.refused)
        elif isinstance(change.call.request, AddNode):
            self.finish(message.request_id, reason=f"node list {message.version}")
        else:
            change.agreed_version = message.version
        return change.agreed_version is not None

    def deleted_nodes(self, list_version: int) -> dict[str, str]:
        """Return, by change id, the nodes whose deletion is part of the node list with this version."""
        return {
            change_id: change.node
            for change_id, change in self._pending.items()
            if change.agreed_version is not None and change.agreed_version <= list_version
        }

    def finish(self, change_id: str, rc: int = 0, reason: str = "") -> None:
        self._context.disarm(f"node-list/{change_id}")
        self._answer(self._pending.pop(change_id), rc, reason)

    def on_timer(self, timer: str) -> None:
        if (change := self._pending.pop(timer.partition("/")[2], None)) is None:
            return
        reason = "not all members have agreed yet: check that each can write its CIB, then try again"
        if change.agreed_version is not None:
            reason = f"{change.node} was removed from the node list, but not yet from the CIB; try again"
        self._answer(change, RC_REFUSED, reason)

    def _answer(self, change: Change, rc: int, reason: str) -> None:
        self._router.answer(change.call, Done(request_id=change.call.request.request_id, rc=rc, reason=reason))
